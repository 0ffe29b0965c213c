//! The TLS configuration of the client.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::{CertificateDer, pem::PemObject as _};

use crate::Error;

/// Reads the host's root certificates. Single unreadable files are ignored.
pub(crate) fn host_roots() -> Result<Vec<CertificateDer<'static>>, Error> {
    let found = rustls_native_certs::load_native_certs();
    match found.errors.first() {
        Some(error) if found.certs.is_empty() => Err(Error::Setup { problem: error.to_string() }),
        Some(_) | None => Ok(found.certs),
    }
}

pub(crate) fn client_config(
    host_roots: Vec<CertificateDer<'static>>,
    ca_files: &[PathBuf],
) -> Result<ClientConfig, Error> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(host_roots);
    for path in ca_files {
        add_roots(&mut roots, path)
            .map_err(|problem| Error::CaFile { path: path.clone(), problem })?;
    }
    let provider = Arc::new(tls_common::crypto_provider());
    let builder = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|error| Error::Setup { problem: error.to_string() })?;
    Ok(builder.with_root_certificates(roots).with_no_client_auth())
}

fn add_roots(roots: &mut RootCertStore, path: &Path) -> Result<(), String> {
    let pem = tls_common::read_pem(path).map_err(|error| error.to_string())?;
    let certificates: Vec<_> = CertificateDer::pem_slice_iter(&pem)
        .collect::<Result<_, _>>()
        .map_err(|error| error.to_string())?;
    if certificates.is_empty() {
        return Err("it contains no certificate".to_owned());
    }
    certificates.into_iter().try_for_each(|root| roots.add(root).map_err(|error| error.to_string()))
}
