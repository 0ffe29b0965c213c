//! The record of everything that an import leaves out, with its reason and its place.

use std::collections::BTreeMap;

use serde::Serialize;

/// The maximum number of places, such as `users.json, line 7`, that are recorded for one reason. Further losses are
/// still counted, but their places are not kept.
const PLACES_MAX: usize = 10_000;
/// Each unknown element type gets its own reason, such as `unknown_element:poll`, until there are this many reasons.
/// Further types are counted together as `unknown_element:other`.
const REASONS_MAX: usize = 100;
/// The reasons for which each counted item is a whole message, and not a reaction or a pin, for example.
const OF_MESSAGES: [&str; 7] = [
    "channel_deleted",
    "direct_without_members",
    "empty_message",
    "invalid_record",
    "no_members",
    "older_than_last_import",
    "skipped_by_mapping",
];

/// Something that is left out.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Loss {
    /// A file and a line, a directory, or a conversation. It comes from the archive, so escape it for a terminal.
    pub place: String,
    /// The number of messages that it costs.
    pub messages: u64,
}

/// Counts of everything that is left out, by reason. Reasons are stable keys of the JSON output.
#[derive(Clone, Debug, Default, Eq, Serialize)]
#[serde(transparent)]
pub struct Skipped {
    counts: BTreeMap<String, u64>,
    #[serde(skip)]
    losses: BTreeMap<String, Vec<Loss>>,
    /// The file and line that a parser is reading.
    #[serde(skip)]
    position: (String, u64),
}

/// Places differ between two packagings of the same export.
impl PartialEq for Skipped {
    fn eq(&self, other: &Self) -> bool {
        self.counts == other.counts
    }
}

impl Skipped {
    /// Sets the place of the following losses. Line 0 means that they have none.
    pub(crate) fn move_to(&mut self, path: &str, line: u64) {
        path.clone_into(&mut self.position.0);
        self.position.1 = line;
    }

    /// Counts `count` more things that are left out for this reason, at the current line.
    pub fn add(&mut self, reason: &str, count: u64) {
        self.add_costing(reason, count, if OF_MESSAGES.contains(&reason) { count } else { 0 });
    }

    /// Like [`add`](Self::add), for a loss that costs this many messages.
    pub(crate) fn add_costing(&mut self, reason: &str, count: u64, messages: u64) {
        let (path, line) = &self.position;
        let place =
            if *line == 0 || count == 0 { String::new() } else { format!("{path}, line {line}") };
        self.add_loss(reason, count, Loss { place, messages });
    }

    /// Like [`add`](Self::add), for another place than a line.
    pub(crate) fn add_at(&mut self, reason: &str, count: u64, place: &str) {
        let messages = if OF_MESSAGES.contains(&reason) { count } else { 0 };
        self.add_loss(reason, count, Loss { place: place.to_owned(), messages });
    }

    pub(crate) fn add_loss(&mut self, reason: &str, count: u64, loss: Loss) {
        if count == 0 {
            return;
        }
        *self.counts.entry(reason.to_owned()).or_default() += count;
        let losses = self.losses.entry(reason.to_owned()).or_default();
        if let Some(last) = losses.last_mut().filter(|last| last.place == loss.place) {
            last.messages += loss.messages;
        } else if losses.len() < PLACES_MAX && !loss.place.is_empty() {
            losses.push(loss);
        }
    }

    /// Counts an element of which only the text and the link are kept.
    pub(crate) fn add_unknown(&mut self, kind: &str) {
        let reason = format!("unknown_element:{kind}");
        let fits = self.counts.len() < REASONS_MAX || self.counts.contains_key(&reason);
        self.add(
            if fits && chat::limits::is_name(kind) { &reason } else { "unknown_element:other" },
            1,
        );
    }

    /// Counts the reactions and the pin of a message that is left out.
    pub(crate) fn add_annotations(&mut self, reactions: u64, pinned: bool) {
        self.add("reaction_without_message", reactions);
        self.add("pin_without_message", pinned.into());
    }

    /// Adds another record, and forgets the current line.
    pub(crate) fn merge(&mut self, other: Self) {
        self.move_to("", 0);
        other.iter().for_each(|(reason, count)| self.add(reason, count));
        for (reason, losses) in other.losses {
            self.losses.entry(reason).or_default().extend(losses);
        }
    }

    /// The count for one reason.
    #[must_use]
    pub fn get(&self, reason: &str) -> u64 {
        self.counts.get(reason).copied().unwrap_or(0)
    }

    /// The first places with this reason.
    #[must_use]
    pub fn losses(&self, reason: &str) -> &[Loss] {
        self.losses.get(reason).map_or(&[], Vec::as_slice)
    }

    /// Every reason with its count, in alphabetical order.
    pub fn iter(&self) -> impl Iterator<Item = (&str, u64)> {
        self.counts.iter().map(|(reason, count)| (reason.as_str(), *count))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn past_the_limits_losses_are_still_counted() {
        let (mut skipped, lines) = (Skipped::default(), (PLACES_MAX + REASONS_MAX + 1) as u64);
        for line in 1..=lines {
            skipped.move_to("a.json", line);
            skipped.add_unknown(&format!("type{line}"));
        }
        assert_eq!(skipped.iter().count(), REASONS_MAX + 1);
        assert_eq!(skipped.iter().map(|(_, count)| count).sum::<u64>(), lines);
        assert_eq!(skipped.losses("unknown_element:other").len(), PLACES_MAX);
    }
}
