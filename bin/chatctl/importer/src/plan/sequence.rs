//! Turns sorted messages into steps: assigns sequence numbers and rising times, and links replies to their roots.

use std::{collections::BTreeMap, io, mem, ops::ControlFlow};

use chat::{
    AccountId, ConversationId, FileId,
    import::{Earlier, NewMessage, Origin, Progress, STEP_ACCOUNTS_MAX, SourcedStep, Step},
};

use crate::{
    error::ImportError,
    model::{ConversationIndex, File, FileContent, Message, Root, Skipped},
    names,
    plan::{Roster, Summary, intake::Messages, split},
};

/// A step whose attachments are not uploaded yet.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PendingStep {
    step: Step,
    origin: Origin,
    files: Vec<File>,
}

impl PendingStep {
    /// The attachments, if this step adds a message.
    #[must_use]
    pub fn files(&self) -> &[File] {
        &self.files
    }

    /// Completes the step. `upload` gives the upload of each of the [files](Self::files), in order. A file without one
    /// is named in the text instead.
    #[must_use]
    pub fn complete(mut self, mut upload: impl FnMut(&File) -> Option<FileId>) -> SourcedStep {
        let Step::Message(message) = &mut self.step else { return (self.step, self.origin) };
        for file in &self.files {
            if let Some(id) = upload(file) {
                message.files.push(id);
                continue;
            }
            if !message.text.is_empty() {
                message.text.push('\n');
            }
            message.text.push_str(&split::missing_file_line(file));
        }
        (self.step, self.origin)
    }

    /// The message, if this step adds one with a text or files.
    pub(super) fn readable_message(&self) -> Option<&NewMessage> {
        let Step::Message(message) = &self.step else { return None };
        (!message.text.is_empty() || !self.files.is_empty()).then_some(message)
    }
}

impl From<Step> for PendingStep {
    fn from(step: Step) -> Self {
        Self { step, origin: Origin::default(), files: Vec::new() }
    }
}

/// Receives steps until it breaks.
pub type StepSink<'a> = dyn FnMut(PendingStep) -> ControlFlow<()> + 'a;

/// The values that the steps need from the cluster. None of them changes the number of steps.
#[derive(Debug)]
pub(super) struct Context {
    /// By position in the directory.
    pub(super) accounts: Vec<AccountId>,
    /// By position in the directory. The value for a conversation that is left out is not used.
    pub(super) conversations: Vec<ConversationId>,
    /// Later times are lowered to this one. Log time passes it by at least a microsecond with every step.
    pub(super) latest_us: u64,
}

/// Passes the steps of all messages to `sink`, and counts them in `summary`.
pub(super) fn walk(
    messages: &mut Messages,
    (roster, earlier): (&Roster, &[Option<Earlier>]),
    context: &Context,
    summary: &mut Summary,
    sink: &mut StepSink<'_>,
) -> Result<ControlFlow<()>, ImportError> {
    messages.roots.iter_mut().flat_map(BTreeMap::values_mut).for_each(|root| *root = None);
    let mut sequencer = Sequencer {
        context,
        roster,
        summary,
        ends: earlier.iter().map(|it| End::after(it.as_ref())).collect(),
        roots: &mut messages.roots,
        steps: Vec::new(),
    };
    let mut merge = messages.sorted.merge().map_err(ImportError::Sort)?;
    let mut previous = None;
    while let Some((key, record)) = merge.next_record().map_err(ImportError::Sort)? {
        let message: Message = postcard::from_bytes(record)
            .map_err(|error| ImportError::Sort(io::Error::other(error)))?;
        if previous.replace(key) == Some(key) {
            sequencer.skip("duplicate_message", &message);
        } else {
            sequencer.add(message, key[0]);
        }
        if sequencer.steps.drain(..).try_for_each(&mut *sink).is_break() {
            return Ok(ControlFlow::Break(()));
        }
    }
    for (end, conversation) in sequencer.ends.iter().zip(&roster.conversations) {
        end.count(&conversation.place, &mut sequencer.summary.counts.skipped);
    }
    Ok(ControlFlow::Continue(()))
}

/// The message that a root has become.
#[derive(Clone, Copy, Debug)]
pub(super) enum Placed {
    /// One of this import, with this `seq`.
    Seq(u64),
    /// One of an earlier import, with this time.
    Earlier(u64),
}

/// The end of a conversation so far.
#[derive(Default)]
struct End {
    seq: u64,
    time_us: u64,
    /// The part that earlier imports have brought.
    earlier: Progress,
    is_deleted: bool,
    /// The time that an earlier import gave to the last message that is passed over.
    passed_us: u64,
    /// The messages that are passed over, and those of them that precede the first imported one.
    passed: u64,
    too_old: u64,
}

impl End {
    fn after(conversation: Option<&Earlier>) -> Self {
        let earlier = conversation.and_then(|it| it.progress).unwrap_or_default();
        let is_deleted = conversation.is_some_and(|it| it.name.is_empty());
        Self { seq: earlier.seq, time_us: earlier.last_us, earlier, is_deleted, ..Self::default() }
    }

    /// Whether a message of this time is not to be imported now.
    const fn is_past(&self, time_us: u64, latest_us: u64) -> bool {
        // A message from the future has been imported with another time.
        self.is_deleted
            || (self.earlier.messages > 0
                && (time_us <= self.earlier.watermark_us || time_us > latest_us))
    }

    fn count(&self, place: &str, skipped: &mut Skipped) {
        if self.is_deleted {
            return skipped.add_at("channel_deleted", self.passed, place);
        }
        let missed = self.too_old.max(self.passed.saturating_sub(self.earlier.messages));
        skipped.add_at("older_than_last_import", missed, place);
        skipped.add("already_imported", self.passed - missed);
    }
}

struct Sequencer<'a> {
    context: &'a Context,
    roster: &'a Roster,
    summary: &'a mut Summary,
    ends: Vec<End>,
    roots: &'a mut [BTreeMap<u64, Option<Placed>>],
    /// The steps of the current message.
    steps: Vec<PendingStep>,
}

impl Sequencer<'_> {
    fn skip(&mut self, reason: &str, message: &Message) {
        let place = self.roster.conversations[message.conversation].place_of(message.time_us);
        self.summary.counts.skipped.add_at(reason, 1, &place);
    }

    /// Passes over a message of an earlier import, and works out the time that it got there.
    fn pass(&mut self, message: Message) {
        let end = &mut self.ends[message.conversation];
        let time_us = message.time_us.max(end.passed_us.saturating_add(1));
        end.passed_us =
            time_us.saturating_add(split::parts(message.text, &message.files).len() as u64 - 1);
        end.passed += u64::from(!message.deleted);
        end.too_old += u64::from(!message.deleted && time_us < end.earlier.first_us);
        if let Some(root) = self.roots[message.conversation].get_mut(&message.id) {
            *root = Some(Placed::Earlier(time_us));
        }
    }

    /// Adds a message that is sorted at `sorted_us`.
    fn add(&mut self, mut message: Message, sorted_us: u64) {
        let at = message.conversation;
        if message.deleted && !matches!(self.roots[at].get(&message.id), Some(None)) {
            return self.skip("deleted_message", &message);
        }
        if self.ends[at].is_past(sorted_us, self.context.latest_us) {
            return self.pass(message);
        }
        let (mut origin, mut reply_to) = (Origin::default(), None);
        origin.label = mem::take(&mut message.sender);
        match message.root.map(|root| self.place_root(&message, root)) {
            Some(Placed::Seq(seq)) => reply_to = Some(seq),
            Some(Placed::Earlier(time_us)) => origin.root_us = Some(time_us),
            None => {}
        }
        let first_seq = self.ends[at].seq + 1;
        if let Some(root @ None) = self.roots[at].get_mut(&message.id) {
            *root = Some(Placed::Seq(first_seq));
            self.summary.counts.threads += 1;
        }
        let parts = split::parts(mem::take(&mut message.text), &message.files);
        if !message.deleted {
            self.count(&message, parts.len());
        }
        for part in parts {
            let new = NewMessage {
                text: part.text,
                cards: mem::take(&mut message.cards),
                reply_to,
                thread_only: message.thread_only,
                edited: message.edited,
                pinned: mem::take(&mut message.pinned),
                ..self.next_message(at, message.author, message.time_us)
            };
            self.steps.push(PendingStep {
                step: Step::Message(new),
                origin: origin.clone(),
                files: part.files,
            });
        }
        self.summary.counts.reactions += message.reaction_count();
        for reaction in &message.reactions {
            for users in reaction.users.chunks(STEP_ACCOUNTS_MAX) {
                let step = Step::Reactions {
                    conversation: self.context.conversations[at],
                    seq: first_seq,
                    emoji: reaction.emoji.clone(),
                    accounts: users.iter().map(|user| self.context.accounts[*user]).collect(),
                };
                self.steps.push(step.into());
            }
        }
    }

    /// Finds a reply's root. A missing root becomes a deleted message by the reply's author. One that is in an earlier
    /// conversation becomes a note, because a copy could revive a deleted message.
    fn place_root(&mut self, reply: &Message, root: Root) -> Placed {
        let at = reply.conversation;
        let Progress { first_us, since_us, watermark_us, .. } = self.ends[at].earlier;
        let is_earlier = (first_us.max(1)..=watermark_us).contains(&root.time_us);
        let known = self.roots[at].get(&root.id).copied().flatten();
        let text = match known.or_else(|| is_earlier.then_some(Placed::Earlier(root.time_us))) {
            Some(Placed::Earlier(time_us)) if time_us <= since_us || time_us < first_us => {
                format!("_Replies to a message of {}_", names::time(time_us))
            }
            Some(placed) => return placed,
            None => String::new(),
        };
        self.summary.counts.threads += 1;
        self.summary.missing_roots += u64::from(text.is_empty());
        let placeholder = NewMessage { text, ..self.next_message(at, reply.author, root.time_us) };
        let placed = Placed::Seq(placeholder.seq);
        self.steps.push(Step::Message(placeholder).into());
        self.roots[at].insert(root.id, Some(placed));
        placed
    }

    /// An empty message with the conversation's next `seq`, and the first possible time from `time_us` on.
    fn next_message(&mut self, at: ConversationIndex, author: usize, time_us: u64) -> NewMessage {
        let end = &mut self.ends[at];
        end.seq += 1;
        end.time_us = time_us.min(self.context.latest_us).max(end.time_us + 1);
        NewMessage {
            conversation: self.context.conversations[at],
            seq: end.seq,
            author: self.context.accounts[author],
            time_us: end.time_us,
            ..NewMessage::default()
        }
    }

    fn count(&mut self, message: &Message, parts: usize) {
        let summary = &mut *self.summary;
        summary.counts.messages += 1;
        summary.split += u64::from(parts > 1);
        summary.without_time += u64::from(message.time_us == 0);
        summary.in_future += u64::from(message.time_us > self.context.latest_us);
        for file in &message.files {
            let place = format!(
                "{} in {}",
                file.name,
                self.roster.conversations[message.conversation].place_of(message.time_us)
            );
            let bytes = file.bytes.unwrap_or(0);
            match file.content {
                FileContent::Archive(_) => summary.file_places.push((bytes, place, false)),
                FileContent::Download(_) => {
                    summary.linked_files.push(bytes);
                    summary.file_places.push((bytes, place, true));
                }
                FileContent::Missing => summary.counts.skipped.add_at("file_missing", 1, &place),
            }
        }
    }
}
