//! A team with push turned on: Ann owns it, Bob has one device, and both are in `#ops`.

use std::{iter, time::Duration};

use chat::{
    AccountAction, AccountId, Action, Body, Command, CommandResponse, ConversationId, Genesis,
    MessageAction, MessageId, MessageMeta, Posting, Register, Registration, RequestId, SessionId,
    Setting, State, SystemAction, Target, TeamAction,
    limits::NEWEST_LEVEL,
    mentions::HERE,
    push::{PUBLIC_KEY_BYTES, PushTarget, VapidKey},
    sealed::Sealed,
};

use super::push::{Outcome, Outside, Push, Schedule, Subject};
use crate::duty::Now;

pub(super) const DELAY: Duration = Duration::from_secs(20);
pub(super) const ANN: usize = 0;
pub(super) const BOB: usize = 1;
pub(super) const NO_IDS: [u64; 0] = [];
pub(super) const OPS: &str = "#ops";

const OWNER_TOKEN: [u8; 32] = [0xaa; 32];
const SEALED: Sealed = Sealed { key: [0; 8], nonce: [0; 12], ciphertext: Vec::new() };

pub(super) struct Team {
    pub(super) state: State,
    pub(super) schedule: Schedule,
    pub(super) now: Now,
    /// The error of the clock that stamps entries.
    pub(super) log_ahead_us: u64,
    pub(super) people: Vec<(AccountId, SessionId)>,
    pub(super) ops: ConversationId,
    pub(super) facts: Facts,
}

/// The text of every message, and everybody's presence.
#[derive(Default)]
pub(super) struct Facts {
    pub(super) text: &'static str,
    pub(super) is_online: bool,
}

impl Outside for Facts {
    fn readings(&self, _: &State, _: &MessageMeta) -> Vec<String> {
        vec![self.text.into()]
    }

    fn is_online(&self, _: AccountId) -> bool {
        self.is_online
    }
}

impl Team {
    pub(super) fn new() -> Self {
        let genesis =
            Genesis { owner_token_hash: Some(OWNER_TOKEN), registration: Registration::Open };
        let mut team = Self {
            state: State::new(genesis),
            schedule: Schedule::new(DELAY),
            now: Now { monotonic: Duration::ZERO, wall_us: 1_800_000_000_000_000 },
            log_ahead_us: 0,
            people: Vec::new(),
            ops: ConversationId(0),
            facts: Facts::default(),
        };
        team.state.pass_level(1, NEWEST_LEVEL);
        team.register("ann");
        team.register("bob");
        team.ops = team.channel(OPS);
        let key = VapidKey { public: vec![4; PUBLIC_KEY_BYTES], private: SEALED };
        team.apply(Body::System(SystemAction::PushKey(key)));
        team.act(ANN, Action::Team(TeamAction::Set(Setting::Push(true))));
        team.subscribe(BOB);
        team
    }

    /// Applies a command, a millisecond after the last.
    pub(super) fn apply(&mut self, body: Body) -> CommandResponse {
        let index = self.state.applied() + 1;
        let command = Command::new(RequestId::new(self.now.wall_us / 1_000, index.into()), body);
        let applied = self.state.apply(index, self.now.wall_us + self.log_ahead_us, &command);
        self.now.wall_us += 1_000;
        applied.outcome.unwrap().response
    }

    fn unique_hash(&self) -> [u8; 32] {
        [self.state.applied().to_be_bytes(); 4].concat().try_into().unwrap()
    }

    fn register(&mut self, name: &str) {
        let (invite, token_hash) =
            (self.people.is_empty().then_some(OWNER_TOKEN), self.unique_hash());
        let register =
            Register { name: name.into(), password_hash: "$argon2id$x".into(), invite, token_hash };
        let CommandResponse::Registered { account, session, .. } =
            self.apply(Body::Register(register))
        else {
            panic!("{name} is not registered");
        };
        self.people.push((account, session));
    }

    /// Adds a person to the team and to `#ops`.
    pub(super) fn add_member(&mut self, name: &str) -> usize {
        let person = self.people.len();
        self.register(name);
        self.act(person, Action::Join { channel: "ops".into() });
        person
    }

    pub(super) fn act(&mut self, person: usize, action: Action) {
        let (account, session) = self.people[person];
        self.apply(Body::Act { account, session, action });
    }

    /// Creates a channel with Ann and Bob in it.
    pub(super) fn channel(&mut self, label: &str) -> ConversationId {
        let name = label.trim_start_matches('#');
        self.act(
            ANN,
            Action::CreateChannel { name: name.into(), private: false, topic: String::new() },
        );
        self.act(BOB, Action::Join { channel: name.into() });
        self.state.resolve(self.people[ANN].0, &Target::channel(name)).unwrap().unwrap()
    }

    pub(super) fn subscribe(&mut self, person: usize) {
        let target =
            PushTarget { endpoint_hash: self.unique_hash(), sealed: SEALED, utc_offset_minutes: 0 };
        self.act(person, Action::Account(AccountAction::Subscribe(target)));
    }

    /// Sets one of Bob's preferences.
    pub(super) fn prefer(&mut self, key: &str, value: &str) {
        self.act(
            BOB,
            Action::Team(TeamAction::SetPreference { key: key.into(), value: value.into() }),
        );
    }

    /// Sends a message that may mention `bob` or `all`, and returns its id. A reply is thread-only.
    pub(super) fn post(
        &mut self,
        person: usize,
        to: &str,
        mentions: &[&str],
        thread: Option<u64>,
    ) -> u64 {
        let posting = Posting {
            to: to.strip_prefix('#').map_or_else(|| Target::user(to), Target::channel),
            text: "hello".into(),
            reply_to: thread.map(MessageId),
            after_request: None,
            mentions: mentions
                .contains(&"bob")
                .then_some(self.people[BOB].0)
                .into_iter()
                .chain(mentions.contains(&"here").then_some(HERE))
                .collect(),
            everyone: mentions.contains(&"all") || mentions.contains(&"here"),
        };
        let action = match thread {
            Some(_) => MessageAction::PostInThread { posting, files: Vec::new() },
            None => MessageAction::Post(posting),
        };
        self.act(person, Action::Message(action));
        self.state.applied()
    }

    /// Sends a direct message from Ann to Bob.
    pub(super) fn direct(&mut self) -> u64 {
        self.post(ANN, "bob", &[], None)
    }

    /// Lets time pass, plans, commits the report, and returns the pushes that start.
    pub(super) fn start(&mut self, after: Duration) -> Vec<Push> {
        self.now.monotonic += after;
        self.now.wall_us += u64::try_from(after.as_micros()).unwrap();
        self.schedule.plan(&self.state, self.now, &self.facts);
        if let Some(report) = self.schedule.report(&self.state, self.now) {
            self.apply(Body::System(SystemAction::Pushed(report)));
        }
        iter::from_fn(|| self.schedule.start(&self.state, self.now)).collect()
    }

    /// Lets time pass, gives every push the same outcome, and returns the ids of their messages.
    pub(super) fn respond(&mut self, after: Duration, outcome: Outcome) -> Vec<u64> {
        let (mut pushes, mut ids) = (self.start(after), Vec::new());
        while let Some(push) = pushes.pop() {
            ids.push(match push.subject {
                Subject::Message(message) => message.id.0,
                Subject::Alert(id) => id,
            });
            self.schedule.finish(&push, outcome, self.now);
            pushes.extend(iter::from_fn(|| self.schedule.start(&self.state, self.now)));
        }
        ids
    }

    pub(super) fn deliver(&mut self, after: Duration) -> Vec<u64> {
        self.respond(after, Outcome::Sent)
    }
}
