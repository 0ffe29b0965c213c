//! `mentions`: the messages that mention the user.

use clap::Args;

use crate::{
    ClientError, Mention,
    app::{App, Pagination},
};

#[derive(Args, Debug)]
pub(crate) struct MentionsArgs {
    /// Maximum number of messages
    #[arg(long, value_name = "N", default_value = "50", value_parser = clap::value_parser!(u64).range(1..))]
    limit: u64,
    /// Start after this message id
    #[arg(long, value_name = "ID")]
    after: Option<u64>,
}

pub(super) async fn list(app: &App, args: MentionsArgs) -> Result<(), ClientError> {
    let pagination = Pagination { limit: args.limit, after: args.after.map(|id| id.to_string()) };
    let client = app.client()?;
    let fetch = async |after: Option<&str>, limit| client.mentions(after, Some(limit)).await;
    let text = |mention: &Mention| {
        let unread = if mention.unread { app.output.bold(" (unread)") } else { String::new() };
        format!("{}{unread}", app.output.message_text(&mention.message))
    };
    app.list(pagination, fetch, text).await
}
