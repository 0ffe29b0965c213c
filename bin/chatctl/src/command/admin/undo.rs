//! `admin undo`: lists the pending actions, and undoes or discards one. Other commands use it to say what is pending.

use clap::Args;
use serde_json::json;

use crate::{
    ClientError, PAGE_ITEMS_MAX, PendingAction, PendingActions,
    app::{App, Pagination},
    args::ChannelName,
    output::{Output, format_retention, format_seconds, visible_line},
    password_input::PasswordArgs,
    reauthentication::CurrentPassword,
};

pub(super) const HELP: &str = "\
Example:
  chatctl admin undo
  chatctl admin undo 4711
  chatctl admin undo 4711 --name old-general
  chatctl admin undo 4711 --discard

Actions stay pending for 7 days, unless an owner has changed `chatctl admin settings --undo-within`.";

#[derive(Args, Debug)]
pub(crate) struct UndoArgs {
    /// The action to undo; without it, the pending actions are listed
    id: Option<u64>,
    /// Restore the channel under another name, because its own is taken
    #[arg(long, value_name = "NAME", requires = "id", conflicts_with = "discard")]
    name: Option<ChannelName>,
    /// Let the action take effect now, while uploads lack disk space (owners only; needs the password)
    #[arg(long, requires = "id")]
    discard: bool,
    #[command(flatten)]
    password: PasswordArgs,
}

pub(super) async fn run(app: &App, args: UndoArgs) -> Result<(), ClientError> {
    let client = app.client()?;
    let Some(id) = args.id else {
        let fetch =
            async |after: Option<&str>, limit| Ok(client.pending_actions(after, limit).await?.page);
        let row = |action: &PendingAction| {
            format!("{} {}: {}", action.id, visible_line(&action.by), describe(&app.output, action))
        };
        return app.list(Pagination { limit: u64::MAX, after: None }, fetch, row).await;
    };
    if args.discard {
        let password = CurrentPassword::query(app).await?.obtain(app, &args.password)?;
        client.discard(id, password.as_deref()).await?;
        let text = format!("action {id} has taken effect, and cannot be undone");
        return app.output.done(&json!({"id": id.to_string(), "discarded": true}), &text);
    }
    client.undo(id, args.name.as_ref().map(|name| name.0.as_str())).await?;
    app.output
        .done(&json!({"id": id.to_string(), "undone": true}), &format!("action {id} was undone"))
}

fn describe(output: &Output, pending: &PendingAction) -> String {
    let channel = pending.channel.as_ref();
    let channel = channel
        .map_or_else(|| "a private channel".to_owned(), |name| format!("#{}", visible_line(name)));
    let period = format_retention(pending.period);
    let what = match pending.action.as_str() {
        "delete_channel" if pending.last_member_left => {
            format!("{channel} has no member left, and its deletion becomes permanent")
        }
        "delete_channel" => format!("the deletion of {channel} becomes permanent"),
        "channel_retention" => format!("the retention of {channel} becomes {period}"),
        "retention" => format!("the team's retention becomes {period}"),
        "file_retention" => format!("the retention of files becomes {period}"),
        "undo_within" => {
            format!("the undo period becomes {}", format_period(pending.period.unwrap_or(0)))
        }
        "delete_account" => {
            let messages = if pending.erase_messages { " with its messages" } else { "" };
            let user = visible_line(pending.user.as_deref().unwrap_or_default());
            format!("the account {user} is deleted{messages}")
        }
        "end_legal_hold" => "the legal hold ends and what it has kept is deleted".to_owned(),
        other => format!("{} takes effect", visible_line(other)),
    };
    let erased = pending
        .erased_by
        .as_ref()
        .map(|time| format!(", erased by {}", output.time_with_offset(time)))
        .or_else(|| {
            pending.held.then(|| ", but nothing is erased before the legal hold ends".to_owned())
        });
    let joins = if pending.undo_joins {
        "; that account is deleted, so an undo makes you its only member, and the audit log says so"
    } else {
        ""
    };
    let until = output.time_with_offset(&pending.until);
    if pending.held && pending.action == "delete_account" {
        return format!("{what} once the legal hold has ended, and not before {until}");
    }
    format!("{what} at {until}{}{joins}", erased.unwrap_or_default())
}

/// Formats an undo period as `--undo-within` takes it.
pub(super) fn format_period(seconds: u64) -> String {
    if seconds == 0 { "0".to_owned() } else { format_retention(Some(seconds)) }
}

/// Returns all pending actions, or `None` if the node does not list them.
async fn all_pending(app: &App) -> Option<PendingActions> {
    let client = app.client().ok()?;
    let mut all = client.pending_actions(None, PAGE_ITEMS_MAX).await.ok()?;
    while let Some(after) = all.page.next.take() {
        let more = client.pending_actions(Some(&after), PAGE_ITEMS_MAX).await.ok()?.page;
        all.page.items.extend(more.items);
        all.page.next = more.next;
    }
    Some(all)
}

/// Returns the newest of the selected pending actions.
pub(super) async fn pending_action(
    app: &App,
    select: impl Fn(&PendingAction) -> bool,
) -> Option<PendingAction> {
    all_pending(app).await?.page.items.into_iter().rfind(select)
}

/// Says whether a deletion can be undone, for the question before it.
pub(in crate::command) async fn deletion_warning(app: &App) -> String {
    match all_pending(app).await {
        Some(PendingActions { legal_hold: true, .. }) => {
            "A legal hold is on, so nothing is erased before it ends.".to_owned()
        }
        Some(PendingActions { undo_within: seconds @ 1.., .. }) => {
            format!("An owner can undo it within {}.", format_period(seconds))
        }
        Some(_) | None => "It cannot be undone.".to_owned(),
    }
}

/// Describes an action that the user has just requested, with the command that undoes it.
pub(in crate::command) fn how_to_undo(output: &Output, pending: &PendingAction) -> String {
    let who = if pending.may_undo { "to undo it, run" } else { "an owner can undo it with" };
    format!("{}; {who}: chatctl admin undo {}", describe(output, pending), pending.id)
}

/// Says when a change that has just succeeded takes effect, and when its content is gone.
pub(in crate::command) async fn note_pending(app: &App, action: &str, channel: Option<&str>) {
    let Some(PendingActions { page, erase_within, legal_hold, .. }) = all_pending(app).await else {
        return;
    };
    let is_it = |it: &&PendingAction| it.action == action && it.channel.as_deref() == channel;
    if let Some(pending) = page.items.iter().rfind(is_it) {
        app.output.note(&format!("note: {}", how_to_undo(&app.output, pending)));
    } else if action != "undo_within" && !app.output.is_json() {
        let deadline = format_seconds(erase_within);
        let start = if legal_hold { " after the legal hold ends" } else { "" };
        app.output.note(&format!(
            "note: what this deletes is erased from all disks within {deadline}{start}"
        ));
    }
}
