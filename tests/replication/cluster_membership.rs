//! Membership helpers for a test [`Cluster`].

use election::{Micros, NodeId, StoreId, VoterId};
use replication::{Change, ClusterConfig, Input, Member, Outcome, ProposalId, Status};

use super::{cluster::Cluster, disk::voter, node::Node};

pub(super) fn millis(n: u64) -> Micros {
    Micros::from_millis(n)
}

pub(super) fn member(node: u64) -> Member {
    Member {
        node: NodeId(node),
        store: None,
        peer: format!("10.0.0.{node}:7000"),
        client: format!("http://10.0.0.{node}"),
    }
}

pub(super) fn numbers(members: &[Member]) -> Vec<u64> {
    members.iter().map(|member| member.node.0).collect()
}

impl Cluster {
    pub(super) fn reconfigure(&mut self, at: NodeId, change: Change) -> ProposalId {
        self.last_id += 1;
        let id = ProposalId(self.last_id);
        self.input(at, Input::Reconfigure { id, change });
        id
    }

    /// Retries a change until it is committed, as an operator would.
    pub(super) fn change(&mut self, change: &Change) {
        for _ in 0..100 {
            let Some(leader) = self.leader() else {
                self.run_for(millis(50));
                continue;
            };
            let id = self.reconfigure(leader, change.clone());
            let until = self.now.plus(millis(2_000));
            while !self.outcomes.contains_key(&id) && self.step(until) {}
            match self.outcomes.get(&id) {
                Some(Outcome::Committed(_)) => return,
                Some(Outcome::NotAccepted(_)) => self.run_for(millis(50)),
                Some(Outcome::Unknown) | None => panic!("{change:?}:\n{}", self.journal.join("\n")),
            }
        }
        panic!("{change:?} was refused on every attempt:\n{}", self.journal.join("\n"));
    }

    /// Adds a machine with an empty disk, without starting it.
    pub(super) fn add_machine(&mut self, node: u64) {
        self.nodes.insert(NodeId(node), Node::joiner(voter(node)));
    }

    /// Gives the node a new empty disk. The old disk and its process are frozen.
    pub(super) fn new_disk(&mut self, node: u64) {
        let number = NodeId(node);
        let store = StoreId(self.nodes[&number].id.store.0 + 0x100);
        self.swap(VoterId { node: number, store });
    }

    /// Resumes the process with this identity, and freezes the other one with its node id.
    pub(super) fn swap(&mut self, id: VoterId) {
        let comes = self.replaced.remove(&id).unwrap_or_else(|| Node::joiner(id));
        for peer in self.peers_of(id.node) {
            self.link(peer, id.node, false);
        }
        let goes = self.nodes.insert(id.node, comes).unwrap();
        self.replaced.insert(goes.id, goes);
        for peer in self.peers_of(id.node) {
            if self.is_alive(peer) {
                self.link(peer, id.node, true);
                self.link(id.node, peer, true);
            }
        }
        self.unstall(id.node);
    }

    pub(super) fn status(&self, node: u64) -> Status {
        self.replica(NodeId(node)).status()
    }

    /// Resumes a stalled disk.
    pub(super) fn unstall(&mut self, node: NodeId) {
        let this = self.nodes.get_mut(&node).unwrap();
        this.stalled = false;
        if let Some((ticket, _)) = this.disk.pending.back() {
            let ticket = *ticket;
            this.issued = ticket;
            self.sync(node, ticket);
        }
    }

    /// The leader's active configuration.
    pub(super) fn config(&self) -> ClusterConfig {
        self.replica(self.leader().unwrap()).status().config
    }

    pub(super) fn run_until_voters(&mut self, voters: &[u64]) {
        self.run_until(&format!("voters {voters:?}"), |cluster| {
            let leader = cluster.leader().map(|leader| cluster.replica(leader).status());
            leader.is_some_and(|status| {
                numbers(&status.config.voters) == voters && status.commit >= status.config_index
            })
        });
    }
}
