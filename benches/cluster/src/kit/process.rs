//! A benchmark's open file limit, and the CPU time of processes.

use std::time::Duration;

use anyhow::Result;
use nix::{
    sys::{
        resource::{UsageWho, getrusage},
        time::TimeValLike as _,
    },
    time::clock_getcpuclockid,
    unistd::Pid,
};
use rustix::process::{Resource, getrlimit, setrlimit};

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

/// Returns the CPU time that a process has used, in nanosecond resolution and including threads that have ended. A
/// process that has exited keeps it until it is reaped.
///
/// # Errors
/// The process does not exist.
pub(crate) fn cpu_time(pid: u32) -> Result<Duration> {
    Ok(clock_getcpuclockid(Pid::from_raw(pid.try_into()?))?.now()?.into())
}

/// Returns the CPU time of all child processes that have been reaped.
///
/// # Errors
/// The system does not report it.
pub(crate) fn children_cpu_time() -> Result<Duration> {
    let usage = getrusage(UsageWho::RUSAGE_CHILDREN)?;
    let micros = (usage.user_time() + usage.system_time()).num_microseconds();
    Ok(Duration::from_micros(micros.try_into()?))
}
