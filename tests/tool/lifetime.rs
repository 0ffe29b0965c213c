//! `cargo chaos --years N`: a cluster's lifetime, on real processes.

use std::{
    env, fs,
    process::{Command, ExitCode},
};

use tests::{
    cluster::{Cluster, Programs},
    lifetime::{Options, run},
    prerequisites::require,
};

use crate::{
    flags::between,
    product::{other_programs, own_programs},
};

const CLOCK_VARIABLE: &str = "FAKETIME_TIMESTAMP_FILE";

#[derive(clap::Args, Debug)]
pub(crate) struct LifetimeArgs {
    /// Run years of the manual's procedures, with kills in the middle of them, and check that everything acknowledged
    /// is there unless it was rightly deleted. A year takes about three minutes, and needs libfaketime
    #[arg(long, value_parser = between::<u64>(1, 30))]
    pub(crate) years: Option<u64>,
    /// Create the cluster with this older `node` program, and upgrade it
    #[arg(long, value_name = "PATH", value_parser = other_programs, conflicts_with_all = ["minutes", "obedient", "unattended"])]
    old: Option<Programs>,
    /// Create the cluster with `setup` and `join`, and follow no procedure. A year takes a minute
    #[arg(long, conflicts_with_all = ["minutes", "obedient"])]
    unattended: bool,
    /// A control: reissue the node certificates for this many days, after which the run must fail
    #[arg(long, value_name = "DAYS", value_parser = between::<u64>(1, 36_500), requires = "unattended")]
    certificate_days: Option<u64>,
}

pub(crate) fn main(args: &LifetimeArgs, years: u64, seed: u64, node: Option<Programs>) -> ExitCode {
    let options = Options {
        is_unattended: args.unattended,
        certificate_days: args.certificate_days,
        programs: node.unwrap_or_else(own_programs),
        old: args.old,
        tool: own_programs(),
        years,
        seed,
        progress: |line| println!("{line}"),
    };
    let Some(clock) = env::var_os(CLOCK_VARIABLE) else { return run_with_fake_clock() };
    crate::end_with_parent();
    let mode = if options.is_unattended { " --unattended" } else { "" };
    println!("cargo chaos --years {}{mode} --seed {}", options.years, options.seed);
    let runtime = tokio::runtime::Runtime::new().expect("threads can be started");
    runtime.block_on(Box::pin(run(options, clock.into())));
    println!("every check of {} years has passed", options.years);
    ExitCode::SUCCESS
}

/// Runs this tool again under libfaketime. Its clients check certificates, so they need the nodes' time too.
fn run_with_fake_clock() -> ExitCode {
    let dir = tempfile::tempdir().expect("a directory for the clock");
    let clock = dir.path().join("clock");
    fs::write(&clock, "+0").expect("the clock can be set");
    let status = Command::new(own_programs().node)
        .args(env::args_os().skip(1))
        .env("LD_PRELOAD", require(Cluster::clock_library()))
        .env(CLOCK_VARIABLE, clock)
        .envs([("FAKETIME_CACHE_DURATION", "1"), ("FAKETIME_DONT_FAKE_MONOTONIC", "1")])
        .status();
    if status.is_ok_and(|status| status.success()) { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
