//! Bots and incoming webhooks: their managers, private channels, cards and limits.

use std::{format, vec, vec::Vec};

use crate::{
    Action, Body, BotAction, ConversationId, Login, Rejection, Reset, Role, SessionId, SetChannel,
    TeamAction, TokenHash,
    bots::{
        BOTS_MAX, BOTS_PER_ADMIN_MAX,
        cards::{BotPost, CARD_FIELDS_MAX, CARDS_MAX, Card, CardField, Span},
        incoming::{HookView, NewHook},
        outgoing::Trigger,
    },
    limits::{LEVEL_11, MENTIONS_MAX, TEXT_BYTES_MAX},
    tests::{
        access_kit::{
            add_member, assert_round_trip, delete_account, delete_channel, leave, message_id, must,
            new_team, open_group, raise, restore,
        },
        api_tokens::{Token, create_token, issue, with_token, works},
        kit::{PHC, World, create, join, send, target},
        team::{create_private, open_reset, remove_member, set_role, suspend},
        webhooks::{set_command, set_webhook},
    },
};

/// The members mia and max, the admins adam and anna, and the owner olga, among others.
pub(super) fn bot_team() -> World {
    let mut world = new_team();
    raise(&mut world.state, LEVEL_11);
    world
}

pub(super) fn create_bot(name: &str) -> Action {
    Action::Bot(BotAction::Create { name: name.into(), display_name: "A bot".into() })
}

pub(super) fn delete_bot(name: &str) -> Action {
    Action::Bot(BotAction::Delete { bot: name.into() })
}

pub(super) fn transfer(bot: &str, manager: &str) -> Action {
    Action::Bot(BotAction::Transfer { bot: bot.into(), manager: manager.into() })
}

pub(super) fn create_hook(
    channel: &str,
    label: &str,
    bot: Option<&str>,
    token_hash: TokenHash,
) -> Action {
    let (channel, label, bot) = (channel.into(), label.into(), bot.map(Into::into));
    Action::Bot(BotAction::CreateHook(NewHook { channel, label, bot, token_hash }))
}

fn post(conversation: ConversationId, text: &str, cards: Vec<Card>) -> BotPost {
    BotPost { conversation, text: text.into(), cards, mentions: Vec::new(), everyone: false }
}

pub(super) fn alert(conversation: ConversationId) -> Action {
    let field = CardField {
        title: Span { start: 10, end: 14 },
        value: Span { start: 16, end: 19 },
        short: true,
    };
    let (title, color) = (Span { start: 0, end: 9 }, Some([200, 0, 0]));
    let card = Card { title, fields: vec![field], color, ..Card::default() };
    Action::Bot(BotAction::Post(post(conversation, "Disk full\nhost: db1", vec![card])))
}

/// adam's bot `deploy` with a write token, and a webhook to `#ops`, which mia created and adam is in.
pub(super) fn with_bot(private: bool) -> (World, ConversationId, Token, Token) {
    let mut world = bot_team();
    must(&mut world, "mia", if private { create_private("ops") } else { create("ops") });
    must(&mut world, "mia", add_member("ops", "adam"));
    must(&mut world, "adam", create_bot("deploy"));
    let token = issue(&mut world, "adam", |hash| create_token(Some("deploy"), true, None, hash));
    let hook = issue(&mut world, "adam", |hash| create_hook("ops", "CI", Some("deploy"), hash));
    let ops = world.state.resolve(token.0, &target("#ops")).unwrap().unwrap();
    (world, ops, token, hook)
}

fn hooks(world: &World, reader: &str) -> Vec<HookView> {
    world.state.hooks(world.id(reader), SessionId(0), 99).unwrap()
}

#[test]
fn a_bot_cannot_log_in_or_gain_a_role() {
    let (mut world, _, (bot, _), _) = with_bot(false);
    let login = Login { account: bot, password_generation: 0, token_hash: [1; 32] };
    let request = world.request();
    assert_eq!(world.apply(request, Body::Login(login)).outcome, Err(Rejection::BadCredentials));
    assert_eq!(world.state.password_hash("deploy"), None);
    let (channel, user) = ("ops".into(), "deploy".into());
    let moderator = Action::Team(TeamAction::SetModerator { channel, user, is_moderator: true });
    for action in [set_role("deploy", Role::Admin), open_reset("deploy", [2; 32]), moderator] {
        assert_eq!(world.act("olga", action).outcome, Err(Rejection::BotAccount));
    }
    assert_eq!(world.register("deploy").outcome, Err(Rejection::NameTaken));
}

#[test]
fn a_person_moderates_even_if_a_bot_joined_earlier() {
    let (mut world, ..) = with_bot(false);
    must(&mut world, "max", join("ops"));
    must(&mut world, "mia", leave("ops"));
    must(&mut world, "adam", leave("ops"));
    must(&mut world, "max", remove_member("ops", "deploy"));
}

#[test]
fn only_the_manager_gets_a_bots_secrets() {
    let (mut world, ..) = with_bot(false);
    for action in [
        create_token(Some("deploy"), false, None, [1; 32]),
        create_hook("ops", "CI", Some("deploy"), [1; 32]),
        set_webhook("deploy", Trigger::All),
        set_command("ship", "deploy"),
        transfer("deploy", "olga"),
    ] {
        for (actor, expected) in [
            ("anna", Rejection::NotBotManager),
            ("olga", Rejection::NotBotManager),
            ("mia", Rejection::NotAllowed),
        ] {
            assert_eq!(
                world.act(actor, action.clone()).outcome,
                Err(expected),
                "{actor} {action:?}"
            );
        }
    }
    assert_eq!(world.act("anna", delete_bot("deploy")).outcome, Err(Rejection::NotBotManager));
    must(&mut world, "olga", delete_bot("deploy"));
}

#[test]
fn a_bot_enters_no_private_conversation_without_its_manager() {
    let (mut world, _, token, _) = with_bot(false);
    must(&mut world, "mia", create_private("secret"));
    for action in [add_member("secret", "deploy"), open_group(["max", "deploy"])] {
        assert_eq!(world.act("mia", action).outcome, Err(Rejection::ManagerAbsent));
    }
    for action in [create_private("own"), open_group(["mia", "max"])] {
        assert_eq!(with_token(&mut world, token, action), Err(Rejection::ManagerAbsent));
    }
    let hook = world.act("adam", create_hook("secret", "CI", None, [1; 32]));
    assert_eq!(hook.outcome, Err(Rejection::NoSuchChannel));
    must(&mut world, "mia", open_group(["adam", "deploy"]));
}

#[test]
fn a_bot_leaves_a_private_channel_with_its_manager() {
    for (actor, action) in [
        ("adam", leave("ops")),
        ("mia", remove_member("ops", "adam")),
        ("adam", delete_account()),
        ("adam", transfer("deploy", "anna")),
    ] {
        let (mut world, ops, (bot, _), hook) = with_bot(true);
        with_token(&mut world, hook, alert(ops)).unwrap();
        must(&mut world, actor, action);
        assert!(!world.state.reads(bot, ops));
        assert_eq!(with_token(&mut world, hook, alert(ops)), Err(Rejection::NoSuchChannel));
        assert_round_trip(&world.state);
    }
    let (mut world, ops, ..) = with_bot(true);
    must(&mut world, "mia", leave("ops"));
    must(&mut world, "adam", leave("ops"));
    assert!(!world.state.has_conversation(ops), "a bot does not keep an abandoned channel");
    assert!(hooks(&world, "adam").is_empty());
}

#[test]
fn a_former_manager_keeps_nothing_that_reads_but_alerts_continue() {
    for (actor, action) in [
        ("olga", set_role("adam", Role::Member)),
        ("olga", suspend("adam", true)),
        ("adam", delete_account()),
        ("adam", transfer("deploy", "anna")),
    ] {
        let (mut world, ops, token, hook) = with_bot(false);
        must(&mut world, "adam", set_webhook("deploy", Trigger::All));
        must(&mut world, "adam", set_command("ship", "deploy"));
        assert_round_trip(&world.state);
        must(&mut world, actor, action);
        assert!(!works(&world, token));
        assert_eq!((world.state.webhooks().count(), world.state.slash_commands().count()), (0, 0));
        with_token(&mut world, hook, alert(ops)).unwrap();
        assert_round_trip(&world.state);
    }
}

#[test]
fn a_password_reset_revokes_the_secrets_of_the_accounts_bots() {
    let (mut world, _, token, hook) = with_bot(true);
    must(&mut world, "adam", set_webhook("deploy", Trigger::All));
    must(&mut world, "olga", open_reset("adam", [5; 32]));
    let (account, request) = (world.id("adam"), world.request());
    let reset = Reset { account, link: [5; 32], password_hash: PHC.into(), token_hash: [6; 32] };
    world.apply(request, Body::Reset(reset)).outcome.unwrap();
    assert!(!works(&world, token) && works(&world, hook));
    assert_eq!(world.state.webhooks().count(), 0);
}

#[test]
fn an_owner_reassigns_a_bot_without_a_manager() {
    let (mut world, ..) = with_bot(false);
    must(&mut world, "olga", suspend("adam", true));
    assert_eq!(
        world.act("anna", transfer("deploy", "anna")).outcome,
        Err(Rejection::NotBotManager)
    );
    assert_eq!(
        world.act("olga", transfer("deploy", "mia")).outcome,
        Err(Rejection::ManagerInvalid)
    );
    must(&mut world, "olga", transfer("deploy", "anna"));
    let newest = world.state.audit_log(world.id("olga"), None, 1).unwrap().remove(0);
    assert_eq!((newest.user.unwrap(), newest.manager.unwrap()), ("deploy".into(), "anna".into()));
    must(&mut world, "anna", create_token(Some("deploy"), true, None, [1; 32]));
}

#[test]
fn any_admin_disables_and_enables_a_bot() {
    let (mut world, ops, token, hook) = with_bot(false);
    must(&mut world, "anna", suspend("deploy", true));
    assert!(!works(&world, token) && !hooks(&world, "anna")[0].is_active);
    assert_eq!(with_token(&mut world, hook, alert(ops)), Err(Rejection::SessionEnded));
    assert_round_trip(&world.state);
    must(&mut world, "anna", suspend("deploy", false));
    assert!(works(&world, token));
    with_token(&mut world, hook, alert(ops)).unwrap();
}

#[test]
fn a_hook_posts_only_to_its_channel_through_renames_and_restores() {
    let (mut world, ops, token, hook) = with_bot(false);
    assert_eq!(with_token(&mut world, hook, send("#ops", "hi")), Err(Rejection::TokenScope));
    assert_eq!(with_token(&mut world, hook, alert(ConversationId(1))), Err(Rejection::TokenScope));
    let rename =
        SetChannel { channel: "ops".into(), name: Some("sre".into()), ..SetChannel::default() };
    must(&mut world, "mia", Action::Team(TeamAction::SetChannel(rename)));
    restore(&mut world);
    assert!(!works(&world, token));
    with_token(&mut world, hook, alert(ops)).unwrap();
    must(&mut world, "olga", delete_channel("sre"));
    assert!(!works(&world, hook));
    assert_round_trip(&world.state);
}

#[test]
fn other_admins_do_not_learn_of_a_private_channel_from_its_hook() {
    let (mut world, _, _, (_, hook)) = with_bot(true);
    assert!(hooks(&world, "olga").is_empty());
    let revoke = Action::Bot(BotAction::RevokeHook { hook });
    assert_eq!(world.act("olga", revoke.clone()).outcome, Err(Rejection::NoSuchHook));
    assert_eq!(world.state.audit_log(world.id("olga"), None, 1).unwrap()[0].channel, None);
    must(&mut world, "mia", remove_member("ops", "adam"));
    assert_eq!(hooks(&world, "adam")[0].channel, None);
    must(&mut world, "adam", revoke);
}

#[test]
fn a_hooks_bot_is_named_after_its_label() {
    let (mut world, ..) = with_bot(false);
    for (actor, label) in [
        ("adam", "Uptime Kuma"),
        ("adam", "Uptime Kuma"),
        ("anna", "Uptime Kuma"),
        ("adam", "Mia"),
        ("adam", "all"),
        ("adam", "\u{76d1}\u{63a7}"),
        ("adam", &"x".repeat(64)),
    ] {
        issue(&mut world, actor, |hash| create_hook("ops", label, None, hash));
    }
    let names: Vec<_> = hooks(&world, "adam").into_iter().skip(1).map(|hook| hook.bot).collect();
    assert_eq!(
        names,
        [
            "uptime-kuma",
            "uptime-kuma",
            "uptime-kuma-2",
            "mia-2",
            "all-2",
            "webhook",
            &"x".repeat(29)
        ]
    );
    assert_round_trip(&world.state);
}

#[test]
fn cards_go_with_the_text_and_the_bot_mark_stays() {
    let (mut world, ops, token, hook) = with_bot(false);
    let message = message_id(with_token(&mut world, hook, alert(ops)));
    let details = |world: &World| {
        let meta = world.state.message(world.id("mia"), message).unwrap();
        let body = world.log.iter().rfind(|command| command.text().is_some());
        world.state.view(world.id("mia"), &meta, body).unwrap().details
    };
    assert_eq!((details(&world).bot, details(&world).cards.len()), (true, 1));
    let mut deleted = world.clone();
    with_token(&mut deleted, token, Action::Delete { message }).unwrap();
    assert!(details(&deleted).cards.is_empty() && deleted.state.live().all(|at| at != message.0));
    with_token(&mut world, token, Action::Edit { message, text: "Resolved".into() }).unwrap();
    assert!(details(&world).cards.is_empty());
    must(&mut world, "adam", delete_bot("deploy"));
    assert!(details(&world).bot && !works(&world, hook));
    assert_round_trip(&world.state);
}

#[test]
fn cards_are_limited_and_must_point_into_the_text() {
    let (mut world, ops, _, hook) = with_bot(false);
    let text = "\u{e4}".repeat(TEXT_BYTES_MAX / 2);
    let end = u16::try_from(TEXT_BYTES_MAX).unwrap();
    let last = Span { start: end, end };
    let fields =
        vec![CardField { title: last, value: last, short: true }; CARD_FIELDS_MAX / CARDS_MAX];
    let full = Card {
        pretext: last,
        title: last,
        link: last,
        text: last,
        fields,
        footer: last,
        color: Some([0; 3]),
    };
    let mut try_cards = |cards| {
        let mentions = vec![crate::AccountId(u64::MAX); MENTIONS_MAX];
        let post = BotPost { mentions, ..post(ops, &text, cards) };
        with_token(&mut world, hook, Action::Bot(BotAction::Post(post))).map(drop)
    };
    try_cards(vec![full; CARDS_MAX]).unwrap();
    let titled = |start, end| vec![Card { title: Span { start, end }, ..Card::default() }];
    let too_many_fields =
        Card { fields: vec![CardField::default(); CARD_FIELDS_MAX + 1], ..Card::default() };
    for cards in [
        vec![Card::default(); CARDS_MAX + 1],
        vec![too_many_fields],
        titled(0, 1),
        titled(4, 2),
        titled(0, end + 2),
    ] {
        assert_eq!(try_cards(cards), Err(Rejection::Malformed));
    }
}

#[test]
fn one_admin_cannot_take_all_bots() {
    let mut world = bot_team();
    for (actor, range) in [("adam", 0..BOTS_PER_ADMIN_MAX), ("olga", BOTS_PER_ADMIN_MAX..BOTS_MAX)]
    {
        for number in range {
            must(&mut world, actor, create_bot(&format!("b{number}")));
        }
        assert_eq!(world.act(actor, create_bot("more")).outcome, Err(Rejection::TooManyBots));
    }
    assert_round_trip(&world.state);
    must(&mut world, "adam", delete_bot("b0"));
    must(&mut world, "anna", create_bot("more"));
}
