//! Issues the certificates with which nodes authenticate each other.
//!
//! A node certificate contains the cluster and node ids (URI), the name that peers dial and any host names. It allows
//! both server and client authentication. Keys are P-256, which every TLS client supports.

use std::{
    net::IpAddr,
    time::{Duration, SystemTime},
};

use election::NodeId;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, Error, ExtendedKeyUsagePurpose,
    IsCa, KeyPair, KeyUsagePurpose, SanType,
};
use replication::quic::identity;

use crate::threads::random_u128;

/// Validity of a CA and of a node certificate: 100 years. All nodes would otherwise expire together, and a renewal that
/// keeps the key protects nothing.
pub const CA_DAYS: u64 = 36_525;
/// Shorter certificates are backdated by this much, to allow for clock skew.
const BACKDATED_DAYS: u64 = 1;
const DAY_SECONDS: u64 = 86_400;

/// Generates a key.
///
/// # Errors
/// The random number generator has failed.
pub fn new_key() -> Result<KeyPair, Error> {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
}

/// The contents of a cluster's CA certificate, valid for 100 years.
#[must_use]
pub fn authority_params(cluster: u128, name: &str, from: SystemTime) -> CertificateParams {
    let mut params = params(&format!("Holdfast cluster {name} {cluster:032x}"), from, CA_DAYS);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

/// The contents of a node's certificate.
///
/// # Errors
/// A host name is not ASCII.
pub fn node_params(
    cluster: u128,
    node: NodeId,
    hosts: &[String],
    from: SystemTime,
    days: u64,
) -> Result<CertificateParams, Error> {
    let mut params = params(&format!("Holdfast node {node}"), from, days);
    params.is_ca = IsCa::ExplicitNoCa;
    params.use_authority_key_identifier_extension = true;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages =
        vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    params.subject_alt_names = vec![
        SanType::URI(identity::san_uri(cluster, node).try_into()?),
        SanType::DnsName(identity::server_name(node).try_into()?),
    ];
    for host in hosts {
        params.subject_alt_names.push(match host.parse::<IpAddr>() {
            Ok(address) => SanType::IpAddress(address),
            Err(_) => SanType::DnsName(host.as_str().try_into()?),
        });
    }
    Ok(params)
}

/// The contents that all certificates have.
#[must_use]
pub fn params(common_name: &str, from: SystemTime, days: u64) -> CertificateParams {
    // A serial number must be positive and unique per CA. It is random, because a renewed certificate has the
    // same key and names.
    let serial = random_u128() >> 1;
    let mut name = DistinguishedName::new();
    name.push(DnType::CommonName, common_name);
    let from_s = from.duration_since(SystemTime::UNIX_EPOCH).map_or(0, |since| since.as_secs());
    let from_s = from_s.saturating_sub(BACKDATED_DAYS * DAY_SECONDS);
    let date = |seconds: u64| rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(seconds);
    let mut params = CertificateParams::default();
    params.serial_number = Some(serial.to_be_bytes().to_vec().into());
    params.distinguished_name = name;
    // Otherwise a setup with a fast clock could not start once that is corrected.
    params.not_before = date(if days >= CA_DAYS { 0 } else { from_s });
    params.not_after = date(from_s + (BACKDATED_DAYS + days) * DAY_SECONDS);
    params
}
