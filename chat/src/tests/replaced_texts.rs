//! Erasure of the texts that are not message bodies.

use super::{
    access_kit::{must, raise},
    team::change,
    user_groups::ops,
};
use crate::{
    Action, BotAction, SetChannel, SetProfile, State, TeamAction,
    limits::{LEVEL_14, LEVEL_15},
};

fn finish_erasure(state: &mut State) {
    (0..2).for_each(|_| state.pass_checkpoint(state.applied() + 1));
}

#[test]
fn a_replaced_text_gets_an_erasure_deadline_from_level_15_on() {
    let (mut world, _, _, hook) = ops();
    finish_erasure(&mut world.state);
    let (before, unchanged) =
        (world.state.clone(), SetChannel { channel: "ops".into(), ..SetChannel::default() });
    for action in [
        change("ops", SetChannel { topic: Some("new".into()), ..SetChannel::default() }),
        Action::Team(TeamAction::SetTitledChannel { change: unchanged, title: "New".into() }),
        Action::Team(TeamAction::SetProfile(SetProfile {
            display_name: Some("New".into()),
            status: None,
        })),
        Action::Team(TeamAction::SetPreference { key: "note".into(), value: "new".into() }),
        Action::Team(TeamAction::SetKeywords(["new".into()].into())),
        Action::Bot(BotAction::RevokeHook { hook: hook.1 }),
    ] {
        for level in [LEVEL_14, LEVEL_15] {
            world.state = before.clone();
            raise(&mut world.state, level);
            finish_erasure(&mut world.state);
            must(&mut world, "olga", action.clone());
            assert_eq!(world.state.checkpoint_due_us().is_some(), level == LEVEL_15, "{action:?}");
        }
    }
}

#[test]
fn the_upgrade_erases_the_texts_that_were_replaced_before_it_once() {
    let (mut world, ..) = ops();
    for is_due in [true, false] {
        finish_erasure(&mut world.state);
        raise(&mut world.state, LEVEL_15);
        assert_eq!(world.state.checkpoint_due_us().is_some(), is_due);
    }
}
