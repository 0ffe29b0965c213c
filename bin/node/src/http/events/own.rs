//! What the author of a message is told of it: that it was sent and, like everybody, that it was said. Both frames
//! hold the same message, which is written as JSON once.

use std::{
    collections::VecDeque,
    fmt::{Display, Write as _},
};

use chat::RequestId;
use tokio_tungstenite::tungstenite::Utf8Bytes;

use super::{
    frame::{ServerFrame, json},
    socket::End,
};
use crate::{
    http::{error::Refusal, wire::Message},
    service::Sent,
};

/// Frames that wait for their event, at most. Without its frame an event is written anew.
const ECHOES_MAX: usize = 64;
/// How the two frames begin.
const SENT: &str = r#"{"type":"sent","request_id":"#;
const SAID: &str = r#"{"type":"message","cursor":"#;
/// Bytes of either frame beside its message.
const AROUND_BYTES_MAX: usize = 80;

/// What became of a send.
#[derive(Debug)]
pub(super) struct Answer {
    frame: Utf8Bytes,
    /// The frame of the event at this index.
    echo: Option<(u64, Utf8Bytes)>,
}

/// The frames of this socket's own messages whose events are still to come.
#[derive(Debug, Default)]
pub(super) struct Echoes(VecDeque<(u64, Utf8Bytes)>);

impl Answer {
    pub(super) fn of(request: RequestId, sent: Result<Sent, Refusal>) -> Result<Self, End> {
        let Sent { message, is_repeated } = match sent {
            Ok(sent) => sent,
            Err(refusal) => {
                let frame = ServerFrame::failed(request.to_string(), &refusal).json()?.into();
                return Ok(Self { frame, echo: None });
            }
        };
        let index = message.id.0;
        let message = json(&Message::from(message))?;
        // The event of a repeated one is long past.
        let echo = (!is_repeated).then(|| (index, frame(SAID, index, &message)));
        Ok(Self { frame: frame(SENT, request, &message), echo })
    }
}

/// A frame of a head, the value of the head's last key, and a message that is JSON already.
fn frame(head: &str, value: impl Display, message: &str) -> Utf8Bytes {
    let mut frame = String::with_capacity(AROUND_BYTES_MAX + message.len());
    write!(frame, r#"{head}"{value}","message":{message}}}"#).expect("a string takes all");
    frame.into()
}

impl Echoes {
    /// Gives the frame for the client, and keeps the one of the event.
    pub(super) fn keep(&mut self, Answer { frame, echo }: Answer) -> Utf8Bytes {
        if self.0.len() == ECHOES_MAX {
            self.0.pop_front();
        }
        self.0.extend(echo);
        frame
    }

    /// The frame of the event at this index.
    pub(super) fn of(&self, index: u64) -> Option<Utf8Bytes> {
        self.0.iter().find(|(of, _)| *of == index).map(|(_, text)| text.clone())
    }

    /// Everything up to this index is told.
    pub(super) fn told(&mut self, index: u64) {
        self.0.retain(|(of, _)| *of > index);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(index: u64) -> Answer {
        Answer { frame: "sent".into(), echo: Some((index, "said".into())) }
    }

    #[test]
    fn both_frames_are_written_as_they_are_described() {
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
        let answer = Answer::of(request, Ok(Sent { message: view, is_repeated: false })).unwrap();
        let sent = ServerFrame::Sent { request_id: request.to_string(), message: message.clone() };
        let said = ServerFrame::Message { cursor: "7".to_owned(), message };
        assert_eq!(answer.frame, sent.json().unwrap());
        assert_eq!(answer.echo, Some((7, said.json().unwrap().into())));
    }

    #[test]
    fn the_newest_frames_wait_for_their_events() {
        let mut echoes = Echoes::default();
        for index in 1..=ECHOES_MAX as u64 + 1 {
            assert_eq!(echoes.keep(answer(index)), "sent");
        }
        assert_eq!(echoes.of(1), None, "one more than are kept");
        assert_eq!(echoes.of(2), Some("said".into()));
        echoes.told(2);
        assert_eq!((echoes.of(2), echoes.of(3)), (None, Some("said".into())));
    }
}
