//! `node --config FILE`: starts a node's components, runs them and shuts them down in order.
//!
//! Invariants:
//! - configuration, certificates, identity and ports are validated before the first message is sent;
//! - if a core thread panics or fails, the process exits, because a half-dead node is worse than a dead one;
//! - on SIGTERM the node transfers leadership, then finishes in-flight requests, then closes the log.

#[path = "../../../replication/runtime/src/boot.rs"]
mod boot;
mod bot_client;
#[path = "../../../replication/runtime/src/threads/fsync_check.rs"]
mod fsync_check;
mod http_options;
mod join;
mod nofile_limit;
pub(crate) mod outbound_clients;
mod port;
mod push_client;
mod reload;
mod restore_clock;
#[path = "../../../replication/runtime/src/threads/resync.rs"]
mod resync;
#[path = "../../../replication/runtime/src/scrub.rs"]
mod scrub;
mod signals;
mod sso_client;
pub(crate) mod systemd;
pub(crate) mod telemetry;

use std::{
    num::NonZeroUsize,
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use engine::{
    clock::Clock,
    config::{ClientUrl, Config, size},
    datadir::{
        fork_marker, fork_marker::Marker, free_space::DataDisk, liveness_lock::LivenessLock,
        peer_addresses,
    },
    driver::{
        CoreError, Driver, Durability, PEER_EVENTS_MAX, Parts, Request,
        disk_space::SpaceMonitor,
        fence_command::Fencer,
        fencing::Fencing,
        fetch::{Fetched, Fetches},
        presence::PresenceRelay,
        wal_queue::WalQueue,
        watermarks::WatermarkStore,
    },
    file_error::chain,
    fold::{ApplyContext, ApplyLock, Fold},
    history,
    history::{CheckpointWorker, History, StateError, Store, transfer_server::TransferServer},
    metrics::{Disk, Metrics},
    peers::{CoreStatus, Reports},
    search::IndexThread,
    service,
    service::{Gateway, GatewayError, Service, webhooks::WebhookSender},
};
use futures_util::FutureExt as _;
use replication::quic::{self, Transport};
use tokio::{
    runtime::{Handle, Runtime},
    sync::{mpsc, watch},
    task::{JoinHandle, JoinSet},
    time::{MissedTickBehavior, timeout},
};

use self::{
    boot::Boot,
    reload::Reload,
    scrub::ScrubThread,
    signals::{SignalAction, Signals},
};
use crate::{acme::Acme, error::NodeError};

/// Time to wait for the writer's error after the log has stopped.
const FAILURE_REASON_TIMEOUT: Duration = Duration::from_secs(1);
/// Time to wait for a runtime's blocking tasks at exit.
const RUNTIME_STOP_TIMEOUT: Duration = Duration::from_millis(200);
/// Timeout for closing peer connections gracefully.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(500);

/// Creates the gateways that run in addition to HTTP. Called at every start, including in-process restarts.
pub type Gateways<'a> = &'a dyn Fn(&Config) -> Result<Vec<Box<dyn Gateway>>, NodeError>;

/// Runs one node in the foreground until it receives a stop signal.
///
/// # Errors
/// Startup failed, or a fatal error occurred.
pub fn run(config: &Config, gateways: Gateways<'_>) -> Result<(), NodeError> {
    let cpus = thread::available_parallelism().map_or(1, NonZeroUsize::get);
    let clients = start_runtime("clients", workers(cpus))?;
    let consensus = start_runtime("consensus", 1)?;
    let result = clients.block_on(serve(config, gateways, consensus.handle()));
    clients.shutdown_timeout(RUNTIME_STOP_TIMEOUT);
    consensus.shutdown_timeout(RUNTIME_STOP_TIMEOUT);
    if let Err(NodeError::Core(CoreError::Halted { halt, .. })) = &result {
        fork_marker::write_if_forked(&config.node.data_dir, halt);
    }
    result
}

fn start_runtime(name: &str, workers: usize) -> Result<Runtime, NodeError> {
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    let runtime = builder.thread_name(name).worker_threads(workers).enable_all().build();
    runtime.map_err(|source| NodeError::System { action: "start a thread", source })
}

/// The number of async worker threads: half the CPUs. The rest is left to the fold, the log writer and the kernel's
/// network stack. More workers would only compete with those and wake each other.
fn workers(cpus: usize) -> usize {
    (cpus / 2).max(1)
}

async fn serve(
    config: &Config,
    gateways: Gateways<'_>,
    consensus: &Handle,
) -> Result<(), NodeError> {
    if let Some(halt) = fork_marker::read(&config.node.data_dir)?.map(Marker::halt) {
        return Err(CoreError::Halted { node: config.node.id, halt }.into());
    }
    let mut signals = Signals::listen()?;
    nofile_limit::raise(config.limits);
    if !port::wait_for_addresses(config, &mut signals).await
        || !join::fetch(config, &mut signals).await?
    {
        return Ok(());
    }
    let Some(mut node) = start(config, gateways, consensus, &mut signals).await? else {
        return Ok(());
    };
    systemd::notify(systemd::READY);
    let mut reminder = tokio::time::interval(join::REMINDER_INTERVAL);
    reminder.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut reload_ticks = tokio::time::interval(reload::POLL_INTERVAL);
    reload_ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = reload_ticks.tick() => node.reload.poll(&node.core.service),
            _ = reminder.tick() => {
                if let Some(waiting) = node.core.service.awaits_admission() {
                    tracing::warn!("{waiting}");
                }
            }
            () = node.core.history.transfer_installed() => {
                node.stop().await?;
                tracing::info!("starting again from the checkpoint");
                port::wait_until_free(config.listen.peer).await;
                let Some(restarted) = start(config, gateways, consensus, &mut signals).await? else { return Ok(()) };
                node = restarted;
            }
            // The core has failed, so in-flight requests must not get a response.
            result = node.core.work.ended.recv() => {
                let ended = result.unwrap_or(CoreError::Ended("core"));
                return Err(node.core.with_reason(ended).await.into());
            }
            Some(ended) = node.gateways.join_next() => {
                if let Err(error) = ended.unwrap_or_else(|panic| Err(panic.into())) {
                    return Err(NodeError::Gateway(error));
                }
            }
            action = signals.next() => match action {
                SignalAction::Stop => break,
                SignalAction::Reload => node.reload.run(&node.core.service),
            },
        }
    }
    tracing::info!("shutting down: draining");
    systemd::notify(systemd::STOPPING);
    tokio::select! {
        () = signals.stop() => Ok(()),
        result = node.stop() => result,
    }
}

/// Starts the node. Returns `None` if a stop signal arrived first.
async fn start(
    config: &Config,
    gateways: Gateways<'_>,
    consensus: &Handle,
    signals: &mut Signals,
) -> Result<Option<Node>, NodeError> {
    match start_or_exit(config, gateways, consensus) {
        Err(error) if resync::can_repair(config, &error) => {
            if !resync::fetch(config, signals, &error).await? {
                return Ok(None);
            }
            start_or_exit(config, gateways, consensus).map(Some)
        }
        started => started.map(Some),
    }
}

/// Starts the node, which is slow after a large restore. A stop signal meanwhile exits the process at once, and the
/// next start resumes the work.
fn start_or_exit(
    config: &Config,
    gateways: Gateways<'_>,
    consensus: &Handle,
) -> Result<Node, NodeError> {
    #[expect(clippy::exit, reason = "blocking startup cannot be cancelled")]
    async fn exit_on_signal(mut signals: Signals) {
        signals.stop().await;
        tracing::info!("stop signal received during startup");
        std::process::exit(0);
    }
    let signal_watcher = tokio::spawn(exit_on_signal(Signals::listen()?).boxed());
    let started = Node::start(config, gateways, consensus);
    signal_watcher.abort();
    started
}

/// A running node.
struct Node {
    drain: Duration,
    reload: Reload,
    transport: Arc<Transport>,
    core: Core,
    /// The thread of the search index, which ends when this is dropped.
    index: IndexThread,
    draining: watch::Sender<bool>,
    close: watch::Sender<bool>,
    gateways: JoinSet<Result<(), GatewayError>>,
}

/// The log, consensus, fold and history, with their handles.
struct Core {
    service: Service,
    fold: Arc<Fold>,
    requests: mpsc::Sender<Request>,
    view: watch::Receiver<CoreStatus>,
    work: CoreTasks,
    /// The scrub's thread, which ends when this is dropped.
    scrub: Option<ScrubThread>,
    history: History,
    durability: watch::Receiver<Durability>,
    store_id: election::StoreId,
    /// The liveness lock, released last.
    _liveness_lock: Option<LivenessLock>,
}

/// The peer transport and the events that it produces.
struct PeerLinks {
    transport: Arc<Transport>,
    peer_events: mpsc::Receiver<quic::Event>,
    presence: PresenceRelay,
}

impl Node {
    fn start(
        config: &Config,
        gateways: Gateways<'_>,
        consensus: &Handle,
    ) -> Result<Self, NodeError> {
        let clock = Arc::new(Clock::start());
        let metrics = Metrics::new();
        let boot = boot::open(config, &clock, &metrics.disk)?;
        restore_clock::restore_clock(&clock, &boot);
        let listener = http_api::bind(&http_options::build(config)?)?;
        let others = gateways(config)?;
        let outbound_client = outbound_clients::build(config, None)?;
        let (events_in, events) = mpsc::channel(PEER_EVENTS_MAX);
        let options = boot.transport_options(config.listen.peer, events_in);
        // QUIC and the driver have a thread of their own. Tokio has no priorities, so heartbeats would otherwise wait
        // behind thousands of clients, and a reconnect storm would cause elections.
        let on_consensus = consensus.enter();
        let transport = Arc::new(Transport::start(options)?);
        peer_addresses::restore_and_track(&config.node.data_dir, &transport);
        let reload = Reload::new(config, &transport, listener.certificate());
        let log = boot.me.store.0;
        let (presence, presence_peers) = PresenceRelay::new();
        let links = PeerLinks { transport: Arc::clone(&transport), peer_events: events, presence };
        let draining = watch::Sender::new(false);
        let core = Core::start(config, boot, links, clock, metrics, draining.subscribe())?;
        drop(on_consensus);
        let index = core.service.start_index(config.node.data_dir.clone(), log);
        let index =
            index.map_err(|source| NodeError::System { action: "start a thread", source })?;
        reload.check_at_startup(&core.service);
        outbound_clients::install(outbound_client, config, &core.service)?;
        let acme = Acme::new(config, &core.service, &listener.certificate())?;
        let (close, close_out) = watch::channel(false);
        let mut gateways = JoinSet::new();
        let http: Box<dyn Gateway> = Box::new(listener.with_peers(&transport));
        for gateway in others.into_iter().chain([http]) {
            gateways.spawn(gateway.serve(core.service.clone(), close_out.clone()));
        }
        if let Some(acme) = acme {
            gateways.spawn(acme.run(close_out.clone()).map(Ok));
        }
        gateways.spawn(core.service.clone().pace_fan_out(close_out.clone()).map(Ok));
        gateways.spawn(core.service.clone().delete_expired(close_out.clone()));
        gateways.spawn(core.service.clone().deliver(WebhookSender, close_out.clone()).map(Ok));
        gateways.spawn(core.service.clone().post_scheduled(close_out.clone()).map(Ok));
        let pushes = core.service.clone().send_pushes(config.push.delay, close_out.clone());
        gateways.spawn(pushes.map(Ok));
        let backups = core.service.clone().take_scheduled_backups(
            config.clone(),
            core.store_id,
            close_out.clone(),
        );
        gateways.spawn(backups.map(Ok));
        gateways.spawn(core.service.clone().exchange_presence(presence_peers, close_out).map(Ok));
        log_started(config);
        let drain = Duration::from_millis(config.timing.drain_ms);
        Ok(Self { drain, reload, transport, core, index, draining, close, gateways })
    }

    /// Transfers leadership, finishes in-flight requests and closes the log.
    async fn stop(mut self) -> Result<(), NodeError> {
        self.draining.send_replace(true);
        drop(self.core.scrub.take());
        drop(self.index);
        let transferred = transfer_leadership(&self.core.requests, self.core.view.clone());
        if timeout(self.drain, transferred).await.is_err() {
            tracing::warn!("leadership transfer timed out");
        }
        self.close.send_replace(true);
        let drained = async { while self.gateways.join_next().await.is_some() {} };
        if timeout(self.drain, drained).await.is_err() {
            tracing::warn!("some requests did not finish before the drain timeout");
        }
        self.transport.close(true);
        let closed = timeout(CLOSE_TIMEOUT, self.transport.closed()).await;
        tracing::debug!(told = closed.is_ok(), "transport closed");
        self.core.stop().await?;
        tracing::info!("stopped");
        Ok(())
    }
}

impl Core {
    fn start(
        config: &Config,
        boot: Boot,
        PeerLinks { transport, peer_events, presence }: PeerLinks,
        clock: Arc<Clock>,
        metrics: Metrics,
        draining: watch::Receiver<bool>,
    ) -> Result<Self, NodeError> {
        let fold = Arc::new(Fold::new(&boot.start, Arc::clone(&clock), metrics.fold.clone()));
        let (reports, fencer) = (Arc::new(Reports::of_node(config)), Fencer::new(config));
        let store = Store { archive: boot.archive, reader: boot.log.reader() };
        let (requests, requests_in) = mpsc::channel(size(config.limits.queued_requests));
        let (view, view_out) = watch::channel(CoreStatus::of(&boot.replica));
        let (fetches, fetched) = start_fetches(&store.reader)?;
        let (writer, durability) = spawn_writer(boot.log, metrics.disk.clone())?;
        let parts = history_parts(&store, &writer, &transport, &reports, config);
        let (history, checkpoint_worker, turn) = start_history(parts, boot.start);
        let scrub = ScrubThread::start(&store, &history, &config.storage, &metrics.disk)?;
        let driver = Driver::new(Parts {
            me: boot.me,
            replica: boot.replica,
            wal_queue: WalQueue::new(writer),
            reader: store.reader.clone(),
            fetches,
            fetched,
            durability: durability.clone(),
            space: SpaceMonitor::of(data_disk(config), metrics.disk.clone()).watch(),
            transfer_server: start_transfer_server(&store, &transport)?,
            transport,
            seeds: join::others(config).collect(),
            genesis: boot.genesis,
            peer_events,
            presence,
            requests: requests_in,
            watermarks: WatermarkStore::new(boot.peer_watermarks.0, boot.peer_watermarks.1),
            fencing: Fencing::new(config, fencer.clone()),
            fold: Arc::clone(&fold),
            apply_lock: Arc::clone(&turn),
            history: history.clone(),
            checkpoint_bytes: config.storage.checkpoint_bytes,
            view,
            reports: Arc::clone(&reports),
            clock: Arc::clone(&clock),
            metrics: metrics.clone(),
        });
        let service = Service::new(service::Parts {
            requests: requests.clone(),
            fold: Arc::clone(&fold),
            store,
            history: history.clone(),
            core: view_out.clone(),
            reports,
            clock,
            fencer,
            me: boot.me.node,
            admission: join::admission(config),
            cluster_name: config.cluster.name.clone(),
            public: config.cluster.public.as_ref().map(ClientUrl::origin),
            client_urls: config.forwarded_client_urls(),
            draining,
            metrics,
            genesis: boot.chat,
            limits: nofile_limit::fit(config.limits),
        });
        Ok(Self {
            work: CoreTasks::start(driver, Arc::clone(&fold), turn, checkpoint_worker)?,
            service,
            fold,
            history,
            requests,
            view: view_out,
            scrub,
            durability,
            store_id: boot.me.store,
            _liveness_lock: boot.lock,
        })
    }

    /// A reader may notice the stopped log before the cause is known. Waits for the cause, so that the final error
    /// names the file and the failure.
    async fn with_reason(mut self, ended: CoreError) -> CoreError {
        let CoreError::State(StateError::Log(wal::Error::Poisoned)) = ended else { return ended };
        let is_failed = |durability: &Durability| matches!(durability, Durability::Failed(_));
        let reason = timeout(FAILURE_REASON_TIMEOUT, self.durability.wait_for(is_failed)).await;
        match reason.ok().and_then(Result::ok).as_deref() {
            Some(Durability::Failed(reason)) => CoreError::LogFailed(reason.clone()),
            Some(Durability::Upto(_)) | None => ended,
        }
    }

    /// Closes the log and waits for the driver and the threads to exit.
    async fn stop(self) -> Result<(), NodeError> {
        self.history.stop();
        // The send fails only if the driver has already exited.
        drop(self.requests.send(Request::Stop).await);
        self.fold.stop();
        Ok(self.work.stop().await?)
    }
}

fn log_started(config: &Config) {
    tracing::info!(
        node = config.node.id.0,
        cluster = config.cluster.name,
        peer = %config.listen.peer,
        client = %config.listen.client,
        "started"
    );
}

/// Requests a leadership transfer and waits until the cluster no longer needs this node.
async fn transfer_leadership(
    requests: &mpsc::Sender<Request>,
    mut view: watch::Receiver<CoreStatus>,
) {
    if requests.send(Request::Leave).await.is_ok() {
        // An error means that the driver has exited, so it is no longer the leader.
        drop(view.wait_for(|view| view.may_shut_down).await);
    }
}

fn history_parts(
    store: &Store,
    writer: &wal::Writer,
    transport: &Arc<Transport>,
    reports: &Arc<Reports>,
    config: &Config,
) -> history::Parts {
    history::Parts {
        store: store.clone(),
        purger: writer.purger(),
        transport: Arc::clone(transport),
        reports: Arc::clone(reports),
        disk: data_disk(config),
    }
}

fn data_disk(config: &Config) -> DataDisk {
    DataDisk::new(config.node.data_dir.clone(), config.storage.reserve_bytes)
}

fn spawn_writer(
    log: wal::Log,
    metrics: Disk,
) -> Result<(wal::Writer, watch::Receiver<Durability>), NodeError> {
    let (sender, receiver) = watch::channel(Durability::Upto(0));
    let notify = move |result: Result<u64, wal::Error>| {
        sender.send_replace(match result {
            Ok(ticket) => {
                metrics.record_sync(ticket);
                Durability::Upto(ticket)
            }
            Err(error) => Durability::Failed(chain(&error)),
        });
    };
    Ok((wal::Writer::spawn(log, Box::new(notify))?, receiver))
}

/// Creates the history, its worker, and the lock that serializes folding and holds the fold's inputs.
fn start_history(
    parts: history::Parts,
    start: history::Start,
) -> (History, CheckpointWorker, ApplyLock) {
    let (reader, head) = (parts.store.reader.clone(), start.head.clone());
    let (history, worker) = History::new(parts, start);
    let context = ApplyContext { reader, history: history.clone(), head };
    (history, worker, Arc::new(Mutex::new(context)))
}

fn start_fetches(reader: &wal::Reader) -> Result<(Fetches, mpsc::Receiver<Fetched>), NodeError> {
    Fetches::start(reader.clone())
        .map_err(|source| NodeError::System { action: "start a thread", source })
}

fn start_transfer_server(
    store: &Store,
    transport: &Arc<Transport>,
) -> Result<TransferServer, NodeError> {
    TransferServer::start(store.clone(), Arc::clone(transport))
        .map_err(|source| NodeError::System { action: "start a thread", source })
}

/// The driver task and the core's threads. Each reports its fatal error.
struct CoreTasks {
    driver: JoinHandle<()>,
    threads: Vec<thread::JoinHandle<()>>,
    ended: mpsc::Receiver<CoreError>,
}

impl CoreTasks {
    fn start(
        driver: Driver,
        fold: Arc<Fold>,
        turn: ApplyLock,
        checkpoint_worker: CheckpointWorker,
    ) -> Result<Self, NodeError> {
        let (ended_in, ended) = mpsc::channel(3);
        let threads = vec![
            spawn("fold", ended_in.clone(), move || fold.run(&turn))?,
            spawn("history", ended_in.clone(), move || checkpoint_worker.run())?,
        ];
        let driver = tokio::spawn(async move {
            let _guard = AbortOnPanic;
            if let Err(error) = driver.run().await {
                // The receiver is gone during shutdown.
                drop(ended_in.send(error).await);
            }
        });
        Ok(Self { driver, threads, ended })
    }

    /// Waits for all of them to exit after a stop request.
    async fn stop(mut self) -> Result<(), CoreError> {
        self.driver.await.map_err(|_panic| CoreError::Ended("core"))?;
        tokio::task::spawn_blocking(move || {
            self.threads
                .into_iter()
                .try_for_each(|thread| thread.join().map_err(|_panic| CoreError::Ended("core")))
        })
        .await
        .map_err(|_panic| CoreError::Ended("core"))??;
        self.ended.try_recv().map_or(Ok(()), Err)
    }
}

/// A guard that aborts the process if its thread or task panics.
struct AbortOnPanic;

impl Drop for AbortOnPanic {
    fn drop(&mut self) {
        if thread::panicking() {
            std::process::abort();
        }
    }
}

/// Spawns a core thread that reports its fatal error and aborts the process if it panics.
fn spawn(
    name: &str,
    ended: mpsc::Sender<CoreError>,
    work: impl FnOnce() -> Result<(), StateError> + Send + 'static,
) -> Result<thread::JoinHandle<()>, NodeError> {
    thread::Builder::new()
        .name(name.to_owned())
        .spawn(move || {
            let _guard = AbortOnPanic;
            if let Err(error) = work() {
                // The receiver is gone during shutdown.
                drop(ended.blocking_send(error.into()));
            }
        })
        .map_err(|source| NodeError::System { action: "start a thread", source })
}
