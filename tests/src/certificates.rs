//! Short-lived node certificates, which the product does not issue.

use std::{fs, path::Path, time::Duration};

use engine::config::Config;
use rcgen::{CertificateParams, DnType, Issuer, KeyPair, SanType};

use crate::cluster::Cluster;

/// Replaces a node's certificate with one that expires at this time.
///
/// # Panics
/// When the node's files or the CA's key are unusable.
pub fn shorten_certificate(cluster: &Cluster, id: u64, expires_s: u64) {
    let config = Config::read(&cluster.node_dir(id).join("node.toml")).unwrap();
    let cluster_id = node::certs::check_node_certificate(&config, None).unwrap().cluster;
    let key = |path: &Path| KeyPair::from_pem(&fs::read_to_string(path).unwrap()).unwrap();
    let mut ca = CertificateParams::default();
    ca.distinguished_name.push(DnType::CommonName, format!("Holdfast cluster team {cluster_id}"));
    let ca_keys = [cluster.node_dir(id).join("ca.key"), cluster.dir().join("ca/ca.key")];
    let issuer = Issuer::new(ca, key(ca_keys.iter().find(|path| path.exists()).unwrap()));
    let names = [format!("node-{id}.holdfast"), "127.0.0.1".to_owned()];
    let mut params = CertificateParams::new(names).unwrap();
    let uri = replication::quic::identity::san_uri(cluster_id.0, config.node.id);
    params.subject_alt_names.push(SanType::URI(uri.try_into().unwrap()));
    params.not_after = rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(expires_s);
    let certificate = params.signed_by(&key(&config.tls.key), &issuer).unwrap();
    fs::write(&config.tls.cert, certificate.pem()).unwrap();
}
