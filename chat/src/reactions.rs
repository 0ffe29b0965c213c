//! Reactions to messages, with Unicode emoji or custom emoji.

use alloc::{collections::BTreeMap, string::String, vec::Vec};

use crate::{
    apply::{Entry, ExecResult},
    checkpoint::section::{Section, all, batched, conversation_mut, conversations, item},
    id::{AccountId, ConversationId, MessageId},
    limits::{self, LEVEL_6, LEVEL_8, LEVEL_14, shrinkable},
    outcome::{CommandResponse, Event},
    packed_set::{PackedSet, narrow},
    persistent_map::Map,
    rejection::Rejection,
    state::State,
};

/// Different emoji with which people react to one message.
pub const REACTION_KINDS_MAX: usize = 20;
/// An account with this many reactions on a message cannot add a new emoji to it: its share of
/// [`REACTION_KINDS_MAX`]. It can still join the reactions of others.
pub const REACTION_KINDS_PER_ACCOUNT_MAX: usize = 15;
/// Reactions to one message.
pub const REACTIONS_MAX: usize = shrinkable(1_000);

/// Selects the colour form of a character. Keyboards differ in whether they add it, as in ❤ and ❤️.
const VARIATION_SELECTOR: char = '\u{fe0f}';

/// Returns the text under which a reaction is stored from [`LEVEL_8`] on.
pub(crate) fn canonical(emoji: &str) -> String {
    let bare = emoji.replace(VARIATION_SELECTOR, "");
    // Keep a text that would not be a valid emoji without its selector.
    if limits::emoji(&bare).is_ok() { bare } else { emoji.into() }
}

/// The reactions of a conversation, by message, emoji and account. Emoji are interned.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Reactions {
    all: PackedSet<3>,
    /// The emoji in use, by number.
    emoji: Map<u32, Emoji>,
    numbers: Map<String, u32>,
    /// The numbers of a message's emoji in the order of their first use, unless they ascend.
    order: Map<u64, Vec<u32>>,
}

/// `seq` of the message, number of the emoji, ordinal of the account.
pub(crate) type Reaction = (u64, u32, u32);

fn to_row((seq, number, ordinal): Reaction) -> [u64; 3] {
    [seq, number.into(), ordinal.into()]
}

fn from_row([seq, number, ordinal]: [u64; 3]) -> Reaction {
    (seq, narrow(number), narrow(ordinal))
}

#[derive(Clone, Debug, Eq, PartialEq)]
struct Emoji {
    text: String,
    /// Reference count.
    uses: u64,
}

impl Reactions {
    pub(crate) const fn new() -> Self {
        Self { all: PackedSet::new(), emoji: Map::new(), numbers: Map::new(), order: Map::new() }
    }

    /// The reactions to a message as emoji and account ordinal, grouped by emoji in the order of first use.
    pub(crate) fn to(&self, seq: u64) -> impl Iterator<Item = (&str, u32)> {
        let mut all: Vec<_> = self.all_to(seq).collect();
        if let Some(order) = self.order.get(&seq) {
            all.sort_by_key(|(_, number, _)| order.iter().position(|it| it == number));
        }
        all.into_iter().filter_map(|(_, number, ordinal)| {
            Some((self.emoji.get(&number)?.text.as_str(), ordinal))
        })
    }

    fn all_to(&self, seq: u64) -> impl Iterator<Item = Reaction> {
        self.all.group_from([seq, 0, 0]).map(from_row)
    }

    /// The ordinals of the accounts that have reacted to a message, once for each reaction.
    pub(crate) fn reactors(&self, seq: u64) -> impl Iterator<Item = u32> {
        self.all_to(seq).map(|(.., ordinal)| ordinal)
    }

    /// The `seq` of the last message before `seq` that has a reaction.
    pub(crate) fn last_before(&self, seq: u64) -> Option<u64> {
        self.all.last_before([seq, 0, 0]).map(|[seq, ..]| seq)
    }

    /// The numbers of a message's emoji, ascending.
    fn kinds(&self, seq: u64) -> Vec<u32> {
        let mut kinds: Vec<_> = self.all_to(seq).map(|(_, number, _)| number).collect();
        kinds.dedup();
        kinds
    }

    fn set_order(&mut self, seq: u64, order: Vec<u32>) {
        if !order.is_sorted() {
            self.order.insert(seq, order);
        }
    }

    /// Adds a reaction. Returns whether it is new.
    pub(crate) fn add_reaction(
        &mut self,
        seq: u64,
        text: &str,
        reactor: u32,
        level: u16,
    ) -> Result<bool, Rejection> {
        let known = self.numbers.get(text).copied();
        let (mut all, mut kinds, mut last, mut is_kind_new) = (0, 0, None, true);
        for (_, number, ordinal) in self.all_to(seq) {
            if (Some(number), ordinal) == (known, reactor) {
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
        // A restored cluster has stored orders before it is back at this level.
        if is_kind_new && (level >= LEVEL_14 || self.order.contains_key(&seq)) {
            let mut order = self.order.remove(&seq).unwrap_or_else(|| self.kinds(seq));
            order.push(number);
            self.set_order(seq, order);
        }
        self.put((seq, number, reactor));
        Ok(true)
    }

    /// Removes a reaction. Returns whether it existed.
    pub(crate) fn remove_reaction(&mut self, seq: u64, text: &str, reactor: u32) -> bool {
        let number = self.numbers.get(text).copied();
        let existed = number.is_some_and(|number| self.remove((seq, number, reactor)));
        if existed && let Some(mut order) = self.order.remove(&seq) {
            let kinds = self.kinds(seq);
            order.retain(|number| kinds.contains(number));
            self.set_order(seq, order);
        }
        existed
    }

    fn is_canonical(&self) -> bool {
        self.emoji().all(|(_, text)| canonical(text) == text)
    }

    /// Moves every reaction to the canonical form of its emoji. Merging never exceeds a limit.
    fn merge(&mut self) {
        let texts = self.emoji().map(|(number, text)| (number, canonical(text)));
        let texts: BTreeMap<u32, String> = texts.collect();
        let old = core::mem::take(self);
        for (seq, number, reactor) in old.iter() {
            let Some(text) = texts.get(&number) else { continue };
            let number = self.numbers.get(text.as_str()).copied().unwrap_or(number);
            self.name(number, text.clone());
            self.put((seq, number, reactor));
        }
    }

    pub(crate) fn forget(&mut self, seq: u64) {
        self.order.remove(&seq);
        for reaction in self.all_to(seq).collect::<Vec<_>>() {
            self.remove(reaction);
        }
    }

    fn remove(&mut self, reaction: Reaction) -> bool {
        let existed = self.all.remove(to_row(reaction));
        if existed && let Some(emoji) = self.emoji.get_mut(&reaction.1) {
            emoji.uses -= 1;
            if emoji.uses == 0
                && let Some(unused) = self.emoji.remove(&reaction.1)
            {
                self.numbers.remove(unused.text.as_str());
            }
        }
        existed
    }

    /// All of them, in order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = Reaction> {
        self.all.iter().map(from_row)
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
        let is_new = self.all.insert(to_row(reaction));
        emoji.uses += u64::from(is_new);
        is_new
    }
}

/// A request to add or remove a reaction.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReactionChange<'a> {
    pub(crate) message: MessageId,
    pub(crate) emoji: &'a str,
    pub(crate) added: bool,
}

impl State {
    pub(crate) fn react(
        &mut self,
        entry: Entry,
        account: AccountId,
        ReactionChange { message, emoji, added }: ReactionChange<'_>,
    ) -> ExecResult {
        self.check_reaction(emoji, added)?;
        let stored = (self.level >= LEVEL_8).then(|| canonical(emoji));
        let emoji = stored.as_deref().unwrap_or(emoji);
        let (id, post) = self.find_writable(account, message)?;
        let (ordinal, level) = (self.account_known(account).ordinal, self.level);
        if added {
            self.check_reaction_quota(ordinal, id, post.seq, emoji)?;
        }
        let reactions = &mut self.conversation_known_mut(id).annotations.reactions;
        let is_changed = if added {
            reactions.add_reaction(post.seq, emoji, ordinal, level)?
        } else {
            reactions.remove_reaction(post.seq, emoji, ordinal)
        };
        let seq = post.seq;
        let event = Event::Reaction { index: entry.index, conversation: id, seq, account };
        let response = CommandResponse::Changed { conversation: id, seq, id: message };
        Ok((response, is_changed.then_some(event)))
    }

    /// Whether `account` currently has this reaction on the message at `seq`.
    #[must_use]
    pub fn has_reacted(
        &self,
        account: AccountId,
        id: ConversationId,
        seq: u64,
        emoji: &str,
    ) -> bool {
        let stored = (self.level >= LEVEL_8).then(|| canonical(emoji));
        let found = self.conversations.get(&id).zip(self.accounts.get(account));
        found.is_some_and(|(conversation, account)| {
            let Reactions { all, numbers, .. } = &conversation.annotations.reactions;
            let number = numbers.get(stored.as_deref().unwrap_or(emoji));
            number.is_some_and(|number| all.contains(to_row((seq, *number, account.ordinal))))
        })
    }

    /// The emoji on the message at `seq`, in the order of their first use.
    #[must_use]
    pub fn reaction_order(&self, id: ConversationId, seq: u64) -> Vec<&str> {
        let reactions =
            self.conversations.get(&id).into_iter().flat_map(|it| it.annotations.reactions.to(seq));
        let mut order: Vec<_> = reactions.map(|(emoji, _)| emoji).collect();
        order.dedup();
        order
    }

    /// Merges the stored reactions that differ only in variation selectors.
    pub(crate) fn merge_reactions(&mut self) {
        let affected =
            conversations(self).filter(|(_, it)| !it.annotations.reactions.is_canonical());
        for id in affected.map(|(id, _)| id).collect::<Vec<_>>() {
            self.conversation_known_mut(id).annotations.reactions.merge();
        }
    }

    /// Validates a reaction: a Unicode emoji or an existing custom emoji. A reaction can still be removed after its
    /// custom emoji was deleted.
    fn check_reaction(&self, emoji: &str, added: bool) -> Result<(), Rejection> {
        match limits::custom_emoji_name(emoji) {
            Some(name) if self.images.emoji(name).is_some() => Ok(()),
            Some(_) if self.level >= LEVEL_6 => {
                if added {
                    Err(Rejection::NoSuchEmoji)
                } else {
                    Ok(())
                }
            }
            Some(_) | None => limits::emoji(emoji),
        }
    }

    /// Checks that the account with this ordinal may react to a message with `emoji`.
    fn check_reaction_quota(
        &self,
        ordinal: u32,
        id: ConversationId,
        seq: u64,
        emoji: &str,
    ) -> Result<(), Rejection> {
        let reactions = || self.conversation_known(id).annotations.reactions.to(seq);
        let is_full = self.has_quotas()
            && reactions().all(|(known, _)| known != emoji)
            && reactions().filter(|(_, by)| *by == ordinal).count()
                >= REACTION_KINDS_PER_ACCOUNT_MAX;
        if is_full { Err(Rejection::ReactionQuota) } else { Ok(()) }
    }
}

/// The emoji in use. Precedes the reactions, which refer to them.
pub(crate) const EMOJI: Section = Section {
    tag: 14,
    name: "reaction_emoji",
    items: |state| {
        all(conversations(state).flat_map(|(id, conversation)| {
            conversation.annotations.reactions.emoji().map(move |(number, text)| (id, number, text))
        }))
    },
    load: |state, bytes| {
        let (id, number, text) = item::<(ConversationId, u32, String)>(bytes)?;
        conversation_mut(state, id)?.annotations.reactions.name(number, text).then_some(())
    },
    check: |state, policy| {
        for (id, conversation) in conversations(state) {
            for Emoji { text, uses } in conversation.annotations.reactions.emoji.values() {
                policy.require(id, "invalid_text", limits::reaction(text).is_ok());
                policy.require(id, "unused", *uses > 0);
            }
        }
    },
};

pub(crate) const REACTIONS: Section = Section {
    tag: 15,
    name: "reactions",
    items: |state| {
        all(conversations(state).flat_map(|(id, conversation)| {
            batched(conversation.annotations.reactions.iter()).map(move |part| (id, part))
        }))
    },
    load: |state, bytes| {
        let (id, part) = item::<(ConversationId, Vec<Reaction>)>(bytes)?;
        part.iter().all(|(.., ordinal)| state.accounts.has_ordinal(*ordinal)).then_some(())?;
        let reactions = &mut conversation_mut(state, id)?.annotations.reactions;
        part.into_iter().all(|reaction| reactions.put(reaction)).then_some(())
    },
    check: |state, policy| {
        for (id, conversation) in conversations(state) {
            let seqs = conversation.annotations.reactions.iter().map(|(seq, ..)| seq);
            policy.require(id, "missing_message", conversation.posts.have_texts(seqs));
        }
    },
};

pub(crate) const ORDER: Section = Section {
    tag: 63,
    name: "reaction_order",
    items: |state| {
        all(conversations(state).flat_map(|(id, conversation)| {
            conversation
                .annotations
                .reactions
                .order
                .iter()
                .map(move |(seq, order)| (id, seq, order))
        }))
    },
    load: |state, bytes| {
        let (id, seq, order) = item::<(ConversationId, u64, Vec<u32>)>(bytes)?;
        let reactions = &mut conversation_mut(state, id)?.annotations.reactions;
        reactions.order.push(seq, order).ok()
    },
    check: |state, policy| {
        for (id, conversation) in conversations(state) {
            let reactions = &conversation.annotations.reactions;
            for (&seq, order) in reactions.order.iter() {
                let mut sorted = order.clone();
                sorted.sort_unstable();
                let mut require = policy.about(id);
                require("invalid_order", sorted == reactions.kinds(seq) && sorted != *order);
            }
        }
    },
};
