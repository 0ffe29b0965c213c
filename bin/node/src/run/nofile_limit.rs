//! Raises the open file limit (`RLIMIT_NOFILE`), since every client connection needs a descriptor. The soft limit
//! is often 1,024.

use std::iter;

use engine::config::Limits;
use rustix::{
    io::Errno,
    process::{Resource, Rlimit, getrlimit, setrlimit},
};

/// Descriptors needed in addition to client connections: the log, sockets, requests to bots and the runtime.
const OTHER_FILES: u64 = 512;
/// The fewest connections to which the default limit is lowered without a warning.
const AMPLE_CONNECTIONS: u64 = 4_096;
/// The fewest WebSockets that `limits.websockets` allows when it is not set.
const DEFAULT_WEBSOCKETS_MIN: u64 = 3_072;

/// Raises the soft limit to fit the connections, up to the hard limit. Logs it if that is not enough.
pub(super) fn raise(limits: Limits) {
    let set = |limit| setrlimit(Resource::Nofile, limit);
    raise_towards(getrlimit(Resource::Nofile), limits.connections + OTHER_FILES, set);
    let Limits { connections, websockets, .. } = fit(limits);
    if connections == limits.connections {
        return;
    }
    // The default is far more than most teams need, so it is no problem if the system allows somewhat less.
    if limits.connections == Limits::DEFAULT.connections && connections >= AMPLE_CONNECTIONS {
        tracing::info!(connections, websockets, "the open file limit lowers the connection limits");
    } else {
        tracing::warn!(
            connections,
            websockets,
            "the system allows fewer open files than limits.connections needs, so the limits are lowered: raise \
             LimitNOFILE or `ulimit -Hn`"
        );
    }
}

/// Lowers the connection limits to what the open file limit allows, so that clients cannot take the log's descriptors.
pub(super) fn fit(limits: Limits) -> Limits {
    fitted(limits, getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX))
}

/// Keeps a quarter of the connections for ordinary requests, and half of them for other addresses.
fn fitted(mut limits: Limits, files: u64) -> Limits {
    let connections = files.saturating_sub(OTHER_FILES).max(files / 2);
    if connections < limits.connections {
        limits.connections = connections;
        limits.connections_per_address = limits.connections_per_address.min(connections / 2);
        limits.websockets = limits.websockets.min(connections / 4 * 3);
    } else if limits.websockets == Limits::DEFAULT.websockets {
        // A configuration that lowers only `connections` keeps that quarter too.
        let websockets = (limits.connections / 4 * 3).max(DEFAULT_WEBSOCKETS_MIN);
        limits.websockets = limits.websockets.min(websockets);
    }
    limits
}

/// Halves the target until `set` accepts it. macOS refuses a limit above `kern.maxfilesperproc`, although its hard
/// limit is infinite.
fn raise_towards(limit: Rlimit, target: u64, mut set: impl FnMut(Rlimit) -> Result<(), Errno>) {
    let targets = iter::successors(Some(target), |it| (*it > 0).then_some(it / 2));
    for raised in targets.map_while(|target| raised(limit, target)) {
        match set(raised) {
            Ok(()) => break,
            Err(error) => tracing::debug!(%error, ?raised, "cannot raise the open file limit"),
        }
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
    fn the_default_number_of_websockets_follows_a_lower_connection_limit() {
        for (connections, websockets) in [(100, 3_072), (4_096, 3_072), (8_000, 6_000)] {
            let limits = fitted(Limits { connections, ..Limits::DEFAULT }, u64::MAX);
            assert_eq!([limits.connections, limits.websockets], [connections, websockets]);
        }
    }

    #[test]
    fn a_refused_limit_is_halved_until_it_is_accepted_or_no_gain() {
        for (accepted, expected) in
            [(10_240, &[32_000, 16_000, 8_000][..]), (0, &[32_000, 16_000, 8_000, 4_000])]
        {
            let mut attempts = Vec::new();
            raise_towards(Rlimit { current: Some(2_000), maximum: None }, 32_000, |limit| {
                attempts.extend(limit.current);
                if limit.current <= Some(accepted) { Ok(()) } else { Err(Errno::INVAL) }
            });
            assert_eq!(attempts, expected);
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
