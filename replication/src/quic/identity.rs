//! Node identities in certificates.
//!
//! A node's certificate has two names, which only this module formats and parses: the URI
//! `holdfast://<cluster id, 32 hex digits>/node/<number>`, which is its identity, and the DNS name
//! `node-<number>.holdfast`, which peers use as the server name. A certificate without a valid identity is
//! rejected.

use election::NodeId;
use rustls_pki_types::CertificateDer;
use webpki::EndEntityCert;

pub(super) mod verify;

pub(super) use verify::Credentials;

/// The protocol spoken between nodes, as TLS negotiates it (ALPN).
pub const ALPN: &[u8] = b"holdfast/1";

/// The URI in the certificate of `node` (subject alternative name): its identity.
#[must_use]
pub fn san_uri(cluster: u128, node: NodeId) -> String {
    format!("{SCHEME}{cluster:032x}{NODE}{node}")
}

/// The DNS name in the certificate of `node` (subject alternative name), under which its peers dial
/// it. It is never looked up.
#[must_use]
pub fn server_name(node: NodeId) -> String {
    format!("node-{node}.holdfast")
}

/// The inverse of [`san_uri`]. Returns `None` for any other string.
#[must_use]
pub fn parse_san_uri(uri: &str) -> Option<(u128, NodeId)> {
    let (cluster, node) = uri.strip_prefix(SCHEME)?.split_once(NODE)?;
    let cluster = u128::from_str_radix(cluster, 16).ok()?;
    let node = NodeId(node.parse().ok()?);
    (san_uri(cluster, node) == uri).then_some((cluster, node))
}

/// A certificate has no identity, or the wrong one.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum IdentityError {
    /// Not a certificate.
    #[error("the certificate cannot be parsed")]
    Unreadable,
    /// Without the URI of [`san_uri`], or with several of them.
    #[error("the certificate names no node: it needs exactly one URI {SCHEME}CLUSTER{NODE}NUMBER")]
    Absent,
    /// Issued for another cluster.
    #[error("the certificate is for cluster {found:032x}, but this cluster is {expected:032x}")]
    Cluster {
        /// The cluster in the certificate.
        found: u128,
        /// This cluster.
        expected: u128,
    },
    /// Issued for another node.
    #[error("the certificate is for node {found}, not node {expected}")]
    Node {
        /// The node in the certificate.
        found: NodeId,
        /// The expected node.
        expected: NodeId,
    },
}

/// Reads the node id from a DER certificate. Does not verify the issuer.
///
/// # Errors
/// If it names no node of this cluster.
pub(super) fn read_identity(certificate: &[u8], cluster: u128) -> Result<NodeId, IdentityError> {
    // Use the parser that verifies the chain, so that both see the same names.
    let certificate = CertificateDer::from(certificate);
    let Ok(certificate) = EndEntityCert::try_from(&certificate) else {
        return Err(IdentityError::Unreadable);
    };
    let mut ours = certificate.valid_uri_names().filter(|uri| uri.starts_with(SCHEME));
    let (Some(uri), None) = (ours.next(), ours.next()) else {
        return Err(IdentityError::Absent);
    };
    let (found, node) = parse_san_uri(uri).ok_or(IdentityError::Absent)?;
    if found != cluster {
        return Err(IdentityError::Cluster { found, expected: cluster });
    }
    Ok(node)
}

const SCHEME: &str = "holdfast://";
const NODE: &str = "/node/";

#[cfg(test)]
mod tests;
