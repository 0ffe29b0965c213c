//! Messages with links, and the leader's steps for them.

use chat::{
    Action, Body, Bytes, ChunkPosition, FileAction, FileChunk, ImageFormat, MessageAction, Posting,
    SetFileLimits, Setting, SystemAction, TeamAction,
    limits::{ALL_FILES_BYTES_DEFAULT, LEVEL_16},
    link_previews::{
        LEADER_SESSION, LINE_BYTES_MAX, LINKS_MAX, LinkPreview, PreviewScope, PreviewStep,
        QueuedLinks,
    },
    permissions::Permission,
};

use crate::draw::Draw;

const URLS: [&str; 2] = ["https://a.test/", "https://b.test/"];

impl Draw<'_> {
    pub(super) fn own_links(&self) -> Option<QueuedLinks> {
        self.state.queued_links().find(|it| it.author == self.focus.actor)
    }

    pub(super) fn preview_result(&mut self) -> PreviewStep {
        let image = self.own_links().and_then(|it| it.image);
        if self.one_in(if image.is_some() { 8 } else { 2 }) {
            return PreviewStep::BeginImage(ImageFormat::Png, self.one_of([0, 1, 1, 1, 1, 2]));
        }
        PreviewStep::Fetched(self.list(LINKS_MAX, |d| LinkPreview {
            url: d.one_of(URLS).into(),
            title: d.text(LINE_BYTES_MAX),
            image: image.or_else(|| d.maybe(Draw::file)),
            ..LinkPreview::default()
        }))
    }

    /// Sometimes draws the next step towards a preview with an image.
    pub(super) fn link_step(&mut self) -> Option<Body> {
        let (state, account) = (self.state, self.focus.actor);
        (state.data_level() >= LEVEL_16 && self.favored & 4 == 4).then_some(())?;
        if let Some(queued) = self.own_links().filter(|_| !self.one_in(4)) {
            let is_empty = |file: &_| state.file(account, *file).is_ok_and(|it| it.received == 0);
            if let Some(file) = queued.image.filter(is_empty) {
                let (position, bytes) = (ChunkPosition::At(0), Bytes(vec![0]));
                return Some(Body::FileChunk(FileChunk {
                    account,
                    session: LEADER_SESSION,
                    file,
                    position,
                    bytes,
                }));
            }
            self.kinds.push("SystemAction::Preview");
            return Some(Body::System(SystemAction::Preview(queued.body, self.preview_result())));
        }
        let text = self.one_of(URLS).into();
        let action = if state.preview_scope() == PreviewScope::Off {
            state.check_permission(account, Permission::SetPush).ok()?;
            Action::Team(TeamAction::Set(Setting::LinkPreviews(PreviewScope::All)))
        } else if state.file_usage().link_images > 0 && self.one_in(4) {
            // The budget then holds no image, one, or all of them.
            let all_bytes = Some(self.one_of([9, 10, ALL_FILES_BYTES_DEFAULT]));
            Action::File(FileAction::SetLimits(SetFileLimits {
                file_bytes: None,
                all_bytes,
                keep: None,
            }))
        } else if self.one_in(4) {
            Action::Edit { message: self.message(), text }
        } else if self.one_in(4) {
            Action::Message(MessageAction::PostAsAssistant(Posting { text, ..self.posting() }))
        } else {
            Action::Send { to: self.target(), text, reply_to: None, after_request: None }
        };
        Some(Body::Act { account, session: self.live_session()?, action })
    }
}
