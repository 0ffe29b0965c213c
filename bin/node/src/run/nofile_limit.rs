//! Raises the open file limit (`RLIMIT_NOFILE`), since every client connection needs a descriptor. The soft limit
//! is often 1,024.

use engine::config::Limits;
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
}

/// Lowers the connection limits to what the open file limit allows, so that clients cannot take the log's descriptors.
pub(super) fn fit(limits: Limits) -> Limits {
    let Some(files) = getrlimit(Resource::Nofile).current else { return limits };
    let fitted = fitted(limits, files);
    if fitted != limits {
        tracing::warn!(
            files,
            connections = fitted.connections,
            websockets = fitted.websockets,
            "the system allows fewer open files than limits.connections needs, so the limits are lowered: raise \
             LimitNOFILE or `ulimit -Hn`"
        );
    }
    fitted
}

/// Keeps a quarter of the connections for ordinary requests, and half of them for other addresses.
fn fitted(limits: Limits, files: u64) -> Limits {
    let connections = files.saturating_sub(OTHER_FILES).max(files / 2);
    if connections >= limits.connections {
        return limits;
    }
    Limits {
        connections,
        connections_per_address: limits.connections_per_address.min(connections / 2),
        websockets: limits.websockets.min(connections / 4 * 3),
        ..limits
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
    fn the_connection_limits_fit_the_open_file_limit() {
        for (files, expected) in [
            (32_768 + OTHER_FILES, [32_768, 16_384, 2_048]),
            (32_767 + OTHER_FILES, [32_767, 16_384, 2_048]),
            (4_096, [3_584, 2_688, 1_792]),
            (256, [128, 96, 64]),
        ] {
            let limits = fitted(Limits::DEFAULT, files);
            let actual = [limits.connections, limits.websockets, limits.connections_per_address];
            assert_eq!(actual, expected, "{files}");
        }
    }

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
