//! `account delete`: explains the consequences, asks for confirmation and deletes the account.

use std::io::{self, BufRead, IsTerminal, Write};

use serde_json::json;

use super::{app::App, password};
use crate::{ClientError, args::PasswordArgs, output::visible_line};

/// Maximum length of the confirmation input.
const INPUT_BYTES_MAX: u64 = 256;

/// Options of `account delete`.
pub(super) struct DeleteOptions {
    pub(super) erase_messages: bool,
    pub(super) yes: bool,
    pub(super) password: PasswordArgs,
}

pub(super) async fn delete(app: &mut App, options: &DeleteOptions) -> Result<(), ClientError> {
    let may_ask = !app.no_input && !options.password.password_stdin && io::stdin().is_terminal();
    if !options.yes && !may_ask {
        return Err(ClientError::usage_hint(
            "deleting an account cannot be undone, and chatctl cannot prompt for confirmation",
            "add --yes to confirm",
        ));
    }
    let me = app.client()?.me().await?;
    app.output.note(&consequences(&me.name, me.unread, options.erase_messages));
    if !options.yes && !confirmed(&me.name, '@')? {
        return Err(ClientError::usage("the name does not match; nothing was done"));
    }
    let password = password::obtain(app, &options.password, &me.name, false)?;
    app.client()?
        .delete_account(&password, options.erase_messages)
        .await
        .map_err(|error| explain_unknown(error, &me.name))?;
    app.signed_out()?;
    let object = json!({
        "user": {"name": me.name, "deleted": true},
        "erased": options.erase_messages, "unread": me.unread,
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
         everywhere.\n  The username {name} can never be registered again. This cannot be undone."
    )
}

/// Prompts the user to type the name, and returns whether it matches.
pub(super) fn confirmed(name: &str, sigil: char) -> Result<bool, ClientError> {
    let wrong = |source| ClientError::Io { action: "reading the confirmation".to_owned(), source };
    let mut err = io::stderr().lock();
    write!(err, "Type the name {} to confirm: ", visible_line(name)).map_err(wrong)?;
    err.flush().map_err(wrong)?;
    let mut answer = String::new();
    io::Read::take(io::stdin().lock(), INPUT_BYTES_MAX).read_line(&mut answer).map_err(wrong)?;
    Ok(chat::plain::name(&answer, sigil) == name)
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
