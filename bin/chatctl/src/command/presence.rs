//! `presence`: whether users are online.

use clap::Args;

use crate::{ClientError, app::App, args::Name, output::visible_line};

#[derive(Args, Debug)]
pub(crate) struct PresenceArgs {
    /// Up to 500 usernames
    #[arg(required = true)]
    users: Vec<Name>,
}

pub(super) async fn show(app: &App, args: PresenceArgs) -> Result<(), ClientError> {
    let names: Vec<String> = args.users.into_iter().map(|user| user.0).collect();
    let found = app.client()?.presence(&names).await?;
    for name in names.iter().filter(|name| found.iter().all(|user| user.name != **name)) {
        app.output.note(&format!("there is no user {name}"));
    }
    found.iter().try_for_each(|user| {
        app.output.item(user, &visible_line(&format!("{} {}", user.name, user.presence)))
    })
}
