//! State hashes and message digests, for checking that the nodes hold the same data.

use serde::{Deserialize, Serialize};

use crate::{Client, ClientError};

/// The state of one node at one index.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct StateHash {
    /// The index.
    pub index: u64,
    /// The running hash of the state as of that index, in hex.
    pub hash: String,
}

/// A digest of the message bodies and files that one node holds in a range of the log.
#[derive(Clone, Debug, Deserialize, PartialEq)]
pub struct BodyDigest {
    /// The last index that it covers.
    pub upto: u64,
    /// The digest of the indexes of the live entries.
    pub indexes: String,
    /// The digest of their contents.
    pub contents: String,
    /// The first entry that the node itself found to be corrupt.
    pub corrupt: Option<u64>,
}

impl Client {
    /// Returns the responding node's state hash at `index`, once it has applied that index.
    pub async fn state_hash(&self, index: u64) -> Result<StateHash, ClientError> {
        self.get(vec!["cluster", "hash"], vec![("index", index.to_string())]).await
    }

    /// Returns the rules of policy that the responding node's state breaks, such as that a guest is no moderator.
    pub async fn policy_violations(&self) -> Result<Vec<String>, ClientError> {
        #[derive(Deserialize)]
        struct PolicyCheck {
            violations: Vec<String>,
        }
        let check: PolicyCheck = self.get(vec!["admin", "cluster", "policy"], Vec::new()).await?;
        Ok(check.violations)
    }

    /// Returns a digest of the responding node's message bodies and files, from after the log index `after` up to
    /// `upto`. The node may cover a shorter range; see [`BodyDigest::upto`].
    pub async fn body_digest(&self, after: u64, upto: u64) -> Result<BodyDigest, ClientError> {
        let range = vec![("after", after.to_string()), ("upto", upto.to_string())];
        self.get(vec!["admin", "cluster", "bodies"], range).await
    }
}
