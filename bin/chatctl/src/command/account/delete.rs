//! `account delete`: explains the consequences, asks for confirmation and deletes the account.

use std::io::{self, IsTerminal};

use clap::Args;
use serde_json::json;

use crate::{
    ClientError, app::App, confirm::confirm_name, output::visible_line,
    password_input::PasswordArgs, reauthentication::CurrentPassword,
};

pub(super) const HELP: &str = "\
Example:
 chatctl account delete
 chatctl account delete --erase-messages
 printf %s \"$PW\" | chatctl account delete --yes --password-stdin

Your messages remain visible as \"deleted user\" unless you pass --erase-messages. Messages that you
have not read remain visible to their senders. Your username can never be registered again.
No password is needed for 5 minutes after `chatctl login --sso`, if you select the checkbox
\"Also let it change my password…\" in the browser.";

#[derive(Args, Debug)]
pub(crate) struct DeleteArgs {
    /// Also delete all your messages, for everyone
    #[arg(long)]
    erase_messages: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    password: PasswordArgs,
}

pub(super) async fn delete(app: &mut App, args: DeleteArgs) -> Result<(), ClientError> {
    let DeleteArgs { erase_messages, yes, password } = args;
    let may_ask = !app.no_input && !password.password_stdin && io::stdin().is_terminal();
    if !yes && !may_ask {
        return Err(ClientError::usage_hint(
            "deleting an account cannot be undone, and chatctl cannot prompt for confirmation",
            "add --yes to confirm",
        ));
    }
    let me = app.client()?.me().await?;
    let current = CurrentPassword::query(app).await?;
    app.output.note(&consequences(&me.name, me.unread, erase_messages));
    if !yes && !confirm_name(&me.name, '@')? {
        return Err(ClientError::usage("the name does not match; nothing was done"));
    }
    let deleted = match current.obtain(app, &password)? {
        Some(password) => app.client()?.delete_account(&password, erase_messages).await,
        None => app.client()?.delete_account_confirmed(erase_messages).await,
    };
    deleted.map_err(|error| explain_unknown(error, &me.name))?;
    app.forget_login()?;
    let object = json!({
        "user": {"name": me.name, "deleted": true},
        "erased": erase_messages, "unread": me.unread,
    });
    app.output.done(&object, &format!("deleted the account {}", visible_line(&me.name)))
}

fn consequences(name: &str, unread: u64, erase: bool) -> String {
    let name = visible_line(name);
    let unread = match unread {
        0 => "You have no unread messages.".to_owned(),
        1 => "1 message is unread: it remains visible to its sender.".to_owned(),
        more => format!("{more} messages are unread: they remain visible to their senders."),
    };
    let own = if erase {
        "All your messages will be deleted for everyone, whether read or not."
    } else {
        "Your messages remain visible as \"deleted user\"; --erase-messages deletes them for everyone."
    };
    format!(
        "Deleting the account {name}:\n  {unread}\n  {own}\n  You will leave all channels and be logged out \
         everywhere.\n  Private channels in which you are the last member are deleted. During the undo period, an \
         owner can restore and read them.\n  The username {name} can never be registered again. This cannot be undone."
    )
}

/// Adds a way to check an unknown outcome. A retry cannot reveal it, because a deleted account has no session.
fn explain_unknown(error: ClientError, name: &str) -> ClientError {
    let ClientError::Unknown { request_id, detail } = error else { return error };
    let advice = format!("check with `chatctl login {name}`: a deleted account cannot log in");
    ClientError::Unknown { request_id, detail: format!("{detail}; {advice}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn consequences_cover_unread_and_sent_messages() {
        let kept = consequences("alice", 3, false);
        assert!(kept.contains("3 messages are unread") && kept.contains("deleted user"), "{kept}");
        let erased = consequences("alice", 0, true);
        assert!(erased.contains("deleted for everyone") && !erased.contains("under"), "{erased}");
        assert!(erased.contains("no unread messages"), "{erased}");
    }
}
