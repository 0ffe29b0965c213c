//! Policy rules: a state that breaks one loads unchanged, is reported, and stays usable.

use std::{format, vec::Vec};

use crate::{
    AccountId, ConversationId, Role, State,
    limits::{NEWEST_LEVEL, TOPIC_BYTES_MAX},
    policy::VIOLATIONS_MAX,
    tests::{
        access_kit::{delete_account, delete_channel, must, raise},
        bots::with_bot,
        checkpoint::{load, written},
    },
};

/// Damages the state as a bug might. It gets `#ops` and an account that is not in it.
type Bug = fn(&mut State, ConversationId, AccountId);

const BUGS: [(&str, Bug); 9] = [
    ("head.invalid_period", |state, _, _| state.erasure.within_us = 1),
    ("accounts.invalid_password_hash", |state, _, max| {
        state.account_known_mut(max).password_hash.clear();
    }),
    ("conversations.invalid_topic", |state, ops, _| {
        state.channel_known_mut(ops).unwrap().topic = "x".repeat(TOPIC_BYTES_MAX + 1);
    }),
    ("moderators.not_a_member", |state, ops, max| {
        state.channel_known_mut(ops).unwrap().moderators.insert(max, ());
    }),
    ("suspended.signed_in", |state, _, max| {
        state.accounts.update_role_or_suspension(max, |account| account.suspended = true);
    }),
    // Larger than the loader's buffer.
    ("preferences.invalid_text", |state, _, max| {
        state.preferences.insert((max, "theme".into()), "x".repeat(100_000));
    }),
    ("pins.missing_message", |state, ops, _| {
        state.conversation_known_mut(ops).annotations.pins.insert(99, ());
    }),
    ("bots.invalid_role", |state, _, _| {
        let bot = state.undeleted_account("deploy").unwrap();
        state.accounts.update_role_or_suspension(bot, |account| account.role = Role::Admin);
    }),
    ("guest_ends.not_a_guest", |state, _, max| state.store_guest_end(max, Some(u64::MAX))),
];

#[test]
fn a_broken_rule_is_loaded_and_reported() {
    for (rule, bug) in BUGS {
        let (mut world, ops, ..) = with_bot(false);
        raise(&mut world.state, NEWEST_LEVEL);
        let max = world.id("max");
        bug(&mut world.state, ops, max);
        let loaded = load(&written(&world.state), 999).unwrap().at_level(NEWEST_LEVEL);
        assert_eq!(loaded.first_difference(&world.state), None, "{rule}");
        let found = loaded.policy_violations().into_iter();
        assert_eq!(Vec::from_iter(found.map(|it| format!("{}.{}", it.section, it.rule))), [rule]);
        world.send("mia", "#ops", "hello").unwrap();
        must(&mut world, "max", delete_account());
        must(&mut world, "olga", delete_channel("ops"));
    }
}

#[test]
fn the_report_is_limited() {
    let (mut world, ..) = with_bot(false);
    for number in 0..=VIOLATIONS_MAX {
        world.state.preferences.insert((world.id("max"), format!("{number}")), "\0".into());
    }
    assert_eq!(world.state.policy_violations().len(), VIOLATIONS_MAX);
}
