//! The checks after the last fault: every call is answered, the nodes agree, and the sessions keep no replies.

use std::collections::BTreeSet;

use replicated_log::StateMachine as _;

use super::{
    AppWorld, Host,
    process::Stop,
    versions::{self, Kind, Operation},
};
use crate::sim::{
    fault_mix::NetworkConditions,
    invariants::{Checked, Violation, violated},
    mesh::Mesh as _,
};

const POLL_US: u64 = 100_000;
/// The time for the recovery, which includes the rest of the upgrade.
const RECOVERY_US_MAX: u64 = 60_000_000;
const CALM_CALL_US_MAX: u64 = 10_000_000;
/// Two ticks of a caller, and time for a few retries.
const RELEASE_US_MAX: u64 = 6_000_000;
/// Longer than any session or key lasts.
const LATER_US: u64 = 2 * 3_600_000_000;

impl AppWorld {
    pub(super) fn check_ending(&mut self) -> Checked {
        self.network.conditions = NetworkConditions::CALM;
        for node in self.ids() {
            if self.hosts[&node].is_disk_failing {
                self.stop(node, Stop::PowerLoss, 0)?;
            }
        }
        self.wait_until("the cluster recovers", RECOVERY_US_MAX, |world| {
            world.operator.is_done()
                && world.ledger.version == world.operator.target
                && world.ids().into_iter().all(|node| world.is_voter(node))
                && world.is_idle()
        })?;
        // The first calls may end as unknown, if an expired session meets a last change of the leader.
        if !self.call_everywhere()? && !self.call_everywhere()? {
            return violated("a call fails in a healthy cluster".to_owned());
        }
        self.wait_until("the handles release their replies", RELEASE_US_MAX, |world| {
            world.final_state().is_some_and(|bytes| {
                let is_open =
                    |id| world.hosts.values().flat_map(|it| &it.handle).any(|it| it.id == id);
                !world.handles_with_replies(&bytes).into_iter().flatten().any(is_open)
            })
        })?;
        self.check_expiry()?;
        self.ledger.history.check()
    }

    fn wait_until(&mut self, what: &str, within_us: u64, condition: fn(&Self) -> bool) -> Checked {
        for _ in 0..within_us / POLL_US {
            if condition(self) {
                return Ok(());
            }
            self.run_for(POLL_US)?;
        }
        let hosts = Vec::from_iter(self.hosts.values().map(describe));
        let Self { operator, ledger, .. } = self;
        violated(format!(
            "liveness: {what} too late: {hosts:?}, {operator:?}, {:?}",
            ledger.config()
        ))
    }

    fn is_idle(&self) -> bool {
        let is_idle = |host: &Host| {
            host.handle.as_ref().is_some_and(|it| it.calls.is_empty() && it.reads.is_empty())
        };
        self.hosts.values().all(is_idle)
    }

    /// Makes a call and a read on each node, and returns whether each call has got a reply.
    fn call_everywhere(&mut self) -> Result<bool, Violation> {
        self.wait_until("every program runs", CALM_CALL_US_MAX, Self::is_idle)?;
        let kind = if self.operator.target > 1 { Kind::Reward } else { Kind::Add };
        let mut calls = Vec::new();
        for node in self.ids() {
            let operation = Operation { id: self.workload.next_id(), kind, key: None, padding: 0 };
            calls.push(self.begin_call(node, operation)?);
            self.begin_read(node)?;
        }
        self.wait_until("the last calls end", CALM_CALL_US_MAX, Self::is_idle)?;
        Ok(calls.into_iter().all(|call| self.ledger.is_answered(call)))
    }

    /// Returns the encoded state, if all nodes have the same.
    fn final_state(&self) -> Option<Vec<u8>> {
        let encode = |host: &Host| Some(host.process.as_ref()?.runtime.state().to_bytes());
        let states: BTreeSet<_> = self.hosts.values().map(encode).collect();
        if states.len() == 1 { states.into_iter().next()? } else { None }
    }

    /// Returns the handle of each reply in an encoded state, or `None` for one that may be there for its key.
    fn handles_with_replies(&self, bytes: &[u8]) -> Vec<Option<u64>> {
        // A number above 32 bits is encoded as these eight bytes.
        let numbers = BTreeSet::from_iter(bytes.array_windows().copied().map(u64::from_be_bytes));
        let replies = self.ledger.replies().filter(|(_, reply)| reply.random > u32::MAX.into());
        replies.filter(|(_, reply)| numbers.contains(&reply.random)).map(|it| it.0).collect()
    }

    /// The replies of keys and of dead programs leave with the first request after their time. A copy of the state gets one.
    fn check_expiry(&mut self) -> Checked {
        let process =
            self.hosts.values().find_map(|it| it.process.as_ref()).expect("all nodes run");
        let mut copy = process.runtime.state().clone();
        let kept = self.handles_with_replies(&copy.to_bytes()).into_iter().flatten().count();
        self.trace.add("a dead program's reply was kept until its session expired", kept as u64);
        let operation = Operation { id: 0, kind: Kind::Add, key: None, padding: 0 };
        let mut call = operation.call(1).expect("it is small");
        let open = versions::caller(1, self.workload.limits).attempt(&mut call, 1);
        let applied =
            copy.apply(0, self.ledger.time_us + LATER_US, &open.expect("it opens a session"));
        if applied.is_err() || !self.handles_with_replies(&copy.to_bytes()).is_empty() {
            return violated("replies remain after every session and key has expired".to_owned());
        }
        Ok(())
    }
}

fn describe(host: &Host) -> String {
    let waiting = host.handle.as_ref().map(|it| (Vec::from_iter(it.calls.keys()), it.reads.len()));
    let node = host.process.as_ref().map(|process| {
        let status = process.runtime.replica().status();
        (
            status.role,
            status.term,
            status.last.index,
            status.commit,
            process.runtime.state().index(),
        )
    });
    format!("version {}, {node:?}, awaits {waiting:?}", host.version)
}
