//! Real processes: what a user was promised, while nodes are killed.
//!
//! - `crashes`: kill -9 of the leader, a follower, every pair of five, all; nothing lost or doubled
//! - `damage`: bits that rot in the files of up to f nodes are repaired from the others
//! - `stream`: a long pipe through a kill of the leader arrives exactly once, in order
//! - `reads`: a session reads its writes anywhere; a node alone says how old its answers are
//! - `refusals`: wrong input is refused with a clear message and nothing is lost
//! - `stopping`: SIGTERM hands over and drains
//! - `backup`: a backup taken under load becomes a cluster of another size, with everything in it
//! - `budget`: a message costs the nodes so much work and no more
//! - `certificates`: renewed ones are used without a restart, and bad ones change nothing
//! - `clocks`: clocks that leap, or are all wrong at the first start, cost nobody a message
//! - `chatctl`: the command line client walks through all of its commands
//! - `copies`: data directories are copied, started twice and put back, and nothing is lost
//! - `dev`: the text of `node dev` leads through the loss of two nodes
//! - `failed_disk`: a write or sync that fails ends its node in words, and costs nobody a message
//! - `failover`: what clients wait for when nodes are killed or stopped
//! - `fencing`: fence commands take turns, are killed as a group, and are tested by a drill
//! - `clock_gaps`: a clock that jumps by months deletes nothing until it is confirmed
//! - `lost_disk`: status names the command that works when a voter returns with an empty directory
//! - `settings`: cluster settings are shown, validated and restored; `min_copies 2` keeps three voters
//! - `files`: files come whole, go with backups and checkpoints, and are erased
//! - `forks`: a restored disk or a lying fence forks the history; the two histories are never mixed
//! - `full_disk`: no room refuses writes alone, and is got over without a hand
//! - `gateway`: a tiny protocol of its own does without HTTP
//! - `history`: nodes that were away for long, or lost their disks, take a checkpoint; what rots behind the
//!   log is mended
//! - `membership`: machines join, leave and return without their disks, and leadership moves, while
//!   clients write
//! - `metrics`: the metrics of every node are sound through an election
//! - `operator`: who is missing, and what keeps a client from a node, is named
//! - `orphans`: what a test starts ends with it
//! - `recover`: a new cluster begins with the disk of one node, when the others are gone for good
//! - `released`: what the first release wrote is opened whole, read, and gone on with
//! - `survivors`: two of three are lost and the last one goes on; who kills the wrong one is told whom to start
//! - `team`: people are invited, promoted and suspended while machines are upgraded and die
//! - `upgrade`: one node after the other starts again with the next build
//! - `uploads`: files go up and down with curl, `tus-js-client` and `chatctl`, also behind nginx
//! - `wal_tools`: a log is shown, checked and mended once its node has stopped
//! - `namespaces`: five hosts of their own, partitioned and healed

#![expect(clippy::unwrap_used, reason = "a test fails loudly")]

mod access;
mod api_guide;
mod backup;
mod budget;
mod certificates;
mod chatctl;
mod cli;
mod clock_gaps;
mod clocks;
mod copies;
mod crashes;
mod damage;
mod dev;
mod failed_disk;
mod failover;
mod fencing;
mod files;
mod forks;
mod full_disk;
mod gateway;
mod history;
mod lost_disk;
mod membership;
mod metrics;
mod namespaces;
mod operator;
mod orphans;
mod reads;
mod recover;
mod refusals;
mod released;
mod settings;
mod stopping;
mod stream;
mod survivors;
mod team;
mod upgrade;
mod uploads;
mod wal_tools;

use std::{path::Path, process::Command};

use tests::cluster::{Cluster, PASSWORD, Programs};

/// The programs, built together with these tests.
const PROGRAMS: Programs = Programs { node: env!("CARGO_BIN_EXE_victim") };
/// The command line client.
const CHATCTL: &str = env!("CARGO_BIN_EXE_talker");

/// The program of somebody at home there, who knows these nodes.
fn chatctl_of(home: &Path, cluster: &Cluster, ids: &[u64]) -> Command {
    let mut command = Command::new(CHATCTL);
    command.env_clear().env("HOME", home).env("TZ", "UTC").env("HOLDFAST_PASSWORD", PASSWORD);
    command.arg("--ca").arg(cluster.ca());
    command.args(ids.iter().flat_map(|id| ["--endpoint", cluster.url(*id)]));
    command
}
