//! The application's state, with a way to take back its last command.
//!
//! A reply shows that it is too large only after `apply` has changed the state. Cloning the state before each command
//! would be too slow. So the clone that each checkpoint needs anyway is kept, with the commands since then.

use std::{mem, sync::Arc};

use super::{App, Stamp, encoding};

#[derive(Debug)]
pub(super) struct Undoable<A> {
    /// Copied on write, if it is still shared with `base`.
    current: Arc<A>,
    base: Arc<A>,
    /// The commands that lead from `base` to `current`, each with the length of its encoding.
    journal: Vec<(Stamp, usize)>,
    commands: Vec<u8>,
}

impl<A: App> Undoable<A> {
    pub(super) fn new(state: impl Into<Arc<A>>) -> Self {
        let base = state.into();
        Self { current: Arc::clone(&base), base, journal: Vec::new(), commands: Vec::new() }
    }

    pub(super) fn get(&self) -> &A {
        &self.current
    }

    /// Applies a command. Call [`keep`](Self::keep) or [`undo`](Self::undo) next.
    pub(super) fn apply(&mut self, command: A::Command, stamp: Stamp) -> A::Reply {
        Arc::make_mut(&mut self.current).apply(command, stamp.context())
    }

    pub(super) fn keep(&mut self, command: &[u8], stamp: Stamp) {
        self.journal.push((stamp, command.len()));
        self.commands.extend_from_slice(command);
    }

    pub(super) fn undo(&mut self) {
        let (mut state, mut rest) = (A::clone(&self.base), &self.commands[..]);
        for (stamp, length) in &self.journal {
            let command = rest.split_off(..*length).and_then(|it| encoding::decode(it).ok());
            state.apply(command.expect("this command was decoded before"), stamp.context());
        }
        self.current = Arc::new(state);
        self.rebase();
    }

    /// Empties the journal. This copies the state now, because the next command may run on the consensus thread.
    pub(super) fn rebase(&mut self) {
        let copy = Arc::new(A::clone(&self.current));
        self.base = mem::replace(&mut self.current, copy);
        self.journal.clear();
        self.commands.clear();
    }
}

impl<A: App> Clone for Undoable<A> {
    fn clone(&self) -> Self {
        if self.journal.is_empty() {
            Self::new(Arc::clone(&self.base))
        } else {
            Self::new(A::clone(&self.current))
        }
    }
}
