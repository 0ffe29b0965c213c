//! The failures of a round. One host is spared those that destroy data, because nothing survives the last disk.

use std::{fs, str::FromStr, time::Duration};

use super::{
    Round,
    hosts::{Host, copy},
    operator::STEPS_PER_HOST_MAX,
};
use crate::{
    chaos::network::NetworkFault,
    cluster::load_fault::{DAMAGING_TOPIC, LOAD_FAULT_VAR},
    sim::rng::Rng,
};

/// Long enough for some messages, and for a restarted node to meet its peers.
const CHAT_TIME: Duration = Duration::from_secs(3);

/// A kind of failure.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Fault {
    /// A data directory is replaced by an older copy.
    RolledBack,
    /// The same for a copy that was made while its node was the last voter.
    LastVoterRolledBack,
    /// The last voter's host reboots, while the others are off or lost.
    LastVoterRebooted,
    /// A host is removed while it is off, another is invited, and the first returns with or without its data.
    Removed,
    /// The same for the newest host, which returns without its data. Then the invited host is lost.
    SuccessorLost,
    /// A bit flips in a node's state.
    Flipped,
    /// A node is killed, and stays off.
    Stopped,
    /// A host is gone. It may turn up once it has been replaced.
    Lost,
    /// A data directory is empty.
    Wiped,
    /// A node does not start, because a file is damaged.
    Damaged,
    /// A host gets another address.
    Moved,
    /// A clock is some hours or 300 days off.
    WrongClock,
    /// A disk is full.
    FullDisk,
    /// A disk takes seconds for a sync.
    SlowDisk,
    /// A firewall drops the packets of other nodes.
    Firewall,
    /// Most hosts are stopped, wiped or lost at once.
    LostQuorum,
}

/// The first six need a healthy cluster, and so come first.
const ALL: [Fault; 16] = {
    use Fault::{
        Damaged, Firewall, Flipped, FullDisk, LastVoterRebooted, LastVoterRolledBack, Lost,
        LostQuorum, Moved, Removed, RolledBack, SlowDisk, Stopped, SuccessorLost, Wiped,
        WrongClock,
    };
    [
        RolledBack,
        LastVoterRolledBack,
        LastVoterRebooted,
        Removed,
        SuccessorLost,
        Flipped,
        Stopped,
        Lost,
        Wiped,
        Damaged,
        Moved,
        WrongClock,
        FullDisk,
        SlowDisk,
        Firewall,
        LostQuorum,
    ]
};
const FIRST_ONLY: usize = 6;

impl FromStr for Fault {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let found = ALL.into_iter().find(|fault| format!("{fault:?}") == name);
        found.ok_or_else(|| format!("{name} is none of {ALL:?}"))
    }
}

impl Fault {
    /// Whether it can hit the spared host too.
    const fn keeps_data(self) -> bool {
        use Fault::{Flipped, FullDisk, LastVoterRebooted, SlowDisk, Stopped, WrongClock};
        matches!(self, LastVoterRebooted | Flipped | Stopped | WrongClock | FullDisk | SlowDisk)
    }

    pub(super) fn draw(nodes: u64, rng: &mut Rng) -> Vec<Self> {
        let fits = |it: &&Self| {
            nodes > 1
                || matches!(
                    it,
                    Self::Flipped
                        | Self::Stopped
                        | Self::Moved
                        | Self::WrongClock
                        | Self::FullDisk
                        | Self::SlowDisk
                )
        };
        let mut pick = |from: &[Self]| **rng.pick(&Vec::from_iter(from.iter().filter(fits)));
        let both = [pick(&ALL), pick(&ALL[FIRST_ONLY..])];
        both[..if rng.chance(600) { 2 } else { 1 }].to_vec()
    }
}

impl Round {
    pub(super) async fn inject(&mut self, fault: Fault, spared: usize) {
        let wanted = self.hosts.filter(Host::is_wanted);
        let others = Vec::from_iter(wanted.iter().copied().filter(|host| *host != spared));
        // If all hosts move, their lists of nodes must be edited.
        let is_single = self.hosts.filter(|it| it.id().is_some()).len() == 1;
        let victims = if fault.keeps_data() || is_single { &wanted } else { &others };
        if victims.is_empty() {
            return;
        }
        let newest = victims.last().filter(|_| fault == Fault::SuccessorLost);
        let host = *newest.unwrap_or_else(|| self.rng.pick(victims));
        self.say(&format!("fault: {fault:?} on host {}", host + 1));
        let hits_many = matches!(fault, Fault::LostQuorum | Fault::LastVoterRebooted);
        self.steps.1 += STEPS_PER_HOST_MAX * if hits_many { others.len() } else { 1 };
        let peers = Vec::from_iter(wanted.iter().copied().filter(|it| *it != host));
        match fault {
            Fault::RolledBack => self.roll_back(host, &peers, false).await,
            Fault::LastVoterRolledBack => self.roll_back(host, &peers, true).await,
            Fault::LastVoterRebooted => self.reboot_last_voter(host, &peers, spared).await,
            Fault::Removed => {
                self.remove(host).await;
                let is_empty = self.rng.chance(500);
                self.come_back(host, is_empty);
            }
            Fault::SuccessorLost => {
                let successor = self.remove(host).await;
                self.come_back(host, true);
                self.hosts.pause(CHAT_TIME).await;
                self.lose(successor);
                self.steps.1 += STEPS_PER_HOST_MAX;
            }
            Fault::Flipped => self.flip(host).await,
            Fault::Stopped if self.rng.chance(500) => self.hosts.all[host].power_off(),
            Fault::Stopped => self.hosts.all[host].kill(),
            Fault::Lost => self.lose(host),
            Fault::Wiped => self.wipe(host),
            Fault::Damaged => {
                let it = &mut self.hosts.all[host];
                it.kill();
                it.has_lost_data = true;
                fs::write(it.data().join("genesis"), "damaged").unwrap();
            }
            Fault::Moved => {
                let address = self.hosts.new_address();
                self.maybe_reboot(host, |round| round.hosts.set_address(host, address));
            }
            Fault::WrongClock => {
                let offset = *self.rng.pick(&["+300d", "+300d", "+3d", "-20h"]);
                self.say(&format!("  its clock is at {offset}"));
                // A running node ignores a jump for half a minute.
                if !self.maybe_reboot(host, |round| round.hosts.all[host].set_clock(offset)) {
                    self.hosts.pause(Duration::from_secs(30)).await;
                }
            }
            Fault::FullDisk => {
                let free = *self.rng.pick(&[0, 20 << 20]);
                self.maybe_reboot(host, |round| round.hosts.all[host].set_free_space(Some(free)));
            }
            Fault::SlowDisk => self.hosts.all[host]
                .slow_disk_down(Duration::from_millis(*self.rng.pick(&[400, 3_000]))),
            Fault::Firewall => {
                self.hosts.network.apply(self.hosts.all[host].number, NetworkFault::DropInbound);
            }
            Fault::LostQuorum => self.lose_quorum(&others),
        }
    }

    /// Makes a change to a running host, or during its reboot. Returns whether it has rebooted.
    fn maybe_reboot(&mut self, host: usize, change: impl FnOnce(&mut Self)) -> bool {
        let reboots = self.hosts.all[host].is_running() && self.rng.chance(600);
        if reboots {
            self.say("  it reboots");
            self.hosts.all[host].power_off();
        }
        change(self);
        if reboots {
            self.hosts.start(host);
        }
        reboots
    }

    fn lose(&mut self, host: usize) {
        let it = &mut self.hosts.all[host];
        it.power_off();
        (it.is_lost, it.newer_data, it.last_error) = (true, None, None);
        self.hosts.network.set_address(it.number, None);
    }

    fn lose_quorum(&mut self, others: &[usize]) {
        let count = self.rng.within(others.len() as u64 / 2 + 1, others.len() as u64);
        let victims = &others[..usize::try_from(count).unwrap()];
        victims.iter().for_each(|host| self.hosts.all[*host].power_off());
        for host in victims {
            let fate = *self.rng.pick(&[Fault::Stopped, Fault::Lost, Fault::Lost, Fault::Wiped]);
            self.say(&format!("  host {} is {fate:?}", host + 1));
            if fate == Fault::Lost {
                self.lose(*host);
            } else if fate == Fault::Wiped {
                self.wipe(*host);
            }
        }
    }

    /// Takes a stopped node's data away. The operator may still have it, as on a disk that is not mounted.
    fn take_data(&mut self, host: usize) {
        let (it, is_kept) = (&mut self.hosts.all[host], self.rng.chance(500));
        if is_kept && !it.has_lost_data {
            let kept = self.hosts.home.path().join(format!("newer-{host}"));
            copy(&it.data(), &kept);
            it.newer_data = Some(kept);
        }
        it.has_lost_data = true;
        fs::remove_dir_all(it.data()).unwrap();
    }

    fn wipe(&mut self, host: usize) {
        self.hosts.all[host].kill();
        self.take_data(host);
        fs::create_dir(self.hosts.all[host].data()).unwrap();
        self.hosts.start(host);
    }

    async fn stop_in_turn(&mut self, hosts: impl IntoIterator<Item = &usize>) {
        for host in hosts {
            self.hosts.stop(&[*host]).await;
        }
    }

    async fn reboot_last_voter(&mut self, host: usize, peers: &[usize], spared: usize) {
        self.stop_in_turn(peers).await;
        self.hosts.pause(CHAT_TIME).await;
        self.hosts.all[host].power_off();
        self.hosts.start(host);
        let are_lost = self.rng.chance(600);
        for peer in peers.iter().filter(|peer| are_lost && **peer != spared) {
            self.say(&format!("  host {} is Lost", peer + 1));
            self.lose(*peer);
        }
    }

    /// Copies a host's data, lets all hosts go on, and restores the copy. With `is_last`, the peers stop before it both
    /// times. It then starts before or after them.
    async fn roll_back(&mut self, host: usize, peers: &[usize], is_last: bool) {
        let (data, old) = (self.hosts.all[host].data(), self.hosts.home.path().join("older"));
        let stopped = if is_last { peers } else { &[] };
        self.stop_in_turn(stopped.iter().chain([&host])).await;
        copy(&data, &old);
        stopped.iter().chain([&host]).for_each(|it| self.hosts.start(*it));
        self.hosts.pause(CHAT_TIME * 3).await;

        let starts_first = self.rng.chance(600);
        self.stop_in_turn(stopped.iter().chain([&host])).await;
        if starts_first {
            self.say("  it starts first");
            self.hosts.stop(peers).await;
        }
        if self.rng.chance(500) {
            self.say("  it reboots");
            self.hosts.all[host].power_off();
        }
        self.take_data(host);
        copy(&old, &data);
        let (first, then) = if starts_first { (&[host][..], peers) } else { (peers, &[host][..]) };
        first.iter().for_each(|it| self.hosts.start(*it));
        self.hosts.pause(CHAT_TIME).await;
        if is_last && starts_first && self.rng.chance(500) {
            return self.say("  the others stay off");
        }
        then.iter().for_each(|it| self.hosts.start(*it));
        self.hosts.pause(CHAT_TIME * 2).await;
        // Its peers may have repaired it.
        let it = &mut self.hosts.all[host];
        if it.is_running() && it.last_error.is_none() {
            (it.has_lost_data, it.newer_data) = (false, None);
        }
    }

    /// Returns the host that is invited in its place.
    async fn remove(&mut self, host: usize) -> usize {
        let id = self.hosts.all[host].id().unwrap().to_string();
        self.hosts.stop(&[host]).await;
        self.hosts.all[host].unwanted_after = Some(self.team.sent());
        self.chatctl_ok(&["cluster", "remove", &id]).await;
        self.add_host().await
    }

    fn come_back(&mut self, host: usize, is_empty: bool) {
        if is_empty {
            self.say("  it returns with an empty data directory");
            self.wipe(host);
            self.hosts.all[host].newer_data = None;
        } else {
            self.say("  it returns with its data");
            self.hosts.start(host);
        }
    }

    /// A lost host turns up after the cluster has healed. Its address may be taken by then.
    pub(super) fn bring_back_lost_host(&mut self) -> bool {
        let Some(host) = self.hosts.find(|it| it.is_lost).filter(|_| self.rng.chance(600)) else {
            return false;
        };
        self.say(&format!("fault: the lost host {} turns up", host + 1));
        let (address, it) = (self.hosts.new_address(), &mut self.hosts.all[host]);
        (it.is_lost, it.unwanted_after) = (false, Some(it.messages().last().copied().unwrap_or(0)));
        self.hosts.set_address(host, address);
        self.steps = (0, STEPS_PER_HOST_MAX);
        let is_empty = self.rng.chance(500);
        self.come_back(host, is_empty);
        true
    }

    async fn flip(&mut self, host: usize) {
        self.hosts.stop(&[host]).await;
        let mut command = self.hosts.node_command(host);
        command.env(LOAD_FAULT_VAR, "flip");
        self.hosts.become_node(host, command);
        // The flip drops the invites, and a deletion causes the checkpoints that show it.
        self.chatctl_ok(&["admin", "invite"]).await;
        self.chatctl_ok(&["channel", "topic", "general", DAMAGING_TOPIC]).await;
        let message = crate::operator_cli::send(&self.team.client(), "a typo").await;
        self.chatctl_ok(&["delete", &message.id.to_string()]).await;
    }
}
