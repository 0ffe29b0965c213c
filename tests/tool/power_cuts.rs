//! `cargo power-cuts`: cuts the power of a virtual machine that runs one node.

use std::process::ExitCode;

use tests::power_cuts::{Options, run};

use crate::flags::{Flags, own_programs};

const USAGE: &str = "\
Run one node under Debian's kernel in QEMU, on ext4 and XFS, and cut its power during appends, checkpoints,
erasure and recovery. The disk drops any subset of its unflushed writes. As a control, a disk that ignores
flushes must lose messages.

  cargo power-cuts [--cuts N] [--seed S] [--allocated | --node PATH]

  --cuts N      the number of cuts, half of them on each file system; default 30
  --seed S      repeat the choices of an earlier run; the timing varies
  --allocated   cut while the log appends to allocated segments, as it does in a burst
  --node PATH   test this `node` program, such as target/release/node, instead of the test build

It needs Debian on x86-64 with: apt-get install qemu-system-x86 busybox-static kmod xfsprogs";

pub(crate) fn main() -> ExitCode {
    let Ok(options) = parse().inspect_err(|problem| eprintln!("power-cuts: {problem}\n\n{USAGE}"))
    else {
        return ExitCode::from(2);
    };
    let mode = if options.is_allocated { " --allocated" } else { "" };
    println!("cargo power-cuts --cuts {} --seed {}{mode}", options.cuts, options.seed);
    tokio::runtime::Runtime::new().expect("threads can be started").block_on(run(options));
    ExitCode::SUCCESS
}

fn parse() -> Result<Options, String> {
    let flags = Flags::parse(&["--cuts", "--seed", "--allocated", "--node"])?;
    if flags.has("--allocated") && flags.has("--node") {
        return Err("--allocated needs the test build of the node".to_owned());
    }
    Ok(Options {
        programs: flags.program("--node")?.unwrap_or_else(own_programs),
        cuts: flags.number("--cuts", 2..=200)?.unwrap_or(30),
        is_allocated: flags.has("--allocated"),
        seed: flags.seed()?,
        progress: |line| println!("{line}"),
    })
}
