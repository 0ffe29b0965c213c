//! ACME issuance in the cluster status.

use serde::Serialize;

/// The state of the cluster's ACME certificate. Its expiry is in `public_certificate`.
#[derive(Clone, Debug, Eq, PartialEq, Serialize, utoipa::ToSchema)]
pub struct AcmeStatus {
    /// The host name that the certificate is for.
    pub name: String,
    /// The authority's directory URL.
    pub directory: String,
    /// Whether the cluster has an unexpired certificate for that name.
    pub issued: bool,
    /// Whether an order is open.
    pub ordering: bool,
    /// The number of consecutive failed attempts.
    pub failures: u32,
    /// The reason why the last attempt failed, or why the responding node cannot order or use a certificate. Absent
    /// if there is no problem.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The time of the next attempt or renewal. Absent while an order is open or due.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_attempt: Option<String>,
}
