//! Fuzz targets for the state machine around an `App`: its requests, and its checkpoints.

use std::{collections::BTreeMap, time::Duration};

use bytes::Bytes;
use replicated_log::{
    App, Context, Marker, StateMachine as _,
    app::{Call, Caller, Limits, Machine, Next, level_of},
};
use serde::{Deserialize, Serialize};

use super::Target;

/// Each input is a sequence of frames: the time step, the length of a request, and that request.
pub(super) const REQUESTS: Target = Target {
    name: "app_requests",
    run: |input| apply_all(&mut initial(), input),
    seeds: || [1, 3, usize::MAX].map(|calls| sample(calls).0).into(),
    allocation_max,
    rounds: 1_000,
};

pub(super) const CHECKPOINT: Target = Target {
    name: "app_checkpoint",
    run: |input| {
        let Ok(mut machine) = Machine::load(input) else { return false };
        check_storage(&machine);
        apply_all(&mut machine, &sample(usize::MAX).0);
        true
    },
    seeds: || [0, 2, usize::MAX].map(|calls| encode(&sample(calls).1)).into(),
    allocation_max,
    rounds: 1_000,
};

const TIME_STEP_US: u64 = 100_000;

/// serde reserves up to 1 MiB for a sequence, and a session up to 0.8 MB for its window.
const fn allocation_max(len: usize) -> usize {
    64 * len + (1 << 20)
}

#[derive(Clone, Default, Deserialize, Hash, PartialEq, Serialize)]
struct Shelf {
    items: BTreeMap<String, Item>,
    last: Option<(char, i128)>,
}

#[derive(Clone, Deserialize, Hash, PartialEq, Serialize)]
struct Item {
    sizes: Vec<i32>,
    note: Option<String>,
    is_open: bool,
}

#[derive(Clone, Deserialize, Hash, PartialEq, Serialize)]
enum Command {
    Put {
        name: String,
        item: Item,
    },
    Mark(char, i128),
    /// Its reply has this length, which may be too large.
    Print(u16),
    All(Vec<Self>),
    Clear,
}

impl Shelf {
    fn run(&mut self, command: Command) -> String {
        match command {
            Command::Put { name, item } => drop(self.items.insert(name, item)),
            Command::Mark(sign, number) => self.last = Some((sign, number)),
            Command::Print(length) => return "x".repeat(length.into()),
            Command::All(commands) => commands.into_iter().for_each(|it| drop(self.run(it))),
            Command::Clear => self.items.clear(),
        }
        self.items.len().to_string()
    }
}

impl App for Shelf {
    type Command = Command;
    type Reply = String;

    const KEY_LIFETIME: Duration = Duration::from_secs(2);
    const DOUBLE_CHECK: bool = true;

    fn apply(&mut self, command: Command, _: Context) -> String {
        let mut reply = self.run(command);
        // Replies are kept, so large ones that fit would let the state grow by design.
        if reply.len() < replicated_log::VALUE_BYTES_MAX {
            reply.truncate(8);
        }
        reply
    }
}

fn initial() -> Machine<Shelf> {
    let mut machine = Machine::default();
    machine.pass(1, Marker::Level(level_of(1)));
    machine
}

/// Returns whether the input has requests, and all were applied.
fn apply_all(machine: &mut Machine<Shelf>, mut input: &[u8]) -> bool {
    let (mut requests, mut time_us) = (Vec::new(), 0);
    while let Some((&[step, length], rest)) = input.split_first_chunk() {
        let (request, rest) = rest.split_at(rest.len().min(length.into()));
        time_us += u64::from(step) * TIME_STEP_US;
        requests.push((time_us, request));
        input = rest;
    }
    let checked =
        machine.check_commands(&mut requests.iter().map(|(_, it)| Bytes::copy_from_slice(it)));
    for (&(time_us, request), index) in requests.iter().zip(2..) {
        assert!(!Machine::<Shelf>::describe(request).is_empty());
        if let Err(error) = machine.apply(index, time_us, request) {
            assert!(checked.is_err(), "a node opens, and then stops: {error}");
            return false;
        }
    }
    check_storage(machine);
    !requests.is_empty()
}

fn check_storage(machine: &Machine<Shelf>) {
    let bytes = encode(machine);
    let loaded = Machine::load(&bytes).expect("a state loads its own checkpoint");
    assert_eq!((machine.difference(&loaded), encode(&loaded)), (None, bytes));
}

fn encode(machine: &Machine<Shelf>) -> Vec<u8> {
    machine.to_bytes().expect("every shelf has an encoding")
}

/// Returns the frames of a caller's first calls, none of which has ended, and the state after them.
fn sample(calls: usize) -> (Vec<u8>, Machine<Shelf>) {
    let item = Item { sizes: vec![-1, 70_000], note: Some("é".to_owned()), is_open: true };
    let commands = [
        (Command::Put { name: "a".to_owned(), item }, Some(&b"key"[..])),
        (Command::Print(u16::MAX), None),
        (Command::All(vec![Command::Mark('ß', i128::MIN), Command::All(Vec::new())]), None),
        (Command::Clear, Some(b"key")),
        (Command::Print(3), Some(b"other")),
    ];
    let limits = Limits { idle_max: Duration::from_secs(5), ..Limits::default() };
    let (mut caller, mut machine) = (Caller::new::<Shelf>(limits), initial());
    let (mut frames, mut time_us) = (Vec::new(), 0);
    for (command, key) in commands.into_iter().take(calls) {
        let mut call = Call::new::<Shelf>(&command, key).expect("it is valid");
        loop {
            let request = caller.attempt(&mut call, 1).expect("no other call opens the session");
            frames.extend([1, u8::try_from(request.len()).expect("it is short")]);
            frames.extend(&request);
            time_us += TIME_STEP_US;
            let outcome = machine.apply(2, time_us, &request).expect("it is valid").outcome;
            if caller.on_response::<Shelf>(&mut call, Ok(outcome)) != Next::Attempt {
                break;
            }
        }
    }
    (frames, machine)
}
