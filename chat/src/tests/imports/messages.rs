//! Imported messages: their times, the lock, unread counts, notifications, files and erasure.

use std::{format, string::String, vec, vec::Vec};

use super::{PAST_US, assert_round_trips, importing, new_account, reactions};
use crate::{
    AccountId, Action, Body, CommandResponse, ConversationId, FileAction, FileId, MessageAction,
    MessageId, MessageView, Posting, Rejection, SetFileLimits, Setting, TeamAction,
    bots::{
        cards::{CARD_FIELDS_MAX, CARDS_MAX, Card, CardField, Span},
        outgoing::Trigger,
    },
    import::{
        ConversationKind::{Direct, Public},
        ImportStep, NewMessage, STEP_ACCOUNTS_MAX, Step,
    },
    limits::{
        DAY_US, FILES_PER_MESSAGE_MAX, LEVEL_17, MENTIONS_MAX, PINS_MAX, REACTION_KINDS_MAX,
        REACTIONS_MAX, TEXT_BYTES_MAX,
    },
    push::due::IndexRange,
    tests::{
        access_kit::{add_member, delete_account, leave, message_id, must, raise},
        api_tokens::{issue, with_token},
        bots::{alert, create_bot, create_hook},
        files::{attach, begin, upload_file},
        kit::{World, join, send, target},
        second_factor::set,
        uptime,
        webhooks::{due, set_command, set_webhook},
    },
};

/// An import into `#ops`, whose members are mia, max and adam.
fn ops() -> (World, ConversationId) {
    let mut world = importing();
    let id = world.import_with(Public, "ops", &["mia", "max", "adam"]);
    (world, id)
}

fn view(world: &World, message: MessageId) -> MessageView {
    let meta = world.state.message(world.id("adam"), message).unwrap();
    // The entry that raised the level is not in the world's log.
    let body = meta.body.map(|index| &world.log[usize::try_from(index).unwrap() - 2]);
    world.state.view(world.id("adam"), &meta, body).unwrap()
}

fn posting(reply_to: Option<MessageId>) -> Posting {
    let (to, text) = (target("#ops"), "hello".into());
    Posting { to, text, reply_to, after_request: None, mentions: Vec::new(), everyone: false }
}

fn thread_reply(root: MessageId) -> Action {
    Action::Message(MessageAction::PostInThread { posting: posting(Some(root)), files: Vec::new() })
}

#[test]
fn a_message_has_its_original_author_time_and_marks() {
    let (mut world, ops) = ops();
    let (zoe, _) = world.import_account(new_account("zoe"));
    let cards = vec![Card { title: Span { start: 0, end: 7 }, ..Card::default() }];
    let new = world.next_message(ops, zoe);
    let root = world.import_message(NewMessage {
        edited: true,
        pinned: true,
        cards: cards.clone(),
        ..new
    });
    let replies = [(1, true), (2, false)].map(|(parent, thread_only)| {
        let new = world.next_message(ops, world.id("mia"));
        world.import_message(NewMessage { reply_to: Some(parent), thread_only, ..new })
    });
    world.step(Step::Finish).unwrap();

    let MessageView { author, time_us, content, details, .. } = view(&world, root);
    assert_eq!((author.as_str(), time_us), ("zoe", PAST_US + 1));
    assert!(content.is_some_and(|content| content.edited && content.text == "message 1"));
    assert!(details.imported && details.pinned && details.replies == 2 && details.cards == cards);
    let shown = replies.map(|id| view(&world, id).details).map(|it| (it.thread, it.thread_only));
    assert_eq!(shown, [(Some(1), true), (Some(1), false)]);
    let sent = message_id(world.send("mia", "#ops", "new"));
    assert!(!view(&world, sent).details.imported);
    must(&mut world, "mia", Action::Edit { message: replies[0], text: "edited".into() });
    assert_eq!(view(&world, replies[0]).content.unwrap().text, "edited");
}

#[test]
fn another_steps_entry_is_not_accepted_as_the_body() {
    let (mut world, ops) = ops();
    let first = world.import_plain(ops, "mia");
    world.import_plain(ops, "mia");
    let meta = world.state.message(world.id("mia"), first).unwrap();
    assert_eq!(world.state.body_text(&meta, world.log.last().unwrap()), None);
}

#[test]
fn times_must_rise_and_must_not_be_ahead_of_log_time() {
    let (mut world, ops) = ops();
    let mia = world.id("mia");
    let at = |world: &mut World, time_us| {
        world.step(Step::Message(NewMessage { time_us, ..world.next_message(ops, mia) }))
    };
    assert_eq!(at(&mut world, 0), Err(Rejection::ImportStepInvalid));
    at(&mut world, PAST_US).unwrap();
    world.clock_us += DAY_US;
    let now_us = world.clock_us;
    for time_us in [now_us + 1, u64::MAX, PAST_US, PAST_US - 1] {
        assert_eq!(at(&mut world, time_us), Err(Rejection::ImportStepInvalid), "{time_us}");
    }
    world.clock_us += DAY_US;
    at(&mut world, now_us + DAY_US).unwrap();
    // The next message is later, even if the clock is set back.
    world.clock_us -= 1_000;
    world.step(Step::Finish).unwrap();
    world.send("mia", "#ops", "new").unwrap();
    assert_round_trips(&world.state);
}

#[test]
fn invalid_messages_are_rejected() {
    let (mut world, ops) = ops();
    world.import_plain(ops, "mia");
    let (own, foreign) = (upload_file(&mut world, "olga", 3), upload_file(&mut world, "mia", 3));
    let incomplete = begin(&mut world, "olga", 3);
    let valid = world.next_message(ops, world.id("mia"));
    let with_files = |files| NewMessage { files, ..valid.clone() };
    let card = Card { title: Span { start: 0, end: 99 }, ..Card::default() };
    for (new, rejection) in [
        (NewMessage { seq: 1, ..valid.clone() }, Rejection::ImportStepInvalid),
        (NewMessage { seq: 3, ..valid.clone() }, Rejection::ImportStepInvalid),
        (NewMessage { reply_to: Some(0), ..valid.clone() }, Rejection::ImportStepInvalid),
        (NewMessage { reply_to: Some(2), ..valid.clone() }, Rejection::ImportStepInvalid),
        (NewMessage { thread_only: true, ..valid.clone() }, Rejection::ImportStepInvalid),
        (NewMessage { cards: vec![card], ..valid.clone() }, Rejection::ImportStepInvalid),
        (NewMessage { author: AccountId(999), ..valid.clone() }, Rejection::NoSuchUser),
        (NewMessage { text: "a\0".into(), ..valid.clone() }, Rejection::TextControl),
        (
            NewMessage { text: "x".repeat(TEXT_BYTES_MAX + 1), ..valid.clone() },
            Rejection::TextTooLong,
        ),
        (with_files(vec![own; FILES_PER_MESSAGE_MAX + 1]), Rejection::TooManyFiles),
        (with_files(vec![own, own]), Rejection::FileSent),
        (with_files(vec![own, foreign]), Rejection::NoSuchFile),
        (with_files(vec![own, incomplete]), Rejection::FileIncomplete),
    ] {
        assert_eq!(world.step(Step::Message(new)), Err(rejection));
    }
}

#[test]
fn the_largest_message_fits_a_command() {
    let (mut world, ops) = ops();
    let span = Span { start: 16_000, end: 16_384 };
    let fields =
        vec![CardField { title: span, value: span, short: true }; CARD_FIELDS_MAX / CARDS_MAX];
    let color = Some([1; 3]);
    let card =
        Card { pretext: span, title: span, link: span, text: span, fields, footer: span, color };
    let new = NewMessage {
        text: "x".repeat(TEXT_BYTES_MAX),
        cards: vec![card; CARDS_MAX],
        mentions: vec![AccountId(u64::MAX); MENTIONS_MAX],
        files: vec![FileId(u64::MAX); FILES_PER_MESSAGE_MAX],
        ..world.next_message(ops, AccountId(u64::MAX))
    };
    // The world decodes the command, which checks its size.
    assert_eq!(world.step(Step::Message(new)), Err(Rejection::NoSuchFile));
}

#[test]
fn nobody_else_writes_to_a_conversation_until_it_is_unlocked() {
    let (mut world, ops) = ops();
    let direct = world.import_with(Direct, "dm", &["mia", "max"]);
    must(&mut world, "adam", create_bot("deploy"));
    must(&mut world, "adam", set_command("ship", "deploy"));
    let hook = issue(&mut world, "adam", |hash| create_hook("ops", "CI", Some("deploy"), hash));
    let slash_command = (hook.0, world.state.slash_command("ship").unwrap().id);
    let (message, file) = (world.import_plain(ops, "mia"), upload_file(&mut world, "mia", 3));
    let actions = [
        send("#ops", "hello"),
        send("@max", "hello"),
        attach("#ops", "", &[file]),
        Action::Edit { message, text: "edited".into() },
        Action::Message(MessageAction::Post(posting(None))),
        Action::Message(MessageAction::Follow { message, following: true }),
        thread_reply(message),
        Action::Message(MessageAction::React { message, emoji: "\u{1f44d}".into(), added: true }),
        Action::Message(MessageAction::Pin { message, pinned: true }),
        Action::Message(MessageAction::Unread { message }),
    ];
    for expected in [Err(Rejection::ConversationLocked), Ok(())] {
        for action in &actions {
            assert_eq!(world.act("mia", action.clone()).outcome.map(drop), expected, "{action:?}");
        }
        for credential in [hook, slash_command] {
            assert_eq!(with_token(&mut world, credential, alert(ops)).map(drop), expected);
        }
        for conversation in [ops, direct] {
            world.step(Step::Unlock { conversation }).unwrap();
        }
    }
}

#[test]
fn imported_messages_and_mentions_count_as_read() {
    let (mut world, ops) = ops();
    let [mia, max] = ["mia", "max"].map(|name| world.id(name));
    let counts = |world: &World, name: &str| {
        let item = world.state.inbox_item(world.id(name), ops).unwrap();
        let mentions = world.state.mentions_of(world.id(name), None, 9).unwrap().0;
        assert_eq!(mentions.iter().filter(|it| it.unread).count() as u64, item.mentions);
        assert_eq!(world.state.unread(world.id(name)), item.unread);
        (item.read_upto, item.unread, item.unread_collapsed, item.mentions)
    };
    let own = world.import_plain(ops, "mia");
    let new = world.next_message(ops, max);
    let other = world.import_message(NewMessage { mentions: vec![mia], everyone: true, ..new });
    must(&mut world, "anna", join("ops"));
    let new = world.next_message(ops, max);
    world.import_message(NewMessage {
        mentions: vec![mia],
        reply_to: Some(1),
        thread_only: true,
        ..new
    });
    for message in [own, other] {
        must(&mut world, "mia", Action::Delete { message });
    }
    let marked = world.act("mia", Action::Mark { to: target("#ops"), upto: 1 });
    assert_eq!(
        marked.outcome.unwrap().response,
        CommandResponse::Marked { conversation: ops, upto: 3 }
    );
    assert_eq!(marked.event, None);

    let everyone = ["mia", "max", "adam", "anna"];
    assert_eq!(everyone.map(|name| counts(&world, name)), [(3, 0, 0, 0); 4]);
    world.step(Step::Finish).unwrap();
    assert_eq!(everyone.map(|name| counts(&world, name)), [(3, 0, 0, 0); 4]);
    world.send("max", "#ops", "new").unwrap();
    assert_eq!((counts(&world, "mia"), counts(&world, "max")), ((3, 1, 1, 0), (3, 0, 0, 0)));
    must(&mut world, "adam", Action::Message(MessageAction::Unread { message: other }));
    assert_eq!(counts(&world, "adam"), (1, 3, 2, 1));
    assert_round_trips(&world.state);
}

#[test]
fn imported_messages_reach_no_subscriber_push_or_webhook() {
    let (mut world, ops) = ops();
    must(&mut world, "adam", create_bot("deploy"));
    must(&mut world, "adam", add_member("ops", "deploy"));
    must(&mut world, "adam", set_webhook("deploy", Trigger::All));
    let (mia, bot) = (world.id("mia"), world.state.account_named("deploy").unwrap().id);
    let step = world.next_step(Step::Message(world.next_message(ops, world.id("max"))));
    assert_eq!(world.submit(step).event, None);
    let imported = world.import_plain(ops, "max");
    let assert_delivered = |world: &World, expected: Option<MessageId>| {
        let (state, range) = (&world.state, IndexRange { after: 0, upto: u64::MAX });
        assert!(state.backlog(mia, 0).page(state, 9).iter().map(|it| it.id).eq(expected));
        assert!(state.spans(range).map(|span| span.first).eq(expected));
        assert_eq!(state.last_message_by(0, u64::MAX), expected.map_or(0, |id| id.0));
        assert_eq!(state.last_message_by(0, PAST_US + DAY_US), 0);
        assert_eq!(due(world, bot), Vec::from_iter(expected));
        assert_eq!(state.webhook_message(bot, imported), None);
    };
    assert_delivered(&world, None);
    world.step(Step::Finish).unwrap();
    must(&mut world, "mia", Action::Message(MessageAction::Unread { message: imported }));
    assert_delivered(&world, None);
    let sent = message_id(world.send("max", "#ops", "new"));
    assert_delivered(&world, Some(sent));
}

#[test]
fn the_first_new_reply_makes_the_participants_of_an_imported_thread_follow() {
    let (mut world, ops) = ops();
    let root = world.import_plain(ops, "mia");
    let new = world.next_message(ops, world.id("max"));
    world.import_message(NewMessage { reply_to: Some(1), thread_only: true, ..new });
    world.step(Step::Finish).unwrap();
    let unread = |world: &World| {
        let status =
            ["mia", "max"].map(|name| world.state.thread_status(world.id(name), ops, 1).unwrap());
        status.map(|status| status.following.then_some(status.unread))
    };
    assert_eq!(unread(&world), [None, None]);
    must(&mut world, "adam", thread_reply(root));
    assert_eq!(unread(&world), [Some(1), Some(1)]);
    must(
        &mut world,
        "max",
        Action::Message(MessageAction::Follow { message: root, following: false }),
    );
    must(&mut world, "adam", thread_reply(root));
    assert_eq!(unread(&world), [Some(2), None]);
    assert_round_trips(&world.state);
}

#[test]
fn only_the_entry_that_added_a_message_is_kept() {
    let (mut world, ops) = ops();
    let step = world.next_step(Step::Message(world.next_message(ops, world.id("mia"))));
    world.submit(ImportStep { number: 9, ..step.clone() }).outcome.unwrap_err();
    assert!(world.take_erasure(), "a rejected step");
    world.submit(step.clone()).outcome.unwrap();
    let message = MessageId(world.state.applied());
    assert!(!world.take_erasure());
    world.submit(step).outcome.unwrap();
    assert!(world.take_erasure(), "a repeated step");
    assert!(world.state.written().eq([(message.0, world.id("mia"))]));

    must(&mut world, "adam", Action::Team(TeamAction::RemoveMessage { message }));
    assert!(world.take_erasure() && world.state.live().count() == 0);
    world.step(reactions(ops, 1, ":a:", &[world.id("max")])).unwrap();
    assert_eq!(world.import_status().skipped_other, 1);
}

#[test]
fn a_message_without_text_and_files_is_a_deleted_one() {
    let (mut world, ops) = ops();
    let [mia, max] = ["mia", "max"].map(|name| world.id(name));
    let deleted =
        |new| NewMessage { text: String::new(), pinned: true, mentions: vec![max], ..new };
    let root = world.import_message(deleted(world.next_message(ops, mia)));
    world.import_message(deleted(NewMessage {
        reply_to: Some(1),
        thread_only: true,
        ..world.next_message(ops, mia)
    }));
    let reply =
        world.import_message(NewMessage { reply_to: Some(2), ..world.next_message(ops, max) });
    let MessageView { content, details, .. } = view(&world, root);
    assert_eq!((content, details.replies, details.pinned), (None, 1, false));
    assert!(world.state.live().eq([reply.0]) && !world.take_erasure());
}

#[test]
fn deleting_an_account_erases_its_imported_messages_and_does_not_stop_the_import() {
    let (mut world, ops) = ops();
    let direct = world.import_with(Direct, "dm", &["mia", "max"]);
    // anna was never a member, and max no longer is.
    for name in ["anna", "max", "mia"] {
        let files = vec![upload_file(&mut world, "olga", 3)];
        world.import_message(NewMessage { files, ..world.next_message(ops, world.id(name)) });
    }
    must(&mut world, "max", leave("ops"));
    world.import_plain(ops, "max");
    for name in ["anna", "max", "mia"] {
        world.import_plain(direct, "mia");
        must(&mut world, name, delete_account());
    }
    assert_eq!(world.state.live().count(), 0);
    let later = world.import_plain(ops, "mia");
    assert_eq!(view(&world, later).author, crate::DELETED_USER);
    world.step(Step::Members { conversation: ops, accounts: vec![world.id("mia")] }).unwrap();
    assert_eq!(world.import_status().skipped_other, 1);
    world.step(Step::Finish).unwrap();
}

#[test]
fn retention_counts_from_the_original_time_even_during_the_import() {
    let (mut world, ops) = ops();
    must(&mut world, "olga", set(Setting::KeepFor { within_us: 30 * DAY_US }));
    world.import_plain(ops, "mia");
    let time_us = world.clock_us - DAY_US;
    let new = NewMessage { time_us, reply_to: Some(1), ..world.next_message(ops, world.id("max")) };
    let recent = world.import_message(new);
    let tick = world.state.due(ConversationId(0), 9, world.clock_us).0.unwrap();
    let request = world.request();
    world.apply(request, Body::Tick(tick)).outcome.unwrap();
    assert!(world.state.live().eq([recent.0]));
    let new = world.next_message(ops, world.id("mia"));
    world.import_message(NewMessage { time_us: time_us + 1, reply_to: Some(1), ..new });
    world.step(Step::Finish).unwrap();
    assert_eq!(world.state.unread(world.id("mia")), 0);
}

#[test]
fn an_imported_message_needs_both_the_uptime_and_the_date() {
    let (mut world, ops) = ops();
    raise(&mut world.state, LEVEL_17);
    must(&mut world, "olga", set(Setting::KeepFor { within_us: 10 * DAY_US }));
    let time_us = world.clock_us - DAY_US;
    let new = NewMessage { time_us, ..world.next_message(ops, world.id("max")) };
    world.import_message(new);
    for (days, expected) in [(0, [false, false]), (10, [false, true])] {
        uptime::log(&mut world, days, None);
        let tick = |age| world.state.due(ConversationId(0), 9, time_us + age * DAY_US).0;
        assert_eq!([9, 10].map(|age| tick(age).is_some_and(|it| it.upto > 0)), expected);
    }
}

#[test]
fn files_count_against_their_author_whatever_the_quota() {
    let (mut world, ops) = ops();
    let all_bytes = 4 << 20;
    let limits =
        SetFileLimits { file_bytes: Some(1 << 20), all_bytes: Some(all_bytes), keep: None };
    must(&mut world, "olga", Action::File(FileAction::SetLimits(limits)));
    let [olga, mia] = ["olga", "mia"].map(|name| world.id(name));
    // The first file fills the quota of the owner, who uploads all of them.
    for author in [olga, mia, mia] {
        let files = vec![upload_file(&mut world, "olga", all_bytes / 4)];
        let new = NewMessage { text: String::new(), files, ..world.next_message(ops, author) };
        let message = world.import_message(new);
        assert_eq!(view(&world, message).details.files.len(), 1);
    }
    assert_eq!(
        [olga, mia].map(|by| world.state.files.used_by(by).bytes),
        [all_bytes / 4, all_bytes / 2]
    );
    assert!(!world.take_erasure());
    assert_round_trips(&world.state);
}

#[test]
fn the_newest_pins_and_the_first_mentions_are_kept() {
    let (mut world, ops) = ops();
    let mia = world.id("mia");
    let account = |number| Step::Account(new_account(&format!("user{number}")));
    let mentions: Vec<_> =
        (0..=MENTIONS_MAX).map(|it| AccountId(world.bulk_step(account(it)))).collect();
    let message = world.import_message(NewMessage { mentions, ..world.next_message(ops, mia) });
    assert_eq!(view(&world, message).details.mentions.len(), MENTIONS_MAX);

    let mut pin = |_| {
        let new = NewMessage { pinned: true, ..world.next_message(ops, mia) };
        MessageId(world.bulk_step(Step::Message(new)))
    };
    let pinned: Vec<_> = (0..=PINS_MAX).map(&mut pin).collect();
    assert_eq!(world.state.pinned(ops), pinned[1..]);
    assert_eq!(world.import_status().skipped_other, 1);
    assert_round_trips(&world.state);
}

#[test]
fn reactions_are_validated_and_those_beyond_a_limit_are_counted() {
    let (mut world, ops) = ops();
    let (mia, first) = (world.id("mia"), world.import_plain(ops, "mia"));
    world.import_plain(ops, "mia");
    world.step(reactions(ops, 1, "no", &[mia])).unwrap_err();
    for (step, rejection) in [
        (reactions(ops, 0, ":a:", &[mia]), Rejection::ImportStepInvalid),
        (reactions(ops, u64::MAX, ":a:", &[mia]), Rejection::ImportStepInvalid),
        (reactions(ops, 1, ":a:", &[mia, AccountId(999)]), Rejection::NoSuchUser),
        (reactions(ops, 1, ":a:", &vec![mia; STEP_ACCOUNTS_MAX + 1]), Rejection::ImportStepInvalid),
    ] {
        assert_eq!(world.step(step), Err(rejection));
    }
    // Both forms of the heart are one reaction.
    let custom = (0..REACTION_KINDS_MAX).map(|number| format!(":e{number}:"));
    for emoji in ["\u{2764}\u{fe0f}".into(), "\u{2764}".into()].into_iter().chain(custom) {
        world.bulk_step(reactions(ops, 1, &emoji, &[mia]));
    }
    assert_eq!(view(&world, first).details.reactions.len(), REACTION_KINDS_MAX);
    assert_eq!(world.import_status().skipped_other, 1);

    let account = |number| Step::Account(new_account(&format!("user{number}")));
    let people: Vec<_> =
        (0..REACTIONS_MAX).map(|it| AccountId(world.bulk_step(account(it)))).collect();
    world.bulk_step(reactions(ops, 2, ":a:", &people));
    world.step(reactions(ops, 2, ":a:", &[mia])).unwrap();
    assert_eq!(world.import_status().skipped_other, 2);
}
