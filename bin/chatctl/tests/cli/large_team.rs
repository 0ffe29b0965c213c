//! The number of requests that commands make when the lists are long.

use serde_json::{Value, json};

use crate::fixture::{Fixture, code, healthy, message, stderr, stdout};

/// The length of every list.
const ITEMS: u64 = 1_000;

/// Starts a node whose conversations are `#c0`, `#c1` and so on. Only a current one looks up a single conversation.
fn node(is_current: bool) -> Fixture {
    let fixture = Fixture::new(move |line, body| {
        let (route, query) = line.split_once('?').unwrap_or((line, ""));
        let parameter = |key: &str| query.split('&').find_map(|it| it.strip_prefix(key));
        let number = |key| parameter(key).map(|it| it.parse::<u64>().unwrap());
        let page = |item: &dyn Fn(u64) -> Value| {
            let first = number("after=").unwrap_or(0);
            let end = ITEMS.min(first + number("limit=").unwrap_or(50));
            let next = (end < ITEMS).then(|| end.to_string());
            (200, json!({"items": Vec::from_iter((first..end).map(item)), "next": next}))
        };
        let conversation = |at: u64| json!({"conversation": format!("#c{at}"), "unread": 1});
        match route {
            "GET /v1/conversations" => match number("in=%23c") {
                Some(at) if is_current => (200, json!({"items": [conversation(at)]})),
                Some(_) => {
                    (400, json!({"error": {"code": "malformed", "message": "unknown field"}}))
                }
                None => page(&conversation),
            },
            "GET /v1/threads" => page(&|at| {
                let root = message(at, "#c1", at, "bob", "hi");
                json!({"id": at.to_string(), "conversation": "#c1", "seq": at, "root": root})
            }),
            "GET /v1/channels/c1/members" => {
                page(&|at| json!({"name": format!("u{at}"), "role": "member"}))
            }
            "GET /v1/channels/c300/messages" => {
                let seqs = 1..=number("limit=").unwrap();
                let items = Vec::from_iter(seqs.map(|seq| message(seq, "#c300", seq, "bob", "hi")));
                (200, json!({"items": items, "more_before": false, "more_after": true}))
            }
            _ => healthy(line, body),
        }
    });
    fixture.login();
    fixture
}

/// Runs a command. Returns the number of lines that it has printed, and its requests.
fn run(fixture: &Fixture, args: &[&str]) -> (usize, Vec<String>) {
    fixture.seen.lock().unwrap().clear();
    let output = fixture.run(args);
    assert_eq!(code(&output), 0, "{}", stderr(&output));
    (stdout(&output).lines().count(), fixture.seen.lock().unwrap().clone())
}

#[test]
fn whole_lists_are_read_in_the_largest_pages() {
    let fixture = node(true);
    for (args, expected) in [
        (&["inbox"][..], (1_001, 5)),
        (&["channel", "members", "c1"], (1_000, 5)),
        // One page of conversations has all that these threads are in.
        (&["threads"], (1_001, 6)),
    ] {
        let (lines, requests) = run(&fixture, args);
        assert_eq!((lines, requests.len()), expected, "{requests:?}");
    }
}

#[test]
fn one_conversation_is_looked_up_and_read_no_further_than_it_is_shown() {
    // The first request is for the user's name.
    for (is_current, lookups) in [(true, 2), (false, 4)] {
        let (lines, requests) =
            run(&node(is_current), &["read", "#c300", "--unread", "--limit", "3"]);
        assert_eq!((lines, requests.len()), (3, lookups + 1), "{requests:?}");
        assert!(requests[lookups].ends_with("messages?after=0&limit=3"), "{requests:?}");
    }
}
