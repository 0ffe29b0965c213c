//! `cargo chaos --years N`: a cluster's lifetime, on real processes.

use std::{
    env, fs,
    process::{Command, ExitCode},
};

use tests::{
    cluster::Cluster,
    lifetime::{Options, run},
    prerequisites::require,
};

use crate::flags::{Flags, own_programs};

const CLOCK_VARIABLE: &str = "FAKETIME_TIMESTAMP_FILE";
const USAGE: &str = "\
Run a cluster through years of the manual's procedures, with kills in the middle of them, and check that
everything acknowledged is there unless it was rightly deleted. It needs libfaketime.

  cargo chaos --years N [--seed S] [--node PATH] [--old PATH | --unattended [--certificate-days D]]

  --years N     1 to 30; a year takes about three minutes
  --seed S      repeat the procedures of an earlier run; the timing varies
  --node PATH   test this `node` program, such as target/release/node, instead of the test build
  --old PATH    create the cluster with this older `node` program, and upgrade it
  --unattended  create the cluster with `setup` and `join`, and follow no procedure; a year takes a minute
  --certificate-days D
                a control: reissue the node certificates for D days, after which the run must fail";

pub(crate) fn main() -> ExitCode {
    let Ok(options) = parse().inspect_err(|problem| eprintln!("chaos: {problem}\n\n{USAGE}"))
    else {
        return ExitCode::from(2);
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

fn parse() -> Result<Options, String> {
    let flags = Flags::parse(&[
        "--years",
        "--seed",
        "--node",
        "--old",
        "--unattended",
        "--certificate-days",
    ])?;
    let is_unattended = flags.has("--unattended");
    if is_unattended && flags.has("--old") {
        return Err("--old and --unattended exclude each other".into());
    }
    if !is_unattended && flags.has("--certificate-days") {
        return Err("--certificate-days needs --unattended".into());
    }
    Ok(Options {
        is_unattended,
        certificate_days: flags.number("--certificate-days", 1..=36_500)?,
        programs: flags.program("--node")?.unwrap_or_else(own_programs),
        old: flags.program("--old")?,
        tool: own_programs(),
        years: flags.number("--years", 1..=30)?.ok_or("--years is missing")?,
        seed: flags.seed()?,
        progress: |line| println!("{line}"),
    })
}
