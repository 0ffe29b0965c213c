//! Tests of a scan over many conversations: its results, and its work without candidates.

use std::ops::RangeInclusive;

use chat::{MessageFilter, MessageScan};

use super::*;

/// Builds a chat with these channels, and then message `N` in the channel `channel_of(N)`. Returns it with the ids.
fn team(channels: u64, messages: u64, channel_of: impl Fn(u64) -> u64) -> (State, Vec<u64>) {
    let create = |number| {
        let name = format!("c{number}");
        as_ann(Action::CreateChannel { name, private: false, topic: String::new() })
    };
    let post = |number| {
        let (to, text) = (Target::channel(&format!("c{}", channel_of(number))), "a".to_owned());
        as_ann(Action::Send { to, text, reply_to: None, after_request: None })
    };
    let ids = Vec::from_iter(3 + channels..3 + channels + messages);
    let edit = |id: &u64| as_ann(Action::Edit { message: MessageId(*id), text: "b".to_owned() });
    let commands = (0..channels).map(create).chain((0..messages).map(post));
    let (sources, _log) = sources_of(
        &tempfile::tempdir().unwrap(),
        commands.chain(ids.iter().step_by(997).map(edit)),
    );
    let state = State::clone(&sources.fold.state());
    (state, ids)
}

/// Returns the ids and bodies that each step finds, with the cursor after it.
fn steps(
    mut scan: MessageScan,
    entries: u64,
    mut may_hold: impl FnMut(RangeInclusive<u64>) -> bool,
) -> (Vec<(u64, u64)>, Vec<Option<MessageId>>) {
    let (mut found, mut cursors) = (Vec::new(), Vec::new());
    while let Some(step) = scan.step(entries, &mut may_hold) {
        found.extend(step.iter().map(|it| (it.id.0, it.body)));
        cursors.push(scan.next());
    }
    (found, cursors)
}

#[test]
fn scan_without_candidates_asks_once_per_chunk_however_many_steps_it_takes() {
    let (channels, messages) = (50, 3_200);
    let (state, _) = team(channels, messages, |number| number % channels);
    let (scan, mut calls) = (state.scan(ANN.0, &MessageFilter::default(), None).unwrap(), 0);
    let (found, cursors) = steps(scan, 100, |_| {
        calls += 1;
        false
    });
    assert_eq!((found.len(), cursors.len(), calls), (0, 32, messages / 32));
}

#[test]
fn skipping_changes_neither_the_results_nor_the_cursors() {
    // The first channel has a full block.
    let (state, ids) = team(9, 7_000, |number| if number % 3 == 0 { number % 25 / 3 } else { 0 });
    let time_us = |id: u64| 1_767_225_600_000_000 + id;
    for (from, before) in [(0, u64::MAX), (1_000, 6_500), (6_990, 6_995)] {
        let filter = MessageFilter { from_us: time_us(from), ..MessageFilter::default() };
        let scan = || state.scan(ANN.0, &filter, Some(MessageId(before))).unwrap();
        for entries in [1, 77, 5_000] {
            let (all, cursors) = steps(scan(), entries, |_| true);
            let expected = ids.iter().rev().filter(|id| (from..before).contains(id));
            assert!(all.iter().map(|(id, _)| id).eq(expected), "{from} {entries}");
            for wanted in [&[][..], &[13], &[500, 3_000, 3_001, 6_992], &[7_012, 7_014]] {
                let found = steps(scan(), entries, |it| wanted.iter().any(|at| it.contains(at)));
                let expected = all.iter().filter(|(_, body)| wanted.contains(body)).copied();
                assert_eq!(found, (expected.collect(), cursors.clone()), "{from} {entries}");
            }
        }
    }
}
