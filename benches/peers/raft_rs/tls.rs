//! Mutual TLS 1.3 between the nodes of raft-rs, with the library and the ciphers that Holdfast uses.

use std::{
    fs,
    net::TcpStream,
    path::Path,
    sync::Arc,
};

use anyhow::Result;
use rustls::{
    ClientConfig, ClientConnection, RootCertStore, ServerConfig, ServerConnection, StreamOwned,
    pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer},
    server::WebPkiClientVerifier,
};

const NAME: &str = "node";

#[derive(Clone)]
pub(super) struct Configs {
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
}

/// Writes the one certificate that all nodes use and trust.
pub(super) fn create_identity(dir: &Path) -> Result<()> {
    let identity = rcgen::generate_simple_self_signed([NAME.to_owned()])?;
    fs::write(dir.join("certificate"), identity.cert.der())?;
    Ok(fs::write(dir.join("key"), identity.signing_key.serialize_der())?)
}

impl Configs {
    pub(super) fn read(dir: &Path) -> Result<Self> {
        let certificate = CertificateDer::from(fs::read(dir.join("certificate"))?);
        let key = PrivateKeyDer::from(PrivatePkcs8KeyDer::from(fs::read(dir.join("key"))?));
        let mut roots = RootCertStore::empty();
        roots.add(certificate.clone())?;
        let provider = Arc::new(tls_common::server_provider());
        let verifier = WebPkiClientVerifier::builder_with_provider(roots.clone().into(), Arc::clone(&provider)).build()?;
        let server = ServerConfig::builder_with_provider(Arc::clone(&provider)).with_safe_default_protocol_versions()?;
        let server = server.with_client_cert_verifier(verifier);
        let server = server.with_single_cert(vec![certificate.clone()], key.clone_key())?;
        let client = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions()?;
        let client = client.with_root_certificates(roots).with_client_auth_cert(vec![certificate], key)?;
        Ok(Self { client: client.into(), server: server.into() })
    }

    pub(super) fn connect(&self, stream: TcpStream) -> Result<StreamOwned<ClientConnection, TcpStream>> {
        let mut connection = ClientConnection::new(Arc::clone(&self.client), NAME.try_into()?)?;
        // The messages of one step then share a system call, as without TLS.
        connection.set_buffer_limit(None);
        Ok(StreamOwned::new(connection, stream))
    }

    pub(super) fn accept<S: std::io::Read + std::io::Write>(&self, stream: S) -> Result<StreamOwned<ServerConnection, S>> {
        Ok(StreamOwned::new(ServerConnection::new(Arc::clone(&self.server))?, stream))
    }
}
