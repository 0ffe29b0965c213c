//! The inputs of a [`Replica`](crate).

use bytes::Bytes;
use election::{EntryId, Latency, Micros, NodeId, StoreId, Ticket, VoterId};
use wal::{Entry, FaultyRange};

use crate::{FenceMethod, Fork, Member, Message, Setting, Settings};

/// The two clocks at the moment of an input, read by the driver.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Now {
    /// The monotonic clock, used for timers.
    pub monotonic: Micros,
    /// The wall clock in microseconds since 1970, used only for timestamps and epoch ids.
    pub wall: Micros,
}

/// The driver's id for a proposal, unique within the process.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct ProposalId(pub u64);

/// The driver's id for a linearizable read, unique within the process.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct ReadId(pub u64);

/// The core's id for a disk read of old log entries.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct FetchId(pub u64);

/// A single-step change of membership, leadership or settings. Changes are idempotent.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Change {
    /// Adds a node as a learner, and raises the target size by one. It is promoted once it has caught up. With a store
    /// id, only that store is admitted; without one, the first that connects.
    Add(Member),
    /// Removes the node permanently, and lowers the target size by one.
    Remove(NodeId),
    /// Removes the node's lost store, and makes the node a learner that awaits a new one. If a store id is given
    /// and the node already has a different one, the change counts as done.
    Replace(NodeId, Option<StoreId>),
    /// Transfers leadership to this voter, or to the best successor.
    Transfer(Option<NodeId>),
    /// Changes a setting.
    Set(Setting),
}

/// Marks a [`Change::Add`] as a change of addresses. Store ids are random, so no store has it.
const SAME_STORE: Option<StoreId> = Some(StoreId(u128::MAX));
/// Marks a [`Change::Replace`] as a change of several settings. No member has this id, so release 0.6.0 refuses it.
const NO_NODE: NodeId = NodeId(0);

impl Change {
    /// Changes several settings in one configuration. Returns `None` if a value is invalid.
    ///
    /// Like [`Change::set_address`], it cannot be a variant of its own. It is a marked [`Change::Replace`] whose store id
    /// has 32 bits for each setting, which are 0 if that stays as it is.
    #[must_use]
    pub fn set_all(settings: &[Setting]) -> Option<Self> {
        let mut values = [0; 4];
        for &setting in settings {
            Settings::default().with(setting).check().ok()?;
            match setting {
                Setting::AutoShrink(is_on) => values[0] = 1 + u32::from(is_on),
                Setting::DeadAfter(delay) => values[1] = u32::try_from(delay.0).ok()?,
                Setting::SoloAfter(delay) => values[2] = u32::try_from(delay.0).ok()?,
                Setting::MinCopies(copies) => values[3] = u32::from(copies),
            }
        }
        let bits = values.into_iter().fold(0, |bits, value| bits << 32 | u128::from(value));
        Some(Self::Replace(NO_NODE, Some(StoreId(bits))))
    }

    /// The settings after this change, if it changes settings.
    #[must_use]
    pub fn settings_after(&self, before: Settings) -> Option<Settings> {
        if let Self::Set(setting) = self {
            return Some(before.with(*setting));
        }
        let &Self::Replace(NO_NODE, Some(StoreId(bits))) = self else { return None };
        let value =
            |shift: u32| u64::try_from((bits >> shift) & 0xffff_ffff).ok().filter(|it| *it > 0);
        Some(Settings {
            auto_shrink: value(96).map_or(before.auto_shrink, |it| it > 1),
            dead_after: value(64).map_or(before.dead_after, Micros),
            solo_after: value(32).map_or(before.solo_after, Micros),
            min_copies: value(0).map_or(before.min_copies, |it| u8::try_from(it).unwrap_or(0)),
        })
    }

    /// Changes a member's stored addresses, and nothing else. An empty address stays as it is.
    ///
    /// Programs match this enum exhaustively, so the change is a marked [`Change::Add`] and not a variant of its own.
    #[must_use]
    pub fn set_address(node: NodeId, peer: &str, client: &str) -> Self {
        Self::Add(Member {
            node,
            store: SAME_STORE,
            peer: peer.to_owned(),
            client: client.to_owned(),
        })
    }

    /// Whether [`Change::set_address`] has made this change.
    #[must_use]
    pub fn sets_address(&self) -> bool {
        matches!(self, Self::Add(member) if member.store == SAME_STORE)
    }

    /// Gives a member's place to the store `new` in one step, so that no other store can take it in between. It is
    /// refused with [`AlreadyMember`](crate::ProposeError::AlreadyMember) if the member has neither that store nor
    /// `lost`. Only the server uses it, once no member runs release 0.8.0.
    ///
    /// Like [`Change::set_address`], it is a marked [`Change::Add`]: it has no peer address, and `lost` as its URL.
    #[doc(hidden)]
    #[must_use]
    pub fn replace_with(node: NodeId, lost: Option<StoreId>, new: StoreId) -> Self {
        let client = format!("{:032x}", lost.map_or(0, |store| store.0));
        Self::Add(Member { node, store: Some(new), peer: String::new(), client })
    }

    /// The lost and the new store, if [`Change::replace_with`] has made this change.
    #[doc(hidden)]
    #[must_use]
    pub fn replaced_stores(&self) -> Option<(Option<StoreId>, StoreId)> {
        let Self::Add(Member { store, peer, client, .. }) = self else { return None };
        let new = store.filter(|_| peer.is_empty() && !self.sets_address())?;
        let lost = u128::from_str_radix(client, 16).ok()?;
        Some(((lost != 0).then_some(StoreId(lost)), new))
    }
}

/// The free disk space for the log. The levels are staggered so that followers whose disks fill at the same rate
/// can still store what the leader accepted.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum DiskSpace {
    /// Enough to lead.
    Enough,
    /// Enough to follow, but a leader rejects the commands that may not use the reserve.
    Low,
    /// No space for commands, except those that may use the reserve. Other operations continue.
    None,
}

/// Returns whether the command with this body may use the reserve of a disk that is short of space.
pub type ReserveFilter = fn(&[u8]) -> bool;

/// A change in the link to a peer.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum LinkEvent {
    /// Connected, and the peer's certificate and hello name this identity. Whatever was in flight on
    /// an earlier connection is lost: the core probes again.
    Up(VoterId),
    /// Lost for any reason. This does not prove that the peer is down.
    Lost,
    /// The peer closed the link, authenticated, because it is stepping down or stopping. An election may start
    /// immediately.
    SteppedDown,
}

/// An input to the replica. No sequence of inputs, especially from peers, makes `handle` panic.
#[derive(Clone, Debug, PartialEq)]
pub enum Input {
    /// The deadline has passed. An early wake does nothing.
    Wake,
    /// A message from a peer that the transport has authenticated. The peer may be in a configuration that has not
    /// arrived here yet.
    Message {
        /// The sender.
        from: VoterId,
        /// The message.
        message: Message,
    },
    /// A local client's proposal. Results in one [`Effect::Reply`](crate::Effect::Reply).
    Propose {
        /// The proposal's id.
        id: ProposalId,
        /// The command. The leader prepends its timestamp.
        body: Bytes,
    },
    /// An operator's change. Results in one [`Effect::Reply`](crate::Effect::Reply), with the index of the
    /// configuration entry.
    Reconfigure {
        /// The proposal's id.
        id: ProposalId,
        /// The change.
        change: Change,
    },
    /// A local client's linearizable read. Results in one [`Effect::ReadReady`](crate::Effect::ReadReady) or
    /// [`Effect::ReadFailed`](crate::Effect::ReadFailed).
    Read {
        /// The read's id.
        id: ReadId,
    },
    /// Every persist operation up to this ticket is fsynced.
    Durable(Ticket),
    /// The result of [`Effect::Fetch`](crate::Effect::Fetch): consecutive entries from the requested index. There
    /// may be fewer than requested, and none if they are no longer available.
    Fetched {
        /// The id of the fetch.
        fetch: FetchId,
        /// The entries.
        entries: Vec<Entry>,
    },
    /// All unreadable ranges of the log, sent when new ones are found after startup.
    Damaged {
        /// Ascending and disjoint, as the log lists it.
        ranges: Vec<FaultyRange>,
    },
    /// The log on disk now starts after `base`. Earlier entries are committed and in a checkpoint.
    Purged {
        /// The last purged entry.
        base: EntryId,
    },
    /// A checkpoint is due. The leader appends an entry at which every node takes one; other nodes ignore this.
    Checkpoint,
    /// The link to a peer changed.
    Link {
        /// The peer.
        peer: NodeId,
        /// The change.
        event: LinkEvent,
    },
    /// A state transfer found that this peer's checkpoint belongs to another history.
    ForkedCheckpoint {
        /// The peer that offered the checkpoint.
        from: VoterId,
        /// The position of the fork.
        fork: Fork,
    },
    /// Fresh random bits for epoch ids. The driver renews them often, so that a virtual machine that is resumed
    /// twice from one snapshot does not use the same id twice.
    Entropy(u128),
    /// The free disk space for the log.
    Space(DiskSpace),
    /// Starts a graceful shutdown: transfer leadership and stop accepting proposals.
    Shutdown,
    /// Drains a node. It transfers leadership, and neither campaigns nor accepts a transfer until this is undone or
    /// it restarts. A request for another node is forwarded.
    Drain {
        /// The node.
        node: NodeId,
        /// Whether to undo the drain.
        undo: bool,
    },
    /// The nodes that this node can currently fence, each with the method.
    FenceMethods(Vec<(NodeId, FenceMethod)>),
    /// Fence commands between this node and a peer are killed after `timeout`, so the two can take turns.
    FenceTimeout {
        /// The peer.
        peer: NodeId,
        /// The longer of the two nodes' timeouts.
        timeout: Micros,
    },
    /// The result of [`Effect::Fence`](crate::Effect::Fence): the node was down at some time after the request.
    Fenced(NodeId),
    /// The fence command for this node failed.
    FenceFailed(NodeId),
    /// The measured network and disk latency, to which timeouts adapt.
    Latency(Latency),
    /// For each voter that has reported it, its round-trip time to the nearest majority. A leader uses it to find a
    /// better placed successor.
    QuorumRtts(Vec<(NodeId, Micros)>),
    /// Whether to advertise the cluster's feature level instead of the supported one, so that it does not rise.
    HoldLevel(bool),
}
