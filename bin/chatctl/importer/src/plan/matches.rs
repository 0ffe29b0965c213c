//! Matches the users and conversations of an export with those of earlier imports.
//!
//! Source ids decide where there are any. Version 0.3.0 recorded none, so its imports are matched by times and names,
//! and the owner confirms the result.

use std::collections::{BTreeMap, BTreeSet};

use chat::import::{ConversationKind, Earlier, ImportId, SourceId, free_name};

use super::{PlannedConversation, Roster};

/// The earlier account or conversation of each one in a [`Roster`].
#[derive(Clone, Debug)]
pub struct Matches {
    /// The workspace, if an earlier import has recorded it.
    pub workspace: Option<ImportId>,
    /// By position in [`Roster::accounts`].
    pub accounts: Vec<Option<Earlier>>,
    /// By position in [`Roster::conversations`].
    pub conversations: Vec<Option<Earlier>>,
}

impl Matches {
    /// Matches by source ids alone.
    pub(super) fn in_workspace(
        roster: &Roster,
        earlier: &[Earlier],
        workspace: Option<ImportId>,
    ) -> Self {
        let known: BTreeMap<_, _> = earlier
            .iter()
            .filter_map(|it| Some(((it.source?, it.progress.is_some()), it)))
            .collect();
        let find = |key, is_conversation| {
            known.get(&(SourceId { workspace: workspace?, key }, is_conversation)).copied().cloned()
        };
        let conversations =
            roster.conversations.iter().map(|it| find(it.key, true).filter(|_| may_continue(it)));
        Self {
            workspace,
            accounts: roster.accounts.iter().map(|it| find(it.key, false)).collect(),
            conversations: conversations.collect(),
        }
    }

    /// Matches everything. `periods` has the times of each conversation's first and last message.
    pub(super) fn find(
        roster: &Roster,
        periods: &[Option<(u64, u64)>],
        earlier: &[Earlier],
        owner: &str,
    ) -> Self {
        let mut matches = Self::in_workspace(roster, earlier, workspace(roster, earlier));
        let unlinked = || earlier.iter().filter(|it| it.source.is_none());
        let mut users: BTreeMap<_, _> =
            unlinked().filter(|it| it.progress.is_none()).map(|it| (&*it.name, it)).collect();
        let mut accounts = matches.accounts.clone();
        // Exact names go first, so that `bob` does not take the account of another user called `bob-2`.
        for allows_suffix in [false, true] {
            let open = roster
                .accounts
                .iter()
                .zip(&mut accounts)
                .filter(|(it, found)| found.is_none() && !it.is_merged(owner));
            for (account, found) in open {
                let is_imported = |name: &str| {
                    !allows_suffix || users.is_empty() || users.contains_key(&*format!("@{name}"))
                };
                *found = free_name(&account.name, is_imported)
                    .and_then(|name| users.remove(&*format!("@{name}")).cloned());
            }
        }
        let usernames = roster.accounts.iter().zip(&accounts);
        let usernames: Vec<_> = usernames
            .map(|(it, found)| {
                found.as_ref().map_or_else(|| format!("@{}", it.name), |it| it.name.clone())
            })
            .collect();
        let mut pairs = Vec::new();
        for (at, conversation) in roster
            .conversations
            .iter()
            .enumerate()
            .filter(|(at, it)| may_continue(it) && matches.conversations[*at].is_none())
        {
            let rated = unlinked().filter_map(|old| {
                Some((likeness(conversation, periods[at], &usernames, old)?, at, old))
            });
            pairs.extend(rated);
        }
        pairs.sort_by_key(|(likeness, ..)| std::cmp::Reverse(*likeness));
        let mut taken = BTreeSet::new();
        for (_, at, old) in pairs {
            if matches.conversations[at].is_none() && taken.insert(old.id) {
                matches.conversations[at] = Some(old.clone());
            }
        }
        if !taken.is_empty() {
            matches.accounts = accounts;
        }
        matches
    }
}

const fn may_continue(conversation: &PlannedConversation) -> bool {
    conversation.left_out.is_none() && !conversation.again
}

/// Returns the workspace that shares the most channels with the export. Mattermost's keys of users and direct
/// conversations are only names, so they count only if one side has no channels.
fn workspace(roster: &Roster, earlier: &[Earlier]) -> Option<ImportId> {
    let has_channels = roster.conversations.iter().any(PlannedConversation::is_channel);
    let channels: BTreeSet<_> = roster
        .conversations
        .iter()
        .filter(|it| it.is_channel() || !has_channels)
        .map(|it| it.key)
        .collect();
    let users: BTreeSet<_> = roster.accounts.iter().map(|it| it.key).collect();
    let sources = || earlier.iter().filter_map(|it| Some((it.source?, it.progress.is_some())));
    let with_conversations: BTreeSet<_> =
        sources().filter(|it| it.1).map(|it| it.0.workspace).collect();
    let mut shared = BTreeMap::<_, (usize, usize)>::new();
    for (SourceId { workspace, key }, is_conversation) in sources() {
        if is_conversation && channels.contains(&key) {
            shared.entry(workspace).or_default().0 += 1;
        } else if !with_conversations.contains(&workspace) && users.contains(&key) {
            shared.entry(workspace).or_default().1 += 1;
        }
    }
    shared.into_iter().max_by_key(|(_, counts)| *counts).map(|(workspace, _)| workspace)
}

/// Rates how sure it is that `new` became `old`. Times count more than names, which people change.
fn likeness(
    new: &PlannedConversation,
    period: Option<(u64, u64)>,
    usernames: &[String],
    old: &Earlier,
) -> Option<u8> {
    let progress = old.progress?;
    let Some(name) = old.name.strip_prefix('#') else {
        let members = || new.members.iter().map(|it| usernames[*it].as_str());
        let is_same = new.kind == ConversationKind::Direct
            && members().all(|name| old.name.split(' ').any(|it| it == name))
            && old.name.split(' ').all(|name| members().any(|it| it == name));
        return is_same.then_some(1);
    };
    let suffix = name.strip_prefix(&new.name);
    let has_name = suffix.is_some_and(|it| {
        it.is_empty() || it.strip_prefix('-').is_some_and(|it| it.parse::<u8>().is_ok())
    });
    let has_first = period.is_some_and(|(first_us, _)| first_us == progress.first_us);
    let has_created = new.created_us > 0 && new.created_us == old.created_us;
    // Mattermost exports no time of creation; the first message stands in for it.
    let is_undated =
        new.created_us == 0 || period.is_some_and(|(first_us, _)| first_us == new.created_us);
    let has_access = old.private != (new.kind == ConversationKind::Public);
    let is_match = (has_name && (has_created || has_first))
        || (has_access
            && (has_first || (has_created && new.is_channel()) || (has_name && is_undated)));
    is_match.then(|| {
        4 * u8::from(has_first)
            + 3 * u8::from(has_created)
            + u8::from(has_name)
            + u8::from(suffix == Some(""))
    })
}
