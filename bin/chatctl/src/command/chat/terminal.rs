//! The terminal: raw mode, keys, signals and drawing. Dropping it restores the terminal, also in a panic.

use std::{
    io::{self, Read as _, Write as _},
    thread,
    time::Instant,
};

use futures_util::future::select_all;
use rustix::{
    process,
    termios::{self, InputModes, LocalModes, OptionalActions, SpecialCodeIndex, Termios},
};
use tokio::{
    signal::unix::{Signal, SignalKind, signal},
    sync::mpsc,
};

use super::keys::{KeyDecoder, Keystroke};
use crate::wrap::{terminal_columns, wrap};

/// Reads that wait to be decoded.
const READS_MAX: usize = 16;
/// Continuation lines start after the time.
const INDENT: &str = "      ";

const ERASE_PROMPT: &str = "\r\x1b[J";
const CLEAR_SCREEN: &str = "\x1b[H\x1b[2J";
const BRACKETED_PASTE_ON: &str = "\x1b[?2004h";
const BRACKETED_PASTE_OFF: &str = "\x1b[?2004l";
/// Terminals disagree about the width of some emoji, and the prompt must not reach a second row.
const AUTO_WRAP_OFF: &str = "\x1b[?7l";
const AUTO_WRAP_ON: &str = "\x1b[?7h";

pub(super) enum TerminalEvent {
    Keys(Vec<Keystroke>),
    Redraw,
    /// A signal has arrived, or the terminal is gone.
    Quit,
}

pub(super) struct Terminal {
    original: Termios,
    /// The reads with their times, which a busy event loop must not distort. `None` after the end of the input.
    reads: Option<mpsc::Receiver<(Vec<u8>, Instant)>>,
    decoder: KeyDecoder,
    resize: Signal,
    quit: Vec<Signal>,
    /// The prompt that is on the screen.
    drawn: Option<String>,
}

impl Terminal {
    pub(super) fn open() -> io::Result<Self> {
        let quit = [
            SignalKind::terminate(),
            SignalKind::interrupt(),
            SignalKind::quit(),
            SignalKind::hangup(),
        ];
        let (sender, reads) = mpsc::channel(READS_MAX);
        let terminal = Self {
            original: termios::tcgetattr(io::stdin())?,
            reads: Some(reads),
            decoder: KeyDecoder::default(),
            resize: signal(SignalKind::window_change())?,
            quit: quit.into_iter().map(signal).collect::<Result<_, _>>()?,
            drawn: None,
        };
        terminal.enter_raw_mode()?;
        thread::spawn(move || read_keyboard(&sender));
        Ok(terminal)
    }

    /// Waits for input. Cancel-safe.
    pub(super) async fn next(&mut self) -> TerminalEvent {
        let quit = select_all(self.quit.iter_mut().map(|signal| Box::pin(signal.recv())));
        let read = tokio::select! {
            Some(read) = async { Some(self.reads.as_mut()?.recv().await) } => read,
            _resized = self.resize.recv() => {
                self.drawn = None;
                return TerminalEvent::Redraw;
            }
            _signal = quit => return TerminalEvent::Quit,
        };
        let Some((bytes, read_at)) = read else {
            self.reads = None;
            return TerminalEvent::Quit;
        };
        let keys = self.decoder.decode(&bytes, read_at);
        if keys.contains(&Keystroke::ClearScreen) {
            self.drawn = None;
            write(CLEAR_SCREEN);
        }
        if keys.contains(&Keystroke::Suspend) {
            self.drawn = None;
            if self.suspend().is_err() {
                return TerminalEvent::Quit;
            }
        }
        TerminalEvent::Keys(keys)
    }

    /// Prints lines above the prompt, which is rendered for the terminal's width.
    pub(super) fn draw(&mut self, lines: &[String], prompt: impl FnOnce(usize) -> String) {
        let columns = terminal_columns().unwrap_or_default();
        let prompt = prompt(columns);
        if lines.is_empty() && self.drawn.as_ref() == Some(&prompt) {
            return;
        }
        let lines: String = lines.iter().map(|line| wrap(line, columns, INDENT) + "\n").collect();
        write(&format!("{ERASE_PROMPT}{lines}{AUTO_WRAP_OFF}{prompt}{AUTO_WRAP_ON}"));
        self.drawn = Some(prompt);
    }

    fn enter_raw_mode(&self) -> io::Result<()> {
        let mut raw = self.original.clone();
        raw.input_modes -= InputModes::ICRNL | InputModes::IXON | InputModes::ISTRIP;
        raw.local_modes -=
            LocalModes::ICANON | LocalModes::ECHO | LocalModes::ISIG | LocalModes::IEXTEN;
        raw.special_codes[SpecialCodeIndex::VMIN] = 1;
        raw.special_codes[SpecialCodeIndex::VTIME] = 0;
        termios::tcsetattr(io::stdin(), OptionalActions::Now, &raw)?;
        write(BRACKETED_PASTE_ON);
        Ok(())
    }

    fn restore(&self) -> io::Result<()> {
        write(&format!("{ERASE_PROMPT}{BRACKETED_PASTE_OFF}"));
        Ok(termios::tcsetattr(io::stdin(), OptionalActions::Now, &self.original)?)
    }

    /// Stops the process until the shell continues it.
    fn suspend(&self) -> io::Result<()> {
        self.restore()?;
        process::kill_current_process_group(process::Signal::TSTP)?;
        self.enter_raw_mode()
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        // This fails only if the terminal is gone.
        drop(self.restore());
    }
}

/// Ignores errors: a terminal that is gone also ends the input, and the queued lines must still be sent.
fn write(text: &str) {
    let mut out = io::stdout().lock();
    drop(out.write_all(text.as_bytes()).and_then(|()| out.flush()));
}

fn read_keyboard(reads: &mpsc::Sender<(Vec<u8>, Instant)>) {
    let mut buffer = [0; 4096];
    loop {
        match io::stdin().read(&mut buffer) {
            Ok(count @ 1..)
                if reads.blocking_send((buffer[..count].to_vec(), Instant::now())).is_ok() => {}
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Ok(_) | Err(_) => return,
        }
    }
}
