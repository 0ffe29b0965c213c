//! The wording of the mails, in each language of the web client.
//!
//! Mails are plain text. Whatever a user wrote is one line, so it cannot pass for a line of ours.

use chat::{AccountId, MessageView, State, guests::GuestTerms};
use smtp::{Address, Mail};

use crate::{
    clock::utc::rfc3339,
    service::{
        NodeFinding, Service,
        features::{
            link::Link,
            push::notification::{self, Language, one_line},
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
            language: Language::of(
                state.preference(account, "language".to_owned()).unwrap_or_default(),
            ),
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
    fn choose<T>(&self, english: T, german: T) -> T {
        match self.language {
            Language::English => english,
            Language::German => german,
        }
    }

    /// A mail whose purpose is a link, with the sentence for somebody who did not expect it.
    fn with_link(&self, subject: String, lead: &str, link: &Link, otherwise: &str) -> Text {
        let until = time(link.expires_us);
        let validity = self.choose(
            format!("The link works once, until {until}."),
            format!("Der Link funktioniert einmal, bis {until}."),
        );
        Text { subject, body: format!("{lead}\n\n{}\n\n{validity}\n{otherwise}\n", link.url) }
    }

    fn unexpected(&self) -> &'static str {
        self.choose(
            "If you did not expect this e-mail, you can ignore it.",
            "Wenn du diese E-Mail nicht erwartet hast, kannst du sie ignorieren.",
        )
    }

    pub(crate) fn invite(&self, inviter: &str, guest: Option<GuestTerms>, link: &Link) -> Text {
        let team = &self.team;
        let role = if guest.is_some() { self.choose(" as a guest", " als Gast") } else { "" };
        let end = guest.and_then(|it| it.until_us).map(time).map(|until| {
            self.choose(
                format!("Your access ends on {until}.\n"),
                format!("Dein Zugang endet am {until}.\n"),
            )
        });
        let end = end.unwrap_or_default();
        let (subject, lead) = self.choose(
            (
                format!("Invitation to {team}"),
                format!(
                    "{inviter} has invited you to {team}{role}.\n{end}Create your account here:"
                ),
            ),
            (
                format!("Einladung zu {team}"),
                format!(
                    "{inviter} hat dich{role} zu {team} eingeladen.\n{end}Erstelle hier dein Konto:"
                ),
            ),
        );
        self.with_link(subject, &lead, link, self.unexpected())
    }

    pub(crate) fn claim(&self, user: &str, link: &Link) -> Text {
        let team = &self.team;
        let (subject, lead) = self.choose(
            (
                format!("Your account at {team}"),
                format!("{team} has moved its chat, and your messages are already there.\nActivate your account @{user} here:"),
            ),
            (
                format!("Dein Konto bei {team}"),
                format!("Der Chat von {team} ist umgezogen, und deine Nachrichten sind schon dort.\nAktiviere hier dein Konto @{user}:"),
            ),
        );
        self.with_link(subject, &lead, link, self.unexpected())
    }

    /// `by` is the admin who has requested the link, unless the recipient has.
    pub(crate) fn reset(&self, user: &str, by: Option<&str>, link: &Link) -> Text {
        let team = &self.team;
        let origin = by.map_or_else(String::new, |by| {
            self.choose(
                format!("{by} has requested this link for you. Do not pass it on, not even to an admin.\n"),
                format!("{by} hat diesen Link für dich angefordert. Gib ihn nicht weiter, auch nicht an einen Admin.\n"),
            )
        });
        let (subject, lead, otherwise) = self.choose(
            (
                format!("Reset your password for {team}"),
                format!("{origin}Choose a new password for your account @{user} at {team} here:"),
                "If you do not need a new password, ignore this e-mail. Your password stays as it is.",
            ),
            (
                format!("Passwort für {team} zurücksetzen"),
                format!("{origin}Wähle hier ein neues Passwort für dein Konto @{user} bei {team}:"),
                "Wenn du kein neues Passwort brauchst, ignoriere diese E-Mail. Dein Passwort bleibt unverändert.",
            ),
        );
        self.with_link(subject, &lead, link, otherwise)
    }

    pub(crate) fn confirmation(&self, user: &str, link: &Link) -> Text {
        let team = &self.team;
        let (subject, lead) = self.choose(
            (
                format!("Confirm your e-mail address for {team}"),
                format!("Confirm this address for your account @{user} at {team} here:"),
            ),
            (
                format!("E-Mail-Adresse für {team} bestätigen"),
                format!("Bestätige hier diese Adresse für dein Konto @{user} bei {team}:"),
            ),
        );
        self.with_link(subject, &lead, link, self.unexpected())
    }

    /// The notice that a reset link from another person was used, which also removes the address.
    pub(crate) fn reset_by(&self, user: &str, by: &str) -> Text {
        let Self { team, address, .. } = self;
        let (subject, body) = self.choose(
            (
                format!("Your password for {team} was reset"),
                format!(
                    "The password of your account @{user} at {team} was reset with a link from {by}. This address no \
                     longer belongs to the account; add it again in the account settings.\n\n\
                     If that was not you, tell an owner at once.\n\n{address}/\n"
                ),
            ),
            (
                format!("Dein Passwort für {team} wurde zurückgesetzt"),
                format!(
                    "Das Passwort deines Kontos @{user} bei {team} wurde mit einem Link von {by} zurückgesetzt. Diese \
                     Adresse gehört nicht mehr zum Konto; füge sie in den Kontoeinstellungen wieder hinzu.\n\n\
                     Wenn du das nicht warst, wende dich sofort an einen Eigentümer.\n\n{address}/\n"
                ),
            ),
        );
        Text { subject, body }
    }

    pub(crate) fn removal(&self, user: &str) -> Text {
        let Self { team, address, .. } = self;
        let (subject, body) = self.choose(
            (
                format!("Your e-mail address at {team} has changed"),
                format!(
                    "This address no longer belongs to the account @{user} at {team}. It was changed or removed in the \
                     account settings, or a password-reset link was used.\n\n\
                     If that was not you, tell an admin at once.\n\n{address}/\n"
                ),
            ),
            (
                format!("Deine E-Mail-Adresse bei {team} wurde geändert"),
                format!(
                    "Diese Adresse gehört nicht mehr zum Konto @{user} bei {team}. Sie wurde in den Kontoeinstellungen \
                     geändert oder entfernt, oder ein Link zum Zurücksetzen des Passworts wurde verwendet.\n\n\
                     Wenn du das nicht warst, wende dich sofort an einen Admin.\n\n{address}/\n"
                ),
            ),
        );
        Text { subject, body }
    }

    pub(crate) fn test(&self, node: u64) -> Text {
        let Self { team, address, .. } = self;
        let (subject, body) = self.choose(
            (
                format!("Test e-mail from {team}"),
                format!("Node {node} can send e-mail.\n\n{address}/\n"),
            ),
            (
                format!("Test-E-Mail von {team}"),
                format!("Knoten {node} kann E-Mails senden.\n\n{address}/\n"),
            ),
        );
        Text { subject, body }
    }

    /// An alert to an owner. Its findings are in English, like the manual and the commands that they refer to.
    pub(crate) fn alert(&self, findings: &[NodeFinding]) -> Text {
        let Self { team, address, .. } = self;
        let (subject, lead, label, end) = self.choose(
            (
                format!("[{team}] The chat servers need attention"),
                format!("The servers of {team} report these problems:"),
                "Fix",
                "Owners get this e-mail at most once a day, until the problems are fixed. Current status:",
            ),
            (
                format!("[{team}] Die Chatserver müssen gewartet werden"),
                format!("Die Server von {team} melden diese Probleme:"),
                "Lösung",
                "Du erhältst diese E-Mail höchstens einmal am Tag, bis die Probleme behoben sind. Aktueller Status:",
            ),
        );
        let items = findings.iter().map(|NodeFinding { code, detail, fix, .. }| {
            let detail = one_line(detail, FINDING_CHARS_MAX);
            format!("- {detail} ({code})\n  {label}: {fix}\n  {address}/help/findings/{code}")
        });
        let items = Vec::from_iter(items).join("\n\n");
        Text { subject, body: format!("{lead}\n\n{items}\n\n{end}\n{address}/#/cluster\n") }
    }

    /// The notice to an owner that off-site backups now go to this URL, or nowhere.
    pub(crate) fn offsite_change(&self, place: Option<&str>) -> Text {
        let Self { team, address, .. } = self;
        let (subject, on, off, end) = self.choose(
            (
                format!("[{team}] The off-site backups were changed"),
                format!("Encrypted backups of {team} now go to:"),
                format!("The off-site backups of {team} were turned off."),
                "Only somebody with access to one of the servers can do this. If you did not expect it, check them.",
            ),
            (
                format!("[{team}] Die externen Backups wurden geändert"),
                format!("Verschlüsselte Backups von {team} gehen jetzt an:"),
                format!("Die externen Backups von {team} wurden ausgeschaltet."),
                "Das kann nur, wer Zugriff auf einen der Server hat. Wenn du damit nicht gerechnet hast, prüfe sie.",
            ),
        );
        let lead = place.map_or(off, |place| format!("{on}\n{place}"));
        Text { subject, body: format!("{lead}\n\n{end}\n{address}/help/operations/offsite\n") }
    }

    /// The notice to an owner that a rescue link was created on this node's host.
    pub(crate) fn rescue(&self, user: &str, node: u64) -> Text {
        let Self { team, address, .. } = self;
        let (subject, body) = self.choose(
            (
                format!("[{team}] A rescue link was created for @{user}"),
                format!(
                    "Somebody on the server of node {node} has created a rescue link for the account @{user} at {team}. It \
                     sets a new password and removes two-factor authentication.\n\n\
                     If you did not expect this, check that server."
                ),
            ),
            (
                format!("[{team}] Für @{user} wurde ein Notfall-Link erstellt"),
                format!(
                    "Jemand hat auf dem Server von Knoten {node} einen Notfall-Link für das Konto @{user} bei {team} \
                     erstellt. Er setzt ein neues Passwort und entfernt die Zwei-Faktor-Authentifizierung.\n\n\
                     Wenn du damit nicht gerechnet hast, prüfe diesen Server."
                ),
            ),
        );
        Text { subject, body: format!("{body}\n{address}/help/admin/sign-in#rescuing-an-owner\n") }
    }

    /// A notification of `missed`, and of further conversations if `count` is greater.
    pub(crate) fn notification(&self, missed: &[Missed], count: usize, unsubscribe: &Link) -> Text {
        let team = &self.team;
        let subject = match missed {
            [Missed { title, .. }] => self.choose(
                format!("[{team}] Unread message from {title}"),
                format!("[{team}] Ungelesene Nachricht von {title}"),
            ),
            _ => self.choose(
                format!("[{team}] Unread messages in {count} conversations"),
                format!("[{team}] Ungelesene Nachrichten in {count} Unterhaltungen"),
            ),
        };
        let mut parts = vec![self.choose(
            format!("You have unread mentions or direct messages in {team}."),
            format!("Du hast ungelesene Erwähnungen oder Direktnachrichten in {team}."),
        )];
        parts.extend(missed.iter().map(|Missed { title, url, message }| {
            let quote =
                message.as_ref().and_then(notification::summary).map(|text| format!("> {text}\n"));
            format!("{} {title}:\n{}{url}", self.choose("From", "Von"), quote.unwrap_or_default())
        }));
        if let more @ 1.. = count - missed.len() {
            parts.push(self.choose(
                format!("More conversations: {more}"),
                format!("Weitere Unterhaltungen: {more}"),
            ));
        }
        let stop = self.choose("Turn these e-mails off:", "Diese E-Mails abbestellen:");
        Text { subject, body: format!("{}\n\n{stop}\n{}\n", parts.join("\n\n"), unsubscribe.url) }
    }
}
