//! Attachments: starting an upload, adding chunks, sending files with a message, and removing them.

use alloc::{string::String, vec::Vec};

use crate::{
    api_tokens::scope::{Credential, TokenScope},
    apply::{Caller, Entry, ExecResult},
    audit::AuditAction,
    files::{
        ChunkList, EARLY_FILES_MAX, FILE_SHARES, FILES_MAX, FILES_PER_MESSAGE_MAX, File,
        FileLimits, FileRetention, Preview, TICK_FILES_MAX, UPLOADS_MAX,
        command::{ChunkPosition, FileChunk, FileTick, NewFile, SetFileLimits},
    },
    id::{AccountId, ConversationId, FileId},
    limits::{self, CHUNK_BYTES_MAX, LEVEL_15},
    mentions::Recipients,
    messages::{Draft, Posting},
    outcome::{Accepted, Applied, CommandResponse},
    permissions::Permission,
    rejection::Rejection,
    state::State,
    undo::{Delayed, Subject},
};

impl State {
    pub(crate) fn cancel_upload(
        &mut self,
        entry: Entry,
        account: AccountId,
        id: FileId,
    ) -> ExecResult {
        let file = self.files.get(id).filter(|file| file.by == account);
        if file.ok_or(Rejection::NoSuchFile)?.attached_to.is_some() {
            return Err(Rejection::FileSent);
        }
        self.remove_file(entry, id);
        Ok((CommandResponse::SettingChanged, None))
    }

    pub(crate) fn begin_file(
        &mut self,
        entry: Entry,
        account: AccountId,
        file: &NewFile,
        metadata: &str,
    ) -> ExecResult {
        limits::file(file)?;
        self.check_file_limits(account, file.bytes)?;
        Ok((self.add_upload(entry, account, file, metadata), None))
    }

    /// Begins an upload whose limits have been checked.
    pub(crate) fn add_upload(
        &mut self,
        entry: Entry,
        account: AccountId,
        file: &NewFile,
        metadata: &str,
    ) -> CommandResponse {
        let id = FileId(entry.index);
        let file = File {
            by: account,
            name: file.name.clone(),
            kind: file.kind.clone(),
            bytes: file.bytes,
            size: file.size,
            begun_us: entry.time_us,
            preview: None,
            received: 0,
            chunks: ChunkList::default(),
            attached_to: None,
            metadata: metadata.into(),
        };
        let is_new = self.files.add(id, file);
        assert!(is_new, "entry indexes are unique");
        CommandResponse::FileBegun { file: id }
    }

    /// The limit of the number of files.
    pub(crate) const fn files_max(&self) -> usize {
        if self.level < LEVEL_15 { EARLY_FILES_MAX } else { FILES_MAX }
    }

    /// Checks a new file of this size against the team's and the account's limits.
    pub(super) fn check_file_limits(
        &self,
        account: AccountId,
        bytes: u64,
    ) -> Result<(), Rejection> {
        let limits = &self.files.limits;
        if bytes > limits.file_bytes {
            return Err(Rejection::FileTooLarge);
        }
        let images = self.pending_link_images().filter(|(_, file)| file.by == account).count();
        if self.files.uploads_of(account).count() >= UPLOADS_MAX + images {
            return Err(Rejection::TooManyUploads);
        }
        let (team, own) = (self.counted_files(None), self.counted_files(Some(account)));
        if team.files >= self.files_max() || team.bytes + bytes > limits.all_bytes {
            return Err(Rejection::FilesFull);
        }
        let is_over = own.bytes + bytes > limits.all_bytes / FILE_SHARES;
        if is_over && !self.is_importing(account) {
            return Err(Rejection::FileQuota);
        }
        Ok(())
    }

    pub(crate) fn add_chunk(&mut self, entry: Entry, chunk: &FileChunk) -> Applied {
        let caller = Caller { account: chunk.account, session: chunk.session };
        match self.credential(caller, entry.time_us) {
            Some(Credential::Login | Credential::Token(TokenScope::Write)) => {}
            Some(Credential::Token(_) | Credential::SlashCommand) => {
                return Applied::rejected(Rejection::TokenScope);
            }
            None if self.is_preview_chunk(chunk) => {}
            None => return Applied::rejected(Rejection::SessionEnded),
        }
        let added = match chunk.position {
            ChunkPosition::At(offset) => self.store_chunk(entry, chunk, offset),
            ChunkPosition::Preview(format) => {
                let index = entry.index;
                let bytes = u32::try_from(chunk.bytes.len()).unwrap_or(u32::MAX);
                self.store_preview(chunk, Preview { index, bytes, format })
            }
        };
        let outcome = added.map(|is_new| {
            let upto = self.files.get(chunk.file).map_or(0, |file| file.received);
            let response = CommandResponse::ChunkAdded { file: chunk.file, upto };
            Accepted { response, repeated: !is_new }
        });
        Applied { outcome, event: None }
    }

    /// Returns whether the chunk adds new bytes. A partial last chunk can be replaced by a longer one.
    fn store_chunk(
        &mut self,
        entry: Entry,
        chunk: &FileChunk,
        offset: u64,
    ) -> Result<bool, Rejection> {
        let file = self.files.get(chunk.file).filter(|file| file.by == chunk.account);
        let file = file.ok_or(Rejection::NoSuchFile)?;
        let full = CHUNK_BYTES_MAX as u64;
        let bytes = chunk.bytes.len() as u64;
        let end = offset.saturating_add(bytes);
        let is_valid = (1..=full).contains(&bytes) && offset.is_multiple_of(full);
        if !is_valid || end > file.bytes || offset > file.received {
            return Err(Rejection::FileGap);
        }
        if end <= file.received {
            return Ok(false);
        }
        let is_next = File::chunks_of(offset) == file.chunks.len();
        if is_next && offset != file.received {
            return Err(Rejection::FileGap);
        }
        let may_pack = self.level >= LEVEL_15;
        self.files.change(chunk.file, |file| {
            file.chunks.is_packed |= may_pack;
            if !is_next {
                file.chunks.pop();
            }
            file.chunks.push(entry.index);
            file.received = end;
            if file.is_complete() {
                file.chunks.shrink();
            }
        });
        if !is_next {
            self.erasure.record_deletion(entry.time_us);
        }
        Ok(true)
    }

    /// Only the first thumbnail is stored, so retries are harmless.
    fn store_preview(&mut self, chunk: &FileChunk, preview: Preview) -> Result<bool, Rejection> {
        let file = self.files.get(chunk.file).filter(|file| file.by == chunk.account);
        let file = file.ok_or(Rejection::NoSuchFile)?;
        if !(1..=CHUNK_BYTES_MAX).contains(&chunk.bytes.len()) {
            return Err(Rejection::FileInvalid);
        }
        if file.preview.is_some() {
            return Ok(false);
        }
        if file.attached_to.is_some() {
            return Err(Rejection::FileSent);
        }
        self.files.change(chunk.file, |file| file.preview = Some(preview));
        Ok(true)
    }

    /// Sends a message with attachments.
    pub(crate) fn post_files(
        &mut self,
        entry: Entry,
        account: AccountId,
        posting: &Posting,
        files: &[FileId],
        recipients: Recipients<'_>,
    ) -> ExecResult {
        let Posting { to, text, reply_to, after_request, .. } = posting;
        self.check_order(entry, account, *after_request)?;
        limits::caption(text)?;
        if !(1..=FILES_PER_MESSAGE_MAX).contains(&files.len()) {
            return Err(Rejection::TooManyFiles);
        }
        self.check_uploads(account, files)?;
        let sent = self.post(
            entry,
            account,
            to,
            Draft { text, reply_to: *reply_to, is_exempt: recipients.thread_only },
        )?;
        if let CommandResponse::Sent { conversation, seq, .. } = sent.0 {
            self.attach_files((conversation, seq), files);
        }
        Ok(self.record_mentions(account, sent, recipients))
    }

    /// Checks that each file is a different, complete upload of the account.
    pub(crate) fn check_uploads(
        &self,
        account: AccountId,
        files: &[FileId],
    ) -> Result<(), Rejection> {
        for (at, id) in files.iter().enumerate() {
            let file = self.files.get(*id).filter(|file| file.by == account);
            let file = file.ok_or(Rejection::NoSuchFile)?;
            // No quota was checked for a preview's image, so it must not become an attachment.
            let is_taken =
                file.attached_to.is_some() || self.pending_link_images().any(|it| it.0 == *id);
            if is_taken || files.iter().take(at).any(|other| other == id) {
                return Err(Rejection::FileSent);
            }
            if !file.is_complete() {
                return Err(Rejection::FileIncomplete);
            }
        }
        Ok(())
    }

    pub(crate) fn attach_files(&mut self, (id, seq): (ConversationId, u64), files: &[FileId]) {
        for (at, file) in (0..).zip(files) {
            self.conversation_known_mut(id).annotations.files.insert((seq, at), *file);
            self.files.change(*file, |file| {
                file.attached_to = Some((id, seq));
                file.metadata = String::new();
            });
        }
    }

    pub(crate) fn set_file_limits(
        &mut self,
        entry: Entry,
        by: AccountId,
        change: &SetFileLimits,
    ) -> ExecResult {
        self.check_permission(by, Permission::SetFileLimits)?;
        limits::file_limits(change, self.level)?;
        let limits = &mut self.files.limits;
        limits.file_bytes = change.file_bytes.unwrap_or(limits.file_bytes);
        limits.all_bytes = change.all_bytes.unwrap_or(limits.all_bytes);
        let before = limits.keep;
        let limits = FileLimits { keep: change.keep.unwrap_or(before), ..*limits };
        match change.keep {
            Some(FileRetention::For { within_us }) => {
                let shortens =
                    !matches!(before, FileRetention::For { within_us: old } if old <= within_us);
                self.perform_or_delay(entry, by, Delayed::FileRetention { within_us }, shortens);
            }
            Some(FileRetention::AsMessages) => {
                self.undo.withdraw(Subject::FileRetention);
                self.files.limits.keep = FileRetention::AsMessages;
            }
            None => {}
        }
        self.evict_link_images();
        self.audit(entry, by, AuditAction::FileLimitsSet { limits });
        Ok((CommandResponse::SettingChanged, None))
    }

    /// Removes expired files. Their messages stay.
    pub(crate) fn file_tick(&mut self, entry: Entry, tick: FileTick) -> Applied {
        let old: Vec<FileId> = self
            .files
            .old(
                |period_us| self.aged_upto_us(period_us, self.expiry_time(entry)),
                self.has_legal_hold(),
                tick.upto,
            )
            .take(TICK_FILES_MAX)
            .collect();
        for file in old {
            self.remove_file(entry, file);
        }
        Applied::fresh(Ok((CommandResponse::SettingChanged, None)))
    }

    /// Removes a file and schedules its erasure from the log.
    pub(crate) fn remove_file(&mut self, entry: Entry, file: FileId) {
        if self.files.remove(file) {
            self.erasure.record_deletion(entry.time_us);
        }
    }

    /// Removes the attachments of a message that is being deleted.
    pub(crate) fn remove_files_of(&mut self, entry: Entry, id: ConversationId, seq: u64) {
        self.forget_previews(id, seq..=seq, None);
        let files: Vec<FileId> = self.conversation_known(id).annotations.files_of(seq).collect();
        files.into_iter().for_each(|file| self.remove_file(entry, file));
    }
}
