//! `node demo`: kills the nodes of a temporary cluster while accounts chat, and checks that nothing is lost.
//!
//! Every printed figure is measured, and everything except starting and killing processes uses the public API.

mod comparison;
mod script;
mod traffic;

use std::path::Path;

use futures_util::FutureExt as _;
use rustix::process::Signal;
use tokio::sync::mpsc;

use super::{EVENTS_MAX, Event, children::Children, listen_for_interrupts, prepare, start_runtime};
use crate::{
    NodeError,
    cli::args::{DemoArgs, DevArgs},
};

/// Runs the demonstration.
pub(crate) fn command(args: &DemoArgs) -> Result<(), NodeError> {
    start_runtime()?.block_on(async {
        // From here on, Ctrl-C cannot end the process before it has cleaned up.
        let (sender, interrupts) = mpsc::channel(1);
        listen_for_interrupts(&sender)?;
        let dir = tempfile::Builder::new().prefix("holdfast-demo-").tempdir();
        let dir = dir.map_err(NodeError::io("create a directory in", std::env::temp_dir()))?;
        let path = dir.path().to_owned();
        let outcome = run(args, &path, interrupts).await;
        let removed = dir.close().map_err(NodeError::io("remove", path));
        outcome.and(removed)
    })
}

/// Runs the script on a new cluster in `dir`. All nodes have exited when this returns.
async fn run(
    args: &DemoArgs,
    dir: &Path,
    mut interrupts: mpsc::Receiver<Event>,
) -> Result<(), NodeError> {
    let base_port = args.base_port.map_or_else(|| prepare::free_base_port(args.nodes), Ok)?;
    let cluster = prepare::prepare(&DevArgs {
        nodes: Some(args.nodes),
        dir: dir.to_owned(),
        base_port: Some(base_port),
        fresh: false,
    })?;
    let (sender, mut events) = mpsc::channel(EVENTS_MAX);
    let mut children = Children::new(&cluster, sender);
    let outcome = tokio::select! {
        outcome = script::run(&cluster, &mut children, &mut events).boxed_local() => outcome,
        _ = interrupts.recv() => Err(NodeError::Failed("the demonstration was interrupted".to_owned())),
    };
    children.signal_all(Signal::KILL);
    while !children.pids().is_empty() {
        if let Some(Event::Exited { node, .. }) = events.recv().await {
            children.exited(node)?;
        }
    }
    outcome
}
