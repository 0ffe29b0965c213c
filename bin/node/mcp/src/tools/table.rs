//! The tools' names, descriptions and parameters.

use crate::arguments::{Kind, Parameter};

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Operation {
    ListConversations,
    ReadMessages,
    SearchMessages,
    FindPeople,
    PostMessage,
}

#[derive(Debug)]
pub(super) struct Tool {
    pub(super) operation: Operation,
    pub(super) name: &'static str,
    pub(super) title: &'static str,
    pub(super) description: &'static str,
    pub(super) parameters: &'static [Parameter],
}

const CONVERSATION: Parameter = Parameter(
    "conversation",
    Kind::RequiredText,
    "`#channel`, or `@username` for direct messages, as the other tools return it.",
);
const LIMIT: Parameter = Parameter("limit", Kind::Limit, "The maximum number of messages.");
const CURSOR: Parameter = Parameter(
    "cursor",
    Kind::Text,
    "The `next_cursor` of the previous page; repeat the other arguments. Only a page without one is the last.",
);

pub(super) static TOOLS: [Tool; 5] = [
    Tool {
        operation: Operation::ListConversations,
        name: "list_conversations",
        title: "List conversations",
        description: "Lists the user's channels and direct messages, most recently active first, with their topics \
            and the numbers of unread messages and mentions.",
        parameters: &[
            Parameter("unread", Kind::Flag, "List only conversations with unread messages."),
            CURSOR,
        ],
    },
    Tool {
        operation: Operation::ReadMessages,
        name: "read_messages",
        title: "Read messages",
        description: "Reads a conversation, including replies, or one of its threads. A page is in chronological \
            order. By default, it has the newest messages, and the next page has older ones. A reply's `thread` is \
            the id of the thread's first message. Reading marks nothing as read.",
        parameters: &[
            CONVERSATION,
            Parameter(
                "thread",
                Kind::MessageId,
                "Read only the thread of the message with this id.",
            ),
            Parameter(
                "since",
                Kind::Time,
                "Read forward from this date (UTC) or RFC 3339 time, such as 2026-01-31T09:00:00+01:00.",
            ),
            LIMIT,
            CURSOR,
        ],
    },
    Tool {
        operation: Operation::SearchMessages,
        name: "search_messages",
        title: "Search messages",
        description: "Searches the messages and file names in the user's conversations and in all public channels, \
            newest first.",
        parameters: &[
            Parameter(
                "query",
                Kind::RequiredText,
                "Words and \"quoted phrases\" that must all appear. `a OR b` accepts either, and `-word` excludes. \
                Filters: in:#channel, in:@username, from:username, from:me, before:2026-01-31, after:2026-01-31, \
                on:2026-01-31, has:file, has:link.",
            ),
            LIMIT,
            CURSOR,
        ],
    },
    Tool {
        operation: Operation::FindPeople,
        name: "find_people",
        title: "Find people",
        description: "Finds people and bots. `name` is the username, for `@username` in a mention or a conversation.",
        parameters: &[
            Parameter(
                "query",
                Kind::RequiredText,
                "The beginnings of words in a username, display name or job title.",
            ),
            CURSOR,
        ],
    },
    Tool {
        operation: Operation::PostMessage,
        name: "post_message",
        title: "Post a message",
        description: "Posts a message in the user's name. `@username` notifies that person; `@channel`, `@here` and \
            user groups notify nobody. Links get no preview, and slash commands are not run. If no result arrives, \
            the message may have been posted: read the conversation before you post it again.",
        parameters: &[
            CONVERSATION,
            Parameter("text", Kind::RequiredText, "The message, in Markdown."),
            Parameter(
                "reply_to",
                Kind::MessageId,
                "Reply in the thread of the message with this id.",
            ),
        ],
    },
];
