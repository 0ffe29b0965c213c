//! Runs the fence command, for failovers and for drills, and remembers its failures.
//!
//! The command runs in a process group of its own. The whole group is killed when the command fails, times out or
//! is cancelled, and when this node dies: a command that outlived its purpose would switch off a healthy node.

use std::{
    collections::BTreeMap,
    io,
    process::{ExitStatus, Stdio},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use election::{Micros, NodeId};
use replication::MEMBERS_MAX;
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::{
    io::AsyncWriteExt as _,
    process::{Child, Command},
    time::{sleep, timeout},
};

use crate::peers::{
    Reports,
    failover::{FenceDrill, FenceFailure, FenceStatus},
};

/// The timeout if none is set.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(60);
/// The watchdog's timer runs this much longer than the node's, so that normally the node reports the timeout.
const WATCHDOG_DELAY: Duration = Duration::from_millis(200);
/// Reports that a fenced node sent before it went down arrive within this time.
const IN_FLIGHT: Micros = Micros::from_millis(500);
/// After that, a drill listens this long for reports that prove the command wrong.
const VERIFY_FOR: Duration = Duration::from_millis(750);

/// The leader of the command's process group. It kills the group where the node cannot: after `$1` seconds (the node
/// is paused), or when its input closes (the node has died). A line of input dismisses it.
const WATCHDOG: &str =
    r#"(sleep "$1" && kill -s KILL 0) & read -r line || kill -s KILL 0; kill -s KILL $!"#;

/// This node's fence command.
#[derive(Debug)]
pub struct Fencer {
    command: String,
    timeout_ms: Option<u64>,
    results: Mutex<Results>,
}

#[derive(Debug, Default)]
struct Results {
    /// The error of the last run against each node, if that run failed.
    failures: BTreeMap<NodeId, String>,
    /// The last drill, with the request that started it.
    drill: Option<(u128, FenceDrill)>,
}

/// Another drill is running on this node.
#[derive(Debug)]
pub struct DrillRunning;

impl Fencer {
    pub(super) fn new(command: String, timeout_ms: Option<u64>) -> Arc<Self> {
        Arc::new(Self { command, timeout_ms, results: Mutex::default() })
    }

    pub(super) fn status(&self) -> FenceStatus {
        let results = self.results();
        let failure =
            |(node, error): (&NodeId, &String)| FenceFailure { node: node.0, error: error.clone() };
        FenceStatus {
            timeout_ms: self.timeout_ms,
            failures: results.failures.iter().map(failure).collect(),
            drill: results.drill.as_ref().map(|(_, drill)| drill.clone()),
        }
    }

    /// Fences an unresponsive node, and returns whether it is off. Dropping the future kills the command.
    pub(super) async fn fence(&self, node: NodeId) -> bool {
        tracing::warn!(%node, command = self.command, "the other node is unresponsive; fencing it");
        let error = self.run(node).await.err();
        self.record(node, error.as_deref());
        error.is_none()
    }

    /// Starts a drill in the background and returns its number. A retry of the last request starts nothing. The
    /// result is never used as a proof: the failover that follows obtains its own.
    pub fn start_drill(
        self: &Arc<Self>,
        node: NodeId,
        request: u128,
        reports: Arc<Reports>,
    ) -> Result<u64, DrillRunning> {
        let mut results = self.results();
        let number = match &results.drill {
            Some((known, drill)) if *known == request && drill.node == node.0 => {
                return Ok(drill.number);
            }
            Some((_, drill)) if !drill.done => return Err(DrillRunning),
            Some((_, drill)) => drill.number + 1,
            None => 1,
        };
        results.drill =
            Some((request, FenceDrill { number, node: node.0, done: false, error: None }));
        let fencer = Arc::clone(self);
        tokio::spawn(async move {
            let error = fencer.drill(node, &reports).await.err();
            fencer.record(node, error.as_deref());
            if let Some((_, drill)) = &mut fencer.results().drill {
                (drill.done, drill.error) = (true, error);
            }
        });
        Ok(number)
    }

    async fn drill(&self, node: NodeId, reports: &Reports) -> Result<(), String> {
        tracing::warn!(%node, command = self.command, "fence drill: switching the node off");
        let started = reports.now();
        self.run(node).await?;
        let silent_from = reports.now().plus(IN_FLIGHT);
        sleep(Duration::from_micros(IN_FLIGHT.0) + VERIFY_FOR).await;
        if reports.stayed_up(node, started, silent_from) {
            return Err("exit status 0, but the node kept running".to_owned());
        }
        Ok(())
    }

    async fn run(&self, node: NodeId) -> Result<(), String> {
        let limit = self.timeout_ms.map_or(DEFAULT_TIMEOUT, Duration::from_millis);
        match timeout(limit, run_in_group(&self.command, node, limit)).await {
            Ok(Ok(status)) if status.success() => Ok(()),
            Ok(Ok(status)) => Err(status
                .code()
                .map_or_else(|| status.to_string(), |code| format!("exit status {code}"))),
            Ok(Err(error)) => Err(format!("could not be started: {}", error.kind())),
            Err(_elapsed) => Err(format!("killed after {} ms", limit.as_millis())),
        }
    }

    fn record(&self, node: NodeId, error: Option<&str>) {
        let failures = &mut self.results().failures;
        failures.remove(&node);
        if let Some(error) = error {
            tracing::error!(%node, error, "the fence command did not switch the other node off");
            // Reports have a size limit, and removed nodes would pile up.
            if failures.len() >= MEMBERS_MAX {
                failures.pop_first();
            }
            failures.insert(node, error.to_owned());
        }
    }

    fn results(&self) -> MutexGuard<'_, Results> {
        self.results.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn run_in_group(command: &str, node: NodeId, limit: Duration) -> io::Result<ExitStatus> {
    let group = ProcessGroup::start(limit + WATCHDOG_DELAY)?;
    let mut shell = Command::new("/bin/sh");
    shell.arg("-c").arg(format!("{command} \"$1\"")).arg("sh").arg(node.to_string());
    shell.stdin(Stdio::null()).process_group(group.id.as_raw_nonzero().get()).kill_on_drop(true);
    let status = shell.status().await?;
    if status.success() {
        // A successful command may have left work in the background, such as switching the node on again.
        group.release().await;
    }
    Ok(status)
}

/// A process group that is killed on drop. Its id cannot be reused before then, because the watchdog is not reaped.
struct ProcessGroup {
    id: Pid,
    watchdog: Child,
    is_released: bool,
}

impl ProcessGroup {
    fn start(lifetime: Duration) -> io::Result<Self> {
        let seconds = format!("{:.3}", lifetime.as_secs_f64());
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", WATCHDOG, "fence-watchdog", &seconds]).process_group(0);
        let watchdog =
            shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        let id = watchdog.id().and_then(|id| Pid::from_raw(i32::try_from(id).ok()?));
        Ok(Self { id: id.ok_or(io::ErrorKind::NotFound)?, watchdog, is_released: false })
    }

    /// Dismisses the watchdog and leaves the other processes running.
    async fn release(mut self) {
        if let Some(input) = &mut self.watchdog.stdin {
            self.is_released = input.write_all(b"\n").await.is_ok();
        }
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        if !self.is_released
            && let Err(error) = kill_process_group(self.id, Signal::KILL)
        {
            tracing::debug!(%error, "the fence command's process group has already ended");
        }
    }
}
