//! Mutation tests of liveness. Each restores a rule that works only on a fast network, and the simulator's scenario of
//! slow links or a scripted test must notice.

use super::mutant::{
    By::{Scenario, Seeds},
    Mutant,
};

pub(super) const MUTANTS: &[Mutant] = &[
    Mutant {
        trap: None,
        name: "resend-on-live-stream",
        removed: "the empty append that checks for a dropped one, in favour of sending everything again",
        caught: Seeds(20),
        changes: &[(
            "replication",
            "Some(previous) => «self.emit_append(to, previous, Vec::new(), effects)»,",
            "progress.restart()",
        )],
    },
    Mutant {
        trap: None,
        name: "slow-counts-as-dead",
        removed: "the difference between a voter that lags and one that has failed",
        caught: Seeds(100),
        changes: &[
            ("replication", "if «is_healthy» { NO_PROGRESS_MAX }", "false"),
            (
                "replication",
                "(self.advanced_at, self.stuck_since) = «(now, None)»;",
                "(now, self.stuck_since.filter(|_| self.inflight.len() > 1))",
            ),
        ],
    },
    Mutant {
        trap: None,
        name: "backlog-counts-as-stuck",
        removed: "the time that a new leader's appends wait for its forwarded proposals",
        caught: Scenario("a_voter_stays_while_old_forwards_delay_its_appends"),
        changes: &[("replication", "self.core.on_backlog_delivered(from.node);", "")],
    },
    Mutant {
        trap: None,
        name: "fixed-election-timeout",
        removed: "the time that timeouts allow for queues and retransmissions",
        caught: Seeds(300),
        changes: &[(
            "election",
            "let needed = «scaled.max(latency.slack().plus(Micros(least.0 / 2)))»;",
            "scaled",
        )],
    },
    Mutant {
        trap: None,
        name: "campaigns-collide",
        removed: "the spacing of campaigns by the round-trip time, and yielding to another candidate",
        caught: Seeds(100),
        changes: &[
            ("election", "let rtt = «latency.base_rtt.min(MEASUREMENT_MAX)»;", "Micros(0)"),
            ("election", "self.yield_to(now, request);", ""),
        ],
    },
    Mutant {
        trap: None,
        name: "distance-never-rises",
        removed: "the measurement of a longer route",
        caught: Seeds(20),
        changes: &[("replication", "link.base_rtt.open_window(now);", "")],
    },
];
