//! Matches conversations: by their messages first, and then by their names and members.

use std::collections::{BTreeMap, BTreeSet};

use chat::import::{ConversationKind, Earlier};

use super::{Context, holders, pairing::Pairing, timeline::Overlap};
use crate::{error::ImportError, model::ConversationIndex, plan::PlannedConversation, source_key};

#[derive(Default)]
struct Evidence {
    overlap: Option<Overlap>,
    /// The name is the same. The name of a direct conversation is its members.
    has_name: bool,
    /// A reason to distrust the pair.
    objection: Option<&'static str>,
}

/// The pairs of a position in the roster and one in [`Context::conversations`] whose keys are equal.
fn same_keys(context: &Context<'_>) -> Vec<(usize, usize)> {
    let names = holders(&context.conversations, |key| Some(source_key::name(key)));
    let all = context.roster.conversations.iter().enumerate();
    all.filter_map(|(new, it)| Some((new, *names.get(&source_key::name(&it.key))?))).collect()
}

/// The same for the conversations of imports without source ids.
fn guessed(context: &Context<'_>) -> Vec<(usize, usize)> {
    let by_id: BTreeMap<_, _> = context.conversations.iter().map(|it| it.id).zip(0..).collect();
    let all = context.guesses.conversations.iter();
    all.filter_map(|(new, id)| Some((*new, *by_id.get(id)?))).collect()
}

/// The export's conversations that may continue each earlier one, by its id. They do not depend on the accounts.
pub(super) fn successors(context: &Context<'_>) -> BTreeMap<u64, BTreeSet<ConversationIndex>> {
    let named = same_keys(context).into_iter().chain(guessed(context));
    let mut successors: BTreeMap<_, _> =
        named.map(|(new, old)| (context.conversations[old].id, BTreeSet::from([new]))).collect();
    for old in &context.conversations {
        let overlaps = context.timeline.overlaps(old);
        if !overlaps.is_empty() {
            successors.insert(old.id, overlaps.into_keys().collect());
        }
    }
    successors
}

/// Returns the earlier conversation of each one. A conversation for which `matters` holds must not stay undecided.
pub(super) fn find<'a>(
    context: &Context<'a>,
    accounts: &[Option<&Earlier>],
    matters: impl Fn(usize) -> bool,
) -> Result<Vec<Option<&'a Earlier>>, ImportError> {
    let (news, olds) = (&context.roster.conversations, &context.conversations);
    let (has_ids, members) = (!context.roster.keys_are_names, Members::new(context, accounts));
    let same_ids = same_keys(context).into_iter().filter(|_| has_ids);
    let mut pairing =
        Pairing::<Evidence>::new(olds, news.iter().map(|it| &it.decision).collect(), same_ids);
    let mut pairs = BTreeMap::<BTreeSet<_>, _>::new();
    for (old, earlier) in olds.iter().enumerate().filter(|(_, it)| !has_ids || it.source.is_none())
    {
        if earlier.name.starts_with('@') {
            pairs.insert(earlier.name.split(' ').map(str::to_owned).collect(), old);
        }
        for (new, overlap) in context.timeline.overlaps(earlier).into_iter().filter(|_| !has_ids) {
            pairing.note(new, old, |it| it.overlap = Some(overlap));
        }
    }
    let direct = news.iter().enumerate().filter(|(_, it)| it.kind == ConversationKind::Direct);
    let direct = direct.filter_map(|(new, it)| Some((new, *pairs.get(&members.usernames(it)?)?)));
    for (new, old) in same_keys(context).into_iter().chain(guessed(context)).chain(direct) {
        pairing.note(new, old, |it| it.has_name = true);
    }
    pairing.review(|new, old, evidence| {
        news[new].left_out.is_none() && review(context, &members, (&news[new], olds[old]), evidence)
    });
    let is_likely =
        |it: &Evidence| it.objection.is_none() && it.overlap.is_some_and(|it| it.is_likely);
    let has_name = |it: &Evidence| it.objection.is_none() && it.has_name;
    pairing.accept(|it| is_likely(it) && it.has_name, |_| false);
    pairing.accept(is_likely, |_| false);
    pairing.accept(
        |it| has_name(it) && it.overlap.is_some(),
        |it| it.overlap.is_some_and(|it| it.is_likely),
    );
    pairing.accept(has_name, |_| true);
    let reason = |it: &Evidence| match (it.objection, it.overlap) {
        (Some(objection), _) => objection,
        (None, Some(_)) => "it has a message of the same time",
        (None, None) => "the name is the same",
    };
    let found = pairing.finish(|at| matters(at) && !news[at].again, reason)?;
    let found = news.iter().zip(found);
    Ok(found
        .map(|(new, old)| old.filter(|_| new.left_out.is_none()).map(|old| olds[old]))
        .collect())
}

/// Looks for an objection to a pair. Returns false if it is no candidate at all.
fn review(
    context: &Context<'_>,
    members: &Members<'_>,
    (new, old): (&PlannedConversation, &Earlier),
    evidence: &mut Evidence,
) -> bool {
    const OTHER_MEMBERS: &str = "it has a message of the same time, but other members";
    if old.name.starts_with('@') {
        let usernames = old.name.split(' ').map(str::to_owned).collect();
        let is_same = members.usernames(new) == Some(usernames);
        evidence.objection = (!is_same).then_some(OTHER_MEMBERS);
        return !new.is_channel() && (is_same || evidence.overlap.is_some());
    }
    if !context.roster.keys_are_names {
        // The guess rests on Slack's times of creation.
        return true;
    }
    let (here, there) = (members.here(old), members.accounts(new));
    if !new.is_channel() {
        // A group with other people is another group, whatever they are called.
        evidence.objection = (!here.is_subset(&there)).then_some(OTHER_MEMBERS);
        return evidence.overlap.is_some() || (here == there && members.usernames(new).is_some());
    }
    if evidence.overlap.is_some() {
        return true;
    }
    if context.timeline.covers(old) {
        evidence.objection =
            Some("the name is the same, but the export lacks its first and its last message");
    } else if old.private && !here.is_subset(&there) {
        evidence.objection = Some(
            "the name is the same, but it is private, and has members that the export does not list",
        );
    }
    true
}

/// Compares the members of conversations, once the accounts are matched.
struct Members<'a> {
    context: &'a Context<'a>,
    accounts: &'a [Option<&'a Earlier>],
    /// The imported members of each private conversation, by its id.
    private: BTreeMap<u64, BTreeSet<u64>>,
}

impl<'a> Members<'a> {
    fn new(context: &'a Context<'a>, accounts: &'a [Option<&'a Earlier>]) -> Self {
        let mut private = BTreeMap::<_, BTreeSet<_>>::new();
        for account in &context.accounts {
            for id in account.evidence.iter().flat_map(|it| &it.private_conversations) {
                private.entry(id.0).or_default().insert(account.id);
            }
        }
        Self { context, accounts, private }
    }

    fn here(&self, old: &Earlier) -> BTreeSet<u64> {
        self.private.get(&old.id).cloned().unwrap_or_default()
    }

    /// The earlier accounts of the members.
    fn accounts(&self, new: &PlannedConversation) -> BTreeSet<u64> {
        new.members.iter().filter_map(|at| Some(self.accounts[*at]?.id)).collect()
    }

    /// The `@name` of each member, unless one of them gets a new account.
    fn usernames(&self, new: &PlannedConversation) -> Option<BTreeSet<String>> {
        let username = |at: &usize| {
            let user = &self.context.roster.accounts[*at];
            let merged =
                || user.is_merged(self.context.merging_owner).then(|| format!("@{}", user.name));
            self.accounts[*at].map(|it| it.name.clone()).or_else(merged)
        };
        new.members.iter().map(username).collect()
    }
}
