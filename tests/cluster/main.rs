//! Features and procedures on real processes: `cargo test-cluster`. Those that need `/proc` or loopback
//! addresses beyond 127.0.0.1 are compiled only on Linux.
//!
//! - `access_tokens`: renewals stay out of the log, and end with their session
//! - `asset_headers`: HTTP headers, `ETag`s, and identical content on every node
//! - `backup`: scheduled, incremental, streamed and damaged backups
//! - `bots`: incoming webhooks survive a restore, API tokens do not, and no secret is written out
//! - `certificates`: renewed certificates load without a restart, and invalid ones are ignored
//! - `chatctl`: every command of the command-line client
//! - `checkpoint_bugs`: checkpoints and backups that do not load are reported, and cost no data
//! - `collapsed_threads`: threads, mentions and team setup across an upgrade, a failover, a restart and a restore
//! - `conversations`: titles, groups, thread ids and excluded words in `chatctl`
//! - `corruption`: corruption on up to f nodes is repaired from the peers
//! - `cut_off`: a node without contact to the leader passes its clients on, and names the cause
//! - `demo`: `node demo` passes, detects faults and cleans up
//! - `dev`: the commands that `node dev` prints work through the loss of two nodes
//! - `diagnostics`: diagnostics for a lost quorum and for connection errors
//! - `disk_copies`: cloned and rolled-back data directories lose nothing
//! - `fencing`: fence commands take turns, are killed as a group, and are tested by a drill
//! - `files`: attachments in uploads, backups, checkpoints and erasure
//! - `findings`: one node's problems show in the status, the metrics and `chatctl` on the others
//! - `fold_bugs`: a fatal entry, an invalid checkpoint or an unreadable message costs nothing else
//! - `forks`: a restored disk or a faulty fence forks the history; the two histories are never mixed
//! - `import_api`: imports and claim links across a failover, a demotion, a restore and a recovery
//! - `invalid_input`: invalid input is rejected with a clear message and loses nothing
//! - `joining`: `setup`, `invite` and `join` build, repair and restore a cluster, also through kills and from a bucket
//! - `keys`: a leaked CA or seal key is replaced; a restore names the access that it brings back
//! - `level_hold`: a held feature level keeps an upgrade reversible
//! - `lost_disk`: the status names the right command when a voter returns with an empty directory
//! - `membership`: adding, removing and replacing nodes, and leadership transfer, under load
//! - `moves`: nodes get new addresses, and keep their data and sessions
//! - `metrics`: every node's metrics stay valid through an election
//! - `orphan_processes`: processes started by a test exit with it
//! - `piped_sends`: a long pipe arrives exactly once and in order while the leader is killed
//! - `purged_logs`: state transfer to lagging or empty nodes, and archive repair
//! - `reads`: read-your-writes on any node, and stale reads without a quorum
//! - `recover`: a new cluster from one node's disk after the others are permanently lost
//! - `registration`: a new team requires invites, and every invite token works as an argument
//! - `rescue`: a locked-out owner gets back in with a link from a member's host
//! - `revocation`: channel deletion and link revocation across an upgrade, a failover and a restore
//! - `scheduled`: user groups, announcements and scheduled messages, through a failover and a restore
//! - `settings`: cluster settings are shown, validated and restored; `min_copies 2` keeps three voters
//! - `sign_in_secrets`: second factors, single sign-on and push through `chatctl`; no secret is written out
//! - `signals`: graceful shutdown on SIGTERM, and reload on SIGHUP
//! - `slow_clients`: `chatctl` works over a distant or narrow link
//! - `slow_links`: load and failures with delay and loss between the nodes
//! - `startup`: a fresh single node serves at once, and warns if its system is not Linux
//! - `team`: invites, roles and suspensions during upgrades and failures
//! - `terminal_chat`: `chatctl chat` in a pseudo-terminal sends each line once, also through a failover
//! - `upgrade`: a rolling upgrade
//! - `uploads`: `chatctl` uploads exactly what it reads
//! - `wal_tools`: `node wal inspect`, `verify` and `repair`

mod access_tokens;
mod admin_requests;
mod all_or_nothing;
mod asset_headers;
mod backup;
mod bots;
mod certificates;
mod chatctl;
mod checkpoint_bugs;
mod collapsed_threads;
mod conversations;
mod corruption;
#[cfg(target_os = "linux")]
mod cut_off;
mod demo;
mod dev;
mod diagnostics;
mod disk_copies;
mod disputes;
mod fencing;
mod files;
mod findings;
mod fold_bugs;
mod forks;
mod import_api;
mod invalid_input;
mod joining;
mod keys;
mod large_deletions;
mod level_hold;
mod link_previews;
mod lost_disk;
mod membership;
mod metrics;
mod moves;
#[cfg(target_os = "linux")]
mod orphan_processes;
mod piped_sends;
mod presence;
mod prompts;
mod purged_logs;
mod reads;
mod reboots;
mod recover;
mod registration;
#[cfg(target_os = "linux")]
mod rescue;
mod revocation;
mod scheduled;
mod secret_search;
mod settings;
mod sign_in_secrets;
mod signals;
mod slow_clients;
mod slow_links;
mod sso;
mod startup;
mod team;
mod terminal_chat;
mod undo;
mod upgrade;
#[cfg(target_os = "linux")]
mod uploads;
mod wal_tools;

use tests::cluster::Programs;

/// The binaries built with these tests.
const PROGRAMS: Programs = Programs { node: env!("CARGO_BIN_EXE_test_tool") };
