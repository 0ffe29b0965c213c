//! The place of one command in the log.

use std::{fmt, str::FromStr};

/// The place of a command in the log. Its text is `INDEX:POSITION`, such as `4711:0`.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct CommandId {
    /// The index of its entry.
    pub index: u64,
    /// The number of commands before it in a [shared](crate::StateMachine::shares_entries) entry, and otherwise 0.
    pub position: usize,
}

/// A text that is not a [`CommandId`].
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("a command id is an index and a position, such as 4711:0")]
#[non_exhaustive]
pub struct ParseCommandIdError;

impl fmt::Display for CommandId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.index, self.position)
    }
}

impl FromStr for CommandId {
    type Err = ParseCommandIdError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parse = |(index, position): (&str, &str)| {
            Some(Self { index: index.parse().ok()?, position: position.parse().ok()? })
        };
        text.split_once(':').and_then(parse).ok_or(ParseCommandIdError)
    }
}
