//! Unit tests of the fold's components, each against a simple model.

use std::{string::String, vec::Vec};

use proptest::prelude::*;

use crate::{
    Action, Body, ConversationId, Genesis, Login, MessageId, Rejection, Role, State, Window,
    accounts::ordinal_after,
    glob::Glob,
    limits::ACCOUNTS_MAX,
    tests::kit::{World, create, send, target},
};

const CONFIG: fn() -> ProptestConfig =
    || ProptestConfig { failure_persistence: None, ..ProptestConfig::default() };

#[test]
fn accounts_are_limited() {
    assert_eq!(ordinal_after(0), Some(0));
    assert_eq!(ordinal_after(ACCOUNTS_MAX - 1), u32::try_from(ACCOUNTS_MAX - 1).ok());
    assert_eq!(ordinal_after(ACCOUNTS_MAX), None);
}

#[test]
fn roles_are_ordered_by_what_they_may_do() {
    let roles = [Role::Owner, Role::Member, Role::Admin];
    assert_eq!(roles.iter().max(), Some(&Role::Owner));
    assert_eq!(roles.iter().min(), Some(&Role::Member));
    // And encoded as they were released.
    assert_eq!(postcard::to_vec(&roles).unwrap(), [2, 0, 1]);
}

#[test]
fn skipped_entries_only_advance_the_index() {
    let mut state = State::new(Genesis::default());
    let (hash, time_us) = (state.hash(), state.time_us());
    state.skip(1);
    state.skip(2);
    assert_eq!((state.applied(), state.hash(), state.time_us()), (2, hash, time_us));
}

#[test]
fn a_message_is_built_for_members_and_from_its_own_entry_only() {
    let mut world = World::with(&["alice", "bob", "carol"]);
    world.send("alice", "@bob", "hi").unwrap();
    world.act("alice", send("@bob", ""));
    let state = &world.state;
    let sent = &world.log[3];
    let (bob, carol) = (world.id("bob"), world.id("carol"));
    let found = state.message(bob, MessageId(4)).unwrap();
    let view = state.view(bob, &found, Some(sent)).unwrap();
    let content = view.content.unwrap();
    assert_eq!((&*view.conversation, &*view.author, &*content.text), ("@alice", "alice", "hi"));
    assert_eq!(
        view.time_us,
        state.history(bob, ConversationId(4), Window::Newest, 1).unwrap().items[0].time_us
    );
    assert_eq!(state.message(carol, MessageId(4)), Err(Rejection::NoSuchMessage));
    assert_eq!(state.view(carol, &found, Some(sent)), None);
    assert_eq!(state.message(bob, MessageId(5)), Err(Rejection::NoSuchMessage));
    assert_eq!(state.view(bob, &found, Some(&world.log[0])), None);
    assert_eq!(state.view(bob, &found, None), None);
}

fn window() -> impl Strategy<Value = Window> {
    let seq = || prop_oneof![8 => 0..35_u64, 1 => Just(u64::MAX)];
    prop_oneof![
        Just(Window::Newest),
        seq().prop_map(Window::Before),
        seq().prop_map(Window::After),
        seq().prop_map(Window::Around),
    ]
}

#[test]
fn conversation_labels_depend_on_the_reader() {
    let mut world = World::with(&["alice", "bob", "carol"]);
    world.send("alice", "@bob", "hi").unwrap();
    let id = ConversationId(4);
    let label = |world: &World, actor| world.state.label(world.id(actor), id);
    assert_eq!(label(&world, "alice").as_deref(), Some("@bob"));
    assert_eq!(label(&world, "bob").as_deref(), Some("@alice"));
    assert_eq!(label(&world, "carol"), None);

    // An account that leaves a private channel still gets its name in the event.
    let private = Action::CreateChannel { name: "ops".into(), private: true, topic: "".into() };
    world.act("alice", private);
    let left = world.act("alice", Action::Leave { channel: "ops".into() }).event.unwrap();
    assert!(world.state.sees(world.id("alice"), &left));
    assert!(!world.state.sees(world.id("bob"), &left));
    let label = world.state.label(world.id("alice"), ConversationId(5));
    assert_eq!(label.as_deref(), Some("#ops"));
}

#[test]
fn a_deleted_message_leaves_the_unread_count_once() {
    let mut world = World::with(&["alice", "bob"]);
    let sent = |world: &mut World, actor: &str, to: &str| {
        world.send(actor, to, "x").unwrap();
        MessageId(world.state.applied())
    };
    let delete = |world: &mut World, actor: &str, message| {
        world.act(actor, Action::Delete { message }).outcome.unwrap();
        world.state.unread(world.id("bob"))
    };
    let (first, second) = (sent(&mut world, "alice", "@bob"), sent(&mut world, "alice", "@bob"));
    // Hidden, then deleted by its author as well.
    assert_eq!(delete(&mut world, "bob", first), 1);
    assert_eq!(delete(&mut world, "alice", first), 1);
    assert_eq!(delete(&mut world, "alice", second), 0);

    // Own ones never count, and a mark that passes a deleted one changes nothing.
    let own: Vec<_> = (0..3).map(|_| sent(&mut world, "bob", "@alice")).collect();
    sent(&mut world, "alice", "@bob");
    assert_eq!(delete(&mut world, "bob", own[0]), 1);
    for (upto, unread) in [(2, 1), (3, 1), (5, 1), (6, 0)] {
        world.act("bob", Action::Mark { to: target("@alice"), upto }).outcome.unwrap();
        assert_eq!(world.state.unread(world.id("bob")), unread, "{upto}");
    }
}

#[test]
fn a_login_needs_the_current_password_and_a_unique_token() {
    let mut world = World::with(&["alice", "bob"]);
    let (account, request, token_hash) = (world.id("alice"), world.request(), world.token());
    let body = Body::Login(Login { account, password_generation: 1, token_hash });
    let stale = world.apply(request, body.clone());
    assert_eq!(stale.outcome, Err(Rejection::BadCredentials));
    // That rejection is not remembered, so the request succeeds with the right password.
    world.login_as(request, "alice", token_hash).outcome.unwrap();
    // A retry with a stale password is still rejected.
    let stale = world.apply(request, body);
    assert_eq!(stale.outcome, Err(Rejection::BadCredentials));

    let request = world.request();
    let stolen = world.login_as(request, "bob", token_hash);
    assert_eq!(stolen.outcome, Err(Rejection::Malformed));
    let (owner, ..) = world.state.session(&token_hash, 0).unwrap();
    assert_eq!(owner, account);
}

/// A reference matcher that takes exponential time.
fn matches_slowly(pattern: &[u8], name: &[u8]) -> bool {
    match (pattern, name) {
        ([], []) => true,
        ([b'*', rest @ ..], _) => (0..=name.len()).any(|at| matches_slowly(rest, &name[at..])),
        ([b'?', rest @ ..], [_, name @ ..]) => matches_slowly(rest, name),
        ([one, rest @ ..], [other, name @ ..]) if one == other => matches_slowly(rest, name),
        _ => false,
    }
}

#[test]
fn sets_in_patterns() {
    for (pattern, name, expected) in [
        ("[abc]", "b", true),
        ("[abc]", "d", false),
        ("[!abc]", "d", true),
        ("[^abc]", "a", false),
        ("[a-c]x", "cx", true),
        ("[a-]", "-", true),
        ("[]]", "]", true),
        ("[!]]", "a", true),
        ("x[0-9]*y", "x1y", true),
        ("x[0-9]*y", "xay", false),
        ("[A-C]", "b", true),
    ] {
        assert_eq!(Glob::parse(pattern).unwrap().matches(name), expected, "{pattern} {name}");
    }
    for wrong in ["[", "[]", "[a", "[!]", "[a-"] {
        assert!(Glob::parse(wrong).is_err(), "{wrong}");
    }
}

proptest! {
    #![proptest_config(CONFIG())]

    #[test]
    fn patterns_match_as_defined(pattern in "[ab*?]{1,8}", name in "[ab]{0,8}") {
        let glob = Glob::parse(&pattern).unwrap();
        let expected = matches_slowly(pattern.as_bytes(), name.as_bytes());
        prop_assert_eq!(glob.matches(&name), expected);
        prop_assert!(!expected || name.starts_with(glob.literal_prefix()));
    }

    #[test]
    fn no_pattern_causes_a_panic(pattern: String, name in "[a-z0-9.-]{0,32}") {
        if let Ok(glob) = Glob::parse(&pattern) {
            glob.matches(&name);
        }
    }

    #[test]
    fn a_page_is_a_slice_of_the_whole(
        count in 0..30_u64,
        window in window(),
        limit in 1..12_usize,
    ) {
        let mut world = World::with(&["alice", "bob"]);
        world.act("alice", create("ops"));
        for _ in 0..count {
            world.send("alice", "#ops", "x").unwrap();
        }
        let page =
            world.state.history_with(world.id("alice"), &target("#ops"), window, limit).unwrap();
        let seqs: Vec<_> = page.items.iter().map(|item| item.seq).collect();
        let all: Vec<_> = (1..=count).collect();
        let size = limit.min(all.len());
        let expected: Vec<_> = match window {
            Window::Newest => all[all.len() - size..].to_vec(),
            Window::Before(end) => {
                let before: Vec<_> = all.iter().copied().filter(|seq| *seq < end).collect();
                before[before.len().saturating_sub(limit)..].to_vec()
            }
            Window::After(start) => {
                all.iter().copied().filter(|seq| *seq > start).take(limit).collect()
            }
            Window::Around(seq) => {
                // A full page that includes the requested message, if it exists.
                prop_assert_eq!(seqs.len(), size);
                prop_assert!(!all.contains(&seq) || seqs.contains(&seq), "{:?}", seqs);
                seqs.clone()
            }
        };
        prop_assert_eq!(&seqs, &expected);
        prop_assert_eq!(page.first, seqs.first().copied().unwrap_or(0));
        prop_assert_eq!(page.last, seqs.last().copied().unwrap_or(0));
        if let (Some(first), Some(last)) = (seqs.first(), seqs.last()) {
            prop_assert_eq!((page.more_before, page.more_after), (*first > 1, *last < count));
        }
    }
}
