//! The final check of message history: on every node, every account must read exactly the messages that the ledger
//! recorded.

use std::collections::{BTreeMap, BTreeSet};

use chat::{AccountId, Command, ConversationId, MessageId, MessageMeta, RequestId};
use election::NodeId;
use replication::split_stamp;
use wal::IndexSet;

use super::{
    event_loop::World,
    invariants::{Checked, Violation, violated},
    node::{Failure, Process},
    shadow_log::Mark,
};

/// Page size of a history query.
const PAGE: usize = 200;

impl World {
    /// Checks every conversation as its members read it on this node. Each message must appear exactly once and
    /// without gaps, with its original or edited body. Deleted messages must have no body.
    pub(super) fn check_history(&self, id: NodeId) -> Result<(), Failure> {
        let process = self.nodes[&id].process.as_ref().expect("all nodes are up at the end");
        if let Some(importer) = &self.importer {
            importer.check(process)?;
        }
        let mut seen: BTreeMap<ConversationId, BTreeMap<u64, MessageId>> = BTreeMap::new();
        let mut requests = BTreeSet::new();
        for account in self.workload.accounts() {
            let mut cursor = 0;
            loop {
                let state = process.runtime.state();
                let page = state.backlog(account, cursor).page(&state, PAGE);
                let Some(last) = page.last() else {
                    break;
                };
                cursor = last.id.0;
                let bodies = commands_at(process, page.iter().filter_map(|at| at.body))?;
                for at in page {
                    self.check_body(process, account, &at, &bodies)?;
                    let MessageMeta { conversation, seq, id, .. } = at;
                    let before = seen.entry(conversation).or_default().insert(seq, id);
                    if before.is_some_and(|before| before != id) {
                        return invariant_failure(format!(
                            "two messages have seq {seq} of {conversation}"
                        ));
                    }
                }
            }
        }
        let mut expected: BTreeMap<ConversationId, BTreeMap<u64, MessageId>> = BTreeMap::new();
        let sends = commands_at(process, self.workload.ledger.sent().map(|sent| sent.2))?;
        for (conversation, seq, index, request) in self.workload.ledger.sent() {
            expected.entry(conversation).or_default().insert(seq, MessageId(index));
            if self.request_of(sends.get(&index), index)? != request || !requests.insert(index) {
                return invariant_failure(format!(
                    "node {id}: entry {index} does not belong to request {request}"
                ));
            }
        }
        for &(conversation, seq, message) in self.duties.iter().flat_map(|duties| &duties.sent) {
            expected.entry(conversation).or_default().insert(seq, message);
        }
        // A conversation without members is visible to no account.
        expected.retain(|conversation, _| seen.contains_key(conversation));
        seen.retain(|_, messages| !messages.is_empty());
        if seen != expected {
            return invariant_failure(format!(
                "node {id}: members read {seen:?}, but clients sent {expected:?}"
            ));
        }
        Ok(())
    }

    /// Returns the id of the request that sent the message at `index`. It is read from the node's disk, or from the
    /// ledger if the entry has been erased.
    pub(super) fn request_at(&self, process: &Process, index: u64) -> Result<RequestId, Failure> {
        self.request_of(command_at(process, index)?.as_ref(), index)
    }

    fn request_of(&self, command: Option<&Command>, index: u64) -> Result<RequestId, Failure> {
        if let Some(command) = command {
            return Ok(command.request());
        }
        let sent = self.workload.ledger.sender(MessageId(index));
        Ok(sent.ok_or_else(|| Violation(format!("the entry {index} is gone")))?)
    }

    /// Checks that every live entry is readable and unchanged.
    pub(super) fn check_live(&mut self, id: NodeId) -> Checked {
        let node = &self.nodes[&id];
        let Some(process) = &node.process else { return Ok(()) };
        if node.may_find_corruption(true) {
            return Ok(());
        }
        let archive = &process.runtime.store().archive;
        let found = match archive.entries(0, archive.upto(), usize::MAX) {
            Ok(found) => found,
            Err(error) => return self.disk_failed(id, &error),
        };
        let marks = self.checkers.marks(archive.upto())?;
        let mut found = found.iter().peekable();
        let live: IndexSet = chat::State::live(&process.runtime.state()).collect();
        for index in live.range(0, archive.upto()) {
            while found.next_if(|entry| entry.index < index).is_some() {}
            let slot = usize::try_from(index - 1).expect("an index fits in `usize`");
            let entry = found.next_if(|entry| entry.index == index && entry.is_intact());
            let mark = entry.map(|entry| Mark { term: entry.term, checksum: entry.checksum });
            if mark != Some(marks[slot]) {
                return violated(format!(
                    "live entries: node {id} has {mark:?} at {index}, {:?} was committed",
                    marks[slot]
                ));
            }
        }
        Ok(())
    }

    /// Checks that a message has a body unless it is deleted, and that no deleted message has one.
    fn check_body(
        &self,
        process: &Process,
        reader: AccountId,
        at: &MessageMeta,
        bodies: &BTreeMap<u64, Command>,
    ) -> Result<(), Failure> {
        let Some(index) = at.body else { return Ok(()) };
        if self.workload.ledger.is_deleted(at.id) {
            return invariant_failure(format!("{reader} reads the deleted message {at:?}"));
        }
        match process.runtime.state().view(reader, at, bodies.get(&index)) {
            Some(_) => Ok(()),
            None => invariant_failure(format!("{reader} finds no body for {at:?} at {index}")),
        }
    }
}

fn invariant_failure<T>(reason: String) -> Result<T, Failure> {
    Err(Violation(reason).into())
}

/// Reads the command at `index` from the log or the history files. Returns `None` if it has been erased.
pub(super) fn command_at(process: &Process, index: u64) -> Result<Option<Command>, Failure> {
    Ok(commands_at(process, [index].into_iter())?.remove(&index))
}

/// Like [`command_at`], but reads each history file only once.
fn commands_at(
    process: &Process,
    indexes: impl Iterator<Item = u64>,
) -> Result<BTreeMap<u64, Command>, Failure> {
    let indexes = Vec::from_iter(indexes.collect::<BTreeSet<_>>());
    let decode = |entry: &wal::Entry| {
        let (_, body) = split_stamp(&entry.payload)
            .ok_or_else(|| Violation(format!("entry {} is not a command", entry.index)))?;
        Ok((entry.index, Command::decode(&body).map_err(|error| Violation(error.to_string()))?))
    };
    process.runtime.store().pick(&indexes)?.iter().map(decode).collect()
}
