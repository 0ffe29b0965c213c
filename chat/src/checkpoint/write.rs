//! Writes a state as the parts of a checkpoint.

use crate::{
    accounts::Account,
    checkpoint::{
        AccountPart, ConversationPart, Head, KindPart, MemberPart, SessionPart,
        output::{Output, WriteResult},
        section::{Section, Sections},
    },
    conversations::{Conversation, Kind},
    id::{AccountId, ConversationId},
    state::{SECTIONS, State},
};

impl State {
    /// Writes the state to `sink`, in several buffers. Nodes that have applied the same entries write the same
    /// bytes.
    ///
    /// # Errors
    /// The first error from `sink`.
    pub fn write_checkpoint<E>(
        &self,
        sink: &mut impl FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        self.write_with(SECTIONS, sink)
    }

    /// [`write_checkpoint`](Self::write_checkpoint) with these sections known.
    pub(crate) fn write_with<E>(
        &self,
        known: &[Section],
        sink: &mut impl FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        // The sink's error is kept here, so that only this function is monomorphized per sink type.
        let mut failed = None;
        let mut sink = |buffer: &[u8]| sink(buffer).map_err(|error| failed = Some(error));
        let written = self.write_parts(known, Output::new(&mut sink));
        written.map_err(|()| failed.expect("only the sink fails"))
    }

    fn write_parts(&self, known: &[Section], mut output: Output<'_>) -> WriteResult {
        let sections = Sections::of(self, known);
        output.put(&sections.version())?;
        output.put(&Head {
            applied: self.applied(),
            time_us: self.time_us(),
            hash: self.hash(),
            owner_token: self.owner_token,
            registration: self.registration,
            erase_within_us: self.erasure.within_us,
            followed_by_none_us: self.erasure.followed_by_none_us,
            followed_by_one_us: self.erasure.followed_by_one_us,
            swept: self.swept,
            accounts: wide(self.accounts.names().len()),
            conversations: wide(self.conversations.len()),
        })?;
        for (id, account) in self.accounts.iter() {
            write_account(&mut output, id, account)?;
        }
        for (id, conversation) in self.conversations.iter() {
            write_conversation(&mut output, *id, conversation)?;
        }
        sections.write(&mut output)?;
        output.end()
    }
}

fn write_account(output: &mut Output<'_>, id: AccountId, account: &Account) -> WriteResult {
    output.put(&AccountPart {
        id,
        name: &account.name,
        role: account.role,
        password_hash: &account.password_hash,
        password_generation: account.password_generation,
        deleted: account.deleted,
        dropped: account.requests.dropped(),
        requests: wide(account.requests.len()),
        sessions: wide(account.sessions.len()),
        hidden: wide(account.hidden.len()),
    })?;
    account.requests.iter().try_for_each(|request| output.put(&request))?;
    for (&id, session) in account.sessions.iter() {
        let (tokens, access) = (&session.tokens, session.access());
        let opened_us = session.opened_us;
        output.put(&SessionPart {
            id,
            opened_us,
            tokens: wide(tokens.len()),
            access: wide(access.len()),
        })?;
        tokens.iter().try_for_each(|token| output.put(token))?;
        access.iter().try_for_each(|token| output.put(token))?;
    }
    account.hidden.keys().try_for_each(|key| output.put(key))
}

fn write_conversation(
    output: &mut Output<'_>,
    id: ConversationId,
    conversation: &Conversation,
) -> WriteResult {
    let kind = match &conversation.kind {
        Kind::Direct(low, high) => KindPart::Direct(*low, *high),
        Kind::Channel(channel) if channel.is_deleted => KindPart::DeletedChannel {
            name: &channel.name,
            topic: &channel.topic,
            created_us: channel.created_us,
        },
        Kind::Channel(channel) => KindPart::Channel {
            name: &channel.name,
            topic: &channel.topic,
            private: channel.private,
            created_us: channel.created_us,
        },
    };
    let members = wide(conversation.members.len());
    output.put(&ConversationPart { id, kind, members, messages: conversation.posts.last_seq() })?;
    for (&id, member) in conversation.members.iter() {
        output.put(&MemberPart { id, joined: member.joined, read_upto: member.read_upto })?;
    }
    conversation.posts.packed().try_for_each(|chunk| output.put_raw(chunk))
}

fn wide(count: usize) -> u64 {
    u64::try_from(count).unwrap_or(u64::MAX)
}
