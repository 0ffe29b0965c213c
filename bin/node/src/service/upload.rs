//! A file on its way into the log: taken as it comes, and never held whole.
//!
//! What always holds: what is told to have come is in the log, and can be read through every node. An upload that
//! ends early leaves the file as far as it came, and goes on from there through any node.

use std::time::Duration;

use chat::{
    Accepted, AccountId, Answer, Body, Bytes, Command, FileId, Piece, Place, Rejection,
    limits::PIECE_BYTES_MAX,
};
use futures_util::future::join_all;
use tokio::{sync::OwnedSemaphorePermit, time::Instant};

use super::{Call, Caller, Refusal, budget::Share, pace::PIECES_MAX, refusal::Kind};

/// A file that is coming.
#[derive(Debug)]
pub struct Upload {
    call: Call,
    caller: Caller,
    file: FileId,
    /// How long the file will be.
    bytes: u64,
    /// So much of it is in the log.
    received: u64,
    /// Where in the file what is held begins: at the beginning of a piece.
    from: u64,
    held: Vec<u8>,
    /// How long a step may take.
    patience: Duration,
    _places: (OwnedSemaphorePermit, Share<AccountId>),
}

impl Call {
    /// Goes on with a file of the caller, from where it ended.
    ///
    /// # Errors
    /// There is no such file, it does not end there, or too many files come at once.
    pub async fn upload(
        &self,
        caller: Caller,
        file: FileId,
        offset: Option<u64>,
    ) -> Result<Upload, Refusal> {
        let patience = self.deadline.saturating_duration_since(Instant::now());
        let (shared, busy) = (&self.service.shared, |why| Refusal::unavailable("busy", why));
        let share = shared.uploaders.take(caller.account);
        let share = share.ok_or_else(|| busy("too many files of yours come at once"))?;
        let place =
            shared.uploads.take().ok_or_else(|| busy("this node takes too many files now"))?;
        self.barrier().await?;
        let source = self.look(|state| state.file(caller.account, file))?;
        let (bytes, received) = (source.view.bytes, source.received);
        if offset.is_some_and(|offset| offset != received) {
            let refusal = Refusal::from(Rejection::FileGap);
            return Err(refusal.at(Some(format!("{received} bytes of it are here"))));
        }
        let full = PIECE_BYTES_MAX as u64;
        let from = received / full * full;
        // The last piece, if it is not full, is written anew with what follows it.
        let held = match source.pieces.last() {
            Some(last) if from < received => self.piece(file, *last).await?,
            Some(_) | None => Vec::new(),
        };
        let call = self.clone();
        Ok(Upload {
            call,
            caller,
            file,
            bytes,
            received,
            from,
            held,
            patience,
            _places: (place, share),
        })
    }
}

impl Upload {
    /// The size that the file will have.
    #[must_use]
    pub const fn size(&self) -> u64 {
        self.bytes
    }

    /// So much of the file has come.
    #[must_use]
    pub const fn received(&self) -> u64 {
        self.received
    }

    /// Takes the next bytes. They may be held for a while.
    ///
    /// # Errors
    /// They are more than the file was to have, or cannot be put into the log now.
    pub async fn take(&mut self, bytes: &[u8]) -> Result<(), Refusal> {
        let end = self.end() + bytes.len() as u64;
        if end > self.bytes {
            return Err(Refusal::new(
                Kind::TooLarge,
                "too_large",
                format!("the file was to have {} bytes, and more came", self.bytes),
                "begin it anew with its size",
            ));
        }
        self.held.extend_from_slice(bytes);
        while self.held.len() >= PIECES_MAX * PIECE_BYTES_MAX {
            self.step().await?;
        }
        Ok(())
    }

    /// Puts into the log what is held; tells how much of the file has come.
    ///
    /// # Errors
    /// That cannot be done now.
    pub async fn finish(mut self) -> Result<u64, Refusal> {
        while self.end() > self.received {
            self.step().await?;
        }
        Ok(self.received)
    }

    fn end(&self) -> u64 {
        self.from + self.held.len() as u64
    }

    /// Puts the next pieces into the log, as many as the pace allows. When one of them is lost on the way, those
    /// behind it are refused, and go again with the next step.
    async fn step(&mut self) -> Result<(), Refusal> {
        let mut steps = self.call.service.shared.pace.turn().await;
        let begun = Instant::now();
        let call = self.call.until(begun + self.patience);
        let mut line = Vec::with_capacity(steps.pieces);
        let offsets = (self.from..).step_by(PIECE_BYTES_MAX);
        for (offset, bytes) in offsets.zip(self.held.chunks(PIECE_BYTES_MAX)).take(steps.pieces) {
            let piece = piece_of(self.caller, self.file, Place::At(offset), bytes);
            line.push(call.submit(&Command::new(call.service.request_id()?, Body::Piece(piece))));
        }
        let results = join_all(line).await;
        steps.took(begun.elapsed());
        drop(steps);
        let before = self.received;
        let mut refused = None;
        for result in results {
            match result {
                Ok(Accepted { answer: Answer::PieceAdded { upto, .. }, .. }) => {
                    self.received = self.received.max(upto);
                }
                Ok(other) => return Err(super::call::wrong_answer(&other)),
                Err(refusal) => refused = refused.or(Some(refusal)),
            }
        }
        if self.received == before
            && let Some(refusal) = refused
        {
            return Err(refusal);
        }
        let in_log = usize::try_from(self.received.min(self.end()) - self.from).unwrap_or(0);
        let full = in_log / PIECE_BYTES_MAX * PIECE_BYTES_MAX;
        self.held.drain(..full);
        self.from += full as u64;
        Ok(())
    }
}

pub(super) fn piece_of(caller: Caller, file: FileId, place: Place, bytes: &[u8]) -> Piece {
    let Caller { account, session } = caller;
    Piece { account, session, file, place, bytes: Bytes(bytes.to_vec()) }
}
