//! `admin email`, and the results of commands that mail links.

use clap::Args;
use serde_json::json;

use crate::{
    AccountEmail, ClientError, EmailStatus, Finding, MailedLink, app::App, args::Name,
    output::visible_line,
};

pub(super) const HELP: &str = "\
Example:
  chatctl admin email
  chatctl admin email --test alice@example.org
  chatctl admin email --user bob

The node that responds sends the test mail. `chatctl doctor` checks the relay of every node.";

#[derive(Args, Debug)]
pub(crate) struct EmailArgs {
    /// Send a test mail to this address now
    #[arg(long, value_name = "ADDRESS")]
    test: Option<String>,
    /// Show this user's address
    #[arg(long, value_name = "NAME", conflicts_with = "test")]
    user: Option<Name>,
}

pub(super) async fn run(app: &App, args: EmailArgs) -> Result<(), ClientError> {
    let client = app.client()?;
    if let Some(Name(user)) = args.user {
        let AccountEmail { email, directory_email, .. } = client.addresses_of(&user).await?;
        let text = match (&email, &directory_email) {
            (Some(it), _) => visible_line(it),
            (None, Some(it)) => format!("{} from the directory, not confirmed", visible_line(it)),
            (None, None) => format!("{user} has no confirmed address"),
        };
        let object = json!({"user": user, "email": email, "directory_email": directory_email});
        return app.output.item(&object, &text);
    }
    // This also finds a running node for the test, which is not retried.
    let status = client.email_status().await?;
    let Some(address) = args.test else { return app.output.item(&status, &text(app, &status)) };
    client.test_email(Some(&address)).await?;
    let text = format!("the relay accepted a test mail to {}", visible_line(&address));
    app.output.done(&json!({"email": address, "sent": true}), &text)
}

fn text(app: &App, status: &EmailStatus) -> String {
    if !status.configured {
        return "this node has no relay: add an [email] section to node.toml".to_owned();
    }
    let sending = if status.paused {
        "paused; resume with `chatctl admin settings --email on`"
    } else {
        "on"
    };
    let rows = [
        ("from", status.from.as_deref().map(visible_line)),
        ("sending", Some(sending.to_owned())),
        ("waiting", Some(status.waiting.to_string())),
        ("waiting since", status.oldest_waiting.as_deref().map(|time| app.output.time(time))),
        ("refused", Some(status.refused.to_string())),
        ("last error", status.error.as_deref().map(visible_line)),
    ];
    let failed = status.failed.iter().map(|it| {
        ("not sent", Some(visible_line(&format!("{} ({}): {}", it.email, it.kind, it.reason))))
    });
    let lines = rows
        .into_iter()
        .chain(failed)
        .filter_map(|(name, value)| Some(format!("{name:16}{}", value?)));
    lines.collect::<Vec<_>>().join("\n")
}

/// Prints one line for each address, and returns the number of refusals.
pub(super) fn print_results(app: &App, results: &[MailedLink]) -> Result<usize, ClientError> {
    for result in results {
        let user = result.user.as_ref().map_or_else(String::new, |user| format!(" ({user})"));
        let outcome = match (&result.error, &result.invite) {
            (Some(error), _) => {
                let hint = error.hint.as_ref().map_or_else(String::new, |hint| format!("; {hint}"));
                format!("not sent: {} [{}]{hint}", error.message, error.code)
            }
            (None, Some(id)) => format!("queued as invite {id}"),
            (None, None) => "queued".to_owned(),
        };
        app.output.item(result, &visible_line(&format!("{}{user}: {outcome}", result.email)))?;
    }
    Ok(results.iter().filter(|result| result.error.is_some()).count())
}

/// Fails if any of `all` recipients gets no mail.
pub(super) fn conclude(failed: usize, all: usize) -> Result<(), ClientError> {
    if failed == 0 {
        return Ok(());
    }
    Err(ClientError::Found {
        finding: Finding::PartlyRefused,
        message: format!("no mail for {failed} of {all} recipients"),
        hint: (failed < all).then(|| {
            "repeat the command for those only, or the others get a second mail".to_owned()
        }),
    })
}
