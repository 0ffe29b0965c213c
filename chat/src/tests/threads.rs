//! Thread-only replies and followed threads: their limit, retries, and each way of losing them.

use std::{format, vec::Vec};

use crate::{
    Action, Body, MessageAction, MessageId, Posting, Rejection, RetentionPolicy, SetChannel,
    ThreadFilter, Tick, Window,
    limits::{DAY_US, FOLLOWS_MAX, LEVEL_9, PAGE_MAX},
    tests::{
        access_kit::{
            assert_round_trip, delete_account, delete_channel, message_id, must, new_team,
            open_group, raise, restore,
        },
        checkpoint::written,
        kit::{World, check_bytes, create, join, seq, target},
        team::{change, remove_member, suspend},
        team_setup::{login_on, rename},
    },
};

pub(super) const PEOPLE: [&str; 4] = ["mia", "max", "adam", "olga"];

/// A team in which [`PEOPLE`] are in `#ops`, at the given feature level.
pub(super) fn ops_at(level: u16) -> World {
    let mut world = new_team();
    raise(&mut world.state, level);
    must(&mut world, PEOPLE[0], create("ops"));
    for person in PEOPLE {
        must(&mut world, person, join("ops"));
    }
    world
}

pub(super) fn ops() -> World {
    ops_at(LEVEL_9)
}

/// A message to `#ops`.
pub(super) fn posting(world: &World, reply_to: Option<MessageId>, named: &[&str]) -> Posting {
    let mentions = named.iter().map(|name| world.id(name)).collect();
    Posting {
        to: target("#ops"),
        text: "hi".into(),
        reply_to,
        after_request: None,
        mentions,
        everyone: false,
    }
}

const fn in_thread(posting: Posting) -> Action {
    Action::Message(MessageAction::PostInThread { posting, files: Vec::new() })
}

const fn follow(message: MessageId) -> Action {
    Action::Message(MessageAction::Follow { message, following: true })
}

fn reply(world: &mut World, actor: &str, root: MessageId, named: &[&str]) -> MessageId {
    let action = in_thread(posting(world, Some(root), named));
    message_id(world.act(actor, action).outcome)
}

/// Mia's message, with a reply by Max that mentions her and Adam.
fn with_thread() -> (World, MessageId) {
    let mut world = ops();
    let root = message_id(world.send("mia", "#ops", "root"));
    reply(&mut world, "max", root, &["mia", "adam"]);
    (world, root)
}

/// The roots of the threads that a user follows.
fn followed(world: &World, reader: &str) -> Vec<MessageId> {
    let (mut roots, mut before) = (Vec::new(), None);
    loop {
        let filter = ThreadFilter { before, unread_only: false, limit: PAGE_MAX };
        let (page, next) = world.state.followed_threads(world.id(reader), filter).unwrap();
        roots.extend(page.iter().map(|thread| thread.status.id));
        before = next;
        if next.is_none() {
            return roots;
        }
    }
}

fn mention_count(world: &World, reader: &str) -> usize {
    world.state.mentions_of(world.id(reader), None, PAGE_MAX).unwrap().0.len()
}

#[test]
fn replies_cause_no_follows_below_the_level() {
    let mut world = ops_at(LEVEL_9 - 1);
    let root = message_id(world.send("mia", "#ops", "root"));
    let old_reply = Action::Message(MessageAction::Post(posting(&world, Some(root), &["adam"])));
    must(&mut world, "max", old_reply.clone());
    assert!(PEOPLE.iter().all(|person| followed(&world, person).is_empty()));
    raise(&mut world.state, LEVEL_9);
    must(&mut world, "max", old_reply);
    assert_eq!([followed(&world, "max"), followed(&world, "adam")], [[root], [root]]);
}

#[test]
fn the_first_reply_makes_everyone_in_a_direct_or_group_conversation_follow() {
    let mut world = ops();
    must(&mut world, "mia", open_group(["max", "adam"]));
    let group = format!("#group-{}", world.state.applied());
    for (to, other) in [(&*group, "adam"), ("@olga", "olga")] {
        let root = message_id(world.send("mia", to, "root"));
        let own_reply = Posting { to: target(to), ..posting(&world, Some(root), &[]) };
        must(&mut world, "mia", in_thread(own_reply));
        assert_eq!(followed(&world, other), [root]);
    }
}

#[test]
fn a_retry_may_name_other_mentions_but_not_leave_the_thread() {
    let (mut world, root) = with_thread();
    let (request, first) = (world.request(), posting(&world, Some(root), &[]));
    assert_eq!(seq(world.act_as(request, "max", in_thread(first.clone())).outcome), Ok((3, false)));
    let reparsed = in_thread(posting(&world, Some(root), &["olga"]));
    assert_eq!(seq(world.act_as(request, "max", reparsed).outcome), Ok((3, true)));
    let loud = Action::Message(MessageAction::Post(first));
    assert_eq!(world.act_as(request, "max", loud).outcome, Err(Rejection::RequestIdConflict));
    let orphan = in_thread(posting(&world, None, &[]));
    assert_eq!(world.act("max", orphan).outcome, Err(Rejection::Malformed));
}

#[test]
fn the_least_recently_active_thread_drops_out_at_the_limit() {
    let mut world = ops();
    let roots: Vec<_> =
        (0..FOLLOWS_MAX + 2).map(|_| message_id(world.send("mia", "#ops", "root"))).collect();
    for root in &roots[2..] {
        must(&mut world, "adam", follow(*root));
    }
    assert_eq!(followed(&world, "adam").len(), FOLLOWS_MAX);
    reply(&mut world, "max", roots[2], &[]);
    // Following an old thread counts as activity.
    must(&mut world, "adam", follow(roots[0]));
    reply(&mut world, "max", roots[1], &["adam"]);
    let kept = followed(&world, "adam");
    assert_eq!(
        Vec::from_iter(roots.iter().filter(|it| !kept.contains(it))),
        [&roots[3], &roots[4]]
    );
    assert_round_trip(&world.state);
}

#[test]
fn follows_and_mentions_end_with_the_membership() {
    let (mut world, root) = with_thread();
    let before = world.state.clone();
    assert_eq!((followed(&world, "adam").len(), mention_count(&world, "adam")), (1, 1));
    must(&mut world, "mia", remove_member("ops", "adam"));
    reply(&mut world, "max", root, &["adam"]);
    assert_eq!((followed(&world, "adam").len(), mention_count(&world, "adam")), (0, 0));
    assert_eq!(world.act("adam", follow(root)).outcome, Err(Rejection::NoSuchMessage));
    must(&mut world, "adam", join("ops"));
    assert_eq!(followed(&world, "adam"), []);

    must(&mut world, "max", delete_account());
    let details = world.state.details(&world.state.message(world.id("mia"), root).unwrap());
    assert_eq!((details.replies, details.repliers.len(), mention_count(&world, "mia")), (0, 0, 0));
    assert_round_trip(&world.state);
    must(&mut world, "olga", delete_channel("ops"));
    assert_eq!(followed(&world, "mia"), []);
    assert_round_trip(&world.state);
    world.state = before.restricted(world.id("mia"), &world.state);
    assert_eq!((followed(&world, "mia").len(), mention_count(&world, "mia")), (0, 0));
}

#[test]
fn expired_threads_are_not_listed_and_their_replies_stay_collapsed() {
    let (mut world, root) = with_thread();
    let keep = Some(RetentionPolicy::For { within_us: DAY_US });
    must(&mut world, "mia", change("ops", SetChannel { keep, ..SetChannel::default() }));
    world.clock_us += 2 * DAY_US;
    let (mia, request) = (world.id("mia"), world.request());
    let conversation = world.state.message(mia, root).unwrap().conversation;
    world.apply(request, Body::Tick(Tick { conversation, upto: 2 })).outcome.unwrap();
    assert_eq!((followed(&world, "mia").len(), mention_count(&world, "mia")), (0, 0));
    assert_eq!(world.act("olga", follow(root)).outcome, Err(Rejection::MessageDeleted));
    let (page, last_seq) =
        world.state.collapsed_history(mia, &target("#ops"), Window::Newest, 9).unwrap();
    assert_eq!((page.items.len(), last_seq), (1, 2));
    assert_round_trip(&world.state);
}

#[test]
fn a_restore_keeps_follows() {
    let (mut world, root) = with_thread();
    restore(&mut world);
    raise(&mut world.state, LEVEL_9);
    assert_eq!((followed(&world, "mia"), mention_count(&world, "mia")), ([root].into(), 1));
}

#[test]
fn outsiders_and_suspended_members_are_not_notified() {
    let (mut world, root) = with_thread();
    must(&mut world, "olga", suspend("max", true));
    let id = world.state.message(world.id("mia"), root).unwrap().conversation;
    let named = ["mia", "max", "anna"].map(|name| world.id(name));
    assert_eq!(world.state.not_notified(id, 1, &named), ["max", "anna"]);
}

/// Uses every section of feature level 9.
#[test]
fn level_9_sections_are_frozen() {
    let (mut world, _) = with_thread();
    must(&mut world, "olga", rename("Acme"));
    let request = world.request();
    login_on(&mut world, request, "chatctl").unwrap();
    let bytes = written(&world.state);
    check_bytes("checkpoint_follows.txt", &bytes);
    assert_round_trip(&world.state);
}
