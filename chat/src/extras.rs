//! Optional per-message data: reactions, mentions, threads, pins and attachments. It is stored separately, so that
//! plain messages cost nothing extra.
//!
//! Invariants:
//! - A deleted message leaves nothing here except its thread membership.

use alloc::{boxed::Box, string::String, vec::Vec};
use core::ops::{Bound, Deref, DerefMut};

use crate::{
    id::FileId,
    limits::{REACTION_KINDS_MAX, REACTIONS_MAX},
    map::Map,
    rejection::Rejection,
};

/// The optional data of a conversation's messages. Allocated on first write, because most conversations have none.
#[derive(Clone, Debug, Default)]
pub(crate) struct Extras(Option<Box<Kinds>>);

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Kinds {
    pub(crate) reactions: Reactions,
    pub(crate) mentions: Mentions,
    pub(crate) threads: Threads,
    /// The pinned messages by `seq`, at most [`PINS_MAX`](crate::limits::PINS_MAX).
    pub(crate) pins: Map<u64, ()>,
    /// Attachments by `seq` and position, at most [`FILES_PER_MESSAGE_MAX`](crate::limits::FILES_PER_MESSAGE_MAX)
    /// per message. May refer to expired files.
    pub(crate) files: Map<(u64, u8), FileId>,
}

static NONE: Kinds = Kinds {
    reactions: Reactions::new(),
    mentions: Mentions(Map::new()),
    threads: Threads { firsts: Map::new(), answers: Map::new() },
    pins: Map::new(),
    files: Map::new(),
};

impl Kinds {
    /// A message's attachments in order, including expired ones.
    pub(crate) fn files_of(&self, seq: u64) -> impl Iterator<Item = FileId> {
        let from = self.files.after(Bound::Included(&(seq, 0)));
        from.take_while(move |((of, _), _)| *of == seq).map(|(_, file)| *file)
    }
}

impl Extras {
    /// Removes the data of a deleted message.
    pub(crate) fn forget(&mut self, seq: u64) {
        if let Some(kinds) = &mut self.0 {
            kinds.reactions.forget(seq);
            kinds.mentions.forget(seq);
            kinds.threads.forget(seq);
            kinds.pins.remove(&seq);
            for at in (0..).take(kinds.files_of(seq).count()) {
                kinds.files.remove(&(seq, at));
            }
        }
    }
}

impl Deref for Extras {
    type Target = Kinds;

    fn deref(&self) -> &Kinds {
        self.0.as_deref().unwrap_or(&NONE)
    }
}

impl DerefMut for Extras {
    fn deref_mut(&mut self) -> &mut Kinds {
        self.0.get_or_insert_default()
    }
}

impl PartialEq for Extras {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl Eq for Extras {}

/// The pseudo-ordinal for a mention of everyone in the conversation.
pub(crate) const EVERYONE: u32 = u32::MAX;

/// The mentions of a conversation, as pairs of `seq` and account ordinal.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Mentions(Map<(u64, u32), ()>);

impl Mentions {
    /// Iterates over the mentions from `seq` on.
    pub(crate) fn from(&self, seq: u64) -> impl Iterator<Item = (u64, u32)> {
        self.0.after(Bound::Included(&(seq, 0))).map(|(mention, ())| *mention)
    }

    /// The ordinals that a message mentions.
    pub(crate) fn of(&self, seq: u64) -> impl Iterator<Item = u32> {
        self.from(seq).take_while(move |(of, _)| *of == seq).map(|(_, who)| who)
    }

    /// Returns whether the mention is new.
    pub(crate) fn add(&mut self, seq: u64, who: u32) -> bool {
        self.0.insert((seq, who), ()).is_none()
    }

    fn forget(&mut self, seq: u64) {
        for who in self.of(seq).collect::<Vec<_>>() {
            self.0.remove(&(seq, who));
        }
    }
}

/// The threads of a conversation. A thread holds a root message and its direct and indirect replies.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Threads {
    /// The thread root of each reply. Deleted replies stay, so that replies to them remain in the thread.
    firsts: Map<u64, u64>,
    /// The author ordinal of each undeleted reply, by root and `seq`.
    answers: Map<(u64, u64), u32>,
}

impl Threads {
    /// The root of a reply's thread.
    pub(crate) fn first_of(&self, seq: u64) -> Option<u64> {
        self.firsts.get(&seq).copied()
    }

    /// A thread's replies, with their author ordinals.
    pub(crate) fn answers(&self, first: u64) -> impl Iterator<Item = (u64, u32)> {
        let answers = self.answers.after(Bound::Included(&(first, 0)));
        let here = answers.take_while(move |((of, _), _)| *of == first);
        here.map(|((_, seq), who)| (*seq, *who))
    }

    /// Adds a reply, and returns the root of its thread.
    pub(crate) fn add(&mut self, seq: u64, answered: u64, author: u32) -> u64 {
        let first = self.first_of(answered).unwrap_or(answered);
        self.put(seq, first, Some(author));
        first
    }

    /// Adds a reply to the thread of `first`; `author` is `None` for a deleted reply. Returns whether it is new.
    pub(crate) fn put(&mut self, seq: u64, first: u64, author: Option<u32>) -> bool {
        if let Some(author) = author {
            self.answers.insert((first, seq), author);
        }
        self.firsts.insert(seq, first).is_none()
    }

    /// All replies, including deleted ones, with their thread roots.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (u64, u64)> {
        self.firsts.iter().map(|(seq, first)| (*seq, *first))
    }

    fn forget(&mut self, seq: u64) {
        if let Some(first) = self.first_of(seq) {
            self.answers.remove(&(first, seq));
        }
    }
}

/// The reactions of a conversation, by message, emoji and account. Emoji are interned.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Reactions {
    given: Map<Reaction, ()>,
    /// The emoji in use, by number.
    emoji: Map<u32, Emoji>,
    numbers: Map<String, u32>,
}

/// `seq` of the message, number of the emoji, ordinal of the account.
pub(crate) type Reaction = (u64, u32, u32);

#[derive(Clone, Debug, Eq, PartialEq)]
struct Emoji {
    text: String,
    /// Reference count.
    uses: u64,
}

impl Reactions {
    const fn new() -> Self {
        Self { given: Map::new(), emoji: Map::new(), numbers: Map::new() }
    }

    /// The reactions to a message as emoji and account ordinal, grouped by emoji.
    pub(crate) fn to(&self, seq: u64) -> impl Iterator<Item = (&str, u32)> {
        self.all_to(seq).filter_map(|(_, number, ordinal)| {
            Some((self.emoji.get(&number)?.text.as_str(), ordinal))
        })
    }

    fn all_to(&self, seq: u64) -> impl Iterator<Item = Reaction> {
        let first = (seq, 0, 0);
        let from = self.given.after(Bound::Included(&first)).map(|(reaction, ())| *reaction);
        from.take_while(move |(to, ..)| *to == seq)
    }

    /// Adds a reaction. Returns whether it is new.
    pub(crate) fn give(&mut self, seq: u64, text: &str, who: u32) -> Result<bool, Rejection> {
        let known = self.numbers.get(text).copied();
        let (mut all, mut kinds, mut last, mut is_kind_new) = (0, 0, None, true);
        for (_, number, ordinal) in self.all_to(seq) {
            if (Some(number), ordinal) == (known, who) {
                return Ok(false);
            }
            all += 1;
            kinds += usize::from(last != Some(number));
            is_kind_new &= Some(number) != known;
            last = Some(number);
        }
        if all >= REACTIONS_MAX || (is_kind_new && kinds >= REACTION_KINDS_MAX) {
            return Err(Rejection::TooManyReactions);
        }
        let number = known.unwrap_or_else(|| self.emoji.last().map_or(0, |(last, _)| last + 1));
        if known.is_none() {
            self.name(number, text.into());
        }
        self.put((seq, number, who));
        Ok(true)
    }

    /// Removes a reaction. Returns whether it existed.
    pub(crate) fn take_back(&mut self, seq: u64, text: &str, who: u32) -> bool {
        let number = self.numbers.get(text).copied();
        number.is_some_and(|number| self.remove((seq, number, who)))
    }

    fn forget(&mut self, seq: u64) {
        for reaction in self.all_to(seq).collect::<Vec<_>>() {
            self.remove(reaction);
        }
    }

    fn remove(&mut self, reaction: Reaction) -> bool {
        let is_there = self.given.remove(&reaction).is_some();
        if is_there && let Some(emoji) = self.emoji.get_mut(&reaction.1) {
            emoji.uses -= 1;
            if emoji.uses == 0
                && let Some(unused) = self.emoji.remove(&reaction.1)
            {
                self.numbers.remove(unused.text.as_str());
            }
        }
        is_there
    }

    /// All of them, in order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = Reaction> {
        self.given.keys().copied()
    }

    /// All emoji in use, by number.
    pub(crate) fn emoji(&self) -> impl Iterator<Item = (u32, &str)> {
        self.emoji.iter().map(|(number, emoji)| (*number, emoji.text.as_str()))
    }

    /// Interns an emoji under `number`. Returns false if either is already in use.
    pub(crate) fn name(&mut self, number: u32, text: String) -> bool {
        let is_new = !self.emoji.contains_key(&number) && !self.numbers.contains_key(text.as_str());
        if is_new {
            self.numbers.insert(text.clone(), number);
            self.emoji.insert(number, Emoji { text, uses: 0 });
        }
        is_new
    }

    /// Adds a reaction with an interned emoji. Returns false if the emoji is unknown or the reaction exists.
    pub(crate) fn put(&mut self, reaction: Reaction) -> bool {
        let Some(emoji) = self.emoji.get_mut(&reaction.1) else { return false };
        let is_new = self.given.insert(reaction, ()).is_none();
        emoji.uses += u64::from(is_new);
        is_new
    }
}
