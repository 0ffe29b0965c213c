//! A scan visits exactly the messages that history pagination shows.

use std::{collections::BTreeMap, string::String, vec::Vec};

use proptest::prelude::*;

use super::{
    files::{attach, upload_file},
    kit::{OWNER_TOKEN, World, create, join, send, target},
    properties::{everyone, fold, history, start},
};
use crate::{
    AccountId, Action, Body, FileAction, FileRetention, MessageFilter, MessageId, MessageMeta,
    Rejection, ScannedMessage, SetFileLimits, State, Window,
    limits::{DAY_US, PAGE_MAX},
};

/// All messages that `reader` can page through, by id.
fn shown(state: &State, reader: AccountId) -> BTreeMap<MessageId, MessageMeta> {
    let inbox = state.inbox(reader, None, PAGE_MAX).unwrap().items;
    let channels = state.channels(reader, "*", None, PAGE_MAX).unwrap().items;
    let ids = inbox.iter().map(|item| item.id).chain(channels.iter().map(|channel| channel.id));
    let pages = ids.flat_map(|id| {
        let page = state.history(reader, id, Window::After(0), PAGE_MAX).unwrap();
        assert!(!page.more_after, "histories are short here");
        page.items
    });
    pages.map(|post| (post.id, post)).collect()
}

/// Collects a scan in steps of `entries`, accepting only every `every`th index. Restarts from the cursor after
/// every three steps.
fn scanned(
    state: &State,
    reader: AccountId,
    wanted: &MessageFilter,
    entries: u64,
    every: u64,
) -> Result<Vec<ScannedMessage>, Rejection> {
    let (mut found, mut before) = (Vec::new(), None);
    loop {
        let mut scan = state.scan(reader, wanted, before)?;
        for _ in 0..3 {
            let Some(step) = scan.step(entries, |mut it| it.any(|at| at % every == 0)) else {
                return Ok(found);
            };
            found.extend(step);
        }
        before = scan.next();
        if before.is_none() {
            return Ok(found);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_scan_visits_readable_messages_newest_first(
        log in history(),
        (entries, every) in (1..60_u64, 1..5_u64),
        (first, last) in (0..40_usize, 0..60_usize),
        author in prop::option::of(0..4_usize),
        to in prop::option::of(0..5_usize),
    ) {
        let state = fold(start(), &log);
        let author = author.map(|at| String::from(["alice", "bob", "carol", "dave"][at]));
        let to = to.map(|at| target(["@alice", "@bob", "@carol", "#general", "#ops"][at]));
        for reader in everyone(&state).into_iter().filter(|id| !state.is_deleted(*id)) {
            let shown = shown(&state, reader);
            let time = |at: usize, else_us| shown.values().nth(at).map_or(else_us, |post| post.time_us);
            let (from_us, until_us) = (time(first, 0), time(last, u64::MAX));
            let wanted = MessageFilter { to: to.clone(), author: author.clone(), from_us, until_us, ..MessageFilter::default() };
            let found = match scanned(&state, reader, &wanted, entries, every) {
                Ok(found) => found,
                Err(Rejection::NoSuchUser) => continue,
                Err(refused) => {
                    prop_assert_eq!(state.resolve(reader, to.as_ref().unwrap()), Err(refused));
                    continue;
                }
            };
            let only_in = to.as_ref().map(|to| state.resolve(reader, to).unwrap());
            let writer = author.as_ref().map(|name| state.account_named(name).unwrap().id);
            let expected = shown.values().rev().filter(|post| {
                only_in.is_none_or(|only_in| Some(post.conversation) == only_in)
                    && writer.is_none_or(|writer| post.author == writer)
                    && (from_us..until_us).contains(&post.time_us)
            });
            let expected = expected.filter_map(|post| {
                let MessageMeta { id, conversation, seq, .. } = *post;
                let body = post.body.filter(|body| body % every == 0)?;
                Some(ScannedMessage { id, conversation, seq, body })
            });
            prop_assert_eq!(found, expected.collect::<Vec<_>>());
        }
    }
}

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
