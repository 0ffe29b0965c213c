//! `follow`: prints messages live, across failovers, without gaps or duplicates.

use std::{collections::BTreeSet, future::Future, pin::Pin};

use clap::Args;
use serde_json::json;

use crate::{
    Client, ClientError, Event, EventKind, HistoryQuery, Target, app::App, output::visible_line,
};

/// Access errors, each with its conversation.
type AccessErrors = Vec<(String, ClientError)>;

#[derive(Args, Debug)]
pub(crate) struct FollowArgs {
    /// Only these conversations: @user, '#channel'
    to: Vec<Target>,
    /// Start after this message id; 0 starts at the beginning
    #[arg(long, value_name = "ID")]
    since: Option<u64>,
}

pub(super) async fn follow(app: &App, args: FollowArgs) -> Result<(), ClientError> {
    let FollowArgs { to, since } = args;
    let only = to.as_slice();
    let client = app.client()?;
    let mut wanted: Vec<String> = only.iter().map(ToString::to_string).collect();
    let mut other_dms = BTreeSet::new();
    let mut events = client.follow(since);
    let (mut has_connected, mut checked) = (false, false);
    // The access check runs concurrently, because events arrive even without a quorum.
    let mut access_check: Option<Pin<Box<dyn Future<Output = AccessErrors> + '_>>> = None;
    loop {
        let event = tokio::select! {
            errors = async { Some(access_check.as_mut()?.await) }, if access_check.is_some() => {
                access_check = None;
                let errors = errors.unwrap_or_default();
                // At the start, every conversation must be accessible. Later, losing one does not stop the others.
                let is_fatal = !checked || errors.len() == only.len();
                report_errors(app, errors, is_fatal)?;
                checked = true;
                continue;
            }
            event = events.next() => event?,
            _interrupt = tokio::signal::ctrl_c() => return Ok(()),
        };
        // The user may leave or be removed from a channel at any time. The first check runs after subscribing, so
        // that no change is missed.
        if matches!(event.kind, EventKind::Member | EventKind::Resync) || !has_connected {
            access_check = Some(Box::pin(access_errors(client, only)));
        }
        if event.kind == EventKind::Ready {
            let node = events.endpoint().unwrap_or_default();
            if has_connected {
                app.output.note(&format!("reconnected to {node}"));
            } else {
                app.output.note(&format!("following on {node}; press Ctrl-C to stop"));
            }
            has_connected = true;
        }
        // A DM under an unknown name may be a wanted one, after a rename. Names never move to another person.
        if let Some(label) = event.message.as_ref().map(|it| &it.conversation)
            && label.starts_with('@')
            && !wanted.contains(label)
            && !other_dms.contains(label)
        {
            for target in only {
                let current = app.current_label(target).await?;
                wanted.extend(Some(current).filter(|it| !wanted.contains(it)));
            }
            other_dms.insert(label.clone());
        }
        show(app, &event, &wanted)?;
    }
}

/// Returns the conversations that the user cannot follow, with the reasons.
async fn access_errors(client: &Client, only: &[Target]) -> AccessErrors {
    let mut errors = AccessErrors::new();
    for target in only {
        if let Err(error @ ClientError::Refused { .. }) = check_access(client, target).await {
            errors.push((target.to_string(), error));
        }
    }
    errors
}

/// Checks access: anyone can read a public channel, but only members receive its events.
async fn check_access(client: &Client, target: &Target) -> Result<(), ClientError> {
    let newest = HistoryQuery { limit: Some(1), ..HistoryQuery::default() };
    client.history(target, newest).await?;
    let Target::Channel(name) = target else { return Ok(()) };
    if client.channel(name).await?.member {
        return Ok(());
    }
    Err(ClientError::Refused {
        status: 403,
        code: "not_a_member".to_owned(),
        message: "only members receive new messages".to_owned(),
        hint: Some(format!("join it: chatctl channel join {name}")),
    })
}

/// Fails with the first error if `is_end`; otherwise prints each error and continues.
fn report_errors(app: &App, errors: AccessErrors, is_fatal: bool) -> Result<(), ClientError> {
    for (target, error) in errors {
        let hint = error.hint();
        let ClientError::Refused { status, code, message, .. } = error else { continue };
        let message = format!("cannot follow {target}: {message}");
        if is_fatal {
            return Err(ClientError::Refused { status, code, message, hint });
        }
        app.output.note(&message);
    }
    Ok(())
}

fn show(app: &App, event: &Event, wanted: &[String]) -> Result<(), ClientError> {
    match (event.kind, &event.message) {
        (EventKind::Message | EventKind::Edited | EventKind::Deleted, Some(message))
            if wanted.is_empty() || wanted.contains(&message.conversation) =>
        {
            app.output.message(message)
        }
        (EventKind::Reaction, _) => reaction(app, event, wanted),
        (EventKind::Account, _) => account_deleted(app, event),
        (EventKind::Resync, _) => {
            app.output.note("some edits and deletions may have been missed, but no new messages");
            Ok(())
        }
        _ => Ok(()),
    }
}

fn reaction(app: &App, event: &Event, wanted: &[String]) -> Result<(), ClientError> {
    let Event { id, conversation, seq, emoji, given, .. } = event;
    if !wanted.is_empty() && !wanted.contains(conversation) {
        return Ok(());
    }
    if app.output.is_json() {
        let cursor = event.cursor.map(|cursor| cursor.to_string());
        let mut object = serde_json::json!({
            "type": "reaction", "cursor": cursor, "user": event.user, "id": id, "conversation": conversation,
            "seq": seq, "emoji": emoji, "given": given,
        });
        event.more.iter().for_each(|(key, value)| object[key] = value.clone());
        return app.output.item(&object, "");
    }
    let user = visible_line(event.user.as_deref().unwrap_or_default());
    let [id, conversation, emoji] = [id, conversation, emoji].map(|it| visible_line(it));
    let what = if *given {
        format!("reacted with {emoji}")
    } else {
        format!("removed the reaction {emoji}")
    };
    app.output.note(&format!("{id} {conversation} {user} {what}"));
    Ok(())
}

/// Reports a deleted account. Its erased messages get no events of their own.
fn account_deleted(app: &App, event: &Event) -> Result<(), ClientError> {
    let Some(user) = &event.user else { return Ok(()) };
    if app.output.is_json() {
        let cursor = event.cursor.map(|cursor| cursor.to_string());
        let object = json!({
            "type": "account", "cursor": cursor, "user": user, "deleted": true,
            "erased": event.erased,
        });
        return app.output.item(&object, "");
    }
    let messages =
        if event.erased { "their messages were deleted" } else { "their messages remain" };
    app.output.note(&format!("{} deleted their account; {messages}", visible_line(user)));
    Ok(())
}
