//! `admin claim-links`: issues the links with which people take over their imported accounts.

use std::{
    io::{self, IsTerminal as _},
    path::PathBuf,
};

use chat::limits::SOURCES_LEVEL;
use clap::Args;
use importer::mapping::{Addresses, Mapping};
use serde::Serialize;

use crate::{
    ClaimLink, ClientError, Finding, app::App, args::Name, confirm::confirm_yes,
    output::visible_line,
};

pub(super) const HELP: &str = "\
Each link works once, is valid for 30 days, and replaces the account's earlier link. Anyone who has
a link can take over its account, so send each one only to its owner.

Example:
  chatctl admin claim-links
  chatctl admin claim-links alice bob
  chatctl admin claim-links --map slack.mapping.toml -o json | jq -r '[.user, .email, .url] | @csv' > links.csv";

#[derive(Args, Debug)]
pub(crate) struct ClaimLinksArgs {
    /// Only these users (every unclaimed account if omitted)
    #[arg(value_name = "USER")]
    users: Vec<Name>,
    /// Show the email addresses from this mapping, which `import --dry-run` writes
    #[arg(long, value_name = "FILE")]
    map: Option<PathBuf>,
    /// Do not ask for confirmation on a terminal
    #[arg(long)]
    yes: bool,
}

#[derive(Serialize)]
struct AddressedLink<'a> {
    #[serde(flatten)]
    link: &'a ClaimLink,
    #[serde(skip_serializing_if = "Option::is_none")]
    email: Option<&'a str>,
}

pub(super) async fn run(app: &App, args: ClaimLinksArgs) -> Result<(), ClientError> {
    let mut users: Vec<String> = args.users.into_iter().map(|Name(user)| user).collect();
    users.sort_unstable();
    users.dedup();
    let mapping = args.map.as_deref().map(Mapping::read).transpose();
    let mapping = mapping.map_err(|error| ClientError::usage(error.to_string()))?;
    let must_ask = users.is_empty() && !args.yes && !app.no_input && io::stdin().is_terminal();
    if must_ask
        && !confirm_yes("Issue new links for all unclaimed accounts? Earlier links stop working.")?
    {
        return Err(ClientError::usage("no links were issued"));
    }
    let client = app.client()?;
    let has_sources = mapping.is_some() && client.cluster().await?.level >= Some(SOURCES_LEVEL);
    let earlier = if has_sources { client.earlier_imports().await? } else { Vec::new() };
    let addresses = mapping.as_ref().map(|it| Addresses::new(it, &earlier));
    let links = client.claim_links(&users).await?;
    if !links.is_empty() {
        print(app, &links, addresses.as_ref())?;
        app.output.note("earlier links of these accounts no longer work");
    } else if users.is_empty() {
        app.output.note("there are no unclaimed accounts, other than suspended ones");
    }
    users.retain(|user| links.iter().all(|link| link.user != *user));
    if users.is_empty() {
        return Ok(());
    }
    Err(ClientError::Found {
        finding: Finding::PartlyRefused,
        message: format!("no link for {}: claimed, suspended or not imported", users.join(", ")),
        hint: Some(
            "unsuspend a suspended user first; for others, run `chatctl admin reset-password USER`"
                .to_owned(),
        ),
    })
}

fn print(
    app: &App,
    links: &[ClaimLink],
    addresses: Option<&Addresses<'_>>,
) -> Result<(), ClientError> {
    let Some(addresses) = addresses else {
        return app
            .output
            .table(links, ["user", "display name", "expires", "link"], |link| row(app, link));
    };
    let address = |link: &ClaimLink| addresses.get(&link.user, link.display_name.as_deref());
    let unconfirmed = links.iter().filter_map(address).filter(|it| !it.is_confirmed).count();
    if unconfirmed > 0 {
        app.output.note(&format!(
            "warning: {unconfirmed} of the addresses are matched by name only; they are right only if the mapping \
             belongs to the export that created the accounts"
        ));
    }
    let links: Vec<_> = links
        .iter()
        .map(|link| AddressedLink { link, email: address(link).map(|it| it.email) })
        .collect();
    app.output.table(&links, ["user", "display name", "email", "expires", "link"], |it| {
        let [user, display_name, expires, url] = row(app, it.link);
        [user, display_name, visible_line(it.email.unwrap_or("-")), expires, url]
    })
}

fn row(app: &App, link: &ClaimLink) -> [String; 4] {
    [
        visible_line(&link.user),
        visible_line(link.display_name.as_deref().unwrap_or("-")),
        app.output.time(&link.expires),
        visible_line(&link.url),
    ]
}
