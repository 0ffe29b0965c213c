//! The cluster's certificate authority, node certificates, and their validation at startup.
//!
//! Both are valid for 100 years. `replicated_log::certificates` has their contents.

mod chain;
mod check;
pub(crate) mod client_port;
mod extend;
#[cfg(test)]
pub(crate) mod tests;
mod x509;

use std::{
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use election::NodeId;
use engine::{
    clock::utc,
    config::Config,
    genesis::{ClusterId, Genesis},
    program_name::PROGRAM,
};
use rcgen::{CertificateParams, Issuer, KeyPair, PublicKeyData, SubjectPublicKeyInfo};
use replicated_log::certificates::{self, CA_DAYS, authority_params, node_params};
use replication::quic::identity;
use rustls_pki_types::{
    CertificateDer, PrivateKeyDer,
    pem::{self, PemObject},
};
use sha2::{Digest as _, Sha256};

pub(crate) use self::chain::{ca_expiry, check_order, read_chain, summarize};
use self::{check::check_at, x509::Certificate};
use crate::NodeError;

/// The CA's key, beside the key of a node that may invite others.
pub(crate) const CA_KEY_FILE: &str = "ca.key";
/// A renewal replaces a CA with less than this left, as every CA and certificate from before 0.7.0 has.
const LONG_LIFE_DAYS: u64 = CA_DAYS / 2;
const PEM_END: &str = "-----END CERTIFICATE-----";
pub(crate) const DAY_SECONDS: u64 = 86_400;

/// The contents of a validated node certificate.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct NodeCertificate {
    /// The cluster.
    pub cluster: ClusterId,
    /// The node id.
    pub node: NodeId,
    /// The DNS names and IP addresses that it serves.
    pub hosts: Vec<String>,
    /// Expiry, in seconds since 1970.
    pub not_after_s: i64,
}

/// A certificate and its private key, PEM.
#[derive(Debug)]
pub(crate) struct Issued {
    pub(crate) cert_pem: String,
    pub(crate) key_pem: String,
}

/// A certificate authority. Anyone with its key can issue node certificates.
#[derive(Debug)]
pub(crate) struct Authority {
    issuer: Issuer<'static, KeyPair>,
    from: SystemTime,
}

/// Validates the node's certificate: issued by the cluster CA, currently valid, for this cluster and node, and
/// matching the key. A joining node has no genesis, so its certificate determines the cluster.
///
/// # Errors
/// Names the invalid file, the cause and the fix.
pub fn check_node_certificate(
    config: &Config,
    genesis: Option<&Genesis>,
) -> Result<NodeCertificate, NodeError> {
    check_at(config, genesis, unix_seconds(SystemTime::now()))
}

/// Validates an external certificate for the client port: currently valid, and issued for `name` if given.
///
/// # Errors
/// The certificate is unusable.
pub(crate) fn check_client_certificate(path: &Path, name: Option<&str>) -> Result<(), NodeError> {
    check::check_for_clients(path, name, unix_seconds(SystemTime::now()))
}

/// Returns a chain for a new certificate that the node of `config` accepts: the certificate alone, or followed by the
/// intermediates of the node's current one. Returns `None` if the node does not trust its issuer.
pub(crate) fn trusted_chain(config: &Config, leaf_pem: &str) -> Result<Option<String>, NodeError> {
    let current = tls_common::read_pem(&config.tls.cert).unwrap_or_default();
    let current = String::from_utf8_lossy(&current);
    let intermediates = current.split_once(PEM_END).map_or("", |(_, rest)| rest.trim_start());
    let (roots, now_s) = (read_certificates(&config.tls.ca)?, unix_seconds(SystemTime::now()));
    let is_trusted = |pem: &String| {
        decode_certificates(&config.tls.cert, pem.as_bytes())
            .and_then(|chain| check::check_chain(config, roots.clone(), &chain, now_s))
            .is_ok()
    };
    Ok([leaf_pem.to_owned(), format!("{leaf_pem}{intermediates}")].into_iter().find(is_trusted))
}

/// Whether the node's certificate is from a CA that the node no longer trusts. Its dates do not matter.
pub(crate) fn is_from_replaced_ca(config: &Config) -> Result<bool, NodeError> {
    let chain = read_chain(&config.tls.cert)?;
    let issued_s = chain::parse_all(&config.tls.cert, &chain)?
        .iter()
        .map(|it| it.not_before_s)
        .fold(0, i64::max);
    Ok(check::check_chain(config, read_certificates(&config.tls.ca)?, &chain, issued_s).is_err())
}

/// The place of the CA's key on a node, which need not have it.
pub(crate) fn ca_key_path(config: &Config) -> PathBuf {
    config.tls.key.with_file_name(CA_KEY_FILE)
}

/// Whether the node trusts the CA with this [fingerprint](Authority::fingerprint).
pub(crate) fn trusts_authority(config: &Config, fingerprint: [u8; 32]) -> Result<bool, NodeError> {
    let trusted = chain::parse_all(&config.tls.ca, &read_certificates(&config.tls.ca)?)?;
    Ok(trusted.iter().any(|it| Sha256::digest(&it.public_key)[..] == fingerprint))
}

/// Whether a certificate with this expiry could end within a cluster's life.
pub(crate) fn is_short_lived(not_after_s: i64) -> bool {
    not_after_s < unix_seconds(SystemTime::now() + days(LONG_LIFE_DAYS))
}

const fn days(count: u64) -> Duration {
    Duration::from_secs(count * DAY_SECONDS)
}

impl Authority {
    /// Creates a CA and returns it with the certificate and key to store.
    pub(crate) fn create(cluster: ClusterId, name: &str) -> Result<(Self, Issued), NodeError> {
        Self::create_from(cluster, name, SystemTime::now())
    }

    /// Loads a stored CA.
    pub(crate) fn load(cert: &Path, key: &Path) -> Result<Self, NodeError> {
        let key_pair = read_key(key)?;
        let certificates = chain::parse_all(cert, &read_certificates(cert)?)?;
        let Some(own) = certificates.iter().find(|candidate| candidate.certifies(&key_pair)) else {
            let problem = format!(
                "it is not the key of the CA in {}: use the ca.key that was created with this cluster",
                cert.display()
            );
            return Err(NodeError::Certificate { path: key.to_path_buf(), problem });
        };
        let issuer = own.as_issuer(key_pair).ok_or_else(|| {
            let problem = "this CA's subject name is not supported: issue certificates with the tool that created the CA";
            NodeError::Certificate { path: cert.to_path_buf(), problem: problem.to_owned() }
        })?;
        Ok(Self { issuer, from: SystemTime::now() })
    }

    /// The SHA-256 of the CA's public key.
    pub(crate) fn fingerprint(&self) -> [u8; 32] {
        Sha256::digest(self.issuer.key().subject_public_key_info()).into()
    }

    /// Issues a node certificate with a new key.
    pub(crate) fn issue(
        &self,
        cluster: ClusterId,
        node: NodeId,
        hosts: &[String],
    ) -> Result<Issued, NodeError> {
        let key = new_key()?;
        let cert_pem = self.certify(cluster, node, hosts, &key)?;
        Ok(Issued { cert_pem, key_pem: key.serialize_pem() })
    }

    /// Issues a node certificate for an existing key.
    pub(crate) fn certify(
        &self,
        cluster: ClusterId,
        node: NodeId,
        hosts: &[String],
        key: &dyn PublicKeyData,
    ) -> Result<String, NodeError> {
        self.sign(node_params(cluster.0, node, hosts, self.from, CA_DAYS), key)
    }

    fn sign(
        &self,
        params: Result<CertificateParams, rcgen::Error>,
        key: &dyn PublicKeyData,
    ) -> Result<String, NodeError> {
        let params = params.map_err(|error| generation_error("name", &error))?;
        let certificate = params
            .signed_by(&key, &self.issuer)
            .map_err(|error| generation_error("sign", &error))?;
        Ok(certificate.pem())
    }

    fn create_from(
        cluster: ClusterId,
        name: &str,
        from: SystemTime,
    ) -> Result<(Self, Issued), NodeError> {
        let key = new_key()?;
        let params = authority_params(cluster.0, name, from);
        let certificate =
            params.self_signed(&key).map_err(|error| generation_error("sign", &error))?;
        let issued = Issued { cert_pem: certificate.pem(), key_pem: key.serialize_pem() };
        Ok((Self { issuer: Issuer::new(params, key), from }, issued))
    }
}

pub(crate) fn describe(certificate: &Certificate) -> Result<NodeCertificate, String> {
    let Certificate { uris, hosts, not_after_s, .. } = certificate;
    if uris.is_empty() && hosts.is_empty() {
        return Err("it contains no cluster or node id".to_owned());
    }
    let identities: Vec<_> = uris.iter().filter_map(|uri| identity::parse_san_uri(uri)).collect();
    let [(cluster, node)] = identities[..] else {
        return Err(format!(
            "it contains {} node ids instead of one: create a certificate with `{PROGRAM} certs issue`",
            identities.len()
        ));
    };
    let cluster = ClusterId(cluster);
    let own_name = identity::server_name(node);
    if !hosts.contains(&own_name) {
        return Err(format!(
            "it lacks the name {own_name}: reissue it with `{PROGRAM} certs renew`"
        ));
    }
    let hosts = hosts.iter().filter(|host| **host != own_name).cloned().collect();
    if !certificate.allows_server_and_client {
        return Err(
            "its extended key usage must allow both server and client authentication".to_owned()
        );
    }
    Ok(NodeCertificate { cluster, node, hosts, not_after_s: *not_after_s })
}

fn new_key() -> Result<KeyPair, NodeError> {
    certificates::new_key().map_err(|error| generation_error("make", &error))
}

fn read_key(path: &Path) -> Result<KeyPair, NodeError> {
    KeyPair::try_from(&read_private_key(path)?).map_err(|error| unusable(path, &error))
}

/// Reads the public key from a private key file, in any format that the transport accepts.
pub(crate) fn public_key(path: &Path) -> Result<SubjectPublicKeyInfo, NodeError> {
    let invalid = |problem| NodeError::Certificate { path: path.to_path_buf(), problem };
    let provider = tls_common::crypto_provider();
    let key = provider.key_provider.load_private_key(read_private_key(path)?);
    let key = key.map_err(|error| invalid(format!("it cannot be used: {error}")))?;
    let public = key.public_key().and_then(|public| SubjectPublicKeyInfo::from_der(&public).ok());
    public.ok_or_else(|| invalid("unsupported key type".to_owned()))
}

fn read_private_key(path: &Path) -> Result<PrivateKeyDer<'static>, NodeError> {
    let pem = tls_common::read_pem(path).map_err(NodeError::io("read", path))?;
    PrivateKeyDer::from_pem_slice(&pem).map_err(|error| NodeError::Certificate {
        path: path.to_path_buf(),
        problem: format!("not an unencrypted PEM private key: {error}"),
    })
}

/// Reads all certificates in a file, in order. Fails if there is none.
pub(crate) fn read_certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, NodeError> {
    decode_certificates(path, &tls_common::read_pem(path).map_err(NodeError::io("read", path))?)
}

fn decode_certificates(path: &Path, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, NodeError> {
    let all = CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>();
    let all =
        all.and_then(|all| if all.is_empty() { Err(pem::Error::NoItemsFound) } else { Ok(all) });
    all.map_err(|error| NodeError::Certificate {
        path: path.to_path_buf(),
        problem: format!("not a PEM certificate: {error}"),
    })
}

pub(crate) fn parse(path: &Path, der: &CertificateDer<'_>) -> Result<Certificate, NodeError> {
    Certificate::read(der).ok_or_else(|| NodeError::Certificate {
        path: path.to_path_buf(),
        problem: "not an X.509 certificate".to_owned(),
    })
}

fn unusable(path: &Path, error: &rcgen::Error) -> NodeError {
    let path = PathBuf::from(path);
    NodeError::Certificate { path, problem: format!("it cannot be used: {error}") }
}

fn generation_error(action: &str, error: &rcgen::Error) -> NodeError {
    NodeError::Stopped(format!("cannot {action} a certificate: {error}"))
}

pub(crate) fn format_time(seconds: i64) -> String {
    utc::rfc3339_seconds(seconds).unwrap_or_else(|| format!("second {seconds}"))
}

pub(crate) fn unix_seconds(time: SystemTime) -> i64 {
    let since = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or(Duration::ZERO);
    i64::try_from(since.as_secs()).unwrap_or(i64::MAX)
}
