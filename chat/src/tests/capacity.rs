//! The limits that years of ordinary use reach.

use alloc::{format, vec::Vec};

use crate::{
    Action, Rejection, TeamAction,
    limits::{CHANNELS_MAX, GROUP_DMS_MAX, LEVEL_16, MEMBERS_MAX},
    tests::{
        access_kit::{assert_round_trip, must, new_team, open_group, raise},
        kit::{World, create, join},
    },
};

fn used(world: &World, what: &str) -> usize {
    world.state.fixed_limits().iter().find(|it| it.what == what).unwrap().used
}

#[test]
fn group_dms_do_not_use_up_the_channels() {
    let mut world = new_team();
    let names: Vec<_> = (0..512).map(|number| format!("u{number}")).collect();
    names.iter().for_each(|name| world.register(name).outcome.map(drop).unwrap());
    for at in used(&world, "channels")..CHANNELS_MAX {
        let name = |offset: usize| &*names[(at + offset) % names.len()];
        must(&mut world, name(0), open_group([name(1), name(2 + at / names.len())]));
    }
    let more = [create("more"), open_group(["max", "anna"])];
    for action in more.clone() {
        assert_eq!(world.act("mia", action).outcome, Err(Rejection::TooManyChannels));
    }
    raise(&mut world.state, LEVEL_16);
    for action in more {
        must(&mut world, "mia", action);
    }
    assert_eq!(used(&world, "channels") + used(&world, "group DMs"), CHANNELS_MAX + 2);
    assert_round_trip(&world.state);

    world.state.quotas.group_dms = GROUP_DMS_MAX - 1;
    must(&mut world, "mia", open_group(["max", "adam"]));
    let refused = world.act("mia", open_group(["anna", "adam"])).outcome;
    assert_eq!(refused, Err(Rejection::TooManyChannels));
}

#[test]
fn people_who_have_left_do_not_keep_newcomers_out() {
    let mut world = new_team();
    must(&mut world, "adam", create("everybody"));
    for name in (1..MEMBERS_MAX).map(|number| format!("u{number}")) {
        world.register(&name);
        must(&mut world, &name, join("everybody"));
    }
    let suspend = |suspended| Action::Team(TeamAction::Suspend { user: "u1".into(), suspended });
    must(&mut world, "adam", suspend(true));
    assert_eq!(world.act("mia", join("everybody")).outcome, Err(Rejection::ChannelFull));
    raise(&mut world.state, LEVEL_16);
    must(&mut world, "mia", join("everybody"));
    assert_eq!(world.act("max", join("everybody")).outcome, Err(Rejection::ChannelFull));
    must(&mut world, "adam", suspend(false));
    assert_eq!(used(&world, "members of one channel"), MEMBERS_MAX + 1);
    assert_round_trip(&world.state);
}
