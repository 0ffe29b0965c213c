//! The two frames that a message's author receives: the `sent` acknowledgement and the `message` event. Both
//! contain the same message, which is serialized only once.

use std::{
    collections::VecDeque,
    fmt::{Display, Write as _},
};

use chat::RequestId;
use engine::service::Sent;
use tokio_tungstenite::tungstenite::Utf8Bytes;

use super::{
    frame::{ServerFrame, json},
    socket::CloseReason,
};
use crate::{api::messages::Message, error::ApiError, wire::Format};

/// Maximum number of cached event frames. An event without one is serialized again.
const ECHOES_MAX: usize = 64;
/// The prefixes of the two frames.
const ACK_PREFIX: &str = r#"{"type":"sent","request_id":"#;
const EVENT_PREFIX: &str = r#"{"type":"message","cursor":"#;
/// Maximum size of either frame, excluding its message.
const ENVELOPE_BYTES_MAX: usize = 80;

/// The outcome of a send, as frames.
#[derive(Debug)]
pub(super) struct SendAck {
    frame: Utf8Bytes,
    /// The log index and frame of the matching event.
    echo: Option<(u64, Utf8Bytes)>,
}

/// Cached event frames for this socket's own messages that are not yet delivered.
#[derive(Debug, Default)]
pub(super) struct PendingEchoes(VecDeque<(u64, Utf8Bytes)>);

impl SendAck {
    pub(super) fn of(
        request: RequestId,
        sent: Result<Sent, ApiError>,
        format: Format,
    ) -> Result<Self, CloseReason> {
        let Sent { message, is_repeated, not_notified } = match sent {
            Ok(sent) => sent,
            Err(api_error) => {
                let frame = ServerFrame::failed(request.to_string(), &api_error).json()?.into();
                return Ok(Self { frame, echo: None });
            }
        };
        let index = message.id.0;
        let mut message = json(&Message::from(message).in_format(format))?;
        // The event of a retried send was published by the first attempt.
        let echo = (!is_repeated).then(|| (index, frame(EVENT_PREFIX, index, &message)));
        if !not_notified.is_empty() {
            // The message is the frame's last value, so another key can follow it.
            message.push_str(r#","not_notified":"#);
            message.push_str(&json(&not_notified)?);
        }
        Ok(Self { frame: frame(ACK_PREFIX, request, &message), echo })
    }
}

/// Builds a frame from a prefix, the value of the prefix's last key, and a serialized message.
fn frame(prefix: &str, value: impl Display, message: &str) -> Utf8Bytes {
    let mut frame = String::with_capacity(ENVELOPE_BYTES_MAX + message.len());
    write!(frame, r#"{prefix}"{value}","message":{message}}}"#)
        .expect("writing to a String cannot fail");
    frame.into()
}

impl PendingEchoes {
    /// Caches the event frame and returns the acknowledgement frame.
    pub(super) fn insert(&mut self, SendAck { frame, echo }: SendAck) -> Utf8Bytes {
        if self.0.len() == ECHOES_MAX {
            self.0.pop_front();
        }
        self.0.extend(echo);
        frame
    }

    /// Returns the cached frame of the event at this index.
    pub(super) fn of(&self, index: u64) -> Option<Utf8Bytes> {
        self.0.iter().find(|(of, _)| *of == index).map(|(_, text)| text.clone())
    }

    /// Drops the frames up to this index, which have been delivered.
    pub(super) fn delivered(&mut self, index: u64) {
        self.0.retain(|(of, _)| *of > index);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ack(index: u64) -> SendAck {
        SendAck { frame: "sent".into(), echo: Some((index, "said".into())) }
    }

    #[test]
    fn handwritten_frames_match_their_serde_definitions() {
        let (request, text) = (RequestId::new(1, 2), "\"a\"\n".to_owned());
        let view = chat::MessageView {
            id: chat::MessageId(7),
            conversation: "#general".to_owned(),
            seq: 3,
            author: "ann".to_owned(),
            author_name: None,
            time_us: 1,
            content: Some(chat::Content { text, edited: false, reply_to: None }),
            details: Box::default(),
        };
        let message = Message::from(view.clone());
        for not_notified in [Vec::new(), vec!["cy".to_owned()]] {
            let sent = Sent {
                message: view.clone(),
                is_repeated: false,
                not_notified: not_notified.clone(),
            };
            let ack = SendAck::of(request, Ok(sent), Format::Plain).unwrap();
            let request_id = request.to_string();
            let sent = ServerFrame::Sent { request_id, message: message.clone(), not_notified };
            let event = ServerFrame::Message { cursor: "7".to_owned(), message: message.clone() };
            assert_eq!(ack.frame, sent.json().unwrap());
            assert_eq!(ack.echo, Some((7, event.json().unwrap().into())));
        }
    }

    #[test]
    fn only_the_newest_echoes_are_cached() {
        let mut echoes = PendingEchoes::default();
        for index in 1..=ECHOES_MAX as u64 + 1 {
            assert_eq!(echoes.insert(ack(index)), "sent");
        }
        assert_eq!(echoes.of(1), None, "the oldest frame is evicted");
        assert_eq!(echoes.of(2), Some("said".into()));
        echoes.delivered(2);
        assert_eq!((echoes.of(2), echoes.of(3)), (None, Some("said".into())));
    }
}
