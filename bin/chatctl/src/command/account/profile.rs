//! `account name`, `account profile` and `account status`.

use std::time::Duration;

use clap::Args;
use jiff::Timestamp;
use serde_json::json;

use crate::{ClientError, app::App, args::whole_seconds, output::visible_line};

#[derive(Args, Debug)]
pub(crate) struct NameArgs {
    name: String,
}

pub(super) async fn name(app: &App, args: NameArgs) -> Result<(), ClientError> {
    let NameArgs { name } = args;
    let me = app.client()?.set_profile(json!({"display_name": name})).await?;
    let text = if name.trim().is_empty() {
        format!("display name reset to {}", visible_line(&me.name))
    } else {
        format!("display name set to {}", visible_line(&name))
    };
    app.output.done(&me, &text)
}

#[derive(Args, Debug)]
pub(crate) struct StatusArgs {
    text: String,
    /// Clear the status after this time, such as 2h or 3d
    #[arg(long, value_name = "TIME", value_parser = whole_seconds)]
    lasts: Option<u64>,
}

pub(super) async fn status(app: &App, args: StatusArgs) -> Result<(), ClientError> {
    let StatusArgs { text, lasts } = args;
    let mut status = json!({"status": text});
    if let Some(seconds) = lasts {
        let until = Timestamp::now().checked_add(Duration::from_secs(seconds));
        let until =
            until.map_err(|_overflow| ClientError::usage("the duration in --lasts is too long"))?;
        status["status_until"] = until.to_string().into();
    }
    let me = app.client()?.set_profile(status).await?;
    let confirmation = if text.trim().is_empty() { "status cleared" } else { "status updated" };
    app.output.done(&me, confirmation)
}

#[derive(Args, Debug)]
#[group(required = true)]
pub(crate) struct ProfileArgs {
    /// Your job title
    #[arg(long, value_name = "TEXT")]
    job_title: Option<String>,
    /// The time zone from which others see your local time, such as Europe/Berlin
    #[arg(long, value_name = "ZONE")]
    time_zone: Option<String>,
}

pub(super) async fn details(app: &App, args: ProfileArgs) -> Result<(), ClientError> {
    let change = json!({"job_title": args.job_title, "time_zone": args.time_zone});
    app.output.done(&app.client()?.set_profile(change).await?, "profile updated")
}
