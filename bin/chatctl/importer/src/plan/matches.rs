//! Matches the users and conversations of an export with those of earlier imports.
//!
//! Source ids decide where there are any. Mattermost exports none, and version 0.3.0 recorded none, so these are
//! matched by evidence: the times and authors of messages, email addresses, and members.
//!
//! Invariants:
//! - A name alone decides only if no other evidence disagrees.
//! - A candidate that is neither accepted nor ruled out stops the import, until the mapping decides.
//! - No two users of an export continue the same account, and no two conversations the same conversation.

mod accounts;
mod conversations;
mod guess;
mod pairing;
mod timeline;

use std::collections::{BTreeMap, BTreeSet};

use chat::import::{Earlier, ImportId, SourceId};

use self::{guess::Guesses, pairing::is_named, timeline::Timeline};
use super::{PlannedAccount, PlannedConversation, Roster, intake::Messages};
use crate::{
    error::ImportError,
    source_key::{self, Key, Part},
};

/// The earlier account or conversation of each one in a [`Roster`].
#[derive(Clone, Debug)]
pub struct Matches {
    /// The workspace, if an earlier import has recorded it.
    pub workspace: Option<ImportId>,
    /// By position in [`Roster::accounts`].
    pub accounts: Vec<Option<Earlier>>,
    /// By position in [`Roster::conversations`].
    pub conversations: Vec<Option<Earlier>>,
    /// The key that selects each account in the cluster, or an unknown one for a new account.
    pub(super) account_keys: Vec<Key>,
    /// The same for each conversation.
    pub(super) conversation_keys: Vec<Key>,
    /// Whether the importing owner's account already stands for a user of this workspace.
    pub(super) has_owner: bool,
}

/// The inputs of the matching.
struct Context<'a> {
    roster: &'a Roster,
    /// The owner's username, or empty if that account already stands for a user of this workspace.
    merging_owner: &'a str,
    timeline: Timeline<'a>,
    guesses: Guesses,
    /// The accounts that the export may continue, each once, with its newest key.
    accounts: Vec<&'a Earlier>,
    /// The conversations that it may continue.
    conversations: Vec<&'a Earlier>,
}

impl Matches {
    /// The matches of a first import.
    pub(super) fn none(roster: &Roster) -> Self {
        let key = |account| account_key(roster, account, None, 1);
        Self {
            workspace: None,
            accounts: vec![None; roster.accounts.len()],
            conversations: vec![None; roster.conversations.len()],
            account_keys: roster.accounts.iter().map(key).collect(),
            conversation_keys: roster.conversations.iter().map(|it| it.key).collect(),
            has_owner: false,
        }
    }

    /// Matches everything. The first `applied_steps` steps are in the log, so nothing about them is left to decide.
    pub(super) fn find(
        roster: &Roster,
        messages: &Messages,
        earlier: &[Earlier],
        owner: &str,
        applied_steps: u64,
    ) -> Result<Self, ImportError> {
        let timeline = Timeline::read(messages, earlier, roster.keys_are_names)?;
        let workspace = workspace(roster, &timeline, earlier);
        let context = Context::new(roster, timeline, earlier, workspace, owner);
        let applied = usize::try_from(applied_steps).unwrap_or(usize::MAX);
        let accounts = accounts::find(&context, |at| at >= applied)?;
        let imported = roster.conversations.iter().enumerate().filter(|it| it.1.left_out.is_none());
        let pending: BTreeSet<_> =
            imported.skip(applied.saturating_sub(accounts.len())).map(|(at, _)| at).collect();
        let conversations = conversations::find(&context, &accounts, |at| pending.contains(&at))?;

        let own =
            earlier.iter().filter_map(|it| it.source.filter(|it| Some(it.workspace) == workspace));
        let known: BTreeSet<_> = own.map(|it| it.key).collect();
        let generation =
            known.iter().map(source_key::generation).max().unwrap_or(0).saturating_add(1);
        let account_keys = (roster.accounts.iter().zip(&accounts))
            .map(|(new, old)| account_key(roster, new, *old, generation))
            .collect();
        let (mut conversation_keys, mut continued) = (Vec::new(), Vec::new());
        for (new, old) in roster.conversations.iter().zip(conversations) {
            conversation_keys.push(match old.and_then(|it| it.source) {
                Some(source) => source.key,
                None if known.contains(&new.key) => {
                    source_key::composite(source_key::name(&new.key), None, generation)
                }
                None => new.key,
            });
            continued.push(old.filter(|_| !new.again).cloned());
        }
        Ok(Self {
            workspace,
            has_owner: context.merging_owner.is_empty(),
            accounts: accounts.into_iter().map(Option::<&Earlier>::cloned).collect(),
            conversations: continued,
            account_keys,
            conversation_keys,
        })
    }

    /// Replaces the conversations with those that the applied steps have continued. `ids` has the result of each step.
    pub(super) fn refresh(
        &mut self,
        roster: &Roster,
        earlier: &[Earlier],
        workspace: ImportId,
        ids: impl Iterator<Item = u64>,
    ) {
        let mut by_id = BTreeMap::<u64, Vec<_>>::new();
        for old in earlier.iter().filter(|it| it.progress.is_some()) {
            if let Some(source) = old.source.filter(|it| it.workspace == workspace) {
                by_id.entry(old.id).or_default().push((source.key, old));
            }
        }
        let imported = roster.conversations.iter().enumerate().filter(|it| it.1.left_out.is_none());
        for ((at, _), id) in imported.zip(ids) {
            // Two sources lead to one conversation if the second has reused it while it was empty.
            let links = by_id.get(&id).into_iter().flatten();
            let link = links.max_by_key(|(key, _)| *key == self.conversation_keys[at]);
            self.conversations[at] = link.map(|(_, old)| (*old).clone());
        }
    }
}

impl<'a> Context<'a> {
    fn new(
        roster: &'a Roster,
        timeline: Timeline<'a>,
        earlier: &'a [Earlier],
        workspace: Option<ImportId>,
        owner: &'a str,
    ) -> Self {
        let is_own = |it: &&Earlier| it.source.is_some_and(|it| Some(it.workspace) == workspace);
        let linked: BTreeSet<_> =
            earlier.iter().filter(|it| it.source.is_some()).map(|it| it.id).collect();
        let unlinked: Vec<_> = earlier.iter().filter(|it| !linked.contains(&it.id)).collect();
        let own: Vec<_> = earlier.iter().filter(is_own).collect();
        let guesses = Guesses::new(roster, timeline.periods, &own, &unlinked, owner);
        // Shared usernames do not show that an import without source ids was from this workspace.
        let is_related =
            !guesses.conversations.is_empty() || unlinked.iter().any(|it| is_chosen(roster, it));
        let candidates = own.into_iter().chain(unlinked.into_iter().filter(|_| is_related));
        let (conversations, mut accounts): (Vec<_>, Vec<_>) =
            candidates.partition(|it| it.progress.is_some());
        if roster.keys_are_names {
            accounts.sort_by_key(|it| (it.id, std::cmp::Reverse(generation(it))));
            accounts.dedup_by_key(|it| it.id);
        }
        let has_owner = accounts.iter().any(|it| it.name.strip_prefix('@') == Some(owner));
        let merging_owner = if has_owner { "" } else { owner };
        Self { roster, merging_owner, timeline, guesses, accounts, conversations }
    }
}

fn generation(old: &Earlier) -> u32 {
    old.source.map_or(0, |it| source_key::generation(&it.key))
}

/// Maps each name or address to the position in `olds` of the one that got it last.
fn holders(olds: &[&Earlier], part: impl Fn(&Key) -> Option<Part>) -> BTreeMap<Part, usize> {
    let mut by_age: Vec<_> = olds.iter().enumerate().collect();
    by_age.sort_by_key(|(_, old)| generation(old));
    by_age.into_iter().filter_map(|(at, old)| Some((part(&old.source?.key)?, at))).collect()
}

/// Whether the mapping names `old` under `same_as`.
fn is_chosen(roster: &Roster, old: &Earlier) -> bool {
    roster.chosen.iter().any(|label| is_named(old, label))
}

fn account_key(
    roster: &Roster,
    new: &PlannedAccount,
    old: Option<&Earlier>,
    generation: u32,
) -> Key {
    if !roster.keys_are_names {
        return new.key;
    }
    let (name, old_key) =
        (source_key::name(&new.key), old.and_then(|it| it.source).map(|it| it.key));
    let address = new.address.or_else(|| source_key::address(&old_key?));
    old_key
        .filter(|key| source_key::name(key) == name && source_key::address(key) == address)
        .unwrap_or_else(|| source_key::composite(name, address, generation))
}

/// Returns the workspace that shares the most channels with the export. Mattermost's keys of users and direct
/// conversations are only names, so they count only if one side has no channels. Its channels can all be renamed, so
/// shared messages count more.
fn workspace(roster: &Roster, timeline: &Timeline<'_>, earlier: &[Earlier]) -> Option<ImportId> {
    let has_channels = roster.conversations.iter().any(PlannedConversation::is_channel);
    let channels = roster.conversations.iter().filter(|it| it.is_channel() || !has_channels);
    let channels: BTreeSet<_> = channels.map(|it| source_key::name(&it.key)).collect();
    let users: BTreeSet<_> = roster.accounts.iter().map(|it| source_key::name(&it.key)).collect();
    let sources = || earlier.iter().filter_map(|it| Some((it.source?, it)));
    let with_conversations: BTreeSet<_> =
        sources().filter(|it| it.1.progress.is_some()).map(|it| it.0.workspace).collect();
    let mut shared = BTreeMap::<_, [usize; 4]>::new();
    for (SourceId { workspace, key }, old) in sources() {
        let name = source_key::name(&key);
        let signs = [
            is_chosen(roster, old),
            roster.keys_are_names && timeline.overlaps(old).values().any(|it| it.is_certain),
            old.progress.is_some() && channels.contains(&name),
            !with_conversations.contains(&workspace) && users.contains(&name),
        ];
        for (rank, _) in signs.into_iter().enumerate().filter(|(_, is_shared)| *is_shared) {
            shared.entry(workspace).or_default()[rank] += 1;
        }
    }
    shared.into_iter().max_by_key(|(_, counts)| *counts).map(|(workspace, _)| workspace)
}
