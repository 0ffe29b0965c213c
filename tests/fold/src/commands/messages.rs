//! Messages, files and images.

use chat::{
    Bytes, ChunkPosition, FileAction, FileChunk, FileId, FileRetention, ImageAction, ImageFormat,
    MessageAction, NewFile, Posting, RequestId, SetFileLimits,
    import::UPLOAD_MARK,
    limits::{
        ALL_FILES_BYTES_MAX, CHUNK_BYTES_MAX, FILE_BYTES_DEFAULT, FILE_BYTES_MAX,
        FILE_NAME_BYTES_MAX, FILES_PER_MESSAGE_MAX, MENTIONS_MAX, TEXT_BYTES_MAX,
        UPLOAD_METADATA_BYTES_MAX,
    },
};

use crate::draw::Draw;

const CHUNK_BYTES: u64 = CHUNK_BYTES_MAX as u64;

recipes!(ACTIONS: MessageAction, |d|
    4 => React { message: d.message(), emoji: d.emoji(), added: !d.one_in(4) },
    8 => Post(d.posting()),
    1 => Unread { message: d.message() },
    2 => Pin { message: d.message(), pinned: !d.one_in(4) },
    2 => Save { message: d.message(), saved: !d.one_in(4) },
    4 => PostInThread { posting: Posting { reply_to: Some(d.message()), ..d.posting() }, files: d.files() },
    2 => Follow { message: d.message(), following: !d.one_in(4) },
    1 => MarkThread { message: d.message(), upto: d.about(d.seq()) },
    1 => UnreadInThread { message: d.message() },
    1 => MarkAll {},
    3 => PostAsAssistant(d.posting()),
    2 => SetClosed { to: d.target(), closed: !d.one_in(4) },
    4 => PostWithLayout { posting: d.posting(), thread_only: d.one_in(4), layout: d.layout() },
    3 => PostWithBlocks { posting: d.posting(), thread_only: d.one_in(4), layout: d.layout(), blocks: d.blocks() },
    3 => EditWithBlocks { message: d.message(), text: d.text(TEXT_BYTES_MAX), layout: d.layout(), blocks: d.blocks() },
    4 => EditWithLayout { message: d.message(), text: d.text(TEXT_BYTES_MAX), layout: d.layout() },
    2 => MarkAsOf { to: d.target(), upto: d.about(d.seq()), as_of: d.message().0 },
);

recipes!(FILES: FileAction, |d|
    6 => Begin(d.new_file()),
    1 => Drop { file: d.file() },
    6 => Post { posting: d.posting(), files: d.files() },
    1 => SetLimits(SetFileLimits {
        file_bytes: d.maybe(|d| d.about(FILE_BYTES_MAX)),
        all_bytes: d.maybe(|d| d.one_of([FILE_BYTES_MAX, ALL_FILES_BYTES_MAX, u64::MAX])),
        keep: d.maybe(|d| {
            let within_us = d.duration_us();
            d.one_of([FileRetention::AsMessages, FileRetention::For { within_us }])
        }),
    }),
    1 => SetMetadata { file: d.file(), metadata: d.text(UPLOAD_METADATA_BYTES_MAX) },
    2 => BeginWithMetadata {
        file: d.new_file(),
        metadata: if d.one_in(2) { UPLOAD_MARK.into() } else { d.text(UPLOAD_METADATA_BYTES_MAX) },
    },
);

recipes!(IMAGES: ImageAction, |d|
    2 => SetAvatar { file: (!d.one_in(6)).then(|| d.file()) },
    4 => SetEmoji { name: d.emoji_name(), file: d.file() },
    1 => RemoveEmoji { name: d.emoji_name() },
);

impl Draw<'_> {
    pub(super) fn posting(&mut self) -> Posting {
        Posting {
            to: self.target(),
            text: self.text(TEXT_BYTES_MAX),
            reply_to: self.maybe(Self::message),
            after_request: self.after_request(),
            mentions: self.list(MENTIONS_MAX, Self::mention),
            everyone: self.one_in(8),
        }
    }

    pub(super) fn after_request(&mut self) -> Option<RequestId> {
        self.one_in(24).then(|| RequestId::new(self.one_of([0, self.now_us / 1_000]), 0))
    }

    pub(super) fn files(&mut self) -> Vec<FileId> {
        let count = self.length(1, FILES_PER_MESSAGE_MAX);
        self.uploads().take(count).collect()
    }

    fn new_file(&mut self) -> NewFile {
        let bytes =
            if self.one_in(8) { self.one_of([CHUNK_BYTES + 1, FILE_BYTES_DEFAULT]) } else { 9 };
        NewFile {
            name: self.text(FILE_NAME_BYTES_MAX),
            kind: if self.one_in(8) { self.one_of(["text/plain", "text"]) } else { "image/png" }
                .into(),
            bytes: self.about(bytes),
            size: self.maybe(|d| (d.one_of([0, 1, 640, u32::MAX]), 480)),
        }
    }

    pub(super) fn chunk(&mut self) -> FileChunk {
        let (account, file) = (self.focus.actor, self.file());
        let source = self.state.file(account, file);
        let (received, total) = source.map_or((0, 1), |it| (it.received, it.view.bytes));
        let offset = received / CHUNK_BYTES * CHUNK_BYTES;
        let position = if self.one_in(8) {
            ChunkPosition::Preview(ImageFormat::Png)
        } else {
            ChunkPosition::At(self.about(offset))
        };
        let bytes = self.about((total - offset).min(CHUNK_BYTES)).min(CHUNK_BYTES + 1);
        let bytes = Bytes(vec![0; usize::try_from(bytes).unwrap_or_default()]);
        FileChunk { account, session: self.session(), file, position, bytes }
    }
}
