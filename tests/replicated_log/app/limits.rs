//! Commands, replies, keys and sessions at their limits.

use std::{assert_matches, time::Duration};

use replicated_log::{
    App, CallError, Cause, Context, Marker, ProposeFailure, StateMachine as _, VALUE_BYTES_MAX,
    app::{Call, Caller, Limits, Next, Outcome},
};
use serde::{Deserialize, Serialize};

use super::{Local, assert_contains};

/// Keeps its commands with a random number each, and replies with as many bytes as a command asks for.
#[derive(Clone, Debug, Default, Deserialize, Hash, PartialEq, Serialize)]
struct Sized(Vec<(usize, u64)>);

impl App for Sized {
    type Command = (usize, String);
    type Reply = String;

    const KEY_LIFETIME: Duration = Duration::from_secs(10);
    const KEY_BYTES_MAX: u64 = 3 * (36 + 2);

    fn apply(&mut self, (bytes, _): (usize, String), context: Context) -> String {
        self.0.push((bytes, context.random()));
        "r".repeat(bytes)
    }
}

const fn reply_of(bytes: usize) -> (usize, String) {
    (bytes, String::new())
}

#[test]
fn an_oversized_command_or_reply_changes_nothing() {
    let mut local = Local::<Sized>::new();
    let command = |bytes| (0, "c".repeat(bytes - 5));
    local.call(&command(VALUE_BYTES_MAX)).unwrap();
    assert!(local.log.iter().all(|it| it.len() < replicated_log::COMMAND_BYTES_MAX - 100));
    let error = local.call(&command(VALUE_BYTES_MAX + 1)).unwrap_err();
    assert_eq!(error, CallError::NotApplied(Cause::CommandTooLarge));

    for round in 0..4 {
        assert_eq!(local.call(&reply_of(VALUE_BYTES_MAX - 3)).unwrap().len(), VALUE_BYTES_MAX - 3);
        match round {
            1 => local.machine.pass(3, Marker::Checkpoint),
            2 => local.machine = local.machine.clone(),
            _ => {}
        }
        let before = local.machine.state().clone();
        let error = local.call_once("key", &reply_of(VALUE_BYTES_MAX - 2)).unwrap_err();
        assert_eq!(
            (error, local.machine.state()),
            (CallError::NotApplied(Cause::ReplyTooLarge), &before)
        );
    }
    assert_eq!(local.call_once("key", &reply_of(1)).as_deref(), Ok("r"));
}

#[test]
fn a_full_table_refuses_new_keys_and_forgets_none_early() {
    let mut local = Local::<Sized>::new();
    for round in 1..=3 {
        for key in ["a", "b", "c"] {
            local.call_once(key, &reply_of(1)).unwrap();
        }
        local.time_us += 10_000_000;
        assert_eq!(local.call_once("d", &reply_of(1)), Err(CallError::NotApplied(Cause::KeysFull)));
        assert_eq!(
            local.call_once("a", &reply_of(2)),
            Err(CallError::NotApplied(Cause::KeyReused))
        );
        assert_eq!(local.call_once("c", &reply_of(1)).as_deref(), Ok("r"));
        assert_eq!(local.machine.state().0.len(), 3 * round);
        local.time_us += 1_000_000;
    }
    assert_contains(&local.call_once("", &reply_of(1)).unwrap_err(), &["not applied", "empty"]);
}

#[test]
fn no_copy_of_a_call_is_applied_again_however_late_it_comes() {
    let mut local = Local::<Sized>::new();
    let replay = |local: &mut Local<Sized>| {
        for request in local.log.clone() {
            local.machine.apply(2, local.time_us, &request).unwrap();
        }
        local.machine.state().0.len()
    };
    local.call(&reply_of(1)).unwrap();
    assert_eq!(replay(&mut local), 1);
    local.call(&reply_of(2)).unwrap();
    assert_eq!(replay(&mut local), 2);

    let mut lost = Call::new::<Sized>(&reply_of(3), None).unwrap();
    let request = local.caller.attempt(&mut lost, 1).unwrap();
    local.machine.apply(2, local.time_us, &request).unwrap();
    assert_eq!(
        local.caller.on_response::<Sized>(&mut lost, Err(ProposeFailure::Unknown)),
        Next::Pause
    );
    assert_matches!(lost.failure(Cause::Stopped(String::new())), CallError::Unknown(_));

    local.time_us += 3_602_000_000;
    assert_eq!(local.run(lost), Err(CallError::Unknown(Cause::SessionExpired)));
    local.call(&reply_of(4)).unwrap();
    assert_eq!(replay(&mut local), 4);
}

#[test]
fn a_full_window_makes_calls_wait_and_a_timer_drops_the_last_replies() {
    let mut local = Local::<Sized>::new();
    local.caller = Caller::new::<Sized>(Limits { window: 2, ..Limits::default() });
    local.call(&reply_of(1)).unwrap();
    let mut calls = [(); 3].map(|()| Call::new::<Sized>(&reply_of(1), None).unwrap());
    let requests = calls.each_mut().map(|call| local.caller.attempt(call, 1));
    assert_eq!(requests.each_ref().map(Option::is_some), [true, true, false]);
    local.caller.end(&mut calls[1]);
    assert_eq!(local.caller.attempt(&mut calls[2], 1), None);
    local.caller.end(&mut calls[0]);

    assert_eq!(local.caller.tick(), None);
    let release = local.caller.tick().unwrap();
    let mut apply =
        |request: &[u8]| local.machine.apply(2, local.time_us, request).unwrap().outcome;
    assert_matches!(apply(&local.log[1]), Outcome::Stored(_));
    apply(&release);
    assert_eq!(
        [apply(&local.log[1]), apply(requests[0].as_ref().unwrap())],
        [Outcome::Ignored, Outcome::Ignored]
    );
    local.caller.on_released(&release);
    assert_eq!(local.caller.tick(), None);
}
