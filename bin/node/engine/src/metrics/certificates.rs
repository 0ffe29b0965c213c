//! Expiry and health of the certificates in use.

use std::sync::{Arc, Mutex, PoisonError};

use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{family::Family, gauge::Gauge},
    registry::{Registry, Unit},
};

use super::{IntGauge, gauge};

/// The expiry and completeness of a certificate chain.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ChainSummary {
    /// The earliest expiry in the chain, in seconds since 1970.
    pub expires_s: i64,
    /// The issuer of the first certificate is in the chain or is a trusted root.
    pub is_complete: bool,
}

/// Certificate metrics. Those of the public certificate are absent on a node that has none.
#[derive(Clone, Debug)]
pub struct Certificates {
    expiry: Family<CertificateLabel, Gauge>,
    chain_complete: Family<CertificateLabel, IntGauge>,
    error: IntGauge,
    public: Arc<Mutex<Option<ChainSummary>>>,
}

#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
struct CertificateLabel {
    certificate: &'static str,
}

impl Certificates {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let expiry = Family::default();
        let help = "Unix time at which a certificate in use expires: node, ca or public";
        registry.register_with_unit(
            "certificate_expiry_timestamp",
            help,
            Unit::Seconds,
            expiry.clone(),
        );
        let chain_complete = Family::default();
        let help = "0 if the public certificate is served without its issuer's certificate";
        registry.register("certificate_chain_complete", help, chain_complete.clone());
        let help = "1 while a certificate file is unusable; the log has the reason";
        let error = gauge(registry, "certificate_error", help);
        Self { expiry, chain_complete, error, public: Arc::default() }
    }

    /// Records when the node's certificate and its CA expire.
    pub fn set_own(&self, expires_s: i64, ca_expires_s: Option<i64>) {
        self.set_expiry("node", expires_s);
        if let Some(expires_s) = ca_expires_s {
            self.set_expiry("ca", expires_s);
        }
    }

    /// Records the expiry and completeness of the public certificate chain.
    pub fn set_public(&self, summary: ChainSummary) {
        self.set_expiry("public", summary.expires_s);
        let label = CertificateLabel { certificate: "public" };
        self.chain_complete.get_or_create(&label).set(summary.is_complete.into());
        *self.public.lock().unwrap_or_else(PoisonError::into_inner) = Some(summary);
    }

    /// Records whether a certificate file is unusable.
    pub fn set_error(&self, has_error: bool) {
        self.error.set(has_error.into());
    }

    /// Returns the state of the public certificate, if the node has one.
    pub fn public(&self) -> Option<ChainSummary> {
        *self.public.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the expiry of the node's own certificate.
    pub fn own_expiry_s(&self) -> Option<i64> {
        self.expiry.get(&CertificateLabel { certificate: "node" }).map(|expiry| expiry.get())
    }

    pub(crate) fn ca_expiry_s(&self) -> Option<i64> {
        self.expiry.get(&CertificateLabel { certificate: "ca" }).map(|expiry| expiry.get())
    }

    fn set_expiry(&self, certificate: &'static str, expires_s: i64) {
        self.expiry.get_or_create(&CertificateLabel { certificate }).set(expires_s);
    }
}
