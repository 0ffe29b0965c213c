//! Checkpoint sections for imports.

use alloc::vec::Vec;

use crate::{
    accounts::ACCOUNTS_MAX,
    checkpoint::section::{Section, all, batched, conversation_mut, conversations, item},
    id::{AccountId, ConversationId},
    import::{
        ArchiveDigest, FINISHED_IMPORTS_MAX, IMPORTED_CONVERSATIONS_MAX, Import, ImportId,
        ImportStatus, append,
    },
    limits,
    name::Name,
    persistent_map::Map,
};

pub(crate) const RUNNING: Section = Section {
    tag: 52,
    name: "running_import",
    items: |state| all(state.imports.running.iter().map(|import| import.status)),
    load: |state, bytes| {
        let status = item::<ImportStatus>(bytes)?;
        // The bounds keep the counters from overflowing.
        let is_valid = state.accounts.get(status.by).is_some()
            && status.next_step <= state.applied()
            && status.skipped_messages <= status.next_step
            && status.skipped_other <= u64::MAX / 2;
        is_valid.then_some(())?;
        state.imports.running =
            Some(Import { status, accounts: Map::new(), conversations: Map::new() });
        Some(())
    },
    check: |state, policy| {
        if let Some(Import { status, .. }) = &state.imports.running {
            let mut require = policy.about(status.id.0);
            require("future_index", status.id.0 <= state.applied());
            require("future_time", status.began_us <= state.time_us());
        }
    },
};

pub(crate) const ACCOUNTS: Section = Section {
    tag: 53,
    name: "import_accounts",
    items: |state| all(batched(state.imports.running.iter().flat_map(|it| it.accounts.values()))),
    load: |state, bytes| {
        for id in item::<Vec<AccountId>>(bytes)? {
            state.accounts.get(id)?;
            append(&mut state.imports.running.as_mut()?.accounts, id);
        }
        Some(())
    },
    check: |state, policy| {
        if let Some(import) = &state.imports.running {
            policy.limit(import.accounts.len(), ACCOUNTS_MAX);
        }
    },
};

/// The running import's conversations with their names, and whether each is still locked.
pub(crate) const CONVERSATIONS: Section = Section {
    tag: 54,
    name: "import_conversations",
    items: |state| {
        let ids = state.imports.running.iter().flat_map(|it| it.conversations.values());
        all(ids.map(|(id, name)| (id, name.as_ref().map(Name::as_str), state.is_locked(*id))))
    },
    load: |state, bytes| {
        let (id, name, is_locked) = item::<(ConversationId, Option<&str>, bool)>(bytes)?;
        name.is_none_or(limits::is_name).then_some(())?;
        if is_locked {
            conversation_mut(state, id)?.annotations.imported.is_locked = true;
        }
        let ids = &mut state.imports.running.as_mut()?.conversations;
        append(ids, (id, name.map(Name::new)));
        Some(())
    },
    check: |state, policy| {
        if let Some(import) = &state.imports.running {
            policy.limit(import.conversations.len(), IMPORTED_CONVERSATIONS_MAX);
        }
    },
};

/// The `seq` up to which each conversation's messages are imported.
pub(crate) const IMPORTED: Section = Section {
    tag: 55,
    name: "imported_messages",
    items: |state| {
        let all_upto = conversations(state).map(|(id, it)| (id, it.annotations.imported.upto));
        all(batched(all_upto.filter(|(_, upto)| *upto > 0)))
    },
    load: |state, bytes| {
        for (id, upto) in item::<Vec<(ConversationId, u64)>>(bytes)? {
            let conversation = conversation_mut(state, id)?;
            (upto <= conversation.posts.last_seq()).then_some(())?;
            conversation.annotations.imported.upto = upto;
        }
        Some(())
    },
    check: |_, _| {},
};

pub(crate) const FINISHED: Section = Section {
    tag: 56,
    name: "finished_imports",
    items: |state| all(state.imports.finished.iter()),
    load: |state, bytes| {
        let (id, digest) = item::<(ImportId, ArchiveDigest)>(bytes)?;
        state.imports.finished.push(id, digest).ok()
    },
    check: |state, policy| {
        policy.limit(state.imports.finished.len(), FINISHED_IMPORTS_MAX);
        for id in state.imports.finished.keys() {
            policy.require(id.0, "future_index", id.0 <= state.applied());
        }
    },
};
