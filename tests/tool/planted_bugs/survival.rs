//! Mutation tests of shrinking to a sole voter and growing back. Each replaces a rule by a naive one that lets the
//! history fork.

use super::mutant::{
    By::{Scenario, Seeds},
    Mutant,
};

pub(super) const MUTANTS: &[Mutant] = &[
    Mutant {
        trap: Some(21),
        name: "solo-after-timeout",
        removed: "the fence proof: the leader of a fenced pair treats a timeout as proof",
        caught: Seeds(300),
        changes: &[(
            "replication",
            "Mode::Fenced => { «self.solo_right().is_some() && self.solo.request.is_some_and(|request| request.is_down)» }",
            "is_gone",
        )],
    },
    Mutant {
        trap: Some(21),
        name: "paused-counts-as-fenced",
        removed: "the difference between a paused process and a dead one",
        caught: Seeds(300),
        changes: &[(
            "tests/simulator",
            "node.is_up() && node.identity() == Some(id)",
            "node.is_up() && node.identity() == Some(id) && node.paused_until <= self.queue.now()",
        )],
    },
    Mutant {
        trap: Some(21),
        name: "solo-right-never-expires",
        removed: "the expiry of the sole-voter right: any node with the entry has it",
        caught: Seeds(1_000),
        changes: &[(
            "replication",
            "let has_right = «self.solo.solo_right == at» && !self.solo.consent.is_given(at);",
            "true",
        )],
    },
    Mutant {
        trap: Some(21),
        name: "fence-proof-not-cancelled",
        removed: "ignoring the peer between the fence request and becoming sole voter",
        caught: Scenario("fenced_voter_hears_nothing_until_the_solo_configuration_is_durable"),
        changes: &[
            (
                "replication",
                "request.node == node && (request.is_down || request.by == Some(FenceMethod::Command))",
                "request.node == node && request.is_down && node.0 > u64::MAX - 1",
            ),
            ("replication", "«self.set_fence_request(None, effects);» true", ""),
        ],
    },
    Mutant {
        trap: Some(20),
        name: "solo-before-pair-commits",
        removed: "the commit of a pair before its leader becomes sole voter",
        caught: Seeds(300),
        changes: &[(
            "replication",
            "config.has_all_store_ids() && self.may_append_config()",
            "config.has_all_store_ids()",
        )],
    },
    Mutant {
        trap: Some(21),
        name: "armed-from-a-majority",
        removed: "the intermediate pair mode between majority and armed",
        caught: Seeds(300),
        changes: &[
            (
                "replication",
                "Some(config.without(index, self.voter_to_remove(now)?))",
                "{ let mut next = config.without(index, self.voter_to_remove(now)?); \
                 if next.mode == Mode::Pair { next.mode = Mode::Armed { survivor: self.me.node }; } \
                 Some(next) }",
            ),
            ("election", "!disjoint", "!disjoint || old.voters.len() > new.voters.len()"),
        ],
    },
];
