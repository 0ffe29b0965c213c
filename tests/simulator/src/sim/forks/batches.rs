//! Sends commands as `propose_all` does, and checks its promises.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use replicated_log::{Pace, ProposeFailure, Submitted, node::Request};
use replication::ProposeError;
use tokio::sync::oneshot::{self, error::TryRecvError};

use crate::sim::{
    invariants::{Checked, violated},
    rng::Rng,
    trace::{Trace, hash_bytes},
};

const COMMANDS_MAX: u64 = 12;

type Response = oneshot::Receiver<Result<Submitted<u64>, ProposeFailure>>;

/// The batches of one process. A command is known by its hash, which is also its outcome.
#[derive(Debug, Default)]
pub(super) struct Batches {
    /// For each batch, the position of its last success and the commands that still wait.
    waiting: Vec<(u64, VecDeque<(u64, Response)>)>,
    /// The index of each command that the process has applied, and its position among them, from 1.
    applied: BTreeMap<u64, (u64, u64)>,
    refused: BTreeSet<u64>,
    /// The last applied index, and the number of its commands so far.
    entry: (u64, usize),
}

impl Batches {
    pub(super) fn draw(&mut self, rng: &mut Rng) -> Request<u64> {
        let (count, pace) =
            (rng.within(1, COMMANDS_MAX), *rng.pick(&[Pace::Now, Pace::Background]));
        let command = |_| {
            let (body, (responder, response)) = (rng.next_u64().to_le_bytes(), oneshot::channel());
            ((Bytes::copy_from_slice(&body), responder), (hash_bytes(&body), response))
        };
        let (commands, responses) = (0..count).map(command).unzip();
        self.waiting.push((0, responses));
        Request::ProposeAll { commands, pace }
    }

    pub(super) fn on_applied(&mut self, index: u64, command: u64, pending_max: usize) -> Checked {
        self.entry = (index, if self.entry.0 == index { self.entry.1 + 1 } else { 1 });
        if self.entry.1 > pending_max {
            return violated(format!("the entry {index} has more commands than may be pending"));
        }
        let position = self.applied.len() as u64 + 1;
        if self.applied.insert(command, (index, position)).is_some()
            || self.refused.contains(&command)
        {
            return violated(format!("the command at {index} was already applied or refused"));
        }
        Ok(())
    }

    pub(super) fn check_responses(&mut self, trace: &mut Trace) -> Checked {
        for (last, batch) in &mut self.waiting {
            while let Some((command, response)) = batch.front_mut() {
                let applied = self.applied.get(command).copied();
                match response.try_recv() {
                    Err(TryRecvError::Empty) => break,
                    Err(TryRecvError::Closed) | Ok(Err(ProposeFailure::Unknown)) => {}
                    Ok(Err(ProposeFailure::NotAccepted(reason))) if applied.is_none() => {
                        trace.add(
                            "a command of a batch found a full disk",
                            u64::from(reason == ProposeError::NoSpace),
                        );
                        self.refused.insert(*command);
                    }
                    Ok(Ok(Submitted { index, outcome, .. }))
                        if let Some((at, position)) = applied
                            && at == index
                            && outcome == *command
                            && position > *last =>
                    {
                        trace.count("a command of a batch succeeded");
                        *last = position;
                    }
                    Ok(wrong) => {
                        return violated(format!(
                            "a batch got {wrong:?} after {last}, for the command at {applied:?}"
                        ));
                    }
                }
                batch.pop_front();
            }
        }
        self.waiting.retain(|(_, batch)| !batch.is_empty());
        Ok(())
    }
}
