//! Checks that no fresh seed violates an invariant, and that together they cover every expected event.

use tests::sim::{Batch, Fault, Options};

/// Number of fresh seeds.
const SEEDS: u64 = 1_000;

/// Coverage counters that at least one seed must hit.
const REQUIRED_COUNTERS: &[&str] = &[
    "a leader that received nothing was replaced",
    "an isolated leader was replaced",
    "a leader with a stalled disk was replaced",
    "a leader partitioned from a follower continued",
    "a failure that the status named was tolerated",
    // Elections.
    "a new leader",
    "a leader without a quorum stepped down",
    "a leadership transfer was accepted",
    "figure 8: an old entry on a majority is overwritten",
    "an old entry on a majority waited for an entry of the leader's term",
    "a vote was refused because of possibly lost entries",
    "a split vote",
    "the timing changed",
    // The log.
    "a suffix was truncated",
    "a follower reported a log conflict",
    "a crash lost unsynced writes",
    "a leader fetched old entries",
    // The node's steps.
    "a node handled several inputs at once",
    "a request waited for the previous round",
    "the log's queue overflowed",
    // Clients.
    "a request took effect",
    "a retry was answered by the first outcome",
    "a write was forwarded",
    "writes were forwarded in a batch",
    "a write was rejected",
    "a write was rejected for lack of space",
    "a write had an unknown outcome",
    "a read was confirmed",
    "a follower served a read",
    "a leader was deposed while reads waited for it",
    "a forwarded write was answered under another leader",
    "an operation was abandoned",
    "a response was lost",
    "out_of_order",
    "a message was edited",
    "a message was deleted for everyone",
    "a message was deleted for one user",
    "an account was deleted",
    "a channel was deleted",
    "account_deleted",
    "message_deleted",
    "an upload was started",
    "an upload chunk arrived",
    "a message had an attachment",
    "an upload was abandoned",
    "an attachment was deleted with its message",
    "a generated command was accepted",
    // Push notifications.
    "a push arrived",
    "a push failed",
    "a push was repeated",
    "a push found its subscription gone",
    // Scheduled messages.
    "a scheduled message was on time",
    "a scheduled reminder repeated",
    // Wrong clocks.
    "every clock was set wrong",
    "the uptime ended something under wrong clocks",
    "a date ended something under wrong clocks",
    // The other duties.
    "a message expired",
    "one of the last voters restarted with a newly slow clock",
    "an undo period ended",
    "a guest's access ended",
    "a mail arrived",
    "a mail failed",
    "a mail was refused",
    "a mail was repeated",
    "a webhook arrived",
    "a webhook failed",
    "a webhook was repeated",
    "a recheck failed",
    "a recheck rotated a token",
    "a rotated token was lost with its response",
    "a recheck ended the access of somebody who had left",
    // Imports.
    "an import step was repeated",
    "an import step came too early",
    "an import finished",
    // Network and disks.
    "messages lost, duplicated or reordered",
    "a failed disk ended a process",
    "a disk was low on space",
    "a disk was full",
    "a disk had free space again",
    "a full disk ended a process",
    // Operators.
    "a configuration change was committed",
    "a configuration change had an unknown outcome",
    "a configuration was undone",
    "a learner was promoted",
    "a voter was removed",
    "every founder was replaced",
    "a node was admitted by a guest",
    "a node needed the checkpoint of a guest",
    // Shrinking to a sole voter, and growing back.
    "a majority removed an unresponsive voter",
    "a majority became a pair",
    "a pair was armed",
    "a pair was fenced",
    "the leader of a pair became sole voter",
    "the survivor of an armed pair became sole voter",
    "one of a fenced pair became sole voter",
    "a node with a stalled disk waived its solo right",
    "one of a pair removed a peer with a stalled disk",
    "a lock proved that a node is down",
    "a start waited for its lock",
    "a fence command proved that a node is down",
    "a fence command powered a node off",
    "a fence result arrived too late",
    "a removed voter rejoined as a learner",
    "a sole voter added a peer, armed",
    "a sole voter added a peer, fenced",
    "an armed pair was disarmed",
    "a fenced pair became a plain one",
    "a pair became a majority",
    "a stopping node was removed from the voters",
    "a stopping sole voter added a successor",
    "one of a pair was corrupted",
    "a sole voter started with a damaged log",
    // Builds.
    "the feature level was raised",
    "the feature level was raised among mixed builds",
    "a build that was too old stopped",
    // Damage.
    "a lost entry was repaired",
    "a damaged node was fully repaired",
    "a damaged log could not be opened",
    "a disk was corrupted under a running node",
    "a running node detected corruption",
    "the scrub found damage",
    "a torn tail was truncated",
    "a crash left garbage",
    "a sole voter refused a garbled log that had lost nothing",
    "a node with crash garbage was fully repaired",
    "a tail that no voter could read was discarded",
    "a log tail was in doubt",
    "a log tail in doubt was resolved",
    // Time.
    "one of the last voters restarted with a stored clock offset",
    "an idle cluster stopped writing",
    // Forks.
    "a disk was restored from a snapshot",
    "a fence command lied",
    "a checkpoint was transferred in the fork scenario",
    "a forked node stopped",
    "a restored disk waited for its peers",
    "an operator ended the wait for peers",
    "a database was reopened",
    "a chat was replayed",
    "a chat's checkpoint was disputed",
    "a flipped chat was rebuilt",
    "a checkpoint was replayed",
    "a checkpoint was disputed",
    "a state was rebuilt",
    "a database was rebuilt",
    "a faulty build was corrected",
    "a node stopped because of its hash",
    "a cluster has healed its states",
    "the power failed under a database",
    "a command of a batch succeeded",
    "a command of a batch found a full disk",
    "a command shared its entry",
    "the start of a fork was found exactly",
    "a node kept serving despite a fork",
    // An `App`.
    "a call ended as stopped",
    "a call found a full disk",
    "a call found its session expired",
    "a call timed out as not applied",
    "a call took effect",
    "a call took effect after its caller had gone",
    "a call took effect in a shared entry",
    "a call waited for its session or its window",
    "a call was answered",
    "a call was answered after an unknown attempt",
    "a call was answered after an upgrade",
    "a call was answered after its node had reopened",
    "a call was dropped between its attempts",
    "a call was dropped during an attempt",
    "a call was refused",
    "a clock was set wrong under an app",
    "a command of version 2 took effect",
    "a command was taken back because of its reply",
    "a dead program's reply was kept until its session expired",
    "a disk error stopped an app",
    "a full table refused a key",
    "a late copy of a call was ignored",
    "a new disk joined an app",
    "a removed node of an app was added again",
    "a repeated key got its reply",
    "a retry got its stored refusal",
    "a retry got its stored reply",
    "a reused key was refused",
    "a session was opened",
    "a stop left a call unknown",
    "a timeout left a call unknown",
    "an app had lost its checkpoints",
    "an app reopened after a state transfer",
    "an app was read",
    "an app went back to its old version",
    "an entry of an app was repaired",
    "an expired key took effect again",
    "an expired session left a call unknown",
    "an idle handle released its replies",
    "the scrub found damage under an app",
    // History.
    "a checkpoint was written",
    "a node started from a checkpoint",
    "a checkpoint waited for the log",
    "a checkpoint was skipped",
    "a checkpoint failed its check",
    "a checkpoint was retried after a full disk",
    "a node without a checkpoint was resynchronized",
    "a log was purged",
    "history files of the old layout were being split",
    "a checkpoint was fetched from peers",
    "disks were searched for deleted data",
    "an archive was corrupted",
    "a corrupt part of an archive was repaired",
    "a route became longer",
    "a route became shorter",
];

/// Faults that are properties of the fault mix, and so have no counter of their own.
const NOT_DRAWN: &[Fault] = &[Fault::Garbage, Fault::Network];

/// The seeds include disk corruption. They check that a node with unreadable entries never votes for a candidate
/// that lacks them, so that no committed entry is lost (traps 13 and 14).
#[test]
fn fresh_seeds_violate_no_invariant_and_hit_every_counter() {
    let totals = Batch::new(0..SEEDS, Options::default()).run();
    let reports: Vec<String> = totals.violations.iter().map(ToString::to_string).collect();
    assert!(reports.is_empty(), "{}", reports.join("\n\n"));
    // Each seed has already passed its own minimum-activity check, so these totals are only a sanity check.
    assert_eq!(totals.seeds, SEEDS);
    assert!(totals.virtual_us >= SEEDS * 30_000_000);
    assert!(totals.faults >= SEEDS * 20);
    assert!(totals.operations >= SEEDS * 200);
    let count = |what| totals.counters.get(what).copied().unwrap_or(0);
    assert!(
        100 * count("a failover on slow links took more than two terms")
            < count("a failover on slow links")
    );
    let drawn = Fault::ALL.into_iter().filter(|fault| !NOT_DRAWN.contains(fault));
    let drawn: Vec<&str> = drawn.map(Fault::name).collect();
    for what in REQUIRED_COUNTERS.iter().chain(&drawn) {
        assert!(totals.counters.get(what).is_some_and(|&times| times > 0), "never: {what}");
    }
}
