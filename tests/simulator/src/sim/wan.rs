//! The scenario of slow links: healthy nodes with default settings, at up to 300 ms round-trip time, 2 % loss and
//! 50 ms per fsync, and down to 5 Mbit/s.
//!
//! The other scenarios check safety. This one checks liveness:
//! - no load causes an election or a change of the voters;
//! - no entry is queued twice on one stream, unless the receiver has rejected an append or could not take it yet;
//! - a failover takes at most two terms, with rare exceptions, also while one of five nodes loses many packets, and
//!   just after a route change;
//! - the measured distance follows a route change within a few round trips.

pub(super) mod commit_wait;
mod links;
mod nodes;

use std::{cell::RefCell, collections::BTreeMap, rc::Rc};

use bytes::Bytes;
use election::{Index, Micros, NodeId, Term};
use replicated_log::{
    Pace, ProposeFailure, Submitted,
    node::{PeerEvent, Request},
};
use replication::{LinkEvent, Mode, Role, Settings};
use tokio::sync::oneshot::{self, Receiver};

use self::{
    links::Links,
    nodes::{Event, Stateless, identity, measured_rtt, moment},
};
use super::{
    Options, Report,
    clock::Queue,
    invariants::{Checked, Violation, violated},
    node::genesis,
    panics,
    rng::Rng,
    runtime::Runtime,
    trace::Trace,
};

/// The size of a chunk of a file.
const CHUNK_BYTES: usize = 60 << 10;
const FAILOVERS: usize = 3;
/// The time in which nodes must measure a new route: four of the longest round trips, and five status reports.
const ROUTE_MEASURED_US: u64 = 2_200_000;
const STEP_US: u64 = 100_000;
/// The limit of every wait, in steps.
const STEPS_MAX: usize = 6_000;

struct WanWorld {
    queue: Queue<(NodeId, Event)>,
    rng: Rng,
    trace: Trace,
    nodes: BTreeMap<NodeId, Runtime<Stateless>>,
    links: Rc<RefCell<Links>>,
    fsync_us: u64,
    /// The term that must last while all nodes are healthy.
    stable_term: Option<Term>,
    /// The newest term and index that are queued on each stream.
    queued: BTreeMap<(NodeId, NodeId), (Term, u64)>,
    /// The responses to the load.
    responses: Vec<Receiver<Result<Submitted<()>, ProposeFailure>>>,
}

pub(super) fn run(seed: u64, options: &Options) -> Report {
    let mut world = WanWorld::new(seed, options);
    let violation = match panics::caught(|| world.run()) {
        Ok(Ok(())) => None,
        Ok(Err(Violation(reason))) | Err(reason) => {
            Some(format!("{reason}; {:?}", world.links.borrow_mut().profile))
        }
    };
    Report {
        nodes: world.nodes.len() as u64,
        ..Report::of_scenario(seed, " --wan", &world.trace, world.queue.now(), violation)
    }
}

impl WanWorld {
    fn new(seed: u64, options: &Options) -> Self {
        let mut rng = Rng::new(!seed);
        let ids: Vec<NodeId> = (1..=*rng.pick(&[3, 3, 5])).map(NodeId).collect();
        let genesis = genesis(&ids, Settings { auto_shrink: true, ..Settings::default() });
        let (links, fsync_us) =
            (Rc::new(RefCell::new(Links::new(&ids, rng.fork()))), *rng.pick(&[500, 5_000, 50_000]));
        let start = |id: &NodeId| {
            (*id, nodes::start(*id, &genesis, &links, &moment(Micros(0), fsync_us), rng.fork()))
        };
        Self {
            queue: Queue::new(),
            trace: Trace::new(seed, options.print_events),
            nodes: ids.iter().map(start).collect(),
            links,
            fsync_us,
            stable_term: None,
            queued: BTreeMap::new(),
            responses: Vec::new(),
            rng,
        }
    }

    fn run(&mut self) -> Checked {
        for node in self.ids() {
            self.connect(node)?;
        }
        self.run_until("the cluster starts", Self::is_whole)?;
        self.run_for(3_000_000)?;
        self.load()?;
        let mut slow = 0;
        for round in 1..=FAILOVERS {
            if round == FAILOVERS && self.nodes.len() == 5 {
                self.degrade_a_follower()?;
            }
            slow += u64::from(self.fail_over()? > 2);
        }
        // These come last, so that the draws of the steps above do not depend on them.
        self.follow_route_change()?;
        slow += u64::from(self.fail_over_after_route_change()? > 2);
        self.trace.add("a failover on slow links", FAILOVERS as u64 + 1);
        self.trace.add("a failover on slow links took more than two terms", slow);
        if slow > 1 {
            violated(format!("{slow} failovers took more than two terms"))
        } else {
            Ok(())
        }
    }

    /// Proposes messages and bursts of up to 3 MB through any node, without the pacing that the service layer adds.
    fn load(&mut self) -> Checked {
        self.stable_term = Some(self.term());
        let bytes = Bytes::from(vec![0; CHUNK_BYTES]);
        for step in 0..40 {
            let node = *self.rng.pick(&self.ids());
            let chunks = if step % 20 == 0 { self.rng.log_uniform(1, 50) } else { 0 };
            for body in (0..chunks).map(|_| bytes.clone()).chain([bytes.slice(..200)]) {
                let (responder, response) = oneshot::channel();
                self.responses.push(response);
                self.request(node, Request::Propose { body, responder, pace: Pace::Now })?;
            }
            self.run_for(STEP_US)?;
        }
        self.run_until("the load is committed", |world| {
            world.responses.iter().all(|it| !it.is_empty()) && world.is_whole()
        })?;
        self.stable_term = None;
        Ok(())
    }

    fn change_routes(&mut self) {
        let is_longer = self.links.borrow_mut().change_routes();
        self.trace.count(if is_longer {
            "a route became longer"
        } else {
            "a route became shorter"
        });
    }

    /// Changes the routes, and checks the distance that each node measures.
    fn follow_route_change(&mut self) -> Checked {
        self.change_routes();
        self.run_for(ROUTE_MEASURED_US)?;
        for (id, node) in &self.nodes {
            let actual = self.links.borrow_mut().longest_rtt(*id);
            let measured = measured_rtt(node);
            if measured.0.abs_diff(actual.0) > actual.0 / 4 + 2_000 {
                return violated(format!(
                    "node {id} measures an RTT of {} us on a route of {} us",
                    measured.0, actual.0
                ));
            }
        }
        Ok(())
    }

    /// Changes the routes up to a second before a failover, and returns the number of its terms.
    fn fail_over_after_route_change(&mut self) -> Result<u64, Violation> {
        self.change_routes();
        let delay_us = self.rng.below(1_000_000);
        self.run_for(delay_us)?;
        self.run_until("the cluster has a leader on the new routes", Self::is_whole)?;
        self.fail_over()
    }

    /// Gives a follower a bad connection until the next failover has ended.
    fn degrade_a_follower(&mut self) -> Checked {
        let (leader, mut followers) = (self.leader(), self.ids());
        followers.retain(|id| *id != leader);
        self.links.borrow_mut().lossy = Some(*self.rng.pick(&followers));
        self.run_for(1_000_000)
    }

    /// Silences the leader, and returns the number of terms until another one commits.
    fn fail_over(&mut self) -> Result<u64, Violation> {
        let (term, commit, leader) = (self.term(), self.commit(), self.leader());
        let backlog = self.links.borrow_mut().cut_off(self.queue.now(), leader);
        self.trace.add("seconds of unsent data ended with a connection", backlog.0 / 1_000_000);
        self.run_until("a new leader commits", |world| {
            world.term() > term && world.commit() > commit
        })?;
        let terms = self.term().0 - term.0;
        self.links.borrow_mut().lossy = None;
        self.connect(leader)?;
        self.run_until("the old leader is back", Self::is_whole)?;
        Ok(terms)
    }

    /// Opens the connections of a node that are down.
    fn connect(&mut self, node: NodeId) -> Checked {
        let opened = self.links.borrow_mut().connect(node);
        for (from, to) in opened {
            self.queued.remove(&(from, to));
            self.on_peer(from, PeerEvent::Link(to, LinkEvent::Up(identity(to))))?;
        }
        Ok(())
    }

    fn run_until(&mut self, what: &str, is_done: impl Fn(&Self) -> bool) -> Checked {
        for _ in 0..STEPS_MAX {
            self.run_for(STEP_US)?;
            if is_done(self) {
                return Ok(());
            }
        }
        violated(format!("timed out waiting until {what}"))
    }

    fn run_for(&mut self, span_us: u64) -> Checked {
        let until = self.queue.now().plus(Micros(span_us));
        while self.queue.now() < until {
            let (node, event) = self.queue.next().expect("every node ticks");
            self.handle(node, event)?;
        }
        Ok(())
    }

    /// Whether every node votes, has a leader, and has committed everything.
    fn is_whole(&self) -> bool {
        let commit = self.commit();
        self.nodes.values().map(|node| node.replica().status()).all(|status| {
            status.leader.is_some()
                && status.config_index > Index(0)
                && (status.commit, status.last.index) == (commit, commit)
                && (status.config.mode, status.config.voters.len())
                    == (Mode::Majority, self.nodes.len())
        })
    }

    fn leader(&self) -> NodeId {
        let leads = |id: &NodeId| self.nodes[id].replica().status().role == Role::Leader;
        self.ids().into_iter().find(leads).expect("a healthy quorum keeps its leader")
    }

    fn ids(&self) -> Vec<NodeId> {
        self.nodes.keys().copied().collect()
    }

    fn term(&self) -> Term {
        self.nodes.values().map(|node| node.replica().status().term).max().unwrap_or_default()
    }

    fn commit(&self) -> Index {
        self.nodes.values().map(|node| node.replica().status().commit).max().unwrap_or_default()
    }
}
