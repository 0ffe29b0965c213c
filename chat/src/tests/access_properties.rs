//! Properties of feature level 7, over random histories that cross the upgrade and often delete channels.

use std::{collections::BTreeSet, string::String, vec, vec::Vec};

use proptest::prelude::*;

use crate::{
    AccountId, Action, AffectedAccounts, Body, Command, RequestId, RetentionPolicy, Role,
    SessionId, SetChannel, State, TeamAction,
    limits::{LEVEL_6, LEVEL_7, LEVEL_9},
    permissions::Permission,
    state::SECTIONS,
    tests::{
        access_kit::{
            add_member, assert_round_trip, delete_channel, leave, must, open_group, raise,
        },
        annotations::check_annotations,
        files::check_files,
        kit::{OWNER_TOKEN, START_US, World, create, send},
        model::Model,
        properties::{CHANNELS, NAMES, command, everyone, start},
        team::{change, create_private, invite, open_reset, set_role, suspend},
    },
};

/// The tag of the last checkpoint section that release 0.2.0 reads.
const LAST_TAG_OF_LEVEL_6: u8 = 25;
/// The tag of the last checkpoint section that a node of feature level 8 reads.
const LAST_TAG_OF_LEVEL_8: u8 = 32;

/// An owner, an admin and two members (accounts 1 to 4), with a public and a private channel.
pub(super) fn founding() -> Vec<Command> {
    let mut world = World::new();
    for (name, invite) in NAMES.into_iter().zip([Some(OWNER_TOKEN), None, None, None]) {
        let (request, token) = (world.request_at(START_US - 1_000), world.token());
        world.register_as(request, name, invite, token).outcome.unwrap();
    }
    world.clock_us -= 1_000;
    must(&mut world, "alice", set_role("bob", Role::Admin));
    must(&mut world, "bob", create("general"));
    must(&mut world, "carol", create_private("ops"));
    for user in ["alice", "carol"] {
        must(&mut world, "bob", add_member("general", user));
    }
    world.log
}

pub(super) fn access_command() -> impl Strategy<Value = Command> {
    let channel = || prop::sample::select(&CHANNELS[..3]);
    let user = || prop::sample::select(&NAMES[..4]);
    let role = prop::sample::select(&[Role::Member, Role::Admin, Role::Owner][..]);
    let keep = |channel| {
        change(
            channel,
            SetChannel { keep: Some(RetentionPolicy::Forever), ..SetChannel::default() },
        )
    };
    let action = prop_oneof![
        3 => channel().prop_map(delete_channel),
        5 => channel().prop_map(leave),
        2 => channel().prop_map(create),
        4 => channel().prop_map(create_private),
        5 => (channel(), user()).prop_map(|(channel, user)| add_member(channel, user)),
        6 => channel().prop_map(|channel| send(&(String::from("#") + channel), "hi")),
        2 => channel().prop_map(keep),
        1 => [user(), user()].prop_map(open_group),
        2 => (24..30_u8, channel()).prop_map(|(token, channel)| invite(token, 1, &[channel])),
        3 => (user(), 24..30_u8).prop_map(|(user, token)| open_reset(user, [token; 32])),
        1 => user().prop_map(|user| Action::Team(TeamAction::RevokeReset { user: user.into() })),
        2 => (user(), role).prop_map(|(user, role)| set_role(user, role)),
        1 => (user(), prop::bool::weighted(0.2)).prop_map(|(user, is_out)| suspend(user, is_out)),
    ];
    (1..5_u64, action, any::<u128>()).prop_map(|(actor, action, random)| {
        let body = Body::Act { account: AccountId(actor), session: SessionId(actor), action };
        Command::new(RequestId::new(START_US / 1_000, random), body)
    })
}

fn commands(max: usize) -> impl Strategy<Value = Vec<Command>> {
    prop::collection::vec(prop_oneof![command(), access_command()], 0..max)
}

fn apply(state: &mut State, model: &mut Model, command: &Command) {
    let (index, before) = (state.applied() + 1, state.clone());
    let applied = state.apply(index, START_US, command);
    model.learn(index, command, applied.outcome);
    model.learn_invite_joins(state, applied.event);
    let live: BTreeSet<u64> = before.live().collect();
    assert!(
        state.live().all(|at| at == index || live.contains(&at)),
        "deleted content stays deleted"
    );
    if let (Some(event), AffectedAccounts::Only(woken)) =
        (applied.event, state.affected_by(command, applied.event.as_ref()))
    {
        assert!(everyone(state).iter().all(|it| woken.contains(it) || !state.sees(*it, &event)));
    }
}

pub(super) fn check_invariants(state: &State) {
    for (id, conversation) in state.conversations.iter() {
        assert!(
            !conversation.is_private_channel() || conversation.members.len() > 0,
            "{id} is empty"
        );
        // Bots cannot moderate.
        let is_active = |account: &AccountId| state.is_active(*account) && !state.is_bot(*account);
        if state.is_channel(*id) && conversation.members.keys().any(is_active) {
            assert!(state.moderators(conversation).iter().any(is_active), "{id} has no moderator");
        }
        let moderators = state.moderators(conversation);
        for (account, _) in state.accounts.iter() {
            assert_eq!(state.is_moderator(conversation, account), moderators.contains(&account));
        }
    }
    for link in state.resets.values().filter(|link| !link.is_used) {
        let issuer = link.issuer.unwrap();
        assert!(state.is_active(issuer));
        assert_eq!(
            state.check_permission_on(issuer, Permission::ResetPassword, link.account),
            Ok(())
        );
    }
    assert!(state.invites.values().all(|invite| state.can_invite(invite.by)));
    check_files(state);
    check_annotations(state);
    // Reading a checkpoint rebuilds the indexes and rejects dangling references.
    assert_round_trip(state);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn invariants_hold_from_the_upgrade_on(old in commands(80), new in commands(120)) {
        let (mut state, mut model) = (start().at_level(LEVEL_6), Model::default());
        for command in founding().iter().chain(&old).filter(|it| it.level() <= LEVEL_6) {
            apply(&mut state, &mut model, command);
        }
        let mut newer = SECTIONS.iter().filter(|section| section.tag > LAST_TAG_OF_LEVEL_6);
        prop_assert!(newer.all(|it| (it.items)(&state).next().is_none()), "older nodes write the same");

        raise(&mut state, LEVEL_7);
        check_invariants(&state);
        for command in &new {
            apply(&mut state, &mut model, command);
            check_invariants(&state);
        }
        model.check(&state);

        // A restored cluster passes the level a second time.
        let mut restored = state.clone().at_level(LEVEL_6);
        raise(&mut restored, LEVEL_7);
        state.skip(state.applied() + 1);
        prop_assert_eq!(restored, state);
    }

    #[test]
    fn follows_end_with_memberships(old in commands(40), new in commands(120)) {
        let (mut state, mut model) = (start().at_level(LEVEL_9 - 1), Model::default());
        for command in founding().iter().chain(&old).filter(|it| it.level() < LEVEL_9) {
            apply(&mut state, &mut model, command);
        }
        let mut newer = SECTIONS.iter().filter(|section| section.tag > LAST_TAG_OF_LEVEL_8);
        prop_assert!(newer.all(|it| (it.items)(&state).next().is_none()), "older nodes write the same");
        raise(&mut state, LEVEL_9);
        for command in &new {
            apply(&mut state, &mut model, command);
        }
        // A checkpoint with a follow by someone who is not a member cannot be read.
        check_invariants(&state);
    }
}
