//! The tools. Each is one operation of the service layer.

mod table;

use chat::{ConversationId, MessageId, Target, Window, api_tokens::TokenScope, limits};
use engine::service::{
    AccountFilter, Caller, Draft, Kind, Search, ServiceError, assistants::Reading,
};
use serde_json::{Value, json};

use self::table::{Operation, TOOLS, Tool};
use crate::{
    Assistant,
    arguments::{self, Arguments},
    objects,
    page::{PAGE_ITEMS_MAX, Page},
};

type ToolResult = Result<Value, ServiceError>;

/// A call of a known tool. Invalid arguments are reported as its result, so that the model can correct them.
#[derive(Debug)]
pub(crate) struct ToolCall {
    operation: Operation,
    arguments: Result<Arguments, ServiceError>,
}

/// Describes the tools that the caller's token can use.
pub(crate) fn list(caller: Caller) -> Vec<Value> {
    let is_read_only = |tool: &Tool| tool.operation != Operation::PostMessage;
    let usable =
        TOOLS.iter().filter(|it| is_read_only(it) || caller.scope == Some(TokenScope::Write));
    let describe = |tool: &Tool| {
        json!({
            "name": tool.name,
            "title": tool.title,
            "description": tool.description,
            "inputSchema": arguments::schema(tool.parameters),
            "annotations": {"readOnlyHint": is_read_only(tool), "destructiveHint": false},
        })
    };
    usable.map(describe).collect()
}

/// Returns `None` if there is no such tool.
pub(crate) fn parse(name: &str, arguments: &Value) -> Option<ToolCall> {
    let Tool { operation, parameters, .. } = TOOLS.iter().find(|tool| tool.name == name)?;
    Some(ToolCall { operation: *operation, arguments: Arguments::parse(parameters, arguments) })
}

/// Returns the result as structured content, and as the same JSON in a text. Messages stay separate JSON values, so
/// that a message cannot forge another author's line.
pub(crate) async fn run(assistant: &Assistant, call: ToolCall) -> Value {
    let result = execute(assistant, call).await;
    let is_error = result.is_err();
    let content = result.unwrap_or_else(|error| {
        json!({"error": {"code": error.code, "message": error.message, "hint": hint(&error)}})
    });
    json!({
        "content": [{"type": "text", "text": content.to_string()}],
        "structuredContent": content,
        "isError": is_error,
    })
}

/// An assistant has no idempotency key, so it must not follow the hints that rely on one.
fn hint(error: &ServiceError) -> &str {
    if error.kind == Kind::OutcomeUnknown {
        "the message may have been posted: read the conversation before you post it again"
    } else if error.hint.contains("same key") {
        "nothing was done: wait, then try again"
    } else {
        &error.hint
    }
}

async fn execute(assistant: &Assistant, call: ToolCall) -> ToolResult {
    let arguments = &call.arguments?;
    match call.operation {
        Operation::ListConversations => list_conversations(assistant, arguments),
        Operation::ReadMessages => read_messages(assistant, arguments).await,
        Operation::SearchMessages => search_messages(assistant, arguments).await,
        Operation::FindPeople => find_people(assistant, arguments),
        Operation::PostMessage => post_message(assistant, arguments).await,
    }
}

fn list_conversations(assistant: &Assistant, arguments: &Arguments) -> ToolResult {
    let before = arguments.cursor(|cursor| {
        let (activity, id) = cursor.split_once('-')?;
        Some((activity.parse().ok()?, ConversationId(id.parse().ok()?)))
    })?;
    // The extra one shows whether there is a next page.
    let (is_unread, limit) = (arguments.flag("unread"), PAGE_ITEMS_MAX + 1);
    let found =
        assistant.context.conversation_summaries(assistant.caller, is_unread, before, limit)?;
    let mut items = found
        .iter()
        .map(|it| (objects::conversation(it), format!("{}-{}", it.item.activity, it.item.id.0)));
    Ok(Page::of(&mut items, None).json("conversations"))
}

async fn read_messages(assistant: &Assistant, arguments: &Arguments) -> ToolResult {
    let Assistant { context, caller, .. } = assistant;
    let to = Target::parse(arguments.text("conversation"))?;
    let cursor = arguments.cursor(|cursor| match cursor.split_once('-')? {
        ("before", seq) => Some(Window::Before(seq.parse().ok()?)),
        ("after", seq) => Some(Window::After(seq.parse().ok()?)),
        _ => None,
    })?;
    let window = match (cursor, arguments.time_us("since")) {
        (Some(window), _) => window,
        (None, None) => Window::Newest,
        (None, Some(since_us)) => {
            let previous = context.message_until(*caller, &to, since_us.saturating_sub(1))?;
            Window::After(previous.map_or(0, |it| it.seq))
        }
    };
    let reading =
        Reading { thread: arguments.message_id("thread"), window, limit: arguments.limit() };
    let (messages, last_seq) = context.undeleted_messages(*caller, &to, reading).await?;
    let is_forward = matches!(window, Window::After(_));
    let cursor = |seq| format!("{}-{seq}", if is_forward { "after" } else { "before" });
    let mut items = messages.iter().map(|it| (objects::message(assistant, it), cursor(it.seq)));
    let mut page = Page::of(&mut items, last_seq.map(cursor));
    if !is_forward {
        page.items.reverse();
    }
    Ok(page.json("messages"))
}

async fn search_messages(assistant: &Assistant, arguments: &Arguments) -> ToolResult {
    let search = Search {
        text: arguments.text("query").to_owned(),
        limit: Some(arguments.limit()),
        next: arguments.cursor(|cursor| cursor.parse().ok().map(MessageId))?,
        ..Search::default()
    };
    let (hits, next) = assistant.context.search(assistant.caller, &search).await?;
    let messages = hits.iter().map(|hit| &hit.message).filter(|it| it.content.is_some());
    let mut items = messages.map(|it| (objects::message(assistant, it), it.id.to_string()));
    Ok(Page::of(&mut items, next.map(|id| id.to_string())).json("messages"))
}

fn find_people(assistant: &Assistant, arguments: &Arguments) -> ToolResult {
    let filter = AccountFilter { text: Some(arguments.text("query")), ..AccountFilter::default() };
    let after = arguments.cursor(|cursor| limits::name(cursor).ok())?;
    let (context, limit) = (&assistant.context, Some(PAGE_ITEMS_MAX));
    let found = context.find_accounts(assistant.caller, filter, "*", after.as_deref(), limit)?;
    let people = found.items.iter().filter(|it| !it.deleted);
    let mut items = people.map(|it| (objects::person(it), it.name.clone()));
    Ok(Page::of(&mut items, found.next).json("people"))
}

async fn post_message(assistant: &Assistant, arguments: &Arguments) -> ToolResult {
    let Assistant { context, caller, request_id } = assistant;
    let draft = Draft {
        to: arguments.text("conversation").to_owned(),
        text: arguments.text("text").to_owned(),
        reply_to: arguments.message_id("reply_to"),
        ..Draft::default()
    };
    let sent = context.post_as_assistant(*caller, *request_id, &draft).await?;
    let result = json!({"message": objects::message(assistant, &sent.message)});
    Ok(objects::with(result, &[("not_notified", sent.not_notified.into())]))
}
