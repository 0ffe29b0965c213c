//! The requests of `node invite` and the responses of `node join`, one per QUIC stream.
//!
//! They are JSON, and unknown fields are ignored, so that an older `join` can still report that it is too old.

use std::{collections::BTreeMap, fmt};

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::DeserializeOwned};

/// The total size of the files that are copied to a new host. Bundles of root certificates are the largest.
pub const FILES_BYTES_MAX: usize = 4 << 20;
/// The size of a message, which covers those files in hex and `node.toml`.
pub const BYTES_MAX: usize = 4 * FILES_BYTES_MAX;

/// A request to the invited host.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// Asks whether the host could run a node. Nothing has changed yet.
    Check(Requirements),
    /// Asks it to store a node's files. The node is a member by now.
    Install(NodeFiles),
    /// Reports that the cluster has not admitted the node.
    Abort(Failure),
}

/// The conditions under which a host can join.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Requirements {
    /// The inviting program's version.
    pub version: String,
    /// The cluster's feature level.
    pub level: u16,
    /// The inviting host's clock, in seconds since 1970.
    pub time_s: i64,
    /// A draft of the new `node.toml`, with the members and ports.
    pub config: String,
    /// The members that the host must reach.
    pub running: Vec<u64>,
}

/// Everything from which a host makes its node's directory.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct NodeFiles {
    /// Its `node.toml`.
    pub config: String,
    /// The cluster's id.
    pub cluster: u128,
    /// The files that all nodes share, by name.
    pub shared: BTreeMap<String, Contents>,
    /// The inviting node's genesis. Up to release 0.8.0 there is none, and the new node requests it from its peers.
    #[serde(default)]
    pub genesis: Option<Contents>,
}

/// The response to every request. From feature level 19, that to [`Request::Check`] has the id of the store that the
/// host will create.
pub type Response = Result<Option<u128>, Failure>;

/// An error that both commands show.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Failure {
    /// The cause and the fix.
    pub message: String,
    /// The exit code.
    pub code: u8,
}

/// A file's bytes, which may be secret.
#[derive(Clone, Eq, PartialEq)]
pub struct Contents(pub Vec<u8>);

/// Encodes a message.
///
/// # Panics
/// Never for the types of this module.
pub fn encode(message: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(message).expect("every key is a string")
}

/// Decodes a message. The parser's error is dropped, because it could quote a key.
#[must_use]
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    serde_json::from_slice(bytes).ok()
}

impl Serialize for Contents {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        hex::encode(&self.0).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Contents {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        hex::decode(String::deserialize(deserializer)?).map(Self).map_err(serde::de::Error::custom)
    }
}

impl fmt::Debug for Contents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}
