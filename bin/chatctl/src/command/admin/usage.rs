//! `admin usage`: the quotas, the recent activity, and the space that files take.

use serde_json::json;

use super::offboarding::counted;
use crate::{
    ClientError, FileSpace, UsageDetails,
    app::App,
    output::{format_size, visible_line},
};

pub(super) async fn usage(app: &App) -> Result<(), ClientError> {
    let client = app.client()?;
    for usage in client.usage().await? {
        let what = visible_line(&usage.what);
        app.output.item(&usage, &format!("{what}: {} of {}", usage.used, usage.limit))?;
    }
    match client.usage_details().await {
        Ok(details) => print_details(app, &details),
        // The node is of the previous release.
        Err(ClientError::Refused { status: 404, .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

fn print_details(app: &App, details: &UsageDetails) -> Result<(), ClientError> {
    for period in &details.periods {
        for (what, used) in [("messages", period.messages), ("active_people", period.active_people)]
        {
            let text = format!("{} in {} days: {used}", what.replace('_', " "), period.days);
            app.output.item(&json!({"what": what, "days": period.days, "used": used}), &text)?;
        }
    }
    let print = |what: &str, label: String, FileSpace { name, files, bytes, .. }: &FileSpace| {
        let name = Some(name).filter(|name| !name.is_empty());
        let (label, size) = (visible_line(&label), format_size(*bytes));
        let text = format!("{label}: {size} in {}", counted(*files, "file"));
        app.output.item(&json!({"what": what, "name": name, "files": files, "used": bytes}), &text)
    };
    details
        .channels
        .iter()
        .try_for_each(|it| print("channel_files", format!("files in #{}", it.name), it))?;
    print("private_files", "files in private conversations".to_owned(), &details.private)?;
    print(
        "other_files",
        "unsent, deleted and kept files, and link previews".to_owned(),
        &details.other,
    )?;
    details
        .people
        .iter()
        .try_for_each(|it| print("user_files", format!("files of @{}", it.name), it))
}
