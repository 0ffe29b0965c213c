//! Invite links: `admin invite` and `admin invites`.

use std::io;

use clap::Args;
use comfy_table::{Table, presets};
use jiff::Timestamp;
use serde_json::json;

use super::email;
use crate::{
    ClientError, Invitation, InviteTerms, MailedInvites, SkippedRow,
    app::App,
    args::{ChannelName, when, whole_seconds},
    command::problems,
    output::{columns, visible_line},
};

/// Maximum size of a list of addresses on stdin.
const LIST_BYTES_MAX: u64 = 64 << 10;
/// Ends a list, so that a table's header does not apply to the next value of `--email`. A node of 0.8.0 ignores
/// this line.
const LIST_SEPARATOR: &str = "\n\u{1e}\n";

pub(super) const HELP: &str = "\
Example:
  chatctl admin invite
  chatctl admin invite --uses 20 --expires 7d --channel general
  chatctl admin invite --email alice@example.org --email 'Bob <bob@example.org>, carol@example.org'
  chatctl admin invite --email - < people.csv
  chatctl admin invite --guest --channel launch --until '2027-03-31 18:00'
  chatctl admin invite --revoke 4711";

#[derive(Args, Debug)]
pub(crate) struct InviteArgs {
    /// Maximum number of uses (1 if omitted)
    #[arg(long, value_name = "N")]
    uses: Option<u32>,
    /// Time until the invite expires, such as 12h (7d if omitted)
    #[arg(long, value_name = "TIME", value_parser = whole_seconds)]
    expires: Option<u64>,
    /// Add invited users to this channel; repeat for several channels
    #[arg(long, value_name = "NAME")]
    channel: Vec<ChannelName>,
    /// Invite guests, who see only their own conversations and the people in them
    #[arg(long, requires = "channel")]
    guest: bool,
    /// End the guests' access at this time, such as 'tomorrow 18:00' or '2027-03-01 14:30'
    #[arg(long, value_name = "TIME", requires = "guest", value_parser = |text: &str| when::at(text, &when::now()))]
    until: Option<Timestamp>,
    /// Mail a single-use link to this address, or to each in a list or CSV table; repeat for more, or use - for stdin
    #[arg(long, value_name = "ADDRESS", conflicts_with = "uses")]
    email: Vec<String>,
    /// Revoke this invite instead of creating one
    #[arg(long, value_name = "ID", conflicts_with_all = ["uses", "expires", "channel", "guest", "until", "email"])]
    revoke: Option<u64>,
}

pub(super) async fn invite(app: &App, args: &InviteArgs) -> Result<(), ClientError> {
    let client = app.client()?;
    if let Some(id) = args.revoke {
        client.revoke_invite(id).await?;
        let text = format!("revoked invite {id}");
        return app.output.done(&json!({"id": id.to_string(), "revoked": true}), &text);
    }
    let mut terms = InviteTerms::default();
    (terms.uses, terms.expires_in_s, terms.guest) = (args.uses, args.expires, args.guest);
    terms.channels = args.channel.iter().map(|name| name.0.clone()).collect();
    terms.until = args.until.map(|end| format!("{end:.3}"));
    if args.email.is_empty() {
        print_link(app, &client.create_invite(&terms).await?)?;
        note_end(app, &terms);
        return Ok(());
    }
    let MailedInvites { items: results, skipped, .. } =
        client.mail_invite_list(&address_list(&args.email)?, &terms).await?;
    let failed = email::print_results(app, &results)?;
    for row in &skipped {
        note_skipped(app, row);
    }
    if failed < results.len() {
        note_end(app, &terms);
    }
    email::conclude(failed, results.len())
}

/// Writes to stderr, because a line on stdout without an error means that a mail is queued.
fn note_skipped(app: &App, row: &SkippedRow) {
    let SkippedRow { line, email, reason, .. } = row;
    if app.output.is_json() {
        let row =
            json!({"line": line, "email": visible_line(email), "reason": visible_line(reason)});
        app.output.note(&json!({"skipped": row}).to_string());
    } else {
        app.output
            .note(visible_line(&format!("skipped line {line} ({reason}) {email}")).trim_end());
    }
}

fn note_end(app: &App, terms: &InviteTerms) {
    if let Some(end) = &terms.until {
        app.output.note(&format!("guest access ends {}", app.output.time_with_offset(end)));
    }
}

/// Joins the values of `--email` into one text, which the node splits.
fn address_list(values: &[String]) -> Result<String, ClientError> {
    let lists = values.iter().map(|it| if it == "-" { read_list() } else { Ok(it.clone()) });
    Ok(lists.collect::<Result<Vec<_>, _>>()?.join(LIST_SEPARATOR))
}

fn read_list() -> Result<String, ClientError> {
    let bytes = bounded_read::to_end(io::stdin(), LIST_BYTES_MAX).map_err(|error| {
        let is_too_large = error.kind() == io::ErrorKind::FileTooLarge;
        ClientError::usage_hint(
            format!("cannot read the addresses from stdin: {error}"),
            if is_too_large { "split the list" } else { "redirect a text file to it" },
        )
    })?;
    // A byte order mark selects UTF-16. Bytes of other encodings are replaced, which is harmless in a name, and makes
    // an address invalid.
    let (list, ..) = encoding_rs::UTF_8.decode(&bytes);
    if list.contains('\0') {
        return Err(ClientError::usage_hint(
            "the list on stdin is not text",
            "save it as CSV in UTF-8",
        ));
    }
    Ok(list.into_owned())
}

fn print_link(app: &App, invite: &Invitation) -> Result<(), ClientError> {
    app.output.item(invite, &visible_line(invite.link.as_deref().unwrap_or_default()))?;
    let people =
        if invite.uses == 1 { "one person".into() } else { format!("{} people", invite.uses) };
    app.output.note(&format!("valid for {people}, until {}", app.output.time(&invite.expires)));
    if let Some(problem) = problems::describe(invite.problem.as_ref(), None) {
        app.output.note(&format!("warning: {problem}"));
    }
    Ok(())
}

pub(super) async fn list(app: &App) -> Result<(), ClientError> {
    let invites = app.client()?.invites().await?;
    if app.output.is_json() {
        return invites.iter().try_for_each(|invite| app.output.item(invite, ""));
    }
    let (has_guests, has_mails) =
        (invites.iter().any(|it| it.guest), invites.iter().any(|it| it.email.is_some()));
    let mut header = vec!["id", "used", "until", "by", "channels"];
    header.extend(has_guests.then_some("role"));
    header.extend(has_mails.then_some(["email", "delivery"]).into_iter().flatten());
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_header(header);
    for invite in &invites {
        let Invitation { by, guest, until, email, delivery, .. } = invite;
        let channels: Vec<_> = invite.channels.iter().map(|name| format!("#{name}")).collect();
        let mut row = vec![
            invite.id.to_string(),
            format!("{} of {}", invite.used, invite.uses),
            app.output.time(&invite.expires),
            visible_line(by),
            visible_line(&channels.join(" ")),
        ];
        row.extend(has_guests.then(|| match until.as_deref().map(visible_line) {
            Some(end) => format!("guest until {}", app.output.time(&end)),
            None if *guest => "guest".to_owned(),
            None => "member".to_owned(),
        }));
        row.extend(email.iter().chain(delivery).map(|it| visible_line(it)));
        table.add_row(row);
    }
    app.output.line(&columns(&table))?;
    for invite in &invites {
        let unsent = invite.delivery_error.as_deref().map(visible_line);
        for reason in problems::describe(invite.problem.as_ref(), None).into_iter().chain(unsent) {
            app.output.line(&format!("invite {}: {reason}", invite.id))?;
        }
    }
    Ok(())
}
