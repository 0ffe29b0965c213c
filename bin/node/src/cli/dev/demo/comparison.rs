//! Compares a node's history with the messages that were acknowledged.

use std::{collections::BTreeMap, fmt};

use serde::Deserialize;

/// A message of the demonstration. No two are sent with the same text.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct Message {
    /// Its position in the channel.
    pub(super) seq: u64,
    pub(super) author: Option<String>,
    pub(super) text: Option<String>,
}

/// The number of messages with each kind of fault.
#[derive(Debug, Default, Eq, PartialEq)]
pub(super) struct Faults {
    lost: usize,
    duplicated: usize,
    reordered: usize,
}

impl Faults {
    /// `acknowledged` is in the order of the acknowledgements. The history may also have messages that were still
    /// in flight.
    pub(super) fn find(acknowledged: &[Message], history: &[Message]) -> Self {
        let mut faults = Self::default();
        let mut stored = BTreeMap::new();
        for (position, message) in history.iter().enumerate().filter(|(_, it)| it.text.is_some()) {
            let first = stored.entry(&message.text).or_insert((position, message.seq));
            faults.duplicated += usize::from(first.0 != position);
        }
        let mut previous_of_author = BTreeMap::new();
        for message in acknowledged {
            let Some(&(position, seq)) = stored.get(&message.text) else {
                faults.lost += 1;
                continue;
            };
            let previous = previous_of_author.insert(&message.author, position);
            faults.reordered += usize::from(seq != message.seq || previous > Some(position));
        }
        faults
    }

    pub(super) fn is_none(&self) -> bool {
        *self == Self::default()
    }
}

impl fmt::Display for Faults {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { lost, duplicated, reordered } = self;
        write!(out, "{lost} lost, {duplicated} duplicated, {reordered} reordered")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses words such as `1:a1`: the position, and a text that starts with its author.
    fn messages(words: &str) -> Vec<Message> {
        let message = |(seq, text): (&str, &str)| Message {
            seq: seq.parse().unwrap(),
            author: text.get(..1).map(str::to_owned),
            text: Some(text.to_owned()),
        };
        words.split(' ').filter_map(|word| word.split_once(':')).map(message).collect()
    }

    #[test]
    fn each_kind_of_fault_is_counted() {
        let acknowledged = messages("2:b1 1:a1 3:a2");
        for (history, (lost, duplicated, reordered)) in [
            ("1:a1 2:b1 3:a2", (0, 0, 0)),
            ("1:a1 2:b1 3:a2 4:b2", (0, 0, 0)),
            ("1:a1 2:b1", (1, 0, 0)),
            ("", (3, 0, 0)),
            ("1:a1 2:b1 3:a2 4:a2", (0, 1, 0)),
            ("1:b1 2:a1 3:a2", (0, 0, 2)),
            ("3:a2 2:b1 1:a1", (0, 0, 1)),
        ] {
            let found = Faults::find(&acknowledged, &messages(history));
            assert_eq!(found, Faults { lost, duplicated, reordered }, "{history}");
        }
    }
}
