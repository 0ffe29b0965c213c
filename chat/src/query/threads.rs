//! Thread pagination.

use alloc::vec::Vec;
use core::{iter, ops::Range};

use crate::{
    command::Target,
    id::AccountId,
    limits,
    query::history::{History, Window},
    rejection::Rejection,
    state::State,
};

/// The range of the sorted `all` that `window` selects.
fn page_range(all: &[u64], window: Window, limit: usize) -> Range<usize> {
    let before = |end: usize| end.saturating_sub(limit)..end;
    let from = |start: usize| start..all.len().min(start + limit);
    match window {
        Window::Newest => before(all.len()),
        Window::Before(seq) => before(all.partition_point(|known| *known < seq)),
        Window::After(seq) => from(all.partition_point(|known| *known <= seq)),
        Window::Around(seq) => {
            let middle = all.partition_point(|known| *known < seq);
            from(middle.saturating_sub(limit / 2).min(all.len().saturating_sub(limit)))
        }
    }
}

impl State {
    /// A page of a thread: its root and all undeleted replies. `seq` may be any message of the thread.
    ///
    /// # Errors
    /// As [`State::history_with`], and [`Rejection::NoSuchMessage`].
    pub fn thread(
        &self,
        reader: AccountId,
        to: &Target,
        seq: u64,
        (window, limit): (Window, usize),
    ) -> Result<History, Rejection> {
        let limit = limits::page(limit)?;
        let id = self.resolve(reader, to)?.ok_or(Rejection::NoSuchMessage)?;
        let conversation = self.seen(reader, id)?;
        let threads = &conversation.annotations.threads;
        let first = threads.root_of(seq).unwrap_or(seq);
        if conversation.posts.get(first).is_none() {
            return Err(Rejection::NoSuchMessage);
        }
        let answers = threads.replies(first).map(|(seq, _)| seq);
        let all: Vec<u64> = iter::once(first).chain(answers).collect();
        let page = page_range(&all, window, limit);
        let shown = all.get(page.clone()).unwrap_or_default();
        Ok(History {
            items: shown.iter().filter_map(|seq| self.posted(reader, id, *seq)).collect(),
            first: shown.first().copied().unwrap_or_default(),
            last: shown.last().copied().unwrap_or_default(),
            more_before: page.start > 0,
            more_after: page.end < all.len(),
        })
    }
}
