//! `account 2fa`: two-factor authentication with an authenticator app.

use clap::{Args, Subcommand};
use serde_json::json;

use crate::{
    AccountSecurity, ClientError, RecoveryCodes, Secret, TotpEnrollment,
    app::App,
    code_input::{self, CodeArgs},
    discovery::discover,
    output::visible_line,
    password_input::{self, PasswordArgs},
    qr_code,
    reauthentication::CurrentPassword,
};

const ENABLE_HELP: &str = "\
Example:
  chatctl account 2fa enable
  secret=$(chatctl account 2fa enable)       # in a script
  chatctl account 2fa confirm \"$(oathtool --totp --base32 \"$secret\")\"

On a terminal, this shows a QR code and prompts for the first code. Otherwise it prints only the
secret, and `confirm` completes the setup. To move to another app, run it again: --code is then a
code of the old app, which works until the new one is confirmed.";

#[derive(Debug, Subcommand)]
pub(crate) enum SecondFactorCommand {
    /// Show whether two-factor authentication is on, and how many recovery codes are left
    #[command(after_help = "Example:\n  chatctl account 2fa status")]
    Status,
    /// Set up an authenticator app, or move to another one
    #[command(after_help = ENABLE_HELP)]
    Enable(Credentials),
    /// Complete the setup that `enable` began, and print the recovery codes
    #[command(after_help = "Example:\n  chatctl account 2fa confirm 123456 > recovery-codes.txt")]
    Confirm {
        /// The first code from the new app
        new_code: String,
    },
    /// Turn two-factor authentication off
    #[command(after_help = "Example:\n  chatctl account 2fa disable --code 123456")]
    Disable(Credentials),
    /// Replace your recovery codes and print the new ones
    #[command(after_help = "Example:\n  chatctl account 2fa recovery-codes > recovery-codes.txt")]
    RecoveryCodes(Credentials),
}

#[derive(Args, Debug)]
pub(crate) struct Credentials {
    #[command(flatten)]
    password: PasswordArgs,
    #[command(flatten)]
    code: CodeArgs,
}

pub(super) async fn run(app: &App, command: SecondFactorCommand) -> Result<(), ClientError> {
    let client = app.client()?;
    match command {
        SecondFactorCommand::Status => {
            let security = security(app).await?;
            app.output.item(&security, &status_text(&security))
        }
        SecondFactorCommand::Enable(args) => enable(app, &args).await,
        SecondFactorCommand::Confirm { new_code } => {
            finish_enrollment(app, &client.confirm_totp(&new_code).await?).await
        }
        SecondFactorCommand::Disable(args) => {
            let password = password_for_change(app, &args).await?;
            let disable = async |code: &str| client.disable_totp(password.as_deref(), code).await;
            code_input::with_code(app, &args.code, disable).await?;
            app.output.done(&json!({"totp": false}), "two-factor authentication is off")
        }
        SecondFactorCommand::RecoveryCodes(args) => {
            let password = password_for_change(app, &args).await?;
            let replace =
                async |code: &str| client.replace_recovery_codes(password.as_deref(), code).await;
            let codes = code_input::with_code(app, &args.code, replace).await?;
            print_recovery_codes(app, &codes, "the old recovery codes no longer work")
        }
    }
}

async fn security(app: &App) -> Result<AccountSecurity, ClientError> {
    app.client()?.security().await.map_err(|error| {
        let ClientError::Refused { status: status @ 404, code, .. } = error else { return error };
        let message = "this node does not support two-factor authentication".to_owned();
        ClientError::Refused { status, code, message, hint: Some("upgrade the nodes".to_owned()) }
    })
}

fn status_text(security: &AccountSecurity) -> String {
    let required = if security.second_factor_required { " (required by the team)" } else { "" };
    if security.totp {
        format!("on{required}; recovery codes left: {}", security.recovery_codes_left)
    } else {
        format!("off{required}; set it up with `chatctl account 2fa enable`")
    }
}

/// Obtains the password for a change of the existing second factor. Fails before any prompt if there is none.
async fn password_for_change(app: &App, args: &Credentials) -> Result<Option<String>, ClientError> {
    let security = security(app).await?;
    if !security.totp {
        return Err(ClientError::Refused {
            status: 404,
            code: "no_second_factor".to_owned(),
            message: "your account does not use two-factor authentication".to_owned(),
            hint: Some("set it up with `chatctl account 2fa enable`".to_owned()),
        });
    }
    CurrentPassword::of(app, &security)?.obtain(app, &args.password)
}

async fn enable(app: &App, args: &Credentials) -> Result<(), ClientError> {
    let (client, security) = (app.client()?, security(app).await?);
    if !security.totp && args.code.code.is_some() {
        return Err(ClientError::usage_hint(
            "--code is for the app that you replace, but two-factor authentication is off",
            "pass the first code of a new app to `chatctl account 2fa confirm`",
        ));
    }
    let password = CurrentPassword::of(app, &security)?.obtain(app, &args.password)?;
    let enrollment = if security.totp {
        app.output.note("two-factor authentication is already on; this replaces your current app");
        let begin = async |code: &str| client.begin_totp(password.as_deref(), Some(code)).await;
        code_input::with_code(app, &args.code, begin).await?
    } else {
        client.begin_totp(password.as_deref(), None).await?
    };
    let next_step = "complete the setup with `chatctl account 2fa confirm NEW_CODE`";
    if app.output.is_json() || !app.output.is_terminal() {
        return app.output.secret(&enrollment, Some(&enrollment.secret), next_step);
    }
    print_qr_code(app, &enrollment)?;
    if !password_input::can_prompt(app) {
        app.output.note(next_step);
        return Ok(());
    }
    let confirm = async |code: &str| client.confirm_totp(code).await;
    let codes = code_input::with_prompted_code(app, "Code from the new app: ", confirm).await;
    finish_enrollment(app, &codes.inspect_err(|_| app.output.note(next_step))?).await
}

fn print_qr_code(app: &App, enrollment: &TotpEnrollment) -> Result<(), ClientError> {
    app.output.line("Scan this QR code with your authenticator app:\n")?;
    let rows: Vec<&str> = enrollment.qr.iter().map(Secret::expose).collect();
    for line in qr_code::lines(&rows) {
        app.output.line(&app.output.white_on_black(&line))?;
    }
    let secret = visible_line(enrollment.secret.expose());
    app.output.line(&format!("\nOr enter this secret: {secret}\n"))
}

async fn finish_enrollment(app: &App, codes: &RecoveryCodes) -> Result<(), ClientError> {
    let result = "two-factor authentication is on, and your other sessions are logged out";
    print_recovery_codes(app, codes, result)?;
    // A session that had to enroll could not discover the other nodes at login.
    app.store_nodes(discover(app.client()?).await.unwrap_or_default())
}

/// As text, stdout has only the codes, so that they can be redirected to a file.
fn print_recovery_codes(app: &App, codes: &RecoveryCodes, result: &str) -> Result<(), ClientError> {
    let lines: Vec<_> = codes.recovery_codes.iter().map(|it| visible_line(it.expose())).collect();
    app.output.item(codes, &lines.join("\n"))?;
    app.output.note(&format!(
        "{result}\nkeep these recovery codes safe: each replaces the app once, and they are not shown again"
    ));
    Ok(())
}
