//! Arguments of `chatctl bench`.

use std::{path::PathBuf, time::Duration};

use clap::{Args, Subcommand};

use super::parse::duration;
use crate::Target;

#[derive(Debug, Subcommand)]
pub(crate) enum BenchCommand {
    /// Send messages as fast as possible and report throughput and latency
    #[command(after_help = SEND_HELP)]
    Send(BenchArgs),
}

#[derive(Args, Debug)]
pub(crate) struct BenchArgs {
    /// Number of concurrent connections
    #[arg(long, value_name = "N", default_value = "4",
        value_parser = clap::value_parser!(u32).range(1..=1024))]
    pub(crate) clients: u32,
    /// Unacknowledged messages per connection
    #[arg(long, value_name = "N", default_value = "16",
        value_parser = clap::value_parser!(u32).range(1..=1024))]
    pub(crate) inflight: u32,
    /// Message size in bytes
    #[arg(long, value_name = "BYTES", default_value = "100",
        value_parser = clap::value_parser!(u32).range(1..=16384))]
    pub(crate) size: u32,
    /// Duration of the run
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = duration)]
    pub(crate) duration: Duration,
    /// @user or '#channel'; the channel is created and joined if necessary
    #[arg(long, value_name = "TO", default_value = "#bench")]
    pub(crate) to: Target,
    /// Record every request and response in this file, for a consistency checker
    #[arg(long, value_name = "FILE")]
    pub(crate) history: Option<PathBuf>,
}

const SEND_HELP: &str = "\
Example:
 chatctl bench send
 chatctl bench send --clients 16 --inflight 64 --size 100 --duration 30s
 chatctl bench send --to '#load' --history load.jsonl -o json

Each client opens its own WebSocket and receives the messages of all clients. Connections are spread
over the nodes. Latency is measured from send to acknowledgement. Ctrl-C ends the run early.

The history file has one JSON object per line, in chronological order:
 {\"type\":\"invoke\",\"client\":0,\"request_id\":UUID,\"time_us\":T,\"conversation\":\"#bench\",\"size\":100}
 {\"type\":\"ok\",   ..., \"id\":\"4711\",\"seq\":42}   acknowledged: in the log exactly once
 {\"type\":\"fail\", ..., \"code\":\"busy\"}          rejected: not in the log
 {\"type\":\"info\", ..., \"reason\":\"...\"}         unknown: in the log at most once
T is this machine's Unix time in microseconds. Each message starts with its request id, truncated
to --size.

Exit codes: 0 every message was acknowledged, 1 some were rejected, 5 some have an unknown outcome,
3 no node was reachable.";
