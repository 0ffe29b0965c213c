//! Property tests of the fold's invariants. Random histories use a small domain to force collisions: four names,
//! three channels, few request ids, and clocks that jump.

use std::{collections::BTreeSet, format, string::String, vec, vec::Vec};

use proptest::prelude::*;

use crate::{
    AccountId, Action, AffectedAccounts, Body, Command, DeviceSignIn, Event, Genesis, InviteId,
    Login, MessageId, Register, Registration, Rejection, RequestId, Reset, Role, SessionId,
    SetChannel, SetProfile, SignIn, State, Status, Target, TeamAction,
    limits::DAY_US,
    tests::{
        annotations::{actions, check_annotations},
        checkpoint::{read, written},
        files::{check_files, chunks, file_actions},
        images::{check_images, image_actions},
        kit::{OWNER_TOKEN, PHC, START_US, create, join},
        model::Model,
    },
};

pub(super) const NAMES: [&str; 6] = ["alice", "bob", "carol", "dave", "Bad Name", ""];
pub(super) const CHANNELS: [&str; 4] = ["general", "ops", "dev", "#"];

/// A command with the stamp that the leader gives it.
pub(super) type Stamped = (u64, Command);

pub(super) fn history() -> impl Strategy<Value = Vec<Stamped>> {
    // A clock jump expires sessions and request ids, so most later commands are rejected. Most histories therefore
    // have none.
    prop_oneof![3 => history_of(calm().boxed()), 1 => history_of(stamp().boxed())]
}

fn history_of(stamp: BoxedStrategy<u64>) -> impl Strategy<Value = Vec<Stamped>> {
    // Create accounts and channels first, so that most later commands are valid.
    let founded: Vec<_> = (0..9).map(|at| Just((START_US, founding(at)))).collect();
    (founded, prop::collection::vec((stamp, command()), 1..150))
        .prop_map(|(founded, rest)| founded.into_iter().chain(rest).collect())
}

fn founding(at: u8) -> Command {
    let request = RequestId::new(START_US / 1_000, u128::from(at) + 1_000);
    let act =
        |actor, action| Body::Act { account: AccountId(actor), session: SessionId(actor), action };
    let body = match at {
        0..=3 => register(usize::from(at), None, at),
        4 => act(1, create("general")),
        5 => act(2, create("ops")),
        6 => act(2, join("general")),
        7 => act(3, join("general")),
        _ => act(4, join("ops")),
    };
    Command::new(request, body)
}

fn stamp() -> impl Strategy<Value = u64> {
    prop_oneof![
        20 => calm(),
        2 => (0..40_u64).prop_map(|days| START_US + days * DAY_US),
        1 => any::<u64>(),
    ]
}

fn calm() -> impl Strategy<Value = u64> {
    (0..1_000_000_u64).prop_map(|after_us| START_US + after_us)
}

fn request() -> impl Strategy<Value = RequestId> {
    prop_oneof![
        // Practically unique.
        40 => any::<u128>().prop_map(|random| RequestId::new(START_US / 1_000, random)),
        4 => (0..8_u128).prop_map(|random| RequestId::new(START_US / 1_000, random)),
        2 => (0..40_u64, any::<u128>()).prop_map(|(days, random)| {
            RequestId::new((START_US + days * DAY_US) / 1_000, random)
        }),
        1 => (any::<u64>(), any::<u128>()).prop_map(|(ms, random)| RequestId::new(ms, random)),
    ]
}

pub(super) fn command() -> impl Strategy<Value = Command> {
    (request(), body()).prop_map(|(request, body)| Command::new(request, body))
}

fn register(name: usize, invite: Option<[u8; 32]>, token: u8) -> Body {
    Body::Register(Register {
        name: NAMES[name].into(),
        password_hash: PHC.into(),
        invite,
        token_hash: [token; 32],
    })
}

fn body() -> impl Strategy<Value = Body> {
    let invite = prop::option::of(prop_oneof![Just(OWNER_TOKEN), Just([1; 32])]);
    let registered = (0..NAMES.len(), invite, 0..12_u8)
        .prop_map(|(name, invite, token)| register(name, invite, token));
    let login = (0..6_u64, 0..2_u32, 0..12_u8).prop_map(|(account, password_generation, token)| {
        let account = AccountId(account);
        Body::Login(Login { account, password_generation, token_hash: [token; 32] })
    });
    let account = prop_oneof![8 => 1..5_u64, 1 => 0..6_u64];
    let action = (account, 0..8_u64, prop::bool::weighted(0.9), action()).prop_map(
        |(account, session, own_session, action)| {
            // Mostly the session that the registration opened.
            let session = SessionId(if own_session { account } else { session });
            Body::Act { account: AccountId(account), session, action }
        },
    );
    let reset = (1..5_u64, 24..30_u8, 0..12_u8).prop_map(|(account, link, token)| {
        Body::Reset(Reset {
            account: AccountId(account),
            link: [link; 32],
            password_hash: PHC.into(),
            token_hash: [token; 32],
        })
    });
    let sign_in = prop_oneof![2 => registered, 2 => login, 1 => reset];
    let sign_in = (sign_in, prop::option::of("[a-z]{0,3}")).prop_map(|pair| match pair {
        (Body::Register(it), Some(device)) => on_device(SignIn::Register(it), device),
        (Body::Login(it), Some(device)) => on_device(SignIn::Login(it), device),
        (Body::Reset(it), Some(device)) => on_device(SignIn::Reset(it), device),
        (body, _) => body,
    });
    prop_oneof![5 => sign_in, 6 => chunks(), 40 => action]
}

const fn on_device(sign_in: SignIn, device: String) -> Body {
    Body::DeviceSignIn(DeviceSignIn { sign_in, device })
}

fn action() -> impl Strategy<Value = Action> {
    let channel = || (0..CHANNELS.len()).prop_map(|at| String::from(CHANNELS[at]));
    let user = || (0..NAMES.len()).prop_map(|at| String::from(NAMES[at]));
    let target = || {
        prop_oneof![
            4 => user().prop_map(Target::User),
            4 => channel().prop_map(Target::Channel),
            4 => Just(Target::channel("general")),
        ]
    };
    let sent = (
        target(),
        text(),
        prop::option::weighted(0.2, 0..60_u64),
        prop::option::weighted(0.2, request()),
    )
        .prop_map(|(to, text, reply_to, after_request)| Action::Send {
            to,
            text,
            reply_to: reply_to.map(MessageId),
            after_request,
        });
    let registration = prop_oneof![
        Just(Registration::Open),
        Just(Registration::Invite),
        Just(Registration::Closed)
    ];
    prop_oneof![
        20 => sent,
        4 => (target(), prop_oneof![0..30_u64, any::<u64>()])
            .prop_map(|(to, upto)| Action::Mark { to, upto }),
        3 => (channel(), any::<bool>()).prop_map(|(name, private)| Action::CreateChannel {
            name,
            private,
            topic: String::new(),
        }),
        3 => channel().prop_map(|channel| Action::Join { channel }),
        2 => channel().prop_map(|channel| Action::Leave { channel }),
        2 => (channel(), user()).prop_map(|(channel, user)| Action::Invite { channel, user }),
        1 => (0..200_u64).prop_map(|session| Action::Logout { session: SessionId(session) }),
        1 => registration.prop_map(|registration| Action::SetRegistration { registration }),
        1 => any::<u64>().prop_map(|within_us| Action::SetEraseWithin { within_us }),
        14 => change(),
        6 => team().prop_map(Action::Team),
        8 => actions(),
        6 => file_actions(),
        3 => image_actions(),
    ]
}

/// The account of the owner is the first, if there is one.
fn team() -> impl Strategy<Value = TeamAction> {
    let channel = || (0..CHANNELS.len()).prop_map(|at| String::from(CHANNELS[at]));
    let user = || (0..NAMES.len()).prop_map(|at| String::from(NAMES[at]));
    let role = prop_oneof![Just(Role::Member), Just(Role::Admin), Just(Role::Owner)];
    let token = || (24..30_u8).prop_map(|token| [token; 32]);
    let change = (channel(), prop::option::of(channel()), any::<Option<bool>>());
    prop_oneof![
        3 => (user(), role).prop_map(|(user, role)| TeamAction::SetRole { user, role }),
        2 => (user(), any::<bool>())
            .prop_map(|(user, suspended)| TeamAction::Suspend { user, suspended }),
        1 => (user(), token())
            .prop_map(|(user, token_hash)| TeamAction::OpenReset { user, token_hash }),
        2 => (token(), 0..3_u32).prop_map(|(token_hash, uses)| TeamAction::MakeInvite {
            token_hash,
            uses,
            lifetime_us: DAY_US,
            channels: Vec::new(),
        }),
        1 => (0..90_u64).prop_map(|at| TeamAction::RevokeInvite { invite: InviteId(at) }),
        1 => ("[a-z ]{0,3}", any::<Option<u64>>()).prop_map(|(text, until_us)| {
            let status = Some(Status { text: text.clone(), until_us });
            TeamAction::SetProfile(SetProfile { display_name: Some(text), status })
        }),
        4 => change.prop_map(|(channel, name, archived)| {
            let topic = name.clone();
            let change = SetChannel { channel, name, topic, archived, is_default: None, keep: None };
            TeamAction::SetChannel(change)
        }),
        2 => (channel(), user())
            .prop_map(|(channel, user)| TeamAction::RemoveMember { channel, user }),
        2 => (channel(), user(), any::<bool>())
            .prop_map(|(channel, user, is_moderator)| TeamAction::SetModerator { channel, user, is_moderator }),
        8 => (10..90_u64).prop_map(|at| TeamAction::RemoveMessage { message: MessageId(at) }),
        1 => Just(TeamAction::KeepSession),
        2 => "[a-c ]{0,2}".prop_map(|name| TeamAction::SetTeamName { name }),
        2 => prop_oneof![Just(OWNER_TOKEN), token()].prop_map(|token_hash| TeamAction::AcceptInvite { token_hash }),
        1 => ("[a-c]", "[a-c]{0,2}")
            .prop_map(|(key, value)| TeamAction::SetPreference { key, value }),
    ]
}

/// Edits, deletions and account changes. They are frequent because two thirds of the target indexes are not
/// messages.
fn change() -> impl Strategy<Value = Action> {
    // Target some messages repeatedly.
    let message = || prop_oneof![10..30_u64, 10..90_u64].prop_map(MessageId);
    // Passwords rarely change, so generation 0 is usually right.
    let generation = || prop_oneof![4 => Just(0_u32), 1 => Just(1)];
    prop_oneof![
        12 => (message(), text()).prop_map(|(message, text)| Action::Edit { message, text }),
        16 => message().prop_map(|message| Action::Delete { message }),
        2 => generation().prop_map(|password_generation| Action::SetPassword {
            password_generation,
            password_hash: PHC.into(),
        }),
        1 => (generation(), any::<bool>()).prop_map(|(password_generation, erase_messages)| {
            Action::DeleteAccount { password_generation, erase_messages }
        }),
        3 => (8..24_u8).prop_map(|token| Action::OpenToken { token_hash: [token; 32] }),
    ]
}

fn text() -> impl Strategy<Value = String> {
    prop_oneof![8 => "[a-z]{1,9}", 1 => Just(String::new()), 1 => any::<String>()]
}

pub(super) fn start() -> State {
    State::new(Genesis { owner_token_hash: Some(OWNER_TOKEN), ..Genesis::default() })
}

pub(super) fn fold(mut state: State, log: &[Stamped]) -> State {
    for (stamp_us, command) in log {
        let before_us = state.time_us();
        state.apply(state.applied() + 1, *stamp_us, command);
        assert!(state.time_us() > before_us, "log time rises");
    }
    state
}

pub(super) fn everyone(state: &State) -> Vec<AccountId> {
    state.accounts.names().values().copied().collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_history_can_be_applied_and_read(log in history()) {
        let (mut state, mut model) = (start(), Model::default());
        for (at, (stamp_us, command)) in log.iter().enumerate() {
            let index = state.applied() + 1;
            let applied = state.apply(index, *stamp_us, command);
            model.learn(index, command, applied.outcome);
            model.learn_invite_joins(&state, applied.event);
            // Check often enough to observe short-lived states.
            if at % 16 == 0 {
                model.check(&state);
            }
        }
        model.check(&state);
        check_annotations(&state);
        check_files(&state);
        check_images(&state);
        prop_assert_eq!(state.applied(), u64::try_from(log.len()).unwrap());
    }

    /// Trap 45: the same entries give the same state.
    #[test]
    fn folding_in_parts_is_folding_at_once(log in history(), cut in any::<prop::sample::Index>()) {
        let (head, tail) = log.split_at(cut.index(log.len()));
        let whole = fold(start(), &log);
        let parts = fold(fold(start(), head).clone(), tail);
        prop_assert_eq!(whole.hash(), parts.hash());
        prop_assert_eq!(whole, parts);
    }

    /// A node that starts from a checkpoint equals one that applied every entry.
    #[test]
    fn folding_on_from_a_checkpoint_is_folding_at_once(
        log in history(),
        cut in any::<prop::sample::Index>(),
        chunk_bytes in 1..10_000_usize,
    ) {
        let (head, tail) = log.split_at(cut.index(log.len()));
        let head = fold(start(), head);
        let bytes = written(&head);
        let read = read(&bytes, chunk_bytes).unwrap();
        prop_assert_eq!(&read, &head);
        let (whole, parts) = (fold(head, tail), fold(read, tail));
        prop_assert_eq!(written(&whole), written(&parts));
        prop_assert_eq!(whole, parts);
    }

    /// Compaction keeps what is live and nothing else.
    #[test]
    fn readable_content_is_live_and_dead_content_stays_dead(log in history()) {
        let (mut state, mut live) = (start(), BTreeSet::new());
        for (stamp_us, command) in &log {
            let index = state.applied() + 1;
            let before = state.clone();
            let applied = state.apply(index, *stamp_us, command);
            let now: BTreeSet<_> = state.live().collect();
            prop_assert_eq!(state.live().count(), now.len(), "each once");
            let risen: Vec<_> = now.difference(&live).collect();
            let is_read = command.has_content() && applied.is_retained();
            prop_assert!(risen.is_empty() || (is_read && risen == [&index]), "{risen:?}");
            live = now;
            if let Some(Event::Edited { conversation, seq, .. }
                | Event::Deleted { conversation, seq, only_for: None, .. }) = applied.event
            {
                let body = before.conversations.get(&conversation).unwrap().posts.get(seq).unwrap().text.unwrap();
                prop_assert!(!live.contains(&body));
            }
        }
        for reader in everyone(&state) {
            for id in state.conversations.keys() {
                let posts = (1..).map_while(|seq| state.message_at(reader, *id, seq));
                prop_assert!(posts.filter_map(|post| post.body).all(|body| live.contains(&body)));
            }
        }
    }

    #[test]
    fn a_command_applied_again_changes_nothing(log in history()) {
        let mut state = start();
        for (stamp_us, command) in &log {
            let first = state.apply(state.applied() + 1, *stamp_us, command);
            let before = state.clone();
            // At the same moment, so that nothing is forgotten meanwhile.
            let again = state.apply(state.applied() + 1, state.time_us() + 1, command);
            prop_assert_eq!(again.event, None);
            // The microsecond between them may have ended the session or aged the id.
            let is_late = |rejection| {
                matches!(rejection, Rejection::SessionEnded | Rejection::RequestIdExpired)
            };
            match (first.outcome, again.outcome) {
                (Ok(first), Ok(again)) => {
                    prop_assert_eq!(first.response, again.response);
                    prop_assert!(again.repeated);
                }
                (_, Err(again)) if is_late(again) => {}
                (first, again) => prop_assert_eq!(first, again),
            }
            prop_assert!(state.conversations == before.conversations, "messages");
            prop_assert!(state.channels == before.channels, "channels");
            // Those of ended sessions may have been swept.
            let kept = state.tokens.iter().all(|(token, to)| before.tokens.get(token) == Some(to));
            prop_assert!(kept, "tokens");
            for token in before.tokens.keys() {
                let now_us = state.time_us();
                prop_assert_eq!(before.session(token, now_us), state.session(token, now_us));
            }
            prop_assert_eq!(state.registration, before.registration);
        }
    }

    #[test]
    fn accounts_outside_the_concern_are_unaffected(log in history()) {
        let mut state = start();
        for (stamp_us, command) in &log {
            let before = state.clone();
            let applied = state.apply(state.applied() + 1, *stamp_us, command);
            let affected = state.affected_by(command, applied.event.as_ref());
            let is_unaffected = |reader: &AccountId| match affected {
                AffectedAccounts::Nobody => true,
                AffectedAccounts::Only(two) => !two.contains(reader),
                AffectedAccounts::Everyone => false,
            };
            let now_us = state.time_us();
            for reader in everyone(&before).into_iter().filter(is_unaffected) {
                prop_assert!(applied.event.is_none_or(|event| !state.sees(reader, &event)));
                prop_assert_eq!(before.sessions(reader, now_us), state.sessions(reader, now_us));
                prop_assert_eq!(before.unread(reader), state.unread(reader));
            }
        }
    }

    #[test]
    fn an_event_is_delivered_to_those_who_can_read_it(log in history()) {
        let mut state = start();
        for (stamp_us, command) in &log {
            let index = state.applied() + 1;
            let applied = state.apply(index, *stamp_us, command);
            prop_assert!(applied.event.is_none() || applied.outcome.is_ok());
            let Some(event) = applied.event else { continue };
            prop_assert_eq!(event.index(), index);
            for reader in everyone(&state) {
                let receives = state.sees(reader, &event);
                let sent_to = event.message().filter(|_| matches!(event, Event::Message { .. }));
                let is_public = |(id, _)| state.channel_at(id).is_some_and(|it| !it.private);
                let is_open = sent_to.is_some_and(|to| receives || is_public(to));
                let found = state.message(reader, MessageId(index));
                let readable =
                    found.is_ok_and(|found| state.view(reader, &found, Some(command)).is_some());
                prop_assert!(sent_to.is_none_or(|(id, _)| receives == state.is_member(reader, id)));
                prop_assert_eq!(is_open, readable, "{}", format!("{event:?} for {reader}"));
                if let Event::Edited { conversation, seq, .. }
                | Event::Deleted { conversation, seq, .. } = event
                {
                    let found = state.message_at(reader, conversation, seq).unwrap();
                    let is_member = state.is_member(reader, conversation);
                    if matches!(event, Event::Deleted { .. }) {
                        prop_assert!(!receives || found.body.is_none());
                    } else {
                        prop_assert_eq!(receives, is_member && found.body == Some(index));
                    }
                }
            }
        }
    }
}
