//! Composes the mails from the texts of the catalogs.
//!
//! Mails are plain text. Whatever a user wrote is one line, so it cannot pass for a line of ours.

use catalogs::Language;
use chat::{AccountId, MessageView, State, guests::GuestTerms};
use smtp::{Address, Mail};

use crate::{
    clock::utc::rfc3339,
    service::{
        NodeFinding, Service,
        features::{
            link::Link,
            push::notification::{self, one_line, preferred_language},
        },
    },
};

/// Conversations that one notification lists.
pub(crate) const CONVERSATIONS_MAX: usize = 20;
const NAME_CHARS_MAX: usize = 64;
/// A finding may quote another server's error.
const FINDING_CHARS_MAX: usize = 900;

/// The subject and the text of a mail.
pub(crate) struct Text {
    subject: String,
    body: String,
}

/// Writes the mails of one team in one language.
pub(crate) struct Writer {
    pub(crate) language: Language,
    team: String,
    address: String,
}

/// One conversation in a notification.
pub(crate) struct Missed {
    /// The author, and the conversation unless it is direct.
    pub(crate) title: String,
    pub(crate) url: String,
    /// The message, if the team allows its text.
    pub(crate) message: Option<MessageView>,
}

impl Text {
    pub(crate) fn mail(self, to: Address, id: String, time_us: u64) -> Mail {
        Mail { to, subject: self.subject, text: self.body, id, time_us, unsubscribe: None }
    }
}

impl Service {
    /// Returns a writer for the language of an account.
    pub(crate) fn writer(&self, account: AccountId) -> Writer {
        let address = self.address().trim_end_matches('/').to_owned();
        let state = self.inner.fold.state();
        Writer {
            language: preferred_language(&state, account).unwrap_or_default(),
            team: one_line(state.team_name().unwrap_or(&self.inner.cluster_name), NAME_CHARS_MAX),
            address,
        }
    }
}

/// An account's display name with its username, which nobody else can have.
pub(crate) fn full_name(state: &State, account: AccountId) -> String {
    let username = state.name(account).unwrap_or_default();
    match state.display_name(account) {
        Some(name) => format!("{} (@{username})", one_line(&name, NAME_CHARS_MAX)),
        None => format!("@{username}"),
    }
}

/// Such as `2027-01-31 17:00 UTC`.
fn time(time_us: u64) -> String {
    format!("{} UTC", rfc3339(time_us).chars().take(16).collect::<String>().replace('T', " "))
}

impl Writer {
    /// Returns the text `mail.KEY`. Each can name the team.
    fn text(&self, key: &str, values: &[(&str, &str)]) -> String {
        self.language.text(&format!("mail.{key}"), &[values, &[("team", &self.team)]].concat())
    }

    /// A mail whose purpose is a link. `origin` has the lines before its text, and `otherwise` is the key of the sentence
    /// for somebody who did not expect it.
    fn with_link(
        &self,
        kind: &str,
        (origin, user): (&str, &str),
        link: &Link,
        otherwise: &str,
    ) -> Text {
        let lead = self.text(&format!("{kind}.text"), &[("user", user)]);
        let validity = self.text("validity", &[("time", &time(link.expires_us))]);
        let otherwise = self.text(otherwise, &[]);
        Text {
            subject: self.text(&format!("{kind}.subject"), &[]),
            body: format!("{origin}{lead}\n\n{}\n\n{validity}\n{otherwise}\n", link.url),
        }
    }

    /// A mail that reports an event, and ends with the team's address.
    fn notice(&self, kind: &str, values: &[(&str, &str)]) -> Text {
        let text = self.text(&format!("{kind}.text"), values);
        Text {
            subject: self.text(&format!("{kind}.subject"), values),
            body: format!("{text}\n\n{}/\n", self.address),
        }
    }

    pub(crate) fn invite(&self, inviter: &str, guest: Option<GuestTerms>, link: &Link) -> Text {
        let role = if guest.is_some() { "invite.guest" } else { "invite.member" };
        let until = guest.and_then(|it| it.until_us).map(time);
        let end = until.map(|until| self.text("invite.end", &[("time", &until)]) + "\n");
        let origin =
            format!("{}\n{}", self.text(role, &[("inviter", inviter)]), end.unwrap_or_default());
        self.with_link("invite", (&origin, ""), link, "unexpected")
    }

    pub(crate) fn claim(&self, user: &str, link: &Link) -> Text {
        self.with_link("claim", ("", user), link, "unexpected")
    }

    /// `by` is the admin who has requested the link, unless the recipient has.
    pub(crate) fn reset(&self, user: &str, by: Option<&str>, link: &Link) -> Text {
        let origin = by.map(|by| self.text("reset.origin", &[("by", by)]) + "\n");
        self.with_link("reset", (&origin.unwrap_or_default(), user), link, "reset.unexpected")
    }

    pub(crate) fn confirmation(&self, user: &str, link: &Link) -> Text {
        self.with_link("confirm", ("", user), link, "unexpected")
    }

    /// The notice that a reset link from another person was used, which also removes the address.
    pub(crate) fn reset_by(&self, user: &str, by: &str) -> Text {
        self.notice("was_reset", &[("user", user), ("by", by)])
    }

    pub(crate) fn removal(&self, user: &str) -> Text {
        self.notice("removal", &[("user", user)])
    }

    pub(crate) fn test(&self, node: u64) -> Text {
        self.notice("test", &[("node", &node.to_string())])
    }

    /// An alert to an owner. Its findings are in English, like the manual and the commands that they refer to.
    pub(crate) fn alert(&self, findings: &[NodeFinding]) -> Text {
        let address = &self.address;
        let [subject, lead, end] =
            ["alert.subject", "alert.text", "alert.end"].map(|key| self.text(key, &[]));
        let items = findings.iter().map(|NodeFinding { code, detail, fix, .. }| {
            let detail = one_line(detail, FINDING_CHARS_MAX);
            let fix = self.text("alert.fix", &[("fix", fix)]);
            format!("- {detail} ({code})\n  {fix}\n  {address}/help/findings/{code}")
        });
        let items = Vec::from_iter(items).join("\n\n");
        Text { subject, body: format!("{lead}\n\n{items}\n\n{end}\n{address}/#/cluster\n") }
    }

    /// The notice to an owner that off-site backups now go to this URL, or nowhere.
    pub(crate) fn offsite_change(&self, place: Option<&str>) -> Text {
        let address = &self.address;
        let [subject, on, off, end] =
            ["subject", "on", "off", "end"].map(|key| self.text(&format!("offsite.{key}"), &[]));
        let lead = place.map_or(off, |place| format!("{on}\n{place}"));
        Text { subject, body: format!("{lead}\n\n{end}\n{address}/help/operations/offsite\n") }
    }

    /// The notice to an owner that a rescue link was created on this node's host.
    pub(crate) fn rescue(&self, user: &str, node: u64) -> Text {
        let node = node.to_string();
        let [subject, text] = ["rescue.subject", "rescue.text"]
            .map(|key| self.text(key, &[("user", user), ("node", &node)]));
        Text {
            subject,
            body: format!("{text}\n{}/help/admin/sign-in#rescuing-an-owner\n", self.address),
        }
    }

    /// A notification of `missed`, and of further conversations if `count` is greater.
    pub(crate) fn notification(&self, missed: &[Missed], count: usize, unsubscribe: &Link) -> Text {
        let subject = match missed {
            [Missed { title, .. }] => self.text("unread.subject", &[("title", title)]),
            _ => self.text("unread.subject.several", &[("count", &count.to_string())]),
        };
        let mut parts = vec![self.text("unread.text", &[])];
        parts.extend(missed.iter().map(|Missed { title, url, message }| {
            let quote =
                message.as_ref().and_then(notification::summary).map(|text| format!("> {text}\n"));
            let from = self.text("unread.from", &[("title", title)]);
            format!("{from}\n{}{url}", quote.unwrap_or_default())
        }));
        if let more @ 1.. = count - missed.len() {
            parts.push(self.text("unread.more", &[("count", &more.to_string())]));
        }
        let stop = self.text("unread.stop", &[]);
        Text { subject, body: format!("{}\n\n{stop}\n{}\n", parts.join("\n\n"), unsubscribe.url) }
    }
}
