//! Built-in limits and default timeouts of the client API. Limits set in `node.toml` are in `config::limits`;
//! limits on names, message bodies and page sizes are in `chat::limits`.

use std::time::Duration;

/// Maximum concurrent connections to the dedicated metrics listener.
pub const METRICS_CONNECTIONS_MAX: u64 = 16;
/// Connections that the kernel queues until the node accepts them: the clients of a failed node arrive all at once.
/// Linux caps it at `net.core.somaxconn`.
pub const LISTEN_BACKLOG: i32 = 8_192;
/// Connections accepted before all other ready tasks get a turn. Their TLS handshakes take about 2 ms together.
pub const ACCEPTS_PER_TURN: usize = 8;
/// Connections of one account that do not count against `limits.connections_per_address`.
pub const EXEMPT_CONNECTIONS_PER_ACCOUNT: usize = 32;
/// Minimum cost of a request against the in-flight byte limit.
pub const REQUEST_BYTES_MIN: usize = 4 * 1024;
/// Bytes beyond `limits.body_bytes` that are read and discarded, so that a client that writes its whole body before
/// reading still receives the error.
pub const OVERSIZE_READ_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Maximum number of `X-Forwarded-For` entries that are read, from the right.
pub const FORWARDED_HOPS_MAX: usize = 16;
/// Maximum concurrent streams per HTTP/2 connection.
pub const HTTP2_STREAMS_MAX: u32 = 256;

/// Time allowed for a request's headers, and for an idle connection's next request. Overridden by `timing.head_ms`.
pub const HEADER_READ_TIMEOUT: Duration = Duration::from_secs(30);
/// A client has this long to send a request's body. Overridden by `timing.body_ms`.
pub const BODY_READ_TIMEOUT: Duration = Duration::from_secs(10);
/// A client has this long for its TLS handshake. Overridden by `timing.handshake_ms`.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// Request deadline. Expiry returns 503 if the request had no effect and 504 if the outcome is unknown. Overridden
/// by `timing.request_ms`.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Time allowed at shutdown for in-flight requests to finish. Overridden by `timing.drain_ms`.
pub const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum number of backup chunks, about 256 KiB each, queued for the client.
pub const BACKUP_CHUNKS_MAX: usize = 4;
/// Maximum number of export chunks, about 128 KiB each, queued for the client.
pub const EXPORT_CHUNKS_MAX: usize = 4;
/// A backup or an export is aborted if the client reads nothing for this long. The reader of a pipe may wait for a
/// passphrase, or retry an upload.
pub const STREAM_STALL_TIMEOUT: Duration = Duration::from_mins(10);

/// Read buffer size per WebSocket. It is small because client frames are small and the buffer is zeroed for every
/// read.
pub const READ_BUFFER_BYTES: usize = 1024;
/// Bytes of frames batched into one WebSocket write.
pub const WRITE_BUFFER_BYTES: usize = 64 * 1024;
/// Maximum events batched into one WebSocket write.
pub const FRAMES_PER_WRITE_MAX: usize = 128;
/// Maximum `request` frames in flight on one WebSocket. At this limit, the node reads no further frames.
pub const SOCKET_REQUESTS_MAX: usize = 32;
/// Maximum size of the body in a `response` frame. A larger one would delay the events behind it.
pub const SOCKET_RESPONSE_BYTES_MAX: usize = 256 * 1024;
/// Minimum interval between cluster status frames.
pub const CLUSTER_FRAME_INTERVAL: Duration = Duration::from_millis(500);
/// Time allowed for a WebSocket client to authenticate. Overridden by `timing.hello_ms`.
pub const HELLO_TIMEOUT: Duration = Duration::from_secs(5);
/// Interval between WebSocket pings.
pub const PING_INTERVAL: Duration = Duration::from_secs(5);
/// A node on which more sockets than this have requested the cluster status is crowded.
pub const UNCROWDED_BROWSERS_MAX: usize = 256;
/// A crowded node pings those sockets this many times less often.
pub const CROWDED_PING_FACTOR: u32 = 2;
/// The same for sockets that have sent `quiet`. Proxies commonly close a connection after 60 s of silence.
pub const QUIET_PING_FACTOR: u32 = 6;
/// A WebSocket client that sends nothing for this long is disconnected.
pub const IDLE_TIMEOUT: Duration = Duration::from_secs(20);
/// Deadline for one WebSocket write. A client that misses it is disconnected as too slow.
pub const FRAME_WRITE_TIMEOUT: Duration = Duration::from_secs(10);
