//! The rules that depend on the feature level.

use chat::{
    AccountId, ConversationId, State,
    limits::{
        LEVEL_2, LEVEL_6, LEVEL_7, LEVEL_8, LEVEL_13, LEVEL_14, LEVEL_15, LEVEL_16, LEVEL_17,
        LEVEL_18, PAGE_MAX,
    },
};

/// The tag of the last checkpoint section that a node of each level can read.
const LAST_TAGS: [(u16, u8); 8] = [
    (LEVEL_6, 25),
    (LEVEL_8, 32),
    (LEVEL_13, 57),
    (LEVEL_14, 71),
    (LEVEL_15, 84),
    (LEVEL_16, 92),
    (LEVEL_17, 101),
    (LEVEL_18, 105),
];

/// Checks that older nodes can read the checkpoint of a state that has never been above `level`.
pub(crate) fn sections(state: &State, level: u16) {
    if let Some(&(_, tag)) = LAST_TAGS.iter().find(|(last, _)| level <= *last) {
        let newest = state.newest_section();
        assert!(newest <= Some(tag), "level {level} writes section {newest:?}");
    }
}

/// Checks that passing the levels a second time changes nothing, because a restored cluster does that.
pub(crate) fn migrations(state: &State, level: u16) {
    // In data from before level 17, the migration to level 7 also revokes the invites of an admin whom the provider has refused.
    let is_refused = state.uptime().is_none() && state.recheck_counts().refused > 0;
    let first = if is_refused { LEVEL_7 } else { LEVEL_2 };
    let mut again = state.clone().at_level(level.min(first));
    again.pass_level(state.applied() + 1, level);
    let changed: Vec<_> = state.differences(&again).collect();
    assert_eq!(changed, ["position"], "a migration up to level {level} is not idempotent");
}

/// Checks that from level 7 on, a private channel has members, and a channel has a moderator if anyone can be one.
pub(crate) fn channel(state: &State, level: u16, id: ConversationId, accounts: &[AccountId]) {
    if level < LEVEL_7 || !state.has_conversation(id) || !state.is_channel(id) {
        return;
    }
    let reader = state.member_ids(id).next().unwrap_or_default();
    assert!(state.reads(reader, id), "private channel {id} has no members");
    let label = state.label(reader, id).expect("a channel has a name");
    let name = label.trim_start_matches('#');
    let page = |after: Option<String>| {
        state.members(reader, name, after.as_deref(), PAGE_MAX).expect("the query is valid")
    };
    let pages =
        std::iter::successors(Some(page(None)), |last| last.next.clone().map(Some).map(page));
    let members: Vec<_> = pages.flat_map(|page| page.items).collect();
    let eligible =
        || members.iter().filter(|(it, _)| !it.suspended && !it.is_bot && !state.is_guest(it.id));
    assert!(
        eligible().next().is_none() || eligible().any(|(_, is_moderator)| *is_moderator),
        "channel {id} has no moderator"
    );
    for &account in accounts {
        assert_eq!(
            state.channel(account, name).is_ok_and(|it| it.is_moderator),
            members.iter().any(|(it, is_moderator)| it.id == account && *is_moderator),
            "the role of account {account} in channel {id}"
        );
    }
}
