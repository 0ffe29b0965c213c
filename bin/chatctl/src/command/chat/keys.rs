//! Decodes a terminal's input into keystrokes. A bracketed paste is one keystroke, so nothing in it acts as a key.

use std::{
    mem,
    time::{Duration, Instant},
};

use anstyle_parse::{Params, Parser, Perform};
use tui_input::InputRequest;

use super::editor::DRAFT_BYTES_MAX;

const ESCAPE: u8 = 0x1b;
const DELETE: u8 = 0x7f;
const CTRL_C: u8 = 0x03;
/// A terminal sends the bytes of one key together. After this pause, an escape was the Esc key.
const ESCAPE_TIMEOUT: Duration = Duration::from_millis(100);

#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum Keystroke {
    Edit(InputRequest),
    /// Pasted text. Beyond [`DRAFT_BYTES_MAX`] it is truncated, but still too long for the editor to accept.
    Paste(String),
    Enter,
    Up,
    Down,
    Tab,
    BackTab,
    Interrupt,
    EndOfInput,
    ClearScreen,
    Suspend,
}

/// The decoder. A sequence may be split across reads at any byte.
#[derive(Default)]
pub(super) struct KeyDecoder {
    parser: Parser,
    follows_escape: bool,
    /// The time of the last read, unless that may have ended within a character.
    last_read: Option<Instant>,
    decoded: Decoded,
}

#[derive(Default)]
struct Decoded {
    keys: Vec<Keystroke>,
    paste: Option<String>,
}

impl KeyDecoder {
    pub(super) fn decode(&mut self, bytes: &[u8], read_at: Instant) -> Vec<Keystroke> {
        let has_paused = self.last_read.is_some_and(|last| read_at - last >= ESCAPE_TIMEOUT);
        // A typed Ctrl-C works even if the end of a paste was lost. A pause ends any other unfinished sequence.
        if bytes == [CTRL_C] || (has_paused && self.decoded.paste.is_none()) {
            *self = Self::default();
        }
        self.last_read = bytes.last().is_some_and(u8::is_ascii).then_some(read_at);
        for &byte in bytes {
            // The parser is made for output, where an escape can also start a string that swallows all later keys.
            let follows_escape = mem::replace(&mut self.follows_escape, byte == ESCAPE);
            let is_alt = follows_escape && self.decoded.paste.is_none();
            if (follows_escape && byte == b'[') || (is_alt && byte == b'O') {
                self.parser = Parser::default();
                self.parser.advance(&mut self.decoded, ESCAPE);
                self.parser.advance(&mut self.decoded, b'[');
            } else if let Some(request) = with_alt(byte).filter(|_| is_alt) {
                self.decoded.keys.push(Keystroke::Edit(request));
            } else if byte != ESCAPE {
                self.parser.advance(&mut self.decoded, byte);
            }
        }
        mem::take(&mut self.decoded.keys)
    }
}

impl Perform for Decoded {
    fn print(&mut self, c: char) {
        match &mut self.paste {
            Some(paste) if paste.len() > DRAFT_BYTES_MAX => {}
            Some(paste) => paste.push(c),
            None if c.is_control() => self.keys.extend(u8::try_from(c).ok().and_then(control)),
            None => self.keys.push(Keystroke::Edit(InputRequest::InsertChar(c))),
        }
    }

    fn execute(&mut self, byte: u8) {
        self.print(byte.into());
    }

    fn csi_dispatch(&mut self, params: &Params, _intermediates: &[u8], _ignore: bool, action: u8) {
        let mut numbers = params.iter().flatten().copied();
        let (number, has_modifier) = (numbers.next().unwrap_or(0), numbers.next() > Some(1));
        match (action, number) {
            (b'~', 201) => self.keys.extend(self.paste.take().map(Keystroke::Paste)),
            _ if self.paste.is_some() => {}
            (b'~', 200) => self.paste = Some(String::new()),
            _ => self.keys.extend(sequence(action, number, has_modifier)),
        }
    }
}

fn with_alt(byte: u8) -> Option<InputRequest> {
    Some(match byte {
        b'\r' | b'\n' => InputRequest::InsertChar('\n'),
        b'b' => InputRequest::GoToPrevWord,
        b'f' => InputRequest::GoToNextWord,
        b'd' => InputRequest::DeleteNextWord,
        DELETE => InputRequest::DeletePrevWord,
        _ => return None,
    })
}

/// Readline's bindings, by the letter that is pressed with Ctrl. Backspace sends Ctrl-? or Ctrl-H.
fn control(byte: u8) -> Option<Keystroke> {
    Some(match byte ^ 0x40 {
        b'A' => Keystroke::Edit(InputRequest::GoToStart),
        b'B' => Keystroke::Edit(InputRequest::GoToPrevChar),
        b'C' => Keystroke::Interrupt,
        b'D' => Keystroke::EndOfInput,
        b'E' => Keystroke::Edit(InputRequest::GoToEnd),
        b'F' => Keystroke::Edit(InputRequest::GoToNextChar),
        b'H' | b'?' => Keystroke::Edit(InputRequest::DeletePrevChar),
        b'I' => Keystroke::Tab,
        b'J' | b'M' => Keystroke::Enter,
        b'K' => Keystroke::Edit(InputRequest::DeleteTillEnd),
        b'L' => Keystroke::ClearScreen,
        b'N' => Keystroke::Down,
        b'P' => Keystroke::Up,
        b'U' => Keystroke::Edit(InputRequest::DeleteFromStart),
        b'W' => Keystroke::Edit(InputRequest::DeletePrevWord),
        b'Y' => Keystroke::Edit(InputRequest::Yank),
        b'Z' => Keystroke::Suspend,
        _ => return None,
    })
}

fn sequence(action: u8, number: u16, has_modifier: bool) -> Option<Keystroke> {
    Some(match (action, number) {
        (b'A', _) => Keystroke::Up,
        (b'B', _) => Keystroke::Down,
        (b'C', _) if has_modifier => Keystroke::Edit(InputRequest::GoToNextWord),
        (b'C', _) => Keystroke::Edit(InputRequest::GoToNextChar),
        (b'D', _) if has_modifier => Keystroke::Edit(InputRequest::GoToPrevWord),
        (b'D', _) => Keystroke::Edit(InputRequest::GoToPrevChar),
        (b'H', _) | (b'~', 1 | 7) => Keystroke::Edit(InputRequest::GoToStart),
        (b'F', _) | (b'~', 4 | 8) => Keystroke::Edit(InputRequest::GoToEnd),
        (b'~', 3) => Keystroke::Edit(InputRequest::DeleteNextChar),
        (b'Z', _) => Keystroke::BackTab,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn insert(c: char) -> Keystroke {
        Keystroke::Edit(InputRequest::InsertChar(c))
    }

    #[test]
    fn keys_are_decoded_wherever_a_read_ends() {
        let input = "漢\x1b[A\x1bOB\x1b[1;5D\x1b[3~\x7f\x1b\r\x1b[15~\x1b]\r\x1b[200~a\r\tb\x1b[31m\x04\x1b[201~\t";
        let keys = [
            insert('漢'),
            Keystroke::Up,
            Keystroke::Down,
            Keystroke::Edit(InputRequest::GoToPrevWord),
            Keystroke::Edit(InputRequest::DeleteNextChar),
            Keystroke::Edit(InputRequest::DeletePrevChar),
            insert('\n'),
            insert(']'),
            Keystroke::Enter,
            Keystroke::Paste("a\r\tb\x04".to_owned()),
            Keystroke::Tab,
        ];
        for at in 0..input.len() {
            let (mut decoder, (first, second)) =
                (KeyDecoder::default(), input.as_bytes().split_at(at));
            let now = Instant::now();
            assert_eq!(
                [decoder.decode(first, now), decoder.decode(second, now)].concat(),
                keys,
                "{at}"
            );
        }
    }

    #[test]
    fn a_pause_ends_an_escape_but_neither_a_character_nor_a_paste() {
        let cases: [(&[u8], &[u8], Keystroke); 6] = [
            (b"\x1b", b"b", insert('b')),
            (b"\x1b", b"\r", Keystroke::Enter),
            (b"\x1b", b"O", insert('O')),
            (b"\x1b[", b"A", insert('A')),
            (b"\xc3", b"\xa4", insert('ä')),
            (b"\x1b[200~a\x1b", b"[201~", Keystroke::Paste("a".to_owned())),
        ];
        for (first, second, key) in cases {
            let (mut decoder, now) = (KeyDecoder::default(), Instant::now());
            assert_eq!(decoder.decode(first, now), []);
            assert_eq!(decoder.decode(second, now + ESCAPE_TIMEOUT), [key]);
        }
    }

    #[test]
    fn a_paste_is_limited_and_always_ends() {
        let (mut decoder, now) = (KeyDecoder::default(), Instant::now());
        let endless = [b"\x1b[200~", &[b'x'; 2 * DRAFT_BYTES_MAX][..], b"\xe6\x1b[201~"].concat();
        assert_eq!(
            decoder.decode(&endless, now),
            [Keystroke::Paste("x".repeat(DRAFT_BYTES_MAX + 1))]
        );
        assert_eq!(decoder.decode(b"\x1b[200~a\x03\r", now), []);
        assert_eq!(decoder.decode(b"\x03", now), [Keystroke::Interrupt]);
        assert_eq!(decoder.decode(b"a", now), [insert('a')]);
    }
}
