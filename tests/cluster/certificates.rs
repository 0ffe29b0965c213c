//! Certificate renewal on a running node.

mod public;
#[cfg(target_os = "linux")]
mod reload;
mod renewal;

use std::path::Path;

use rustls::pki_types::{CertificateDer, pem::PemObject as _};

fn certificate_in(file: &Path) -> Vec<u8> {
    CertificateDer::from_pem_file(file).unwrap().to_vec()
}
