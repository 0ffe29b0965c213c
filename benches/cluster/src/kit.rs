//! Code that several benchmarks share.

pub(crate) mod build;
pub(crate) mod endpoint;
pub(crate) mod etcd;
pub(crate) mod large_node;
pub(crate) mod load_client;
pub(crate) mod parts;
pub(crate) mod process;
pub(crate) mod server;
pub(crate) mod socket_baseline;
pub(crate) mod synthetic_chat;
pub(crate) mod synthetic_log;
pub(crate) mod wide_team;
pub(crate) mod zipf_text;
