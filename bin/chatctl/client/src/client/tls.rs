//! The TLS configuration shared by HTTP and WebSocket: rustls with ring.
//!
//! A configured CA replaces the system's root certificates.

use std::{path::Path, sync::Arc};

use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::{CertificateDer, pem::PemObject};

use crate::ClientError;

/// The configuration for all connections of one client.
pub(crate) fn config(ca: Option<&Path>, needed: bool) -> Result<Arc<ClientConfig>, ClientError> {
    let mut roots = RootCertStore::empty();
    match ca {
        Some(path) => add_file(&mut roots, path)?,
        // Reading the system's roots takes milliseconds; plain HTTP on loopback needs none.
        None if needed => {
            let (_added, _ignored) =
                roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        }
        None => {}
    }
    let config = ClientConfig::builder_with_provider(Arc::new(tls_common::crypto_provider()))
        .with_safe_default_protocol_versions()
        .map_err(|error| ClientError::usage(format!("cannot configure TLS: {error}")))?
        .with_root_certificates(roots)
        .with_no_client_auth();
    Ok(Arc::new(config))
}

fn add_file(roots: &mut RootCertStore, path: &Path) -> Result<(), ClientError> {
    let invalid = |what: String| {
        ClientError::usage_hint(
            format!("CA certificate {}: {what}", path.display()),
            "pass the cluster's ca.pem with --ca, or set `ca` in the configuration",
        )
    };
    let pem = tls_common::read_pem(path).map_err(|error| invalid(error.to_string()))?;
    let certificates: Vec<_> = CertificateDer::pem_slice_iter(&pem)
        .collect::<Result<_, _>>()
        .map_err(|error| invalid(error.to_string()))?;
    if certificates.is_empty() {
        return Err(invalid("the file contains no certificate".to_owned()));
    }
    for certificate in certificates {
        roots.add(certificate).map_err(|error| invalid(error.to_string()))?;
    }
    Ok(())
}
