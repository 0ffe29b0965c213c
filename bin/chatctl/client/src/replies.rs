//! Replies that take effect once, however often a bot processes the same message.

use jiff::Timestamp;
use uuid::{Builder, Uuid};

use crate::{ClientError, Message, Outgoing};

impl Message {
    /// Creates a reply whose request id is derived from this message, so that an account sends it at most once,
    /// also after a restart.
    ///
    /// Sending it fails with `request_id_conflict` if the account has already replied with another text, and with
    /// `request_id_expired` if this message is older than 24 hours.
    ///
    /// # Errors
    /// Fails with [`ClientError::Usage`] if the message has no valid time or conversation.
    pub fn reply(&self, text: String) -> Result<Outgoing, ClientError> {
        let request_id = derived_request_id(&self.time, self.id)
            .ok_or_else(|| ClientError::usage(format!("message {} has no valid time", self.id)))?;
        Ok(Outgoing {
            to: self.conversation.parse()?,
            text,
            reply_to: Some(self.id),
            after_request: None,
            request_id: Some(request_id),
        })
    }
}

/// A version 7 UUID with the message's time, and its id in place of the random bits.
fn derived_request_id(time: &str, id: u64) -> Option<Uuid> {
    let time_ms = u64::try_from(time.parse::<Timestamp>().ok()?.as_millisecond()).ok()?;
    let mut bits = [0; 10];
    bits[2..].copy_from_slice(&id.to_be_bytes());
    Some(Builder::from_unix_timestamp_millis(time_ms, &bits).into_uuid())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Another derivation would make upgraded bots reply a second time.
    #[test]
    fn derived_request_ids_never_change() {
        let id = derived_request_id("2027-01-15T08:00:00.123999Z", 0x1267).unwrap();
        assert_eq!(id.to_string(), "01a3185c-507b-7000-8000-000000001267");
        assert_eq!(derived_request_id("", 1), None);
    }
}
