//! The `[limits]` section as one table: key, default, range and unit. `node.example.toml` describes what happens
//! when a limit is exceeded.

use serde::Deserialize;
use toml::Spanned;

use super::{ConfigError, NumericSetting, check::number, error::Source, setting};

/// Size of the longest message as JSON, with every byte escaped as `\u00XX`.
const TEXT_JSON_BYTES_MAX: u64 = 6 * 16_384 + 4_096;

const _: () = assert!(chat::limits::TEXT_BYTES_MAX == 16_384, "see TEXT_JSON_BYTES_MAX");

macro_rules! table {
    ($($(#[$doc:meta])+ $key:ident: $default:expr, $min:expr, $max:expr, $unit:literal;)+) => {
        /// `[limits]`
        #[derive(Clone, Copy, Debug, Eq, PartialEq)]
        pub struct Limits {
            $($(#[$doc])+ pub $key: u64,)+
        }

        #[derive(Debug, Default, Deserialize)]
        #[serde(deny_unknown_fields)]
        pub(super) struct RawLimits {
            $($key: Option<Spanned<u64>>,)+
        }

        /// Every setting of the section.
        pub(super) const TABLE: &[NumericSetting] = &[
            $(setting(concat!("limits.", stringify!($key)), $default, $min, $max, $unit),)+
        ];

        impl Limits {
            /// The default limits.
            pub const DEFAULT: Self = Self { $($key: $default,)+ };
        }

        impl Default for Limits {
            fn default() -> Self {
                Self::DEFAULT
            }
        }

        pub(super) fn check(source: &Source<'_>, raw: &RawLimits) -> Result<Limits, ConfigError> {
            Ok(Limits {
                $($key: number(
                    source,
                    concat!("limits.", stringify!($key)),
                    raw.$key.as_ref(),
                )?,)+
            })
        }
    };
}

table! {
    /// Client connections open at once.
    connections: 32_768, 1, 1_000_000, "connections";
    /// Client connections open at once from one address, except those of signed-in users.
    connections_per_address: 2_048, 1, 1_000_000, "connections";
    /// Headers of a request.
    headers: 64, 16, 1_024, "headers";
    /// Bytes of a request's line and headers.
    head_bytes: 32 << 10, 8 << 10, 1 << 20, "bytes";
    /// Bytes of a request's body.
    body_bytes: 128 << 10, TEXT_JSON_BYTES_MAX, 1 << 20, "bytes";
    /// Bytes of requests in flight.
    in_flight_bytes: 64 << 20, 1 << 20, 1 << 34, "bytes";
    /// Commands and reads that wait for the core.
    queued_requests: 4_096, 16, 65_536, "requests";
    /// Requests per second of one account on this node; 0 is no limit.
    requests_per_s: 20_000, 0, 1_000_000, "requests per second";
    /// Concurrent password hashes; each uses one CPU core and 19 MiB.
    password_hashes: 2, 1, 64, "hashes";
    /// Passwords that wait to be hashed.
    password_queue: 64, 0, 4_096, "hashes";
    /// Failed logins per minute for one username; 0 disables the limit.
    failed_logins_per_name: 10, 0, 10_000, "logins per minute";
    /// Failed logins per minute from one address; 0 disables the limit.
    failed_logins_per_address: 120, 0, 10_000, "logins per minute";
    /// WebSockets open at once.
    websockets: 16_384, 1, 1_000_000, "connections";
    /// Bytes of one WebSocket message from a client.
    frame_bytes: 128 << 10, TEXT_JSON_BYTES_MAX, 1 << 20, "bytes";
    /// Sends of one WebSocket that wait for their outcome.
    sends_in_flight: 1_024, 1, 65_536, "sends";
    /// Bytes that a WebSocket buffers for a slow client.
    websocket_buffer_bytes: 1 << 20, 256 << 10, 64 << 20, "bytes";
}

/// Converts a limit to `usize`, saturating.
pub fn size(bound: u64) -> usize {
    usize::try_from(bound).unwrap_or(usize::MAX)
}
