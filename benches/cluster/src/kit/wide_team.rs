//! A node with a generated team that uses most features, in the sizes that `wide` and `browser` compare.

mod generator;

use std::{
    collections::BTreeMap,
    fs,
    path::PathBuf,
    process::Command,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use benches::is_full_run;
use harness::{browser::PUSH_CONFIG, cluster::Cluster, operator_cli::stdout_of};
use sha2::{Digest as _, Sha256};
use tempfile::TempDir;

use crate::kit::{build::Build, large_node, process::cpu_time};

/// The file in a cluster's directory that holds its [`Facts`].
const FACTS_FILE: &str = "facts.json";
/// The longest wait for a started node to finish its checkpoints and its search index.
const START_UP_TIME_MAX: Duration = Duration::from_mins(5);

/// Ids and other values of a generated team, by name.
pub(crate) type Facts = BTreeMap<String, String>;

#[derive(clap::Args)]
pub(crate) struct TeamArgs {
    /// Vary the shapes of the teams
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub(crate) seed: u64,
    /// Keep the generated teams in this directory for the next run
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Size {
    Usual,
    Tenfold,
    /// The tenfold team with the messages of all public channels in one.
    OneChannel,
}

/// A running node with a generated team. Every person has the tests' password.
pub(crate) struct Team {
    pub(crate) cluster: Cluster,
    pub(crate) facts: Facts,
    _copy: Option<TempDir>,
}

impl Size {
    /// Scales a count of the usual team. In a smoke run, the tenfold team has about 500 messages.
    fn scale(self, usual: usize) -> usize {
        let count = if self == Self::Usual { usual } else { usual * 10 };
        if is_full_run() { count } else { count / 2_000 + 3 }
    }
}

impl Team {
    /// Generates a team, or copies it from `keep`, and waits until its node is idle.
    pub(crate) async fn start(build: &Build, size: Size, args: &TeamArgs) -> Result<Self> {
        let (seed, keep) = (args.seed, args.keep.as_deref());
        let prepare = async |cluster: &mut Cluster| {
            large_node::stop(cluster).await?;
            // Webhooks and push messages go to a receiver on loopback.
            cluster.configure(PUSH_CONFIG);
            let facts = generator::write(cluster, size, seed)?;
            fs::write(cluster.dir().join(FACTS_FILE), serde_json::to_vec(&facts)?)?;
            large_node::start(cluster).await?;
            await_idle(cluster).await?;
            // The indexer has a low priority, so on a busy machine it can look idle.
            large_node::settled(cluster).await?;
            await_idle(cluster).await
        };
        // An older build cannot read the data of a newer one.
        let version = Sha256::digest(stdout_of(Command::new(&build.node).arg("--version")));
        let (messages, version) = (size.scale(generator::MESSAGES), version[0]);
        let name = format!("wide-{size:?}-{messages}-seed-{seed}-{version:02x}").to_lowercase();
        let mut cluster = large_node::prepared(build.programs, keep, &name, prepare).await?;
        let copy = keep.map(|_| tempfile::tempdir()).transpose()?;
        if let Some(copy) = &copy {
            stdout_of(Command::new("cp").arg("-a").arg(cluster.dir().join(".")).arg(copy.path()));
            cluster = Cluster::reopen(build.programs, copy.path(), cluster.url(1));
        }
        large_node::start(&mut cluster).await?;
        await_idle(&cluster).await?;
        let facts = serde_json::from_slice(&fs::read(cluster.dir().join(FACTS_FILE))?)?;
        Ok(Self { cluster, facts, _copy: copy })
    }
}

/// Waits until every node uses less than a tenth of a CPU.
pub(crate) async fn await_idle(cluster: &Cluster) -> Result<()> {
    let window = Duration::from_millis(if is_full_run() { 1_000 } else { 20 });
    let started = Instant::now();
    let used =
        || cluster.ids().iter().map(|id| cpu_time(cluster.pid(*id))).collect::<Result<Vec<_>>>();
    loop {
        let before = used()?;
        tokio::time::sleep(window).await;
        if used()?.into_iter().zip(before).all(|(after, before)| after - before < window / 10) {
            return Ok(());
        }
        ensure!(started.elapsed() < START_UP_TIME_MAX, "the nodes do not become idle");
    }
}
