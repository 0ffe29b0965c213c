//! API tokens: their scopes, lifetimes, limits and revocation.

use std::{format, vec::Vec};

use crate::{
    AccountId, Action, AffectedAccounts, Body, BotAction, Bytes, ChunkPosition, CommandResponse,
    FileChunk, FileId, Outcome, Rejection, Reset, Role, SessionId, SetChannel, TeamAction,
    TokenHash,
    api_tokens::{
        API_TOKENS_MAX, LABEL_BYTES_MAX, NewToken, TOKEN_LIFETIME_US_MAX, TOKEN_LIFETIME_US_MIN,
    },
    limits::{AUDIT_PER_MEMBER_MAX, DAY_US, TOKENS_PER_SESSION_MAX},
    tests::{
        access_kit::{assert_round_trip, delete_account, delete_channel, must, restore},
        bots::{bot_team, create_bot},
        kit::{PHC, World, create, send},
        team::{invite, open_reset, set_role, suspend},
    },
};

pub(super) type Token = (AccountId, SessionId);

pub(super) fn create_token(
    bot: Option<&str>,
    can_write: bool,
    lifetime_us: Option<u64>,
    token_hash: TokenHash,
) -> Action {
    let (bot, label) = (bot.map(Into::into), "script".into());
    Action::Bot(BotAction::CreateToken(NewToken { bot, label, can_write, lifetime_us, token_hash }))
}

/// Applies an action that creates a token or incoming webhook, and returns its credential.
#[track_caller]
pub(super) fn issue(world: &mut World, actor: &str, action: impl Fn(TokenHash) -> Action) -> Token {
    let hash = world.token();
    must(world, actor, action(hash));
    let (account, id, _) = world.state.api_token(&hash, 0).unwrap();
    (account, id)
}

pub(super) fn with_token(world: &mut World, (account, session): Token, action: Action) -> Outcome {
    let request = world.request();
    world.apply(request, Body::Act { account, session, action }).outcome
}

pub(super) fn works(world: &World, (account, id): Token) -> bool {
    world.state.is_session(account, id, world.clock_us)
}

fn own_token(world: &mut World, actor: &str, can_write: bool) -> Token {
    issue(world, actor, |hash| create_token(None, can_write, None, hash))
}

const fn revoke(token: SessionId) -> Action {
    Action::Bot(BotAction::RevokeToken { token })
}

#[test]
fn a_read_token_changes_nothing() {
    let mut world = bot_team();
    let (reads, writes) = (own_token(&mut world, "mia", false), own_token(&mut world, "mia", true));
    for action in [send("@max", "hi"), create("ops")] {
        assert_eq!(with_token(&mut world, reads, action.clone()), Err(Rejection::TokenScope));
        with_token(&mut world, writes, action).unwrap();
    }
    for ((account, session), expected) in
        [(reads, Rejection::TokenScope), (writes, Rejection::NoSuchFile)]
    {
        let (file, position, bytes) = (FileId(1), ChunkPosition::At(0), Bytes([1].into()));
        let (chunk, request) =
            (FileChunk { account, session, file, position, bytes }, world.request());
        assert_eq!(world.apply(request, Body::FileChunk(chunk)).outcome, Err(expected));
    }
}

#[test]
fn an_owners_token_cannot_administer_or_manage_credentials() {
    let mut world = bot_team();
    must(&mut world, "mia", create("ops"));
    let token = own_token(&mut world, "olga", true);
    let change = |change| {
        Action::Team(TeamAction::SetChannel(SetChannel { channel: "ops".into(), ..change }))
    };
    for action in [
        create_token(None, true, None, [1; 32]),
        revoke(token.1),
        create_bot("deploy"),
        Action::OpenToken { token_hash: [2; 32] },
        Action::SetPassword { password_generation: 0, password_hash: PHC.into() },
        Action::Logout { session: world.people["olga"].1 },
        delete_account(),
        delete_channel("ops"),
        set_role("mia", Role::Owner),
        suspend("mia", true),
        open_reset("mia", [3; 32]),
        invite(1, 1, &[]),
        change(SetChannel { topic: Some("on call".into()), ..SetChannel::default() }),
    ] {
        assert_eq!(
            with_token(&mut world, token, action.clone()),
            Err(Rejection::SessionRequired),
            "{action:?}"
        );
    }
}

#[test]
fn a_token_cannot_get_a_secret_by_repeating_a_sessions_request() {
    let mut world = bot_team();
    let ((account, session), request) = (own_token(&mut world, "mia", false), world.request());
    world.act_as(request, "mia", create_token(None, true, None, [1; 32])).outcome.unwrap();
    let action = create_token(None, true, None, [2; 32]);
    let repeated = world.apply(request, Body::Act { account, session, action });
    assert_eq!(repeated.outcome, Err(Rejection::SessionRequired));
    must(&mut world, "mia", revoke(session));
    let action = create_token(None, true, None, [2; 32]);
    let repeated = world.apply(request, Body::Act { account, session, action });
    assert_eq!(repeated.outcome, Err(Rejection::SessionEnded));
    assert_eq!(world.state.api_token(&[2; 32], 0), None);
}

#[test]
fn the_secrets_of_retries_open_one_token_and_end_with_it() {
    let mut world = bot_team();
    let request = world.request();
    let hashes: Vec<_> = (0..=TOKENS_PER_SESSION_MAX).map(|_| world.token()).collect();
    let attempt = |world: &mut World, hash| {
        world.act_as(request, "mia", create_token(None, true, None, hash)).outcome
    };
    let responses: Vec<_> =
        hashes.iter().map(|hash| attempt(&mut world, *hash).unwrap().response).collect();
    let CommandResponse::TokenCreated { token } = responses[0] else { panic!("{responses:?}") };
    assert!(responses.iter().all(|response| *response == responses[0]));
    let opened = |world: &World| {
        hashes.iter().filter(|hash| world.state.api_token(hash, 0).is_some()).count()
    };
    assert_eq!(opened(&world), TOKENS_PER_SESSION_MAX);
    assert_round_trip(&world.state);
    must(&mut world, "mia", revoke(token));
    assert_eq!(attempt(&mut world, [9; 32]), Err(Rejection::NoSuchToken));
    assert_eq!(opened(&world), 0);
}

#[test]
fn a_token_expires_and_records_its_use() {
    let mut world = bot_team();
    let token = issue(&mut world, "mia", |hash| create_token(None, false, Some(DAY_US), hash));
    let listed = |world: &World| world.state.api_tokens(token.0, SessionId(0), 9, world.clock_us);
    assert_eq!(listed(&world)[0].used_us, None);
    world.clock_us += DAY_US / 2;
    with_token(&mut world, token, Action::Team(TeamAction::KeepSession)).unwrap();
    assert_eq!(listed(&world)[0].used_us, Some(world.clock_us));
    world.clock_us += DAY_US / 2 + 1_000;
    assert!(!works(&world, token) && listed(&world).is_empty());
    let late = with_token(&mut world, token, Action::Team(TeamAction::KeepSession));
    assert_eq!(late, Err(Rejection::SessionEnded));
}

#[test]
fn suspension_reset_deletion_and_restore_revoke_a_persons_tokens() {
    let endings: [fn(&mut World); 4] = [
        |world| {
            must(world, "adam", suspend("mia", true));
            must(world, "adam", suspend("mia", false));
        },
        |world| {
            must(world, "adam", open_reset("mia", [5; 32]));
            let (account, request) = (world.id("mia"), world.request());
            let reset =
                Reset { account, link: [5; 32], password_hash: PHC.into(), token_hash: [6; 32] };
            world.apply(request, Body::Reset(reset)).outcome.unwrap();
        },
        |world| _ = must(world, "mia", delete_account()),
        restore,
    ];
    for end in endings {
        let mut world = bot_team();
        let token = own_token(&mut world, "mia", true);
        assert_round_trip(&world.state);
        end(&mut world);
        assert_eq!(with_token(&mut world, token, send("@max", "hi")), Err(Rejection::SessionEnded));
        assert_round_trip(&world.state);
    }
}

#[test]
fn only_its_holder_revokes_a_token_and_its_connections_are_woken() {
    let mut world = bot_team();
    must(&mut world, "adam", create_bot("deploy"));
    let own = own_token(&mut world, "mia", true);
    let bots = issue(&mut world, "adam", |hash| create_token(Some("deploy"), true, None, hash));
    for (token, holder, affected) in [
        (own, "mia", AffectedAccounts::Only([own.0; 2])),
        (bots, "adam", AffectedAccounts::Everyone),
    ] {
        assert_eq!(world.act("olga", revoke(token.1)).outcome, Err(Rejection::NoSuchToken));
        must(&mut world, holder, revoke(token.1));
        assert_eq!(world.state.affected_by(world.log.last().unwrap(), None), affected);
        assert!(!works(&world, token));
    }
}

#[test]
fn labels_lifetimes_and_the_number_of_tokens_are_limited() {
    let mut world = bot_team();
    let mut create = |label: &str, lifetime_us| {
        let (label, token_hash) = (label.into(), world.token());
        let new = NewToken { bot: None, label, can_write: true, lifetime_us, token_hash };
        world.act("mia", Action::Bot(BotAction::CreateToken(new))).outcome.map(drop)
    };
    let longest = "x".repeat(LABEL_BYTES_MAX);
    for label in ["", "a\nb", &format!("{longest}x")] {
        assert_eq!(create(label, None), Err(Rejection::TokenInvalid));
    }
    for lifetime_us in [TOKEN_LIFETIME_US_MIN - 1, TOKEN_LIFETIME_US_MAX + 1] {
        assert_eq!(create("a", Some(lifetime_us)), Err(Rejection::TokenInvalid));
    }
    create(&longest, Some(TOKEN_LIFETIME_US_MIN)).unwrap();
    for _ in 1..API_TOKENS_MAX {
        create("a", Some(TOKEN_LIFETIME_US_MAX)).unwrap();
    }
    assert_eq!(create("a", None), Err(Rejection::TooManyTokens));
    world.clock_us += 2 * TOKEN_LIFETIME_US_MIN;
    own_token(&mut world, "mia", true);
    assert_round_trip(&world.state);
}

#[test]
fn a_members_tokens_cannot_displace_the_audit_log() {
    let mut world = bot_team();
    let before = world.state.audit.len();
    for _ in 0..=AUDIT_PER_MEMBER_MAX / 2 {
        let (_, token) = own_token(&mut world, "mia", true);
        must(&mut world, "mia", revoke(token));
    }
    assert_eq!(world.state.audit.len(), before + AUDIT_PER_MEMBER_MAX);
}
