//! The event trace: a hash of all events, the last events for reports, and coverage counters.
//!
//! The hash does not depend on whether events are printed.

use std::{
    collections::{BTreeMap, VecDeque},
    fmt,
};

use election::Micros;

/// Number of events in a report.
const TAIL_EVENTS: usize = 60;

/// A trace event: its kind, its node, and two numbers whose meaning depends on the kind.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Event {
    pub(crate) what: &'static str,
    pub(crate) node: u64,
    pub(crate) first: u64,
    pub(crate) second: u64,
}

/// The trace of one seed.
#[derive(Debug)]
pub(crate) struct Trace {
    print: bool,
    hash: u64,
    tail: VecDeque<(Micros, Event)>,
    counters: BTreeMap<&'static str, u64>,
}

impl Trace {
    pub(crate) fn new(seed: u64, print: bool) -> Self {
        let mut trace = Self {
            print,
            hash: 0xcbf2_9ce4_8422_2325,
            tail: VecDeque::with_capacity(TAIL_EVENTS),
            counters: BTreeMap::new(),
        };
        trace.mix(seed);
        trace
    }

    /// Adds an event to the hash and to the recent events, and prints it if tracing is on.
    pub(crate) fn event(&mut self, at: Micros, event: Event) {
        self.mix(at.0);
        self.mix(hash_bytes(event.what.as_bytes()));
        self.mix(event.node);
        self.mix(event.first);
        self.mix(event.second);
        if self.print {
            println!("{}", line(at, event));
        }
        if self.tail.len() == TAIL_EVENTS {
            self.tail.pop_front();
        }
        self.tail.push_back((at, event));
    }

    /// Prints details of an event if tracing is on. Details do not affect the hash.
    pub(crate) fn detail(&self, what: &dyn fmt::Debug) {
        if self.print {
            println!("{:>18}{what:?}", "");
        }
    }

    /// Increments a coverage counter.
    pub(crate) fn count(&mut self, what: &'static str) {
        self.add(what, 1);
    }

    /// Adds to a coverage counter.
    pub(crate) fn add(&mut self, what: &'static str, times: u64) {
        *self.counters.entry(what).or_insert(0) += times;
    }

    pub(crate) const fn hash(&self) -> u64 {
        self.hash
    }

    pub(crate) fn counters(&self) -> &BTreeMap<&'static str, u64> {
        &self.counters
    }

    /// Returns the most recent events, formatted as one line each.
    pub(crate) fn tail(&self) -> Vec<String> {
        self.tail.iter().map(|&(at, event)| line(at, event)).collect()
    }

    fn mix(&mut self, value: u64) {
        self.hash = (self.hash ^ value).wrapping_mul(0x0000_0100_0000_01b3).rotate_left(29);
    }
}

/// Returns the FNV-1a hash of `bytes`. It is not cryptographic, and is only used for traces and comparisons.
pub(crate) fn hash_bytes(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, &byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
    })
}

fn line(at: Micros, event: Event) -> String {
    let Event { what, node, first, second } = event;
    format!("{:>10}.{:03} ms  n{node}  {what} {first} {second}", at.0 / 1000, at.0 % 1000)
}
