//! The X.509 fields that rustls does not expose. Only the operator's own files are read here; rustls decides what to
//! trust.

use std::{collections::BTreeSet, net::IpAddr};

use rcgen::{Issuer, KeyPair, PublicKeyData};
use rustls_pki_types::CertificateDer;
use x509_parser::prelude::{FromDer as _, GeneralName, X509Certificate, X509Name};

/// The parsed fields of a certificate.
#[derive(Debug)]
pub(crate) struct Certificate {
    /// The validity period, in seconds since 1970. Earlier dates count as 0.
    pub(super) not_before_s: i64,
    pub(super) not_after_s: i64,
    /// The URIs among the subject alternative names.
    pub(super) uris: Vec<String>,
    /// The DNS names and IP addresses among the subject alternative names.
    pub(super) hosts: Vec<String>,
    /// Whether the extended key usage, if present, allows server and client authentication.
    pub(super) allows_server_and_client: bool,
    /// The DER-encoded subject name.
    pub(super) subject: Vec<u8>,
    /// The DER-encoded issuer name.
    pub(super) issuer: Vec<u8>,
    /// The DER-encoded `SubjectPublicKeyInfo`.
    pub(super) public_key: Vec<u8>,
    has_simple_subject: bool,
    der: CertificateDer<'static>,
}

impl Certificate {
    /// Parses a DER certificate. Returns `None` if it is malformed.
    pub(super) fn read(der: &[u8]) -> Option<Self> {
        let Ok(([], parsed)) = X509Certificate::from_der(der) else { return None };
        let names = parsed.subject_alternative_name().ok()?;
        let (mut uris, mut hosts) = (Vec::new(), Vec::new());
        for name in names.iter().flat_map(|names| &names.value.general_names) {
            if let GeneralName::URI(uri) = name {
                uris.push((*uri).to_owned());
            } else if let GeneralName::DNSName(host) = name {
                hosts.push((*host).to_owned());
            } else if let GeneralName::IPAddress(bytes) = name {
                hosts.extend(ip_address(bytes).map(|address| address.to_string()));
            }
        }
        let usage = parsed.extended_key_usage().ok()?;
        Some(Self {
            not_before_s: parsed.validity().not_before.timestamp().max(0),
            not_after_s: parsed.validity().not_after.timestamp().max(0),
            uris,
            hosts,
            allows_server_and_client: usage
                .is_none_or(|usage| usage.value.server_auth && usage.value.client_auth),
            subject: parsed.subject().as_raw().to_vec(),
            issuer: parsed.issuer().as_raw().to_vec(),
            public_key: parsed.public_key().raw.to_vec(),
            has_simple_subject: is_simple(parsed.subject()),
            der: der.to_vec().into(),
        })
    }

    /// Returns whether this certificate is for the given key.
    pub(super) fn certifies(&self, key: &impl PublicKeyData) -> bool {
        key.subject_public_key_info() == self.public_key
    }

    /// Returns an issuer that signs as this CA, or `None` if `rcgen` cannot reproduce the CA's subject name, which
    /// would break the chain.
    pub(super) fn as_issuer(&self, key: KeyPair) -> Option<Issuer<'static, KeyPair>> {
        self.has_simple_subject.then(|| Issuer::from_ca_cert_der(&self.der, key).ok())?
    }
}

/// Whether each part of the name has exactly one attribute, and no attribute type repeats. `rcgen` would keep only
/// one part of `DC=org, DC=example`.
fn is_simple(name: &X509Name<'_>) -> bool {
    let mut types = BTreeSet::new();
    name.iter().all(|part| part.iter().count() == 1)
        && name.iter_attributes().all(|attribute| types.insert(attribute.attr_type().as_bytes()))
}

fn ip_address(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(bytes).ok().map(IpAddr::from);
    v4.or_else(|| <[u8; 16]>::try_from(bytes).ok().map(IpAddr::from))
}
