//! Runs real nodes, clients and browsers for tests and benchmarks. It contains no server code, so it can run any build.

pub mod api;
pub mod backups;
pub mod browser;
pub mod cluster;
pub mod corruption;
pub mod delivery;
pub mod failover;
pub mod kill_on_exit;
pub mod mailpit;
pub mod nginx;
pub mod operator_cli;
pub mod prerequisites;
pub mod relay;
pub mod s3;
pub mod small_disk;
pub mod strace;
pub mod uploader;
pub mod wan;
pub mod workload;
