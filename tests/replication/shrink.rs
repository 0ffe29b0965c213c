//! Shrinking to a sole voter and growing back. The survivor continues, and there are never two.

use std::assert_matches;

use election::{Micros, NodeId};
use replication::{
    Change, DiskSpace, FenceMethod, Input, LinkEvent, Message, Mode, Outcome, ProposalId,
    SETTINGS_LEVEL, Setting, Settings, ShrinkMessage,
};

use super::{
    cluster::{Cluster, Event},
    cluster_membership::{millis, numbers},
};

/// The interval between attempts to take a lock.
const TRIES: Micros = Micros::from_millis(20);

impl Cluster {
    /// Starts a cluster with `auto_shrink`. With `locks`, the nodes share a host.
    pub(super) fn with_auto_shrink(count: u64, seed: u64, locks: bool) -> Self {
        Self::with_auto_shrink_at(1, count, seed, locks)
    }

    fn with_auto_shrink_at(level: u16, count: u64, seed: u64, locks: bool) -> Self {
        let mut cluster = Self::new(count, seed);
        cluster.nodes.values_mut().for_each(|node| node.level = level);
        let dead_after = millis(500);
        cluster.genesis.settings =
            Settings { auto_shrink: true, dead_after, ..Settings::default() };
        for node in 1..=count {
            cluster.start(NodeId(node));
            if locks {
                cluster.announce_locks(NodeId(node));
            }
        }
        cluster.run_for(millis(1_000));
        cluster
    }

    pub(super) fn announce_locks(&mut self, node: NodeId) {
        let peers = self.peers_of(node).into_iter().map(|peer| (peer, FenceMethod::Lock)).collect();
        self.input(node, Input::FenceMethods(peers));
    }

    /// Executes [`Effect::Fence`].
    pub(super) fn fence(&mut self, node: NodeId, target: Option<NodeId>) {
        self.note(node, &format!("prove {target:?}"));
        self.fencing.remove(&node);
        if let Some(about) = target {
            self.fencing.insert(node, about);
            let incarnation = self.nodes[&node].incarnation;
            self.schedule(self.now, Event::CheckFenced { node, incarnation, about });
        }
    }

    pub(super) fn check_fenced(&mut self, node: NodeId, incarnation: u64, about: NodeId) {
        if self.nodes[&node].incarnation != incarnation || self.fencing.get(&node) != Some(&about) {
            return;
        }
        if self.is_alive(about) {
            self.schedule(self.now.plus(TRIES), Event::CheckFenced { node, incarnation, about });
        } else {
            self.input(node, Input::Fenced(about));
        }
    }

    /// Waits until no other node holds the lock on this node's data directory.
    pub(super) fn wait_for_lock(&mut self, node: NodeId) {
        let until = self.now.plus(millis(10_000));
        while self.fencing.iter().any(|(by, about)| *about == node && self.is_alive(*by)) {
            assert!(self.step(until), "the lock is released");
        }
    }

    pub(super) fn serves_within(&mut self, span: Micros) {
        let until = self.now.plus(span);
        loop {
            if let Some(leader) = self.leader() {
                let id = self.propose(leader, &format!("{}", self.now.0));
                let responded = self.now.plus(millis(600));
                while !self.outcomes.contains_key(&id) && self.step(responded.min(until)) {}
                if let Some(Outcome::Committed(_)) = self.outcomes.get(&id) {
                    return;
                }
            }
            let next = self.now.plus(millis(10)).min(until);
            while self.step(next) {}
            assert!(self.now < until, "served within {span:?}:\n{}", self.journal.join("\n"));
        }
    }

    fn alive(&self) -> Vec<NodeId> {
        self.nodes.keys().copied().filter(|node| self.is_alive(*node)).collect()
    }
}

/// Kills the victims a second apart, and restarts them. The rest must keep serving.
fn kill_and_restart(locks: bool, victims: [usize; 2], seed: u64) {
    let mut cluster = Cluster::with_auto_shrink(3, seed, locks);
    for (nth, victim) in victims.into_iter().enumerate() {
        let leader = cluster.leader().unwrap();
        let mut alive = cluster.alive();
        alive.sort_by_key(|node| *node != leader);
        cluster.kill(alive[victim], false);
        cluster.serves_within(millis(if nth == 0 { 500 } else { 1_500 }));
        cluster.run_for(millis(1_000));
    }
    assert_eq!(cluster.config().mode, Mode::Solo);
    let off: Vec<NodeId> =
        cluster.nodes.keys().copied().filter(|n| !cluster.is_alive(*n)).collect();
    for node in off {
        cluster.start(node);
        if locks {
            cluster.announce_locks(node);
        }
    }
    cluster.run_until_voters(&[1, 2, 3]);
    cluster.serves_within(millis(500));
    cluster.run_for(millis(1_000));
    cluster.check_settled();
}

#[test]
fn any_two_of_three_on_one_machine_may_be_lost() {
    for (seed, victims) in [[0, 0], [0, 1], [1, 0], [1, 1], [2, 0], [2, 1]].into_iter().enumerate()
    {
        kill_and_restart(true, victims, seed as u64);
    }
}

#[test]
fn survivor_of_an_armed_pair_continues() {
    // The second node to die is the leader, so the follower is the survivor.
    for (seed, victims) in [[0, 0], [1, 0], [2, 0]].into_iter().enumerate() {
        kill_and_restart(false, victims, seed as u64);
    }
}

#[test]
fn the_loss_of_the_survivor_stops_an_armed_pair_until_it_is_back() {
    let mut cluster = Cluster::with_auto_shrink(3, 7, false);
    let first = cluster.leader().unwrap();
    cluster.kill(first, false);
    cluster.run_for(millis(2_000));
    let Mode::Armed { survivor } = cluster.config().mode else { panic!("{:?}", cluster.config()) };
    assert_ne!(Some(survivor), cluster.leader(), "the follower is the survivor");
    let committed = cluster.committed.len();
    cluster.kill(survivor, false);
    cluster.start(first);
    cluster.run_for(millis(5_000));
    assert_eq!(
        cluster.committed.len(),
        committed,
        "nothing commits although two of three nodes are up"
    );
    cluster.start(survivor);
    cluster.serves_within(millis(2_000));
    cluster.run_until_voters(&[1, 2, 3]);
}

#[test]
fn removed_voter_rejoins_over_its_existing_link() {
    let mut cluster = Cluster::with_auto_shrink(3, 11, false);
    let silent = cluster.follower();
    cluster.isolate(silent);
    let removed = |cluster: &Cluster| !cluster.config().known.is_empty();
    cluster.run_until("the voter is removed", removed);
    // The link never went down, so there is no new link event.
    for peer in cluster.peers_of(silent) {
        cluster.set_link(silent, peer, true, false);
    }
    cluster.run_until_voters(&[1, 2, 3]);
}

/// One voter is briefly partitioned, and another dies just before the first would be removed. That change could
/// neither commit nor be undone.
#[test]
fn no_shrink_to_a_quorum_with_a_node_that_just_died() {
    for early in (5..205).step_by(20) {
        let mut cluster = Cluster::with_auto_shrink(3, 30 + early, false);
        let (leader, silent) = (cluster.leader().unwrap(), cluster.follower());
        let dies = *cluster.nodes.keys().find(|node| ![leader, silent].contains(node)).unwrap();
        let dead_after = cluster.config().settings.dead_after;
        cluster.isolate(silent);
        cluster.run_for(Micros(dead_after.0 - early * 1_000));
        cluster.kill(dies, false);
        cluster.run_for(millis(early + 100));
        for peer in cluster.peers_of(silent) {
            cluster.set_link(silent, peer, true, false);
        }
        cluster.serves_within(millis(1_500));
    }
}

#[test]
fn several_settings_change_in_one_configuration() {
    let mut cluster = Cluster::with_auto_shrink_at(SETTINGS_LEVEL, 3, 12, false);
    let (leader, follower) = (cluster.leader().unwrap(), cluster.follower());
    for (id, settings) in [
        (1_000, [Setting::DeadAfter(millis(3_600_000)), Setting::MinCopies(2)]),
        (1_001, [Setting::AutoShrink(false), Setting::SoloAfter(millis(1))]),
    ] {
        let before = cluster.replica(leader).status();
        let change = Change::set_all(&settings).unwrap();
        cluster.input(follower, Input::Reconfigure { id: ProposalId(id), change });
        cluster.run_for(millis(200));
        let after = cluster.replica(leader).status().config;
        assert_eq!(after.predecessor, before.config_index);
        assert_eq!(after.settings, before.config.settings.with(settings[0]).with(settings[1]));
    }
    assert_eq!(Change::set_all(&[Setting::AutoShrink(true), Setting::MinCopies(0)]), None);
}

#[test]
fn isolated_leader_removes_no_voter() {
    let mut cluster = Cluster::with_auto_shrink_at(SETTINGS_LEVEL, 3, 12, false);
    let leader = cluster.leader().unwrap();
    // Make `dead_after` expire before the leader steps down.
    let change = Change::Set(Setting::DeadAfter(millis(200)));
    cluster.input(leader, Input::Reconfigure { id: ProposalId(1_000), change });
    cluster.run_for(millis(200));
    cluster.isolate(leader);
    cluster.run_for(millis(2_000));
    assert_eq!(numbers(&cluster.replica(leader).status().config.voters), [1, 2, 3]);
}

#[test]
fn node_that_does_not_know_the_leader_rejoins() {
    let mut cluster = Cluster::with_auto_shrink(3, 13, true);
    let [stays, follows] = [cluster.leader().unwrap(), cluster.follower()];
    let third = *cluster.nodes.keys().find(|node| ![stays, follows].contains(node)).unwrap();
    let is = |mode: Mode| move |cluster: &Cluster| cluster.config().mode == mode;
    cluster.kill(third, false);
    cluster.run_until("two are left", is(Mode::Fenced));
    cluster.run_for(millis(1_000));
    cluster.kill(follows, false);
    cluster.run_until("one is left", is(Mode::Solo));
    cluster.start(third);
    cluster.announce_locks(third);
    cluster.run_until("there are two again", is(Mode::Fenced));
    let change = Change::Transfer(Some(third));
    cluster.input(stays, Input::Reconfigure { id: ProposalId(1_000), change });
    cluster.run_until("it leads", |cluster| cluster.leader() == Some(third));
    // Its log ends with the earlier pair, so it requests votes from no other node.
    cluster.start(follows);
    cluster.run_until_voters(&[1, 2, 3]);
}

/// A fenced pair whose link is cut, and whose leader runs its fence command. Returns the leader and its peer.
fn fencing_pair() -> (Cluster, NodeId, NodeId) {
    let mut cluster = Cluster::with_auto_shrink(2, 15, false);
    let nodes = [NodeId(1), NodeId(2)];
    for (node, other) in [(nodes[0], nodes[1]), (nodes[1], nodes[0])] {
        cluster.input(node, Input::FenceMethods(vec![(other, FenceMethod::Command)]));
    }
    cluster.run_until("it is fenced", |cluster| cluster.config().mode == Mode::Fenced);
    cluster.run_for(millis(1_000));
    let (leader, other) = (cluster.leader().unwrap(), cluster.follower());
    cluster.set_link(leader, other, false, false);
    cluster.run_until("the leader fences", |cluster| cluster.fencing.contains_key(&leader));
    (cluster, leader, other)
}

/// A message could renew the fenced voter's right to become sole voter, and both could then continue alone.
#[test]
fn fenced_voter_hears_nothing_until_the_solo_configuration_is_durable() {
    let (mut cluster, leader, other) = fencing_pair();
    cluster.run_until("the peer fences", |cluster| cluster.fencing.contains_key(&other));
    let term = cluster.replica(leader).status().term;
    cluster.set_link(leader, other, true, false);
    cluster.input(other, Input::Fenced(leader));
    cluster.run_until("the peer commits alone", |cluster| {
        let status = cluster.replica(other).status();
        status.config.mode == Mode::Solo && status.commit >= status.config_index
    });
    assert_eq!(cluster.replica(leader).status().term, term);
}

#[test]
fn message_from_the_peer_cancels_the_fence_proof() {
    let (mut cluster, leader, other) = fencing_pair();
    cluster.set_link(leader, other, true, false);
    cluster.run_until("the peer responds", |cluster| !cluster.fencing.contains_key(&leader));
    // The peer was briefly down, and the command reports that late.
    cluster.input(leader, Input::Fenced(other));
    cluster.run_for(millis(1_000));
    assert_eq!(cluster.replica(leader).status().config.mode, Mode::Fenced);
}

/// One voter's disk is stalled or full. The other continues, and after recovery may fail in turn.
#[test]
fn pair_survives_a_stalled_or_full_disk() {
    for (seed, (leads, is_full)) in
        [(true, false), (false, false), (false, true)].into_iter().enumerate()
    {
        let mut cluster = Cluster::with_auto_shrink(2, 20 + seed as u64, true);
        assert_eq!(cluster.config().mode, Mode::Fenced);
        let [leader, follower] = [cluster.leader().unwrap(), cluster.follower()];
        let [bad, good] = if leads { [leader, follower] } else { [follower, leader] };
        if is_full {
            cluster.input(bad, Input::Space(DiskSpace::None));
        } else {
            cluster.nodes.get_mut(&bad).unwrap().stalled = true;
        }
        cluster.propose(leader, "this one waits");
        cluster.run_for(millis(1_600));
        assert_eq!((cluster.leader(), cluster.config().mode), (Some(good), Mode::Solo));
        cluster.serves_within(millis(500));
        if is_full {
            cluster.input(bad, Input::Space(DiskSpace::Enough));
        } else {
            cluster.unstall(bad);
        }
        cluster.run_until_voters(&[1, 2]);
        cluster.run_for(millis(1_000));
        cluster.check_settled();
        assert_eq!(cluster.config().mode, Mode::Fenced);
        cluster.kill(good, false);
        cluster.serves_within(millis(1_500));
    }
}

/// Both nodes share one disk. After it stalls for a while, either may still become sole voter.
#[test]
fn two_stalled_voters_keep_their_sole_voter_rights() {
    let mut cluster = Cluster::with_auto_shrink(2, 24, true);
    let at = cluster.status(1).config_index;
    for node in cluster.alive() {
        cluster.nodes.get_mut(&node).unwrap().stalled = true;
        cluster.propose(node, "this one waits");
    }
    cluster.run_for(millis(5_000));
    for node in cluster.alive() {
        cluster.unstall(node);
    }
    cluster.serves_within(millis(1_000));
    cluster.run_for(millis(1_000));
    assert!([1, 2].iter().all(|node| cluster.status(*node).has_solo_right));
    assert_eq!(cluster.status(1).config_index, at);
}

/// Consent was given, but the requester did not use it.
#[test]
fn voter_that_consented_regains_its_right_in_the_next_pair() {
    let mut cluster = Cluster::with_auto_shrink(2, 25, true);
    let (leader, other) = (cluster.leader().unwrap(), cluster.follower());
    let at = cluster.status(leader.0).config_index;
    let from = cluster.nodes[&leader].id;
    let request_change =
        Input::Message { from, message: Message::Shrink(ShrinkMessage::ConsentRequest { at }) };
    cluster.input(other, request_change.clone());
    assert!(cluster.status(other.0).has_solo_right, "a healthy voter does not consent");
    cluster.input(other, Input::Space(DiskSpace::None));
    cluster.input(other, request_change);
    cluster.input(other, Input::Space(DiskSpace::Enough));
    cluster.run_for(millis(100));
    assert_eq!(cluster.config().mode, Mode::Fenced, "the leader was not waiting for consent");
    assert!(!cluster.status(other.0).has_solo_right, "the leader cannot restore the right");
    cluster.run_until("a new pair", |cluster| cluster.status(other.0).has_solo_right);
    assert!(cluster.status(other.0).config_index > at);
}

#[test]
fn five_go_down_to_one_and_back() {
    for seed in 0..6 {
        let mut cluster = Cluster::with_auto_shrink(5, seed, true);
        while cluster.alive().len() > 1 {
            let alive = cluster.alive();
            let victim = cluster.random.up_to(alive.len() as u64 - 1);
            cluster.kill(alive[victim as usize], false);
            cluster.serves_within(millis(1_500));
            cluster.run_for(millis(1_500));
        }
        for node in 1..=5 {
            if !cluster.is_alive(NodeId(node)) {
                cluster.start(NodeId(node));
                cluster.announce_locks(NodeId(node));
            }
        }
        cluster.run_until_voters(&[1, 2, 3, 4, 5]);
        cluster.run_for(millis(1_000));
        cluster.check_settled();
        assert!(numbers(&cluster.config().known).is_empty());
    }
}

/// If the removal were allowed, the partitioned voter could become sole voter under its old right.
#[test]
fn operator_cannot_remove_a_voter_with_a_sole_voter_right() {
    let mut cluster = Cluster::with_auto_shrink(2, 3, true);
    assert_eq!(cluster.config().mode, Mode::Fenced);
    let (leader, other) = (cluster.leader().unwrap(), cluster.follower());
    cluster.isolate(other);
    let id = cluster.reconfigure(leader, Change::Remove(other));
    cluster.run_for(millis(1_000));
    assert_matches!(cluster.outcomes[&id], Outcome::NotAccepted(_), "{:?}", cluster.outcomes[&id]);
    assert_eq!(numbers(&cluster.status(leader.0).config.voters), [1, 2]);
    cluster.heal();
    cluster.change(&Change::Remove(other));
    assert_eq!(cluster.config().mode, Mode::Solo);
}

/// Regardless of `dead_after`, a graceful shutdown waits until the others can continue without the node.
#[test]
fn the_last_node_serves_after_the_others_shut_down_in_turn() {
    let orders: [&[u8]; 7] =
        [&[0, 0], &[0, 1], &[1, 0], &[1, 1], &[0, 0, 0, 0], &[1, 1, 1, 1], &[1, 1, 0, 0]];
    for (seed, order) in orders.into_iter().enumerate() {
        let mut cluster = Cluster::new(order.len() as u64 + 1, seed as u64);
        cluster.genesis.settings = Settings { auto_shrink: true, ..Settings::default() };
        cluster.start_all();
        cluster.run_for(millis(1_000));
        for &leads in order {
            let goes = if leads == 0 { cluster.leader().unwrap() } else { cluster.follower() };
            let requested = cluster.now;
            cluster.input(goes, Input::Shutdown);
            let spared = format!("n{goes} spared");
            cluster.run_until("shutdown may proceed", |cluster| {
                cluster.journal.iter().any(|line| line.ends_with(&spared))
            });
            assert!(cluster.now.since(requested) < millis(1_000), "{}", cluster.journal.join("\n"));
            cluster.kill(goes, false);
            for peer in cluster.alive() {
                let event = LinkEvent::SteppedDown;
                cluster.input(peer, Input::Link { peer: goes, event });
            }
            cluster.serves_within(millis(500));
            cluster.run_for(millis(1_000));
        }
        assert_eq!(cluster.config().mode, Mode::Solo);
    }
}

#[test]
fn configuration_is_unchanged_when_all_nodes_shut_down() {
    let mut cluster = Cluster::with_auto_shrink(3, 5, true);
    for node in cluster.alive() {
        cluster.input(node, Input::Shutdown);
    }
    cluster.run_for(millis(2_000));
    let spared = cluster.journal.iter().filter(|line| line.ends_with("spared")).count();
    assert_eq!(spared, 3);
    for node in cluster.alive() {
        assert_eq!(cluster.status(node.0).config.mode, Mode::Majority);
    }
}

/// The second laptop may also vanish while the pair is still plain.
#[test]
fn a_preferred_survivor_outlasts_both_other_nodes_and_none_continues_without_it() {
    for (seed, pause_ms) in (0..6).zip([2_000, 2_000, 2_000, 0, 0, 0]) {
        let (mut cluster, server) =
            (Cluster::with_auto_shrink(3, seed, false), NodeId(1 + seed % 3));
        for node in cluster.nodes.values_mut() {
            node.replica.as_mut().unwrap().prefer_survivor(Some(server));
        }
        let laptops = Vec::from_iter(cluster.alive().into_iter().filter(|node| *node != server));
        cluster.kill(laptops[0], false);
        cluster.run_until_voters(&[server.min(laptops[1]).0, server.max(laptops[1]).0]);
        cluster.run_for(millis(pause_ms));
        cluster.isolate(laptops[1]);
        cluster.run_for(millis(3_000));
        let laptop = cluster.nodes[&laptops[1]].replica.as_ref().unwrap();
        assert_ne!(laptop.status().config.mode, Mode::Solo, "seed {seed}");
        if pause_ms > 0 {
            cluster.run_until_voters(&[server.0]);
        }
    }
}
