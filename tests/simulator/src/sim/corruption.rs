//! Injects disk corruption, never on more voters than the cluster tolerates.
//!
//! A node counts as damaged from the injection until it reports no faulty entries and its disk is fully readable.
//! Damaged nodes and lost disks together are at most a minority of the newest committed configuration. Enough
//! intact copies of every entry therefore remain, and the cluster is required to repair all corruption.
//!
//! A sole voter loses only entries that a learner or removed voter still has.

use election::NodeId;
use wal::FaultyRange;

use super::{
    disk::{SECTOR_BYTES, SimDisk},
    event_loop::World,
    fault_mix::Fault,
    fencing::Survival,
    invariants::{Checked, violated},
    node::Node,
    rng::Rng,
};

/// Maximum number of sectors corrupted at once.
const HITS_MAX: u64 = 3;
/// Size of the log's tail, in which only bit flips are injected. A synced write that is lost there looks as if it
/// never happened, so the node could not detect the loss.
const TAIL_SECTORS: usize = 128;
/// Per-mille probability that a crash corrupts the sole voter's log, if others can repair it.
const SOLE_VOTER_PER_MILLE: u64 = 500;
/// Number of attempts to find a sector of the sole voter's log whose entries another node also holds.
const ATTEMPTS_MAX: usize = 12;
/// Number of sectors at the end of the sole voter's log that are never corrupted.
const LAST_SECTORS: usize = 16;
/// Per-mille probability of corrupting a checkpoint or history file.
const ARCHIVE_PER_MILLE: u64 = 300;

/// Per-mille probability of corrupting all checkpoints of a node that is down, so that it must resynchronize.
const ALL_CHECKPOINTS_PER_MILLE: u64 = 150;

impl World {
    /// Corrupts the disk of a running or crashing node.
    pub(super) fn inject_corruption(&mut self) -> bool {
        self.clear_repaired();
        let node = self.draw_node();
        if self.corrupt_sole_voter(node) {
            return true;
        }
        if self.may_corrupt_in_pair(node) {
            self.trace.count("one of a pair was corrupted");
        } else if !self.may_be_damaged(node) {
            return false;
        }
        if self.nodes[&node].is_up() {
            if self.rng.chance(500) {
                self.trace.count("a disk was corrupted under a running node");
            } else {
                self.crash(node);
            }
        }
        let hits = self.rng.within(1, HITS_MAX);
        let was_hit =
            if !self.nodes[&node].has_process() && self.rng.chance(ALL_CHECKPOINTS_PER_MILLE) {
                self.damage_checkpoints(node)
            } else {
                (0..hits).filter(|_| self.damage_sector(node)).count() > 0
            };
        if was_hit {
            let now = self.queue.now();
            self.node_mut(node).mark_damaged(now);
        }
        was_hit
    }

    /// May corrupt the log of a sole voter that has just crashed.
    pub(super) fn corrupt_after_crash(&mut self, node: NodeId) {
        let may_corrupt = !self.is_healed
            && !self.without.contains(&Fault::Corruption)
            && self.is_sole_voter(node);
        if may_corrupt && self.rng.chance(SOLE_VOTER_PER_MILLE) && self.corrupt_sole_voter(node) {
            self.trace.count("a sole voter started with a damaged log");
        }
    }

    /// Flips a bit in the sole voter's log, in entries that a learner or removed voter holds.
    fn corrupt_sole_voter(&mut self, id: NodeId) -> bool {
        let config = self.checkers.newest_config();
        let is_alone = config.voters.iter().map(|member| member.node).eq([id]);
        let is_healthy =
            |node: &NodeId| !self.is_lost(config, *node) && !self.nodes[node].may_need_repair();
        if self.survival == Survival::Never || !is_alone || !is_healthy(&id) {
            return false;
        }
        let others = config.learners.iter().chain(&config.known).map(|member| member.node);
        let others: Vec<NodeId> = others.filter(is_healthy).collect();
        let disk = self.nodes[&id].disk.clone();
        let used = used_sectors(&disk, |name| name.starts_with("seg-"));
        let used = &used[..used.len().saturating_sub(LAST_SECTORS)];
        for _ in 0..if used.is_empty() { 0 } else { ATTEMPTS_MAX } {
            let (name, sector) = self.rng.pick(used).clone();
            let at = sector * SECTOR_BYTES as u64 + self.rng.below(SECTOR_BYTES as u64);
            let lost = self.nodes[&id].would_lose(&name, at);
            if !lost.is_empty() && others.iter().any(|other| self.can_repair(*other, id, &lost)) {
                self.trace_event("damage", id, sector, at);
                disk.corrupt(&name, at, 1);
                let now = self.queue.now();
                self.node_mut(id).mark_damaged(now);
                self.trace.count("a sole voter lost entries that other nodes hold");
                return true;
            }
        }
        false
    }

    /// Whether `other` holds the entries that `node` would lose. If `node` would not know their term, `other` must
    /// also hold the next entry, which identifies them.
    fn can_repair(&self, other: NodeId, node: NodeId, lost: &[FaultyRange]) -> bool {
        let [other, node] = [other, node].map(|id| &self.nodes[&id]);
        let Some(first) = other.first_readable() else { return false };
        let holds = |index| {
            let mark = other.shadow.durable.at(index);
            mark.is_some() && mark == node.shadow.durable.at(index)
        };
        lost.iter().all(|lost| {
            let anchor =
                if lost.term().is_some() { Some(lost.last) } else { lost.last.checked_add(1) };
            lost.first >= first && anchor.is_some_and(holds)
        })
    }

    /// Treats a log that corruption has made unopenable as a lost disk.
    pub(super) fn handle_unopenable_log(&mut self, id: NodeId, error: &wal::Error) -> Checked {
        let node = &self.nodes[&id];
        // A checkpoint can be corrupted while it is being fetched, when no scrub covers it yet.
        let was_corrupted =
            matches!(error, wal::Error::Rotten { .. }) && node.may_find_corruption(false);
        if node.damaged_at.is_none() && !was_corrupted {
            return violated(format!("unexpected disk error on node {id}: {error:?}"));
        }
        self.trace.count("a damaged log could not be opened");
        self.replace_disk(id);
        Ok(())
    }

    /// Clears the damaged flag of fully repaired nodes, so they can be corrupted again.
    pub(super) fn clear_repaired(&mut self) {
        for node in self.nodes.values_mut() {
            if (node.damaged_at.is_some() || node.is_garbled) && is_whole(node) {
                let was_damaged = node.damaged_at.take().is_some();
                self.trace.count(match (was_damaged, has_discarded_tail(node)) {
                    (true, _) => "a damaged node was fully repaired",
                    (false, false) => "a node with crash garbage was fully repaired",
                    (false, true) => "a tail that no voter could read was discarded",
                });
                node.is_garbled = false;
            }
        }
    }

    /// Whether the cluster tolerates corruption on this voter as well.
    pub(super) fn may_be_damaged(&self, node: NodeId) -> bool {
        let config = self.checkers.newest_config();
        let lost = self.lost_voters(config);
        // Log time is the median of the reachable clocks, so a wrong clock counts as a fault too.
        let is_bad = |id: &NodeId| {
            let Node { clocks, .. } = &self.nodes[id];
            let needs_repair = self.nodes[id].may_need_repair();
            lost.contains(id) || *id == node || needs_repair || clocks.is_far_off()
        };
        let bad = config.voters.iter().filter(|member| is_bad(&member.node)).count();
        config.voters.len() >= 3 && bad <= (config.voters.len() - 1) / 2 && self.may_lose(node)
    }

    /// Decides whether this crash leaves garbage in unsynced sectors. If all nodes crash together, each of them may
    /// then be uncertain where its log ends.
    pub(super) fn garbles(&mut self) -> bool {
        let garbles = self.rng.chance(self.mix.garbage_per_mille);
        if garbles {
            self.clear_repaired();
            self.trace.count("a crash left garbage");
        }
        garbles
    }

    /// Returns whether the node has a checkpoint.
    fn damage_checkpoints(&mut self, node: NodeId) -> bool {
        let sectors = damage_checkpoints(&self.nodes[&node].disk);
        for sector in &sectors {
            self.trace_event("damage", node, 0, *sector);
        }
        !sectors.is_empty()
    }

    /// Returns whether the node has a used sector.
    fn damage_sector(&mut self, node: NodeId) -> bool {
        let hit = damage_sector(&self.nodes[&node].disk, &mut self.rng);
        hit.inspect(|&(position, sector)| self.trace_event("damage", node, position, sector))
            .is_some()
    }
}

/// Corrupts one sector of every checkpoint, and returns their numbers.
pub(super) fn damage_checkpoints(disk: &SimDisk) -> Vec<u64> {
    let mut sectors = used_sectors(disk, |name| name.starts_with("checkpoint-"));
    sectors.reverse();
    sectors.dedup_by(|one, other| one.0 == other.0);
    for (name, sector) in &sectors {
        disk.zero_sector(name, *sector);
    }
    sectors.into_iter().map(|(_, sector)| sector).collect()
}

/// Corrupts one sector of the log or archive, if there is one. Returns its position among the used ones, and its number.
pub(super) fn damage_sector(disk: &SimDisk, rng: &mut Rng) -> Option<(u64, u64)> {
    let is_log = |name: &str| name.starts_with("seg-");
    let is_history =
        |name: &str| ["checkpoint-", "history-", "list-"].iter().any(|what| name.starts_with(what));
    let has_history = disk.names().iter().any(|name| is_history(name));
    let hits_archive = has_history && rng.chance(ARCHIVE_PER_MILLE);
    let used =
        used_sectors(disk, |name| if hits_archive { is_history(name) } else { is_log(name) });
    if used.is_empty() {
        return None;
    }
    let position = rng.slot(used.len());
    let (name, sector) = used[position].clone();
    let is_tail = !hits_archive && position + TAIL_SECTORS >= used.len();
    match rng.below(if is_tail { 1 } else { 5 }) {
        0 => {
            let at = sector * SECTOR_BYTES as u64 + rng.below(SECTOR_BYTES as u64);
            disk.corrupt(&name, at, 1 << rng.below(8));
        }
        1 => disk.zero_sector(&name, sector),
        2 => disk.revert_sector(&name, sector),
        3 => {
            let (other, to) = rng.pick(&used).clone();
            disk.misdirect_write((&name, sector), (&other, to));
        }
        _ => disk.make_sector_unreadable(&name, sector),
    }
    Some((position as u64, sector))
}

/// Returns the non-empty sectors of the files whose names match `is_wanted`.
fn used_sectors(disk: &SimDisk, is_wanted: impl Fn(&str) -> bool) -> Vec<(String, u64)> {
    let names = disk.names().into_iter().filter(|name| is_wanted(name));
    let used = names.flat_map(|name| {
        let sectors = disk.used_sectors(&name);
        sectors.into_iter().map(move |sector| (name.clone(), sector))
    });
    used.collect()
}

/// Whether the node reports no faulty entries and its disk confirms that.
fn is_whole(node: &Node) -> bool {
    let process = node.process.as_ref();
    let reports_intact =
        process.is_some_and(|process| process.runtime.replica().status().faulty.is_empty());
    reports_intact && node.shadow.durable.is_whole() && node.is_readable()
}

/// Whether this process has discarded a tail that no voter could read.
fn has_discarded_tail(node: &Node) -> bool {
    let process = node.process.as_ref();
    process.is_some_and(|process| process.runtime.replica().status().discarded_from.is_some())
}
