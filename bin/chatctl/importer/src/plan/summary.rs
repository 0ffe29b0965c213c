//! The counts that a dry run, a confirmation and a finished import report.

use serde::Serialize;

use crate::model::Skipped;

/// Counts of things in the archive. A split message counts once, and a deleted root does not count as a message.
#[derive(Clone, Debug, Default, Eq, PartialEq, Serialize)]
pub struct Counts {
    /// Users, including bots and merged accounts.
    pub users: u64,
    /// Public and private channels.
    pub channels: u64,
    /// Messages, including replies.
    pub messages: u64,
    /// Roots with a reply.
    pub threads: u64,
    /// Reactions, one for each person.
    pub reactions: u64,
    /// Files with their content.
    pub files: u64,
    /// Everything that is left out.
    pub skipped: Skipped,
}

/// The contents of a plan.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Summary {
    /// Without the files that have content: see [`Plan::counts`](crate::plan::Plan::counts).
    pub(super) counts: Counts,

    /// The stated size of each file to which the archive has a link, or 0.
    pub linked_files: Vec<u64>,
    /// The size and the place of each file with content, and whether it is linked.
    pub(super) file_places: Vec<(u64, String, bool)>,
    /// Direct and group conversations.
    pub direct_conversations: u64,
    /// Messages that become several.
    pub split: u64,
    /// Threads whose root is not in the archive.
    pub missing_roots: u64,
    /// Messages whose time is 0.
    pub without_time: u64,
    /// Messages whose time is in the future.
    pub in_future: u64,
    /// The number of steps. It can change slightly if the cluster gives other names than the plan.
    pub steps: u64,
}
