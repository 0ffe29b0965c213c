//! Decides from a relay's error response whether a mail is given up, waits by itself, or waits with all others.
//!
//! Relays report a problem with the sender at any step, and do not agree on its codes, so the text counts too. When in
//! doubt, a mail waits.

use crate::relay::Fault;

/// The part of a mail to which the relay has responded.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Step {
    Recipient,
    Content,
}

/// The meaning of a response.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Refusal {
    Sender,
    SendingLimit,
    /// This host or login may not send there.
    Client,
    Temporary,
    Permanent(Step),
}

const SENDER: [&str; 12] = [
    "5.1.7",
    "5.1.8",
    "5.7.60",
    "sender",
    "sendas",
    "from address",
    "mail from",
    "not verified",
    "unverified",
    "dmarc",
    "dkim",
    "spf",
];
const LIMIT: [&str; 7] = ["5.4.5", "quota", "throttl", "limit", "too many", "too much", "exceeded"];
/// These are about one mailbox or one mail, whatever else the text says.
const ONE_MAIL: [&str; 10] =
    ["5.1.1", "5.1.2", "5.1.3", "5.1.6", "5.2.1", "4.2.2", "5.2.2", "5.2.3", "5.3.4", "5.1.10"];
const CLIENT: [&str; 6] = ["relay", "auth", "client host", "helo", "suspended", "paused"];

impl Refusal {
    /// `text` must be without addresses, which may contain any word.
    pub(crate) fn of(step: Step, status: u16, text: &str) -> Self {
        let text = text.to_ascii_lowercase();
        let has_any = |parts: &[&str]| parts.iter().any(|part| text.contains(part));
        let code = text.split_whitespace().next().unwrap_or_default().trim_start_matches('#');
        let own = if status < 500 { Self::Temporary } else { Self::Permanent(step) };
        // Exchange reports its sending limit with the code of a full mailbox.
        if ONE_MAIL.contains(&code) && !has_any(&["sender address", "submission"]) {
            own
        } else if status == 421 || (has_any(&LIMIT) && !has_any(&["mailbox", "size"])) {
            Self::SendingLimit
        } else if has_any(&SENDER) {
            Self::Sender
        } else if status >= 500
            && (has_any(&CLIENT) || (step == Step::Recipient && text.contains("5.7.")))
        {
            Self::Client
        } else if matches!(status, 501 | 550..=556) {
            own
        } else {
            Self::Temporary
        }
    }

    /// Its reach, the beginning of its description, and its fix.
    pub(crate) const fn meaning(self) -> (Fault, &'static str, &'static str) {
        match self {
            Self::Sender => (
                Fault::Relay,
                "the sender was refused by",
                "check email.from and email.credentials_file",
            ),
            Self::SendingLimit => {
                (Fault::Relay, "sending is limited by", "mails wait until the relay accepts more")
            }
            Self::Client => (
                Fault::Mail,
                "a mail was refused by",
                "check that the relay accepts mail from this host to other domains",
            ),
            Self::Temporary => (Fault::Mail, "a mail was deferred by", "see the relay's log"),
            Self::Permanent(Step::Recipient) => {
                (Fault::Recipient, "the recipient was refused by", "check the address")
            }
            Self::Permanent(Step::Content) => {
                (Fault::Recipient, "a mail was refused by", "see the relay's log")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Refusal::*, Step::*, *};

    #[test]
    fn only_an_error_about_one_mail_or_recipient_ends_the_attempts() {
        for (step, status, text, expected) in [
            (Recipient, 550, "5.1.1 User unknown in relay recipient table", Permanent(Recipient)),
            (Recipient, 550, "Unrouteable address", Permanent(Recipient)),
            (Recipient, 556, "5.1.10 Domain does not accept mail", Permanent(Recipient)),
            (Recipient, 552, "5.2.2 The account is over quota", Permanent(Recipient)),
            (Content, 554, "5.7.1 Message rejected as spam", Permanent(Content)),
            (Content, 552, "Message size limit exceeded", Permanent(Content)),
            (Recipient, 550, "Sender verify failed", Sender),
            (Recipient, 550, "5.1.0 Sender address rejected: User unknown", Sender),
            (Recipient, 553, "5.7.1 Sender address rejected: not owned", Sender),
            (Recipient, 450, "4.1.8 Sender address rejected: Domain not found", Sender),
            (Content, 554, "Message rejected: Email address is not verified.", Sender),
            (Content, 554, "5.2.252 SendAsDenied", Sender),
            (Recipient, 550, "5.4.5 Daily user sending quota exceeded", SendingLimit),
            (Content, 454, "Throttling failure", SendingLimit),
            (Recipient, 450, "4.7.1 Error: too many recipients", SendingLimit),
            (Recipient, 550, "relay not permitted", Client),
            (Recipient, 554, "5.7.1 Access denied", Client),
            (Content, 530, "Authentication required", Client),
            (Recipient, 451, "4.3.0 Try again", Temporary),
            (Recipient, 452, "4.2.2 Over quota", Temporary),
            (Content, 503, "Bad sequence of commands", Temporary),
        ] {
            assert_eq!(Refusal::of(step, status, text), expected, "{text}");
        }
    }
}
