//! Ending the access that a former admin, a stolen account or an old seal key has left behind.

use std::vec;

use super::{
    access_kit::{assert_round_trip, must, raise},
    api_tokens::works,
    bots::with_bot,
    kit::{PHC, World},
    push,
    second_factor::{enroll, sealed},
    team::{invite, open_reset, register_by, suspend, team},
    webhooks::set_command,
};
use crate::{
    AccountId, Action, Body, BotAction, Rejection, Reset, SessionId, SystemAction, TeamAction,
    bots::outgoing::Trigger,
    import::{ImportAction, ImportId, ImportStep, NewAccount, Step},
    limits::{LEVEL_13, LEVEL_14},
    sealed::Sealed,
};

#[track_caller]
fn apply(world: &mut World, body: Body) {
    let request = world.request();
    world.apply(request, body).outcome.unwrap();
}

#[test]
fn an_owner_revokes_the_hook_of_a_suspended_admin_without_learning_its_channel() {
    let (mut world, _, _, hook) = with_bot(true);
    let revoke = || Action::Bot(BotAction::RevokeHook { hook: hook.1 });
    for (level, is_suspended, by) in
        [(LEVEL_13, true, "olga"), (LEVEL_14, false, "olga"), (LEVEL_14, true, "anna")]
    {
        raise(&mut world.state, level);
        must(&mut world, "olga", suspend("adam", is_suspended));
        assert_eq!(world.act(by, revoke()).outcome, Err(Rejection::NoSuchHook));
    }
    let listed = world.state.hooks(world.id("olga"), SessionId(0), 9).unwrap();
    assert_eq!((listed[0].id, &listed[0].channel), (hook.1, &None));
    must(&mut world, "olga", revoke());
    assert!(!works(&world, hook));
    assert_eq!(world.state.audit_log(world.id("olga"), None, 1).unwrap()[0].channel, None);
}

#[test]
fn a_password_reset_revokes_the_links_that_the_account_made() {
    for (level, still_work) in [(LEVEL_13, true), (LEVEL_14, false)] {
        let mut world = team();
        raise(&mut world.state, level);
        must(&mut world, "otto", Action::Import(ImportAction::Begin { digest: [0; 32] }));
        let ((account, session), import) = (world.people["otto"], ImportId(world.state.applied()));
        let step = Step::Account(NewAccount { name: "old".into(), ..NewAccount::default() });
        apply(
            &mut world,
            Body::Import(ImportStep { account, session, import, number: 0, step }.into()),
        );
        let links = vec![(AccountId(world.state.applied()), [1; 32])];
        must(&mut world, "otto", Action::Import(ImportAction::IssueClaimLinks { links }));
        must(&mut world, "otto", open_reset("mia", [2; 32]));
        must(&mut world, "otto", invite(3, 1, &[]));
        must(&mut world, "olga", invite(4, 1, &[]));

        must(&mut world, "olga", open_reset("otto", [5; 32]));
        let reset =
            Reset { account, link: [5; 32], password_hash: PHC.into(), token_hash: [6; 32] };
        apply(&mut world, Body::Reset(reset));
        assert_eq!(
            [1, 2].map(|link| world.state.reset_link(&[link; 32], 0).is_some()),
            [still_work; 2]
        );
        assert_eq!(register_by(&mut world, "thief", 3).is_ok(), still_work);
        register_by(&mut world, "friend", 4).unwrap();
    }
}

#[test]
fn every_seal_key_is_reported_until_an_owner_drops_its_secrets() {
    let ((mut world, ..), old, keep) = (with_bot(false), sealed(0).key, [9; 8]);
    raise(&mut world.state, LEVEL_14);
    enroll(&mut world, "mia");
    apply(&mut world, Body::System(SystemAction::PushKey(push::key(1))));
    must(&mut world, "adam", set_command("ship", "deploy"));
    let (bot, endpoint) = ("deploy".into(), Sealed { key: keep, ..sealed(0) });
    must(
        &mut world,
        "adam",
        Action::Bot(BotAction::SetWebhook { bot, trigger: Trigger::All, endpoint }),
    );

    let drop_secrets = || Action::Team(TeamAction::DropSecrets { keep });
    assert_eq!(world.act("adam", drop_secrets()).outcome, Err(Rejection::NotAllowed));
    assert_eq!(world.state.seal_keys(), [keep, old]);
    must(&mut world, "olga", drop_secrets());
    assert_eq!(world.state.seal_keys(), [keep]);
    world.login("mia").outcome.unwrap();
    assert_round_trip(&world.state);
}
