//! The record of every call, of what the log did with it, and of what its caller was told. It checks each against the others.
//!
//! It does not parse requests. It knows a call in the log by the bytes of its attempts.

use std::collections::{BTreeMap, BTreeSet, btree_map};

use replicated_log::{
    CallError, Cause,
    app::{Refusal, Stored, version_at},
};
use replication::{ClusterConfig, split_stamp};
use wal::{CheckpointId, Entry, EntryKind};

use super::{
    calls::CallId,
    program::Outcome,
    versions::{KEY_BYTES_MAX, KEY_LIFETIME_US, Kind, Operation, Reply, Summary},
};
use crate::sim::{
    invariants::{Checked, Violation, violated},
    linearizability::{LinearizabilityChecker, ReadResult},
    trace::Trace,
};

/// Keys expire once a second.
const KEY_KEPT_US_MAX: u64 = KEY_LIFETIME_US + 1_000_000;
/// The most bytes that a key takes with its reply.
const KEY_RECORD_BYTES_MAX: u64 = 170;

#[derive(Debug, Default)]
pub(super) struct Ledger {
    calls: Vec<Record>,
    attempts: BTreeMap<Vec<u8>, CallId>,
    /// The calls that have changed the state, in order.
    effects: Vec<(CallId, Reply)>,
    /// The position of each key's newest effect.
    keys: BTreeMap<u64, usize>,
    randoms: BTreeSet<u64>,
    /// The outcome of each command, by its index and its position in that entry.
    outcomes: BTreeMap<(u64, u64), Outcome>,
    checkpoints: BTreeMap<u64, u32>,
    /// The newest committed configuration, with its index.
    config: Option<(u64, ClusterConfig)>,
    /// The latest timestamp in the log.
    pub(super) time_us: u64,
    pub(super) version: u16,
    pub(super) history: LinearizabilityChecker<CallId>,
}

#[derive(Debug)]
struct Record {
    operation: Operation,
    handle: u64,
    /// Its first result in the log: the position of the effect whose reply it gets, or a refusal.
    result: Option<Result<usize, Refusal>>,
    has_effect: bool,
    ending: Option<Ending>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Ending {
    Answered,
    NotApplied,
    /// It was dropped, or its outcome is unknown.
    Open,
}

impl Ledger {
    pub(super) const fn effect_count(&self) -> u64 {
        self.effects.len() as u64
    }

    pub(super) fn config(&self) -> Option<&ClusterConfig> {
        self.config.as_ref().map(|(_, config)| config)
    }

    /// Returns each reply so far, with the handle of its call unless that had a key.
    pub(super) fn replies(&self) -> impl Iterator<Item = (Option<u64>, &Reply)> {
        self.effects.iter().map(|(call, reply)| {
            let Record { operation, handle, .. } = self.calls[call.0];
            (operation.key.is_none().then_some(handle), reply)
        })
    }

    pub(super) fn is_answered(&self, call: CallId) -> bool {
        self.calls[call.0].ending == Some(Ending::Answered)
    }

    pub(super) fn begin(&mut self, operation: Operation, handle: u64) -> CallId {
        let call = CallId(self.calls.len());
        self.calls.push(Record {
            operation,
            handle,
            result: None,
            has_effect: false,
            ending: None,
        });
        self.history.send_begins(call);
        call
    }

    pub(super) fn on_attempt(&mut self, call: CallId, request: &[u8]) {
        self.attempts.insert(request.to_vec(), call);
    }

    /// Checks the result that a caller gets, or records with `None` that it has gone.
    pub(super) fn end(
        &mut self,
        call: CallId,
        result: Option<&Result<Reply, CallError>>,
    ) -> Checked {
        let record = &mut self.calls[call.0];
        let is_refused_with =
            |cause: &Cause| matches!(record.result, Some(Err(it)) if Cause::from(it) == *cause);
        record.ending = Some(match (result, record.result) {
            (Some(Ok(reply)), Some(Ok(at))) if self.effects[at].1 == *reply => {
                self.history.send_returns(self.effects[at].0, reply.after.count);
                Ending::Answered
            }
            (Some(Err(CallError::NotApplied(cause))), _) if is_refused_with(cause) => {
                Ending::NotApplied
            }
            (
                Some(Err(
                    CallError::NotApplied(Cause::Timeout(_) | Cause::NoSpace)
                    | CallError::Stopped(_),
                )),
                None,
            ) => Ending::NotApplied,
            (
                None
                | Some(Err(CallError::Unknown(
                    Cause::Timeout(_) | Cause::SessionExpired | Cause::Stopped(_),
                ))),
                _,
            ) => Ending::Open,
            (Some(result), _) => {
                return violated(format!(
                    "true results: {call:?} gets {result:?}, but is {record:?}"
                ));
            }
        });
        Ok(())
    }

    /// Checks that a state is the result of the first effects, and returns it as the result of a read.
    pub(super) fn check_state(&self, state: Summary) -> Result<ReadResult<CallId>, Violation> {
        let position = usize::try_from(state.count).ok().and_then(|count| count.checked_sub(1));
        let last = position.and_then(|at| self.effects.get(at));
        if last.map_or_else(Summary::default, |(_, reply)| reply.after) != state {
            return Err(Violation(format!("no sequence of effects leads to {state:?}")));
        }
        Ok(ReadResult { count: state.count, last: last.map(|(call, _)| *call) })
    }

    pub(super) fn on_checkpoint(&mut self, id: CheckpointId) -> Checked {
        if *self.checkpoints.entry(id.index).or_insert(id.checksum) != id.checksum {
            return violated(format!("the checkpoints at {} differ", id.index));
        }
        Ok(())
    }

    /// Checks a marker, or the command at this position of an entry, whenever a node applies it.
    pub(super) fn on_applied(
        &mut self,
        (entry, position): (&Entry, u64),
        outcome: Option<Outcome>,
        trace: &mut Trace,
    ) -> Checked {
        if entry.kind == EntryKind::Config
            && self.config.as_ref().is_none_or(|it| it.0 < entry.index)
        {
            let config = ClusterConfig::decode(&entry.payload).expect("a leader has encoded it");
            self.version = self.version.max(version_at(config.level));
            self.config = Some((entry.index, config));
        }
        let Some(outcome) = outcome else { return Ok(()) };
        match self.outcomes.entry((entry.index, position)) {
            btree_map::Entry::Occupied(first) if *first.get() == outcome => return Ok(()),
            btree_map::Entry::Occupied(first) => {
                return violated(format!("equal outcomes: {first:?} is now {outcome:?}"));
            }
            btree_map::Entry::Vacant(place) => place.insert(outcome.clone()),
        };
        let (stamp_us, request) = split_stamp(&entry.payload).expect("it was applied");
        self.time_us = self.time_us.max(stamp_us);
        let Some(&call) = self.attempts.get(&request[..]) else {
            trace.count("an idle handle released its replies");
            return Ok(());
        };
        trace.detail(&(entry.index, call, &outcome));
        trace.count(match outcome {
            Outcome::Opened(_) => "a session was opened",
            Outcome::Expired => "a call found its session expired",
            Outcome::Ignored if self.calls[call.0].ending.is_none() => {
                return violated(format!("the floor has passed {call:?}, which is still awaited"));
            }
            Outcome::Ignored => "a late copy of a call was ignored",
            Outcome::Stored(stored) => self.on_stored(call, &stored)?,
            Outcome::Applied(reply) => self.on_effect(call, reply, position)?,
        });
        Ok(())
    }

    /// Returns a coverage counter, like the next method.
    fn on_effect(
        &mut self,
        call: CallId,
        reply: Reply,
        position: u64,
    ) -> Result<&'static str, Violation> {
        let record = &self.calls[call.0];
        let (operation, last) = (record.operation, self.effects.last().map(|(_, it)| it));
        let before = last.map_or_else(Summary::default, |it| it.after);
        let key_age_us = self.effect_of_key(operation).map(|(_, age_us)| age_us);
        let rules = [
            ("at most once", !record.has_effect),
            ("one result for each call", record.result.is_none()),
            ("no effect after `not applied`", record.ending.is_none_or(|it| it == Ending::Open)),
            ("once for each key", key_age_us.is_none_or(|it| it > KEY_LIFETIME_US)),
            ("the same command", (reply.id, reply.kind) == (operation.id, operation.kind as u8)),
            (
                "no hidden effect",
                (reply.before, reply.after.count) == (before.digest, before.count + 1),
            ),
            ("time never steps back", reply.time_us == self.time_us),
            ("the version never steps back", reply.version == self.version),
            ("a command waits for its version", operation.since() <= self.version),
            ("random numbers differ", self.randoms.insert(reply.random)),
        ];
        if let Some((rule, _)) = rules.iter().find(|(_, holds)| !holds) {
            return Err(Violation(format!("{rule}: {call:?} gives {reply:?}, and is {record:?}")));
        }
        let (at, record) = (self.effects.len(), &mut self.calls[call.0]);
        (record.result, record.has_effect) = (Some(Ok(at)), true);
        self.keys.extend(operation.key.map(|key| (key, at)));
        self.effects.push((call, reply));
        Ok(if key_age_us.is_some() {
            "an expired key took effect again"
        } else if record.ending.is_some() {
            "a call took effect after its caller had gone"
        } else if operation.since() > 1 {
            "a command of version 2 took effect"
        } else if position > 0 {
            "a call took effect in a shared entry"
        } else {
            "a call took effect"
        })
    }

    fn on_stored(&mut self, call: CallId, stored: &Stored) -> Result<&'static str, Violation> {
        let record = &self.calls[call.0];
        let operation = record.operation;
        let known = self.effect_of_key(operation).filter(|(_, age_us)| *age_us <= KEY_KEPT_US_MAX);
        let known = known.map(|(at, _)| (at, self.effects[at].1.id == operation.id));
        let (result, counter) = match (record.result, stored, known) {
            (Some(Ok(_)), Stored::Reply(_), _) => return Ok("a retry got its stored reply"),
            (Some(Err(first)), Stored::Refused(refusal), _) if first == *refusal => {
                return Ok("a retry got its stored refusal");
            }
            (None, Stored::Reply(_), Some((at, true))) => (Ok(at), "a repeated key got its reply"),
            (None, Stored::Refused(it @ Refusal::KeyReused), Some((_, false))) => {
                (Err(*it), "a reused key was refused")
            }
            (None, Stored::Refused(it @ Refusal::KeysFull), _)
                if self.may_refuse_key(operation) =>
            {
                (Err(*it), "a full table refused a key")
            }
            (
                None,
                Stored::Refused(it @ (Refusal::ReplyTooLarge | Refusal::ReplyNotEncodable)),
                _,
            ) if operation.kind == Kind::Gamble => {
                (Err(*it), "a command was taken back because of its reply")
            }
            _ => {
                return Err(Violation(format!(
                    "one result for each call: {call:?} gives {stored:?}, and is {record:?}"
                )));
            }
        };
        self.calls[call.0].result = Some(result);
        Ok(counter)
    }

    /// Returns the position and the age of the newest effect with this operation's key.
    fn effect_of_key(&self, operation: Operation) -> Option<(usize, u64)> {
        let at = *self.keys.get(&operation.key?)?;
        Some((at, self.time_us - self.effects[at].1.time_us))
    }

    /// Whether the key may be new, and the table full.
    fn may_refuse_key(&self, operation: Operation) -> bool {
        let is_kept = |at: &&usize| self.time_us - self.effects[**at].1.time_us <= KEY_KEPT_US_MAX;
        let kept = self.keys.values().filter(is_kept).count() as u64;
        operation.key.is_some()
            && self.effect_of_key(operation).is_none_or(|(_, age_us)| age_us > KEY_LIFETIME_US)
            && kept * KEY_RECORD_BYTES_MAX >= KEY_BYTES_MAX
    }
}
