//! `admin remove-2fa`: removes another user's second factor.

use clap::Args;
use serde_json::json;

use crate::{ClientError, app::App, args::Name};

#[derive(Args, Debug)]
pub(crate) struct RemoveArgs {
    /// The username of the account
    user: Name,
}

pub(super) async fn remove(app: &App, args: RemoveArgs) -> Result<(), ClientError> {
    let RemoveArgs { user: Name(user) } = args;
    app.client()?.remove_totp(&user).await?;
    let text = format!("removed the second factor of {user}");
    app.output.done(&json!({"user": user, "totp": false}), &text)
}
