//! The cursors and the file names of a scan. The fold generator compares its results with the history.

use std::{string::String, vec::Vec};

use super::{
    files::{attach, upload_file},
    kit::{OWNER_TOKEN, World, create, join, send, target},
};
use crate::{
    Action, Body, FileAction, FileRetention, MessageFilter, Rejection, SetFileLimits, State,
    limits::DAY_US,
};

#[test]
fn scan_cursors_reveal_nothing_about_private_channels() {
    let mut world = World::with(&["ann", "bob"]);
    world.act("ann", create("general"));
    world.act("bob", join("general"));
    let hush = Action::CreateChannel { name: "hush".into(), private: true, topic: String::new() };
    world.act("ann", hush);
    world.act("ann", send("#general", "one"));
    let rests = |state: &State, reader| {
        let mut scan = state.scan(reader, &MessageFilter::default(), None).unwrap();
        let mut rests = Vec::new();
        while scan.step(2, |_| true).is_some() {
            rests.push((scan.next(), scan.passed()));
        }
        rests
    };
    let before = rests(&world.state, world.id("bob"));
    for _ in 0..10 {
        world.act("ann", send("#hush", "secret"));
    }
    assert_eq!(rests(&world.state, world.id("bob")), before);
    assert!(rests(&world.state, world.id("ann")).len() > before.len());
    let wanted = MessageFilter { to: Some(target("#hush")), ..MessageFilter::default() };
    let refused = world.state.scan(world.id("bob"), &wanted, None).unwrap_err();
    assert_eq!(refused, Rejection::NoSuchChannel);
}

#[test]
fn file_name_selects_a_message_once_until_the_file_expires() {
    let mut world = World::new();
    let (request, token) = (world.request(), world.token());
    world.register_as(request, "owner", Some(OWNER_TOKEN), token).outcome.unwrap();
    world.act("owner", create("ops")).outcome.unwrap();
    let files = [1, 2].map(|bytes| upload_file(&mut world, "owner", bytes));
    world.act("owner", attach("#ops", "look", &files)).outcome.unwrap();
    world.act("owner", send("#ops", "no files")).outcome.unwrap();
    // The number of file names of each message that is selected by a file name alone.
    let selected = |world: &World| -> Vec<usize> {
        let scan = world.state.scan(world.id("owner"), &MessageFilter::default(), None);
        let mut scan = scan.unwrap();
        let found = scan.step_with_files(100, |_| false, |_| true).unwrap();
        found.iter().map(|message| scan.file_names(message).count()).collect()
    };
    assert_eq!(selected(&world), [2]);

    let keep = Some(FileRetention::For { within_us: DAY_US });
    let limits = FileAction::SetLimits(SetFileLimits { keep, ..SetFileLimits::default() });
    world.act("owner", Action::File(limits)).outcome.unwrap();
    world.clock_us += 2 * DAY_US;
    let (request, tick) = (world.request(), world.state.files_due(world.clock_us).unwrap());
    world.apply(request, Body::FileTick(tick)).outcome.unwrap();
    assert!(selected(&world).is_empty());
}
