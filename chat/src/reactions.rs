//! Storage for reactions.

use alloc::{string::String, vec::Vec};
use core::ops::Bound;

use crate::{
    limits::{REACTION_KINDS_MAX, REACTIONS_MAX},
    persistent_map::Map,
    rejection::Rejection,
};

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
    pub(crate) const fn new() -> Self {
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
    pub(crate) fn add_reaction(
        &mut self,
        seq: u64,
        text: &str,
        who: u32,
    ) -> Result<bool, Rejection> {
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
    pub(crate) fn remove_reaction(&mut self, seq: u64, text: &str, who: u32) -> bool {
        let number = self.numbers.get(text).copied();
        number.is_some_and(|number| self.remove((seq, number, who)))
    }

    pub(crate) fn forget(&mut self, seq: u64) {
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
