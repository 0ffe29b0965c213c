//! Supplies the client listener with the cluster's certificate and with the response to the open challenge.

use std::{
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use chat::acme::{AcmeCertificate, AcmeRecord};
use engine::{
    datadir::acme_certificate, file_error::chain, metrics::ChainSummary, seal::Purpose,
    service::Service,
};
use rcgen::{CertificateParams, CustomExtension};
use replicated_log::certificates::new_key;
use rustls::{
    client::verify_server_name, crypto::ring::sign::any_supported_type, server::ParsedCertificate,
    sign::CertifiedKey,
};
use rustls_pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName};
use tokio::task::spawn_blocking;

#[derive(Debug)]
pub(super) struct Serving {
    service: Service,
    name: String,
    data_dir: PathBuf,
    public: Mutex<Option<(AcmeCertificate, Arc<CertifiedKey>)>>,
    /// The certificate for the newest challenge digest.
    challenge: Mutex<Option<([u8; 32], Arc<CertifiedKey>)>>,
}

impl Serving {
    /// Starts with the copy in the data directory, so that the first connection already gets the right certificate.
    pub(super) fn new(service: &Service, name: &str, data_dir: &Path) -> Self {
        let serving = Self {
            service: service.clone(),
            name: name.to_owned(),
            data_dir: data_dir.to_path_buf(),
            public: Mutex::default(),
            challenge: Mutex::default(),
        };
        if let Some(Err(reason)) = acme_certificate::read(data_dir).map(|it| serving.install(&it)) {
            tracing::warn!(reason, "cannot serve the stored ACME certificate");
        }
        serving
    }

    /// Switches to the record's certificate, if that is new.
    pub(super) async fn update(&self, record: &AcmeRecord) -> Result<(), String> {
        let Some(new) = record.certificate.clone().filter(|it| it.name == self.name) else {
            return Ok(());
        };
        // While the log is replayed, the state passes through earlier certificates.
        let is_replaying = || self.service.readiness().is_err();
        let is_kept = lock(&self.public).as_ref().is_some_and(|(current, _)| {
            *current == new || (new.expires_s < current.expires_s && is_replaying())
        });
        if is_kept {
            return Ok(());
        }
        self.install(&new)?;
        let data_dir = self.data_dir.clone();
        let written = spawn_blocking(move || acme_certificate::write(&data_dir, &new)).await;
        if let Ok(Err(error)) = written {
            tracing::warn!(reason = chain(&error), "cannot store the ACME certificate");
        }
        Ok(())
    }

    fn install(&self, certificate: &AcmeCertificate) -> Result<(), String> {
        let private_key = self.service.unseal(Purpose::AcmeCertificateKey, &certificate.key);
        let private_key = private_key.map_err(|error| error.to_string())?;
        let key = certified_key(&certificate.chain, &private_key, &self.name)?;
        *lock(&self.public) = Some((certificate.clone(), Arc::new(key)));
        let expires_s = i64::try_from(certificate.expires_s).unwrap_or(i64::MAX);
        let summary = ChainSummary { expires_s, is_complete: true };
        self.service.metrics().certificates.set_public(summary);
        Ok(())
    }
}

impl http_api::AcmeCertificates for Serving {
    fn public(&self) -> Option<Arc<CertifiedKey>> {
        lock(&self.public).as_ref().map(|(_, key)| Arc::clone(key))
    }

    /// Reads the state itself, because the leader asks for validation as soon as every node has applied the digest.
    fn challenge(&self) -> Option<Arc<CertifiedKey>> {
        let record = self.service.acme_record();
        let digest = record.order.as_ref()?.challenge?;
        let mut cached = lock(&self.challenge);
        if cached.as_ref().is_none_or(|(cached, _)| *cached != digest) {
            *cached = Some((digest, Arc::new(challenge_certificate(&self.name, &digest)?)));
        }
        cached.as_ref().map(|(_, key)| Arc::clone(key))
    }
}

/// Combines a chain with its key, and checks that they match each other and the name.
pub(super) fn certified_key(
    chain: &[Vec<u8>],
    private_key: &[u8],
    name: &str,
) -> Result<CertifiedKey, String> {
    let chain = chain.iter().cloned().map(CertificateDer::from).collect();
    let private_key = PrivatePkcs8KeyDer::from(private_key.to_vec()).into();
    let name = ServerName::try_from(name).map_err(|error| error.to_string())?;
    let checked = CertifiedKey::from_der(chain, private_key, &tls_common::crypto_provider())
        .and_then(|key| {
            verify_server_name(&ParsedCertificate::try_from(key.end_entity_cert()?)?, &name)?;
            Ok(key)
        });
    checked.map_err(|error| error.to_string())
}

/// Creates the self-signed certificate of RFC 8737.
fn challenge_certificate(name: &str, digest: &[u8; 32]) -> Option<CertifiedKey> {
    let key = new_key().ok()?;
    let mut params = CertificateParams::new([name.to_owned()]).ok()?;
    params.custom_extensions.push(CustomExtension::new_acme_identifier(digest));
    let certificate = params.self_signed(&key).ok()?;
    let key = any_supported_type(&PrivatePkcs8KeyDer::from(key.serialize_der()).into()).ok()?;
    // `from_der` would parse the certificate and refuse its critical extension.
    Some(CertifiedKey::new(vec![certificate.der().clone()], key))
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
