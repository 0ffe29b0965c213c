//! The time from the moment at which many scheduled messages are due until the last of them can be read.

use std::time::Duration;

use anyhow::{Result, ensure};
use benches::{Threshold::AtMost, is_full_run, report_target};
use chat::scheduled::SCHEDULED_MAX;
use harness::cluster::{Cluster, eventually};
use holdfast_client::HistoryQuery;
use jiff::Timestamp;
use tokio::time::sleep;

use super::{
    NODES,
    staff::{EVERYBODY, HISTORY, Staff, channel_name, schedule, token},
};
use crate::kit::build::Build;

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The number of authors, each with 100 messages
    #[arg(long, default_value_t = 10)]
    accounts: usize,
}

#[tokio::main]
pub(crate) async fn run(build: &Build, args: &Args) -> Result<()> {
    let (accounts, lead_seconds) = if is_full_run() { (args.accounts.max(1), 15) } else { (1, 2) };
    let mut cluster = Cluster::start(build.programs, NODES).await;
    cluster.converged(&cluster.owner().await).await;
    let due = Timestamp::now() + Duration::from_secs(lead_seconds);
    let due_us = u64::try_from(due.as_microsecond())?;
    Staff::new(accounts)
        .install(&mut cluster, |_, _| vec![schedule(due_us); SCHEDULED_MAX])
        .await?;
    let reader = cluster.client_with(&cluster.ids(), Some(token(0)));
    let channel = format!("#{}", channel_name(EVERYBODY)).parse()?;
    sleep(due.duration_since(Timestamp::now()).try_into().unwrap_or_default()).await;

    let (messages, mut posted) = ((accounts * SCHEDULED_MAX) as u64, 0);
    while posted < messages {
        let before = posted;
        eventually("more messages are posted", async || {
            let page = reader
                .history(&channel, HistoryQuery { limit: Some(1), ..HistoryQuery::default() })
                .await;
            posted =
                page.ok().and_then(|page| page.last).map_or(before, |last| last - HISTORY as u64);
            posted > before
        })
        .await;
    }
    let seconds = Timestamp::now().duration_since(due).as_secs_f64();
    let target = AtMost(2.0 * messages.div_ceil(1_000) as f64);
    report_target("the last is posted after, s", seconds, target, &format!("{messages} messages"));
    ensure!(posted == messages, "{posted} messages were posted instead of {messages}");
    Ok(())
}
