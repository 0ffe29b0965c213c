//! Password arguments of the account commands.

use clap::Args;

#[derive(Args, Debug)]
pub(crate) struct PasswordArgs {
    /// Read the password from stdin
    #[arg(long)]
    pub(crate) password_stdin: bool,
}

/// Arguments for changing a password.
#[derive(Args, Debug)]
pub(crate) struct NewPasswordArgs {
    /// Read the current password from the first line of stdin and the new one from the second
    #[arg(long)]
    pub(crate) password_stdin: bool,
}
