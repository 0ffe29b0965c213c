//! The listener's TLS certificates. They are loaded before the node starts and can be reloaded without a restart. A
//! failed reload keeps the current certificates.

use std::{
    fmt::Debug,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, OnceLock, PoisonError},
};

use axum_server::tls_rustls::RustlsConfig;
use rustls::{
    ServerConfig,
    client::verify_server_name,
    server::{ClientHello, ParsedCertificate, ResolvesServerCert},
    sign::CertifiedKey,
};
use rustls_pki_types::{
    CertificateDer, PrivateKeyDer, ServerName,
    pem::{self, PemObject},
};

use super::error::HttpError;

/// The ALPN protocol of the TLS-ALPN-01 challenge (RFC 8737).
pub(crate) const ACME_PROTOCOL: &[u8] = b"acme-tls/1";

/// The certificates for the public name of a cluster that uses ACME.
pub trait AcmeCertificates: Debug + Send + Sync {
    /// The issued certificate, if there is one yet.
    fn public(&self) -> Option<Arc<CertifiedKey>>;

    /// The response to the open challenge, if there is one.
    fn challenge(&self) -> Option<Arc<CertifiedKey>>;
}

/// The TLS mode of the client listener.
#[derive(Clone, Debug)]
pub enum Tls {
    /// Plain HTTP, on loopback or behind a trusted proxy.
    Off,
    /// TLS with this certificate chain and key, both PEM files.
    Files {
        /// The certificate chain.
        cert: PathBuf,
        /// Its private key.
        key: PathBuf,
    },
    /// TLS with the public certificate (first) or the node's own (second), selected by server name.
    ByName([Identity; 2]),
}

/// A certificate chain and its key, both PEM files.
#[derive(Clone, Debug)]
pub struct Identity {
    /// The certificate chain.
    pub cert: PathBuf,
    /// Its private key.
    pub key: PathBuf,
}

/// A handle for reloading certificates. It does nothing for a plaintext listener.
#[derive(Clone, Debug)]
pub struct Reload {
    certificates: Option<Arc<Certificates>>,
}

/// The certificates of a TLS listener.
#[derive(Debug)]
struct Certificates {
    identities: Vec<Identity>,
    resolver: Mutex<ByName>,
    config: RustlsConfig,
}

impl Reload {
    /// Reloads all certificates and uses them for new connections.
    ///
    /// # Errors
    /// The files do not contain a usable certificate and key. The old ones stay in use.
    pub fn reload(&self) -> Result<(), HttpError> {
        self.reload_where(|_| true, None)
    }

    /// Reloads one certificate file and its key, if the listener uses that file. A `substitute` for the same key is
    /// served in place of the file's first certificate.
    ///
    /// # Errors
    /// The files do not hold a usable certificate and key; the old ones stay in use.
    pub fn reload_file(
        &self,
        cert: &Path,
        substitute: Option<&CertificateDer<'static>>,
    ) -> Result<(), HttpError> {
        self.reload_where(|identity| identity.cert == cert, substitute)
    }

    /// Serves these certificates under the public name. Only the first call has an effect.
    pub fn serve_acme(&self, acme: Arc<dyn AcmeCertificates>) {
        if let Some(certificates) = &self.certificates {
            let resolver = certificates.resolver.lock().unwrap_or_else(PoisonError::into_inner);
            resolver.acme.get_or_init(|| acme);
        }
    }

    fn reload_where(
        &self,
        is_selected: impl Fn(&Identity) -> bool,
        substitute: Option<&CertificateDer<'static>>,
    ) -> Result<(), HttpError> {
        let Some(certificates) = &self.certificates else { return Ok(()) };
        let mut current = certificates.resolver.lock().unwrap_or_else(PoisonError::into_inner);
        let mut resolver = current.clone();
        for (identity, key) in certificates.identities.iter().zip(&mut resolver.keys) {
            if is_selected(identity) {
                *key = load_identity(identity)?;
                if let Some(substitute) = substitute {
                    Arc::make_mut(key).cert[0] = substitute.clone();
                }
            }
        }
        certificates
            .config
            .reload_from_config(server_config(&certificates.identities, resolver.clone())?);
        *current = resolver;
        drop(current);
        Ok(())
    }

    pub(crate) fn new(tls: &Tls, public_name: Option<&str>) -> Result<Self, HttpError> {
        let identities = match tls {
            Tls::Off => return Ok(Self { certificates: None }),
            Tls::Files { cert, key } => vec![Identity { cert: cert.clone(), key: key.clone() }],
            Tls::ByName(identities) => identities.to_vec(),
        };
        let keys = identities.iter().map(load_identity).collect::<Result<_, _>>()?;
        let resolver =
            ByName { keys, public_name: public_name.map(str::to_owned), acme: Arc::default() };
        let config = RustlsConfig::from_config(server_config(&identities, resolver.clone())?);
        let certificates = Certificates { identities, resolver: Mutex::new(resolver), config };
        Ok(Self { certificates: Some(Arc::new(certificates)) })
    }

    pub(crate) fn config(&self) -> Option<RustlsConfig> {
        self.certificates.as_ref().map(|certificates| certificates.config.clone())
    }
}

/// Selects a certificate by server name (SNI).
#[derive(Clone, Debug)]
struct ByName {
    /// The public certificate, then the node's own; or a single one for all names.
    keys: Vec<Arc<CertifiedKey>>,
    /// The host of `cluster.public`.
    public_name: Option<String>,
    acme: Arc<OnceLock<Arc<dyn AcmeCertificates>>>,
}

impl ResolvesServerCert for ByName {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let name = hello.server_name().zip(self.public_name.as_deref());
        let is_public_name = name.is_some_and(|(name, public)| public.eq_ignore_ascii_case(name));
        let acme = self.acme.get().filter(|_| is_public_name);
        if hello.alpn().is_some_and(|offered| offered.eq([ACME_PROTOCOL])) {
            return acme?.challenge();
        }
        if let Some(issued) = acme.and_then(|acme| acme.public()) {
            return Some(issued);
        }
        let (public, own) = (self.keys.first()?, self.keys.last()?);
        // A wildcard certificate also covers the node's own names, but chatctl trusts only the cluster CA there.
        // The node's certificate also lists the public name, but browsers do not trust it.
        let is_public = hello.server_name().is_some_and(|name| {
            covers_name(public, name) && (is_public_name || !covers_name(own, name))
        });
        Some(Arc::clone(if is_public { public } else { own }))
    }
}

fn covers_name(key: &CertifiedKey, name: &str) -> bool {
    let certificate = key.end_entity_cert().and_then(ParsedCertificate::try_from);
    let name = ServerName::try_from(name);
    certificate
        .ok()
        .zip(name.ok())
        .is_some_and(|(own, name)| verify_server_name(&own, &name).is_ok())
}

fn server_config(
    identities: &[Identity],
    resolver: ByName,
) -> Result<Arc<ServerConfig>, HttpError> {
    let provider = Arc::new(tls_common::server_provider());
    let path = || identities.first().map(|first| first.cert.clone()).unwrap_or_default();
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|source| HttpError::Certificate { path: path(), source })?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(resolver));
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec(), ACME_PROTOCOL.to_vec()];
    Ok(Arc::new(config))
}

fn load_identity(Identity { cert, key }: &Identity) -> Result<Arc<CertifiedKey>, HttpError> {
    let pem = |what, path: &PathBuf| {
        let path = path.clone();
        move |source| HttpError::Pem { what, path, source }
    };
    let read = |path| tls_common::read_pem(path).map_err(pem::Error::Io);
    let chain = read(cert)
        .and_then(|bytes| CertificateDer::pem_slice_iter(&bytes).collect::<Result<Vec<_>, _>>())
        .map_err(pem("a certificate", cert))?;
    let private_key = read(key)
        .and_then(|bytes| PrivateKeyDer::from_pem_slice(&bytes))
        .map_err(pem("a private key", key))?;
    let certificate = |source| HttpError::Certificate { path: cert.clone(), source };
    if chain.is_empty() {
        return Err(certificate(rustls::Error::NoCertificatesPresented));
    }
    CertifiedKey::from_der(chain, private_key, &tls_common::crypto_provider())
        .map(Arc::new)
        .map_err(certificate)
}
