//! Checkpoint sections for attachments.

use alloc::{boxed::Box, string::String, sync::Arc, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    checkpoint::section::{Items, Section, all, batched, conversations, item},
    files::{
        ChunkList, FILES_MAX, FILES_PER_MESSAGE_MAX, File, FileLimits, Preview,
        command::{NewFile, SetFileLimits},
    },
    id::{AccountId, ConversationId, FileId},
    limits::{self, CHUNK_BYTES_MAX},
};

pub(crate) const LIMITS: Section = Section {
    tag: 20,
    name: "file_limits",
    items: |state| {
        let limits = state.files.limits;
        all((limits != FileLimits::default()).then_some(limits).into_iter())
    },
    load: |state, bytes| {
        state.files.limits = item(bytes)?;
        // Sums of file sizes must not overflow.
        (state.files.limits.file_bytes <= limits::FILE_BYTES_MAX).then_some(())
    },
    check: |state, policy| {
        let FileLimits { all_bytes, keep, .. } = state.files.limits;
        let change =
            SetFileLimits { file_bytes: None, all_bytes: Some(all_bytes), keep: Some(keep) };
        let mut require = policy.about(());
        require("invalid_limits", limits::file_limits(&change, limits::NEWEST_LEVEL).is_ok());
    },
};

/// A file, without its chunks and its message.
#[derive(Debug, Deserialize, Serialize)]
struct FilePart {
    id: FileId,
    by: AccountId,
    about: NewFile,
    begun_us: u64,
    preview: Option<Preview>,
}

pub(crate) const FILES: Section = Section {
    tag: 21,
    name: "files",
    items: |state| {
        all(state.files.iter().map(|(id, file)| FilePart {
            id,
            by: file.by,
            about: description(file),
            begun_us: file.begun_us,
            preview: file.preview,
        }))
    },
    load: |state, bytes| {
        let FilePart { id, by, about, begun_us, preview } = item(bytes)?;
        let is_preview =
            |preview: Preview| id.0 < preview.index && preview.index <= state.applied();
        let is_valid = id.0 <= state.applied()
            && about.bytes <= limits::FILE_BYTES_MAX
            && state.accounts.get(by).is_some()
            && preview.is_none_or(is_preview);
        is_valid.then_some(())?;
        let NewFile { name, kind, bytes, size } = about;
        let (received, chunks, attached_to, metadata) =
            (0, ChunkList::default(), None, String::new());
        let file = File {
            by,
            name,
            kind,
            bytes,
            size,
            begun_us,
            preview,
            received,
            chunks,
            attached_to,
            metadata,
        };
        state.files.load(id, file).then_some(())
    },
    check: |state, policy| {
        policy.limit(state.counted_files(None).files, FILES_MAX);
        for (id, file) in state.files.iter() {
            let is_chunk = |it: Preview| (1..=CHUNK_BYTES_MAX as u64).contains(&it.bytes.into());
            let mut require = policy.about(id);
            require("invalid_description", limits::file(&description(file)).is_ok());
            require("future_time", file.begun_us <= state.time_us());
            require("invalid_thumbnail", file.preview.is_none_or(is_chunk));
        }
    },
};

/// A file, the bytes received up to the end of this batch, and the batch's chunk indexes.
type ChunkBatch = (FileId, u64, Vec<u64>);
/// The same for a packed list: no indexes, and then the batch's tokens.
type PackedBatch = (FileId, u64, [u8; 1], Vec<u128>);

pub(crate) const CHUNKS: Section = Section {
    tag: 22,
    name: "file_chunks",
    items: |state| Box::new(state.files.iter().flat_map(|(id, file)| chunk_items(id, file))),
    load: |state, bytes| {
        let (id, received, indexes, tokens) = match item::<PackedBatch>(bytes) {
            Some((id, received, [0], tokens)) => (id, received, Vec::new(), tokens),
            Some(_) | None => {
                let (id, received, indexes) = item::<ChunkBatch>(bytes)?;
                (id, received, indexes, Vec::new())
            }
        };
        let file = state.files.get(id)?;
        let (mut chunks, before) = (file.chunks.clone(), file.chunks.len());
        chunks.is_packed = !tokens.is_empty();
        for index in indexes {
            (chunks.last().unwrap_or(0) < index).then(|| chunks.push(index))?;
        }
        tokens.into_iter().try_for_each(|token| chunks.push_token(token))?;
        let is_valid = chunks.len() > before
            && chunks.iter().next().is_some_and(|first| id.0 < first)
            && chunks.last().is_some_and(|last| last <= state.applied())
            && received <= file.bytes
            && File::chunks_of(file.received) == before
            && File::chunks_of(received) == chunks.len();
        is_valid.then_some(())?;
        chunks.shrink();
        state.files.change(id, |file| (file.chunks, file.received) = (chunks, received));
        Some(())
    },
    check: |_, _| {},
};

fn chunk_items(id: FileId, file: &File) -> Items<'_> {
    let received = |chunks: u64| (chunks * CHUNK_BYTES_MAX as u64).min(file.received);
    let mut chunks = 0;
    if file.chunks.is_packed {
        return all(batched(file.chunks.tokens()).map(move |part| -> PackedBatch {
            chunks += part.iter().copied().map(ChunkList::count_of).sum::<u64>();
            (id, received(chunks), [0], part)
        }));
    }
    all(batched(file.chunks.iter()).map(move |part| -> ChunkBatch {
        chunks += part.len() as u64;
        (id, received(chunks), part)
    }))
}

/// The attachments of each message, including expired ones.
pub(crate) const ATTACHED: Section = Section {
    tag: 23,
    name: "attachments",
    items: |state| {
        all(conversations(state).flat_map(|(id, conversation)| {
            let files = conversation.annotations.files.iter();
            batched(files.map(|((seq, at), file)| (*seq, *at, *file))).map(move |part| (id, part))
        }))
    },
    load: |state, bytes| {
        let (id, part) = item::<(ConversationId, Vec<(u64, u8, FileId)>)>(bytes)?;
        for (seq, at, file) in part {
            let annotations = &mut Arc::make_mut(state.conversations.get_mut(&id)?).annotations;
            (annotations.files_of(seq).count() == usize::from(at) && at < u8::MAX).then_some(())?;
            annotations.files.push((seq, at), file).ok()?;
            if let Some(known) = state.files.get(file) {
                known.attached_to.is_none().then_some(())?;
                state.files.change(file, |file| file.attached_to = Some((id, seq)));
            }
        }
        Some(())
    },
    check: |state, policy| {
        for (id, conversation) in conversations(state) {
            for (&(seq, at), &file) in conversation.annotations.files.iter() {
                let (post, known) = (conversation.posts.get(seq), state.files.get(file));
                let author = post.and_then(|post| state.accounts.author(post.author));
                let mut require = policy.about((id, file));
                require("too_many", usize::from(at) < FILES_PER_MESSAGE_MAX);
                require("missing_message", conversation.posts.have_texts([seq].into_iter()));
                require("newer_than_message", post.is_none_or(|it| file.0 < it.index));
                require("incomplete", known.is_none_or(File::is_complete));
                require("other_author", known.is_none_or(|it| Some(it.by) == author));
            }
        }
    },
};

/// The metadata of uploads, from feature level 7 on.
pub(crate) const UPLOAD_METADATA: Section = Section {
    tag: 32,
    name: "upload_metadata",
    items: |state| {
        let described = state.files.iter().filter(|(_, file)| !file.metadata.is_empty());
        all(described.map(|(id, file)| (id, &file.metadata)))
    },
    load: |state, bytes| {
        let (id, metadata) = item::<(FileId, String)>(bytes)?;
        state.files.get(id)?;
        state.files.change(id, |file| file.metadata = metadata);
        Some(())
    },
    check: |state, policy| {
        for (id, file) in state.files.iter().filter(|(_, it)| !it.metadata.is_empty()) {
            let mut require = policy.about(id);
            require("invalid_text", limits::upload_metadata(&file.metadata).is_ok());
            require("attached", file.attached_to.is_none());
        }
    },
};

fn description(file: &File) -> NewFile {
    NewFile { name: file.name.clone(), kind: file.kind.clone(), bytes: file.bytes, size: file.size }
}
