//! Fuzz targets for bin/node: configuration, genesis, backups and client input.

use std::path::Path;

use chat::{AccountId, Body, Command, RequestId, SessionId};
use election::NodeId;
use engine::{
    backup::{Head, PieceBuilder, PieceList, Reader, Writer, piece_entries},
    config::Config,
    genesis::{ClusterId, Genesis, GenesisNode},
};
use http_api::parsers::{PARSERS, RequestPart};
use sha2::{Digest, Sha256};
use wal::{Entry, EntryKind};

use super::Target;

/// The node configuration file.
pub(super) const TOML: Target = Target {
    name: "node_toml",
    run: |bytes| {
        let Ok(text) = str::from_utf8(bytes) else { return false };
        let config = Config::parse(Path::new("node.toml"), text);
        if let Err(error) = &config {
            assert!(!error.to_string().is_empty(), "every error has a message");
        }
        config.is_ok()
    },
    seeds: || {
        let example = include_str!("../../../bin/node/node.example.toml");
        let sso = "[sso]\nissuer = 'https://id.test/a'\nclient_id = 'c'\nclient_secret_file = 's'\nscopes = ['g']";
        vec![example.into(), format!("{example}\n{sso}").into()]
    },
    allocation_max: |len| 256 * len + 65_536,
    rounds: 2_000,
};

/// The genesis file that `node init` writes.
pub(super) const GENESIS: Target = Target {
    name: "genesis",
    run: |bytes| {
        let is_accepted = check_genesis(bytes);
        let Some((head, payload)) = bytes.split_at_checked(48) else { return is_accepted };
        let Ok(length) = u32::try_from(payload.len()) else { return is_accepted };
        let digest: [u8; 32] = Sha256::digest(payload).into();
        // Again, with a valid length and checksum.
        check_genesis(&[&head[..12], &length.to_le_bytes(), &digest, payload].concat())
            || is_accepted
    },
    seeds: || [1, 3].map(|voters| genesis(voters).encode()).to_vec(),
    allocation_max: |len| 256 * len + 65_536,
    rounds: 5_000,
};

fn check_genesis(bytes: &[u8]) -> bool {
    let Ok(genesis) = Genesis::decode(bytes) else { return false };
    assert_eq!(Genesis::decode(&genesis.encode()).as_ref(), Ok(&genesis));
    assert_eq!(genesis.config().check(), Ok(()));
    true
}

fn genesis(voters: u64) -> Genesis {
    let node = |number| GenesisNode {
        node: NodeId(number),
        peer: format!("10.0.0.{number}:7410"),
        client: format!("https://10.0.0.{number}:7411"),
    };
    Genesis {
        cluster: ClusterId(77),
        cluster_name: "office".to_owned(),
        node: NodeId(1),
        joined: false,
        nodes: (1..=voters).map(node).collect(),
        owner_token_hash: [4; 32],
        backup: (voters > 1).then_some([5; 32]),
        settings: replication::Settings {
            auto_shrink: voters > 2,
            ..replication::Settings::default()
        },
        registration: chat::Registration::Open,
    }
}

/// The files that `node restore` reads: backups, restore points and their pieces.
pub(super) const BACKUP: Target = Target {
    name: "backup",
    run: |bytes| {
        let is_accepted = check_backup(bytes) || check_piece(bytes);
        let mut bytes = bytes.to_vec();
        fix_backup_checksums(&mut bytes);
        check_backup(&bytes) || is_accepted
    },
    seeds: || [[0, 3].map(backup), restore_point()].concat(),
    allocation_max: |len| 16 * len + 65_536,
    rounds: 10_000,
};

fn check_backup(bytes: &[u8]) -> bool {
    let Ok(mut reader) = Reader::open(bytes) else { return false };
    let head = reader.head().clone();
    let mut again = Vec::new();
    let mut writer = match reader.piece_list() {
        Some(list) => Writer::begin_point(&head, None, reader.exact_level(), list, &mut again),
        None => Writer::begin(&head, &mut again),
    };
    loop {
        match reader.state() {
            Ok(Some(chunk)) => writer.state(&chunk, &mut again),
            Ok(None) => break,
            Err(_) => return false,
        }
    }
    let mut last = 0;
    loop {
        match reader.entry() {
            Ok(Some(entry)) => {
                assert!(last < entry.index && entry.index <= head.index && entry.is_intact());
                last = entry.index;
                writer.entry(&entry, &mut again);
            }
            Ok(None) => break,
            Err(_) => return false,
        }
    }
    writer.end(&mut again);
    // The encoding is canonical, except that empty state chunks are dropped when the backup is written again.
    assert!(again == bytes || again.len() < bytes.len());
    true
}

fn check_piece(bytes: &[u8]) -> bool {
    let Some(entries) = piece_entries(&bytes.to_vec().into()) else { return false };
    let mut builder = PieceBuilder::default();
    entries.iter().for_each(|entry| builder.add(entry));
    assert!(builder.finish().is_none_or(|(_, again)| again == bytes));
    true
}

/// Recomputes every checksum of a backup. Written from the format description, independently of the backup code.
fn fix_backup_checksums(bytes: &mut [u8]) {
    let mut at = 12;
    while let Some(head) = bytes.get(at..at + 9) {
        let kind = head[8];
        let length = u32::from_le_bytes([head[0], head[1], head[2], head[3]]);
        let end = usize::try_from(length).unwrap_or(usize::MAX).saturating_add(at + 9);
        if end > bytes.len() {
            return;
        }
        if kind == 4 && end - at == 41 {
            let digest: [u8; 32] = Sha256::digest(&bytes[..at]).into();
            bytes[at + 9..end].copy_from_slice(&digest);
        }
        if kind == 3 && end - at >= 30 {
            // An entry record also has the entry's own checksum, which covers its kind, index, term and payload.
            let parts = [&bytes[at + 29..at + 30], &bytes[at + 9..at + 25], &bytes[at + 30..end]];
            let checksum = crc32fast::hash(&parts.concat());
            bytes[at + 25..at + 29].copy_from_slice(&checksum.to_le_bytes());
        }
        let offset = (at as u64).to_le_bytes();
        let covered = [&offset, &bytes[at..at + 4], &bytes[at + 8..end]].concat();
        let crc = crc32fast::hash(&covered);
        bytes[at + 4..at + 8].copy_from_slice(&crc.to_le_bytes());
        at = end;
    }
}

fn backup(entries: u64) -> Vec<u8> {
    let cluster_name = "office".to_owned();
    let head = Head { index: 2 * entries + 1, term: 3, time_us: 1 << 50, entries, cluster_name };
    let mut bytes = Vec::new();
    let mut writer = Writer::begin(&head, &mut bytes);
    writer.state(b"a state", &mut bytes);
    for index in 1..=entries {
        let text = Entry::new(2 * index, 1, EntryKind::Command, b"hello".to_vec().into());
        writer.entry(&text, &mut bytes);
    }
    writer.end(&mut bytes);
    bytes
}

/// A restore point and its piece.
fn restore_point() -> [Vec<u8>; 2] {
    let mut builder = PieceBuilder::default();
    for index in [2, 5] {
        builder.add(&Entry::new(index, 1, EntryKind::Command, b"hello".to_vec().into()));
    }
    let (piece, contents) = builder.finish().expect("it has entries");
    let head =
        Head { index: 7, term: 3, time_us: 1 << 50, entries: 2, cluster_name: "office".to_owned() };
    let list = PieceList { directory: "pieces".to_owned(), pieces: vec![piece] };
    let mut point = Vec::new();
    let mut writer = Writer::begin_point(&head, None, None, &list, &mut point);
    writer.state(b"a state", &mut point);
    writer.end(&mut point);
    [point, contents.to_vec()]
}

/// JSON in request bodies and WebSocket frames.
pub(super) const CLIENT_JSON: Target = Target {
    name: "client_json",
    run: |bytes| parse_request_parts(&[RequestPart::Body, RequestPart::Frame], bytes),
    seeds: json_seeds,
    allocation_max: |len| 64 * len + 65_536,
    rounds: 20_000,
};

fn json_seeds() -> Vec<Vec<u8>> {
    let [key, other] = [7, 8].map(|random| RequestId::new(0x0190_0000_0000, random));
    let send = r##""to":"#ops","text":"gr\u00fc\u{df}e","reply_to":"9""##;
    [
        r#"{"name":"alice","password":"correct horse","invite":null}"#,
        r#"{"password":"correct horse","erase_messages":true}"#,
        r#"{"password":"correct horse","new_password":"battery staple"}"#,
        r#"{"name":"ops","private":true,"topic":"pages"}"#,
        r#"{"user":"@bob"}"#,
        r#"{"text":"\ud83d\ude00"}"#,
        r#"{"upto":9}"#,
        r#"{"purpose":"link","password":"correct horse"}"#,
        &format!(r#"{{"token_hash":"{}"}}"#, "0a".repeat(32)),
        &format!(r#"{{{send},"after_request":"{other}"}}"#),
        &format!(r#"{{"type":"send","request_id":"{key}",{send},"after_request":null}}"#),
        r#"{"type":"hello","token":"dG9rZW4","after":"18446744073709551615","cluster":true}"#,
        r#"{"upto":1.5e3}"#,
    ]
    .map(|text| text.as_bytes().to_vec())
    .to_vec()
}

/// URL paths and query strings.
pub(super) const CLIENT_QUERIES: Target = Target {
    name: "client_queries",
    run: |bytes| parse_request_parts(&[RequestPart::Path, RequestPart::Query], bytes),
    seeds: || {
        [
            "match=a%2Ab%5Ba-c%5D&after=al&limit=50&consistency=stale",
            "before=9&limit=200",
            "around=18446744073709551615",
            "after=9&cluster=true",
            "index=128",
            "18446744073709551615",
            "Alice-2",
        ]
        .map(|text| text.as_bytes().to_vec())
        .to_vec()
    },
    allocation_max: |len| 64 * len + 65_536,
    rounds: 20_000,
};

/// Header values: tokens, cookies, idempotency keys, hosts and origins.
pub(super) const CLIENT_HEADERS: Target = Target {
    name: "client_headers",
    run: |bytes| parse_request_parts(&[RequestPart::Header], bytes),
    seeds: || {
        let key = RequestId::new(0x0190_0000_0000, 7).to_string();
        [
            "Bearer dG9rZW4gdG9rZW4gdG9rZW4gdG9rZW4gdG9rZW4",
            "theme=dark; __Host-holdfast=dG9rZW4; lang=de",
            "node-1.example:7411",
            "[2001:db8::1]:7411",
            "192.0.2.1, [2001:db8::1]:4711, ::ffff:10.0.0.1",
            "https://node-1.example:7411",
            "18446744073709551615",
            &key,
        ]
        .map(|text| text.as_bytes().to_vec())
        .to_vec()
    },
    allocation_max: |len| 64 * len + 65_536,
    rounds: 20_000,
};

/// Parses the bytes as these parts of a request. An error must have a message not much longer than the input, and
/// an accepted command must round-trip through the log encoding.
fn parse_request_parts(parts: &[RequestPart], bytes: &[u8]) -> bool {
    let mut is_accepted = false;
    for parser in PARSERS.iter().filter(|parser| parts.contains(&parser.part)) {
        match parser.parse(bytes) {
            Err(why) => {
                let why_bytes_max = 8 * bytes.len() + 1024;
                assert!(!why.is_empty() && why.len() <= why_bytes_max, "{}: {why}", parser.name);
            }
            Ok(None) => is_accepted = true,
            Ok(Some(action)) => {
                is_accepted = true;
                let body = Body::Act { account: AccountId(5), session: SessionId(200), action };
                let command = Command::new(RequestId::new(0x0190_0000_0000, 7), body);
                let read = Command::decode(&command.encode());
                assert_eq!(read.as_ref(), Ok(&command), "{}", parser.name);
            }
        }
    }
    is_accepted
}
