//! `account email`: the user's address, and notifications by mail.

use clap::Args;

use super::preferences::store_time_zone;
use crate::{
    AccountEmail, ClientError,
    app::App,
    args::Switch,
    output::visible_line,
    password_input::{self, PasswordArgs},
    reauthentication::CurrentPassword,
};

pub(super) const HELP: &str = "\
Example:
  chatctl account email
  chatctl account email alice@example.org    # mails a confirmation link
  chatctl account email --confirm            # prompts for that link, or reads it from stdin
  chatctl account email --notifications off
  chatctl account email --remove

Setting or removing an address needs your password. Only you and the admins can see it.";

#[derive(Args, Debug)]
pub(crate) struct EmailArgs {
    /// Your new address, to which a confirmation link is mailed unless your invite came through it
    #[arg(group = "change")]
    address: Option<String>,
    /// Confirm the new address with the mailed link, from a prompt or stdin
    #[arg(long, group = "change")]
    confirm: bool,
    /// Remove your address
    #[arg(long, group = "change")]
    remove: bool,
    /// Get a mail about mentions and direct messages that you have not read
    #[arg(long, value_name = "SWITCH", group = "change")]
    notifications: Option<Switch>,
    #[command(flatten)]
    password: PasswordArgs,
}

pub(super) async fn run(app: &App, args: EmailArgs) -> Result<(), ClientError> {
    let client = app.client()?;
    let password = async || CurrentPassword::query(app).await?.obtain(app, &args.password);
    if let Some(address) = &args.address {
        client.set_email(address, password().await?.as_deref()).await?;
        store_time_zone(app).await;
    } else if args.confirm {
        let link = password_input::obtain_secret(
            app,
            "Confirmation link or token: ",
            "confirmation link or token",
        )?;
        client.confirm_email(&link).await?;
    } else if args.remove {
        client.remove_email(password().await?.as_deref()).await?;
    } else if let Some(switch) = args.notifications {
        client.set_email_notifications(switch.into()).await?;
    } else {
        let current = client.email().await?;
        return app.output.item(&current, &text(&current));
    }
    let current = client.email().await?;
    app.output.done(&current, &text(&current))
}

fn text(current: &AccountEmail) -> String {
    let notifications = if current.notifications { "on" } else { "off" };
    let mut lines = Vec::new();
    lines.extend(
        current
            .email
            .as_ref()
            .map(|it| format!("{}, notifications {notifications}", visible_line(it))),
    );
    lines.extend(current.directory_email.as_ref().filter(|_| lines.is_empty()).map(|it| {
        format!("{} from your directory entry, notifications {notifications}", visible_line(it))
    }));
    lines.extend(current.unconfirmed.as_ref().map(|it| {
        format!("{} is not confirmed yet: open the mailed link, or run `chatctl account email --confirm`", visible_line(it))
    }));
    lines.extend(lines.is_empty().then(|| "no e-mail address".to_owned()));
    lines.extend((!current.available).then(|| "e-mail is not set up on this server".to_owned()));
    lines.join("\n")
}
