//! Log messages whose fix depends on the application's own commands and settings.

use election::Index;
use replication::{DiskSpace, LostRange};

use crate::{addresses::Difference, clock::ClockGap, datadir::free_space::FreeSpace};

/// Something that an operator should know. An application may word it itself, or call [`Notice::log`].
#[derive(Clone, Copy, Debug)]
pub enum Notice<'a> {
    /// No node that responds can read these entries. A sole voter cannot lead until its log is repaired.
    EntriesLost { lost: &'a LostRange, is_sole_voter: bool },
    /// The clock has jumped by more than seven days, or was wrong in this node's last run.
    ClockGap(&'a ClockGap),
    /// The cluster is down for this reason, or is no longer down.
    Outage(Option<&'a str>),
    /// The scrub found damage.
    Damage(&'a wal::Finding),
    /// The free disk space has crossed a threshold.
    Space(FreeSpace),
    /// A configured address is not the stored one.
    Address(Difference<'a>),
}

impl Notice<'_> {
    /// Logs the notice in general words.
    pub fn log(self) {
        match self {
            Self::EntriesLost { lost, is_sole_voter } => {
                tracing::error!("{}", describe_unreadable(lost, is_sole_voter));
            }
            Self::ClockGap(ClockGap { from, to }) => tracing::warn!(
                from,
                to,
                "the clock has jumped by more than 7 days, or was wrong in the last run: it is trusted once a peer \
                 agrees, or after 24 hours"
            ),
            Self::Outage(Some(reason)) => tracing::warn!("{reason}"),
            Self::Outage(None) => {
                tracing::info!("the cluster is available again, or will be shortly");
            }
            Self::Address(difference) => {
                tracing::warn!("{difference}: store it with `set_address`, or correct the seed");
            }
            Self::Damage(found) => tracing::error!("damage was found: {found}"),
            Self::Space(space @ FreeSpace { free_bytes, reserve_bytes, .. }) => match space.level()
            {
                DiskSpace::Enough => {
                    tracing::info!(free_bytes, "enough free space again: accepting writes");
                }
                DiskSpace::Low | DiskSpace::None => tracing::warn!(
                    free_bytes,
                    reserve_bytes,
                    "too little free space: commands are refused until there is more"
                ),
            },
        }
    }
}

/// Describes entries that no node can read, and the fix.
#[must_use]
pub fn describe_unreadable(lost: &LostRange, is_sole_voter: bool) -> String {
    let LostRange { first: Index(first), last, queried } = lost;
    let what = match last {
        Some(Index(last)) if last == first => format!("entry {first}"),
        Some(Index(last)) => format!("entries {first} to {last}"),
        None => format!("entries from {first} on, if there were any,"),
    };
    let nodes: Vec<String> = queried.iter().map(ToString::to_string).collect();
    let others = if is_sole_voter { "any node" } else { "any voter" };
    format!(
        "{what} cannot be read here, nor by {others} that responds (asked: {}): start the nodes that are down, or \
         restore the disk of a node that had them",
        nodes.join(", ")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_names_entries_that_no_voter_can_read() {
        let lost = |first, last| LostRange {
            first: Index(first),
            last,
            queried: vec![election::NodeId(2), election::NodeId(3)],
        };
        for (lost, start) in [
            (lost(7, Some(Index(9))), "entries 7 to 9 cannot be read here, nor by any voter"),
            (lost(7, Some(Index(7))), "entry 7 cannot be read here"),
            (lost(7, None), "entries from 7 on, if there were any, cannot be read here"),
        ] {
            let message = describe_unreadable(&lost, false);
            assert!(message.starts_with(start) && message.contains("(asked: 2, 3)"), "{message}");
            let message = describe_unreadable(&lost, true);
            assert!(message.contains("nor by any node that responds (asked: 2, 3)"), "{message}");
        }
    }
}
