//! `admin claim-links`: issues the links with which people take over their imported accounts.

use std::{
    io::{self, IsTerminal as _},
    path::PathBuf,
};

use clap::Args;
use importer::mapping::{Addresses, Mapping};
use serde::Serialize;

use super::email;
use crate::{
    ClaimLink, ClientError, Finding, MAIL_RECIPIENTS_MAX, PAGE_ITEMS_MAX, User,
    app::{App, all_pages},
    args::Name,
    confirm::confirm_yes,
    output::visible_line,
};

pub(super) const HELP: &str = "\
Each link works once, is valid for 30 days, and replaces the account's earlier link. Anyone who has
a link can take over its account, so send each one only to its owner.

Example:
  chatctl admin claim-links
  chatctl admin claim-links alice bob
  chatctl admin claim-links --map slack.mapping.toml --send
  chatctl admin claim-links alice --email alice@example.org
  chatctl admin claim-links --map slack.mapping.toml -o json | jq -r '[.user, .email, .url] | @csv' > links.csv";

#[derive(Args, Debug)]
pub(crate) struct ClaimLinksArgs {
    /// Only these users (every unclaimed account if omitted)
    #[arg(value_name = "USER")]
    users: Vec<Name>,
    /// Show the email addresses from this mapping, which `import --dry-run` writes
    #[arg(long, value_name = "FILE")]
    map: Option<PathBuf>,
    /// Mail each link to its address in the mapping, instead of printing it
    #[arg(long, requires = "map")]
    send: bool,
    /// Mail one user's link to this address, instead of printing it
    #[arg(long, value_name = "ADDRESS", requires = "users", conflicts_with_all = ["map", "send"])]
    email: Option<String>,
    /// Also use the addresses that are matched by name only, after you have checked them
    #[arg(long, requires = "map")]
    trust_names: bool,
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
    let mut users: Vec<String> = args.users.iter().map(|Name(user)| user.clone()).collect();
    users.sort_unstable();
    users.dedup();
    if let Some(address) = &args.email {
        let [user] = &users[..] else {
            return Err(ClientError::usage("--email needs exactly one user"));
        };
        return email::conclude(mail(app, &[(user, address)]).await?, 1);
    }
    let mapping = args.map.as_deref().map(Mapping::read).transpose();
    let mapping = mapping.map_err(|error| ClientError::usage(error.to_string()))?;
    let may_ask = !args.yes && !app.no_input && io::stdin().is_terminal();
    if may_ask
        && users.is_empty()
        && !args.send
        && !confirm_yes("Issue new links for all unclaimed accounts? Earlier links stop working.")?
    {
        return Err(ClientError::usage("no links were issued"));
    }
    let client = app.client()?;
    let earlier = if mapping.is_some() { client.earlier_imports().await? } else { Vec::new() };
    let addresses = mapping.as_ref().map(|it| Addresses::new(it, &earlier));
    if let Some(addresses) = addresses.as_ref().filter(|_| args.send) {
        return send(app, &users, addresses, may_ask, args.trust_names).await;
    }
    let links = client.claim_links(&users).await?;
    if !links.is_empty() {
        print(app, &links, addresses.as_ref(), args.trust_names)?;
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

/// Mails the links of `users`, or of all unclaimed accounts. A link to a wrong address gives the account away, so an
/// address that is matched by name only needs its own confirmation, which `--yes` does not give.
async fn send(
    app: &App,
    users: &[String],
    addresses: &Addresses<'_>,
    may_ask: bool,
    trust_names: bool,
) -> Result<(), ClientError> {
    let client = app.client()?;
    // This fails for anybody but an owner, who would otherwise find no unclaimed accounts.
    client.import_status().await?;
    let mut people =
        all_pages(async |after| client.filter_people(&[], after, PAGE_ITEMS_MAX).await).await?;
    people.retain(|it| is_claimable(it) && (users.is_empty() || users.contains(&it.name)));
    let (mut recipients, mut by_name) = (Vec::new(), Vec::new());
    let skip = |user: &str, reason: &str| {
        app.output.note(&visible_line(&format!("{user}: not sent: {reason}")));
    };
    for user in users.iter().filter(|user| people.iter().all(|it| it.name != **user)) {
        skip(user, "the account is claimed, suspended or not imported");
    }
    for user in &people {
        match addresses.get(&user.name, user.display_name.as_deref()) {
            Some(it) if it.is_confirmed || trust_names => recipients.push((&*user.name, it.email)),
            Some(it) => by_name.push((&*user.name, it.email)),
            None => skip(&user.name, "the mapping has no address for this account; use --email"),
        }
    }
    if may_ask && !by_name.is_empty() {
        let lines = by_name.iter().map(|(user, email)| visible_line(&format!("  {user}: {email}")));
        let list = Vec::from_iter(lines).join("\n");
        if confirm_yes(&format!(
            "These addresses are matched by name only:\n{list}\nDoes each belong to its account?"
        ))? {
            recipients.append(&mut by_name);
        }
    }
    for (user, email) in by_name {
        skip(user, &unconfirmed(email));
    }
    let count = recipients.len();
    let addresses = if count == 1 { "address" } else { "addresses" };
    if may_ask
        && users.is_empty()
        && count > 0
        && !confirm_yes(&format!("Mail claim links to {count} {addresses}?"))?
    {
        return Err(ClientError::usage("no links were mailed"));
    }
    let all = people.len().max(users.len());
    if all == 0 {
        app.output.note("there are no unclaimed accounts, other than suspended ones");
    }
    email::conclude(all - count + mail(app, &recipients).await?, all)
}

fn unconfirmed(email: &str) -> String {
    format!("{email} is matched by name only; check it, and add --trust-names")
}

fn is_claimable(person: &User) -> bool {
    person.unclaimed && !person.suspended
}

/// Mails the links, prints the results, and returns the number of refusals.
async fn mail(app: &App, recipients: &[(&str, &str)]) -> Result<usize, ClientError> {
    let mut failed = 0;
    for batch in recipients.chunks(MAIL_RECIPIENTS_MAX) {
        failed += email::print_results(app, &app.client()?.mail_claim_links(batch).await?)?;
    }
    Ok(failed)
}

/// Prints the links. Scripts mail each to the address beside it, so the addresses follow the rule of [`send`].
fn print(
    app: &App,
    links: &[ClaimLink],
    addresses: Option<&Addresses<'_>>,
    trust_names: bool,
) -> Result<(), ClientError> {
    let Some(addresses) = addresses else {
        return app
            .output
            .table(links, ["user", "display name", "expires", "link"], |link| row(app, link));
    };
    let address = |link: &ClaimLink| {
        let address = addresses.get(&link.user, link.display_name.as_deref())?;
        if address.is_confirmed || trust_names {
            return Some(address.email);
        }
        app.output.note(&visible_line(&format!("{}: {}", link.user, unconfirmed(address.email))));
        None
    };
    let links: Vec<_> =
        links.iter().map(|link| AddressedLink { link, email: address(link) }).collect();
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
