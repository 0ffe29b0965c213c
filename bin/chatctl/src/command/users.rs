//! `users`: the user directory.

use clap::Args;
use jiff::Timestamp;

use crate::{
    ClientError, User,
    app::{App, Pagination},
    args::Name,
    output::{account_name, visible_line},
};

#[derive(Args, Debug)]
pub(crate) struct UsersArgs {
    /// Username pattern: * matches any text, ? any one character
    glob: Option<String>,
    /// Find users by the beginning of their username, or of a word of their display name
    #[arg(long, value_name = "TEXT", conflicts_with = "glob")]
    find: Option<String>,
    /// List only users with this role
    #[arg(long, value_parser = ["owner", "admin", "member", "guest"])]
    role: Option<String>,
    /// List only users in this state (admins)
    #[arg(long, value_parser = ["active", "suspended", "unclaimed", "password_only", "no_second_factor", "problem"])]
    state: Option<String>,
    /// Maximum number of users
    #[arg(long, value_name = "N", default_value = "50", value_parser = clap::value_parser!(u64).range(1..))]
    limit: u64,
    /// Start after this username
    #[arg(long, value_name = "NAME")]
    after: Option<Name>,
}

pub(super) async fn list(app: &App, args: UsersArgs) -> Result<(), ClientError> {
    let UsersArgs { glob, find, role, state, limit, after } = args;
    let pagination = Pagination { limit, after: after.map(|name| name.0) };
    let client = app.client()?;
    let filters = [("match", &glob), ("q", &find), ("role", &role), ("state", &state)];
    let filters: Vec<_> =
        filters.into_iter().filter_map(|(name, value)| Some((name, value.as_deref()?))).collect();
    let fetch =
        async |after: Option<&str>, limit| client.filter_people(&filters, after, limit).await;
    let text = |user: &User| {
        let fields = user.clone();
        let is_ahead =
            |time: &String| time.parse().is_ok_and(|time: Timestamp| time > Timestamp::now());
        let notes = [
            user.deleted.then(|| "deleted".to_owned()),
            user.suspended.then(|| "suspended".to_owned()),
            fields.until.map(|end| format!("until {}", app.output.time(&end))),
            fields.display_name,
            fields.job_title,
            fields.time_zone,
            super::problems::of_sign_in(user),
            fields.status.filter(|_| fields.status_until.as_ref().is_none_or(is_ahead)),
            fields
                .paused_until
                .filter(is_ahead)
                .map(|end| format!("notifications paused until {}", app.output.time(&end))),
        ];
        let notes: Vec<_> = notes.into_iter().flatten().collect();
        let notes = if notes.is_empty() {
            String::new()
        } else {
            format!(" ({})", visible_line(&notes.join(", ")))
        };
        format!("{} {}{notes}", account_name(&user.name, user.bot), visible_line(&user.role))
    };
    app.list(pagination, fetch, text).await
}
