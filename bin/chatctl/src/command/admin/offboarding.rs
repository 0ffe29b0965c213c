//! People who leave: `admin offboard`, `admin delete`, and the warning of `admin suspend` about their bots.

use std::io::{self, IsTerminal};

use clap::Args;
use serde_json::json;

use super::undo::{deletion_warning, how_to_undo, pending_action};
use crate::{
    ClientError, EndingSecret, LeaversBot, OffboardingPlan,
    app::App,
    args::Name,
    confirm::{confirm_name, confirm_yes},
    output::visible_line,
};

pub(super) const OFFBOARD_HELP: &str = "\
Example:
  chatctl admin offboard bob --dry-run
  chatctl admin offboard bob --to carol

It shows what the person has, asks, and then does all of it or nothing. Admins can offboard members
and guests, but only owners transfer bots.";

pub(super) const DELETE_HELP: &str = "\
Example:
  chatctl admin delete bob
  chatctl admin delete bob --erase-messages

The messages remain visible as \"deleted user\" unless you pass --erase-messages. Until the undo
period has ended, unsuspending the account undoes this. For a copy of their data, first run
`chatctl export bob.zip --from bob --include-private`.";

#[derive(Args, Debug)]
pub(crate) struct OffboardArgs {
    /// The username of the person who leaves
    user: Name,
    /// The admin or owner who gets their bots (owners only; by default you)
    #[arg(long, value_name = "USER")]
    to: Option<Name>,
    /// Only show what it would do
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
}

#[derive(Args, Debug)]
pub(crate) struct DeleteArgs {
    /// The username of the suspended account
    user: Name,
    /// Also delete all their messages and files, for everyone
    #[arg(long)]
    erase_messages: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
}

fn can_ask(app: &App) -> bool {
    !app.no_input && io::stdin().is_terminal()
}

/// Runs the question unless `yes` has answered it.
fn confirm(
    app: &App,
    yes: bool,
    ask: impl FnOnce() -> Result<bool, ClientError>,
) -> Result<(), ClientError> {
    if !yes && !can_ask(app) {
        let message = "chatctl cannot prompt for confirmation; nothing was done";
        return Err(ClientError::usage_hint(message, "add --yes to confirm"));
    }
    (yes || ask()?).ok_or_else(|| ClientError::usage("not confirmed; nothing was done"))
}

pub(super) async fn offboard(app: &App, args: OffboardArgs) -> Result<(), ClientError> {
    let (client, to) = (app.client()?, args.to.as_ref().map(|name| name.0.as_str()));
    let plan = client.offboarding(&args.user.0, to).await?;
    if args.dry_run {
        return app.output.item(&plan, &describe(&plan));
    }
    if !app.output.is_json() {
        app.output.note(&describe(&plan));
    }
    let user = visible_line(&plan.user);
    confirm(app, args.yes, || confirm_yes(&format!("Offboard {user}?")))?;
    client.offboard(&plan.user, to).await?;
    app.output.done(&plan, &format!("{user} is offboarded"))
}

pub(super) fn counted(count: u64, what: &str) -> String {
    format!("{count} {what}{}", if count == 1 { "" } else { "s" })
}

fn describe(plan: &OffboardingPlan) -> String {
    let account = if plan.suspended {
        "is suspended already"
    } else {
        "is suspended and logged out everywhere"
    };
    let mut lines =
        vec![format!("Offboarding {}:", plan.user), format!("  The account {account}.")];
    lines.extend(
        plan.groups.iter().map(|group| format!("  The account leaves the user group @{group}.")),
    );
    lines.extend(
        (plan.tokens > 0)
            .then(|| format!("  The account loses {}.", counted(plan.tokens, "API token"))),
    );
    lines.extend(plan.invites.iter().map(|id| format!("  Their invite {id} ends.")));
    lines.extend(plan.repeating.iter().map(|it| {
        let place = it
            .channel
            .as_ref()
            .map_or_else(|| "a private conversation".to_owned(), |it| format!("#{it}"));
        format!("  Their message to {place} every {} ends.", it.every)
    }));
    for bot in &plan.bots {
        lines.push(match &plan.successor {
            Some(successor) => {
                format!("  The bot {} goes to {successor}, who can then read its DMs.", bot.name)
            }
            None => format!(
                "  The bot {0} has no manager until an owner runs: chatctl bot transfer {0} USER",
                bot.name
            ),
        });
        lines.extend(bot_lines(bot, plan.successor.as_deref().unwrap_or("its new manager")));
    }
    lines.iter().map(|line| visible_line(line)).collect::<Vec<_>>().join("\n")
}

fn bot_lines(bot: &LeaversBot, manager: &str) -> impl Iterator<Item = String> {
    let counts = [
        (
            bot.hooks,
            "Incoming webhooks that keep posting",
            " Whoever knows their URLs can still post.",
        ),
        (
            bot.private_channels,
            "Private channels that it leaves, because its new manager is no member",
            "",
        ),
        (
            bot.stopped_hooks,
            "Incoming webhooks that stop in those channels",
            " To keep them, have the new manager added there first.",
        ),
    ];
    let counts = counts.into_iter().filter(|(count, ..)| *count > 0);
    let secrets = bot.ending.iter().map(move |it| {
        format!("    Its {} ends. To replace it, {manager} runs: {}", secret(it), it.replace)
    });
    counts.map(|(count, what, advice)| format!("    {what}: {count}.{advice}")).chain(secrets)
}

fn secret(EndingSecret { kind, name, .. }: &EndingSecret) -> String {
    match kind.as_str() {
        "token" => format!("API token \"{name}\""),
        "webhook" => "outgoing webhook".to_owned(),
        "command" => format!("slash command /{name}"),
        other => format!("{other} {name}"),
    }
}

/// Before a suspension, warns of the secrets of bots that it ends. Only a terminal is asked, because a script may be
/// locking a thief out.
pub(super) async fn warn_of_bots(app: &App, user: &str) -> Result<(), ClientError> {
    // The suspension itself reports a wrong name, and a node of the previous release has no such plan.
    let Ok(plan) = app.client()?.offboarding(user, None).await else { return Ok(()) };
    let ending = plan
        .bots
        .iter()
        .flat_map(|bot| bot.ending.iter().map(|it| format!("the {} of {}", secret(it), bot.name)));
    let ending: Vec<_> = ending.collect();
    if ending.is_empty() {
        return Ok(());
    }
    app.output.note(&visible_line(&format!(
        "warning: suspending {user} ends {}; `chatctl admin offboard {user}` also transfers the bots",
        ending.join(", ")
    )));
    confirm(app, !can_ask(app), || confirm_yes(&format!("Suspend {user}?")))
}

pub(super) async fn delete(app: &App, args: DeleteArgs) -> Result<(), ClientError> {
    let DeleteArgs { user: Name(user), erase_messages, yes } = args;
    let client = app.client()?;
    let undo = deletion_warning(app).await;
    confirm(app, yes, || {
        let messages = if erase_messages {
            "with all its messages and files"
        } else {
            "but keeps its messages"
        };
        app.output.note(&format!("This deletes the account {user}, {messages}. {undo}"));
        confirm_name(&user, '@')
    })?;
    client.delete_user(&user, erase_messages).await?;
    let pending = pending_action(app, |it| it.user.as_ref() == Some(&user)).await;
    let text = pending
        .as_ref()
        .map_or_else(|| format!("deleted the account {user}"), |it| how_to_undo(&app.output, it));
    app.output.done(
        &json!({"user": user, "erased": erase_messages, "until": pending.map(|it| it.until)}),
        &text,
    )
}
