//! Feature levels: mixed builds in one cluster, and rolling upgrades.

use election::{Index, NodeId, Term};
use replication::{
    Boot, Change, ClusterConfig, Effect, Effects, Fitness, Halt, Input, Message, Mode, Now,
    Outcome, ProposeError, Replica,
};
use wal::{Entry, EntryKind, Op};

use super::{
    cluster::{Cluster, EPOCH},
    cluster_membership::{member, millis},
    harness::{Harness, append, appended, at, bound_boot, entry},
};

fn response(term: u64, level: u16) -> Message {
    let (wall, fitness) = (EPOCH, Fitness::default());
    Message::HeartbeatResponse { term: Term(term), round: 1, wall, fitness, level }
}

/// The levels of the configurations that were written.
fn raised(effects: &Effects) -> Vec<u16> {
    let written = effects.iter().filter_map(|effect| {
        let Effect::Persist { op: Op::Append(entries), .. } = effect else { return None };
        Some(entries.iter().filter(|entry| entry.kind == EntryKind::Config))
    });
    written.flatten().map(|entry| ClusterConfig::decode(&entry.payload).unwrap().level).collect()
}

/// A leader of three whose build understands level 2, its first entry committed.
fn leader() -> Harness {
    let mut one = Harness::elected(Boot { level: 2, ..bound_boot(3, 1, vec![entry(1, 1)]) });
    one.sync();
    assert_eq!(raised(&one.receive(2, appended(2, 2))), []);
    assert_eq!(one.replica.status().commit, Index(2));
    one
}

#[test]
fn level_rises_when_all_members_support_it() {
    let mut one = leader();
    assert_eq!(raised(&one.receive(2, response(2, 2))), []);
    assert_eq!(raised(&one.receive(3, response(2, 1))), []);
    // Reports from older terms do not count, nor do superseded ones.
    assert_eq!(raised(&one.receive(3, response(1, 2))), []);
    assert_eq!(raised(&one.receive(2, response(2, 1))), []);
    assert_eq!(raised(&one.receive(3, response(2, 3))), []);
    assert_eq!(raised(&one.receive(2, response(2, 3))), [2], "capped at the leader's own level");
    assert_eq!(raised(&one.receive(3, response(2, 3))), [], "once");
    assert_eq!(one.replica.level(), 1, "not before it is committed");
    one.sync();
    one.receive(2, appended(2, 3));
    let status = one.replica.status();
    assert_eq!((one.replica.level(), status.level, status.config.level), (2, 2, 2));
    assert_eq!(status.config.predecessor, Index(0));
}

#[test]
fn learner_with_an_older_build_holds_the_level_back() {
    let mut boot = Boot { level: 2, ..bound_boot(3, 1, vec![entry(1, 1)]) };
    let learner = boot.genesis.voters.pop().unwrap();
    boot.genesis.learners = vec![learner];
    boot.genesis.mode = Mode::Pair;
    let mut one = Harness::elected(boot);
    one.sync();
    one.receive(2, appended(2, 2));
    assert_eq!(raised(&one.receive(2, response(2, 2))), []);
    assert_eq!(raised(&one.receive(3, response(2, 1))), []);
    assert_eq!(raised(&one.receive(3, response(2, 2))), [2]);
}

#[test]
fn unsupported_level_halts_without_writing() {
    let config = ClusterConfig { level: 2, ..bound_boot(3, 1, Vec::new()).genesis };
    let raised = Entry::new(2, 1, EntryKind::Config, config.encode().into());

    let mut one = Harness::new(1, vec![entry(1, 1)]);
    let effects = one.receive(2, append(1, at(1, 1), 2, vec![raised.clone()]));
    let halt = Effect::Halt(Halt::TooOld { level: 2 });
    assert_eq!(effects.last(), Some(&halt));
    let touches = |effect: &Effect| {
        matches!(effect, Effect::Persist { .. } | Effect::Commit(_) | Effect::Send { .. })
    };
    assert!(!effects.iter().any(touches), "{effects:?}");

    // The build also refuses to start with such a log.
    let mut boot = bound_boot(3, 1, vec![entry(1, 1), raised]);
    assert_eq!(boot.configs.len(), 1);
    let mut replica = Replica::new(Now::default(), boot.clone());
    let mut effects = Effects::new();
    replica.handle(Now::default(), Input::Wake, &mut effects);
    assert_eq!(effects, [halt]);
    boot.level = 2;
    assert_eq!(Harness::boot(boot).replica.status().config.level, 2);
}

#[test]
fn the_level_never_falls() {
    let genesis = bound_boot(3, 1, Vec::new()).genesis;
    let config = |index, level, predecessor| {
        let config = ClusterConfig { level, predecessor: Index(predecessor), ..genesis.clone() };
        Entry::new(index, 1, EntryKind::Config, config.encode().into())
    };
    let boot = Boot { level: 2, ..bound_boot(3, 1, vec![config(1, 2, 0)]) };
    for (level, last) in [(1, 1), (2, 2)] {
        let mut one = Harness::boot(boot.clone());
        one.receive(2, append(1, at(1, 1), 1, vec![config(2, level, 1)]));
        assert_eq!(one.replica.status().last.index, Index(last), "level {level}");
    }
}

impl Cluster {
    /// Restarts a node with a build of another level.
    fn rebuild(&mut self, node: NodeId, level: u16) {
        self.kill(node, true);
        self.nodes.get_mut(&node).unwrap().level = level;
        self.start(node);
    }

    fn levels(&self) -> Vec<u16> {
        self.nodes.values().filter_map(|node| Some(node.replica.as_ref()?.level())).collect()
    }

    /// Proposes through `node` until the command commits.
    fn serves(&mut self, node: NodeId, text: &str) {
        for attempt in 0.. {
            let id = self.propose(node, &format!("{text} {attempt}"));
            self.run_until("an outcome", |cluster| cluster.outcomes.contains_key(&id));
            match self.outcomes[&id] {
                Outcome::Committed(_) => return,
                Outcome::NotAccepted(ProposeError::NoLeader | ProposeError::Draining)
                | Outcome::Unknown => {
                    self.run_for(millis(20));
                }
                Outcome::NotAccepted(refusal) => panic!("{refusal:?}"),
            }
        }
    }
}

/// Nodes, including the leader, are upgraded one at a time under load. Nothing is lost, and the level rises only
/// after the last one is back.
#[test]
fn a_rolling_upgrade_raises_the_level_at_its_end() {
    for seed in 0..20 {
        let mut cluster = Cluster::settled(3, seed);
        let mut order: Vec<NodeId> = cluster.nodes.keys().copied().collect();
        order.rotate_left(seed as usize % 3);
        for (nth, node) in order.iter().copied().enumerate() {
            assert_eq!(cluster.levels(), [1, 1, 1], "seed {seed}, {nth} of three upgraded");
            cluster.rebuild(node, 2);
            for other in order.clone() {
                cluster.serves(other, &format!("{nth} {other}"));
            }
            cluster.run_for(millis(500));
        }
        cluster.run_until("the level rises", |cluster| cluster.levels() == [2, 2, 2]);
        cluster.serves(order[0], "after");
        cluster.run_for(millis(1_000));
        assert!(cluster.nodes.values().all(|node| node.halt.is_none()));
        cluster.check_settled();

        // A downgraded node halts immediately without changing its disk.
        let node = order[1];
        let disk = |cluster: &Cluster| {
            let disk = &cluster.nodes[&node].disk;
            (disk.entries.clone(), disk.hard_state, disk.bindings.clone())
        };
        cluster.kill(node, true);
        let before = disk(&cluster);
        cluster.nodes.get_mut(&node).unwrap().level = 1;
        cluster.start(node);
        assert_eq!(cluster.nodes[&node].halt, Some(Halt::TooOld { level: 2 }));
        assert_eq!(disk(&cluster), before);
        assert!(cluster.nodes[&node].disk.pending.is_empty());
        // The others continue, and the node rejoins with the newer build.
        cluster.serves(order[0], "without it");
        let this = cluster.nodes.get_mut(&node).unwrap();
        (this.level, this.halt) = (2, None);
        cluster.start(node);
        cluster.serves(node, "with it");
        cluster.run_for(millis(1_000));
        cluster.check_settled();
    }
}

/// An old build that missed the level change halts when it receives it, without writing it.
#[test]
fn old_build_halts_when_it_receives_the_new_level() {
    for seed in 0..20 {
        let mut cluster = Cluster::new(3, seed);
        for node in cluster.nodes.values_mut() {
            node.level = 2;
        }
        cluster.start_all();
        let in_force = |cluster: &Cluster, node| cluster.replica(node).status().config.level;
        cluster.run_until("the leader raises the level", |cluster| {
            cluster.leader().is_some_and(|leader| in_force(cluster, leader) == 2)
        });
        let late = cluster.follower();
        assert_eq!(in_force(&cluster, late), 1, "the new level is still in flight");
        cluster.rebuild(late, 1);
        cluster.run_until("the old build halts", |cluster| cluster.nodes[&late].halt.is_some());
        assert_eq!(cluster.nodes[&late].halt, Some(Halt::TooOld { level: 2 }));
        let disk = cluster.nodes[&late].disk.view();
        let configs = disk.iter().filter(|entry| entry.kind == EntryKind::Config);
        let levels: Vec<u16> =
            configs.map(|entry| ClusterConfig::decode(&entry.payload).unwrap().level).collect();
        assert!(levels.iter().all(|level| *level == 1), "seed {seed}: {levels:?}");
        let leader = cluster.leader().unwrap();
        cluster.serves(leader, "without it");
        let this = cluster.nodes.get_mut(&late).unwrap();
        (this.level, this.halt) = (2, None);
        cluster.start(late);
        cluster.serves(late, "with it");
        cluster.run_for(millis(1_000));
        cluster.check_settled();
    }
}

/// A node that joins with an old build holds the level back, or halts if it has already risen.
#[test]
fn joining_old_build_holds_the_level_back_or_halts() {
    let joiner_id = NodeId(4);
    let mut cluster = Cluster::settled(3, 1);
    cluster.add_machine(4);
    cluster.start(joiner_id);
    cluster.change(&Change::Add(member(4)));
    cluster.run_until_voters(&[1, 2, 3, 4]);
    for node in [1, 2, 3] {
        cluster.rebuild(NodeId(node), 2);
        cluster.run_for(millis(500));
    }
    assert_eq!(cluster.levels(), [1; 4]);
    cluster.rebuild(joiner_id, 2);
    cluster.run_until("the level rises", |cluster| cluster.levels() == [2; 4]);

    let joiner_id = NodeId(5);
    cluster.add_machine(5);
    cluster.start(joiner_id);
    cluster.change(&Change::Add(member(5)));
    cluster.run_until("it stops", |cluster| cluster.nodes[&joiner_id].halt.is_some());
    assert_eq!(cluster.nodes[&joiner_id].halt, Some(Halt::TooOld { level: 2 }));
    cluster.serves(NodeId(1), "without it");
    cluster.nodes.get_mut(&joiner_id).unwrap().halt = None;
    cluster.rebuild(joiner_id, 2);
    cluster.run_until_voters(&[1, 2, 3, 4, 5]);
    cluster.serves(joiner_id, "with it");
    cluster.run_for(millis(1_000));
    cluster.check_settled();
}

#[test]
fn a_held_level_rises_to_its_floor_and_no_further() {
    let mut one = Harness::elected(Boot { level: 5, ..bound_boot(3, 1, vec![entry(1, 1)]) });
    one.input(Input::HoldLevel(true));
    one.replica.set_level_floor(3);
    one.sync();
    one.receive(2, appended(2, 2));
    one.receive(2, response(2, 5));
    assert_eq!(raised(&one.receive(3, response(2, 5))), [3]);
}
