//! Deterministic generator of a synthetic team's chat commands.
//!
//! Invariants: the same parameters and seed give the same commands, and an empty chat accepts all of them in order.
//! Ids are therefore known in advance: an object's id is the index of the entry that creates it.

use benches::filled_log::Random;
use chat::{
    AccountId, Action, Body, Command, Login, MessageAction, MessageId, Posting, Register,
    RequestId, SessionId, Target,
    limits::{DAY_US, SECOND_US},
};

/// 2026-01-01T00:00:00Z.
pub(crate) const START_US: u64 = 1_767_225_600_000_000;
/// A password hash that matches no password.
pub(crate) const PHC: &str = "$argon2id$v=19$m=19456,t=2,p=1$AAAAAAAAAAAAAAAAAAAAAA$\
    AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";
/// Sessions are replaced after this time, before they expire at 30 days.
const SESSION_US: u64 = 29 * DAY_US;
/// The number of users that each user sends DMs to.
const FRIENDS: u64 = 10;
const TEXT: &str = "Shall we meet at the harbour at half past seven, or is that too early for you?";

/// The size and message rate of the synthetic team.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TeamShape {
    /// The number of accounts.
    pub(crate) accounts: u64,
    /// The number of channels. Each user is a member of a tenth of them.
    pub(crate) channels: u64,
    /// The mean interval between commands.
    pub(crate) interval_us: u64,
}

/// An endless iterator of timestamped commands.
#[derive(Debug)]
pub(crate) struct ChatGenerator {
    team: TeamShape,
    random: Random,
    /// The log index of the last command.
    index: u64,
    setup_count: u64,
    clock_us: u64,
    people: Vec<Person>,
    /// The last message of each channel.
    last: Vec<Option<MessageId>>,
    /// Messages sent so far.
    messages: u64,
    has_threads: bool,
}

#[derive(Clone, Copy, Debug)]
struct Person {
    account: AccountId,
    session: SessionId,
    opened_us: u64,
    /// The user's last message, unless it was deleted.
    last: Option<MessageId>,
    /// The conversation of the user's last message.
    at: Option<Conversation>,
}

#[derive(Clone, Copy, Debug)]
enum Conversation {
    Direct(u64),
    Channel(u64),
}

impl ChatGenerator {
    /// Creates a generator for the entries after `index`.
    #[must_use]
    pub(crate) fn after(index: u64, team: TeamShape) -> Self {
        let last = (0..team.channels).map(|_| None).collect();
        Self {
            team,
            random: Random::default(),
            index,
            setup_count: 0,
            clock_us: START_US,
            people: Vec::new(),
            last,
            messages: 0,
            has_threads: false,
        }
    }

    /// Generates only messages and reactions, from `start_us` on: 30 % of the messages are replies, 20 % have a
    /// mention, and there is a reaction for every two.
    #[must_use]
    pub(crate) fn with_threads(self, start_us: u64) -> Self {
        Self { has_threads: true, clock_us: start_us, ..self }
    }

    /// Messages sent so far.
    #[must_use]
    pub(crate) const fn messages(&self) -> u64 {
        self.messages
    }

    /// The index of the last entry.
    #[must_use]
    pub(crate) const fn index(&self) -> u64 {
        self.index
    }

    /// Skips a log index, for an entry that is not generated here.
    pub(crate) const fn skip_index(&mut self) {
        self.index += 1;
    }

    /// The account and the session of a user who has registered.
    pub(crate) fn login(&mut self, who: u64) -> (AccountId, SessionId) {
        let Person { account, session, .. } = *self.person(who);
        (account, session)
    }

    /// Returns the next setup command: accounts, then channels, then memberships.
    fn next_setup_command(&mut self) -> Option<Body> {
        let TeamShape { accounts, channels, .. } = self.team;
        let at = self.setup_count;
        self.setup_count += 1;
        if at < accounts {
            let (account, session) = (AccountId(self.index), SessionId(self.index));
            let opened_us = self.clock_us;
            self.people.push(Person { account, session, opened_us, last: None, at: None });
            let token_hash = self.token();
            let (name, password_hash) = (person(at), PHC.to_owned());
            return Some(Body::Register(Register {
                name,
                password_hash,
                invite: None,
                token_hash,
            }));
        }
        let at = at - accounts;
        if at < channels {
            let name = channel(at);
            let action = Action::CreateChannel { name, private: false, topic: String::new() };
            return Some(self.act(at % accounts, action));
        }
        let at = at - channels;
        let each = (channels / 10).max(1);
        if at < accounts * each {
            let (who, nth) = (at / each, at % each);
            let channel = channel(joined(who, nth, channels));
            return Some(self.act(who, Action::Join { channel }));
        }
        None
    }

    fn next_chat_command(&mut self) -> Body {
        let who = self.random.below(self.team.accounts);
        let Person { account, opened_us, last, at, .. } = *self.person(who);
        if self.clock_us > opened_us + SESSION_US {
            let session = SessionId(self.index);
            *self.person(who) = Person { account, session, opened_us: self.clock_us, last, at };
            let token_hash = self.token();
            return Body::Login(Login { account, password_generation: 0, token_hash });
        }
        let action = match (self.random.below(100), last) {
            _ if self.has_threads => Action::Message(self.post_or_react(who)),
            (0..10, _) if at.is_some() => Action::Mark {
                to: at.map_or(Target::Neither, Conversation::target),
                upto: u64::MAX,
            },
            (10..13, Some(message)) => Action::Edit { message, text: TEXT.to_owned() },
            (13..15, Some(message)) => {
                self.person(who).last = None;
                Action::Delete { message }
            }
            _ => self.send(who),
        };
        self.act(who, action)
    }

    fn send(&mut self, who: u64) -> Action {
        let (conversation, id) = (self.conversation(who), MessageId(self.index));
        self.messages += 1;
        let person = self.person(who);
        (person.last, person.at) = (Some(id), Some(conversation));
        let before = match conversation {
            Conversation::Direct(_) => None,
            Conversation::Channel(at) => self.last[to_usize(at)].replace(id),
        };
        let reply_to = before.filter(|_| self.random.below(8) == 0);
        let text = TEXT.split_at(10 + to_usize(self.random.below(60))).0.to_owned();
        Action::Send { to: conversation.target(), text, reply_to, after_request: None }
    }

    fn post_or_react(&mut self, who: u64) -> MessageAction {
        let TeamShape { accounts, channels, .. } = self.team;
        if self.random.below(3) == 0 {
            let at = joined(who, self.random.below((channels / 10).max(1)), channels);
            if let Some(message) = self.last[to_usize(at)] {
                let emoji = ["👍", "🎉", "👀"][to_usize(self.random.below(3))].into();
                return MessageAction::React { message, emoji, added: true };
            }
        }
        self.messages += 1;
        let conversation = self.conversation(who);
        let (reader, reply_to) = match conversation {
            Conversation::Direct(friend) => (friend, None),
            Conversation::Channel(at) => {
                let root = &mut self.last[to_usize(at)];
                let reply_to = root.filter(|_| self.random.below(2) == 0);
                *root = reply_to.or(Some(MessageId(self.index)));
                // That user has joined the same channels.
                ((who + channels) % accounts, reply_to)
            }
        };
        let mentions =
            Vec::from_iter((self.random.below(5) == 0).then(|| self.person(reader).account));
        let (to, text) = (conversation.target(), TEXT.split_at(28).0.to_owned());
        MessageAction::Post(Posting {
            to,
            text,
            reply_to,
            after_request: None,
            mentions,
            everyone: false,
        })
    }

    /// Picks the conversation of the next message of `who`, usually a channel.
    fn conversation(&mut self, who: u64) -> Conversation {
        let TeamShape { accounts, channels, .. } = self.team;
        if self.random.below(10) < 4 {
            return Conversation::Direct(
                (who + 1 + self.random.below(FRIENDS.min(accounts - 1))) % accounts,
            );
        }
        let each = (channels / 10).max(1);
        Conversation::Channel(joined(who, self.random.below(each), channels))
    }

    fn act(&mut self, who: u64, action: Action) -> Body {
        let Person { account, session, .. } = *self.person(who);
        Body::Act { account, session, action }
    }

    fn person(&mut self, who: u64) -> &mut Person {
        &mut self.people[to_usize(who)]
    }

    fn token(&mut self) -> [u8; 32] {
        let mut token = [0; 32];
        for chunk in token.chunks_mut(4) {
            chunk.copy_from_slice(&self.random.below(1 << 32).to_le_bytes()[..4]);
        }
        token
    }
}

impl Iterator for ChatGenerator {
    type Item = (u64, Command);

    fn next(&mut self) -> Option<Self::Item> {
        self.index += 1;
        let body = match self.next_setup_command() {
            Some(body) => body,
            None => {
                self.clock_us += 1 + self.random.below(2 * self.team.interval_us);
                self.next_chat_command()
            }
        };
        let random = u128::from(self.index) << 32 | u128::from(self.random.below(1 << 32));
        // The request was created shortly before it reached the log.
        let made_us = self.clock_us - self.random.below(SECOND_US);
        Some((self.clock_us, Command::new(RequestId::new(made_us / 1_000, random), body)))
    }
}

impl Conversation {
    fn target(self) -> Target {
        match self {
            Self::Direct(friend) => Target::user(&person(friend)),
            Self::Channel(at) => Target::channel(&channel(at)),
        }
    }
}

fn to_usize(number: u64) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

fn person(at: u64) -> String {
    format!("person{at}")
}

fn channel(at: u64) -> String {
    format!("channel{at}")
}

/// Returns the `nth` channel that a user has joined.
fn joined(who: u64, nth: u64, channels: u64) -> u64 {
    (who + nth * 7) % channels
}
