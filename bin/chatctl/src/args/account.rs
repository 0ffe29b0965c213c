//! How the commands about the own account take a password.

use clap::Args;

#[derive(Args, Debug)]
pub(crate) struct PasswordArgs {
    /// Read the password from stdin
    #[arg(long)]
    pub(crate) password_stdin: bool,
}

/// A new password beside the present one.
#[derive(Args, Debug)]
pub(crate) struct NewPasswordArgs {
    /// Read the present password from the first line of stdin, the new one from the second
    #[arg(long)]
    pub(crate) password_stdin: bool,
}
