//! Typed views of the JSON fields for which the released structs have no member.

mod views;

use crate::{AcmeStatus, BackupStatus, LinkStatus, NodeFinding, NodeProblem};

views::views! {
    StatusFields<'a> of "ClusterView" {
        problems: Vec<NodeProblem>,
        findings: Option<Vec<NodeFinding>>,
        backup: Option<BackupStatus>,
        acme: Option<AcmeStatus>,
        #[serde(borrow)] sealed_with: Option<&'a str>,
        #[serde(borrow)] seal_keys: Option<Vec<&'a str>>,
    }
    NodeFields<'a> of "NodeView" {
        links: Vec<LinkStatus>,
        fsync_ms: Option<f64>,
        #[serde(borrow)] seal_key: Option<&'a str>,
    }
    ConversationFields of "Conversation" { closed: bool, }
    UserFields of "UserItem" { bot: bool, suspended: bool, }
    MessageFields<'a> of "Tombstone" {
        #[serde(borrow)] id: Option<&'a str>,
        #[serde(borrow)] author: Option<&'a str>,
        guest: bool,
        deleted: bool,
        hidden: bool,
    }
}

#[cfg(test)]
mod tests;
