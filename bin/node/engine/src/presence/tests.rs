//! Tests of the presence state machines, on simulated time.

use std::time::Duration;

use futures_util::FutureExt as _;
use proptest::prelude::*;
use replication::codec::PRESENCE_BYTES_MAX;

use super::{
    Presence::{Away, Offline, Online},
    roster::{
        BATCH_DELAY, GRACE_PERIOD, HEARTBEAT_INTERVAL, SNAPSHOT_INTERVAL, SOURCE_TIMEOUT,
        SOURCES_MAX, TYPING_BATCH_MAX, TYPING_DELAY, TYPING_INTERVAL, USERS_PER_NODE_MAX,
    },
    subscribers::{PENDING_TYPING_MAX, TYPING_VIEWERS_MAX},
    *,
};

const ANN: AccountId = AccountId(1);
const BOB: AccountId = AccountId(2);
const GENERAL: ConversationKey = ConversationKey::Channel(ConversationId(9));

const fn typing(account: AccountId) -> Typing {
    Typing { account, conversation: GENERAL, thread: None }
}

/// Nodes that broadcast to each other. Node 0 is the observer.
struct Network {
    now: Instant,
    nodes: Vec<Roster>,
    /// The node whose packets are lost.
    muted: Option<usize>,
    sent: Vec<Packet>,
    /// Ann's changes of presence, as node 0 published them.
    seen: Vec<Presence>,
    typing: Vec<Typing>,
}

impl Network {
    fn new() -> Self {
        let now = Instant::now();
        let nodes = (0..3).map(|id| Roster::new(id, now)).collect();
        Self { now, nodes, muted: None, sent: Vec::new(), seen: Vec::new(), typing: Vec::new() }
    }

    /// Ticks each node at its deadlines, and only then.
    fn run(&mut self, duration: Duration) {
        let end = self.now + duration;
        for _ in 0..10_000 {
            let deadlines = self.nodes.iter().map(Roster::deadline).zip(0..);
            let Some((deadline, from)) = deadlines.min().filter(|(at, _)| *at <= end) else {
                self.now = end;
                return;
            };
            self.now = self.now.max(deadline);
            let output = self.nodes[from].tick(self.now);
            if from == 0 {
                let ann = output.changes.iter().filter(|(account, _)| *account == ANN);
                self.seen.extend(ann.map(|(_, presence)| presence));
                self.seen.dedup();
                self.typing.extend(output.typing);
            }
            for packet in output.packets.into_iter().filter(|_| self.muted != Some(from)) {
                for to in (0..self.nodes.len()).filter(|to| *to != from) {
                    self.nodes[to].receive(Packet::decode(&packet.encode()).unwrap(), self.now);
                }
                self.sent.push(packet);
            }
        }
        panic!("a node is spinning");
    }

    fn settle(&mut self) {
        self.run(2 * BATCH_DELAY);
    }

    fn connect(&mut self, node: usize, account: AccountId) {
        self.nodes[node].connect(account, false, self.now);
        self.settle();
    }

    fn snapshots(&self) -> usize {
        self.sent.iter().filter(|packet| matches!(packet, Packet::Snapshot { .. })).count()
    }
}

#[test]
fn user_is_away_only_while_all_sockets_on_all_nodes_are_idle() {
    let mut net = Network::new();
    for node in [1, 1, 2] {
        net.connect(node, ANN);
    }
    for (node, is_idle, expected) in
        [(1, true, Online), (2, true, Online), (1, true, Away), (2, false, Online)]
    {
        net.nodes[node].set_idle(ANN, is_idle, net.now);
        net.settle();
        assert_eq!(net.seen.last(), Some(&expected));
    }
}

#[test]
fn reconnecting_within_the_grace_period_does_not_flicker() {
    let mut net = Network::new();
    net.connect(1, ANN);
    net.nodes[1].disconnect(ANN, false, true, net.now);
    net.run(GRACE_PERIOD.saturating_sub(Duration::from_secs(1)));
    net.connect(2, ANN);
    net.run(2 * SOURCE_TIMEOUT);
    assert_eq!(net.seen, [Online]);
    net.nodes[2].disconnect(ANN, false, true, net.now);
    net.run(GRACE_PERIOD + 2 * BATCH_DELAY);
    assert_eq!(net.seen, [Online, Offline]);
}

#[test]
fn users_of_a_dead_node_expire_and_reappear_elsewhere() {
    let mut net = Network::new();
    net.connect(1, ANN);
    net.muted = Some(1);
    net.run(Duration::from_secs(5));
    assert_eq!(net.seen, [Online]);
    net.run(Duration::from_secs(5));
    assert_eq!(net.seen, [Online, Offline]);
    net.connect(2, ANN);
    assert_eq!(net.seen, [Online, Offline, Online]);
}

#[test]
fn restarted_node_learns_the_lists_and_its_users_have_time_to_return() {
    let mut net = Network::new();
    net.connect(1, ANN);
    net.connect(2, BOB);
    net.nodes[1] = Roster::new(7, net.now);
    net.settle();
    assert_eq!(net.nodes[1].presence(BOB), Online);
    net.run(Duration::from_secs(3));
    net.connect(1, ANN);
    net.run(2 * SOURCE_TIMEOUT);
    assert_eq!(net.seen, [Online]);
}

#[test]
fn lost_update_is_repaired_by_one_snapshot_and_then_only_heartbeats_follow() {
    let mut net = Network::new();
    net.connect(1, BOB);
    net.muted = Some(1);
    net.nodes[1].disconnect(BOB, false, false, net.now);
    net.connect(1, ANN);
    assert_eq!((net.nodes[0].presence(BOB), net.snapshots()), (Online, 0));
    net.muted = None;
    net.run(HEARTBEAT_INTERVAL + BATCH_DELAY);
    assert_eq!((&net.seen[..], net.nodes[0].presence(BOB)), (&[Online][..], Offline));
    assert_eq!(net.snapshots(), 1);
    net.sent.clear();
    net.run(10 * HEARTBEAT_INTERVAL);
    let is_heartbeat =
        |it: &Packet| matches!(it, Packet::Update { changes, .. } if changes.is_empty());
    assert!(net.sent.len() == 30 && net.sent.iter().all(is_heartbeat), "{:?}", net.sent);
}

#[test]
fn snapshots_are_rate_limited() {
    let mut net = Network::new();
    for _ in 0..20 {
        net.nodes[1].receive(Packet::SnapshotRequest { source: 1 }, net.now);
        net.run(SNAPSHOT_INTERVAL / 10);
    }
    assert_eq!(net.snapshots(), 3);
}

#[test]
fn hidden_user_never_leaves_the_node() {
    let mut net = Network::new();
    net.nodes[1].connect(ANN, true, net.now);
    net.nodes[1].typing(typing(ANN), net.now);
    net.settle();
    assert!(net.seen.is_empty() && net.typing.is_empty());
    for is_hidden in [false, true] {
        net.nodes[1].set_hidden(ANN, is_hidden, net.now);
        net.settle();
    }
    assert_eq!(net.seen, [Online, Offline]);
}

#[test]
fn typing_is_limited_per_user_even_across_reconnects() {
    let mut net = Network::new();
    net.connect(1, ANN);
    for _ in 0..11 {
        net.nodes[1].typing(typing(ANN), net.now);
        net.nodes[1].disconnect(ANN, false, true, net.now);
        net.nodes[1].connect(ANN, false, net.now);
        net.run(TYPING_INTERVAL / 10);
    }
    assert_eq!(net.typing, [typing(ANN); 2]);
}

#[test]
fn full_list_fits_into_a_packet_and_batches_are_limited() {
    let now = Instant::now();
    let mut roster = Roster::new(u128::MAX, now);
    for account in (0..=u64::MAX).rev().map(AccountId).take(USERS_PER_NODE_MAX + 1) {
        roster.connect(account, false, now);
        roster.typing(typing(account), now);
    }
    roster.receive(Packet::Typing(vec![typing(ANN); TYPING_BATCH_MAX + 1]), now);
    assert_eq!(roster.tick(now + TYPING_DELAY).typing.len(), 2 * TYPING_BATCH_MAX);
    let packets = roster.tick(now + BATCH_DELAY).packets;
    let [update @ Packet::Update { changes, .. }] = &packets[..] else { panic!("one update") };
    assert_eq!(changes.len(), USERS_PER_NODE_MAX);
    assert!(update.encode().len() <= PRESENCE_BYTES_MAX);
}

#[test]
fn lists_beyond_the_limit_are_ignored() {
    let now = Instant::now();
    let mut roster = Roster::new(0, now);
    let accounts = || (1..).map(AccountId).take(SOURCES_MAX + 1);
    for account in accounts() {
        let users = vec![(account, Online)];
        roster.receive(Packet::Snapshot { source: account.0.into(), version: 1, users }, now);
    }
    assert_eq!(accounts().filter(|it| roster.presence(*it) == Online).count(), SOURCES_MAX);
}

#[test]
fn only_subscribers_are_woken_and_their_queues_are_limited() {
    let mut subscribers = Subscribers::default();
    let wakeups = [Wakeup::default(), Wakeup::default()];
    let woken = || wakeups.each_ref().map(|it| it.wait().now_or_never().is_some());
    let [watcher, other] = wakeups.clone().map(|wakeup| subscribers.open(BOB, wakeup));
    subscribers.watch(watcher, vec![ANN, ANN], |_| Away);
    subscribers.view(watcher, Some(GENERAL));
    assert_eq!((woken(), subscribers.take(watcher).users), ([true, false], [(ANN, Away)].into()));
    subscribers.publish(&[(ANN, Away), (BOB, Online)], &[typing(BOB)]);
    assert_eq!(woken(), [false, false]);
    subscribers.publish(&[(ANN, Online), (ANN, Offline)], &[typing(ANN); PENDING_TYPING_MAX + 1]);
    let users = [(ANN, Offline)].into();
    let expected =
        Pending { ephemeral: Vec::new(), users, typing: vec![typing(ANN); PENDING_TYPING_MAX] };
    assert_eq!((woken(), subscribers.take(watcher)), ([true, false], expected));
    subscribers.close(watcher);
    subscribers.close(other);
    assert!(subscribers.is_empty());
}

#[test]
fn quiet_sockets_get_no_typing_above_the_limit_of_viewers() {
    let mut subscribers = Subscribers::default();
    for viewers in 1..=TYPING_VIEWERS_MAX + 1 {
        let socket = subscribers.open(BOB, Wakeup::default());
        subscribers.view(socket, Some(typing(ANN).conversation));
        for is_quiet in [false, true] {
            subscribers.set_quiet(socket, is_quiet);
            subscribers.publish(&[], &[typing(ANN)]);
            assert_eq!(
                subscribers.take(socket).typing.is_empty(),
                is_quiet && viewers > TYPING_VIEWERS_MAX
            );
        }
    }
}

proptest! {
    #[test]
    fn corrupted_packets_never_panic_and_leave_nothing_behind(
        kind in 0..4_u8,
        bytes in prop::collection::vec(prop_oneof![0..4_u8, any::<u8>()], 0..24),
    ) {
        let now = Instant::now();
        let mut roster = Roster::new(0, now);
        if let Some(packet) = Packet::decode(&[&[kind], &bytes[..]].concat()) {
            roster.receive(packet, now);
        }
        let later = now + SOURCE_TIMEOUT;
        roster.tick(later);
        let changes = roster.tick(later + BATCH_DELAY).changes;
        prop_assert!(changes.iter().all(|(_, presence)| *presence == Offline));
        prop_assert_eq!(roster.deadline(), later + HEARTBEAT_INTERVAL);
    }
}

#[test]
fn a_socket_that_does_not_read_holds_a_limited_number_of_ephemeral_messages() {
    use super::{
        Ephemeral, Wakeup,
        subscribers::{PENDING_EPHEMERAL_MAX, Subscribers},
    };
    let (user, mut subscribers) = (AccountId(1), Subscribers::default());
    let [page, program] = [(); 2].map(|()| subscribers.open(user, Wakeup::default()));
    subscribers.view(page, None);
    let conversation = ConversationKey::Direct(user, AccountId(2));
    let message = Ephemeral {
        user,
        conversation,
        thread: None,
        text: "hi".into(),
        cards: Vec::new(),
        controls: None,
    }
    .into();
    (0..=PENDING_EPHEMERAL_MAX).for_each(|_| subscribers.show(AccountId(2), &message));
    assert_eq!(
        [page, program].map(|id| subscribers.take(id).ephemeral.len()),
        [PENDING_EPHEMERAL_MAX, 0]
    );
}
