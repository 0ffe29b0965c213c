//! Loads a state from a checkpoint.
//!
//! Each part is validated as it is read, and may refer only to earlier parts. The exception is hidden messages,
//! which are checked once all messages are loaded.

use alloc::vec::Vec;

use crate::{
    checkpoint::{
        AccountPart, CheckpointError, ConversationPart, Head, MemberPart, SessionPart, Version,
        authors::Authors,
        input::{BufferSource, Input, ReadError},
        section,
        section::Section,
    },
    conversations::Conversation,
    id::SessionId,
    messages::store::CHUNK_MESSAGES,
    sessions::Session,
    state::{SECTIONS, State},
};

impl State {
    /// Reads the output of [`write_checkpoint`](Self::write_checkpoint), in buffers of any size. The result equals
    /// the state that was written.
    ///
    /// # Errors
    /// If the source fails, or the bytes are not the canonical encoding of a state.
    pub fn read_checkpoint<B: AsRef<[u8]>, E>(
        buffers: impl IntoIterator<Item = Result<B, E>>,
    ) -> Result<Self, CheckpointError<E>> {
        Self::read_with(SECTIONS, buffers)
    }

    /// [`read_checkpoint`](Self::read_checkpoint) with these sections known.
    pub(crate) fn read_with<B: AsRef<[u8]>, E>(
        known: &[Section],
        buffers: impl IntoIterator<Item = Result<B, E>>,
    ) -> Result<Self, CheckpointError<E>> {
        let mut buffers = BufferSource::new(buffers.into_iter())?;
        Self::read_parts(known, Input::new(&mut buffers)).map_err(|error| buffers.explain(error))
    }

    fn read_parts(known: &[Section], mut input: Input<'_>) -> Result<Self, ReadError> {
        let version = input.part()?;
        let head = input.part::<Head>()?;
        let mut state = input.or_malformed(Self::begun(&head))?;
        input.enter("accounts");
        for _ in 0..head.accounts {
            read_account(&mut input, &mut state)?;
        }
        input.enter("conversations");
        let mut authors = Authors::of(&state);
        for _ in 0..head.conversations {
            read_conversation(&mut input, &mut state, &mut authors)?;
        }
        input.enter("hidden_messages");
        input.or_malformed(state.has_valid_hidden_messages().then_some(()))?;
        match version {
            Version::V1 => {}
            Version::V2 => section::read(&mut input, &mut state, known)?,
        }
        state.files.index_uploads();
        state.count_former_own();
        for id in state.conversations.keys().copied().collect::<Vec<_>>() {
            let Conversation { posts, annotations, .. } = state.conversation_known_mut(id);
            annotations.index(posts);
        }
        input.enter("end");
        input.end()?;
        Ok(state)
    }
}

fn read_account(input: &mut Input<'_>, state: &mut State) -> Result<(), ReadError> {
    let part = input.part::<AccountPart<'_>>()?;
    let (id, requests, sessions, hidden) = (part.id, part.requests, part.sessions, part.hidden);
    let account = state.account_of(&part);
    let mut account = input.or_malformed(account)?;
    for _ in 0..requests {
        let (request, outcome) = input.part()?;
        input.or_malformed(account.requests.push(request, outcome).then_some(()))?;
    }
    for _ in 0..sessions {
        let (session_id, session) = read_session(input)?;
        input.or_malformed(state.restore_session(id, &mut account, session_id, session))?;
    }
    for _ in 0..hidden {
        let key = input.part()?;
        input.or_malformed(account.hidden.push(key, ()).ok())?;
    }
    state.floor = state.floor.max(account.requests.dropped());
    state.accounts.insert(id, account);
    Ok(())
}

fn read_session(input: &mut Input<'_>) -> Result<(SessionId, Session), ReadError> {
    let part = input.part::<SessionPart>()?;
    let tokens = (0..part.tokens).map(|_| input.part()).collect::<Result<Vec<_>, _>>()?;
    let access = (0..part.access).map(|_| input.part()).collect::<Result<Vec<_>, _>>()?;
    Ok((part.id, Session::resumed(part.opened_us, tokens, access)))
}

fn read_conversation(
    input: &mut Input<'_>,
    state: &mut State,
    authors: &mut Authors,
) -> Result<(), ReadError> {
    let part = input.part::<ConversationPart<'_>>()?;
    let (id, members, messages) = (part.id, part.members, part.messages);
    let kind = state.kind_of(&part);
    let mut conversation = Conversation::new(input.or_malformed(kind)?);
    for _ in 0..members {
        let part = input.part::<MemberPart>()?;
        let (ordinal, member) = input.or_malformed(state.member_of(&part, messages))?;
        authors.join(part.id, ordinal, member);
    }
    while conversation.posts.last_seq() < messages {
        let next = CHUNK_MESSAGES.min(messages - conversation.posts.last_seq());
        let taken = conversation.posts.append(next, input.raw()?, |post| {
            if state.may_hold(post) { authors.count(post) } else { None }
        });
        input.or_malformed(taken)?;
    }
    input.or_malformed(state.add_conversation(id, conversation, authors))
}
