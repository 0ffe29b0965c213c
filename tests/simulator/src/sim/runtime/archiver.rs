//! The archiver's thread as timer events, and a node that only resynchronizes.

use std::{fmt, sync::Arc};

use election::{Micros, NodeId, StoreId, VoterId};
use replicated_log::{
    StateMachine,
    archiver::{Archiver, ArchiverHost, ResyncPeers, Step},
    boot::Disk,
    clock::Clock,
    datadir::free_space::FreeSpace,
    error::CoreError,
    history::History,
    node::PeerEvent,
    setup::Setup,
};
use replication::{Lane, TransferRequest, codec::Packet};

use super::{Moment, Output, Timer, free_space, host::Outputs};
use crate::sim::{clock::SimTime, disk::SimDisk, rng::Rng};

pub(super) struct ArchiverThread<O> {
    /// `None` after its last step.
    archiver: Option<Archiver>,
    history: History,
    outputs: Outputs<O>,
    /// The number of the current timer.
    timer: u64,
    /// The end of the current wait, which a change of the history cuts short.
    waits_until: Option<Micros>,
}

struct Surroundings<O> {
    outputs: Outputs<O>,
    disk: SimDisk,
}

pub(super) fn host<O: 'static>(outputs: &Outputs<O>, disk: &SimDisk) -> Box<dyn ArchiverHost> {
    Box::new(Surroundings { outputs: outputs.clone(), disk: disk.clone() })
}

impl<O> ArchiverHost for Surroundings<O> {
    fn send(&self, to: VoterId, request: TransferRequest) {
        self.outputs.push(Output::Send(to, Lane::Bulk, Packet::TransferRequest(request)));
    }

    /// A simulated response arrives at once, or not at all.
    fn bytes_received(&self, _: NodeId) -> Option<u64> {
        None
    }

    fn free_space(&self) -> Option<FreeSpace> {
        Some(free_space(&self.disk))
    }
}

impl<O> ArchiverThread<O> {
    pub(super) const fn new(archiver: Archiver, history: History, outputs: Outputs<O>) -> Self {
        Self { archiver: Some(archiver), history, outputs, timer: 0, waits_until: Some(Micros(0)) }
    }

    pub(super) const fn is_idle(&self) -> bool {
        matches!(self.waits_until, Some(Micros(u64::MAX)))
    }

    pub(super) fn wake_if_changed(&mut self, now: &Moment) {
        if self.waits_until.is_some() && self.history.take_change() {
            self.waits_until = None;
            self.start_timer(now.at);
        }
    }

    /// Takes one step. Returns the index to purge the log to, if the archiver waits for that.
    pub(super) fn on_timer(
        &mut self,
        now: &Moment,
        number: u64,
        rng: &mut Rng,
    ) -> Result<Option<u64>, CoreError> {
        let Some(archiver) = self.archiver.as_mut().filter(|_| number == self.timer) else {
            return Ok(None);
        };
        self.waits_until = None;
        match archiver.step()? {
            Step::Worked(work) => {
                self.outputs.push(Output::Archived(work));
                self.start_timer(
                    now.at
                        .plus(Micros(rng.within(now.delays.archive_us / 4, now.delays.archive_us))),
                );
            }
            Step::Wait(until) => {
                self.waits_until = Some(until);
                if !self.is_idle() {
                    self.start_timer(now.clocks.when(until));
                }
            }
            Step::Purge(upto) => return Ok(Some(upto)),
            Step::Transferred => {
                self.archiver = None;
                self.outputs.push(Output::Transferred);
            }
            Step::Rebuild => {
                self.archiver = None;
                self.outputs.push(Output::Rebuild);
            }
            Step::Stopped => return Err(CoreError::Ended("archiver")),
        }
        Ok(None)
    }

    pub(super) fn purged(&mut self, now: &Moment, first: u64) {
        if let Some(archiver) = &mut self.archiver {
            archiver.purged(Ok(first));
            self.start_timer(now.at);
        }
    }

    fn start_timer(&mut self, at: Micros) {
        self.timer += 1;
        self.outputs.push(Output::Timer(at, Timer::Archiver(self.timer)));
    }
}

/// A node that has lost its checkpoints, and fetches them before it starts.
pub(crate) struct Resync<O> {
    /// The identity with which it connects, which is not that of its store.
    pub(crate) me: VoterId,
    peers: ResyncPeers,
    thread: ArchiverThread<O>,
    time: Arc<SimTime>,
    rng: Rng,
}

impl<O: 'static> Resync<O> {
    pub(crate) fn start<S: StateMachine<Outcome = O>>(
        setup: &Setup,
        (opened, disk): (Disk, &SimDisk),
        now: &Moment,
        mut rng: Rng,
    ) -> Self {
        let (time, outputs) = (SimTime::at(now), Outputs::default());
        let peers = ResyncPeers::new(setup, Arc::new(Clock::new(Arc::<SimTime>::clone(&time))));
        let archiver = Archiver::resync::<S>(setup, opened, peers.clone(), host(&outputs, disk));
        outputs.push(Output::Peers(setup.seeds.iter().map(|(node, _)| *node).collect()));
        let mut thread = ArchiverThread::new(archiver, peers.history.clone(), outputs);
        thread.start_timer(now.at);
        Self {
            me: VoterId { node: setup.node, store: StoreId(rng.next_u128()) },
            peers,
            thread,
            time,
            rng,
        }
    }

    pub(crate) fn next_output(&self) -> Option<Output<O>> {
        self.thread.outputs.pop()
    }

    pub(crate) fn on_peer(&mut self, now: &Moment, event: PeerEvent) {
        self.time.set(now);
        self.peers.on_peer(event);
        self.thread.wake_if_changed(now);
    }

    pub(crate) fn on_timer(&mut self, now: &Moment, timer: Timer) {
        let Timer::Archiver(number) = timer else { unreachable!("it has no other thread") };
        self.time.set(now);
        if let Err(error) = self.thread.on_timer(now, number, &mut self.rng) {
            let halted =
                self.peers.halt().map(|halt| CoreError::Halted { node: self.me.node, halt });
            self.thread.outputs.push(Output::Failed(halted.unwrap_or(error)));
        }
    }
}

impl<O> fmt::Debug for Resync<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Resync").field("me", &self.me).finish_non_exhaustive()
    }
}
