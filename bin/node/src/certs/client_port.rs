//! The node's own certificate on the client port.
//!
//! Apple's clients refuse a certificate that lasts longer than 825 days, so that port gets a shorter one with the same
//! key and names. A node with the CA's key signs it in memory. Any other has it in a file, and serves its long
//! certificate once that has expired.

use std::{path::PathBuf, time::SystemTime};

use engine::config::Config;
use rcgen::PublicKeyData;
use replicated_log::certificates::node_params;
use rustls_pki_types::CertificateDer;

use super::{
    Authority, DAY_SECONDS, NodeCertificate, ca_key_path, check::check_chain, days,
    decode_certificates, describe, parse, public_key, read_certificates, read_chain, unix_seconds,
};
use crate::NodeError;

/// The certificate's file, beside the node's certificate.
pub(crate) const FILE: &str = "browser.pem";
/// Apple's limit, which includes the day by which a certificate is backdated.
pub(super) const DAYS_MAX: u64 = 825;
/// A certificate in memory is valid for this long before and after today, so that clients still reach a node whose
/// clock is wrong.
const SIGNED_DAYS: u64 = 365;
/// The file is given up this early, because it is checked only once a day and clients' clocks differ.
const MARGIN_DAYS: u64 = 2;

pub(crate) fn path(config: &Config) -> PathBuf {
    config.tls.cert.with_file_name(FILE)
}

/// Issues the certificate for the file.
pub(crate) fn issue(
    authority: &Authority,
    node: &NodeCertificate,
    key: &dyn PublicKeyData,
) -> Result<String, NodeError> {
    // Both the first and the last second count.
    authority.sign(
        node_params(node.cluster.0, node.node, &node.hosts, authority.from, DAYS_MAX - 2),
        key,
    )
}

/// Returns the certificate to serve in place of the first one in `tls.cert`, if there is one.
pub(crate) fn substitute(
    config: &Config,
    now: SystemTime,
) -> Result<Option<CertificateDer<'static>>, NodeError> {
    let tls = &config.tls;
    let mut chain = read_chain(&tls.cert)?;
    let own = parse(&tls.cert, &chain[0])?;
    let is_long = own.not_after_s.abs_diff(own.not_before_s) > DAYS_MAX * DAY_SECONDS;
    let Some(node) = describe(&own).ok().filter(|_| is_long) else { return Ok(None) };
    let (key, file) = (public_key(&tls.key)?, path(config));
    chain[0] = if ca_key_path(config).exists() {
        let params = node_params(
            node.cluster.0,
            node.node,
            &node.hosts,
            now - days(SIGNED_DAYS),
            2 * SIGNED_DAYS,
        );
        let pem = Authority::load(&tls.ca, &ca_key_path(config))?.sign(params, &key)?;
        decode_certificates(&tls.cert, pem.as_bytes())?.remove(0)
    } else if file.exists() {
        read_certificates(&file)?.remove(0)
    } else {
        return Ok(None);
    };
    // The operator may have replaced the node's certificate, key or CA without this file.
    let short = parse(&file, &chain[0])?;
    let is_usable = short.certifies(&key)
        && short.hosts == own.hosts
        // Checks from outside must still see that the node's certificate is about to expire.
        && short.not_after_s <= own.not_after_s
        && short.not_after_s > unix_seconds(now + days(MARGIN_DAYS))
        && check_chain(config, read_certificates(&tls.ca)?, &chain, unix_seconds(now)).is_ok();
    Ok(is_usable.then(|| chain.remove(0)))
}
