//! Candidates from imports without source ids, found by the names and times that those imports gave.

use std::collections::{BTreeMap, BTreeSet};

use chat::import::{ConversationKind, Earlier, numbered_name};

use crate::{
    names::SUFFIX_RANGES,
    plan::{PlannedConversation, Roster},
    source_key,
};

/// The id of the likeliest earlier account or conversation, by position in the roster.
pub(super) struct Guesses {
    pub(super) accounts: BTreeMap<usize, u64>,
    pub(super) conversations: BTreeMap<usize, u64>,
}

impl Guesses {
    /// Guesses among `unlinked`, for everything whose key is not among those of `linked`.
    pub(super) fn new(
        roster: &Roster,
        periods: &[Option<(u64, u64)>],
        linked: &[&Earlier],
        unlinked: &[&Earlier],
        owner: &str,
    ) -> Self {
        let known: BTreeMap<_, _> = (linked.iter())
            .filter_map(|it| {
                Some(((source_key::name(&it.source?.key), it.progress.is_some()), *it))
            })
            .collect();
        let find =
            |key, is_conversation| known.get(&(source_key::name(key), is_conversation)).copied();
        let mut users: BTreeMap<_, _> =
            unlinked.iter().filter(|it| it.progress.is_none()).map(|it| (&*it.name, *it)).collect();
        let mut accounts: Vec<_> = roster.accounts.iter().map(|it| find(&it.key, false)).collect();
        // Exact names go first, so that `bob` does not take the account of another user called `bob-2`.
        let mut numbered = by_stem_and_suffix(users.keys().copied());
        for allows_suffix in [false, true] {
            let open = (roster.accounts.iter().zip(&mut accounts))
                .filter(|(it, found)| found.is_none() && !it.is_merged(owner));
            for (account, found) in open {
                let label = format!("@{}", account.name);
                *found = users.remove(&*label);
                while allows_suffix
                    && found.is_none()
                    && let Some(label) = take_lowest_suffix(&mut numbered, &account.name)
                {
                    *found = users.remove(label);
                }
            }
        }
        let usernames: Vec<_> = (roster.accounts.iter().zip(&accounts))
            .map(|(it, found)| found.map_or_else(|| format!("@{}", it.name), |it| it.name.clone()))
            .collect();
        let mut pairs = Vec::new();
        for (at, new) in roster.conversations.iter().enumerate() {
            if new.left_out.is_none() && !new.again && find(&new.key, true).is_none() {
                let rate = |old: &&Earlier| {
                    Some((likeness(new, periods[at], &usernames, old)?, at, old.id))
                };
                pairs.extend(unlinked.iter().filter_map(rate));
            }
        }
        pairs.sort_by_key(|(likeness, ..)| std::cmp::Reverse(*likeness));
        let (mut conversations, mut taken) = (BTreeMap::new(), BTreeSet::new());
        for (_, at, id) in pairs {
            if !conversations.contains_key(&at) && taken.insert(id) {
                conversations.insert(at, id);
            }
        }
        let accounts = accounts.into_iter().enumerate();
        let accounts =
            accounts.filter_map(|(at, old)| Some((at, old.filter(|it| it.source.is_none())?.id)));
        Self { accounts: accounts.collect(), conversations }
    }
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

/// Indexes the labels that end in a number, such as `@bob-2`, so that no account has to try every suffix.
fn by_stem_and_suffix<'a>(
    labels: impl Iterator<Item = &'a str>,
) -> BTreeMap<(String, u32), &'a str> {
    let key = |label: &str| {
        let (stem, digits) = label.strip_prefix('@')?.rsplit_once('-')?;
        Some((stem.to_owned(), digits.parse().ok().filter(|_| !digits.starts_with('0'))?))
    };
    labels.filter_map(|label| Some((key(label)?, label))).collect()
}

/// Removes the first label that `name` gets with a suffix.
fn take_lowest_suffix<'a>(
    numbered: &mut BTreeMap<(String, u32), &'a str>,
    name: &str,
) -> Option<&'a str> {
    SUFFIX_RANGES.into_iter().find_map(|range| {
        let stem = numbered_name(name, *range.start()).rsplit_once('-')?.0.to_owned();
        let keys = (stem.clone(), *range.start())..=(stem, *range.end());
        numbered.extract_if(keys, |_, _| true).next().map(|(_, label)| label)
    })
}
