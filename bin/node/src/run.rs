//! `node --config FILE`: starts a node's components, runs them and shuts them down in order.
//!
//! Invariants:
//! - configuration, certificates, identity and ports are validated before the first message is sent;
//! - if a core thread panics or fails, the process exits, because a half-dead node is worse than a dead one;
//! - the exception is a state that differs from the other nodes': the node drops its requests, and rebuilds it;
//! - on SIGTERM the node transfers leadership, then finishes in-flight requests, then closes the log.

pub(crate) mod boot;
mod bot_client;
mod http_options;
pub(crate) mod join;
mod nofile_limit;
pub(crate) mod outbound_clients;
mod port;
mod preview_client;
mod push_client;
mod reload;
mod signals;
mod sso_client;
mod systemd;
pub(crate) mod telemetry;

use std::{
    num::NonZeroUsize,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use engine::{
    clock::Clock,
    config::{ClientUrl, Config},
    fold::{Fold, Publisher},
    genesis::Genesis,
    metrics::Metrics,
    monitor::NodeMonitor,
    search::IndexThread,
    service,
    service::{DutyOptions, Service},
};
use futures_util::FutureExt as _;
use http_api::HttpError;
use machine::Chat;
use replicated_log::{
    Opening, ReplicatedLog, Stopped, error::CoreError, threads::broadcast::BroadcastChannels,
};
use tokio::{
    runtime::{Builder, Runtime},
    sync::{oneshot, watch},
    task::JoinSet,
    time::{MissedTickBehavior, timeout},
};

use self::{
    reload::Reload,
    signals::{SignalAction, Signals},
};
use crate::{
    acme::Acme,
    cli::{container::LinkPrinter, dev},
    error::NodeError,
};

/// Time to wait for a runtime's blocking tasks at exit.
const RUNTIME_STOP_TIMEOUT: Duration = Duration::from_millis(200);

/// A state that differs again within this time after its rebuild is a bug or bad hardware, and ends the process.
const REBUILD_INTERVAL_MIN: Duration = Duration::from_secs(3_600);

/// Runs one node in the foreground until it receives a stop signal. `link` prints at every start, also one in this process.
///
/// # Errors
/// Startup failed, or a fatal error occurred.
pub(crate) fn run(config: &Config, link: Option<&LinkPrinter>) -> Result<(), NodeError> {
    engine::site::set(config, crate::certs::ca_key_path(config));
    let mut clients = client_runtime()?;
    let mut signals = clients.block_on(async { Signals::listen() })?;
    let mut rebuilt: Option<Instant> = None;
    loop {
        let mut log = None;
        let result = clients.block_on(serve(config, link, &mut signals, &mut log));
        // In-flight requests must not get a response from a node that has failed.
        clients.shutdown_timeout(RUNTIME_STOP_TIMEOUT);
        let Err(NodeError::Core(
            CoreError::DivergedState { index } | CoreError::SplitState { index },
        )) = result
        else {
            return result;
        };
        if rebuilt.replace(Instant::now()).is_some_and(|at| at.elapsed() < REBUILD_INTERVAL_MIN) {
            return result;
        }
        tracing::error!(
            index,
            "this node's state differs from that of other voters. Nothing is lost, and the node now rebuilds it from \
             the last checkpoint and the log"
        );
        clients = client_runtime()?;
        if let Some(log) = log {
            clients.block_on(log.close());
        }
    }
}

/// The replicated log has a runtime of its own. Tokio has no priorities, so heartbeats would otherwise wait behind
/// thousands of clients, and a reconnect storm would cause elections.
fn client_runtime() -> Result<Runtime, NodeError> {
    let cpus = thread::available_parallelism().map_or(1, NonZeroUsize::get);
    let mut builder = Builder::new_multi_thread();
    let built = builder.thread_name("clients").worker_threads(workers(cpus)).enable_all().build();
    built.map_err(|source| NodeError::System { action: "start a thread", source })
}

/// The number of async worker threads: half the CPUs. The rest is left to the fold, the log writer and the kernel's
/// network stack. More workers would only compete with those and wake each other.
fn workers(cpus: usize) -> usize {
    (cpus / 2).max(1)
}

/// Leaves the replicated log in `failed` if that has failed.
async fn serve(
    config: &Config,
    link: Option<&LinkPrinter>,
    signals: &mut Signals,
    failed: &mut Option<ReplicatedLog<Chat>>,
) -> Result<(), NodeError> {
    tracing::debug!(data_dir = %config.node.data_dir.display(), "starting");
    boot::check_access(&config.node.data_dir)?;
    if replicated_log::threads::platform::IS_FALLBACK && !dev::is_child() {
        tracing::warn!("only Linux is tested for production: use this system only to try Holdfast");
    }
    let extension = tokio::spawn(systemd::extend_timeout());
    nofile_limit::raise(config.limits);
    if !port::wait_for_addresses(config, signals).await || !join::fetch(config, signals).await? {
        return Ok(());
    }
    let Some(mut node) = start(config, link, signals).await? else {
        return Ok(());
    };
    extension.abort();
    systemd::notify(systemd::READY);
    let mut reminder = join::reminder();
    let mut reload_ticks = tokio::time::interval(reload::POLL_INTERVAL);
    reload_ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = reload_ticks.tick() => node.reload.poll(&node.service),
            _ = reminder.tick() => {
                if let Some(waiting) = node.service.awaits_admission().filter(|_| !node.service.is_catching_up()) {
                    tracing::warn!("{waiting}");
                }
            }
            ended = node.log.ending() => {
                if let Stopped::Failed(error) = ended {
                    *failed = Some(node.log.clone());
                    return Err(error.into());
                }
                node.stop().await?;
                tracing::info!("starting again from the checkpoint");
                let Some(restarted) = start(config, link, signals).await? else { return Ok(()) };
                node = restarted;
            }
            Some(ended) = node.tasks.join_next() => {
                ended.map_err(|panic| NodeError::Task(panic.into()))?.map_err(|error| NodeError::Task(error.into()))?;
            }
            action = signals.next() => match action {
                SignalAction::Stop => break,
                SignalAction::Reload => node.reload.run(&node.service),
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

/// Starts the node, which is slow after a large restore. Returns `None` if a stop signal arrives first; the next start
/// resumes the work.
async fn start(
    config: &Config,
    link: Option<&LinkPrinter>,
    signals: &mut Signals,
) -> Result<Option<Node>, NodeError> {
    tokio::select! {
        node = Node::start(config, link) => node.map(Some),
        () = signals.stop() => {
            tracing::info!("stop signal received during startup");
            Ok(None)
        }
    }
}

/// A running node.
struct Node {
    drain: Duration,
    reload: Reload,
    log: ReplicatedLog<Chat>,
    service: Service,
    /// The thread of the search index, which ends when this is dropped.
    index: IndexThread,
    draining: watch::Sender<bool>,
    close: watch::Sender<bool>,
    tasks: JoinSet<Result<(), HttpError>>,
}

impl Node {
    async fn start(config: &Config, link: Option<&LinkPrinter>) -> Result<Self, NodeError> {
        let clock = Arc::new(Clock::start());
        let monitor = NodeMonitor { metrics: Metrics::new(), clock, timeline: Arc::default() };
        let (genesis, launch) = boot::launch(config, &monitor)?;
        let mut opening = Opening::begin(launch).await?;
        if !opening.is_loaded().await? {
            let waiting = format!(
                "node {} has lost its history and is fetching it from the other nodes",
                config.node.id
            );
            join::serve_not_ready(config, &waiting.into(), async {
                Ok(opening.is_loaded().await?)
            })
            .await?;
        }
        let listener = http_options::bind(config)?;
        let outbound_client = outbound_clients::build(config, None)?;
        let offsite_host = crate::cli::offsite::saved_config::host(config)?;
        let draining = watch::Sender::new(false);
        let (log, service, presence_peers) =
            start_service(config, &genesis, opening, monitor, draining.subscribe()).await?;
        let (store, transport) = (log.internals().store_id, log.internals().transport.upgrade());
        let transport = transport.ok_or(CoreError::Ended("peer transport"))?;
        let reload = Reload::new(config, &transport, listener.certificate());
        let index = service.start_index(config.node.data_dir.clone(), store.0);
        let index =
            index.map_err(|source| NodeError::System { action: "start a thread", source })?;
        reload.check_at_startup(&service);
        outbound_clients::install(outbound_client, config, &service)?;
        let acme = Acme::new(config, &service, &listener.certificate())?;
        let (close, close_out) = watch::channel(false);
        let mut tasks = JoinSet::new();
        tasks.spawn(listener.with_peers(&transport).serve(service.clone(), close_out.clone()));
        dev::report_to_parent(&service);
        if let Some(link) = link.cloned() {
            tasks.spawn(link.print_when_ready(service.clone(), close_out.clone()).map(Ok));
        }
        if let Some(acme) = acme {
            tasks.spawn(acme.run(close_out.clone()).map(Ok));
        }
        tasks.spawn(service.clone().pace_fan_out(close_out.clone()).map(Ok));
        let mail_delay = config.email.as_ref().map(|email| email.delay);
        let duties = DutyOptions {
            push_delay: Some(config.push.delay),
            mail_delay,
            alert_delay: mail_delay.and(Some(machine::duties::alerts::DELAY)),
            trusted_downtime: config.timing.trusted_downtime,
        };
        tasks.spawn(service.clone().run_duties(duties, close_out.clone()).map(Ok));
        let backups =
            service.clone().take_scheduled_backups(config.clone(), store, close_out.clone());
        tasks.spawn(backups.map(Ok));
        let offsite = service.clone().take_offsite_backups(offsite_host, close_out.clone());
        tasks.spawn(offsite.map(Ok));
        let (peers, stop) = (presence_peers.outgoing.clone(), close_out.clone());
        tasks.spawn(service.clone().watch_findings(config.clone(), peers, stop).map(Ok));
        let data_dir = config.node.data_dir.clone();
        tasks.spawn(service.clone().erase_old_data(data_dir.clone(), close_out.clone()).map(Ok));
        tasks.spawn(service.clone().finish_move(data_dir, close_out.clone()).map(Ok));
        tasks.spawn(service.clone().exchange_presence(presence_peers, close_out).map(Ok));
        log_started(config);
        let drain = Duration::from_millis(config.timing.drain_ms);
        Ok(Self { drain, reload, log, service, index, draining, close, tasks })
    }

    /// Transfers leadership, finishes in-flight requests and closes the log.
    async fn stop(mut self) -> Result<(), NodeError> {
        self.service.log_uptime().await;
        self.draining.send_replace(true);
        drop(self.index);
        self.log.hand_over(self.drain).await;
        self.close.send_replace(true);
        let drained = async { while self.tasks.join_next().await.is_some() {} };
        if timeout(self.drain, drained).await.is_err() {
            tracing::warn!("some requests did not finish before the drain timeout");
        }
        if let Stopped::Failed(error) = self.log.close().await {
            return Err(error.into());
        }
        tracing::info!("stopped");
        Ok(())
    }
}

/// Starts the replicated log, and the service layer on top of it.
async fn start_service(
    config: &Config,
    genesis: &Genesis,
    opening: Opening<Chat>,
    NodeMonitor { metrics, clock, timeline }: NodeMonitor,
    draining: watch::Receiver<bool>,
) -> Result<(ReplicatedLog<Chat>, Service, BroadcastChannels), NodeError> {
    let ((sender, publisher), fold_clock, fold_metrics) =
        (oneshot::channel(), Arc::clone(&clock), metrics.fold.clone());
    let starting = opening.start(|state| {
        let publisher = Arc::new(Publisher::new(state, fold_clock, fold_metrics));
        drop(sender.send(Arc::clone(&publisher)));
        publisher
    });
    let (log, broadcasts) = starting.await?;
    let publisher = publisher.await.expect("a node has its observer before it starts");
    let service = Service::new(service::Parts {
        log: log.clone(),
        fold: Arc::new(Fold::new(Arc::clone(&log.internals().applier), publisher)),
        history: log.internals().history.clone().into(),
        timeline,
        clock,
        admission: join::admission(config),
        cluster_name: config.cluster.name.clone(),
        cluster_id: genesis.cluster.0,
        public: config.cluster.public.as_ref().map(ClientUrl::origin),
        client_urls: config.forwarded_client_urls(),
        draining,
        metrics,
        genesis: genesis.chat(),
        limits: nofile_limit::fit(config.limits),
    });
    Ok((log, service, broadcasts))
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
