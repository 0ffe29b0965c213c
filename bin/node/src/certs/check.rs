//! Certificate validation at startup. Files are read as the transport reads them and chains are verified as peers
//! verify them, so nothing that they accept is rejected. The purpose is a better error message.

use std::{path::Path, sync::Arc, time::Duration};

use engine::{config::Config, genesis::Genesis, program_name::PROGRAM};
use replication::quic::identity;
use rustls::{
    CertificateError, RootCertStore,
    client::{WebPkiServerVerifier, danger::ServerCertVerifier as _, verify_server_name},
    server::{ParsedCertificate, WebPkiClientVerifier},
    sign::CertifiedKey,
};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};

use super::{
    Certificate, NodeCertificate, ca_key_path, describe, format_time, parse, read_certificates,
    read_chain, read_private_key,
};
use crate::NodeError;

pub(super) fn check_at(
    config: &Config,
    genesis: Option<&Genesis>,
    now_s: i64,
) -> Result<NodeCertificate, NodeError> {
    let (ca_path, path) = (&config.tls.ca, &config.tls.cert);
    let authorities = read_certificates(ca_path)?;
    let chain = read_chain(path)?;
    let certificate = parse(path, &chain[0])?;

    let fix = renewal_hint(config);
    check_authorities(ca_path, &authorities, now_s, &fix)?;
    let node_certificate =
        describe(&certificate).map_err(|problem| certificate_error(path, problem))?;
    if let Some(genesis) = genesis
        && node_certificate.cluster != genesis.cluster
    {
        let problem = format!(
            "it is a certificate of cluster {}, but the data belongs to cluster {} (\"{}\"): use the node \
             directory created for this cluster",
            node_certificate.cluster, genesis.cluster, genesis.cluster_name
        );
        return Err(certificate_error(path, problem));
    }
    if node_certificate.node != config.node.id {
        let problem = format!(
            "it is the certificate of node {}, and this is node {}: use the directory created for this node",
            node_certificate.node, config.node.id
        );
        return Err(certificate_error(path, problem));
    }
    check_dates(path, &certificate, now_s, &fix)?;
    check_chain(config, authorities, &chain, now_s)?;
    check_key(&config.tls.key, chain)?;
    Ok(node_certificate)
}

/// Validates a certificate for the client port.
pub(super) fn check_for_clients(
    path: &Path,
    name: Option<&str>,
    now_s: i64,
) -> Result<(), NodeError> {
    let chain = read_chain(path)?;
    check_dates(path, &parse(path, &chain[0])?, now_s, "renew it with its issuer")?;
    let Some(name) = name else { return Ok(()) };
    let unusable = |error: &dyn std::error::Error| {
        certificate_error(path, format!("it cannot be used: {error}"))
    };
    let certificate = ParsedCertificate::try_from(&chain[0]).map_err(|error| unusable(&error))?;
    let server_name = ServerName::try_from(name).map_err(|error| unusable(&error))?;
    verify_server_name(&certificate, &server_name).map_err(|_error| {
        certificate_error(path, format!("it is not for {name}, the address in cluster.public"))
    })
}

/// The command that renews the node's certificate, with the directory of the CA's key if this host has it.
fn renewal_hint(config: &Config) -> String {
    let file = config.file.canonicalize().unwrap_or_default();
    let dir = file.ancestors().nth(2).filter(|dir| dir.join("ca/ca.key").is_file());
    let dir = dir.or_else(|| file.parent().filter(|_| ca_key_path(config).is_file()));
    let is_plain = |dir: &&str| dir.chars().all(|it| it.is_alphanumeric() || "/._-".contains(it));
    let command =
        format!("issue a new one with `{PROGRAM} certs renew --node {} --dir", config.node.id);
    match dir.and_then(Path::to_str).filter(is_plain) {
        Some(dir) => format!("{command} {dir}`"),
        None => format!("{command} DIR`, where DIR is the directory that `{PROGRAM} init` created"),
    }
}

fn certificate_error(path: &Path, problem: String) -> NodeError {
    NodeError::Certificate { path: path.to_path_buf(), problem }
}

/// Checks that at least one CA is currently valid. During a CA rotation the file holds both.
fn check_authorities(
    path: &Path,
    authorities: &[CertificateDer<'static>],
    now_s: i64,
    fix: &str,
) -> Result<(), NodeError> {
    let check = |der| check_dates(path, &parse(path, der)?, now_s, fix);
    let mut first = Ok(());
    for checked in authorities.iter().map(check) {
        if checked.is_ok() {
            return checked;
        }
        first = first.and(checked);
    }
    first
}

fn check_dates(
    path: &Path,
    certificate: &Certificate,
    now_s: i64,
    fix: &str,
) -> Result<(), NodeError> {
    let (from_s, until_s) = (certificate.not_before_s, certificate.not_after_s);
    if now_s > until_s {
        Err(certificate_error(path, format!("it expired at {}: {fix}", format_time(until_s))))
    } else if now_s < from_s {
        let from = format_time(from_s);
        // The clock may be set a moment later, so this needs an exit code after which systemd starts the node again.
        let path = path.display();
        Err(NodeError::NotReady(format!(
            "{path}: it is not valid before {from}: check this host's clock"
        )))
    } else {
        Ok(())
    }
}

/// Checks that peers would accept the certificate, both as a client and as a server.
pub(super) fn check_chain(
    config: &Config,
    authorities: Vec<CertificateDer<'static>>,
    chain: &[CertificateDer<'static>],
    now_s: i64,
) -> Result<(), NodeError> {
    let (ca_path, path) = (&config.tls.ca, &config.tls.cert);
    let not_a_ca = |error: &dyn std::error::Error| {
        certificate_error(ca_path, format!("it contains a certificate that is not a CA: {error}"))
    };
    let mut roots = RootCertStore::empty();
    for authority in authorities {
        roots.add(authority).map_err(|error| not_a_ca(&error))?;
    }
    let (roots, provider) = (Arc::new(roots), Arc::new(tls_common::crypto_provider()));
    let server_verifier =
        WebPkiServerVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider))
            .build()
            .map_err(|error| not_a_ca(&error))?;
    let client_verifier = WebPkiClientVerifier::builder_with_provider(roots, provider)
        .build()
        .map_err(|error| not_a_ca(&error))?;

    let name = ServerName::try_from(identity::server_name(config.node.id));
    let name = name.expect("a DNS name by construction");
    let now = UnixTime::since_unix_epoch(Duration::from_secs(u64::try_from(now_s).unwrap_or(0)));
    let (leaf, intermediates) = (&chain[0], &chain[1..]);
    let verified =
        server_verifier.verify_server_cert(leaf, intermediates, &name, &[], now).map(|_| ());
    verified.and_then(|()| client_verifier.verify_client_cert(leaf, intermediates, now).map(|_| ())).map_err(|error| {
        let is_foreign = matches!(
            error,
            rustls::Error::InvalidCertificate(
                CertificateError::UnknownIssuer | CertificateError::BadSignature
            )
        );
        let problem = if is_foreign {
            format!(
                "it was not issued by the CA in {}: use files from the same cluster, and append any \
                 intermediate CA certificate after the node's certificate",
                ca_path.display()
            )
        } else {
            format!("other nodes would reject it: {error}")
        };
        certificate_error(path, problem)
    })
}

fn check_key(path: &Path, chain: Vec<CertificateDer<'static>>) -> Result<(), NodeError> {
    let key = read_private_key(path)?;
    let Err(error) = CertifiedKey::from_der(chain, key, &tls_common::crypto_provider()) else {
        return Ok(());
    };
    let problem = if matches!(error, rustls::Error::InconsistentKeys(_)) {
        "it is not the key of the node's certificate: use the key and certificate from the same node directory".to_owned()
    } else {
        format!("it cannot be used: {error}")
    };
    Err(certificate_error(path, problem))
}
