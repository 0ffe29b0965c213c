//! Mutation tests of the consensus rules. Each is the smallest change that reintroduces a pitfall from
//! `docs/internals/pitfalls.md`.

use super::mutant::{
    By::{Scenario, Seeds},
    Mutant,
};

pub(super) const MUTANTS: &[Mutant] = &[
    Mutant {
        trap: Some(1),
        name: "vote-before-fsync",
        removed: "the fsync before a vote is sent",
        caught: Seeds(300),
        changes: &[(
            "replication",
            "if is_vote_request { before } else { «self.core.tickets.issued» }",
            "election::Ticket(0)",
        )],
    },
    Mutant {
        trap: Some(1),
        name: "own-vote-before-fsync",
        removed: "the fsync of a candidate's own vote before it leads",
        caught: Scenario("candidate_requests_votes_during_its_own_write_and_leads_after_it"),
        changes: &[("election", "if «durable» && self.electorate.elects", "true")],
    },
    Mutant {
        trap: Some(1),
        name: "vote-not-written",
        removed: "the vote in the persisted hard state",
        caught: Seeds(300),
        changes: &[(
            "replication",
            "hard_state.voted_for.map(vote)",
            "hard_state.voted_for.map(vote).and(None)",
        )],
    },
    Mutant {
        trap: Some(3),
        name: "vote-forgotten",
        removed: "keeping the vote when a node becomes a follower again",
        caught: Seeds(300),
        changes: &[(
            "election",
            "State::Follower(Follower { leader: None, last_contact: now, timeout: NEVER, suspected: false, \
             campaign_at })",
            "{ self.hard_state.voted_for = None; State::Follower(Follower { leader: None, last_contact: now, \
             timeout: NEVER, suspected: false, campaign_at }) }",
        )],
    },
    Mutant {
        trap: Some(4),
        name: "entry-before-term",
        removed: "persisting a term before its first entry",
        caught: Seeds(300),
        changes: &[(
            "replication",
            "self.tickets.hard_state = self.persist(now, op, effects);",
            "if voted_for.is_some() { self.tickets.hard_state = self.persist(now, op, effects); }",
        )],
    },
    Mutant {
        trap: Some(5),
        name: "acknowledge-before-fsync",
        removed: "the fsync before an acknowledgement",
        caught: Seeds(300),
        changes: &[("replication", "self.acknowledge_after()", "Ticket(0)")],
    },
    Mutant {
        trap: Some(9),
        name: "old-write-counts",
        removed: "ticket ordering: an old write makes a rewritten index durable",
        caught: Seeds(1_000),
        changes: &[("replication", "*end = (*end).min(index);", "")],
    },
    Mutant {
        trap: Some(10),
        name: "own-copy-before-fsync",
        removed: "the fsync before the leader counts its own copy",
        caught: Seeds(300),
        changes: &[(
            "replication",
            "«self.log.durable()».min(self.log.readable_from(self.commit))",
            "self.log.last().index",
        )],
    },
    Mutant {
        trap: Some(13),
        name: "campaign-with-corrupt-log",
        removed: "the rule that a node with a damaged log does not lead",
        caught: Seeds(300),
        changes: &[(
            "replication",
            "self.shutting_down || self.is_drained() || self.is_damaged()",
            "self.shutting_down || self.is_drained()",
        )],
    },
    Mutant {
        trap: Some(13),
        name: "vote-ignores-unreadable",
        removed: "counting unreadable entries in the length of a voter's log",
        caught: Scenario("trap_13_unreadable_entries_count_when_voting"),
        changes: &[(
            "replication",
            "self.core.log.possible_last()",
            "self.core.log.readable_last()",
        )],
    },
    Mutant {
        trap: Some(13),
        name: "no-leaderless-recovery",
        removed: "leaderless recovery of a damaged log",
        caught: Seeds(300),
        changes: &[("replication", "«self.is_damaged()» && self.lead.is_none()", "false")],
    },
    Mutant {
        trap: Some(13),
        name: "recovery-without-all-voters",
        removed: "waiting for every voter before a doubtful end is discarded",
        caught: Scenario("nothing_is_concluded_without_every_voter"),
        changes: &[(
            "replication",
            "newest = newest.max(readable(member.node)?);",
            "newest = newest.max(readable(member.node).unwrap_or_default());",
        )],
    },
    Mutant {
        trap: Some(13),
        name: "recovery-in-old-term",
        removed: "the newer term from which a voter reports how far it can read",
        caught: Scenario("trap_13_entries_no_voter_can_read_are_discarded_in_a_new_term"),
        changes: &[("replication", "response_term > term", "response_term >= term")],
    },
    Mutant {
        trap: Some(13),
        name: "recovery-ignores-longer-log",
        removed: "the check for a voter that can read further than the damaged one",
        caught: Scenario("trap_13_only_the_longest_readable_log_gets_the_vote"),
        changes: &[("replication", "newest > own", "false")],
    },
    Mutant {
        trap: Some(13),
        name: "discard-lost-by-quorum",
        removed: "the check for a commit quorum that knows it lost entries",
        caught: Scenario("trap_13_entries_lost_by_a_commit_quorum_are_not_discarded"),
        changes: &[("replication", "!voters.commits(is_lost)", "true")],
    },
    Mutant {
        trap: Some(13),
        name: "discard-sole-voter-commits",
        removed: "the check for lost entries that may have been committed as sole voter",
        caught: Scenario("entries_possibly_committed_as_sole_voter_are_not_discarded"),
        changes: &[("replication", "«!may_have_gone_solo» && electorate(config)", "true")],
    },
    Mutant {
        trap: Some(14),
        name: "truncate-without-proof",
        removed: "the proof that a lost end was never committed",
        caught: Seeds(300),
        changes: &[
            ("replication", "reported.filter(|(_, end)| *end <= self.verified)", "reported"),
            (
                "replication",
                "!own_committed || self.log.readable_from(Index(0)) < end",
                "!own_committed && end > Index(u64::MAX - 1)",
            ),
            (
                "replication",
                "readable < self.log.last().index && readable >= self.verified",
                "readable < self.log.last().index",
            ),
        ],
    },
    Mutant {
        trap: Some(18),
        name: "identity-without-store-id",
        removed: "the store id in an identity: an empty disk passes for the lost one",
        caught: Seeds(300),
        changes: &[
            ("replication", "store == id.store", "store == id.store || id.node.0 > 0"),
            (
                "replication",
                "Some(store) => «store == self.me.store»",
                "store == self.me.store || self.me.node.0 > 0",
            ),
            ("replication", "store == from.store", "store == from.store || from.node.0 > 0"),
            ("replication", "store == self.me.store && at.index > Index(0)", "at.index > Index(0)"),
        ],
    },
    Mutant {
        trap: Some(18),
        name: "joined-and-bound",
        removed: "the rule that a store that joined after the genesis is never bound",
        caught: Scenario("founder_does_not_bind_a_joining_store"),
        changes: &[(
            "replication",
            "self.core.on_bind(now, from, joined, effects)",
            "self.core.on_bind(now, from, false, effects)",
        )],
    },
    Mutant {
        trap: Some(18),
        name: "joined-and-binds",
        removed: "the rule that a store that joined after the genesis binds no other",
        caught: Scenario("founder_does_not_bind_a_joining_store"),
        changes: &[(
            "replication",
            "!self.electorate.contains(self.me.node) || self.binding.joined",
            "!self.electorate.contains(self.me.node)",
        )],
    },
    Mutant {
        trap: Some(18),
        name: "unbound-store-counts",
        removed: "the rule that only bound stores count under the genesis",
        caught: Scenario("trap_18_genesis_counts_only_bound_stores"),
        changes: &[(
            "replication",
            "index == Index(0) && !self.binding.may_be_bound()",
            "index == Index(0)",
        )],
    },
    Mutant {
        trap: Some(18),
        name: "empty-disk-does-not-wait",
        removed: "the wait of an empty disk until the lost one is replaced",
        caught: Scenario("an_empty_disk_waits_until_the_lost_one_is_replaced"),
        changes: &[(
            "replication",
            "self.last_response.is_some_and(|last_response| last_response > since)",
            "since <= now",
        )],
    },
    Mutant {
        trap: Some(19),
        name: "members-from-the-genesis",
        removed: "loading the log's configurations at a restart",
        caught: Seeds(300),
        changes: &[("replication", "configs.extend(boot.configs);", "drop(boot.configs);")],
    },
    Mutant {
        trap: Some(20),
        name: "two-changes-at-once",
        removed: "waiting for the previous configuration and a current-term entry to commit",
        caught: Seeds(300),
        changes: &[(
            "replication",
            "self.log.config_index() <= self.commit && self.has_committed_own()",
            "self.lead.is_some()",
        )],
    },
    Mutant {
        trap: Some(21),
        name: "disjoint-quorums",
        removed: "the check that all old and new quorums intersect",
        caught: Seeds(300),
        changes: &[
            (
                "replication",
                "self.mode = «default_mode(self.voters.len())»",
                "if self.voters.len() == 2 { super::Mode::Armed { survivor: self.voters[0].node } } \
                 else { default_mode(self.voters.len()) }",
            ),
            ("replication", "self.electorate.may_become(&next)", "next.voters().len() > 0"),
            ("replication", "old.may_become(&new)", "old.voters().len() + new.voters().len() > 0"),
        ],
    },
    Mutant {
        trap: Some(22),
        name: "truncated-config-stays",
        removed: "undoing a configuration when its entry is truncated",
        caught: Seeds(1_000),
        changes: &[("replication", "self.configs.retain(|(at, _)| *at <= index);", "")],
    },
    Mutant {
        trap: Some(25),
        name: "learner-counts",
        removed: "the rule that a learner counts towards no quorum",
        caught: Seeds(1_000),
        changes: &[(
            "replication",
            "self.electorate.commits(|node| held(node) >= *index)",
            "{ let peers = lead.peers.values().filter(|peer| peer.quorum_match() >= *index).count(); \
             let mine = usize::from(held(self.me.node) >= *index); (peers + mine) * 2 > voters.len() }",
        )],
    },
    Mutant {
        trap: Some(26),
        name: "campaign-without-store-id",
        removed: "the store id check when a node looks for itself in its log",
        caught: Seeds(1_000),
        changes: &[
            (
                "replication",
                "member.node == self.me.node && self.is_me(member)",
                "member.node == self.me.node",
            ),
            ("replication", "member.is_some_and(|member| self.is_me(member))", "member.is_some()"),
        ],
    },
    Mutant {
        trap: Some(27),
        name: "no-pre-vote",
        removed: "the pre-vote",
        caught: Seeds(300),
        changes: &[(
            "election",
            "if «self.is_sole_voter()» { return self.become_candidate(now, false, effects); }",
            "true",
        )],
    },
    Mutant {
        trap: Some(27),
        name: "no-leader-stickiness",
        removed: "the refusal of votes while a leader is active",
        caught: Seeds(300),
        changes: &[(
            "election",
            "now.since(follower.last_contact) < self.timer.timing().election_timeout",
            "false",
        )],
    },
    Mutant {
        trap: Some(28),
        name: "no-check-quorum",
        removed: "the step-down of a leader without a quorum (CheckQuorum)",
        caught: Seeds(300),
        changes: &[("election", "self.electorate.elects(is_responsive)", "true")],
    },
    Mutant {
        trap: Some(29),
        name: "refusal-without-term",
        removed: "the sender's term in a vote rejection",
        caught: Seeds(1_000),
        changes: &[
            (
                "election",
                "if granted { term } else { self.term() }",
                "if granted { term } else { Term(0) }",
            ),
            (
                "election",
                "Message::VoteResponse { term: self.term(), granted }",
                "Message::VoteResponse { term: if granted { self.term() } else { Term(0) }, granted }",
            ),
        ],
    },
    Mutant {
        trap: Some(29),
        name: "learner-never-leads",
        removed: "the campaign of a learner whose newer log blocks every other candidate",
        caught: Scenario("trap_29_a_learner_with_the_newest_log_leads_until_a_voter_has_it"),
        changes: &[("election", "!has_leader && last < self.last", "false")],
    },
    Mutant {
        trap: Some(29),
        name: "old-leader-unanswered",
        removed: "the response to a leader of an older term",
        caught: Seeds(1_000),
        changes: &[
            ("replication", "self.core.respond_to_heartbeat(now, from, round, effects);", ""),
            (
                "replication",
                "self.core.refuse_append(from, previous, EntryId::default(), effects);",
                "",
            ),
        ],
    },
    Mutant {
        trap: Some(30),
        name: "candidate-denies-pre-vote",
        removed: "granting pre-votes while a node is itself campaigning",
        caught: Seeds(300),
        changes: &[(
            "election",
            "!has_leader && self.can_vote_for(from, term)",
            "matches!(self.state, State::Follower(_)) && !has_leader && self.can_vote_for(from, term)",
        )],
    },
    Mutant {
        trap: Some(31),
        name: "append-of-another-term",
        removed: "the term check on appends: one from an older term is accepted",
        caught: Seeds(300),
        changes: &[(
            "replication",
            "term == self.core.term && self.core.leader == Some(leader.node)",
            "self.core.leader != Some(self.core.me.node)",
        )],
    },
    Mutant {
        trap: Some(31),
        name: "response-of-another-term",
        removed: "the term check on responses: one from an older term is counted",
        caught: Scenario("trap_31_response_from_an_older_term_is_ignored"),
        changes: &[(
            "replication",
            "term == self.core.term && self.core.lead.is_some()",
            "self.core.lead.is_some()",
        )],
    },
    Mutant {
        trap: Some(32),
        name: "stalled-leader-stays",
        removed: "the step-down of a leader whose disk has stalled",
        caught: Seeds(300),
        changes: &[(
            "replication",
            "self.tickets.is_stalled(now.monotonic, self.timing.disk_stall)",
            "false",
        )],
    },
    Mutant {
        trap: Some(33),
        name: "commit-by-counting",
        removed: "the current-term rule: entries of older terms commit by counting",
        caught: Seeds(1_000),
        changes: &[("replication", "self.log.term_of(index) == Some(self.term)", "true")],
    },
    Mutant {
        trap: Some(34),
        name: "transfer-without-timeout",
        removed: "the timeout of a leadership transfer",
        caught: Seeds(300),
        changes: &[(
            "replication",
            "done || (transfer.reason.is_final() && now.monotonic >= transfer.until)",
            "done",
        )],
    },
    Mutant {
        trap: Some(36),
        name: "truncate-always",
        removed: "the check for a real conflict before truncating",
        caught: Seeds(300),
        changes: &[("replication", "fits.iter().take_while(is_here).count()", "0")],
    },
    Mutant {
        trap: Some(37),
        name: "commit-beyond-match",
        removed: "capping the commit index at the match index",
        caught: Seeds(300),
        changes: &[
            (
                "replication",
                "Message::Heartbeat { term: self.term, commit, round, matched }",
                "Message::Heartbeat { term: self.term, commit: self.commit.max(commit), round, matched }",
            ),
            (
                "replication",
                "self.report_fence_state(from, effects); } self.set_commit(«commit.min(self.verified)», effects);",
                "commit.min(self.log.last().index)",
            ),
        ],
    },
    Mutant {
        trap: Some(40),
        name: "read-without-round",
        removed: "the quorum that confirms a leader before a read",
        caught: Seeds(300),
        changes: &[(
            "replication",
            "peers.get(&node).is_some_and(|peer| peer.acked_round >= round)",
            "peers.contains_key(&node) && round > 0",
        )],
    },
    Mutant {
        trap: Some(40),
        name: "read-in-an-older-round",
        removed: "the new round for a read: it joins the one in flight",
        caught: Seeds(1_000),
        changes: &[(
            "replication",
            "self.waiting.push(reader);",
            "match self.started.back_mut() { Some(round) => round.readers.push(reader), \
             None => self.waiting.push(reader) }",
        )],
    },
    Mutant {
        trap: Some(41),
        name: "read-before-own-entry",
        removed: "the wait of reads for the leader's first commit",
        caught: Seeds(300),
        changes: &[
            ("replication", "wanted && self.has_committed_own()", "wanted"),
            (
                "replication",
                "if «may_read» { lead.rounds.start(lead.round, self.commit); }",
                "true",
            ),
        ],
    },
    Mutant {
        trap: Some(43),
        name: "unknown-as-refused",
        removed: "the outcome \"unknown\": a proposal that may still commit counts as rejected",
        caught: Seeds(300),
        changes: &[(
            "replication",
            "std::mem::take(&mut self.forwarded).into_values() { reply(id, «Outcome::Unknown», effects); }",
            "Outcome::NotAccepted(ProposeError::NoLeader)",
        )],
    },
    Mutant {
        trap: Some(43),
        name: "retry-applied-again",
        removed: "request deduplication: a retry is applied again",
        caught: Seeds(300),
        changes: &[("chat", "actor.requests.admit(request, body_hash, entry)", "Admission::Fresh")],
    },
    Mutant {
        trap: Some(44),
        name: "log-time-from-local-clock",
        removed: "the leader's timestamp: log time is taken from the node's clock",
        caught: Seeds(300),
        changes: &[(
            "chat",
            "self.begin(index, stamp_us)",
            "{ extern crate std; let clock = std::time::SystemTime::UNIX_EPOCH.elapsed(); \
             self.begin(index, stamp_us + u64::from(clock.map_or(0, |now| now.subsec_micros()))) }",
        )],
    },
    Mutant {
        trap: Some(45),
        name: "level-without-all-members",
        removed: "the check that all members support a new feature level",
        caught: Seeds(300),
        changes: &[(
            "replication",
            "reported.fold(self.advertised_level(), u16::min)",
            "self.advertised_level()",
        )],
    },
    Mutant {
        trap: Some(45),
        name: "level-beyond-the-build",
        removed: "the halt of a build that does not support its log's feature level",
        caught: Seeds(300),
        changes: &[(
            "replication",
            "configs.find(|config| config.level > self.supported_level)",
            "None",
        )],
    },
    Mutant {
        trap: Some(45),
        name: "hash-dependent-order",
        removed: "the deterministic order of a pair: a randomly keyed hash decides",
        caught: Seeds(300),
        changes: &[(
            "chat",
            "self.directs.insert((low, high), id);",
            "extern crate std; use std::hash::BuildHasher; \
             let random = std::collections::hash_map::RandomState::new().hash_one(id.0); \
             self.directs.insert(if random % 2 == 0 { (low, high) } else { (high, low) }, id);",
        )],
    },
    Mutant {
        trap: Some(15),
        name: "purge-up-to-newest",
        removed: "the fallback to the older checkpoint: the log is purged up to the newest",
        caught: Seeds(300),
        changes: &[("wal", "checkpoints.get(1).map_or(0, |older| older.index)", "newest.index")],
    },
    Mutant {
        trap: Some(19),
        name: "configurations-purged",
        removed: "the configurations from before the start of the log",
        caught: Seeds(300),
        changes: &[("replication", "entry.index <= at.0", "entry.index > at.0")],
    },
    Mutant {
        trap: Some(38),
        name: "log-not-rebased",
        removed: "rebasing a log that lacks the checkpoint's entry",
        caught: Seeds(300),
        changes: &[("wal", "at.0 == 0", "at.0 < u64::MAX")],
    },
    Mutant {
        trap: Some(38),
        name: "incomplete-state-transfer",
        removed: "waiting for the history that belongs to a transferred checkpoint",
        caught: Seeds(300),
        changes: &[
            ("replication", "after < id.index", "after == 0"),
            ("wal", "self.after < index", "false"),
        ],
    },
];
