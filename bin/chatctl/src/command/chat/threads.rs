//! The threads that the user follows. They are loaded when a reply needs them, and dropped when they may be outdated.

use std::collections::BTreeMap;

use chat::limits::FOLLOWS_MAX;

use crate::{Client, ClientError, Message, PAGE_ITEMS_MAX};

/// The read marker of each thread, by its conversation and the `seq` of its root.
#[derive(Debug, Default)]
pub(super) struct FollowedThreads(BTreeMap<(String, u64), u64>);

impl FollowedThreads {
    pub(super) async fn load(client: &Client) -> Result<Self, ClientError> {
        let (mut threads, mut after) = (Self::default(), None);
        loop {
            let page = client.threads(false, after.as_deref(), Some(PAGE_ITEMS_MAX)).await?;
            for thread in page.items {
                threads.set(&thread.conversation, thread.seq, Some(thread.read_upto));
            }
            after = page.next;
            if after.is_none() {
                return Ok(threads);
            }
        }
    }

    /// Sets a thread's marker, or with `None` removes the thread.
    pub(super) fn set(&mut self, label: &str, root: u64, marker: Option<u64>) {
        match marker {
            Some(marker) => self.0.insert((label.to_owned(), root), marker),
            None => self.0.remove(&(label.to_owned(), root)),
        };
    }

    /// The marker of a reply's thread, if the user follows it.
    pub(super) fn marker(&self, reply: &Message) -> Option<u64> {
        self.0.get(&(reply.conversation.clone(), reply.thread?)).copied()
    }

    /// Whether the node has unfollowed a thread to make room, which causes no event.
    pub(super) fn is_overfull(&self) -> bool {
        self.0.len() > FOLLOWS_MAX
    }
}

/// Whether a reply may have made the user follow its thread, which causes no event of its own.
pub(super) fn may_start_following(reply: &Message, me: &str, is_direct: bool) -> bool {
    let authors = [&reply.author].into_iter().chain(&reply.thread_author);
    let mut names = authors.chain(&reply.mentions).chain(&reply.thread_mentions);
    reply.thread.is_some() && (is_direct || names.any(|name| name == me))
}
