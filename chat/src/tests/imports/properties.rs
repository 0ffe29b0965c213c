//! Random imports, interleaved with the random commands of the other property tests.
//!
//! A step is valid only with the right number, ids and times, so each is drawn as a [`Draw`] and completed from the
//! state at its turn.

use std::{collections::BTreeSet, string::String, vec::Vec};

use proptest::{prelude::*, sample::Index};

use super::{ABANDON, PAST_US, assert_no_effect, begin, new_account, new_conversation, reactions};
use crate::{
    AccountId, Action, AffectedAccounts, Body, Command, ConversationId, FileAction, NewFile,
    RequestId, Reset, Role, SessionId, Setting, State, Tick,
    import::{
        ConversationKind, ImportAction, ImportStatus, ImportStep, NewAccount, NewConversation,
        NewMessage, Step,
    },
    limits::{DAY_US, LEVEL_13},
    tests::{
        access_kit::{assert_round_trip, delete_account},
        access_properties::{access_command, check_invariants, founding},
        kit::{PHC, START_US},
        properties::{CHANNELS, NAMES, command, everyone, start},
        second_factor::set,
    },
};

#[derive(Clone, Copy, Debug)]
enum Kind {
    Account,
    Conversation,
    Members,
    Message,
    Reactions,
    Unlock,
    Finish,
    Abandon,
    Upload,
    IssueLink,
    Claim,
    DeleteAccount,
    SetRetention,
    Tick,
}

/// The random choices of one command.
#[derive(Clone, Debug)]
struct Draw {
    kind: Kind,
    picks: [Index; 4],
    flags: [bool; 6],
    /// Added to the step's number, and to a message's `seq` and time. Mostly zero.
    errors: [i64; 3],
}

#[derive(Clone, Debug)]
enum Turn {
    Import(Draw),
    Other(Command),
}

fn turn() -> impl Strategy<Value = Turn> {
    let weights = [
        (Kind::Account, 6),
        (Kind::Conversation, 12),
        (Kind::Members, 4),
        (Kind::Message, 50),
        (Kind::Reactions, 6),
        (Kind::Unlock, 2),
        (Kind::Finish, 1),
        (Kind::Abandon, 1),
        (Kind::Upload, 8),
        (Kind::IssueLink, 3),
        (Kind::Claim, 2),
        (Kind::DeleteAccount, 2),
        (Kind::SetRetention, 1),
        (Kind::Tick, 3),
    ];
    let kinds = weights.into_iter().flat_map(|(kind, weight)| core::iter::repeat_n(kind, weight));
    let error = prop_oneof![30 => Just(0), 1 => -2..3_i64, 1 => any::<i64>()];
    let flags = prop::array::uniform(prop::bool::weighted(0.3));
    let draw = (
        prop::sample::select(kinds.collect::<Vec<_>>()),
        any::<[Index; 4]>(),
        flags,
        prop::array::uniform(error),
    );
    let draw = draw.prop_map(|(kind, picks, flags, errors)| Draw { kind, picks, flags, errors });
    prop_oneof![
        6 => draw.prop_map(Turn::Import),
        3 => command().prop_map(Turn::Other),
        1 => access_command().prop_map(Turn::Other),
    ]
}

fn session_of(state: &State, account: AccountId) -> (AccountId, SessionId) {
    let session = state.account_known(account).sessions.keys().next().copied();
    (account, session.unwrap_or_default())
}

fn owner(state: &State) -> AccountId {
    let is_owner =
        |id: &AccountId| state.is_active(*id) && state.account_known(*id).role == Role::Owner;
    everyone(state).into_iter().find(is_owner).unwrap()
}

impl Draw {
    fn person(&self, state: &State, pick: usize) -> AccountId {
        *self.picks[pick].get(&everyone(state))
    }

    fn people(&self, state: &State) -> Vec<AccountId> {
        (1..).take(self.picks[1].index(4)).map(|pick| self.person(state, pick)).collect()
    }

    /// One of the import's newest conversations, which may be deleted or unlocked by now.
    fn conversation(&self, state: &State) -> ConversationId {
        let all = state.imported_conversations(owner(state), 0, 200).unwrap_or_default();
        let newest: Vec<_> = all.iter().rev().take(3).map(|(id, _)| *id).collect();
        if newest.is_empty() { ConversationId(0) } else { *self.picks[0].get(&newest) }
    }

    fn message(&self, state: &State) -> NewMessage {
        let conversation = self.conversation(state);
        let found = state.conversations.get(&conversation);
        let last = found.and_then(|it| it.posts.get(it.posts.last_seq()));
        let (seq, time_us) = last.map_or((1, PAST_US), |post| (post.seq + 1, post.time_us + 1));
        let author = match found.map(|it| &it.kind) {
            Some(&crate::conversations::Kind::Direct(one, other)) => {
                *self.picks[1].get(&[one, other])
            }
            Some(crate::conversations::Kind::Channel(_)) | None => self.person(state, 1),
        };
        let [is_empty, is_reply, thread_only, pinned, everyone, edited] = self.flags;
        let reply_to =
            (is_reply && seq > 1).then(|| 1 + self.picks[2].index(99) as u64 % (seq - 1));
        NewMessage {
            conversation,
            seq: seq.wrapping_add_signed(self.errors[1]),
            author,
            time_us: time_us.wrapping_add_signed(self.errors[2]),
            text: if is_empty { String::new() } else { "hello".into() },
            cards: Vec::new(),
            reply_to,
            thread_only: thread_only && reply_to.is_some(),
            edited,
            pinned,
            mentions: self.people(state),
            everyone,
            files: state
                .files
                .uploads_of(owner(state))
                .filter(|id| state.files.get(*id).unwrap().is_complete())
                .take(2)
                .collect(),
        }
    }

    fn body(&self, state: &State, status: ImportStatus) -> Body {
        use ConversationKind::{Direct, Group, Private, Public};

        let (account, session) = session_of(state, owner(state));
        let act = |action| Body::Act { account, session, action };
        let step = |step| {
            let number = status.next_step.wrapping_add_signed(self.errors[0]);
            Body::Import(ImportStep { account, session, import: status.id, number, step }.into())
        };
        let (conversation, person) = (self.conversation(state), self.person(state, 0));
        let [first, second, third, ..] = self.flags;
        let link = [u8::try_from(24 + self.picks[1].index(6)).unwrap(); 32];
        match self.kind {
            Kind::Account => {
                let new = new_account(self.picks[0].get::<&str>(&NAMES[..5]));
                step(Step::Account(NewAccount {
                    merge: first,
                    suspended: second,
                    is_bot: third,
                    ..new
                }))
            }
            Kind::Conversation => {
                let kind = *self.picks[0].get(&[Public, Public, Private, Group, Direct, Direct]);
                let new = new_conversation(
                    kind,
                    self.picks[2].get::<&str>(&CHANNELS[..3]),
                    &self.people(state),
                );
                step(Step::Conversation(NewConversation {
                    replace: !first,
                    archived: second && third,
                    ..new
                }))
            }
            Kind::Members => step(Step::Members { conversation, accounts: self.people(state) }),
            Kind::Message => step(Step::Message(self.message(state))),
            Kind::Reactions => step(reactions(
                conversation,
                self.picks[2].index(4) as u64,
                ":a:",
                &self.people(state),
            )),
            Kind::Unlock => step(Step::Unlock { conversation }),
            Kind::Finish => step(Step::Finish),
            Kind::Abandon => act(ABANDON),
            Kind::Upload => {
                let file =
                    NewFile { name: "a".into(), kind: "image/png".into(), bytes: 0, size: None };
                act(Action::File(FileAction::Begin(file)))
            }
            Kind::IssueLink => {
                let links = everyone(state).into_iter().map(|account| (account, link)).collect();
                act(Action::Import(ImportAction::IssueClaimLinks { links }))
            }
            Kind::Claim => {
                let account = state.reset_link(&link, 0).unwrap_or(person);
                let token_hash = [state.applied().to_le_bytes()[0]; 32];
                Body::Reset(Reset { account, link, password_hash: PHC.into(), token_hash })
            }
            Kind::DeleteAccount => {
                let (account, session) = session_of(state, person);
                Body::Act { account, session, action: delete_account() }
            }
            Kind::SetRetention => act(set(Setting::KeepFor { within_us: DAY_US })),
            Kind::Tick => Body::Tick(Tick { conversation, upto: self.picks[1].index(9) as u64 }),
        }
    }

    /// The drawn command, or the beginning of an import if none is running.
    fn command(&self, state: &State) -> Command {
        let body = state.import_status(owner(state)).map_or_else(
            |_| {
                let (account, session) = session_of(state, owner(state));
                Body::Act { account, session, action: begin(state.applied().to_le_bytes()[0]) }
            },
            |status| self.body(state, status),
        );
        Command::new(RequestId::new(START_US / 1_000, u128::from(state.applied()) + 10_000), body)
    }
}

/// Applies a command, and checks the rules that relate the states before and after it.
fn apply(state: &mut State, command: &Command) {
    (0..2).for_each(|_| state.erasure.pass_checkpoint());
    let (index, before) = (state.applied() + 1, state.clone());
    let applied = state.apply(index, START_US, command);
    let (was_live, live): (BTreeSet<_>, BTreeSet<_>) =
        (before.live().collect(), state.live().collect());
    assert!(live.difference(&was_live).all(|at| *at == index), "deleted content stays deleted");
    if !matches!(command.body(), Body::Import(_)) {
        return;
    }
    assert!(was_live.is_subset(&live) || state.checkpoint_due_us().is_some());
    if command.has_content() {
        assert_ne!(live.contains(&index), state.checkpoint_due_us().is_some(), "kept or erased");
    }
    let affected = state.affected_by(command, applied.event.as_ref());
    assert!(applied.event.is_some() || affected == AffectedAccounts::Nobody);
    for reader in everyone(&before) {
        assert_eq!(state.unread(reader), before.unread(reader), "an import leaves nothing unread");
        assert_eq!(state.messages_after(reader, before.applied(), 1), []);
    }
    if !applied.outcome.is_ok_and(|accepted| !accepted.repeated) {
        assert_no_effect(before, state, (START_US, command), &applied);
    }
}

fn check_imports(state: &State) {
    let running = state.imported_conversations(owner(state), 0, 200).unwrap_or_default();
    for (id, conversation) in state.conversations.iter().filter(|(_, it)| it.is_locked()) {
        assert!(running.iter().any(|(known, _)| known == id), "only a running import locks");
        assert_eq!(conversation.annotations.imported.upto, conversation.posts.last_seq());
        for member in conversation.members.keys() {
            let item = state.inbox_item(*member, *id).unwrap();
            assert_eq!((item.unread, item.mentions), (0, 0));
            assert!(state.account_known(*member).follows.keys().all(|(of, _)| of != id));
        }
    }
    for account in everyone(state) {
        let is_signed_in = state.account_known(account).sessions.len() > 0;
        assert!(!is_signed_in || !state.is_unclaimed(account));
        if let Some(link) = state.claims.link_of(account) {
            assert_eq!(state.account_known(link.issuer.unwrap()).role, Role::Owner);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn invariants_hold_during_and_after_imports(turns in prop::collection::vec(turn(), 0..150)) {
        let mut state = start().at_level(LEVEL_13);
        founding().iter().for_each(|command| apply(&mut state, command));
        for turn in turns {
            let command = match turn {
                Turn::Import(draw) => draw.command(&state),
                Turn::Other(command) => command,
            };
            apply(&mut state, &command);
            check_imports(&state);
            check_invariants(&state);
        }
        assert_round_trip(&state.clone().without_sessions().without_files());
    }
}
