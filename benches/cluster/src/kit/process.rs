//! A benchmark's open file limit, and the CPU time of processes.

use std::{fs, time::Duration};

use anyhow::{Context as _, Result};
use rustix::process::{Resource, getrlimit, setrlimit};

/// The length of a clock tick in `/proc/PID/stat`.
const CPU_TICK: Duration = Duration::from_millis(10);

/// Raises the soft limit on open files to `needed`, up to the hard limit. Returns the part of `needed` that is allowed.
///
/// # Errors
/// The limit cannot be set.
pub(crate) fn allow_files(needed: u64) -> Result<u64> {
    let mut limit = getrlimit(Resource::Nofile);
    if limit.current.is_none_or(|current| current >= needed) {
        return Ok(needed);
    }
    let allowed = limit.maximum.map_or(needed, |maximum| maximum.min(needed));
    limit.current = Some(allowed);
    setrlimit(Resource::Nofile, limit)?;
    Ok(allowed)
}

/// Returns the user and system time that a process has used. A process that has exited keeps it until it is reaped.
///
/// # Errors
/// The process does not exist.
pub(crate) fn cpu_time(pid: u32) -> Result<Duration> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    let (_, fields) = stat.rsplit_once(") ").context("a process has a name")?;
    // User and system time are fields 14 and 15 of the whole line.
    let ticks = fields.split(' ').skip(11).take(2).map(str::parse::<u32>);
    Ok(CPU_TICK * ticks.sum::<Result<u32, _>>()?)
}
