//! Fuzz targets for the decoders of peer messages, commands, configurations and names. If a format has only one
//! valid encoding, every accepted input must encode back to the same bytes.

use bytes::{Bytes, BytesMut};
use chat::{
    AccountId, Action, Body, Command, Login, Register, RequestId, SessionId, Target as To,
    batch::Part,
};
use election::{EntryId, Index, Mode, NodeId, StoreId, Term, VoterId};
use replication::{
    ClusterConfig, Member, Message,
    codec::{self, Hello, Packet},
};
use wal::{Entry, EntryKind};

use super::Target;

/// Peer messages.
pub(super) const WIRE: Target = Target {
    name: "replication_wire",
    run: wire,
    seeds: wire_seeds,
    // A decoded entry takes much more memory than its smallest encoding.
    allocation_max: |len| 64 * len + 4096,
    rounds: 60_000,
};

fn wire(bytes: &[u8]) -> bool {
    let (mut stream, mut is_accepted) = (BytesMut::from(bytes), false);
    // Stop before an incomplete frame, because the decoder reserves memory for its full declared length. The
    // receiver limits that length, so it is not checked here.
    while has_complete_or_oversized_frame(&stream)
        && let Ok(Some(frame)) = codec::split(&mut stream)
    {
        is_accepted |= check_frame(frame);
    }
    // Also decode the input as the body of one frame, so that the fuzzer does not have to guess a matching length
    // prefix.
    let length = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
    let mut framed = BytesMut::from(&length.to_le_bytes()[..]);
    framed.extend_from_slice(bytes);
    if let Ok(Some(frame)) = codec::split(&mut framed) {
        is_accepted |= check_frame(frame);
    }
    is_accepted
}

fn has_complete_or_oversized_frame(stream: &[u8]) -> bool {
    let length = stream.first_chunk().map_or(0, |length| u32::from_le_bytes(*length));
    let left = stream.len().saturating_sub(4) as u64;
    u64::from(length) <= left || u64::from(length) > 64 << 20
}

fn check_frame(frame: Bytes) -> bool {
    let Ok(packet) = codec::decode(frame.clone()) else { return false };
    assert_eq!(
        codec::encode(&packet).expect("a decoded packet can be encoded"),
        frame,
        "{packet:?}"
    );
    true
}

fn wire_seeds() -> Vec<Vec<u8>> {
    let id = EntryId { term: Term(3), index: Index(128) };
    let entry = |index, payload: &'static [u8]| {
        Entry::new(index, 3, EntryKind::Command, Bytes::from_static(payload))
    };
    let entries = vec![entry(129, b"hi"), entry(130, b""), entry(131, &[7; 60])];
    let from = VoterId { node: NodeId(4), store: StoreId(1 << 100) };
    [
        Packet::Hello(Hello { version_min: 1, version_max: 1, cluster: 7, from, epoch: 9 }),
        Packet::Report(Bytes::from_static(b"a report")),
        Packet::Core(Message::Append {
            term: Term(4),
            previous: id,
            commit: Index(127),
            entries,
            epoch: None,
        }),
        Packet::Core(Message::Election(election::Message::Vote {
            term: Term(5),
            last: id,
            transfer: false,
        })),
        Packet::Core(Message::Conflict { term: Term(5), refused: id, hint: EntryId::default() }),
        Packet::Core(Message::Lineage(replication::LineageReport {
            commit: Index(127),
            span: Some(replication::EpochSpan {
                id: replication::EpochId(7),
                first: Index(3),
                last: Index(127),
            }),
            is_unknown: false,
            needs_reply: true,
            fork: None,
            serves: true,
        })),
        Packet::Core(Message::Forward { id: 8, body: Bytes::from_static(b"body") }),
        Packet::Core(Message::Forwarded { id: 8, outcome: Ok(id) }),
        Packet::Core(Message::ForwardBatch { id: 8, bodies: vec!["a".into(), "b".into()] }),
        Packet::Core(Message::ForwardedBatch { id: 8, at: id, count: 2 }),
        Packet::Core(Message::ReadResponse { id: 1, index: Some(Index(2)) }),
        Packet::Core(Message::Bound { node: NodeId(4), store: StoreId(1) }),
    ]
    .iter()
    .map(|packet| codec::encode(packet).expect("the value is small").to_vec())
    .collect()
}

/// Chat commands in the log.
pub(super) const COMMAND: Target = Target {
    name: "chat_command",
    run: |bytes| {
        let Ok(command) = Command::decode(bytes) else { return false };
        assert_eq!(command.encode(), bytes, "{command:?}");
        true
    },
    seeds: command_seeds,
    // Capacity is reserved for a list's declared length, if the input has a byte for each item. Parts are the largest.
    allocation_max: |len| size_of::<Part>() * len + 4096,
    rounds: 60_000,
};

fn command_seeds() -> Vec<Vec<u8>> {
    let request = RequestId::new(0x0190_0000_0000, 7);
    let act = |action| Body::Act { account: AccountId(5), session: SessionId(200), action };
    [
        Body::Register(Register {
            name: "alice".to_owned(),
            password_hash: "$argon2id$v=19$m=19456,t=2,p=1$c2FsdA$aGFzaA".to_owned(),
            invite: Some([1; 32]),
            token_hash: [2; 32],
        }),
        Body::Login(Login { account: AccountId(5), password_generation: 1, token_hash: [3; 32] }),
        act(Action::Send {
            to: To::User("bob".to_owned()),
            text: "gr\u{fc}\u{df}e".to_owned(),
            reply_to: None,
            after_request: Some(request),
        }),
        act(Action::Mark { to: To::Channel("ops".to_owned()), upto: 9 }),
        act(Action::CreateChannel {
            name: "ops".to_owned(),
            private: true,
            topic: "pages".to_owned(),
        }),
    ]
    .into_iter()
    .map(|body| Command::new(request, body).encode())
    .collect()
}

/// Cluster configurations in the log.
pub(super) const CLUSTER_CONFIG: Target = Target {
    name: "cluster_config",
    run: |bytes| {
        let Ok(config) = ClusterConfig::decode(bytes) else { return false };
        assert_eq!(config.encode(), bytes, "{config:?}");
        true
    },
    seeds: config_seeds,
    // Capacity is reserved for the declared number of members, each of which takes at least one byte.
    allocation_max: |len| size_of::<Member>() * len + 4096,
    rounds: 20_000,
};

fn config_seeds() -> Vec<Vec<u8>> {
    [1, 3, 5].map(|count| config(count).encode()).to_vec()
}

fn config(voters: u64) -> ClusterConfig {
    let member = |node| Member {
        node: NodeId(node),
        store: (node == 2).then_some(StoreId(7)),
        peer: format!("node-{node}:7410"),
        client: format!("http://node-{node}:7411"),
    };
    ClusterConfig {
        mode: if voters == 1 { Mode::Solo } else { Mode::Majority },
        voters: (1..=voters).map(member).collect(),
        learners: vec![member(voters + 1)],
        known: Vec::new(),
        target_size: u8::try_from(voters).unwrap_or(u8::MAX),
        level: 1,
        settings: replication::Settings::default(),
        predecessor: Index(9),
        epoch: (voters == 5).then_some(replication::EpochId(7)),
    }
}

/// Names and ids as clients write them.
pub(super) const NAMES: Target = Target {
    name: "chat_names",
    run: |bytes| {
        let Ok(text) = str::from_utf8(bytes) else { return false };
        let (id, to) = (RequestId::parse(text).ok(), To::parse(text).ok());
        if let Some(id) = id {
            let shown = id.to_string();
            assert_eq!(RequestId::parse(&shown).ok(), Some(id), "{shown}");
        }
        if let Some(to) = &to {
            let shown = to.to_string();
            assert_eq!(To::parse(&shown).ok().as_ref(), Some(to), "{shown}");
        }
        id.is_some() || to.is_some()
    },
    seeds: || {
        let request = RequestId::new(0x0190_0000_0000, 7).to_string();
        let texts = [request.as_str(), "@alice", "#general", "#gr\u{fc}n", "\u{c5}NGSTR\u{d6}M"];
        texts.iter().map(|text| text.as_bytes().to_vec()).collect()
    },
    allocation_max: |len| 64 * len + 4096,
    rounds: 40_000,
};
