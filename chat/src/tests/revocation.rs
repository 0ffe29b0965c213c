//! Links, channel retention and moderator roles follow the permissions behind them.

use std::{vec, vec::Vec};

use crate::{
    Action, AuditAction, Rejection, RetentionPolicy, Role, SetChannel, Setting, TeamAction,
    limits::{DAY_US, LEVEL_7},
    tests::{
        access_kit::{
            add_member, assert_round_trip, delete_account, must, new_team, old_team, raise, restore,
        },
        kit::{PHC, World, create},
        team::{
            change, change_moderator, create_private, invite, open_reset, register_by,
            remove_member, reset, set_role, suspend,
        },
    },
};

type Steps = Vec<(&'static str, Action)>;

/// The ways in which adam loses the admin's permissions, permanently or for a while.
fn issuer_losses() -> Vec<Steps> {
    let demote = ("olga", set_role("adam", Role::Member));
    let lock = ("olga", suspend("adam", true));
    vec![
        vec![demote.clone()],
        vec![demote, ("olga", set_role("adam", Role::Admin))],
        vec![lock.clone()],
        vec![lock, ("olga", suspend("adam", false))],
        vec![("adam", delete_account())],
    ]
}

/// The changes to mia that invalidate a reset link for her.
fn target_changes() -> Vec<Steps> {
    let password = Action::SetPassword { password_generation: 0, password_hash: PHC.into() };
    vec![
        vec![("mia", password)],
        vec![("olga", set_role("mia", Role::Owner))],
        vec![("olga", set_role("mia", Role::Admin)), ("olga", set_role("mia", Role::Member))],
    ]
}

fn run(world: &mut World, steps: &Steps) {
    for (actor, action) in steps {
        must(world, actor, action.clone());
    }
}

fn use_link(world: &mut World, user: &str, link: u8) -> Result<(), Rejection> {
    let (request, account) = (world.request(), world.id(user));
    world.apply(request, reset(account, link, 100 + link)).outcome.map(drop)
}

#[test]
fn a_reset_link_is_revoked_with_the_permission_behind_it() {
    for steps in issuer_losses().into_iter().chain(target_changes()) {
        // The link is created, and the permission lost, before or after the upgrade.
        for upgrade_at in 0..3 {
            let mut world = old_team();
            let links =
                vec![("adam", open_reset("mia", [1; 32])), ("anna", open_reset("max", [2; 32]))];
            for (at, steps) in [&links, &steps, &vec![]].into_iter().enumerate() {
                if at == upgrade_at {
                    raise(&mut world.state, LEVEL_7);
                }
                run(&mut world, steps);
                assert_round_trip(&world.state);
            }
            let used = use_link(&mut world, "mia", 1);
            assert_eq!(used, Err(Rejection::ResetUnknown), "{upgrade_at}: {steps:?}");
            assert_eq!(use_link(&mut world, "max", 2), Ok(()), "other links stay valid");
        }
    }
}

#[test]
fn old_levels_replay_with_their_old_rules() {
    let mut world = old_team();
    must(&mut world, "adam", open_reset("mia", [1; 32]));
    must(&mut world, "adam", invite(2, 1, &[]));
    run(&mut world, &issuer_losses()[1]);
    run(&mut world, &target_changes()[1]);
    assert_eq!(use_link(&mut world, "mia", 1), Ok(()));
    register_by(&mut world, "ned", 2).unwrap();
}

#[test]
fn a_reset_link_can_be_revoked() {
    let revoke = |user: &str| Action::Team(TeamAction::RevokeReset { user: user.into() });
    let mut world = new_team();
    must(&mut world, "adam", open_reset("mia", [1; 32]));
    must(&mut world, "olga", open_reset("anna", [2; 32]));
    for (actor, user) in [("max", "mia"), ("adam", "anna")] {
        assert_eq!(world.act(actor, revoke(user)).outcome, Err(Rejection::NotAllowed));
    }
    must(&mut world, "anna", revoke("anna"));
    must(&mut world, "anna", revoke("mia"));
    assert_eq!(use_link(&mut world, "mia", 1), Err(Rejection::ResetUnknown));
    assert_eq!(world.act("anna", revoke("mia")).outcome, Err(Rejection::NoSuchReset));
    let audit = world.state.audit_log(world.id("olga"), None, 1).unwrap();
    assert_eq!(audit[0].action, AuditAction::ResetRevoked { account: world.id("mia") });

    must(&mut world, "adam", open_reset("mia", [3; 32]));
    use_link(&mut world, "mia", 3).unwrap();
    assert_eq!(
        world.act("adam", revoke("mia")).outcome,
        Err(Rejection::NoSuchReset),
        "it was used"
    );
}

#[test]
fn a_retry_does_not_recreate_a_revoked_link() {
    let mut world = new_team();
    let requests = [world.request(), world.request()];
    for token in [1, 3] {
        world.act_as(requests[0], "adam", open_reset("mia", [token; 32])).outcome.unwrap();
        world.act_as(requests[1], "adam", invite(token + 1, 1, &[])).outcome.unwrap();
        if token == 1 {
            run(&mut world, &issuer_losses()[1]);
        }
    }
    assert_eq!(use_link(&mut world, "mia", 3), Err(Rejection::ResetUnknown));
    assert_eq!(register_by(&mut world, "ned", 4), Err(Rejection::InviteUnknown));
}

#[test]
fn invitations_are_revoked_permanently() {
    for steps in issuer_losses() {
        for is_upgraded_first in [true, false] {
            let mut world = if is_upgraded_first { new_team() } else { old_team() };
            must(&mut world, "adam", invite(1, 9, &[]));
            must(&mut world, "otto", invite(2, 9, &[]));
            run(&mut world, &steps);
            // An owner who becomes an admin may still invite.
            must(&mut world, "olga", set_role("otto", Role::Admin));
            raise(&mut world.state, LEVEL_7);
            let listed = world.state.invites(world.id("olga"), 0).unwrap();
            assert_eq!(listed.iter().map(|invite| &*invite.by).collect::<Vec<_>>(), ["otto"]);
            restore(&mut world);
            assert_eq!(
                register_by(&mut world, "ned", 1),
                Err(Rejection::InviteUnknown),
                "{steps:?}"
            );
            register_by(&mut world, "ned", 2).unwrap();
        }
    }
}

#[test]
fn an_invitation_created_after_repromotion_survives_the_upgrade() {
    let mut world = old_team();
    must(&mut world, "adam", invite(1, 9, &[]));
    must(&mut world, "olga", set_role("adam", Role::Member));
    assert_eq!(world.state.invites(world.id("olga"), 0).unwrap(), [], "not listed at any level");
    must(&mut world, "olga", set_role("adam", Role::Admin));
    must(&mut world, "adam", invite(2, 9, &[]));
    raise(&mut world.state, LEVEL_7);
    register_by(&mut world, "ned", 2).unwrap();
}

fn keep(channel: &str, keep: RetentionPolicy) -> Action {
    change(channel, SetChannel { keep: Some(keep), ..SetChannel::default() })
}

fn retention_days(world: &World, channel: &str) -> Option<u64> {
    world.state.channel(world.id("mia"), channel).unwrap().retention_us.map(|us| us / DAY_US)
}

#[test]
fn only_owners_and_old_settings_exceed_the_team_retention() {
    let days = |days| RetentionPolicy::For { within_us: days * DAY_US };
    let mut world = old_team();
    must(
        &mut world,
        "olga",
        Action::Team(TeamAction::Set(Setting::KeepFor { within_us: 7 * DAY_US })),
    );
    must(&mut world, "mia", create("old"));
    must(&mut world, "mia", keep("old", RetentionPolicy::Forever));
    raise(&mut world.state, LEVEL_7);
    must(&mut world, "mia", create_private("secret"));
    must(&mut world, "mia", create("ops"));
    for (actor, channel, value, expected) in [
        ("mia", "old", RetentionPolicy::Forever, None),
        ("mia", "ops", days(3), Some(3)),
        ("mia", "ops", days(30), Some(7)),
        ("adam", "ops", RetentionPolicy::Forever, Some(7)),
        ("olga", "ops", RetentionPolicy::Forever, None),
        ("mia", "ops", days(90), Some(7)),
        ("olga", "ops", days(30), Some(30)),
        ("mia", "secret", RetentionPolicy::Forever, Some(7)),
    ] {
        must(&mut world, actor, keep(channel, value));
        assert_eq!(retention_days(&world, channel), expected, "{actor} {channel} {value:?}");
        assert_round_trip(&world.state);
    }
    restore(&mut world);
    let all = |world: &World| ["old", "ops", "secret"].map(|name| retention_days(world, name));
    assert_eq!(all(&world), [None, Some(30), Some(7)], "a restore exempts nothing");

    world.send("mia", "#secret", "old news").unwrap();
    world.clock_us += 8 * DAY_US;
    assert_eq!(super::retention::tick_all(&mut world), 1);
    assert_eq!(world.state.texts().count(), 0);
    assert_eq!(all(&world), [None, Some(30), Some(7)]);
    must(&mut world, "olga", Action::Team(TeamAction::Set(Setting::KeepForever)));
    assert_eq!(all(&world), [None, Some(30), None]);
}

fn moderators(world: &World) -> Vec<std::string::String> {
    let members = world.state.members(world.id("otto"), "ops", None, 9).unwrap().items;
    members
        .into_iter()
        .filter(|(_, is_moderator)| *is_moderator)
        .map(|(member, _)| member.name)
        .collect()
}

#[test]
fn the_longest_standing_active_member_takes_over_from_suspended_moderators() {
    for is_named in [false, true] {
        let mut world = old_team();
        must(&mut world, "mia", create_private("ops"));
        for user in ["max", "anna", "adam", "otto"] {
            must(&mut world, "mia", add_member("ops", user));
        }
        if is_named {
            must(&mut world, "mia", change_moderator("ops", "max", true));
        }
        for user in ["mia", "max"] {
            must(&mut world, "olga", suspend(user, true));
        }
        let kick = || remove_member("ops", "adam");
        assert_eq!(world.act("anna", kick()).outcome, Err(Rejection::NotModerator));
        raise(&mut world.state, LEVEL_7);
        assert!(world.state.channel(world.id("anna"), "ops").unwrap().is_moderator);
        assert_eq!(world.act("otto", kick()).outcome, Err(Rejection::NotModerator));
        must(&mut world, "anna", kick());
        let step_down = change_moderator("ops", "anna", false);
        assert_eq!(world.act("anna", step_down).outcome, Err(Rejection::LastModerator));

        let mut returned = world.clone();
        must(&mut returned, "olga", suspend("mia", false));
        assert!(!returned.state.channel(world.id("anna"), "ops").unwrap().is_moderator);

        must(&mut world, "anna", change_moderator("ops", "otto", true));
        must(&mut world, "anna", change_moderator("ops", "max", false));
        assert_eq!(moderators(&world), ["anna", "mia", "otto"]);
        assert_round_trip(&world.state);
    }
}
