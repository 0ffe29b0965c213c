//! Fuzz targets for the token, the messages and the signature of `node invite` and `node join`.

use engine::{
    config::HostPort,
    joining::{
        message::{self, Contents, Failure, NodeFiles, Request, Requirements, Response},
        signature::{RequestKey, SCHEME, SignedRequest},
        token::Token,
    },
};

use super::Target;

pub(super) const TOKEN: Target = Target {
    name: "join_token",
    run: token,
    seeds: || {
        let hosts = ["chat2.example.org", "chat2", "192.0.2.1", "2001:db8::1"];
        hosts
            .into_iter()
            .flat_map(|host| [host.into(), token_for(host).into()])
            .chain([b"1.00ff".into()])
            .collect()
    },
    allocation_max: |len| 16 * len + 1_024,
    rounds: 2_000,
};

pub(super) const MESSAGE: Target = Target {
    name: "join_message",
    run: message,
    seeds: messages,
    allocation_max: |len| 32 * len + 4_096,
    rounds: 2_000,
};

fn token_for(host: &str) -> String {
    Token {
        key: [1; 32],
        authority: [2; 32],
        address: HostPort { host: host.to_owned(), port: 7410 },
    }
    .encode()
}

/// The input is tried as a signature, as a token, and as the host in a token with a valid checksum.
fn token(bytes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(bytes);
    let request = SignedRequest { method: "GET", path: "/", body: b"" };
    assert!(!RequestKey::derive(b"key").verifies(&format!("{SCHEME}{text}"), request, 1));
    let Ok(token) = Token::parse(&text).or_else(|_| Token::parse(&token_for(&text))) else {
        return false;
    };
    assert_eq!(Token::parse(&token.encode()), Ok(token));
    true
}

fn messages() -> Vec<Vec<u8>> {
    let config = "[node]\nid = 2\ndata_dir = 'data'\n".repeat(8);
    let failure = Failure { message: "the new host cannot reach node 1".repeat(4), code: 3 };
    let shared = [("ca.key".to_owned(), Contents(vec![7; 16]))].into();
    let requests = [
        Request::Install(NodeFiles {
            config: config.clone(),
            cluster: u128::MAX,
            shared,
            genesis: Some(Contents(vec![1; 16])),
        }),
        Request::Check(Requirements {
            version: "0.7.0".to_owned(),
            level: 17,
            time_s: 1,
            config,
            running: vec![1],
        }),
        Request::Abort(failure.clone()),
    ];
    requests
        .iter()
        .map(message::encode)
        .chain([Ok(None), Ok(Some(u128::MAX)), Err(failure)].iter().map(message::encode))
        .collect()
}

fn message(bytes: &[u8]) -> bool {
    let Some(request) = message::decode::<Request>(bytes) else {
        return message::decode::<Response>(bytes).is_some();
    };
    assert_eq!(message::decode(&message::encode(&request)), Some(request));
    true
}
