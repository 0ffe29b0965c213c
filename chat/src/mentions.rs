//! Mentions: the accounts that a message notifies. The proposing node finds them in the body; the fold parses no text.

use alloc::{collections::BTreeSet, format, string::String, vec::Vec};
use core::ops::Bound;

use crate::{
    checkpoint::section::{Section, all, batched, conversation_mut, conversations, item},
    id::{AccountId, ConversationId},
    inbox::Membership,
    limits::{LEVEL_9, LEVEL_14, LEVEL_19, shrinkable},
    outcome::{CommandResponse, Event},
    packed_set::{PackedSet, narrow},
    persistent_map::Map,
    scheduled::Destination,
    seq_index::SeqIndex,
    state::State,
    user_groups::USER_GROUP_MEMBERS_MAX,
};

/// Individual mentions per message.
pub const MENTIONS_MAX: usize = 50;
/// From [`LEVEL_19`] on, a reply mentions only those participants who wrote the root or one of this many latest replies.
pub const PARTICIPANT_REPLIES_MAX: usize = shrinkable(1_000);

/// Listed among the mentions of a message whose only mention of everyone is `@here`. No account has this id.
pub const HERE: AccountId = AccountId(u64::MAX);
/// The pseudo-ordinal for a mention of everyone in the conversation.
pub(crate) const EVERYONE: u32 = u32::MAX;

/// The mentions of a conversation.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Mentions {
    /// Pairs of `seq` and account ordinal.
    by_message: PackedSet<2>,
    by_ordinal: SeqIndex,
    /// Pairs of `seq` and a user group or [`HERE`]. The people that they stood for are in `by_message`.
    groups: Map<(u64, AccountId), ()>,
}

impl Mentions {
    pub(crate) const fn new() -> Self {
        Self { by_message: PackedSet::new(), by_ordinal: SeqIndex::new(), groups: Map::new() }
    }

    /// Iterates over the mentions from `seq` on.
    pub(crate) fn from(&self, seq: u64) -> impl Iterator<Item = (u64, u32)> {
        self.by_message.from([seq, 0]).map(|[seq, ordinal]| (seq, narrow(ordinal)))
    }

    /// The ordinals that a message mentions.
    pub(crate) fn of(&self, seq: u64) -> impl Iterator<Item = u32> {
        self.from(seq).take_while(move |(of, _)| *of == seq).map(|(_, ordinal)| ordinal)
    }

    pub(crate) fn contains(&self, seq: u64, ordinal: u32) -> bool {
        self.by_message.contains([seq, ordinal.into()])
    }

    pub(crate) fn groups_of(&self, seq: u64) -> impl Iterator<Item = AccountId> {
        let from = self.groups.after(Bound::Included(&(seq, AccountId(0))));
        from.take_while(move |((of, _), ())| *of == seq).map(|((_, group), ())| *group)
    }

    /// Whether a message mentions the account by `@here` and in no other way.
    pub(crate) fn is_only_here(&self, seq: u64, ordinal: u32) -> bool {
        self.groups.contains_key(&(seq, HERE)) && !self.contains(seq, ordinal)
    }

    /// Selects those of the ascending `seqs` that mention the account by name.
    pub(crate) fn naming(
        &self,
        ordinal: u32,
        seqs: impl Iterator<Item = u64>,
    ) -> impl Iterator<Item = u64> {
        // A few steps of the iterator are cheaper than a lookup.
        const STEPS_MAX: usize = 32;
        let (mut next, mut later) = (0, None);
        seqs.filter(move |&seq| {
            if next < seq {
                let near = later.iter_mut().flatten().take(STEPS_MAX).find(|it: &u64| *it >= seq);
                let look_up = || later.insert(self.by_ordinal.after(ordinal, seq - 1)).next();
                next = near.or_else(look_up).unwrap_or(u64::MAX);
            }
            next == seq
        })
    }

    /// The last message before `seq` that mentions the account or everyone.
    pub(crate) fn last_before(&self, ordinal: u32, seq: u64) -> Option<u64> {
        self.by_ordinal.last_before(ordinal, seq).max(self.by_ordinal.last_before(EVERYONE, seq))
    }

    /// Returns whether the mention is new.
    pub(crate) fn add(&mut self, seq: u64, ordinal: u32) -> bool {
        self.by_ordinal.insert(ordinal, seq);
        self.by_message.insert([seq, ordinal.into()])
    }

    /// Builds the index after a checkpoint is read.
    pub(crate) fn index(&mut self) {
        self.by_ordinal = SeqIndex::of(self.from(0).map(|(seq, ordinal)| (ordinal, seq)));
    }

    pub(crate) fn forget(&mut self, seq: u64) {
        for group in self.groups_of(seq).collect::<Vec<_>>() {
            self.groups.remove(&(seq, group));
        }
        for ordinal in self.of(seq).collect::<Vec<_>>() {
            self.by_message.remove([seq, ordinal.into()]);
            self.by_ordinal.remove(ordinal, seq);
        }
    }
}

/// The people that a message notifies.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Recipients<'a> {
    /// A reply also notifies the participants of its thread.
    pub(crate) is_reply: bool,
    pub(crate) mentions: &'a [AccountId],
    pub(crate) everyone: bool,
    pub(crate) thread_only: bool,
}

impl Recipients<'_> {
    /// The recipients of the same reply if it is thread-only: it notifies only the people that it names.
    pub(crate) const fn in_thread_only(self) -> Self {
        Self { everyone: false, thread_only: true, ..self }
    }
}

impl State {
    /// Records the mentions of a message that was just sent. A reply is also added to its thread and, unless it is
    /// thread-only, mentions the thread's participants.
    pub(crate) fn record_mentions(
        &mut self,
        author: AccountId,
        sent: (CommandResponse, Option<Event>),
        Recipients { is_reply, mentions, everyone, thread_only }: Recipients<'_>,
    ) -> (CommandResponse, Option<Event>) {
        let CommandResponse::Sent { conversation: id, seq, .. } = sent.0 else { return sent };
        if !is_reply && mentions.is_empty() && !everyone {
            return sent;
        }
        let undeleted = |id: &AccountId| self.accounts.get(*id).filter(|account| !account.deleted);
        let is_recorded =
            |account: &&AccountId| self.level < LEVEL_14 || self.is_notified(**account, id);
        let named = mentions
            .iter()
            .filter(is_recorded)
            .filter_map(undeleted)
            .map(|account| account.ordinal);
        let mut people: Vec<u32> = named.take(MENTIONS_MAX).collect();
        let through_groups = self.record_groups((id, seq), mentions, everyone);
        let conversation = self.conversation_known(id);
        let parent = conversation.posts.get(seq).and_then(|post| post.parent);
        let root = parent.map(|seq| conversation.annotations.threads.root_of(seq).unwrap_or(seq));
        if let Some(root) = root {
            if self.level >= LEVEL_9 {
                self.follow_on_reply(
                    author,
                    (id, root),
                    seq,
                    &[&people[..], &through_groups].concat(),
                );
            }
            if !thread_only {
                self.add_participants(id, root, &mut people);
            }
        }
        people.extend(through_groups.into_iter().chain(everyone.then_some(EVERYONE)));
        let author = self.account_known(author).ordinal;
        let annotations = &mut self.conversation_known_mut(id).annotations;
        if let Some(root) = root {
            annotations.threads.put(seq, root, author);
            if thread_only {
                annotations.threads.thread_only.push(seq, author);
            }
        }
        for ordinal in people.into_iter().filter(|ordinal| *ordinal != author) {
            annotations.mentions.add(seq, ordinal);
        }
        sent
    }

    /// Records the groups among a message's mentions, and returns the ordinals of the members to notify.
    fn record_groups(
        &mut self,
        (id, seq): (ConversationId, u64),
        mentions: &[AccountId],
        everyone: bool,
    ) -> Vec<u32> {
        let is_here = everyone && self.level >= LEVEL_14 && mentions.contains(&HERE);
        let groups = mentions
            .iter()
            .take(MENTIONS_MAX)
            .filter_map(|it| Some((*it, self.user_groups.members(*it)?)));
        let (groups, members): (Vec<_>, Vec<_>) = groups.unzip();
        let notified = BTreeSet::from_iter(members.concat())
            .into_iter()
            .filter(|it| self.is_notified(*it, id));
        let ordinals = notified
            .take(USER_GROUP_MEMBERS_MAX)
            .map(|it| self.account_known(it).ordinal)
            .collect();
        for group in groups.into_iter().chain(is_here.then_some(HERE)) {
            self.conversation_known_mut(id).annotations.mentions.groups.insert((seq, group), ());
        }
        ordinals
    }

    /// Whether a mention does not count, because it is an `@here` in a conversation that the account has muted.
    pub(crate) fn is_muted_here(&self, account: AccountId, id: ConversationId, seq: u64) -> bool {
        self.conversation_known(id)
            .annotations
            .mentions
            .is_only_here(seq, self.account_known(account).ordinal)
            && self.is_muted(account, id)
    }

    fn is_muted(&self, account: AccountId, id: ConversationId) -> bool {
        self.preference(account, format!("notify:{id}")) == Some("none")
    }

    /// Adds the members who wrote in a thread to `people`, up to [`MENTIONS_MAX`].
    fn add_participants(&self, id: ConversationId, root: u64, people: &mut Vec<u32>) {
        let conversation = self.conversation_known(id);
        let root_post = conversation.posts.get(root).filter(|post| post.text.is_some());
        let threads = &conversation.annotations.threads;
        let too_old = (self.level >= LEVEL_19)
            .then(|| threads.replies_before(root, u64::MAX).nth(PARTICIPANT_REPLIES_MAX));
        let after = too_old.flatten().map_or(0, |(seq, _)| seq);
        let repliers = threads.replies_after(root, after).map(|(_, ordinal)| ordinal);
        for ordinal in root_post.into_iter().map(|post| post.author).chain(repliers) {
            if people.len() >= MENTIONS_MAX {
                break;
            }
            let is_member = |id| conversation.members.contains_key(&id);
            if !people.contains(&ordinal) && self.accounts.author(ordinal).is_some_and(is_member) {
                people.push(ordinal);
            }
        }
    }

    /// Counts the unread messages that mention `account`: all of them, and those that are not thread-only.
    pub(crate) fn mentions_in(&self, account: AccountId, membership: Membership<'_>) -> (u64, u64) {
        let Membership { id, conversation, member } = membership;
        let (reader, annotations) = (self.account_known(account), &conversation.annotations);
        let (Mentions { by_ordinal, groups, .. }, posts) =
            (&annotations.mentions, &conversation.posts);
        if annotations.mentions.last_before(reader.ordinal, u64::MAX) <= Some(member.read_upto) {
            return (0, 0);
        }
        let after = member.read_upto.max(self.activity_read_seq(account, conversation));
        let is_muted = self.is_muted(account, id);
        // Nobody is mentioned by name in their own message, so only these need their authors.
        let everyone = || by_ordinal.after(EVERYONE, after);
        let by_others = everyone().zip(posts.authors(everyone())).filter_map(|(seq, author)| {
            let is_muted_here = is_muted && groups.contains_key(&(seq, HERE));
            let is_named = annotations.mentions.contains(seq, reader.ordinal);
            (author != Some(Some(reader.ordinal)) && !is_muted_here && !is_named).then_some(seq)
        });
        let has_hidden = self.hidden_unread(account, membership).next().is_some();
        let is_readable = |seq: &u64| {
            !((has_hidden && reader.hidden.contains_key(&(id, *seq))) || posts.is_erased(*seq))
        };
        let mut total = 0;
        let all = by_ordinal.after(reader.ordinal, after).chain(by_others).filter(is_readable);
        let thread_only = annotations.threads.thread_only.count_among(all.inspect(|_| total += 1));
        (total, total - thread_only)
    }

    fn is_notified(&self, account: AccountId, id: ConversationId) -> bool {
        self.is_member(account, id) && self.is_active(account)
    }

    /// The usernames of the `mentioned` accounts and group members whom a message did not notify: they are not in the
    /// conversation, are suspended, or are beyond the limit.
    #[must_use]
    pub fn not_notified(
        &self,
        id: ConversationId,
        seq: u64,
        mentioned: &[AccountId],
    ) -> Vec<String> {
        let Some(conversation) = self.conversations.get(&id) else { return Vec::new() };
        let author = conversation.posts.get(seq).map(|post| post.author);
        self.names_among(mentioned, |account| {
            let ordinal = self.account_known(account).ordinal;
            Some(ordinal) != author
                && !(self.is_notified(account, id)
                    && conversation.annotations.mentions.contains(seq, ordinal))
        })
    }

    /// Like [`not_notified`](Self::not_notified), for a scheduled message if it were posted now.
    #[must_use]
    pub fn would_not_notify(
        &self,
        author: AccountId,
        to: Destination,
        mentioned: &[AccountId],
    ) -> Vec<String> {
        let conversation = self.conversation_of(author, Some(to));
        self.names_among(mentioned, |account| {
            let is_in = conversation
                .map_or_else(|| to == Destination::User(account), |id| self.is_member(account, id));
            account != author && !(is_in && self.is_active(account))
        })
    }

    /// The usernames of the selected accounts among the `mentioned` ones and their groups' members.
    fn names_among(
        &self,
        mentioned: &[AccountId],
        is_selected: impl Fn(AccountId) -> bool,
    ) -> Vec<String> {
        let mut seen = BTreeSet::new();
        let people = mentioned.iter().flat_map(|it| {
            self.user_groups.members(*it).unwrap_or_else(|| core::slice::from_ref(it))
        });
        let selected = people
            .copied()
            .filter(|it| seen.insert(*it) && self.is_undeleted(*it) && is_selected(*it));
        selected.filter_map(|account| self.name(account)).take(USER_GROUP_MEMBERS_MAX).collect()
    }
}

pub(crate) const MENTIONS: Section = Section {
    tag: 16,
    name: "mentions",
    items: |state| {
        all(conversations(state).flat_map(|(id, conversation)| {
            batched(conversation.annotations.mentions.from(0)).map(move |part| (id, part))
        }))
    },
    load: |state, bytes| {
        let (id, part) = item::<(ConversationId, Vec<(u64, u32)>)>(bytes)?;
        let is_known = |ordinal| ordinal == EVERYONE || state.accounts.has_ordinal(ordinal);
        part.iter().all(|(_, ordinal)| is_known(*ordinal)).then_some(())?;
        let mentions = &mut conversation_mut(state, id)?.annotations.mentions.by_message;
        part.into_iter().all(|(seq, ordinal)| mentions.insert([seq, ordinal.into()])).then_some(())
    },
    check: |state, policy| {
        for (id, conversation) in conversations(state) {
            let seqs = conversation.annotations.mentions.from(0).map(|(seq, _)| seq);
            policy.require(id, "missing_message", conversation.posts.have_texts(seqs));
        }
    },
};

pub(crate) const MENTIONED_GROUPS: Section = Section {
    tag: 67,
    name: "mentioned_groups",
    items: |state| {
        all(conversations(state)
            .flat_map(|(id, it)| it.annotations.mentions.groups.keys().map(move |key| (id, key))))
    },
    load: |state, bytes| {
        let (id, key) = item::<(ConversationId, (u64, AccountId))>(bytes)?;
        let conversation = conversation_mut(state, id)?;
        conversation.annotations.mentions.groups.push(key, ()).ok()
    },
    check: |state, policy| {
        for (id, conversation) in conversations(state) {
            let seqs = conversation.annotations.mentions.groups.keys().map(|(seq, _)| *seq);
            policy.require(id, "missing_message", conversation.posts.have_texts(seqs));
        }
    },
};
