//! The chat as its user sees it, without a terminal or a cluster.

use std::{assert_matches, ops::RangeInclusive};

use chat::limits::FOLLOWS_MAX;
use serde_json::{Value, from_value, json};

use super::*;
use crate::{
    History, Message,
    command::chat::{
        job::{JobResult, LineResult, Opened},
        keys::KeyDecoder,
        queue::{QUEUED_MAX, SLOW},
        transcript::tests::output,
    },
};

/// Ann's chat.
struct Fixture {
    state: ChatState,
    now: Instant,
}

fn message(conversation: &str, seq: u64, author: &str, text: &str) -> Value {
    json!({
        "id": (1_000 + seq).to_string(), "conversation": conversation, "seq": seq, "author": author,
        "time": "2026-01-31T12:00:00Z", "text": text,
    })
}

fn with(mut object: Value, more: &Value) -> Value {
    object.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    object
}

fn page(conversation: &str, seqs: RangeInclusive<u64>) -> History {
    let more_before = *seqs.start() > 1;
    let items =
        Vec::from_iter(seqs.map(|seq| message(conversation, seq, "bob", &format!("m{seq}"))));
    from_value(json!({"items": items, "more_before": more_before})).unwrap()
}

fn directory(conversations: Value) -> Directory {
    let mut directory = Directory::default();
    directory.conversations = from_value(conversations).unwrap();
    directory
}

fn opened(name: &str, seqs: RangeInclusive<u64>, read_upto: u64) -> Opened {
    let label = format!("#{name}");
    Opened {
        target: label.parse().unwrap(),
        channel: Some(from_value(json!({"name": name, "id": "1", "member": true})).unwrap()),
        directory: directory(json!([
            {"conversation": label, "id": "1", "read_upto": read_upto, "unread": seqs.end() - read_upto},
            {"conversation": "#loud", "id": "2"},
        ])),
        page: page(&label, seqs),
    }
}

fn refused(status: u16, code: &str) -> ClientError {
    ClientError::Refused { status, code: code.to_owned(), message: code.to_owned(), hint: None }
}

fn unavailable() -> ClientError {
    ClientError::Unavailable { detail: "no quorum".to_owned() }
}

fn unknown(job: &LineJob) -> ClientError {
    ClientError::Unknown { request_id: job.request_id, detail: "no response".to_owned() }
}

impl Fixture {
    fn with_page(seqs: RangeInclusive<u64>, read_upto: u64) -> Self {
        let now = Instant::now();
        let mut state = ChatState::new(output(), "ann".to_owned(), "node-1".to_owned(), now);
        state.start_in(opened("ops", seqs, read_upto));
        Self { state, now }
    }

    /// In `#ops`, which has three read messages.
    fn new() -> Self {
        let mut fixture = Self::with_page(1..=3, 3);
        fixture.lines();
        fixture
    }

    fn press(&mut self, keys: &str) {
        for key in KeyDecoder::default().decode(keys.as_bytes(), self.now) {
            self.state.on_key(key, self.now);
        }
    }

    fn event(&mut self, frame: Value) {
        assert!(self.state.takes_events());
        self.state.on_event(&from_value(frame).unwrap());
    }

    fn receive(&mut self, message: &Value) {
        self.event(json!({"type": "message", "message": message}));
    }

    /// The new lines, without dates and times, which depend on the time zone.
    fn lines(&mut self) -> Vec<String> {
        let lines = self.state.take_lines().into_iter().filter(|it| !it.contains("day, 2026-"));
        let strip = |it: String| match it.split_once(' ') {
            Some((time, rest)) if time.contains(':') => rest.to_owned(),
            _ => it,
        };
        lines.map(strip).collect()
    }

    fn prompt(&self) -> String {
        self.state.prompt(80, self.now).replace("\x1b7", "").replace("\x1b8", "")
    }

    /// Starts all due jobs, and returns the one for a line.
    fn start(&mut self) -> Option<LineJob> {
        let mut line = None;
        while let Some(job) = self.state.next_job(self.now, Uuid::now_v7) {
            if let Job::Line(job) = job {
                assert!(line.replace(job).is_none());
            }
        }
        line
    }

    fn finish(&mut self, result: Result<LineResult, ClientError>) {
        self.state.on_result(JobResult::Line(result));
    }

    fn acknowledge(&mut self, conversation: &str, seq: u64, text: &str) {
        let sent: Message = from_value(message(conversation, seq, "ann", text)).unwrap();
        self.finish(Ok(LineResult::Sent(Box::new(sent))));
    }

    fn marker(&mut self) -> Option<u64> {
        self.start();
        self.state.markers().values().next().copied()
    }

    fn exit(mut self) -> (Vec<String>, Result<(), ClientError>) {
        assert!(self.state.is_finished());
        self.state.print_unsent();
        (self.lines(), self.state.into_result())
    }
}

#[test]
fn opening_shows_the_recent_messages_and_all_unread_ones() {
    let mut chat = Fixture::with_page(1..=100, 100);
    let lines = chat.lines();
    assert_eq!((lines.len(), &*lines[2], &*lines[3]), (23, "-- #ops", "1081 bob: m81"));
    assert_eq!(chat.marker(), None);

    let mut chat = Fixture::with_page(1..=100, 40);
    assert_eq!(chat.lines()[3..5], ["-- new messages", "1041 bob: m41"]);
    assert_eq!(chat.marker(), Some(100));
}

#[test]
fn no_message_is_marked_as_read_before_it_was_shown() {
    let mut chat = Fixture::with_page(31..=130, 15);
    assert!(chat.lines().last().unwrap().contains("not shown: 15 earlier"));
    chat.receive(&message("#ops", 131, "bob", "live"));
    assert_eq!(chat.marker(), None);
    chat.press("/more\r");
    assert_eq!(chat.start().unwrap().shown, 31..132);
    chat.finish(Ok(LineResult::Older(page("#ops", 11..=30))));
    assert_eq!(chat.marker(), Some(131));

    chat.lines();
    chat.receive(&message("#ops", 140, "bob", "after a gap"));
    assert!(chat.lines()[0].contains("are not shown"));
    assert_eq!(chat.marker(), Some(131));
}

#[test]
fn an_unattended_terminal_marks_nothing_until_the_next_key() {
    let mut chat = Fixture::new();
    chat.now += PRESENCE;
    chat.receive(&message("#ops", 4, "bob", "seen"));
    assert_eq!(chat.marker(), Some(4));
    chat.now += Duration::from_secs(1);
    chat.receive(&message("#ops", 5, "bob", "unseen"));
    assert_eq!(chat.marker(), Some(4));
    chat.press("\x04");
    assert_eq!(chat.marker(), Some(5));
}

#[test]
fn history_acknowledgements_and_events_show_each_message_once_and_in_order() {
    let mut chat = Fixture::new();
    chat.press("one\rtwo\rdraft");
    chat.receive(&message("#ops", 3, "bob", "m3"));
    chat.start();
    chat.acknowledge("#ops", 4, "one");
    chat.start();
    chat.acknowledge("#ops", 6, "two");
    for (seq, author, text) in [(4, "ann", "one"), (5, "bob", "between"), (6, "ann", "two")] {
        chat.receive(&message("#ops", seq, author, text));
    }
    assert_eq!(chat.lines(), ["1004 ann: one", "1005 bob: between", "1006 ann: two"]);
    assert_eq!(chat.prompt(), "#ops> draft");
}

#[test]
fn a_message_keeps_its_id_once_it_may_have_been_stored() {
    let mut chat = Fixture::new();
    chat.press("one\rtwo\r");
    let first = chat.start().unwrap();
    assert!(chat.start().is_none());
    chat.finish(Err(unavailable()));
    let second = chat.start().unwrap();
    assert_ne!(first.request_id, second.request_id);
    chat.finish(Err(unknown(&second)));
    for error in [unavailable(), refused(429, "too_fast")] {
        assert_eq!(chat.start().unwrap().request_id, second.request_id);
        chat.finish(Err(error));
    }
    chat.now += SLOW;
    assert_eq!(chat.prompt(), "#ops (2 waiting)> ");
    assert_eq!(chat.start().unwrap().request_id, second.request_id);
    chat.acknowledge("#ops", 4, "one");
    assert_ne!(chat.start().unwrap().request_id, second.request_id);
    assert_eq!(
        chat.lines(),
        ["-- still trying to send: nothing was done: no quorum", "1004 ann: one"]
    );
}

#[test]
fn lines_after_go_reach_the_new_conversation_or_none() {
    let mut chat = Fixture::new();
    chat.press("/go #typo\rsecret\r/go #dev\rhello\r");
    chat.start();
    assert!(!chat.state.takes_events());
    chat.finish(Err(refused(404, "no_such_channel")));
    assert_eq!(chat.lines(), ["-- error: no_such_channel", "-- not sent (Up recalls it): secret"]);
    assert!(chat.start().unwrap().action.opens_conversation());
    chat.finish(Ok(LineResult::Opened(Box::new(opened("dev", 1..=1, 1)))));
    assert_eq!(chat.start().unwrap().to.unwrap().to_string(), "#dev");
}

#[test]
fn refused_text_is_never_lost() {
    let mut chat = Fixture::new();
    chat.press("\x1b[200~a\rb\r\x1b[201~");
    assert_eq!(chat.prompt(), "#ops (2 lines)> a↵b↵");
    chat.press("\rnext\r");
    assert_matches!(chat.start().unwrap().action, LineAction::Send { text, .. } if text == "a\nb");
    chat.finish(Err(refused(409, "channel_archived")));
    assert_eq!(chat.lines()[1], "-- not sent (Up recalls it): a\nb\n");
    chat.press("\x1b[A");
    assert_eq!(chat.prompt(), "#ops (2 lines)> a↵b↵");

    chat.press("\x03/edit me\r");
    assert!(chat.lines()[0].starts_with("-- not sent: usage: /edit ID TEXT"));
    assert_eq!(chat.prompt(), "#ops> /edit me");
}

#[test]
fn a_full_queue_leaves_the_line_at_the_prompt() {
    let mut chat = Fixture::new();
    chat.press(&"x\r".repeat(QUEUED_MAX));
    assert_eq!(chat.prompt(), "#ops> ");
    chat.press("one too many\r");
    assert_eq!((chat.lines().len(), &*chat.prompt()), (1, "#ops> one too many"));
}

#[test]
fn quitting_waits_for_the_lines_or_prints_them() {
    let quitting = || {
        let mut chat = Fixture::new();
        chat.press("one\rtwo\rcleared\x03\x04");
        let job = chat.start().unwrap();
        assert!(!chat.state.is_finished());
        (chat, job)
    };
    let (mut chat, _) = quitting();
    chat.acknowledge("#ops", 4, "one");
    chat.start();
    chat.acknowledge("#ops", 5, "two");
    chat.exit().1.unwrap();

    let (mut chat, _) = quitting();
    chat.finish(Err(refused(403, "not_a_member")));
    chat.start();
    chat.acknowledge("#ops", 4, "two");
    assert_eq!(chat.exit().1.unwrap_err().exit_code(), 1);

    let (mut chat, _) = quitting();
    chat.finish(Err(unavailable()));
    let (lines, result) = chat.exit();
    assert_eq!(lines, ["-- not sent: one", "-- not sent: two"]);
    assert_eq!(result.unwrap_err().exit_code(), 3);

    let (mut chat, job) = quitting();
    chat.press("\x03");
    let (lines, result) = chat.exit();
    assert_eq!(lines, ["-- possibly not sent: one", "-- not sent: two"]);
    let error = result.unwrap_err();
    assert_eq!(error.exit_code(), 5);
    assert!(
        error.hint().unwrap().ends_with(&format!("send '#ops' --request-id {}", job.request_id))
    );
}

#[test]
fn an_ended_session_prints_the_lines_and_the_draft() {
    let mut chat = Fixture::new();
    chat.press("one\rdraft");
    chat.start();
    chat.finish(Err(refused(401, "session_ended")));
    let (lines, result) = chat.exit();
    assert_eq!(lines, ["-- not sent: one", "-- not sent: draft"]);
    assert_eq!(result.unwrap_err().code(), "session_ended");
}

#[test]
fn a_failover_takes_one_line() {
    let mut chat = Fixture::new();
    let status =
        |node: u64, leader: Option<u64>| json!({"type": "cluster", "node": node, "leader": leader});
    chat.event(status(1, Some(1)));
    chat.state.on_disconnect();
    assert_eq!(chat.prompt(), "#ops (offline)> ");
    chat.state.on_reconnect("node-2");
    [Some(1), None, Some(3), Some(3)].into_iter().for_each(|leader| chat.event(status(2, leader)));
    assert_eq!(chat.lines(), ["-- failover: reconnected to node-2"]);
    assert_eq!(chat.prompt(), "#ops> ");

    [None, Some(4), Some(4)].into_iter().for_each(|leader| chat.event(status(2, leader)));
    assert_eq!(chat.lines(), ["-- failover: node 4 is the new leader"]);
}

#[test]
fn messages_from_elsewhere_are_announced_if_they_notify() {
    let mut chat = Fixture::new();
    let group = json!({"id": "3", "name": "g3", "member": true, "people": ["bob", "eve"]});
    chat.event(json!({"type": "channel", "channel": group}));
    assert!(!chat.state.takes_events());
    chat.state.on_result(JobResult::Directory(Ok(directory(json!([
        {"conversation": "#g3", "id": "3", "people": ["bob", "eve"]},
        {"conversation": "#loud", "id": "2"},
        {"conversation": "@bob", "id": "4"},
        {"conversation": "#every", "id": "5"},
        {"conversation": "#odd", "id": "6"},
        {"conversation": "#read", "id": "7", "read_upto": 9},
    ])))));
    for (key, value) in [("notify:2", "none"), ("notify:5", "all"), ("notify:6", "loud")] {
        chat.event(json!({"type": "preference", "key": key, "value": value}));
    }
    for (conversation, author, more, announced) in [
        ("@bob", "bob", json!({}), Some("DM from bob")),
        ("@bob", "ann", json!({}), None),
        ("#g3", "bob", json!({}), Some("DM from bob in @bob @eve")),
        ("#dev", "bob", json!({"mentions": ["eve"]}), None),
        ("#dev", "bob", json!({"mentions": ["all"]}), Some("bob mentioned you in #dev")),
        ("#read", "bob", json!({"mentions": ["ann"]}), None),
        ("#odd", "bob", json!({}), None),
        ("#every", "bob", json!({}), Some("bob in #every")),
        ("#loud", "bob", json!({"mentions": ["all"]}), None),
        ("#loud", "bob", json!({"mentions": ["ann"]}), None),
    ] {
        chat.receive(&with(message(conversation, 9, author, "a\nb"), &more));
        assert_eq!(chat.lines(), Vec::from_iter(announced.map(|it| format!("-- {it}: a b"))));
    }
    assert_eq!(chat.marker(), None);
    chat.press("/go\r");
    assert_eq!(chat.start().unwrap().to.unwrap().to_string(), "#every");
}

#[test]
fn keywords_and_the_default_level_apply_as_soon_as_they_change() {
    let mut chat = Fixture::new();
    for (key, value, announced) in [
        ("keywords", "tea,db down", Some("bob used one of your keywords in #loud")),
        ("keywords", "🔥", Some("bob used one of your keywords in #loud")),
        ("notify", "none", None),
        ("keywords", "", None),
        ("notify", "all", Some("bob in #loud")),
        ("notify", "", None),
    ] {
        chat.event(json!({"type": "preference", "key": key, "value": value}));
        chat.receive(&message("#loud", 9, "bob", "**DB** down :fire:"));
        let expected = announced.map(|it| format!("-- {it}: **DB** down :fire:"));
        assert_eq!(chat.lines(), Vec::from_iter(expected), "{key} {value}");
    }
}

/// A thread-only reply in `#loud`, to the message at `root`.
fn reply(root: u64, author: &str, root_author: &str) -> Value {
    let more = json!({"thread": root, "thread_only": true, "thread_author": root_author});
    with(message("#loud", 9, author, "re"), &more)
}

/// Finishes a load of the followed threads, for which events must be waiting.
fn load_threads(chat: &mut Fixture, roots: &[u64]) {
    assert!(!chat.state.takes_events() && chat.lines().is_empty());
    let mut threads = FollowedThreads::default();
    roots.iter().for_each(|root| threads.set("#loud", *root, Some(*root)));
    chat.state.on_result(JobResult::Threads(Ok(threads)));
}

fn follow_frame(root: u64, following: bool) -> Value {
    json!({"type": "thread", "conversation": "#loud", "seq": root, "following": following, "read_upto": root})
}

#[test]
fn replies_are_announced_exactly_in_followed_threads() {
    const ANNOUNCED: &str = "-- bob replied in a thread in #loud: re (in thread 1009)";
    let mut chat = Fixture::new();
    chat.receive(&reply(1, "bob", "eve"));
    load_threads(&mut chat, &[]);
    chat.receive(&reply(1, "bob", "eve"));
    // Her own reply makes Ann follow.
    chat.receive(&reply(1, "ann", "eve"));
    chat.receive(&reply(1, "bob", "eve"));
    load_threads(&mut chat, &[1]);
    chat.event(follow_frame(2, true));
    chat.receive(&reply(2, "bob", "ann"));
    assert_eq!(chat.lines(), [ANNOUNCED; 2]);

    chat.event(follow_frame(2, false));
    chat.receive(&reply(2, "bob", "ann"));
    load_threads(&mut chat, &[1]);
    assert!(chat.lines().is_empty());
    chat.receive(&reply(3, "bob", "ann"));
    chat.state.on_result(JobResult::Threads(Err(unavailable())));
    assert_eq!(chat.lines(), [ANNOUNCED]);
}

#[test]
fn the_followed_threads_are_dropped_beyond_their_limit() {
    let mut chat = Fixture::new();
    chat.state.threads = Some(FollowedThreads::default());
    (1..).take(FOLLOWS_MAX).for_each(|root| chat.event(follow_frame(root, true)));
    assert!(chat.state.threads.is_some());
    chat.event(follow_frame(0, true));
    assert!(chat.state.threads.is_none());
}

#[test]
fn a_command_of_the_web_client_names_its_alternative() {
    let mut chat = Fixture::new();
    chat.press("/dm @bob hi\r");
    chat.start();
    chat.finish(Err(refused(404, "no_such_command")));
    assert_eq!(chat.lines()[0], "-- error: /dm works only in the web client; here, type /go @user");
}

/// Ann's chat in her DM with Bob, which has these messages.
fn in_dm(seqs: RangeInclusive<u64>, conversations: Value) -> Fixture {
    let mut chat = Fixture::new();
    let (target, directory) = ("@bob".parse().unwrap(), directory(conversations));
    chat.state.start_in(Opened { target, channel: None, directory, page: page("@bob", seqs) });
    chat.lines();
    chat
}

#[test]
fn an_open_dm_survives_the_rename_of_either_side() {
    let listed = |label: &str| json!([{"conversation": label, "id": "4", "read_upto": 1}]);
    let mut chat = in_dm(1..=1, listed("@bob"));
    chat.event(json!({"type": "resync"}));
    let mut renamed = directory(listed("@rob"));
    renamed.me = Some("anna".to_owned());
    chat.state.on_result(JobResult::Directory(Ok(renamed)));
    chat.receive(&message("@rob", 2, "rob", "one"));
    chat.receive(&with(message("#loud", 9, "rob", "two"), &json!({"mentions": ["anna"]})));
    // A message can carry a new name before the `resync` arrives.
    chat.receive(&message("@robert", 3, "robert", "three"));
    chat.state.on_result(JobResult::Directory(Ok(directory(listed("@robert")))));
    assert_eq!(
        chat.lines()[1..],
        [
            "-- you are now anna",
            "-- @bob is now @rob",
            "1002 rob: one",
            "-- rob mentioned you in #loud: two",
            "-- @rob is now @robert",
            "1003 robert: three",
        ]
    );
    assert_eq!(chat.prompt(), "@robert> ");

    let mut chat = in_dm(RangeInclusive::new(1, 0), json!([]));
    chat.press("first\r");
    chat.start();
    chat.acknowledge("@rob", 1, "first");
    assert_eq!(chat.lines(), ["-- @bob is now @rob", "1001 ann: first"]);
}

#[test]
fn changes_of_the_open_conversation_are_reported() {
    let mut chat = Fixture::new();
    for conversation in ["#ops", "#loud"] {
        let message = message(conversation, 2, "bob", "better");
        chat.event(json!({"type": "edited", "message": message}));
        chat.event(json!({"type": "deleted", "message": message}));
    }
    chat.event(json!({"type": "channel", "channel": {"id": "1", "name": "sre", "member": true, "topic": "up"}}));
    chat.receive(&message("#sre", 4, "bob", "renamed"));
    chat.event(json!({"type": "member", "conversation": "#sre", "user": "ann", "change": "left"}));
    assert_eq!(
        chat.lines(),
        [
            "-- bob edited 1002: better",
            "-- message 1002 was deleted",
            "-- #ops is now #sre",
            "-- new topic: up",
            "1004 bob: renamed",
            "-- you are no longer a member of #sre, and get no new messages from it",
        ]
    );
    assert_eq!(chat.prompt(), "#sre> ");
}

#[test]
fn no_text_from_a_node_reaches_the_terminal_as_a_control_sequence() {
    const EVIL: &str = "a\x1b[2J\x1b]52;c;YQ==\x07\u{9b}31m\r\x08\u{202e}";
    let mut chat = Fixture::new();
    let file = json!({"id": "1", "name": EVIL, "type": EVIL, "bytes": 1});
    let evil =
        json!({"time": EVIL, "files": [file], "reactions": {EVIL: [EVIL]}, "mentions": ["ann"]});
    for (kind, conversation) in [("message", "#ops"), ("edited", "#ops"), ("message", EVIL)] {
        chat.event(
            json!({"type": kind, "message": with(message(conversation, 4, EVIL, EVIL), &evil)}),
        );
    }
    for kind in ["reaction", "member"] {
        chat.event(json!({"type": kind, "conversation": "#ops", "seq": 1, "id": EVIL, "user": EVIL, "emoji": EVIL}));
    }
    chat.event(json!({"type": "channel", "channel": {"id": "1", "name": EVIL, "topic": EVIL}}));
    chat.press("one\r/two\r@\t");
    chat.start();
    chat.finish(Err(refused(400, EVIL)));
    chat.start();
    chat.finish(Ok(LineResult::TeamCommand(
        from_value(json!({"posted": false, "text": EVIL})).unwrap(),
    )));
    chat.state.start_with_inbox(directory(
        json!([{"conversation": EVIL, "unread": 1, "people": [EVIL]}]),
    ));
    let shown = [chat.state.take_lines(), vec![chat.prompt()]].concat();
    assert_eq!(shown.iter().filter(|it| it.contains(r"a\x1b[2J")).count(), 12, "{shown:#?}");
    assert!(!shown.concat().contains(|c: char| c.is_control() || c == '\u{202e}'), "{shown:#?}");
}
