//! Outgoing webhooks and slash commands: triggers, results, pausing and limits.

use std::{format, iter, vec, vec::Vec};

use crate::{
    AccountId, Action, Body, BotAction, MessageAction, MessageId, Posting, Rejection, SystemAction,
    bots::{
        outgoing::{
            Attempt, DELIVERY_SCAN_MAX, ENDPOINT_BYTES_MAX, PAUSE_AFTER_US, TRIGGER_WORD_BYTES_MAX,
            Trigger, WEBHOOKS_MAX, WEBHOOKS_PER_ADMIN_MAX,
        },
        slash_commands::{
            DESCRIPTION_BYTES_MAX, SLASH_COMMANDS_MAX, SLASH_COMMANDS_PER_ADMIN_MAX,
            SetSlashCommand,
        },
    },
    limits::SECOND_US,
    sealed::Sealed,
    tests::{
        access_kit::{add_member, assert_round_trip, message_id, must, restore},
        api_tokens::with_token,
        bots::{alert, bot_team, create_bot, with_bot},
        kit::{World, create, send, target},
        team::{remove_member, suspend},
    },
};

fn sealed(bytes: usize) -> Sealed {
    Sealed { key: [1; 8], nonce: [2; 12], ciphertext: vec![3; bytes] }
}

pub(super) fn set_webhook(bot: &str, trigger: Trigger) -> Action {
    Action::Bot(BotAction::SetWebhook { bot: bot.into(), trigger, endpoint: sealed(2) })
}

fn command(name: &str, bot: &str) -> SetSlashCommand {
    let (name, bot) = (name.into(), bot.into());
    SetSlashCommand { name, bot, description: "Ships it".into(), endpoint: sealed(2) }
}

pub(super) fn set_command(name: &str, bot: &str) -> Action {
    Action::Bot(BotAction::SetCommand(command(name, bot)))
}

/// The messages that a leader would deliver from the start of the stream.
pub(super) fn due(world: &World, bot: AccountId) -> Vec<MessageId> {
    let (state, start) = (&world.state, world.state.webhooks().next().unwrap().1.stream.0);
    let ids = iter::successors(state.next_for_webhook(bot, start), |id| {
        state.next_for_webhook(bot, id.0)
    });
    ids.filter(|id| state.webhook_message(bot, *id).is_some()).collect()
}

fn report(world: &mut World, attempt: Attempt) {
    let attempts = world.state.webhooks().map(|(_, webhook)| (webhook.stream, attempt)).collect();
    let request = world.request();
    world.apply(request, Body::System(SystemAction::WebhookAttempts(attempts))).outcome.unwrap();
}

#[test]
fn a_webhook_receives_what_people_write_while_its_bot_is_a_member() {
    let (mut world, ops, (bot, _), hook) = with_bot(true);
    world.send("mia", "#ops", "before the webhook").unwrap();
    must(&mut world, "adam", set_webhook("deploy", Trigger::All));
    must(&mut world, "mia", create("dev"));
    world.send("mia", "#dev", "before the bot joined").unwrap();
    must(&mut world, "mia", add_member("dev", "deploy"));
    with_token(&mut world, hook, alert(ops)).unwrap();
    let [first, direct, deleted, last] =
        ["#ops", "@deploy", "#dev", "#dev"].map(|to| message_id(world.send("mia", to, "hi")));
    must(&mut world, "mia", Action::Delete { message: deleted });
    assert_eq!(due(&world, bot), [first, direct, last]);
    must(&mut world, "mia", remove_member("ops", "adam"));
    assert_eq!(due(&world, bot), [direct, last]);
    assert_eq!(world.state.webhook_message(bot, first), None);
}

#[test]
fn a_mention_is_found_after_more_messages_than_one_scan_covers() {
    let (mut world, _, (bot, _), _) = with_bot(false);
    must(&mut world, "adam", set_webhook("deploy", Trigger::Mention));
    let start = world.state.applied();
    let others: Vec<_> =
        (0..=DELIVERY_SCAN_MAX).map(|_| message_id(world.send("mia", "#ops", "hi"))).collect();
    assert_eq!(world.state.next_for_webhook(bot, start), Some(others[DELIVERY_SCAN_MAX - 1]));
    let mut mention = |mentions, everyone| {
        let (to, text) = (target("#ops"), "hi".into());
        let posting = Posting { to, text, reply_to: None, after_request: None, mentions, everyone };
        message_id(world.act("mia", Action::Message(MessageAction::Post(posting))).outcome)
    };
    mention(Vec::new(), true);
    let by_name = mention(vec![bot], false);
    let direct = message_id(world.send("max", "@deploy", "hi"));
    assert_eq!(due(&world, bot), [by_name, direct]);
}

#[test]
fn a_thread_only_reply_to_the_bot_counts_as_a_mention() {
    let (mut world, ops, (bot, _), hook) = with_bot(false);
    must(&mut world, "adam", set_webhook("deploy", Trigger::Mention));
    let bots = message_id(with_token(&mut world, hook, alert(ops)));
    let adams = message_id(world.send("adam", "#ops", "hi"));
    let mut reply = |parent| {
        let (to, text, mentions) = (target("#ops"), "hi".into(), Vec::new());
        let posting = Posting {
            to,
            text,
            reply_to: Some(parent),
            after_request: None,
            mentions,
            everyone: false,
        };
        let action = MessageAction::PostInThread { posting, files: Vec::new() };
        message_id(world.act("mia", Action::Message(action)).outcome)
    };
    reply(adams);
    let first = reply(bots);
    let nested = reply(first);
    assert_eq!(due(&world, bot), [first, nested]);
}

#[test]
fn a_webhook_that_fails_for_a_day_is_paused_and_audited() {
    let (mut world, _, (bot, _), _) = with_bot(false);
    must(&mut world, "adam", set_webhook("deploy", Trigger::All));
    let retry_us = 600 * SECOND_US;
    let fail_for = |world: &mut World, time_us: u64| {
        for _ in 0..time_us / retry_us {
            world.clock_us += retry_us;
            report(world, Attempt::Status(500));
        }
    };
    fail_for(&mut world, PAUSE_AFTER_US);
    world.clock_us += PAUSE_AFTER_US;
    fail_for(&mut world, PAUSE_AFTER_US);
    report(&mut world, Attempt::Status(204));
    fail_for(&mut world, PAUSE_AFTER_US);
    assert!(world.state.is_webhook_enabled(bot), "a gap or a success starts a new series");
    fail_for(&mut world, retry_us);
    assert!(!world.state.is_webhook_enabled(bot));
    let newest = world.state.audit_log(world.id("olga"), None, 1).unwrap().remove(0);
    assert_eq!((&*newest.by, newest.user.as_deref()), ("", Some("deploy")));
    assert_round_trip(&world.state);
    must(
        &mut world,
        "adam",
        Action::Bot(BotAction::PauseWebhook { bot: "deploy".into(), paused: false }),
    );
    fail_for(&mut world, retry_us);
    assert!(world.state.is_webhook_enabled(bot));
}

#[test]
fn a_restore_pauses_webhooks_and_a_new_url_keeps_the_backlog() {
    let (mut world, _, (bot, _), _) = with_bot(false);
    must(&mut world, "adam", set_webhook("deploy", Trigger::All));
    must(&mut world, "adam", set_command("ship", "deploy"));
    let waiting = message_id(world.send("mia", "#ops", "hi"));
    restore(&mut world);
    assert!(!world.state.is_webhook_enabled(bot));
    must(&mut world, "adam", set_webhook("deploy", Trigger::All));
    assert!(world.state.is_webhook_enabled(bot));
    assert_eq!(due(&world, bot), [waiting]);
    assert_eq!(world.state.seal_keys().pop(), Some([1; 8]));
    assert_eq!(world.state.without_sealed().seal_keys().pop(), None);
}

#[test]
fn a_commands_id_only_posts_and_only_while_the_command_exists() {
    let (mut world, ops, (bot, _), _) = with_bot(false);
    must(&mut world, "adam", set_command("ship", "deploy"));
    let reply = (bot, world.state.slash_command("ship").unwrap().id);
    with_token(&mut world, reply, alert(ops)).unwrap();
    assert_eq!(with_token(&mut world, reply, send("@mia", "hi")), Err(Rejection::TokenScope));
    must(&mut world, "anna", create_bot("other"));
    assert_eq!(
        world.act("anna", set_command("ship", "other")).outcome,
        Err(Rejection::CommandExists)
    );
    let remove = Action::Bot(BotAction::RemoveCommand { name: "ship".into() });
    assert_eq!(world.act("anna", remove.clone()).outcome, Err(Rejection::NotBotManager));
    for (actor, action) in [("anna", suspend("deploy", true)), ("adam", remove)] {
        let mut world = world.clone();
        must(&mut world, actor, action);
        assert_eq!(world.state.slash_command("ship"), Err(Rejection::NoSuchCommand));
        assert_eq!(with_token(&mut world, reply, alert(ops)), Err(Rejection::SessionEnded));
    }
}

#[test]
fn words_descriptions_and_endpoints_are_limited() {
    let (mut world, ..) = with_bot(false);
    let mut act = |action| world.act("adam", action).outcome.map(drop);
    let word = |word: &str| set_webhook("deploy", Trigger::Word(word.into()));
    act(word(&"x".repeat(TRIGGER_WORD_BYTES_MAX))).unwrap();
    for bad in ["", "a b", &"x".repeat(TRIGGER_WORD_BYTES_MAX + 1)] {
        assert_eq!(act(word(bad)), Err(Rejection::TriggerInvalid));
    }
    let sized = |description: usize, endpoint| {
        let (description, endpoint) = ("x".repeat(description), sealed(endpoint));
        Action::Bot(BotAction::SetCommand(SetSlashCommand {
            description,
            endpoint,
            ..command("ship", "deploy")
        }))
    };
    act(sized(DESCRIPTION_BYTES_MAX, ENDPOINT_BYTES_MAX)).unwrap();
    assert_eq!(act(sized(DESCRIPTION_BYTES_MAX + 1, 1)), Err(Rejection::CommandInvalid));
    assert_eq!(act(sized(1, ENDPOINT_BYTES_MAX + 1)), Err(Rejection::Malformed));
    assert_eq!(act(set_command("etc/hosts", "deploy")), Err(Rejection::NameInvalid));
}

#[test]
fn one_admin_cannot_take_all_webhooks_or_commands() {
    type Set = fn(&str) -> Action;
    let kinds: [(Set, usize, usize, Rejection); 2] = [
        (
            |bot| set_webhook(bot, Trigger::All),
            WEBHOOKS_PER_ADMIN_MAX,
            WEBHOOKS_MAX,
            Rejection::TooManyWebhooks,
        ),
        (
            |bot| set_command(bot, bot),
            SLASH_COMMANDS_PER_ADMIN_MAX,
            SLASH_COMMANDS_MAX,
            Rejection::TooManyCommands,
        ),
    ];
    for (set, share, all, full) in kinds {
        let mut world = bot_team();
        for (actor, count) in [("adam", share), ("olga", all - share)] {
            for number in 0..=count {
                let bot = format!("{actor}{number}");
                must(&mut world, actor, create_bot(&bot));
                let expected = if number < count { Ok(()) } else { Err(full) };
                assert_eq!(world.act(actor, set(&bot)).outcome.map(drop), expected);
            }
            must(&mut world, actor, set(&format!("{actor}0")));
        }
        assert_round_trip(&world.state);
    }
}
