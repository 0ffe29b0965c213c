//! Simulated uploads: started, sent in two chunks of which the second overwrites the first, then attached or
//! abandoned.

use chat::{
    Action, Body, Bytes, ChunkPosition, FileAction, FileChunk, FileId, NewFile, Posting, RequestId,
    Target,
};

use super::{Dependency, Kind, LOBBY, Workload, write};
use crate::sim::erasure::tagged_body;

const FILE_BYTES: usize = 90;
/// Size of the first chunk.
const SHORT_BYTES: usize = 40;

/// A file id and the number of bytes uploaded so far.
pub(super) type Upload = (FileId, u64);

impl Workload {
    /// Draws the next step of a client's upload. The client forgets the upload until the response arrives.
    pub(super) fn draw_file(&mut self, client: usize, request: RequestId) -> Kind {
        let (account, session) =
            self.clients[client].session.expect("a client without a session registers first");
        let act = |act| Body::Act { account, session, action: Action::File(act) };
        let (body, dependency) = match self.clients[client].upload.take() {
            None => {
                let (name, kind) = ("notes.txt".into(), "text/plain".into());
                let about = NewFile { name, kind, bytes: FILE_BYTES as u64, size: None };
                (act(FileAction::Begin(about)), Dependency::Independent)
            }
            Some((file, received)) if received < FILE_BYTES as u64 => {
                self.texts += 1;
                let mut bytes = tagged_body(self.texts, "of a file").into_bytes();
                bytes.resize(if received == 0 { SHORT_BYTES } else { FILE_BYTES }, b'.');
                let (place, bytes) = (ChunkPosition::At(0), Bytes(bytes));
                (
                    Body::FileChunk(FileChunk { account, session, file, position: place, bytes }),
                    Dependency::Independent,
                )
            }
            Some((file, _)) if self.rng.chance(200) => {
                (act(FileAction::Drop { file }), Dependency::Independent)
            }
            Some((file, _)) => {
                self.lobby.send_begins(request);
                let send = self.send(client, Target::channel(LOBBY), request);
                let Action::Send { to, text, reply_to, after_request } = send else {
                    unreachable!("`send` returns a send action")
                };
                let (mentions, everyone) = (Vec::new(), false);
                let posting = Posting { to, text, reply_to, after_request, mentions, everyone };
                let post = FileAction::Post { posting, files: vec![file] };
                (act(post), Dependency::Send { to_lobby: true })
            }
        };
        write(request, body, dependency)
    }
}

/// Returns the coverage counter for a file command.
pub(in crate::sim) const fn done(body: &Body) -> Option<&'static str> {
    match body {
        Body::FileChunk(_) => Some("an upload chunk arrived"),
        Body::Act { action: Action::File(act), .. } => Some(match act {
            FileAction::Begin(_) | FileAction::BeginWithMetadata { .. } => "an upload was started",
            FileAction::Drop { .. } => "an upload was abandoned",
            FileAction::Post { .. } => "a message had an attachment",
            FileAction::SetLimits(_) => "the file limits changed",
            FileAction::SetMetadata { .. } => "an upload got metadata",
        }),
        Body::Act { .. }
        | Body::Register(_)
        | Body::Login(_)
        | Body::DeviceSignIn(_)
        | Body::VerifiedSignIn(_)
        | Body::Import(_)
        | Body::SourcedImport(..)
        | Body::Due(_)
        | Body::RepeatedDue(..)
        | Body::System(_)
        | Body::Reset(_)
        | Body::Tick(_)
        | Body::FileTick(_) => None,
    }
}
