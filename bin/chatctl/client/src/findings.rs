//! The conditions that need an operator, as the nodes report them.

use serde::{Deserialize, Serialize};

use crate::{Client, ClientError};

/// A condition that needs an operator.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct NodeFinding {
    /// The stable name of the condition, such as `node_down`.
    pub code: String,
    /// `notice`, `warning` or `serious`.
    pub severity: String,
    /// The name of the check, such as `damage`.
    pub check: String,
    /// Whether something is broken. Otherwise this is a warning.
    pub failed: bool,
    /// The affected node, unless it concerns the whole cluster.
    pub node: Option<u64>,
    /// The problem, in English.
    pub detail: String,
    /// Its fix, in English.
    pub fix: String,
    /// The command that `fix` names, if a single one fixes it.
    pub command: Option<String>,
}

impl Client {
    /// Returns the findings about the responding node and the team, with the details that only admins may read. Use
    /// [`Client::only`] to choose the node.
    pub async fn node_findings(&self) -> Result<Vec<NodeFinding>, ClientError> {
        #[derive(Deserialize)]
        struct NodeFindings {
            findings: Vec<NodeFinding>,
        }
        let all: NodeFindings = self.get(vec!["admin", "cluster", "findings"], Vec::new()).await?;
        Ok(all.findings)
    }
}
