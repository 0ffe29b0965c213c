//! A service on the real log and fold. A fake core acts as a leader without followers and commits every command
//! immediately.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
};

use bytes::Bytes;
use election::{Index, NodeId, StoreId, Term};
use engine::{
    clock::Clock,
    config::Limits,
    genesis::token_hash,
    history::History,
    metrics::Metrics,
    service::{Parts, Service},
};
use machine::Chat;
use replicated_log::{
    ProposeFailure, ReplicatedLog,
    applier::Applier,
    check::StateCheck,
    clock::{Clock as LogClock, TimeSource},
    peers::{CoreStatus, Reports, storage::ClusterStorage},
    setup::Tuning,
    threads::{broadcast::BroadcastRelay, system_time::SystemTime},
};
use replication::{Change, ClusterConfig, DiskSpace, Member, Outcome, ProposeError, Role};
use tempfile::TempDir;
use tokio::sync::{mpsc, watch};
use wal::{Entry, EntryKind, Log, Op};

use super::test_log;

/// The owner's setup token.
pub(super) const OWNER_TOKEN: &str = "owner-token";
const TERM: u64 = 1;

type Request = replicated_log::node::Request<chat::Outcome>;

/// Controls the fake core, and owns the resources that the service needs.
#[derive(Debug)]
pub(super) struct FakeCore {
    requests: mpsc::Sender<Request>,
    paused: watch::Sender<bool>,
    leaderless: Arc<Leaderless>,
    pub(super) clock: Arc<Clock>,
    status: watch::Sender<CoreStatus>,
    applier: Arc<Applier<Chat>>,
    reports: Arc<Reports>,
    fold_thread: Option<thread::JoinHandle<()>>,
    /// Stops the presence task when it is dropped.
    _presence: watch::Sender<bool>,
    _dir: TempDir,
}

/// This machine's clocks without its time service, which would end the gaps that tests open.
#[derive(Debug)]
struct Unsynchronized(SystemTime);

impl TimeSource for Unsynchronized {
    fn monotonic(&self) -> election::Micros {
        self.0.monotonic()
    }

    fn boot_time(&self) -> election::Micros {
        self.0.boot_time()
    }

    fn host_us(&self) -> u64 {
        self.0.host_us()
    }

    fn synchronized_us(&self) -> Option<u64> {
        None
    }

    fn format(&self, time_us: u64) -> String {
        self.0.format(time_us)
    }
}

/// The requests that find no leader.
#[derive(Debug, Default)]
struct Leaderless {
    reads: AtomicBool,
    proposals: AtomicBool,
}

/// Starts a service with no data. Its log begins with a configuration of the newest feature level, so the fold applies
/// that level's rules.
pub(super) fn start(limits: &Limits) -> (Service, FakeCore) {
    let dir = tempfile::tempdir().unwrap();
    let log = open(&dir);
    let store = test_log::store(dir.path(), &log);
    let clock = Arc::new(Clock::new(LogClock::new(Arc::new(Unsynchronized(SystemTime::start())))));
    let metrics = Metrics::new();
    let owner_token_hash = Some(token_hash(OWNER_TOKEN));
    let genesis = chat::Genesis { owner_token_hash, ..chat::Genesis::default() };

    let (fold, applier) =
        test_log::fold(chat::State::new(genesis), log.reader(), &clock, metrics.fold.clone());
    let (requests, inbox) = mpsc::channel(engine::config::size(Limits::DEFAULT.queued_requests));
    let (status, status_receiver) = watch::channel(leader_status());
    let (_, draining) = watch::channel(false);
    let (paused, paused_receiver) = watch::channel(false);
    let leaderless = Arc::new(Leaderless::default());
    let running = Arc::clone(&applier);
    let fold_thread = thread::spawn(move || running.run().unwrap());
    let reports =
        Arc::new(Reports::new(NodeId(1), engine::feature_level::supported(), clock.log_clock()));
    let io = Arc::new(wal::RealIo::new(dir.path()).unwrap());
    let check = StateCheck::new(io, Arc::new(()), clock.log_clock(), &Tuning::default());
    let service = Service::new(Parts {
        log: ReplicatedLog::with_fake_core(
            requests.clone(),
            status_receiver,
            Arc::clone(&applier),
            store,
            Arc::clone(&reports),
            Some(Arc::new(check)),
        ),
        fold: Arc::new(fold),
        history: History::default(),
        clock: Arc::clone(&clock),
        admission: "chatctl cluster add 1".to_owned(),
        client_urls: Vec::new(),
        timeline: Arc::default(),
        cluster_name: "team".to_owned(),
        cluster_id: 7,
        public: None,
        draining,
        metrics,
        genesis,
        limits: *limits,
    });
    let parts = LeaderState {
        applier: Arc::clone(&applier),
        clock: Arc::clone(&clock),
        leaderless: Arc::clone(&leaderless),
    };
    tokio::spawn(run_leader(log, inbox, paused_receiver, parts));
    let core = FakeCore {
        requests,
        paused,
        leaderless,
        clock,
        status,
        applier,
        reports,
        fold_thread: Some(fold_thread),
        _presence: start_presence(&service),
        _dir: dir,
    };
    (service, core)
}

/// Starts the presence task of a node without peers.
fn start_presence(service: &Service) -> watch::Sender<bool> {
    let ((_, peers), (stop, stopped)) = (BroadcastRelay::new(), watch::channel(false));
    tokio::spawn(service.clone().exchange_presence(peers, stopped));
    stop
}

impl FakeCore {
    /// Reads the state directly, which gateways cannot do.
    pub(super) fn query<T>(&self, read: impl FnOnce(&chat::State) -> T) -> T {
        read(&self.applier.state())
    }

    /// Pauses or resumes the leader's request processing.
    pub(super) fn pause(&self, paused: bool) {
        self.paused.send_replace(paused);
    }

    /// Publishes a status report, as a real node does periodically.
    pub(super) fn report(&self) {
        let folded = self.applier.applied_and_hash();
        self.reports.set_own(self.reports.report(
            &leader_status(),
            Index(folded.0),
            false,
            folded,
            (0, 0),
        ));
    }

    /// Sets whether the cluster has no leader.
    pub(super) fn set_leaderless(&self, leaderless: bool) {
        self.leaderless.reads.store(leaderless, Ordering::Relaxed);
        self.leaderless.proposals.store(leaderless, Ordering::Relaxed);
    }

    /// Simulates a leader that is lost between each request's reads and its proposal.
    pub(super) fn refuse_proposals(&self) {
        self.leaderless.proposals.store(true, Ordering::Relaxed);
    }

    /// Simulates a full disk.
    pub(super) fn fill_disk(&self) {
        self.status.send_modify(|status| status.disk_space = DiskSpace::None);
    }

    /// Simulates disks that are below their reserve, so that new content is refused.
    pub(super) fn use_up_room(&self) {
        self.status.send_modify(|status| status.storage.is_full = true);
    }

    /// Sets the highest feature level that all nodes support.
    pub(super) fn set_feature_level(&self, level: u16) {
        self.status.send_modify(|status| status.level = level);
    }

    /// Returns the number of requests queued for the leader.
    pub(super) fn waiting(&self) -> usize {
        self.requests.max_capacity() - self.requests.capacity()
    }
}

impl Drop for FakeCore {
    fn drop(&mut self) {
        self.applier.stop();
        if let Some(fold_thread) = self.fold_thread.take() {
            fold_thread.join().unwrap();
        }
    }
}

fn open(dir: &TempDir) -> Log {
    let mut log = test_log::create(dir.path(), test_log::options());
    let config = leader_status().config.encode();
    append(&mut log, Entry::new(1, TERM, EntryKind::Config, config.into()));
    log
}

fn leader_status() -> CoreStatus {
    let me = Member {
        node: NodeId(1),
        store: Some(StoreId(1)),
        peer: "127.0.0.1:7410".to_owned(),
        client: "http://127.0.0.1:7411".to_owned(),
    };
    let config = ClusterConfig::genesis(vec![me], replication::Settings::default());
    let config = ClusterConfig { level: chat::limits::NEWEST_LEVEL, ..config };
    CoreStatus {
        may_shut_down: false,
        down: None,
        role: Role::Leader,
        term: Term(TERM),
        leader: Some(NodeId(1)),
        commit: Index(1),
        config: Arc::new(config),
        previous_voters: None,
        is_joining: false,
        level: chat::limits::NEWEST_LEVEL,
        ready_index: Some(Index(0)),
        disk_space: DiskSpace::Enough,
        storage: ClusterStorage::default(),
        stuck: None,
        is_outvoted: false,
        awaited: None,
    }
}

/// State that the fake leader shares with the service.
struct LeaderState {
    applier: Arc<Applier<Chat>>,
    clock: Arc<Clock>,
    leaderless: Arc<Leaderless>,
}

async fn run_leader(
    mut log: Log,
    mut inbox: mpsc::Receiver<Request>,
    mut paused: watch::Receiver<bool>,
    LeaderState { applier, clock, leaderless }: LeaderState,
) {
    let mut last = 1;
    applier.commit(last, [], None).unwrap();
    while let Some(request) = next(&mut inbox, &mut paused).await {
        match request {
            Request::Propose { responder, .. } if leaderless.proposals.load(Ordering::Relaxed) => {
                responder.send(Err(ProposeFailure::NotAccepted(ProposeError::NoLeader))).ok();
            }
            Request::Read { responder, .. } if leaderless.reads.load(Ordering::Relaxed) => {
                responder.send(None).ok();
            }
            Request::Propose { body, responder, .. } => {
                last += 1;
                let mut payload = clock.client_us().to_le_bytes().to_vec();
                payload.extend_from_slice(&body);
                append(&mut log, Entry::new(last, TERM, EntryKind::Command, payload.into()));
                applier
                    .commit(
                        last,
                        [(last, [replicated_log::applier::Proposers::One(responder)].into())],
                        None,
                    )
                    .unwrap();
            }
            Request::Read { responder, .. } => drop(responder.send(Some(last))),
            Request::Reconfigure { change, responder } => {
                // Respond as a single-node cluster would.
                let reason = match change {
                    Change::Add(member)
                        if member.node == NodeId(1)
                            && member.peer != leader_status().config.voters[0].peer =>
                    {
                        ProposeError::AlreadyMember
                    }
                    Change::Remove(NodeId(1)) | Change::Replace(NodeId(1), _) => {
                        ProposeError::LastVoter
                    }
                    Change::Remove(_) | Change::Replace(NodeId(2..), _) => ProposeError::NotMember,
                    Change::Transfer(_) => ProposeError::NoSuccessor,
                    Change::Add(_) | Change::Set(_) | Change::Replace(NodeId(0), _) => {
                        last += 1;
                        append(&mut log, Entry::new(last, TERM, EntryKind::NoOp, Bytes::new()));
                        applier.commit(last, [], None).unwrap();
                        responder.send(Outcome::Committed(Index(last))).ok();
                        continue;
                    }
                };
                responder.send(Outcome::NotAccepted(reason)).ok();
            }
            Request::Drain { .. } | Request::Checkpoint | Request::Leave => {}
            Request::ProposeAll { .. } => unreachable!("the server proposes single commands"),
            Request::ContinueAlone { responder } => drop(responder.send(false)),
            Request::Stop => break,
        }
    }
}

fn append(log: &mut Log, entry: Entry) {
    log.stage(entry.index, Op::Append(vec![entry]));
    log.write().unwrap();
}

async fn next(
    inbox: &mut mpsc::Receiver<Request>,
    paused: &mut watch::Receiver<bool>,
) -> Option<Request> {
    loop {
        paused.wait_for(|paused| !paused).await.ok()?;
        tokio::select! {
            biased;
            Ok(()) = paused.changed() => {}
            request = inbox.recv() => return request,
        }
    }
}
