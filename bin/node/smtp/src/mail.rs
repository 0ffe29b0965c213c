//! A plain-text mail, and its headers.

use std::time::{Duration, SystemTime};

use lettre::message::{
    Body, Mailbox,
    header::{ContentTransferEncoding, ContentType, HeaderName, HeaderValue},
};

use crate::address::{Address, Sender};

/// A mail to one recipient.
#[expect(missing_debug_implementations, reason = "it holds a link or a message")]
#[derive(Clone)]
pub struct Mail {
    /// The recipient.
    pub to: Address,
    /// The subject.
    pub subject: String,
    /// The text.
    pub text: String,
    /// The part of the `Message-ID` before the domain. Many mail programs show two mails with the same one only once.
    pub id: String,
    /// The time, in microseconds since 1970.
    pub time_us: u64,
    /// The URL for a one-click unsubscribe, as in RFC 8058.
    pub unsubscribe: Option<String>,
}

impl Mail {
    /// Returns the mail as 7-bit text.
    pub(crate) fn format(&self, Sender(from): &Sender) -> Result<Vec<u8>, lettre::error::Error> {
        let header =
            |name, value: String| HeaderValue::new(HeaderName::new_from_ascii_str(name), value);
        // A mail program would decode `=?` as the start of an encoded word.
        let subject = self.subject.replace(char::is_control, " ").replace("=?", "=\u{200b}?");
        let mut mail = lettre::Message::builder()
            .from(from.clone())
            .to(Mailbox::new(None, self.to.0.clone()))
            .subject(subject)
            .date(SystemTime::UNIX_EPOCH + Duration::from_micros(self.time_us))
            .message_id(Some(format!("<{}@{}>", self.id, from.email.domain())))
            .raw_header(header("Auto-Submitted", "auto-generated".to_owned()))
            .raw_header(header("MIME-Version", "1.0".to_owned()))
            .header(ContentType::TEXT_PLAIN);
        if let Some(url) = &self.unsubscribe {
            mail = mail.raw_header(header("List-Unsubscribe", format!("<{url}>"))).raw_header(
                header("List-Unsubscribe-Post", "List-Unsubscribe=One-Click".to_owned()),
            );
        }
        let body =
            Body::new_with_encoding(self.text.clone(), ContentTransferEncoding::QuotedPrintable);
        Ok(mail.body(body.unwrap_or_else(Body::new))?.formatted())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subject_adds_no_header_and_is_not_decoded_twice() {
        let mail = Mail {
            to: Address::parse("ann@example.org").unwrap(),
            subject: "Hi\r\nBcc: eve@example.org =?utf-8?q?x?=".into(),
            text: "grüße\n.\nQUIT".into(),
            id: "1".into(),
            time_us: 0,
            unsubscribe: Some(format!("https://chat.example.org/{}", "x".repeat(100))),
        };
        let text = String::from_utf8(
            mail.format(&Sender::parse("Büro <chat@example.org>").unwrap()).unwrap(),
        )
        .unwrap();
        assert!(
            text.is_ascii() && !text.contains("\nBcc") && !text.contains("=?utf-8?q?x"),
            "{text}"
        );
        assert!(text.contains(&format!("<{}>", mail.unsubscribe.unwrap())), "{text}");
    }
}
