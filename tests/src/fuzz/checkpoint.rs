//! Fuzzes chat checkpoints. Any accepted state must support all queries and further commands.

use chat::{
    AccountId, Action, Body, Command, Genesis, MessageId, Register, RequestId, SessionId, State,
    Target as To, Window,
};

use super::Target;

/// 2026-01-01T00:00:00Z.
const START_US: u64 = 1_767_225_600_000_000;
const CHUNK_BYTES: usize = 100;

pub(super) const TARGET: Target = Target {
    name: "chat_checkpoint",
    run: |bytes| {
        let chunks = bytes.chunks(CHUNK_BYTES).map(Ok::<_, !>);
        let Ok(state) = State::read_checkpoint(chunks) else { return false };
        assert_eq!(encode(&state), bytes, "{state:?}");
        exercise(state);
        true
    },
    seeds: || [0, 3, 40].map(|messages| encode(&sample_state(messages))).to_vec(),
    // The reader buffers part of its input, which takes a fixed amount of memory even for a short input.
    allocation_max: |len| 64 * len + (128 << 10),
    rounds: 20_000,
};

fn encode(state: &State) -> Vec<u8> {
    let mut bytes = Vec::new();
    let wrote = state.write_checkpoint(&mut |chunk: &[u8]| {
        bytes.extend_from_slice(chunk);
        Ok::<_, !>(())
    });
    wrote.expect("writing to a vector cannot fail");
    bytes
}

/// Makes every account read its history, message every account, and delete itself.
fn exercise(mut state: State) {
    let accounts = state.accounts(AccountId(1), "*", None, 20).expect("a pattern").items;
    for account in &accounts {
        let inbox = state.inbox(account.id, None, 50).expect("a page");
        for item in inbox.items {
            let history = state.history(account.id, item.id, Window::Newest, 50);
            assert!(history.expect("the account is a member").items.len() <= 50);
        }
        for session in state.sessions(account.id, 0) {
            let others = accounts.iter().map(|other| To::user(&other.name));
            for to in others.chain([To::channel("ops")]) {
                act(&mut state, Actor { account: account.id, session: session.id }, send(to));
            }
            let generation = state.password_hash(&account.name).map_or(0, |known| known.generation);
            let delete =
                Action::DeleteAccount { password_generation: generation, erase_messages: true };
            act(&mut state, Actor { account: account.id, session: session.id }, delete);
        }
    }
}

/// Returns a chat state with three accounts, one channel, and this many messages in the channel.
fn sample_state(messages: u64) -> State {
    let mut state = State::new(Genesis::default());
    for name in ["alice", "bob", "carol"] {
        let token_hash = [name.as_bytes()[0]; 32];
        let password_hash = "$argon2id$v=19$c2FsdA$aGFzaA".to_owned();
        let name = name.to_owned();
        apply(
            &mut state,
            Body::Register(Register { name, password_hash, invite: None, token_hash }),
        );
    }
    let [alice, bob] = [1, 2].map(|id| Actor { account: AccountId(id), session: SessionId(id) });
    let topic = "pages".to_owned();
    act(&mut state, alice, Action::CreateChannel { name: "ops".to_owned(), private: false, topic });
    act(&mut state, bob, Action::Join { channel: "ops".to_owned() });
    for _ in 0..messages {
        act(&mut state, alice, send(To::channel("ops")));
    }
    act(&mut state, bob, send(To::user("alice")));
    act(&mut state, bob, Action::Delete { message: MessageId(6) });
    act(&mut state, alice, Action::Edit { message: MessageId(7), text: "x".to_owned() });
    state
}

fn send(to: To) -> Action {
    Action::Send { to, text: "x".to_owned(), reply_to: None, after_request: None }
}

/// An account and the session in which it acts.
#[derive(Clone, Copy)]
struct Actor {
    account: AccountId,
    session: SessionId,
}

fn act(state: &mut State, Actor { account, session }: Actor, action: Action) {
    apply(state, Body::Act { account, session, action });
}

/// Applies a command and ignores whether it is accepted.
fn apply(state: &mut State, body: Body) {
    let index = state.applied() + 1;
    let stamp_us = START_US.max(state.time_us());
    let request = RequestId::new(stamp_us / 1_000, u128::from(index));
    let _applied = state.apply(index, stamp_us, &Command::new(request, body));
}
