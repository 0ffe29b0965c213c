//! Followed threads and their read markers.

use chat::{
    Action, FollowedThread, MessageAction, MessageId, MessageView, RequestId, ThreadFilter,
    ThreadStatus,
};

use crate::service::{Caller, RequestContext, ServiceError, context::page_size};

/// The options for listing followed threads.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct ListThreads {
    /// The cursor from the previous page.
    pub after: Option<MessageId>,
    /// The page size.
    pub limit: Option<usize>,
    /// Only threads with unread replies.
    pub unread_only: bool,
    /// Also load each thread's root and last reply.
    pub with_messages: bool,
}

/// A followed thread.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Thread {
    /// The counts and the read marker.
    pub status: ThreadStatus,
    /// The root and the last reply, if they were requested.
    pub messages: Option<(MessageView, Option<MessageView>)>,
}

impl RequestContext {
    /// Follows or unfollows the thread that a message is in or would start. Idempotent.
    ///
    /// # Errors
    /// There is no such message in the caller's conversations.
    pub async fn follow_thread(
        &self,
        caller: Caller,
        request: RequestId,
        message: MessageId,
        following: bool,
    ) -> Result<(), ServiceError> {
        let action = MessageAction::Follow { message, following };
        self.execute(caller, request, Action::Message(action)).await.map(drop)
    }

    /// Advances a thread's read marker to `upto`. Does nothing if the caller does not follow the thread.
    ///
    /// # Errors
    /// There is no such message in the caller's conversations.
    pub async fn mark_thread_read(
        &self,
        caller: Caller,
        request: RequestId,
        message: MessageId,
        upto: u64,
    ) -> Result<(), ServiceError> {
        let action = MessageAction::MarkThread { message, upto };
        self.execute(caller, request, Action::Message(action)).await.map(drop)
    }

    /// Marks a reply and all later ones as unread in their thread, and follows it.
    ///
    /// # Errors
    /// There is no such message in the caller's conversations.
    pub async fn mark_thread_unread(
        &self,
        caller: Caller,
        request: RequestId,
        message: MessageId,
    ) -> Result<(), ServiceError> {
        let action = MessageAction::UnreadInThread { message };
        self.execute(caller, request, Action::Message(action)).await.map(drop)
    }

    /// Lists the caller's followed threads, most recently active first, with the cursor of the next page.
    ///
    /// # Errors
    /// `limit` is too large, or this node cannot read its log.
    pub async fn threads(
        &self,
        caller: Caller,
        ListThreads { after, limit, unread_only, with_messages }: ListThreads,
    ) -> Result<(Vec<Thread>, Option<MessageId>), ServiceError> {
        let filter = ThreadFilter { before: after, unread_only, limit: page_size(limit)? };
        let (found, next) =
            self.read_state(|state| state.followed_threads(caller.account, filter))?;
        if !with_messages {
            let items = found.into_iter().map(|it| Thread { status: it.status, messages: None });
            return Ok((items.collect(), next));
        }
        let metas: Vec<_> =
            found.iter().flat_map(|it| [Some(it.root), it.last]).flatten().collect();
        let mut views = self.messages(caller.account, &metas).await?.into_iter().peekable();
        // The messages of a channel that was deleted meanwhile are missing, and its threads are omitted.
        let items = found.into_iter().filter_map(|FollowedThread { status, root, last }| {
            let root = views.next_if(|view| view.id == root.id)?;
            let last = last.and_then(|last| views.next_if(|view| view.id == last.id));
            Some(Thread { status, messages: Some((root, last)) })
        });
        Ok((items.collect(), next))
    }
}
