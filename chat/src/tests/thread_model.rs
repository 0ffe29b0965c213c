//! Threads, follows, mentions and notifications in one channel, compared with a naive model that scans every message.

use std::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use proptest::prelude::*;

use crate::{
    Action, MessageAction, MessageId, Posting, ThreadFilter, Window,
    limits::{LEVEL_9, LEVEL_14, LEVEL_18, LEVEL_19, PAGE_MAX, REPLIERS_MAX},
    mentions::HERE,
    notifications::{Facts, reason},
    push::due::{IndexRange, NotifyLevel},
    tests::{
        access_kit::{assert_round_trip, leave, message_id, must},
        kit::{World, join, target},
        threads::{PEOPLE, ops_at, posting},
    },
};

type Person = &'static str;

/// One step of a history. A number selects an existing message.
#[derive(Clone, Debug)]
enum Step {
    Send { reply_to: Option<(u64, bool)>, named: Option<Person>, everyone: bool },
    Delete(u64),
    Follow(u64, bool),
    MarkThread(u64, u64),
    Unread(u64),
    Mark(u64),
    MarkAll,
    Leave,
}

#[derive(Debug)]
struct Message {
    id: MessageId,
    seq: u64,
    author: Person,
    root: Option<u64>,
    thread_only: bool,
    /// Includes thread participants.
    mentions: BTreeSet<Person>,
    everyone: bool,
    /// Everyone is mentioned by `@here`.
    here: bool,
    deleted: bool,
}

#[derive(Debug, Default)]
struct Model {
    messages: Vec<Message>,
    /// The read marker of each member.
    members: BTreeMap<Person, u64>,
    /// The read marker of each followed thread.
    follows: BTreeMap<(Person, u64), u64>,
    hidden: BTreeSet<(Person, u64)>,
}

fn step() -> impl Strategy<Value = Step> {
    // Low numbers are frequent, so that some threads are long.
    let message = || prop_oneof![0..2_u64, 0..200_u64];
    let reply_to = prop::option::weighted(0.8, (message(), prop::bool::weighted(0.7)));
    let named = prop::option::weighted(0.3, prop::sample::select(&PEOPLE[..]));
    prop_oneof![
        24 => (reply_to, named, prop::bool::weighted(0.2))
            .prop_map(|(reply_to, named, everyone)| Step::Send { reply_to, named, everyone }),
        10 => (0..200_u64).prop_map(Step::Delete),
        3 => (message(), any::<bool>()).prop_map(|(at, following)| Step::Follow(at, following)),
        2 => (message(), 0..90_u64).prop_map(|(at, upto)| Step::MarkThread(at, upto)),
        2 => (0..200_u64).prop_map(Step::Unread),
        2 => (0..90_u64).prop_map(Step::Mark),
        1 => Just(Step::MarkAll),
        1 => Just(Step::Leave),
    ]
}

impl Model {
    fn last_seq(&self) -> u64 {
        self.messages.last().map_or(0, |last| last.seq)
    }

    fn at(&self, seq: u64) -> &Message {
        self.messages.iter().find(|message| message.seq == seq).unwrap()
    }

    /// The id of the message that a step selects, and the root of its thread.
    fn select(&self, number: u64) -> (MessageId, u64) {
        let message = self.at(number % self.last_seq() + 1);
        (message.id, message.root.unwrap_or(message.seq))
    }

    fn replies(&self, root: u64) -> impl DoubleEndedIterator<Item = &Message> {
        self.messages.iter().filter(move |it| it.root == Some(root) && !it.deleted)
    }

    fn thread_end(&self, root: u64) -> u64 {
        self.replies(root).next_back().map_or(root, |last| last.seq)
    }

    /// Whether the message is by someone else, and `reader` can read it.
    fn concerns(&self, reader: Person, message: &Message) -> bool {
        message.author != reader
            && !message.deleted
            && !self.hidden.contains(&(reader, message.seq))
    }

    fn run(&mut self, world: &mut World, actor: Person, step: &Step) {
        if !self.members.contains_key(actor) {
            must(world, actor, join("ops"));
            self.members.insert(actor, self.last_seq());
        }
        let action = match *step {
            Step::Send { reply_to, named, everyone } => {
                return self.send(world, actor, reply_to, named, everyone);
            }
            Step::Delete(number) => {
                let message = self.select(number).0;
                let found = self.messages.iter_mut().find(|it| it.id == message).unwrap();
                found.deleted |= found.author == actor;
                self.hidden.insert((actor, found.seq));
                Action::Delete { message }
            }
            Step::Follow(number, following) => {
                let (message, root) = self.select(number);
                let end = self.thread_end(root);
                if !following {
                    self.follows.remove(&(actor, root));
                } else if self.at(end).deleted {
                    return;
                } else {
                    self.follows.entry((actor, root)).or_insert(end);
                }
                Action::Message(MessageAction::Follow { message, following })
            }
            Step::MarkThread(number, upto) => {
                let (message, root) = self.select(number);
                self.mark_thread(actor, root, upto);
                Action::Message(MessageAction::MarkThread { message, upto })
            }
            Step::Unread(number) => {
                let (message, root) = self.select(number);
                if world.state.level < LEVEL_18 || self.at(self.thread_end(root)).deleted {
                    return;
                }
                let before = (number % self.last_seq()).max(root);
                let marker = self.follows.entry((actor, root)).or_insert(before);
                *marker = before.min(*marker);
                Action::Message(MessageAction::UnreadInThread { message })
            }
            Step::Mark(upto) => {
                self.members.insert(actor, upto.min(self.last_seq()).max(self.members[actor]));
                Action::Mark { to: target("#ops"), upto }
            }
            Step::MarkAll => {
                self.members.insert(actor, self.last_seq());
                (1..=self.last_seq()).for_each(|root| self.mark_thread(actor, root, u64::MAX));
                Action::Message(MessageAction::MarkAll)
            }
            Step::Leave => {
                self.members.remove(actor);
                self.follows.retain(|(person, _), _| *person != actor);
                leave("ops")
            }
        };
        must(world, actor, action);
    }

    fn mark_thread(&mut self, reader: Person, root: u64, upto: u64) {
        let upto = upto.min(self.thread_end(root));
        self.follows.entry((reader, root)).and_modify(|marker| *marker = upto.max(*marker));
    }

    fn send(
        &mut self,
        world: &mut World,
        author: Person,
        reply_to: Option<(u64, bool)>,
        named: Option<Person>,
        everyone: bool,
    ) {
        let thread_only = reply_to.is_some_and(|(_, thread_only)| thread_only);
        let (parent, root) = reply_to.map(|(number, _)| self.select(number)).unzip();
        let mut posting = Posting { everyone, ..posting(world, parent, named.as_slice()) };
        let here = everyone && world.state.level >= LEVEL_14 && self.last_seq().is_multiple_of(2);
        posting.mentions.extend(here.then_some(HERE));
        let action = if thread_only {
            MessageAction::PostInThread { posting, files: Vec::new() }
        } else {
            MessageAction::Post(posting)
        };
        let id = message_id(world.act(author, Action::Message(action)).outcome);
        let named =
            named.filter(|it| world.state.level < LEVEL_14 || self.members.contains_key(it));
        let (seq, mut mentions) = (self.last_seq() + 1, BTreeSet::from_iter(named));
        if let Some(root) = root {
            let first = Some(self.at(root)).filter(|first| !first.deleted);
            let mut followers = mentions.clone();
            if self.messages.iter().all(|it| it.root != Some(root)) {
                followers
                    .extend(first.iter().flat_map(|it| it.mentions.iter().chain([&it.author])));
            }
            let participants = first.into_iter().chain(self.replies(root)).map(|it| it.author);
            mentions
                .extend(participants.filter(|it| !thread_only && self.members.contains_key(it)));
            let end = self.thread_end(root);
            for follower in followers.into_iter().filter(|it| self.members.contains_key(it)) {
                self.follows.entry((follower, root)).or_insert(end);
            }
            let marker = self.follows.entry((author, root)).or_insert(end);
            if world.state.level < LEVEL_19 || *marker >= end {
                *marker = seq;
            }
        }
        let everyone = everyone && !thread_only;
        self.messages.push(Message {
            id,
            seq,
            author,
            root,
            thread_only,
            mentions,
            everyone,
            here: here && everyone,
            deleted: false,
        });
    }

    fn check_summaries(&self, world: &World) {
        let (state, reader) = (&world.state, world.id(PEOPLE[0]));
        let id = state.resolve(reader, &target("#ops")).unwrap().unwrap();
        let at = |seq| state.message_at(reader, id, seq).unwrap();
        for message in &self.messages {
            let details = state.details(&at(message.seq));
            assert_eq!((details.thread, details.thread_only), (message.root, message.thread_only));
            let mut seen = BTreeSet::new();
            let authors = self.replies(message.seq).rev().map(|it| it.author);
            assert_eq!(
                details.repliers,
                Vec::from_iter(authors.filter(|it| seen.insert(*it)).take(REPLIERS_MAX))
            );
            assert_eq!(details.replies, self.replies(message.seq).map(|_| 1).sum());
            let last = self.replies(message.seq).next_back();
            assert_eq!(details.last_reply_us, last.map(|last| at(last.seq).time_us));
        }
    }

    fn check_pages(&self, world: &World, seq: u64, limit: usize) {
        let shown: Vec<u64> =
            self.messages.iter().filter(|it| !it.thread_only).map(|it| it.seq).collect();
        let (below, upto) =
            (shown.partition_point(|it| *it < seq), shown.partition_point(|it| *it <= seq));
        let newest = shown.len().saturating_sub(limit);
        let around = below.saturating_sub(limit / 2).min(newest);
        for (window, start, end) in [
            (Window::Newest, newest, shown.len()),
            (Window::Before(seq), below.saturating_sub(limit), below),
            (Window::After(seq), upto, upto + limit),
            (Window::Around(seq), around, around + limit),
        ] {
            let found =
                world.state.collapsed_history(world.id(PEOPLE[0]), &target("#ops"), window, limit);
            let ((page, last_seq), end) = (found.unwrap(), end.min(shown.len()));
            assert_eq!(
                Vec::from_iter(page.items.iter().map(|it| it.seq)),
                shown[start..end],
                "{window:?}"
            );
            assert_eq!(
                (page.more_before, page.more_after),
                (start > 0, end < shown.len()),
                "{window:?}"
            );
            assert_eq!(last_seq, self.last_seq());
        }
    }

    fn check_mentions(&self, world: &World, reader: Person, marker: u64) {
        let (state, account) = (&world.state, world.id(reader));
        let is_mention = |it: &Message| it.everyone || it.mentions.contains(reader);
        let visible = || self.messages.iter().filter(|it| self.concerns(reader, it));
        let count = |counts: &dyn Fn(&Message) -> bool| {
            visible().map(|it| u64::from(it.seq > marker && counts(it))).sum::<u64>()
        };
        let item = state.inbox(account, None, 1).unwrap().items.remove(0);
        assert_eq!((item.unread, item.mentions), (count(&|_| true), count(&is_mention)));
        assert_eq!(item.unread_collapsed, count(&|it| !it.thread_only));
        assert_eq!(item.mentions_collapsed, count(&|it| !it.thread_only && is_mention(it)));

        let expected = visible().rev().filter(|it| is_mention(it)).map(|it| {
            let follow = it
                .root
                .filter(|_| it.thread_only)
                .and_then(|root| self.follows.get(&(reader, root)));
            (it.id, it.seq > follow.copied().unwrap_or(marker))
        });
        let (mut listed, next) = state.mentions_of(account, None, 2).unwrap();
        listed.extend(
            next.into_iter().flat_map(|_| state.mentions_of(account, next, PAGE_MAX).unwrap().0),
        );
        assert!(listed.iter().map(|it| (it.message.id, it.unread)).eq(expected));
    }

    /// The facts of a message. The one at `also` has a keyword or, if it has `@here`, finds the reader online.
    fn facts(&self, reader: Person, message: &Message, level: NotifyLevel, also: u64) -> Facts {
        let follow = message.root.and_then(|root| self.follows.get(&(reader, root)));
        let marker =
            follow.filter(|_| message.thread_only).unwrap_or_else(|| &self.members[reader]);
        let is_named = message.author != reader && message.mentions.contains(reader);
        let is_here = message.here && !is_named;
        Facts {
            level,
            is_own: message.author == reader,
            is_deleted: message.deleted || self.hidden.contains(&(reader, message.seq)),
            is_read: message.seq <= *marker,
            is_thread_only: message.thread_only,
            is_following: follow.is_some(),
            is_mentioned: is_named || (message.everyone && !is_here),
            has_keyword: message.seq == also && !is_here,
            is_here_while_online: message.seq == also && is_here,
        }
    }

    /// Compares the indexed query with the rule, for spans that begin at `from` and end at every later message.
    fn check_notifications(&self, world: &World, reader: Person, from: u64, also: u64) {
        let (state, account) = (&world.state, world.id(reader));
        let id = state.resolve(account, &target("#ops")).unwrap().unwrap();
        let after = self.select(from).0.0 - 1;
        for level in [NotifyLevel::All, NotifyLevel::Mentions, NotifyLevel::None] {
            let mut expected = None;
            for message in self.messages.iter().filter(|it| it.id.0 > after) {
                let facts = self.facts(reader, message, level, also);
                expected = reason(facts).map(|_| message.id).or(expected);
                let span = state.span(id, IndexRange { after, upto: message.id.0 }).unwrap();
                let found = state.newest_to_notify(account, &span, level, Some(also));
                assert_eq!(found.map(|it| it.id), expected, "{reader}: {message:?} {facts:?}");

                let meta = state.message_at(account, id, message.seq).unwrap();
                let stored =
                    state.notify_facts(account, &meta, facts.has_keyword, message.seq == also);
                assert_eq!(
                    reason(Facts { level, ..stored.unwrap() }),
                    reason(facts),
                    "{message:?}"
                );
            }
        }
    }

    fn check_follows(&self, world: &World, reader: Person) {
        let mut expected = Vec::new();
        for (&(_, root), &marker) in self.follows.iter().filter(|(key, _)| key.0 == reader) {
            let unread =
                || self.replies(root).filter(|it| it.seq > marker && self.concerns(reader, it));
            let mentions =
                unread().map(|it| u64::from(it.thread_only && it.mentions.contains(reader)));
            let end = self.thread_end(root);
            if !self.at(end).deleted {
                expected.push([end, root, marker, unread().map(|_| 1).sum(), mentions.sum()]);
            }
        }
        expected.sort_unstable_by(|one, other| other.cmp(one));
        for unread_only in [false, true] {
            let page = |before, limit| {
                let filter = ThreadFilter { before, unread_only, limit };
                world.state.followed_threads(world.id(reader), filter).unwrap()
            };
            let (mut listed, next) = page(None, 2);
            listed.extend(next.into_iter().flat_map(|_| page(next, PAGE_MAX).0));
            let listed = listed.into_iter().map(|it| it.status);
            let listed =
                listed.map(|it| [it.last_seq, it.seq, it.read_upto, it.unread, it.mentions]);
            expected.retain(|[_, _, _, unread, _]| !unread_only || *unread > 0);
            assert_eq!(Vec::from_iter(listed), expected, "{reader}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 60, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn threads_agree_with_the_model(
        steps in prop::collection::vec((prop::sample::select(&PEOPLE[..]), step()), 1..250),
        pages in prop::collection::vec((0..150_u64, 1..9_usize), 6),
        level in prop::sample::select(&[LEVEL_9, LEVEL_18, LEVEL_19][..]),
    ) {
        let mut world = ops_at(level);
        let mut model = Model { members: PEOPLE.map(|person| (person, 0)).into(), ..Model::default() };
        model.send(&mut world, PEOPLE[0], None, None, false);
        for part in steps.chunks(50) {
            for (actor, step) in part {
                model.run(&mut world, actor, step);
            }
            model.check_summaries(&world);
            for (seq, limit) in &pages {
                model.check_pages(&world, *seq, *limit);
            }
            for (reader, marker) in &model.members {
                model.check_mentions(&world, reader, *marker);
                model.check_notifications(&world, reader, pages[0].0, pages[1].0 % model.last_seq() + 1);
            }
            for reader in PEOPLE {
                model.check_follows(&world, reader);
            }
            assert_round_trip(&world.state);
        }
    }
}
