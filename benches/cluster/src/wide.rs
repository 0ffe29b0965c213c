//! Times every operation in a usual and a tenfold team: the node's CPU time, its growth, and the wait of another
//! member's sends. `wide/operations.txt` lists the operations.

mod measure;
mod report;
mod runner;
mod sender;
mod socket;
#[expect(dead_code, reason = "only the test of coverage reads the excuses")]
mod table;

use std::time::Instant;

use anyhow::{Result, ensure};
use benches::{is_full_run, report_line};
use harness::cluster::Cluster;

use self::{
    measure::{Measurements, measure},
    runner::Runner,
    table::{Block, Row, Section},
};
use crate::kit::{
    build::Build,
    wide_team::{Size, Team, TeamArgs, await_idle},
};

/// The note of the search that is also timed in a team with one channel.
const ABSENT_WORD: &str = "absent word";

#[derive(clap::Args)]
pub(crate) struct Args {
    /// Time only the operations whose names contain this text
    #[arg(default_value = "")]
    filter: String,
    #[command(flatten)]
    team: TeamArgs,
}

#[tokio::main]
pub(crate) async fn run(build: &Build, args: &Args) -> Result<()> {
    let mut blocks = table::blocks();
    blocks.retain(|block| {
        block.section != Section::SetUp
            && block.rows.iter().any(|row| row.name().contains(&args.filter))
    });
    ensure!(!blocks.is_empty(), "no operation's name contains `{}`", args.filter);
    let is_search = |block: &&Block| block.rows[0].note == ABSENT_WORD;
    let search = Vec::from_iter(blocks.iter().find(is_search).cloned());
    let usual = Box::pin(measure_team(build, args, Size::Usual, &blocks));
    let tenfold = Box::pin(measure_team(build, args, Size::Tenfold, &blocks));
    let one_channel = Box::pin(measure_team(build, args, Size::OneChannel, &search));
    // A smoke run mostly waits for the nodes' timers.
    let (usual, tenfold, one_channel) = if is_full_run() {
        (usual.await?, tenfold.await?, one_channel.await?)
    } else {
        tokio::try_join!(usual, tenfold, one_channel)?
    };
    report::print(&usual, &tenfold, &one_channel)
}

async fn measure_team(
    build: &Build,
    args: &Args,
    size: Size,
    blocks: &[Block],
) -> Result<Measurements> {
    let mut found = Measurements::default();
    if blocks.is_empty() {
        return Ok(found);
    }
    let started = Instant::now();
    let progress = |step| {
        report_line(&format!(
            "{size:?} team, seed {}: {step} after {:.0?}",
            args.team.seed,
            started.elapsed()
        ));
    };
    let mut team = Team::start(build, size, &args.team).await?;
    progress("started");
    let (on_three, on_one): (Vec<&Block>, Vec<&Block>) = blocks
        .iter()
        .partition(|block| matches!(block.section, Section::ThreeNodes | Section::ThreeNodesOnce));
    let (dir, has_sender) = (tempfile::tempdir()?, size == Size::Tenfold);

    let mut runner = Runner::sign_in(build, &mut team.cluster, &team.facts, dir.path()).await?;
    if !on_three.is_empty() {
        runner.call(&Row::parse("- owner chatctl backup $dir/initial.backup")).await?;
    }
    Box::pin(measure(&mut runner, &on_one, has_sender, &mut found)).await?;
    drop(runner);
    progress("measured on one node");
    if on_three.is_empty() {
        return Ok(found);
    }

    team.cluster.kill(1);
    let (backup, key) =
        (dir.path().join("initial.backup"), team.cluster.node_dir(1).join("seal.key"));
    let mut cluster = Cluster::restore_sealed(build.programs, 3, &backup, &key);
    cluster.spawn_all().await;
    if is_full_run() {
        await_idle(&cluster).await?;
    }
    let mut runner = Runner::sign_in(build, &mut cluster, &team.facts, dir.path()).await?;
    Box::pin(measure(&mut runner, &on_three, has_sender, &mut found)).await?;
    progress("measured on three nodes");
    Ok(found)
}
