//! Writes the log of a team with channels, DMs, threads, mentions, reactions, files, groups, bots and guests.
//!
//! The seed varies the sizes of channels and the mix of messages. These extremes always grow with the team:
//!
//! - `#general` has almost everyone, two long threads, and a message with many reactions;
//! - `reader` has many conversations, followed threads, saved messages and unread mentions;
//! - `author` has written a tenth of all messages.
//!
//! Invariants:
//! - every command is applied to a state here, so the log has no rejected one;
//! - no message has a link, so `has:link` finds nothing and the node fetches no preview.

use std::{iter, time::UNIX_EPOCH};

use anyhow::{Result, anyhow};
use benches::{is_full_run, payload};
use chat::{
    AccountId, Action, Body, BotAction, Bytes, ChunkPosition, Command, FileAction, FileChunk,
    FileId, Genesis, MessageAction, MessageId, NewFile, Posting, Register, Registration, RequestId,
    Role, SessionId, State, Target, TeamAction,
    limits::{DAY_US, PAGE_MAX},
    pins::PINS_MAX,
    user_groups::UserGroupAction,
};
use fastrand::Rng;
use harness::cluster::Cluster;
use sha2::{Digest as _, Sha256};

use super::{Facts, Size};
use crate::kit::{large_node, synthetic_log::Appender, zipf_text};

/// The messages of the usual team.
pub(super) const MESSAGES: usize = 100_000;
/// The feature level of the oldest release that can be measured.
const LEVEL: u16 = 18;
/// The age of the team. Its sessions would expire after 30 days.
const AGE_US: u64 = 20 * DAY_US;
/// The hash of the tests' password.
const PASSWORD_HASH: &str = "$argon2id$v=19$m=19456,t=2,p=1$AAAAAAAAAAAAAAAAAAAAAA$\
    hbX5BcR4VcARguIF6etTj3ZuB9aUAnozWKXV8K60XcU";

/// The first people. The others are numbered, and the last of them are guests.
const NAMES: [&str; 6] = ["owner", "sender", "guest", "reader", "author", "member"];
const OWNER: usize = 0;
const SENDER: usize = 1;
const GUEST: usize = 2;
const READER: usize = 3;
const AUTHOR: usize = 4;
const MEMBER: usize = 5;

/// A channel or a DM.
struct Conversation {
    /// The channel's name, or none for a DM.
    channel: Option<String>,
    is_public: bool,
    /// The members, of whom all but `reader` write.
    people: Vec<usize>,
    /// The last message that is not a reply.
    root: Option<MessageId>,
}

struct Generator {
    log: Appender,
    state: State,
    random: Rng,
    size: Size,
    clock_us: u64,
    interval_us: u64,
    /// Each person's account, which is also the id of their session.
    accounts: Vec<u64>,
    /// The number of people who are not numbered guests.
    members: usize,
    facts: Facts,
}

/// Appends the team to the log of a new, stopped node.
pub(super) fn write(cluster: &Cluster, size: Size, seed: u64) -> Result<Facts> {
    let log = Appender::open(&large_node::data_dir(cluster), 0)?;
    let owner_token_hash = Some(Sha256::digest(cluster.owner_token()).into());
    let mut state = State::new(Genesis { owner_token_hash, registration: Registration::Open });
    (1..=log.index).for_each(|index| state.pass_level(index, LEVEL));
    let mut team = Generator {
        log,
        state,
        random: Rng::with_seed(seed),
        size,
        clock_us: u64::try_from(UNIX_EPOCH.elapsed()?.as_micros())? - AGE_US,
        // There are fewer than two commands for each message, besides those that every team has.
        interval_us: AGE_US / (2 * size.scale(MESSAGES) as u64 + 2_000),
        accounts: Vec::new(),
        members: size.scale(970) + NAMES.len(),
        facts: Facts::new(),
    };
    team.add_people(owner_token_hash)?;
    let (mut channels, mut directs) = (team.add_channels()?, team.add_directs()?);
    team.add_groups_and_bots()?;
    team.add_costly_pages()?;
    team.add_messages(&mut channels, &mut directs)?;
    // A node needs two checkpoints to move its log to history files.
    team.log.checkpoint_if_due()?;
    team.log.checkpoint_if_due()?;
    team.log.close()?;
    Ok(team.facts)
}

impl Generator {
    fn add_people(&mut self, owner_token_hash: Option<[u8; 32]>) -> Result<()> {
        for who in 0..self.members + self.size.scale(20) {
            let account = self.append(Body::Register(Register {
                name: name(who),
                password_hash: PASSWORD_HASH.to_owned(),
                invite: owner_token_hash.filter(|_| who == OWNER),
                token_hash: Sha256::digest(name(who)).into(),
            }))?;
            self.accounts.push(account);
        }
        // A team with guests cannot have open registration.
        self.act(OWNER, Action::SetRegistration { registration: Registration::Invite })?;
        self.note("reader_id", format!("U{:010}", self.accounts[READER]));
        Ok(())
    }

    /// Returns the channels that get messages. The first is `#general`.
    fn add_channels(&mut self) -> Result<Vec<Conversation>> {
        let everyone = iter::once(OWNER).chain(READER..self.members).collect();
        let mut channels = vec![self.add_channel("general", true, everyone)?];
        self.add_channel("sends", false, vec![SENDER])?;
        let largest = self.random.usize(40..160);
        for number in 1..self.size.scale(100) {
            let count = self.skewed(largest) + 3;
            let mut people = self.sample(count);
            people.extend((number % 5 != 0).then_some(READER));
            people.extend((number % 20 == 1).then_some(AUTHOR));
            let name = format!("channel{number}");
            channels.push(self.add_channel(&name, number % 10 != 0, people)?);
        }
        self.act(OWNER, Action::Join { channel: "channel1".to_owned() })?;
        for who in iter::once(GUEST).chain(self.members..self.accounts.len()) {
            self.act(
                OWNER,
                Action::Team(TeamAction::SetRole { user: name(who), role: Role::Guest }),
            )?;
            let channel = if who == GUEST { "general" } else { "channel1" }.to_owned();
            self.act(OWNER, Action::Invite { channel, user: name(who) })?;
        }
        Ok(channels)
    }

    fn add_channel(
        &mut self,
        channel: &str,
        is_public: bool,
        people: Vec<usize>,
    ) -> Result<Conversation> {
        let topic = zipf_text::text(zipf_text::team_ranks(self.random.u64(..)).take(6));
        self.act(
            people[0],
            Action::CreateChannel { name: channel.to_owned(), private: !is_public, topic },
        )?;
        for &who in &people[1..] {
            let channel = channel.to_owned();
            if is_public {
                self.act(who, Action::Join { channel })?;
            } else {
                self.act(people[0], Action::Invite { channel, user: name(who) })?;
            }
        }
        Ok(Conversation { channel: Some(channel.to_owned()), is_public, people, root: None })
    }

    fn add_directs(&mut self) -> Result<Vec<Conversation>> {
        let (mut directs, of_reader) = (Vec::new(), self.size.scale(120));
        for number in 0..self.size.scale(500) {
            let people =
                if number < of_reader { vec![MEMBER + number, READER] } else { self.sample(2) };
            let mut direct = Conversation { channel: None, is_public: false, people, root: None };
            self.post(&mut direct, None, None, None)?;
            directs.push(direct);
        }
        Ok(directs)
    }

    fn add_groups_and_bots(&mut self) -> Result<()> {
        for number in 0..self.size.scale(10) {
            let users = self.sample(3).into_iter().map(name).collect();
            self.act(MEMBER, Action::Team(TeamAction::OpenGroup { users }))?;
            let count = self.skewed(200) + 2;
            let accounts = self.sample(count).into_iter().map(|who| AccountId(self.accounts[who]));
            let create = UserGroupAction::Create(accounts.collect());
            self.act(OWNER, Action::UserGroup(format!("group{number}"), create))?;
            let (name, display_name) = (format!("bot{number}"), format!("Bot {number}"));
            let bot = self.act(OWNER, Action::Bot(BotAction::Create { name, display_name }))?;
            self.facts.entry("bot_id".to_owned()).or_insert_with(|| format!("B{bot:010}"));
        }
        self.act(OWNER, Action::Invite { channel: "general".to_owned(), user: "bot0".to_owned() })?;
        self.act(READER, Action::Team(TeamAction::SetKeywords(vec![zipf_text::word(300)])))?;
        Ok(())
    }

    /// Adds a page each of nested list markers and of pasted logs. They are private, so that no search reads them.
    fn add_costly_pages(&mut self) -> Result<()> {
        let line =
            "2026-01-31 12:00:00 [worker_3] WARN *retry* of `job_17` failed: <nil> (code=503)\n";
        for (channel, text) in [("markers", "- ".repeat(8_000) + "x"), ("logs", line.repeat(190))] {
            self.add_channel(channel, false, vec![OWNER, MEMBER])?;
            self.act(
                OWNER,
                Action::Invite { channel: channel.to_owned(), user: "bot0".to_owned() },
            )?;
            for _ in 0..if is_full_run() { PAGE_MAX } else { 1 } {
                let (to, text) = (Target::channel(channel), text.clone());
                let text = if is_full_run() { text } else { text.chars().take(200).collect() };
                self.act(MEMBER, Action::Send { to, text, reply_to: None, after_request: None })?;
            }
        }
        Ok(())
    }

    fn add_messages(
        &mut self,
        channels: &mut [Conversation],
        directs: &mut [Conversation],
    ) -> Result<()> {
        let threads = self.add_extremes(&mut channels[0])?;
        // These percentages and the fixed ones below are cumulative.
        let in_general = 19 + self.random.usize(2..10);
        let in_directs = in_general + self.random.usize(5..20);
        let (replies, mentions) = (self.random.u8(15..40), self.random.u8(5..20));
        let messages = self.size.scale(MESSAGES);
        for number in 0..messages {
            if number == messages / 10 * 9 {
                self.note("old_cursor", self.log.index);
            }
            let (at, share) = (self.skewed(channels.len() - 1) + 1, number % 100);
            let (conversation, author) = match share {
                0..5 => {
                    self.post(&mut channels[0], None, None, Some(READER))?;
                    continue;
                }
                5..9 => {
                    self.post(&mut channels[0], None, Some(threads[number % 2]), None)?;
                    continue;
                }
                9..19 => (&mut channels[(at - 1) / 20 * 20 + 1], Some(AUTHOR)),
                _ if share < in_general => (&mut channels[0], None),
                _ if share < in_directs => (&mut directs[self.skewed(directs.len())], None),
                _ => (&mut channels[at], None),
            };
            let reply_to = conversation.root.filter(|_| self.random.u8(..100) < replies);
            let reader = self.writer_in(conversation);
            let mention = (self.random.u8(..100) < mentions).then_some(reader);
            let message = self.post(conversation, author, reply_to, mention)?;
            if self.random.u8(..100) < 30 {
                self.react(reader, message)?;
            }
        }
        Ok(())
    }

    /// Adds files, pins, the lists of `reader` and a popular message to `#general`. Returns the long threads' roots.
    fn add_extremes(&mut self, general: &mut Conversation) -> Result<[MessageId; 2]> {
        for number in 0..self.size.scale(200) {
            let (who, bytes) = (self.writer_in(general), self.random.usize(100..20_000));
            let file = self.upload(who, &format!("report-{number}.bin"), bytes)?;
            let posting = self.posting(Target::channel("general"), None, None);
            self.act(who, Action::File(FileAction::Post { posting, files: vec![file] }))?;
            self.note("file", file.0);
            self.note("file_id", format!("F{:010}", file.0));
        }
        for number in 0..self.size.scale(80) {
            let message = self.post(general, None, None, None)?;
            self.act(READER, Action::Message(MessageAction::Follow { message, following: true }))?;
            self.act(READER, Action::Message(MessageAction::Save { message, saved: true }))?;
            self.post(general, None, Some(message), None)?;
            if number < PINS_MAX / 2 {
                self.act(OWNER, Action::Message(MessageAction::Pin { message, pinned: true }))?;
            }
        }
        let popular = self.post_named(general, "popular")?;
        for who in (MEMBER + 1..self.members).take(self.size.scale(95)) {
            self.react(who, popular)?;
        }
        let threads = [self.post_named(general, "thread")?, self.post(general, None, None, None)?];
        for message in threads {
            self.act(READER, Action::Message(MessageAction::Follow { message, following: true }))?;
        }
        let reply = self.post(general, None, Some(threads[0]), None)?;
        self.note("reply", reply.0);
        Ok(threads)
    }

    /// Posts a message of `member`, and notes its id.
    fn post_named(&mut self, general: &mut Conversation, fact: &str) -> Result<MessageId> {
        let message = self.post(general, Some(MEMBER), None, None)?;
        self.note(fact, message.0);
        Ok(message)
    }

    fn post(
        &mut self,
        conversation: &mut Conversation,
        author: Option<usize>,
        reply_to: Option<MessageId>,
        mention: Option<usize>,
    ) -> Result<MessageId> {
        let author = author.unwrap_or_else(|| self.writer_in(conversation));
        let to = match &conversation.channel {
            Some(_) if conversation.is_public && self.size == Size::OneChannel => {
                Target::channel("general")
            }
            Some(channel) => Target::channel(channel),
            None => Target::User(name(
                conversation.people[usize::from(conversation.people[0] == author)],
            )),
        };
        let posting = self.posting(to, reply_to, mention);
        let action = match reply_to {
            Some(_) => MessageAction::PostInThread { posting, files: Vec::new() },
            None => MessageAction::Post(posting),
        };
        let message = MessageId(self.act(author, Action::Message(action))?);
        conversation.root = reply_to.map_or(Some(message), |_| conversation.root);
        Ok(message)
    }

    fn posting(
        &mut self,
        to: Target,
        reply_to: Option<MessageId>,
        mention: Option<usize>,
    ) -> Posting {
        let words = zipf_text::text(zipf_text::team_ranks(self.random.u64(..)));
        let text = mention.map_or_else(String::new, |who| format!("@{} ", name(who))) + &words;
        let mentions = Vec::from_iter(mention.map(|who| AccountId(self.accounts[who])));
        Posting { to, text, reply_to, after_request: None, mentions, everyone: false }
    }

    fn react(&mut self, who: usize, message: MessageId) -> Result<u64> {
        let emoji = ["👍", "🎉", "👀"][self.random.usize(..3)].to_owned();
        self.act(who, Action::Message(MessageAction::React { message, emoji, added: true }))
    }

    fn upload(&mut self, who: usize, name: &str, bytes: usize) -> Result<FileId> {
        let (name, kind) = (name.to_owned(), "application/octet-stream".to_owned());
        let new = NewFile { name, kind, bytes: bytes as u64, size: None };
        let file = FileId(self.act(who, Action::File(FileAction::Begin(new)))?);
        self.append(Body::FileChunk(FileChunk {
            account: AccountId(self.accounts[who]),
            session: SessionId(self.accounts[who]),
            file,
            position: ChunkPosition::At(0),
            bytes: Bytes(payload(file.0, bytes)),
        }))?;
        Ok(file)
    }

    /// Picks a member other than `reader`, whose messages must stay unread.
    fn writer_in(&mut self, conversation: &Conversation) -> usize {
        let who = conversation.people[self.random.usize(..conversation.people.len())];
        if who == READER { conversation.people[0] } else { who }
    }

    /// Picks up to `count` different numbered members.
    fn sample(&mut self, count: usize) -> Vec<usize> {
        let numbered = self.members - NAMES.len();
        let first = self.random.usize(..numbered);
        (first..first + count.min(numbered)).map(|at| NAMES.len() + at % numbered).collect()
    }

    /// Picks a number below `bound`. Small ones are more likely.
    fn skewed(&mut self, bound: usize) -> usize {
        let largest = self.random.usize(..bound);
        self.random.usize(..=largest)
    }

    fn note(&mut self, fact: &str, value: impl ToString) {
        self.facts.insert(fact.to_owned(), value.to_string());
    }

    fn act(&mut self, who: usize, action: Action) -> Result<u64> {
        let id = self.accounts[who];
        self.append(Body::Act { account: AccountId(id), session: SessionId(id), action })
    }

    /// Appends a command and returns its index, which is the id of whatever it creates.
    fn append(&mut self, body: Body) -> Result<u64> {
        self.clock_us += self.interval_us;
        let index = self.log.index + 1;
        let command = Command::new(RequestId::new(self.clock_us / 1_000, index.into()), body);
        assert!(command.level() <= LEVEL, "older releases must be able to read the log");
        let outcome = self.state.apply(index, self.clock_us, &command).outcome;
        outcome.map_err(|rejection| anyhow!("{} was rejected: {rejection}", command.kind()))?;
        self.log.command(self.clock_us, &command)?;
        Ok(index)
    }
}

fn name(who: usize) -> String {
    NAMES.get(who).map_or_else(|| format!("person{}", who - NAMES.len()), |name| (*name).to_owned())
}
