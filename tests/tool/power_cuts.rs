//! `cargo power-cuts`: cuts the power of a virtual machine that runs one node.

use std::process::ExitCode;

use tests::{
    cluster::Programs,
    power_cuts::{Options, run},
};

use crate::{
    flags::{Seed, between},
    product::{other_programs, own_programs},
};

/// Cut the power of a virtual machine that runs one node
///
/// The node runs under Debian's kernel in QEMU, on ext4 and XFS, and loses its power during appends, checkpoints,
/// erasure and recovery. The disk drops any subset of its unflushed writes. As a control, a disk that ignores flushes
/// must lose messages.
///
/// It needs Debian on x86-64 with: apt-get install qemu-system-x86 busybox-static kmod xfsprogs
#[derive(clap::Args, Debug)]
pub(crate) struct Args {
    /// The number of cuts, half of them on each file system
    #[arg(long, value_parser = between::<u64>(2, 200), default_value_t = 30)]
    cuts: u64,
    #[command(flatten)]
    seed: Seed,
    /// Cut while the log appends to allocated segments, as it does in a burst
    #[arg(long, conflicts_with = "node")]
    allocated: bool,
    /// Test this `node` program, such as target/release/node, instead of the test build
    #[arg(long, value_name = "PATH", value_parser = other_programs)]
    node: Option<Programs>,
}

pub(crate) fn main(args: &Args) -> ExitCode {
    let options = Options {
        programs: args.node.unwrap_or_else(own_programs),
        cuts: args.cuts,
        is_allocated: args.allocated,
        seed: args.seed.or_fresh(),
        progress: |line| println!("{line}"),
    };
    let mode = if options.is_allocated { " --allocated" } else { "" };
    println!("cargo power-cuts --cuts {} --seed {}{mode}", options.cuts, options.seed);
    tokio::runtime::Runtime::new().expect("threads can be started").block_on(run(options));
    ExitCode::SUCCESS
}
