//! The public certificate in the cluster status.

use serde::Serialize;

/// The certificate that a node serves to browsers (`tls.client`).
#[derive(Clone, Debug, Serialize, utoipa::ToSchema)]
pub struct PublicCertificate {
    /// The earliest expiry in its chain.
    pub expires: String,
    /// False if the certificate of its issuer is neither in the file nor a trusted root on the node's host.
    pub chain_complete: bool,
}
