//! Public certificates as outside tools deliver them: wildcards, chains, byte order marks and file permissions.

use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt as _,
    path::Path,
    process::Command,
    time::Duration,
};

use jiff::Timestamp;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use reqwest::tls::TlsInfo;
use serde_json::Value;
use tests::{
    cluster::{Cluster, Programs, eventually},
    operator_cli::chatctl_of,
};

use super::certificate_in;
use crate::PROGRAMS;

const PUBLIC_NAME: &str = "chat.example.test";
const OWN_NAME: &str = "chat1.example.test";
const DAY_S: u64 = 86_400;

/// A wildcard certificate from an intermediate CA, as PEM.
struct Wildcard {
    root: String,
    intermediate: String,
    leaf: String,
    key: String,
    expires_s: u64,
}

impl Wildcard {
    fn valid_for(days: u64) -> Self {
        let ca = |name: &str| {
            let mut params = CertificateParams::default();
            params.distinguished_name.push(DnType::CommonName, name);
            params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
            (params, KeyPair::generate().unwrap())
        };
        let (params, key) = ca("test root");
        let root = params.self_signed(&key).unwrap().pem();
        let issuer = Issuer::new(params, key);
        let (params, key) = ca("test intermediate");
        let intermediate = params.signed_by(&key, &issuer).unwrap().pem();
        let issuer = Issuer::new(params, key);
        let expires_s = Timestamp::now().as_second().unsigned_abs() + days * DAY_S + DAY_S / 2;
        let mut params = CertificateParams::new(["*.example.test".to_owned()]).unwrap();
        params.not_after = rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(expires_s);
        let key = KeyPair::generate().unwrap();
        let leaf = params.signed_by(&key, &issuer).unwrap().pem();
        Self { root, intermediate, leaf, key: key.serialize_pem(), expires_s }
    }

    fn install(&self, cluster: &Cluster, parts: &[&str]) {
        fs::write(cluster.node_dir(1).join("public.key"), &self.key).unwrap();
        fs::write(cluster.node_dir(1).join("public.pem"), parts.concat()).unwrap();
    }

    fn install_with_chain(&self, cluster: &Cluster) {
        self.install(cluster, &[&self.leaf, &self.intermediate]);
    }
}

/// Creates a stopped single-node cluster with a public address. Like one from `node init --public`, the node's
/// certificate lists both its own name and the public name.
fn public_cluster(programs: Programs) -> Cluster {
    let cluster = Cluster::init(programs, 1);
    let file = cluster.node_dir(1).join("node.toml");
    let port = cluster.url(1).rsplit(':').next().unwrap();
    let config = fs::read_to_string(&file)
        .unwrap()
        .replace("client = \"cluster\"", "client = { cert = \"public.pem\", key = \"public.key\" }")
        .replace("[cluster]\n", &format!("[cluster]\npublic = \"https://{PUBLIC_NAME}:{port}\"\n"));
    fs::write(&file, config).unwrap();

    let config = engine::config::Config::read(&file).unwrap();
    let cluster_id = node::certs::check_node_certificate(&config, None).unwrap().cluster;
    let key = |path: &Path| KeyPair::from_pem(&fs::read_to_string(path).unwrap()).unwrap();
    let mut ca = CertificateParams::default();
    ca.distinguished_name.push(DnType::CommonName, format!("Holdfast cluster team {cluster_id}"));
    let issuer = Issuer::new(ca, key(&cluster.dir().join("ca/ca.key")));
    let names = ["node-1.holdfast", "127.0.0.1", OWN_NAME, PUBLIC_NAME].map(str::to_owned);
    let mut params = CertificateParams::new(names).unwrap();
    let uri = replication::quic::identity::san_uri(cluster_id.0, config.node.id);
    params.subject_alt_names.push(rcgen::SanType::URI(uri.try_into().unwrap()));
    let certificate = params.signed_by(&key(&config.tls.key), &issuer).unwrap();
    fs::write(&config.tls.cert, certificate.pem()).unwrap();
    cluster
}

/// Returns the certificate served for `name`, or none if a client that trusts only `root` rejects it.
async fn served(cluster: &Cluster, name: &str, root: &str) -> Option<Vec<u8>> {
    let address = cluster.url(1).trim_start_matches("https://");
    let http = reqwest::Client::builder()
        .tls_certs_only([reqwest::Certificate::from_pem(root.as_bytes()).unwrap()])
        .tls_info(true)
        .no_proxy()
        .resolve(name, address.parse().unwrap())
        .build()
        .unwrap();
    let url = cluster.url(1).replace("127.0.0.1", name);
    let response = http.get(format!("{url}/healthz")).send().await.ok()?;
    Some(response.extensions().get::<TlsInfo>()?.peer_certificate()?.to_vec())
}

async fn metric(cluster: &Cluster, token: &str, name: &str) -> Option<u64> {
    let text = cluster.api(1).with_token(token).send_once("GET /metrics", Value::Null).await.text();
    let prefix = format!("holdfast_certificate_{name} ");
    text.lines().find_map(|line| line.strip_prefix(&prefix)?.parse().ok())
}

/// Returns the lines of `chatctl doctor` about node 1's certificates, as `CHECK VERDICT`.
fn doctor(cluster: &Cluster) -> Vec<String> {
    let home = tempfile::tempdir().unwrap();
    let run = |words: &[&str]| chatctl_of(home.path(), cluster, &[1]).args(words).output().unwrap();
    assert!(run(&["login", "owner"]).status.success());
    let output = String::from_utf8(run(&["doctor", "-o", "json"]).stdout).unwrap();
    let lines = output.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let lines = lines.filter(|line| line["subject"] == "node 1" && line["check"] != "links");
    lines.map(|line| format!("{} {}", line["check"], line["verdict"]).replace('"', "")).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wildcard_certificate_is_not_served_for_the_name_of_the_node() {
    let mut cluster = public_cluster(PROGRAMS);
    let wildcard = Wildcard::valid_for(90);
    wildcard.install_with_chain(&cluster);
    cluster.spawn_all().await;
    let cluster_ca = fs::read_to_string(cluster.ca()).unwrap();
    let [own, public] =
        ["node.pem", "public.pem"].map(|name| certificate_in(&cluster.node_dir(1).join(name)));
    assert_eq!(served(&cluster, OWN_NAME, &cluster_ca).await, Some(own));
    for name in [PUBLIC_NAME, "other.example.test"] {
        assert_eq!(served(&cluster, name, &wildcard.root).await.as_ref(), Some(&public));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn expiry_and_a_missing_chain_show_in_doctor_and_metrics() {
    const EXPIRY: &str = "expiry_timestamp_seconds{certificate=\"public\"}";
    const CHAIN: &str = "chain_complete{certificate=\"public\"}";
    let mut cluster = public_cluster(PROGRAMS);
    let old = Wildcard::valid_for(5);
    old.install(&cluster, &[&old.leaf]);
    cluster.spawn_all().await;
    let token = cluster.owner().await.token().unwrap();
    let metric = async |name: &str| metric(&cluster, &token, name).await;
    assert_eq!(doctor(&cluster), ["public WARN", "chain WARN"]);
    assert_eq!((metric(EXPIRY).await, metric(CHAIN).await), (Some(old.expires_s), Some(0)));
    for own in ["node", "ca"] {
        let name = format!("expiry_timestamp_seconds{{certificate=\"{own}\"}}");
        assert!(metric(&name).await.unwrap() > old.expires_s);
    }

    // A renewal that cannot be used leaves the metrics on the certificate that is still served.
    let new = Wildcard::valid_for(90);
    new.install(&cluster, &[&new.intermediate, &new.leaf]);
    cluster.send_sighup(1);
    eventually("the reload fails", async || metric("error").await == Some(1)).await;
    assert_eq!(doctor(&cluster), ["public WARN", "chain WARN", "reload WARN"]);
    assert_eq!(metric(EXPIRY).await, Some(old.expires_s));
    assert!(cluster.log(1).contains("public.pem: the certificates are in the wrong order"));

    // It does not hold up the renewal of the node's own certificate either.
    let mut renew = Command::new(PROGRAMS.node);
    assert!(
        renew
            .args(["certs", "renew", "--dir"])
            .arg(cluster.dir())
            .output()
            .unwrap()
            .status
            .success()
    );
    cluster.send_sighup(1);
    let (ca, own) = (
        fs::read_to_string(cluster.ca()).unwrap(),
        certificate_in(&cluster.node_dir(1).join("browser.pem")),
    );
    eventually("the node's certificate is reloaded", async || {
        served(&cluster, OWN_NAME, &ca).await.as_ref() == Some(&own)
    })
    .await;

    new.install_with_chain(&cluster);
    cluster.send_sighup(1);
    eventually("the reload succeeds", async || metric("error").await == Some(0)).await;
    assert_eq!(doctor(&cluster), ["public PASS"]);
    assert_eq!((metric(EXPIRY).await, metric(CHAIN).await), (Some(new.expires_s), Some(1)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reversed_chain_is_named_at_startup() {
    let mut cluster = public_cluster(PROGRAMS);
    let wildcard = Wildcard::valid_for(90);
    wildcard.install(&cluster, &[&wildcard.intermediate, &wildcard.leaf]);
    cluster.spawn(1);
    assert_eq!(cluster.wait_for_exit(1).await, Some(2));
    assert!(cluster.log(1).contains("public.pem: the certificates are in the wrong order"));
}

#[tokio::test(flavor = "multi_thread")]
async fn every_pem_file_may_begin_with_a_byte_order_mark() {
    let mut cluster = public_cluster(PROGRAMS);
    let wildcard = Wildcard::valid_for(90);
    wildcard.install(&cluster, &[&wildcard.leaf, "\u{feff}", &wildcard.intermediate]);
    for name in ["public.pem", "public.key", "node.pem", "browser.pem", "node.key", "ca.pem"] {
        let file = cluster.node_dir(1).join(name);
        fs::write(&file, format!("\u{feff}{}", fs::read_to_string(&file).unwrap())).unwrap();
    }
    cluster.spawn(1);
    // This client reads `ca.pem` as well, and retries until the node is up.
    let client = cluster.client(&[1]);
    eventually("the node is up", async || {
        let endpoint = cluster.url(1).parse().unwrap();
        client.probe(&endpoint).await.answer.is_some_and(|answer| answer.is_ok())
    })
    .await;
    drop(tls_common::crypto_provider().install_default());
    assert!(served(&cluster, PUBLIC_NAME, &wildcard.root).await.is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reload_that_failed_on_permissions_is_retried() {
    // Root reads any file, so the node gives up its capabilities.
    let programs = Programs { node: PROGRAMS.alias("unprivileged-node").leak() };
    let mut cluster = public_cluster(programs);
    Wildcard::valid_for(5).install_with_chain(&cluster);
    cluster.spawn_all().await;

    let (renewed, key) = (Wildcard::valid_for(90), cluster.node_dir(1).join("public.key"));
    renewed.install_with_chain(&cluster);
    fs::set_permissions(&key, Permissions::from_mode(0o000)).unwrap();
    eventually("the reload fails", async || cluster.log(1).contains("Permission denied")).await;
    assert_eq!(served(&cluster, PUBLIC_NAME, &renewed.root).await, None);
    fs::set_permissions(&key, Permissions::from_mode(0o600)).unwrap();
    eventually("the renewed certificate is served", async || {
        served(&cluster, PUBLIC_NAME, &renewed.root).await.is_some()
    })
    .await;
}
