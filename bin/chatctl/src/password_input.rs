//! Password input, in order of precedence: `--password-stdin`, the environment, the profile's command, a prompt.
//!
//! A password is never echoed, and never passed as an argument, which other local users could see.

use std::{
    env::VarError,
    io::{self, BufRead, IsTerminal},
    process::{Command, Stdio},
};

use clap::Args;

use crate::{ClientError, app::App, output::visible_line, reauthentication::CurrentPassword};

/// Maximum password length in bytes.
const PASSWORD_BYTES_MAX: u64 = 4096;
/// Maximum output of `password_command`. Password managers print notes after the first line.
const COMMAND_OUTPUT_BYTES_MAX: u64 = 1 << 20;

#[derive(Args, Debug)]
pub(crate) struct PasswordArgs {
    /// Read the password from stdin
    #[arg(long)]
    pub(crate) password_stdin: bool,
}

/// Whether a prompt is allowed and a terminal can show it.
pub(crate) fn can_prompt(app: &App) -> bool {
    !app.no_input && (io::stderr().is_terminal() || io::stdin().is_terminal())
}

/// Obtains a password; a new one is prompted for twice.
pub(crate) fn obtain(
    app: &App,
    args: &PasswordArgs,
    name: &str,
    is_new: bool,
) -> Result<String, ClientError> {
    if args.password_stdin {
        return first_line(io::stdin().lock(), "stdin");
    }
    match std::env::var("HOLDFAST_PASSWORD") {
        Ok(password) => return Ok(password),
        Err(VarError::NotPresent) => {}
        Err(VarError::NotUnicode(_)) => {
            return Err(ClientError::usage("HOLDFAST_PASSWORD is not valid UTF-8"));
        }
    }
    if let Some(command) = &app.config.password_command {
        return from_command(command);
    }
    if !can_prompt(app) {
        return Err(ClientError::usage_hint(
            "a password is required, but chatctl cannot prompt for it",
            "use --password-stdin, HOLDFAST_PASSWORD or password_command in the profile",
        ));
    }
    let password = prompt_password(&format!("Password for {}: ", visible_line(name)))?;
    if is_new && prompt_password("Repeat password: ")? != password {
        return Err(ClientError::usage("the passwords do not match; nothing was done"));
    }
    Ok(password)
}

/// Obtains the current password, unless it can be omitted, and the new one.
pub(crate) fn obtain_new(
    app: &App,
    from_stdin: bool,
    name: &str,
    current: CurrentPassword,
) -> Result<(Option<String>, String), ClientError> {
    if from_stdin {
        let mut stdin = io::stdin().lock();
        let first = first_line(&mut stdin, "the first line of stdin")?;
        if current != CurrentPassword::Required && stdin.fill_buf().is_ok_and(<[u8]>::is_empty) {
            return Ok((None, first));
        }
        return Ok((Some(first), first_line(&mut stdin, "the second line of stdin")?));
    }
    if app.no_input || !io::stdin().is_terminal() {
        return Err(ClientError::usage_hint(
            "a new password is required, but chatctl cannot prompt for it",
            if current == CurrentPassword::Required {
                "use --password-stdin, with the current password on the first line and the new one on the second"
            } else {
                "use --password-stdin, with only the new password"
            },
        ));
    }
    let current = current.obtain(app, &PasswordArgs { password_stdin: false })?;
    let new = prompt_password(&format!("New password for {}: ", visible_line(name)))?;
    if prompt_password("Repeat password: ")? != new {
        return Err(ClientError::usage("the passwords do not match; nothing was done"));
    }
    Ok((current, new))
}

/// Obtains an invite link or token from a prompt or stdin. Like a password, it is a secret.
pub(crate) fn obtain_token(app: &App) -> Result<String, ClientError> {
    obtain_secret(app, "Invite link or token: ", "invite link or token")
}

/// Obtains one line from stdin, or from a prompt that does not echo. `name` describes it in errors.
pub(crate) fn obtain_secret(app: &App, prompt: &str, name: &str) -> Result<String, ClientError> {
    let mut token = String::new();
    if !io::stdin().is_terminal() {
        token = bounded_read::line(io::stdin().lock(), PASSWORD_BYTES_MAX)
            .map_err(|error| ClientError::usage(format!("no {name} from stdin: {error}")))?;
    } else if !app.no_input {
        token = rpassword::prompt_password(prompt).map_err(|source| ClientError::Io {
            action: "reading the terminal".to_owned(),
            source,
        })?;
    }
    if token.trim().is_empty() {
        return Err(ClientError::usage(format!("no {name}: pass it on stdin")));
    }
    Ok(token.trim().to_owned())
}

fn prompt_password(prompt: &str) -> Result<String, ClientError> {
    rpassword::prompt_password(prompt).map_err(|source| ClientError::Usage {
        message: format!("cannot read the password from the terminal: {source}"),
        hint: Some("use --password-stdin or HOLDFAST_PASSWORD".to_owned()),
    })
}

fn from_command(command: &str) -> Result<String, ClientError> {
    let wrong = |source_name: String| {
        ClientError::usage(format!("password_command {command:?}: {source_name}"))
    };
    let mut child = Command::new("sh")
        .args(["-c", command])
        .stdout(Stdio::piped())
        .spawn()
        .map_err(|error| wrong(error.to_string()))?;
    // This closes the pipe, which ends a command that is still writing.
    let stdout = child.stdout.take().expect("stdout is piped");
    let output = bounded_read::to_end(stdout, COMMAND_OUTPUT_BYTES_MAX)
        .map_err(|error| wrong(format!("cannot read its output: {error}")));
    let status = child.wait().map_err(|error| wrong(error.to_string()))?;
    let output = output?;
    if !status.success() {
        return Err(wrong(status.to_string()));
    }
    first_line(output.as_slice(), "password_command")
}

fn first_line(from: impl BufRead, source_name: &str) -> Result<String, ClientError> {
    let line = bounded_read::line(from, PASSWORD_BYTES_MAX)
        .map_err(|error| ClientError::usage(format!("no password from {source_name}: {error}")))?;
    let password = line.trim_end_matches(['\n', '\r']);
    if password.is_empty() {
        return Err(ClientError::usage(format!("no password from {source_name}: it is empty")));
    }
    Ok(password.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_the_first_line() {
        assert_eq!(first_line(&b"secret word\r\nmore"[..], "x").unwrap(), "secret word");
        assert_eq!(first_line(&b" kept "[..], "x").unwrap(), " kept ");
        assert_eq!(first_line(&b""[..], "x").unwrap_err().exit_code(), 2);
        assert_eq!(first_line(&b"\n"[..], "x").unwrap_err().exit_code(), 2);
    }

    #[test]
    fn password_command_returns_its_first_line_or_fails() {
        assert_eq!(from_command("printf 'a b\\nc'").unwrap(), "a b");
        let failed = from_command("exit 3").unwrap_err().to_string();
        assert!(failed.contains("exit 3") && failed.contains("exit status: 3"), "{failed}");
    }
}
