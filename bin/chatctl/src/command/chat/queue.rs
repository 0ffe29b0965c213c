//! The submitted lines. They run one at a time and in order, so a line after `/go` goes to the new conversation.
//!
//! Invariant: a message keeps its request id and its recipient from the first attempt that may have taken effect.

use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

use uuid::Uuid;

use super::action::LineAction;
use crate::{ClientError, Target};

/// Maximum number of queued lines. A further one stays at the prompt.
pub(super) const QUEUED_MAX: usize = 1_000;
/// The prompt counts the lines once the first has waited this long.
pub(super) const SLOW: Duration = Duration::from_millis(500);

pub(super) struct QueuedLine {
    /// The line as it was typed.
    pub(super) text: String,
    pub(super) action: LineAction,
    submitted: Instant,
    /// The request id and the conversation of an attempt that is running, or that may have taken effect.
    pub(super) attempt: Option<(Uuid, Option<Target>)>,
    /// Whether a finished attempt may have taken effect.
    pub(super) is_uncertain: bool,
    pub(super) has_failed: bool,
}

#[derive(Default)]
pub(super) struct LineQueue {
    pub(super) lines: VecDeque<QueuedLine>,
    is_running: bool,
}

impl LineQueue {
    pub(super) fn push(
        &mut self,
        text: String,
        action: LineAction,
        now: Instant,
    ) -> Result<(), ClientError> {
        if self.lines.len() == QUEUED_MAX {
            return Err(ClientError::usage(format!(
                "{QUEUED_MAX} lines are already waiting to be sent"
            )));
        }
        let (attempt, is_uncertain, has_failed) = (None, false, false);
        self.lines.push_back(QueuedLine {
            text,
            action,
            submitted: now,
            attempt,
            is_uncertain,
            has_failed,
        });
        Ok(())
    }

    /// Returns the first line for an attempt, unless one is running.
    pub(super) fn start(&mut self) -> Option<&mut QueuedLine> {
        let line = self.lines.front_mut().filter(|_| !self.is_running)?;
        self.is_running = true;
        Some(line)
    }

    pub(super) fn running(&self) -> Option<&QueuedLine> {
        self.lines.front().filter(|_| self.is_running)
    }

    /// Removes the line that was running.
    pub(super) fn finish(&mut self) -> Option<QueuedLine> {
        self.is_running = false;
        self.lines.pop_front()
    }

    /// Puts a line back after an attempt that failed with this error.
    pub(super) fn retry(&mut self, mut line: QueuedLine, error: &ClientError) {
        line.has_failed = true;
        line.is_uncertain |= !matches!(error, ClientError::Unavailable { .. });
        // An id that has had no effect is replaced, so that it cannot expire in a long outage.
        line.attempt = line.attempt.filter(|_| line.is_uncertain);
        self.lines.push_front(line);
    }

    pub(super) fn is_slow(&self, now: Instant) -> bool {
        self.lines.front().is_some_and(|line| now.duration_since(line.submitted) >= SLOW)
    }
}

/// Whether a later attempt with the same request id can succeed.
pub(super) fn is_temporary(error: &ClientError) -> bool {
    matches!(error.code(), "unavailable" | "outcome_unknown" | "too_fast" | "share_exceeded")
}
