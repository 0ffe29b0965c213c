//! `node --config FILE`: starts a node's components, runs them and shuts them down in order.
//!
//! Invariants:
//! - configuration, certificates, identity and ports are validated before the first message is sent;
//! - if a core thread panics or fails, the process exits, because a half-dead node is worse than a dead one;
//! - on SIGTERM the node transfers leadership, then finishes in-flight requests, then closes the log.

mod boot;
mod bot_client;

mod http_options;
mod join;
mod nofile_limit;
pub(crate) mod outbound_clients;
mod port;
mod push_client;
mod reload;

mod resync;

mod signals;
mod sso_client;
mod systemd;
pub(crate) mod telemetry;

use std::{num::NonZeroUsize, sync::Arc, thread, time::Duration};

use engine::{
    clock::Clock,
    config::{ClientUrl, Config},
    fold::{Fold, Publisher},
    genesis::Genesis,
    metrics::Metrics,
    monitor::NodeMonitor,
    program_name::PROGRAM,
    search::IndexThread,
    service,
    service::{DutyOptions, Gateway, GatewayError, Service},
};
use futures_util::FutureExt as _;
use machine::Chat;
use replicated_log::{
    datadir::fork_marker::{self, ForkMarker},
    error::CoreError,
    threads::{Booted, Ended, Running, broadcast::BroadcastChannels, wait_until_free},
};
use tokio::{
    runtime::{Handle, Runtime},
    sync::watch,
    task::JoinSet,
    time::{MissedTickBehavior, timeout},
};

use self::{
    reload::Reload,
    signals::{SignalAction, Signals},
};
use crate::{acme::Acme, error::NodeError};

/// Time to wait for a runtime's blocking tasks at exit.
const RUNTIME_STOP_TIMEOUT: Duration = Duration::from_millis(200);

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
        fork_marker::write_if_forked(
            &config.node.data_dir,
            halt,
            &format!("See `{PROGRAM} salvage --help`."),
        );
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
    tracing::debug!(data_dir = %config.node.data_dir.display(), "starting");
    boot::check_access(&config.node.data_dir)?;
    if let Some(halt) = fork_marker::read(&config.node.data_dir)?.map(ForkMarker::halt) {
        return Err(CoreError::Halted { node: config.node.id, halt }.into());
    }
    let mut signals = Signals::listen()?;
    if replicated_log::threads::platform::IS_FALLBACK && !crate::cli::dev::is_child() {
        tracing::warn!("only Linux is tested for production: use this system only to try Holdfast");
    }
    let extension = tokio::spawn(systemd::extend_timeout());
    nofile_limit::raise(config.limits);
    if !port::wait_for_addresses(config, &mut signals).await
        || !join::fetch(config, &mut signals).await?
    {
        return Ok(());
    }
    let Some(mut node) = start(config, gateways, consensus, &mut signals).await? else {
        return Ok(());
    };
    extension.abort();
    systemd::notify(systemd::READY);
    let mut reminder = tokio::time::interval(join::REMINDER_INTERVAL);
    reminder.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut reload_ticks = tokio::time::interval(reload::POLL_INTERVAL);
    reload_ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = reload_ticks.tick() => node.reload.poll(&node.service),
            _ = reminder.tick() => {
                if let Some(waiting) = node.service.awaits_admission() {
                    tracing::warn!("{waiting}");
                }
            }
            ended = node.log.ended() => {
                if let Ended::Failed(error) = ended {
                    // In-flight requests must not get a response.
                    return Err(node.log.with_reason(error).await.into());
                }
                node.stop().await?;
                tracing::info!("starting again from the checkpoint");
                wait_until_free(config.listen.peer).await;
                let Some(restarted) = start(config, gateways, consensus, &mut signals).await? else { return Ok(()) };
                node = restarted;
            }
            Some(ended) = node.gateways.join_next() => {
                if let Err(error) = ended.unwrap_or_else(|panic| Err(panic.into())) {
                    return Err(NodeError::Gateway(error));
                }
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
    log: Running<Chat>,
    service: Service,
    /// The thread of the search index, which ends when this is dropped.
    index: IndexThread,
    draining: watch::Sender<bool>,
    close: watch::Sender<bool>,
    gateways: JoinSet<Result<(), GatewayError>>,
}

impl Node {
    fn start(
        config: &Config,
        gateways: Gateways<'_>,
        consensus: &Handle,
    ) -> Result<Self, NodeError> {
        let clock = Arc::new(Clock::start());
        let monitor = NodeMonitor { metrics: Metrics::new(), clock, timeline: Arc::default() };
        let booted = boot::open(config, &monitor)?;
        let listener = http_api::bind(&http_options::build(config)?)?;
        let others = gateways(config)?;
        let outbound_client = outbound_clients::build(config, None)?;
        let draining = watch::Sender::new(false);
        // The replicated log has a thread of its own. Tokio has no priorities, so heartbeats would otherwise wait
        // behind thousands of clients, and a reconnect storm would cause elections.
        let on_consensus = consensus.enter();
        let (log, service, presence_peers) =
            start_service(config, booted, monitor, draining.subscribe())?;
        drop(on_consensus);
        let reload = Reload::new(config, &log.transport, listener.certificate());
        let index = service.start_index(config.node.data_dir.clone(), log.me.store.0);
        let index =
            index.map_err(|source| NodeError::System { action: "start a thread", source })?;
        reload.check_at_startup(&service);
        outbound_clients::install(outbound_client, config, &service)?;
        let acme = Acme::new(config, &service, &listener.certificate())?;
        let (close, close_out) = watch::channel(false);
        let mut gateways = JoinSet::new();
        let http: Box<dyn Gateway> = Box::new(listener.with_peers(&log.transport));
        for gateway in others.into_iter().chain([http]) {
            gateways.spawn(gateway.serve(service.clone(), close_out.clone()));
        }
        if let Some(acme) = acme {
            gateways.spawn(acme.run(close_out.clone()).map(Ok));
        }
        gateways.spawn(service.clone().pace_fan_out(close_out.clone()).map(Ok));
        let mail_delay = config.email.as_ref().map(|email| email.delay);
        let duties = DutyOptions { push_delay: Some(config.push.delay), mail_delay };
        gateways.spawn(service.clone().run_duties(duties, close_out.clone()).map(Ok));
        let backups =
            service.clone().take_scheduled_backups(config.clone(), log.me.store, close_out.clone());
        gateways.spawn(backups.map(Ok));
        gateways.spawn(service.clone().exchange_presence(presence_peers, close_out).map(Ok));
        log_started(config);
        let drain = Duration::from_millis(config.timing.drain_ms);
        Ok(Self { drain, reload, log, service, index, draining, close, gateways })
    }

    /// Transfers leadership, finishes in-flight requests and closes the log.
    async fn stop(mut self) -> Result<(), NodeError> {
        self.draining.send_replace(true);
        drop(self.index);
        self.log.leave(self.drain).await;
        self.close.send_replace(true);
        let drained = async { while self.gateways.join_next().await.is_some() {} };
        if timeout(self.drain, drained).await.is_err() {
            tracing::warn!("some requests did not finish before the drain timeout");
        }
        self.log.close().await?;
        tracing::info!("stopped");
        Ok(())
    }
}

/// Starts the replicated log on the current runtime, and the service layer on top of it.
fn start_service(
    config: &Config,
    (genesis, booted): (Genesis, Booted<Chat>),
    NodeMonitor { metrics, clock, timeline }: NodeMonitor,
    draining: watch::Receiver<bool>,
) -> Result<(Running<Chat>, Service, BroadcastChannels), NodeError> {
    let publisher = Arc::new(Publisher::new(
        &booted.loaded.start.state,
        Arc::clone(&clock),
        metrics.fold.clone(),
    ));
    let observer = Arc::clone(&publisher);
    let (log, broadcasts) = Running::start(booted, observer)?;
    let service = Service::new(service::Parts {
        requests: log.requests.clone(),
        fold: Arc::new(Fold::new(Arc::clone(&log.shared.applier), publisher)),
        store: log.shared.store.clone(),
        history: log.shared.history.clone().into(),
        check: log.shared.check.clone(),
        core: log.status.clone(),
        reports: Arc::clone(&log.shared.reports),
        timeline,
        clock,
        fencer: log.fencer.clone(),
        me: config.node.id,
        admission: join::admission(config),
        cluster_name: config.cluster.name.clone(),
        public: config.cluster.public.as_ref().map(ClientUrl::origin),
        client_urls: config.forwarded_client_urls(),
        addresses: boot::addresses(config),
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
