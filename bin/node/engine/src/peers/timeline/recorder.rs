//! Turns a node's periodic observations into events, deterministically.

use std::collections::BTreeMap;

use chat::limits::SECOND_US;
use serde::{Deserialize, Serialize};

use super::TimelineEventKind as Kind;

/// The number of events that are kept. Older ones are dropped.
pub(super) const EVENTS_MAX: usize = 100;
/// A shorter silence is no failure: a link may just be reconnecting.
const FAILED_AFTER_US: u64 = SECOND_US;
/// A longer gap between observations means that this node was paused, so the silence of its peers says nothing.
const PAUSED_AFTER_US: u64 = SECOND_US / 2;
/// Histories whose coverage differs by less than this are equally good.
const COVERAGE_MARGIN_US: u64 = SECOND_US;
/// How often a node that is back offers its history, a second apart. Its links come up one by one.
const OFFERS: u8 = 3;

/// The cluster as this node sees it at one moment.
#[derive(Clone, Debug)]
pub(super) struct Observation {
    pub(super) me: u64,
    /// The monotonic clock.
    pub(super) now_us: u64,
    /// The wall clock.
    pub(super) time_us: u64,
    pub(super) leader: Option<u64>,
    pub(super) has_leader_contact: bool,
    /// Whether the reachable nodes are too few to serve.
    pub(super) is_down: bool,
    /// Every member, with its report if that is recent.
    pub(super) members: BTreeMap<u64, Option<Contact>>,
}

/// A member's report.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Contact {
    /// Its arrival, on the monotonic clock.
    pub(super) at_us: u64,
    pub(super) applied: u64,
    pub(super) is_draining: bool,
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Serialize)]
pub(super) struct Event {
    pub(super) time_us: u64,
    pub(super) kind: Kind,
    pub(super) node: u64,
    pub(super) took_ms: Option<u64>,
}

/// The part of the state that nodes exchange. The encoding is positional, so a later version may only append.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(super) struct History {
    /// For how long its observers were in contact with a leader.
    coverage_us: u64,
    events: Vec<Event>,
    /// The last leader that an event names.
    leader: Option<u64>,
    is_down: bool,
    recovering: BTreeMap<u64, Recovery>,
}

#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
enum Recovery {
    Absent,
    CatchingUp { to_index: u64 },
}

#[derive(Debug, Default)]
pub(super) struct Recorder {
    history: History,
    contacts: BTreeMap<u64, Contact>,
    observed_us: u64,
    /// The end of this node's last pause.
    resumed_us: u64,
    leader_contact_us: u64,
    offers_sent: u8,
    next_offer_us: u64,
}

impl Recorder {
    pub(super) fn events(&self) -> &[Event] {
        &self.history.events
    }

    /// Records the changes. Returns the history if it is to be broadcast.
    pub(super) fn observe(&mut self, seen: &Observation) -> Option<&History> {
        if seen.now_us.saturating_sub(self.observed_us) > PAUSED_AFTER_US {
            self.resumed_us = seen.now_us;
        }
        self.observed_us = seen.now_us;
        // Before its first leader, a starting node cannot tell a failure from a peer that it has not met yet.
        if self.history.leader.is_some() {
            self.observe_members(seen);
        }
        self.observe_leader(seen);
        if !seen.has_leader_contact || seen.is_down {
            return None;
        }
        let silence_us = seen.now_us.saturating_sub(self.leader_contact_us);
        self.leader_contact_us = seen.now_us;
        if silence_us < COVERAGE_MARGIN_US {
            self.history.coverage_us = self.history.coverage_us.saturating_add(silence_us);
        } else {
            self.offers_sent = 0;
        }
        if self.offers_sent == OFFERS || seen.now_us < self.next_offer_us {
            return None;
        }
        self.offers_sent += 1;
        self.next_offer_us = seen.now_us + SECOND_US;
        Some(&self.history)
    }

    /// Adopts a peer's history if it covers more. Returns this node's if that does, for broadcasting.
    pub(super) fn receive(&mut self, other: History) -> Option<&History> {
        let (own_us, other_us) = (self.history.coverage_us, other.coverage_us);
        if own_us.abs_diff(other_us) < COVERAGE_MARGIN_US || other.events.len() > EVENTS_MAX {
            return None;
        }
        if own_us > other_us {
            return (!self.history.is_down).then_some(&self.history);
        }
        // This node's own contacts may be older than the events that it adopts.
        (self.resumed_us, self.leader_contact_us) = (self.observed_us, self.observed_us);
        self.offers_sent = 0;
        self.history = other;
        None
    }

    fn observe_leader(&mut self, seen: &Observation) {
        if seen.is_down {
            if self.history.leader.is_some() && !self.history.is_down {
                self.history.is_down = true;
                self.record(seen.time_us, Kind::QuorumLost, seen.me, None);
            }
            return;
        }
        let Some(leader) = seen.leader else { return };
        let took_ms = Some(seen.now_us.saturating_sub(self.leader_contact_us) / 1_000);
        match self.history.leader.replace(leader) {
            None => self.record(seen.time_us, Kind::Started, leader, None),
            Some(_) if self.history.is_down => {
                self.record(seen.time_us, Kind::QuorumRestored, leader, took_ms);
            }
            Some(previous) if previous != leader => {
                self.record(seen.time_us, Kind::TookOver, leader, took_ms);
            }
            Some(_) => {}
        }
        self.history.is_down = false;
    }

    fn observe_members(&mut self, seen: &Observation) {
        self.contacts.retain(|node, _| seen.members.contains_key(node));
        self.history.recovering.retain(|node, _| seen.members.contains_key(node));
        for (&node, &contact) in &seen.members {
            match (contact, self.history.recovering.get(&node)) {
                (None, None | Some(Recovery::CatchingUp { .. })) => {
                    self.observe_silence(seen, node);
                }
                (Some(_), Some(Recovery::Absent)) => {
                    let applied = seen.members.values().flatten().map(|it| it.applied);
                    let to_index = applied.max().unwrap_or(0);
                    self.history.recovering.insert(node, Recovery::CatchingUp { to_index });
                    self.record(seen.time_us, Kind::Returned, node, None);
                }
                (Some(contact), Some(Recovery::CatchingUp { to_index }))
                    if contact.applied >= *to_index && !self.history.is_down =>
                {
                    self.history.recovering.remove(&node);
                    self.record(seen.time_us, Kind::CaughtUp, node, None);
                }
                (Some(_), _) | (None, Some(Recovery::Absent)) => {}
            }
            self.contacts.extend(contact.map(|contact| (node, contact)));
        }
    }

    fn observe_silence(&mut self, seen: &Observation, node: u64) {
        let Some(&Contact { at_us, is_draining, .. }) = self.contacts.get(&node) else { return };
        if seen.now_us < at_us.max(self.resumed_us) + FAILED_AFTER_US {
            return;
        }
        self.history.recovering.insert(node, Recovery::Absent);
        let kind = if is_draining { Kind::Stopped } else { Kind::Failed };
        let time_us = seen.time_us.saturating_sub(seen.now_us - at_us);
        // An election is over before its cause is certain, so the cause goes in front of it.
        let is_later =
            |it: &&Event| it.node != node && (time_us..=seen.time_us).contains(&it.time_us);
        let later = self.history.events.iter().rev().take_while(is_later).count();
        self.insert(later, Event { time_us, kind, node, took_ms: None });
    }

    fn record(&mut self, time_us: u64, kind: Kind, node: u64, took_ms: Option<u64>) {
        self.insert(0, Event { time_us, kind, node, took_ms });
    }

    /// Adds an event before the last `later` ones.
    fn insert(&mut self, later: usize, event: Event) {
        let events = &mut self.history.events;
        events.insert(events.len() - later, event);
        if events.len() > EVENTS_MAX {
            events.remove(0);
        }
    }
}
