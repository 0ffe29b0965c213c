//! The notification rule as a table for the web client's tests, and the rules for ringing. `thread_model` compares the
//! rule with the indexed query.

use std::{fmt::Write as _, format, string::String, vec::Vec};

use crate::{
    Action, MessageAction, MessageId, Posting, TeamAction,
    calls::is_call_link,
    limits::LEVEL_18,
    notifications::{Facts, reason},
    push::due::NotifyLevel,
    tests::{
        access_kit::{message_id, must, open_group},
        kit::{World, check_file, target},
        threads::{ops_at, posting},
    },
};

const FLAGS: [&str; 8] = [
    "isOwn",
    "isDeleted",
    "isRead",
    "isThreadOnly",
    "isFollowing",
    "isMentioned",
    "hasKeyword",
    "isHereWhileOnline",
];
const VALUES: [&str; 5] = ["all", "mentions", "none", "invalid", "unset"];

/// The table lists every choice of a level, and every combination of facts that notifies.
#[test]
fn the_rule_matches_the_shared_table() {
    let mut table = format!("facts: {}\n", FLAGS.join(" "));
    for name in &VALUES[..3] {
        for bits in 0..1_u32 << FLAGS.len() {
            let has = |flag: usize| (bits >> flag) & 1 == 1;
            let facts = Facts {
                level: NotifyLevel::parse(name).unwrap(),
                is_own: has(0),
                is_deleted: has(1),
                is_read: has(2),
                is_thread_only: has(3),
                is_following: has(4),
                is_mentioned: has(5),
                has_keyword: has(6),
                is_here_while_online: has(7),
            };
            let Some(reason) = reason(facts) else { continue };
            let flags = (0..FLAGS.len()).filter(|flag| has(*flag)).map(|flag| FLAGS[flag]);
            let words = Vec::from_iter([*name].into_iter().chain(flags)).join(" ");
            writeln!(table, "{words}: {}", format!("{reason:?}").to_lowercase()).unwrap();
        }
    }
    let value = |name: &'static str| Some(name).filter(|it| *it != "unset");
    for kind in ["channel", "direct"] {
        for (own, default) in VALUES.into_iter().flat_map(|own| VALUES.map(|it| (own, it))) {
            let level = NotifyLevel::choose(value(own), value(default), kind == "direct");
            let level = format!("{level:?}").to_lowercase();
            writeln!(table, "{kind} own={own} default={default}: {level}").unwrap();
        }
    }
    check_file("notifications.txt", &table);
}

/// The web client's tests read the same table.
#[test]
fn call_links_match_the_shared_table() {
    for line in include_str!("../../testdata/call_links.txt").lines() {
        let [expected, pattern, url] = Vec::from_iter(line.split(' '))[..] else {
            panic!("{line}")
        };
        assert_eq!(is_call_link(pattern, url), expected == "call", "{line}");
    }
}

fn rings_for(world: &World, name: &str, id: MessageId) -> bool {
    let account = world.id(name);
    world.state.may_ring(account, &world.state.message(account, id).unwrap())
}

#[test]
fn a_call_rings_in_dms_and_group_dms_unless_the_caller_is_muted() {
    let mut world = ops_at(LEVEL_18);
    must(&mut world, "mia", open_group(["max", "adam"]));
    let group = format!("#group-{}", world.state.applied());
    let calls = ["@max", &group, "#ops"].map(|to| message_id(world.send("mia", to, "call")));
    assert_eq!(calls.map(|id| rings_for(&world, "max", id)), [true, true, false]);

    let posting = Posting { to: target("@max"), ..posting(&world, Some(calls[0]), &["max"]) };
    let reply = Action::Message(MessageAction::PostInThread { posting, files: Vec::new() });
    let reply = message_id(world.act("mia", reply).outcome);
    assert!(!rings_for(&world, "max", reply));

    let direct = world.state.direct(world.id("mia"), world.id("max")).unwrap();
    let (key, value) = (format!("notify:{direct}"), String::from("none"));
    must(&mut world, "max", Action::Team(TeamAction::SetPreference { key, value }));
    assert_eq!(["max", "adam"].map(|name| rings_for(&world, name, calls[1])), [false, true]);
}
