//! Raises the open file limit (`RLIMIT_NOFILE`), since every client connection needs a descriptor. The soft limit
//! is often 1,024.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Descriptors needed in addition to client connections: the log, sockets, requests to bots and the runtime.
const OTHER_FILES: u64 = 512;

/// Raises the soft limit to fit this many connections, up to the hard limit.
pub(super) fn raise(connections_max: u64) {
    let limit = getrlimit(Resource::Nofile);
    let Some(raised) = raised(limit, connections_max + OTHER_FILES) else { return };
    if let Err(error) = setrlimit(Resource::Nofile, raised) {
        tracing::warn!(%error, "cannot raise the open file limit");
    }
    if let Some(allowed) = raised.current.filter(|allowed| *allowed < connections_max + OTHER_FILES)
    {
        tracing::warn!(
            allowed,
            connections_max,
            "the system allows fewer open files than limits.connections needs: raise LimitNOFILE or \
             `ulimit -n`"
        );
    }
}

/// The limit to set, or `None` if the current one suffices.
fn raised(limit: Rlimit, target: u64) -> Option<Rlimit> {
    let current = limit.current.filter(|current| *current < target)?;
    let allowed = limit.maximum.map_or(target, |maximum| maximum.min(target)).max(current);
    Some(Rlimit { current: Some(allowed), ..limit })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_soft_limit_is_never_lowered_or_raised_above_the_hard_limit() {
        let limit = |current, maximum| Rlimit { current, maximum };
        for (before, target, after) in [
            (limit(None, None), 5_000, None),
            (limit(Some(5_000), Some(9_000)), 5_000, None),
            (limit(Some(1_024), Some(9_000)), 5_000, Some(limit(Some(5_000), Some(9_000)))),
            (limit(Some(1_024), None), 5_000, Some(limit(Some(5_000), None))),
            (limit(Some(1_024), Some(4_096)), 5_000, Some(limit(Some(4_096), Some(4_096)))),
            (limit(Some(1_024), Some(1_024)), 5_000, Some(limit(Some(1_024), Some(1_024)))),
        ] {
            assert_eq!(raised(before, target), after, "{before:?}");
        }
    }
}
