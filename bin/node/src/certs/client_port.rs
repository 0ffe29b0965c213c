//! The node's own certificate on the client port.
//!
//! Apple's clients refuse a certificate that lasts longer than 825 days, so that port gets a shorter one with the same
//! key and names. A node with the CA's key signs it, and keeps it in its data directory, because a browser's exception
//! applies only to the same bytes. Any other has it beside its certificate, and serves the long one once it has expired.

use std::{
    path::{Path, PathBuf},
    time::SystemTime,
};

use engine::{
    config::Config,
    durable_fs::{self, Access},
    file_error,
    genesis::Genesis,
};
use rcgen::PublicKeyData;
use replicated_log::certificates::node_params;
use rustls_pki_types::CertificateDer;

use super::{
    Authority, DAY_SECONDS, NodeCertificate, ca_key_path, check::check_chain, days,
    decode_certificates, describe, parse, public_key, read_certificates, read_chain, unix_seconds,
    x509::Certificate,
};
use crate::NodeError;

/// The certificate's file, beside the node's certificate.
pub(crate) const FILE: &str = "browser.pem";
/// Apple's limit, which includes the day by which a certificate is backdated.
pub(super) const DAYS_MAX: u64 = 825;
/// A certificate that the node signs is valid for this long before and after that day, so that clients still reach a node whose
/// clock is wrong.
const SIGNED_DAYS: u64 = 365;
/// The file is given up this early, because it is checked only once a day and clients' clocks differ.
const MARGIN_DAYS: u64 = 2;
/// A node that can sign another does so this early.
const RENEWAL_DAYS: u64 = 30;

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
    let chain = read_chain(&tls.cert)?;
    let own = parse(&tls.cert, &chain[0])?;
    let is_long = own.not_after_s.abs_diff(own.not_before_s) > DAYS_MAX * DAY_SECONDS;
    let Some(node) = describe(&own).ok().filter(|_| is_long) else { return Ok(None) };
    let (key, roots) = (public_key(&tls.key)?, read_certificates(&tls.ca)?);
    let can_sign = ca_key_path(config).exists();
    let needed_until = now + days(if can_sign { RENEWAL_DAYS } else { MARGIN_DAYS });
    // The operator may have replaced the node's certificate, key or CA without these files.
    let is_usable = |short: &CertificateDer<'static>| {
        let chain = [std::slice::from_ref(short), &chain[1..]].concat();
        Certificate::read(short).is_some_and(|short| {
            short.certifies(&key)
                && short.hosts == own.hosts
                // Checks from outside must still see that the node's certificate is about to expire.
                && short.not_after_s <= own.not_after_s
                && short.not_after_s > unix_seconds(needed_until)
        }) && check_chain(config, roots.clone(), &chain, unix_seconds(now)).is_ok()
    };
    let read = |file: &Path| read_certificates(file).map(|mut all| all.remove(0));
    if !can_sign {
        let file = path(config);
        return Ok(file.exists().then(|| read(&file)).transpose()?.filter(is_usable));
    }
    let (data_dir, signed) = (&config.node.data_dir, config.node.data_dir.join(FILE));
    if let Some(stored) =
        [&path(config), &signed].into_iter().flat_map(|it| read(it)).find(is_usable)
    {
        return Ok(Some(stored));
    }
    let params = node_params(
        node.cluster.0,
        node.node,
        &node.hosts,
        now - days(SIGNED_DAYS),
        2 * SIGNED_DAYS,
    );
    let pem = Authority::load(&tls.ca, &ca_key_path(config))?.sign(params, &key)?;
    let new = Some(decode_certificates(&tls.cert, pem.as_bytes())?.remove(0)).filter(is_usable);
    // The directory of a node that has yet to join must stay empty.
    if new.is_some()
        && Genesis::path(data_dir).exists()
        && let Err(error) = durable_fs::replace_file(&signed, pem.as_bytes(), Access::Private)
    {
        tracing::warn!(
            error = file_error::chain(&error),
            "cannot store the client port's certificate"
        );
    }
    Ok(new)
}
