//! Turns sorted messages into steps: assigns sequence numbers and rising times, and links replies to their roots.

use std::{collections::BTreeMap, io, mem, ops::ControlFlow};

use chat::{
    AccountId, ConversationId, FileId,
    import::{NewMessage, STEP_ACCOUNTS_MAX, Step},
};

use crate::{
    error::ImportError,
    model::{ConversationIndex, File, FileContent, Message, Root},
    plan::{Summary, intake::Messages, split},
};

/// A step whose attachments are not uploaded yet.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PendingStep {
    step: Step,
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
    pub fn complete(mut self, mut upload: impl FnMut(&File) -> Option<FileId>) -> Step {
        let Step::Message(message) = &mut self.step else { return self.step };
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
        self.step
    }

    /// The message, if this step adds one with a text or files.
    pub(super) fn readable_message(&self) -> Option<&NewMessage> {
        let Step::Message(message) = &self.step else { return None };
        (!message.text.is_empty() || !self.files.is_empty()).then_some(message)
    }
}

impl From<Step> for PendingStep {
    fn from(step: Step) -> Self {
        Self { step, files: Vec::new() }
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
    context: &Context,
    summary: &mut Summary,
    sink: &mut StepSink<'_>,
) -> Result<ControlFlow<()>, ImportError> {
    messages.roots.iter_mut().flat_map(BTreeMap::values_mut).for_each(|seq| *seq = 0);
    let mut sequencer = Sequencer {
        context,
        summary,
        ends: vec![End::default(); messages.roots.len()],
        roots: &mut messages.roots,
        steps: Vec::new(),
    };
    let mut merge = messages.sorted.merge().map_err(ImportError::Sort)?;
    let mut previous = None;
    while let Some((key, record)) = merge.next_record().map_err(ImportError::Sort)? {
        if previous.replace(key) == Some(key) {
            sequencer.summary.counts.skipped.add("duplicate_message", 1);
            continue;
        }
        let message = postcard::from_bytes(record).map_err(io::Error::other);
        sequencer.add(message.map_err(ImportError::Sort)?);
        if sequencer.steps.drain(..).try_for_each(&mut *sink).is_break() {
            return Ok(ControlFlow::Break(()));
        }
    }
    Ok(ControlFlow::Continue(()))
}

/// The last message of a conversation so far.
#[derive(Clone, Copy, Default)]
struct End {
    seq: u64,
    time_us: u64,
}

struct Sequencer<'a> {
    context: &'a Context,
    summary: &'a mut Summary,
    ends: Vec<End>,
    /// A root's `seq` is 0 until its step exists.
    roots: &'a mut [BTreeMap<u64, u64>],
    /// The steps of the current message.
    steps: Vec<PendingStep>,
}

impl Sequencer<'_> {
    fn add(&mut self, mut message: Message) {
        let at = message.conversation;
        if message.deleted && self.roots[at].get(&message.id) != Some(&0) {
            self.summary.counts.skipped.add("deleted_message", 1);
            return;
        }
        let reply_to = message.root.map(|root| self.root_seq(&message, root));
        let first_seq = self.ends[at].seq + 1;
        if let Some(seq) = self.roots[at].get_mut(&message.id).filter(|seq| **seq == 0) {
            *seq = first_seq;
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
            self.steps.push(PendingStep { step: Step::Message(new), files: part.files });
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

    /// Returns the `seq` of a reply's root. A missing root becomes a deleted message by the reply's author.
    fn root_seq(&mut self, reply: &Message, root: Root) -> u64 {
        let at = reply.conversation;
        if let Some(seq) = self.roots[at].get(&root.id).filter(|seq| **seq != 0) {
            return *seq;
        }
        let placeholder = self.next_message(at, reply.author, root.time_us);
        let seq = placeholder.seq;
        self.steps.push(Step::Message(placeholder).into());
        self.roots[at].insert(root.id, seq);
        self.summary.counts.threads += 1;
        self.summary.missing_roots += 1;
        seq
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
            match file.content {
                FileContent::Archive(_) => summary.archived_files.push(file.bytes.unwrap_or(0)),
                FileContent::Download(_) => summary.linked_files.push(file.bytes.unwrap_or(0)),
                FileContent::Missing => summary.counts.skipped.add("file_missing", 1),
            }
        }
    }
}
