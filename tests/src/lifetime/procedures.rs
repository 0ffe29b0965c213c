//! The procedures of `docs/operations`, step by step. Copying files to the hosts is left out, because the nodes run
//! in the directory that `init` has made.

use std::fs;

use chat::limits::NEWEST_LEVEL;

use super::site::{Site, patiently};
use crate::{cluster::Cluster, operator_cli::status_where, sim::rng::Rng};

const NOBODY: u64 = 0;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Procedure {
    /// Adds a node, and removes the oldest.
    ReplaceNode,
    /// Grows to five nodes, or shrinks to the newest three.
    Resize,
    ReplaceDisk,
    MoveOne,
    MoveAll,
    ReplaceCa,
    ReplaceSealKey,
    CorrectClock,
    Upgrade,
    Restore,
    Recover,
}

impl Procedure {
    const DECK: [Self; 14] = [
        Self::ReplaceNode,
        Self::ReplaceNode,
        Self::ReplaceNode,
        Self::Resize,
        Self::Resize,
        Self::ReplaceDisk,
        Self::ReplaceDisk,
        Self::MoveOne,
        Self::MoveAll,
        Self::ReplaceCa,
        Self::ReplaceSealKey,
        Self::CorrectClock,
        Self::Restore,
        Self::Recover,
    ];

    /// Draws each procedure in turn, in any order. A cluster is given up only when it has grown old.
    pub(super) fn draw(deck: &mut Vec<Self>, site: &Site, rng: &mut Rng) -> Self {
        if deck.is_empty() {
            deck.extend(Self::DECK);
        }
        let at = rng.slot(deck.len());
        let founds = matches!(deck[at], Self::Restore | Self::Recover);
        if founds && site.has_founder() {
            Self::ReplaceNode
        } else if founds && !site.has_aged {
            Self::ReplaceDisk
        } else {
            deck.swap_remove(at)
        }
    }

    /// Whether the team's clients can go on meanwhile.
    pub(super) const fn keeps_sessions(self) -> bool {
        !matches!(self, Self::ReplaceCa | Self::ReplaceSealKey | Self::Restore | Self::Recover)
    }
}

impl Site {
    pub(super) async fn follow(&mut self, procedure: Procedure) {
        let id = self.any_member();
        match procedure {
            Procedure::ReplaceNode => {
                let size = self.members.len();
                self.resize(size + 1).await;
                self.resize(size).await;
            }
            Procedure::Resize => self.resize(if self.members.len() == 3 { 5 } else { 3 }).await,
            Procedure::ReplaceDisk => self.replace_disk(id).await,
            Procedure::MoveOne => self.move_nodes(&[id]).await,
            Procedure::MoveAll => self.move_nodes(&self.members.clone()).await,
            Procedure::ReplaceCa => self.replace_ca().await,
            Procedure::ReplaceSealKey => self.replace_seal_key().await,
            Procedure::CorrectClock => self.correct_clock(id).await,
            Procedure::Upgrade => {
                self.cluster.set_programs(self.options.programs);
                for id in self.members.clone() {
                    self.restart(id).await;
                }
                let owner = self.client(self.token.clone());
                status_where(&owner, "the level rises", |it| it.level == Some(NEWEST_LEVEL)).await;
                self.chatctl(&["cluster", "confirm-time", "--yes"]).await;
                // The certificates of releases before 0.7.0 last one year.
                self.certs("renew").await;
                self.members.iter().for_each(|id| self.cluster.send_sighup(*id));
                self.maybe_kill(NOBODY);
            }
            Procedure::Restore => {
                let (restored, owner) = self.restore_backup(3).await;
                self.continue_with(restored.ids(), restored);
                self.token = owner.token();
            }
            Procedure::Recover => {
                // The last check has read everything through every node, so this disk lacks nothing.
                self.cluster.kill_all(&self.members);
                self.continue_with(vec![id], self.cluster.recover_from(id, &[]).0);
                self.start_all().await;
                self.token = self.sign_in("owner").await.token();
                self.resize(3).await;
            }
        }
        self.settle().await;
    }

    fn has_founder(&self) -> bool {
        self.members[0] <= self.last_founder
    }

    fn continue_with(&mut self, members: Vec<u64>, cluster: Cluster) {
        (self.last_founder, self.has_aged) = (members[members.len() - 1], false);
        (self.cluster, self.members) = (cluster, members);
    }

    async fn restart(&mut self, id: u64) {
        self.stop(id).await;
        self.maybe_kill(id);
        self.start(id);
        self.settle().await;
    }

    async fn resize(&mut self, size: usize) {
        while self.members.len() < size {
            let (id, peer) = self.cluster.create_node();
            self.start(id);
            let (name, url) = (id.to_string(), self.cluster.url(id).to_owned());
            self.chatctl_with_kill(
                &["cluster", "add", &name, "--peer", &peer, "--client", &url],
                NOBODY,
            )
            .await;
            self.members.push(id);
            self.maybe_kill(NOBODY);
            self.settle().await;
        }
        while self.members.len() > size {
            let id = self.members[0];
            self.chatctl_with_kill(&["cluster", "remove", &id.to_string(), "--yes"], id).await;
            self.members.remove(0);
            self.cluster.wait_for_exit(id).await;
            self.settle().await;
        }
    }

    async fn replace_disk(&mut self, id: u64) {
        self.cluster.kill(id);
        self.cluster.wipe(id);
        self.list_another_node(id);
        self.start(id);
        self.chatctl_with_kill(&["cluster", "replace", &id.to_string(), "--yes", "--wait"], NOBODY)
            .await;
        self.has_aged = !self.has_founder();
    }

    /// A node that has begun its cluster alone needs the section of another node before it can join again.
    fn list_another_node(&self, id: u64) {
        const SECTION: &str = "\n[[cluster.nodes]]";
        let path = |id| self.cluster.node_dir(id).join("node.toml");
        let own = fs::read_to_string(path(id)).unwrap();
        if own.matches(SECTION).count() == 1 {
            let newest = self.members[self.members.len() - 1];
            let other = fs::read_to_string(path(newest)).unwrap();
            let mut sections =
                other.split(SECTION).skip(1).filter_map(|rest| rest.split("\n[").next());
            let section = sections.find(|it| it.contains(&format!("id = {newest}\n"))).unwrap();
            fs::write(path(id), format!("{own}{SECTION}{section}")).unwrap();
        }
    }

    async fn move_nodes(&mut self, ids: &[u64]) {
        for id in ids {
            self.stop(*id).await;
        }
        let peers: Vec<_> = ids.iter().map(|id| self.cluster.move_node(*id, "127.0.0.1")).collect();
        ids.iter().for_each(|id| self.start(*id));
        for (id, peer) in ids.iter().zip(peers) {
            let (name, url) = (id.to_string(), self.cluster.url(*id).to_owned());
            self.chatctl_with_kill(
                &["cluster", "set-address", &name, "--peer", &peer, "--client", &url],
                NOBODY,
            )
            .await;
        }
    }

    async fn replace_ca(&mut self) {
        for id in self.members.clone() {
            self.stop(id).await;
        }
        self.certs("replace-ca").await;
        self.start_all().await;
    }

    async fn replace_seal_key(&mut self) {
        let old = self.seal_keys().await;
        let files =
            self.cluster.ids().into_iter().map(|id| self.cluster.node_dir(id).join("seal.key"));
        files.filter(|file| file.exists()).for_each(|file| fs::remove_file(file).unwrap());
        self.certs("seal").await;
        self.members.iter().for_each(|id| self.cluster.send_sighup(*id));
        self.maybe_kill(NOBODY);
        self.settle().await;
        patiently(async || {
            let new = self.seal_keys().await;
            (new.len() == 1 && new != old).ok_or_else(|| format!("the seal keys are {new:?}"))
        })
        .await;
        self.chatctl(&["cluster", "drop-secrets", "--yes"]).await;
    }

    async fn seal_keys(&self) -> std::collections::BTreeSet<Option<String>> {
        let nodes = self.client(self.token.clone()).cluster().await.unwrap().nodes;
        nodes.iter().map(|node| node.seal_key.as_deref().map(str::to_owned)).collect()
    }

    /// Runs a node with a clock that is days off, lets it lead, and corrects the clock.
    async fn correct_clock(&mut self, id: u64) {
        // To a slow clock, a certificate that was issued today is not valid yet, so only fast ones are tested.
        self.cluster.set_clock(id, &format!("+{}d", self.day + self.rng.within(2, 20)));
        self.restart(id).await;
        self.chatctl(&["cluster", "transfer", &id.to_string()]).await;
        self.stop(id).await;
        fs::remove_file(self.cluster.node_dir(id).join("clock")).unwrap();
        self.maybe_kill(id);
        self.start(id);
    }
}
