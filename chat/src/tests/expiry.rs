//! Retention while log time is ahead of the clocks.

use crate::{
    Action, Body, FileAction, FileRetention, FileTick, SetFileLimits, Setting, TeamAction, Tick,
    limits::{DAY_US, LEVEL_7},
    tests::{
        files::{attach, upload_file},
        kit::{OWNER_TOKEN, World, create},
    },
};

/// Whether a message and a file, kept for 10 days, survive ticks after the clocks were 20 days ahead for a moment.
fn survivors(level: u16, days_passed: u64) -> (bool, bool) {
    let mut world = World::new();
    world.state.pass_level(1, level);
    let (request, token) = (world.request(), world.token());
    world.register_as(request, "owner", Some(OWNER_TOKEN), token).outcome.unwrap();
    world.act("owner", create("ops")).outcome.unwrap();
    let within_us = 10 * DAY_US;
    let limits =
        SetFileLimits { keep: Some(FileRetention::For { within_us }), ..Default::default() };
    world.act("owner", Action::File(FileAction::SetLimits(limits))).outcome.unwrap();
    world
        .act("owner", Action::Team(TeamAction::Set(Setting::KeepFor { within_us })))
        .outcome
        .unwrap();
    let file = upload_file(&mut world, "owner", 1);
    world.act("owner", attach("#ops", "text", &[file])).outcome.unwrap();

    world.clock_us += 20 * DAY_US;
    world.send("owner", "#ops", "from the future").unwrap();
    world.clock_us -= (20 - days_passed) * DAY_US;

    let request = world.request();
    world.apply(request, Body::FileTick(FileTick { upto: file })).outcome.unwrap();
    let has_file = world.state.files.get(file).is_some();
    let conversation = world.state.channel(world.id("owner"), "ops").unwrap().id;
    let request = world.request();
    let expired = world.apply(request, Body::Tick(Tick { conversation, upto: 1 })).event;
    (expired.is_none(), has_file)
}

#[test]
fn ticks_go_by_the_clocks_from_level_7_on() {
    assert_eq!(survivors(LEVEL_7, 1), (true, true));
    assert_eq!(survivors(LEVEL_7, 11), (false, false));
    assert_eq!(survivors(LEVEL_7 - 1, 1), (false, false), "old logs replay as before");
}
