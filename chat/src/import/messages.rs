//! Imported messages and their reactions.

use crate::{
    apply::Entry,
    bots::cards,
    conversations::{Conversation, Kind},
    files::FILES_PER_MESSAGE_MAX,
    id::{AccountId, ConversationId, FileId},
    import::{Effect, NewMessage},
    limits::{self, MENTIONS_MAX, PINS_MAX},
    mentions::EVERYONE,
    messages::store::Authorship,
    reactions,
    rejection::Rejection,
    state::State,
};

impl NewMessage {
    /// Whether it only holds the place of a message that was deleted at its source.
    pub(crate) const fn is_deleted(&self) -> bool {
        self.text.is_empty() && self.files.is_empty()
    }

    /// Whether the message can be the next one of the conversation at log time `time_us`.
    fn fits(&self, conversation: &Conversation, time_us: u64) -> bool {
        let posts = &conversation.posts;
        let previous_us = posts.get(posts.last_seq()).map_or(0, |post| post.time_us);
        let is_participant = match conversation.kind {
            Kind::Direct(one, other) => self.author == one || self.author == other,
            Kind::Channel(_) => true,
        };
        is_participant
            && self.seq == posts.last_seq() + 1
            && previous_us < self.time_us
            && self.time_us <= time_us
            && self.reply_to.map_or(!self.thread_only, |parent| (1..self.seq).contains(&parent))
    }
}

impl State {
    pub(super) fn import_message(
        &mut self,
        entry: Entry,
        by: AccountId,
        new: &NewMessage,
    ) -> Result<Effect, Rejection> {
        limits::caption(&new.text)?;
        if !cards::are_valid(&new.cards, &new.text) {
            return Err(Rejection::ImportStepInvalid);
        }
        if new.files.len() > FILES_PER_MESSAGE_MAX {
            return Err(Rejection::TooManyFiles);
        }
        self.check_uploads(by, &new.files)?;
        let author = self.accounts.get(new.author).ok_or(Rejection::NoSuchUser)?.ordinal;
        let Some(conversation) = self.locked_conversation(new.conversation)? else {
            new.files.iter().for_each(|file| self.remove_file(entry, *file));
            return Ok(Effect { skipped_messages: 1, ..Effect::default() });
        };
        if !new.fits(conversation, entry.time_us) {
            return Err(Rejection::ImportStepInvalid);
        }
        self.append_imported(Entry { time_us: new.time_us, ..entry }, author, new);
        let (id, seq) = (new.conversation, new.seq);
        if new.is_deleted() {
            let conversation = self.conversation_known_mut(id);
            if let Some(post) = conversation.posts.get(seq) {
                conversation.delete_own(new.author, post);
            }
            return Ok(Effect::default());
        }
        self.record_imported_mentions(author, new);
        new.files.iter().for_each(|file| self.transfer_file(*file, new.author));
        self.attach_files((id, seq), &new.files);
        let mut effect = Effect { has_body: true, ..Effect::default() };
        if new.pinned {
            // Messages arrive oldest first, so the newest pins stay.
            let pins = &mut self.conversation_known_mut(id).annotations.pins;
            pins.insert(seq, ());
            if pins.len() > PINS_MAX {
                pins.pop_first();
                effect.skipped_other = 1;
            }
        }
        Ok(effect)
    }

    /// Appends the message at the time of `entry`, and adds it to its thread.
    fn append_imported(&mut self, entry: Entry, author: u32, new: &NewMessage) {
        let (id, seq) = (new.conversation, new.seq);
        if self.is_member(new.author, id) {
            self.conversation_known_mut(id).post(entry, new.author, author, new.reply_to);
        } else {
            self.conversation_known_mut(id).posts.push(entry, author, new.reply_to);
            // A deleted account keeps no record of its messages.
            if self.is_undeleted(new.author) {
                let wrote = &mut self.account_known_mut(new.author).wrote;
                let before = wrote.get(&id).copied().unwrap_or(Authorship { first: seq, count: 0 });
                wrote.insert(id, Authorship { count: before.count + 1, ..before });
            }
        }
        let annotations = &mut self.conversation_known_mut(id).annotations;
        annotations.imported.upto = seq;
        if let Some(parent) = new.reply_to {
            annotations.threads.add(seq, parent, author);
            if new.thread_only {
                annotations.threads.thread_only.push(seq, author);
            }
        }
    }

    fn record_imported_mentions(&mut self, author: u32, new: &NewMessage) {
        for account in new.mentions.iter().take(MENTIONS_MAX) {
            let mentioned = self.accounts.get(*account).filter(|account| !account.deleted);
            if let Some(ordinal) = mentioned.map(|it| it.ordinal).filter(|it| *it != author) {
                self.conversation_known_mut(new.conversation)
                    .annotations
                    .mentions
                    .add(new.seq, ordinal);
            }
        }
        if new.everyone && !new.thread_only {
            let annotations = &mut self.conversation_known_mut(new.conversation).annotations;
            annotations.mentions.add(new.seq, EVERYONE);
        }
    }

    /// Counts an upload against another account, whatever that account's quota.
    fn transfer_file(&mut self, id: FileId, to: AccountId) {
        let Some(mut file) = self.files.get(id).cloned() else { return };
        self.files.remove(id);
        file.by = to;
        self.files.add(id, file);
    }

    pub(super) fn import_reactions(
        &mut self,
        (id, seq): (ConversationId, u64),
        emoji: &str,
        accounts: &[AccountId],
    ) -> Result<Effect, Rejection> {
        limits::reaction(emoji)?;
        self.check_step_accounts(accounts)?;
        let post = self.locked_conversation(id)?.map(|conversation| conversation.posts.get(seq));
        let post = post.map(|post| post.ok_or(Rejection::ImportStepInvalid)).transpose()?;
        if post.is_none_or(|post| post.text.is_none()) {
            return Ok(Effect { skipped_other: accounts.len() as u64, ..Effect::default() });
        }
        let (emoji, mut effect) = (reactions::canonical(emoji), Effect::default());
        for account in accounts {
            let (ordinal, level) = (self.account_known(*account).ordinal, self.level);
            let reactions = &mut self.conversation_known_mut(id).annotations.reactions;
            effect.skipped_other +=
                u64::from(reactions.add_reaction(seq, &emoji, ordinal, level).is_err());
        }
        Ok(effect)
    }
}
