//! The reach of a relay's error response.
//!
//! Relays report a problem with the sender at any step, in any words. So only the step and the codes count, and the
//! caller learns the rest from the responses to other mails.

use std::error::Error as _;

use lettre::transport::smtp::Error;

use crate::relay::Fault;

/// The enhanced status codes for a recipient that does not exist, from RFC 3463 and RFC 7505.
const UNKNOWN_RECIPIENT: [&str; 5] = ["5.1.1", "5.1.2", "5.1.3", "5.1.6", "5.1.10"];

/// The part of a mail to which the relay has responded.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Step {
    Sender,
    Recipient,
    Content,
}

/// An error in the middle of a mail.
#[derive(Debug)]
pub(crate) struct Refusal(pub(crate) Step, pub(crate) Error);

impl Refusal {
    /// The status, and the first word of the text, which is usually the enhanced status code.
    pub(crate) fn codes(&self) -> Option<(u16, String)> {
        let text = self.1.source().map_or_else(String::new, ToString::to_string);
        let word = text.split_whitespace().next().unwrap_or_default().trim_start_matches('#');
        Some((self.1.status()?.into(), word.to_owned()))
    }

    /// Its reach, the beginning of its description, and its fix.
    pub(crate) fn meaning(&self) -> (Fault, &'static str, &'static str) {
        const SEE_LOG: &str = "see the relay's log";
        let Some((status, code)) = self.codes() else {
            return (Fault::Mail, "lost the connection to", SEE_LOG);
        };
        match (self.0, status >= 500) {
            // No recipient is named yet, so these concern every mail.
            (Step::Sender, true) => SENDER_REFUSED,
            (Step::Sender, false) => (Fault::Relay, "sending was deferred by", SEE_LOG),
            (Step::Recipient, true) if UNKNOWN_RECIPIENT.contains(&code.as_str()) => {
                (Fault::Recipient, "the recipient was refused by", "check the address")
            }
            (_, true) => (Fault::Rejected, "a mail was refused by", SEE_LOG),
            (_, false) => (Fault::Mail, "a mail was deferred by", SEE_LOG),
        }
    }
}

pub(crate) const SENDER_REFUSED: (Fault, &str, &str) =
    (Fault::Relay, "the sender was refused by", "check email.from and email.credentials_file");
