//! Tests for issuing, renewing and validating certificates.

mod lifetime;

use std::{fs, sync::Arc, time::UNIX_EPOCH};

use engine::config::HostPort;
use rcgen::{BasicConstraints, IsCa, KeyUsagePurpose};
use replicated_log::certificates::params;

pub(crate) use self::lifetime::age;
use super::*;
use crate::cli::{
    args::{CertsCommand, InitArgs},
    certs::command,
    init,
    init::Layout,
};

const NOW_S: u64 = 1_800_000_000;

#[test]
fn certificates_from_init_are_accepted() {
    let cluster = Cluster::new();
    let (config, genesis) = cluster.node(1);
    let found = check_node_certificate(&config, Some(&genesis)).unwrap();
    assert_eq!((found.cluster, found.node), (genesis.cluster, NodeId(1)));
    assert_eq!(found.hosts, ["a.example.org"]);
    let life = i64::try_from(CA_DAYS * DAY_SECONDS).unwrap();
    let left = found.not_after_s - unix_seconds(SystemTime::now());
    assert!((life - 120..=life).contains(&left), "{left} seconds are left");
    // A joining node has no genesis.
    assert_eq!(check_node_certificate(&config, None).unwrap(), found);
    assert_eq!(cluster.node(2).0.node.id, NodeId(2));
    let (config, genesis) = cluster.node(2);
    assert_eq!(check_node_certificate(&config, Some(&genesis)).unwrap().hosts, ["10.0.0.2"]);
}

/// rustls accepts the certificate for both client and server authentication.
#[test]
fn rustls_accepts_what_is_issued() {
    use rustls::{
        RootCertStore,
        client::{WebPkiServerVerifier, danger::ServerCertVerifier},
        server::WebPkiClientVerifier,
    };
    use rustls_pki_types::{ServerName, UnixTime};

    let cluster = Cluster::new();
    let (config, _) = cluster.node(2);
    let mut roots = RootCertStore::empty();
    roots.add(read_certificates(&config.tls.ca).unwrap().remove(0)).unwrap();
    let roots = Arc::new(roots);
    let provider = Arc::new(tls_common::crypto_provider());
    let certificate = read_certificates(&config.tls.cert).unwrap().remove(0);
    let servers =
        WebPkiServerVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider));
    let servers = servers.build().unwrap();
    let now = UnixTime::now();
    let serves = |name: &str| {
        let name = ServerName::try_from(name.to_owned()).unwrap();
        servers.verify_server_cert(&certificate, &[], &name, &[], now).map(|_| ())
    };
    serves("node-2.holdfast").unwrap();
    serves("10.0.0.2").unwrap();
    serves("node-1.holdfast").unwrap_err();
    serves("a.example.org").unwrap_err();
    let clients = WebPkiClientVerifier::builder_with_provider(roots, provider).build().unwrap();
    clients.verify_client_cert(&certificate, &[], now).unwrap();
}

#[test]
fn a_certificate_of_another_cluster_is_rejected() {
    let (ours, theirs) = (Cluster::new(), Cluster::new());
    let (mut config, genesis) = ours.node(1);
    let (foreign, _) = theirs.node(1);
    config.tls.cert = foreign.tls.cert.clone();
    config.tls.key = foreign.tls.key.clone();
    assert_rejected(&config, &genesis, &config.tls.cert, "it is a certificate of cluster ");
    config.tls.ca = foreign.tls.ca;
    assert_rejected(&config, &genesis, &config.tls.cert, "it is a certificate of cluster ");
}

#[test]
fn a_certificate_of_another_node_is_rejected() {
    let cluster = Cluster::new();
    let (mut config, genesis) = cluster.node(1);
    config.tls = cluster.node(2).0.tls;
    let expected = "it is the certificate of node 2, and this is node 1: use ";
    assert_rejected(&config, &genesis, &config.tls.cert, expected);
}

#[test]
fn a_certificate_from_another_ca_is_rejected() {
    let (ours, theirs) = (Cluster::new(), Cluster::new());
    let (mut config, genesis) = ours.node(1);
    config.tls.ca = theirs.node(1).0.tls.ca;
    assert_rejected(&config, &genesis, &config.tls.cert, "it was not issued by the CA in ");
}

#[test]
fn another_key_is_rejected() {
    let cluster = Cluster::new();
    let (mut config, genesis) = cluster.node(1);
    config.tls.key = cluster.node(2).0.tls.key;
    assert_rejected(
        &config,
        &genesis,
        &config.tls.key,
        "it is not the key of the node's certificate",
    );
}

#[test]
fn a_certificate_without_a_node_id_is_rejected() {
    let cluster = Cluster::new();
    let (mut config, genesis) = cluster.node(1);
    config.tls.cert = config.tls.ca.clone();
    assert_rejected(&config, &genesis, &config.tls.cert, "it contains no cluster or node id");
    let garbage = cluster.layout.dir().join("garbage.pem");
    fs::write(&garbage, "garbage").unwrap();
    config.tls.cert = garbage;
    assert_rejected(&config, &genesis, &config.tls.cert, "not a PEM certificate");
}

#[test]
fn validity_is_checked_to_the_second() {
    let cluster = Cluster::new();
    let (mut config, genesis) = cluster.node(1);
    let created_at = UNIX_EPOCH + Duration::from_secs(NOW_S);
    let (authority, ca_files) =
        Authority::create_from(genesis.cluster, "team", created_at).unwrap();
    let one_year = node_params(genesis.cluster.0, NodeId(1), &[], created_at, 365);
    let pem = authority.sign(one_year, &public_key(&config.tls.key).unwrap()).unwrap();
    config.tls.ca = cluster.store("old-ca.pem", &ca_files.cert_pem);
    config.tls.cert = cluster.store("old.pem", &pem);
    let at = |now_s: u64| {
        let checked = check_at(&config, Some(&genesis), i64::try_from(now_s).unwrap());
        checked.map(|_| ()).map_err(|error| error.to_string())
    };
    let (first, last) = (NOW_S - DAY_SECONDS, NOW_S + 365 * DAY_SECONDS);
    assert_eq!((at(first), at(last)), (Ok(()), Ok(())));
    let late = at(last + 1).unwrap_err();
    let expected = "old.pem: it expired at 2028-01-15T08:00:00Z: issue a new one with `node certs \
                  renew --node 1 --dir";
    let dir = cluster.layout.dir().canonicalize().unwrap();
    assert!(late.ends_with(&format!("{expected} {}`", dir.display())), "{late}");
    let early = at(first - 1).unwrap_err();
    let expected = "it is not valid before 2027-01-14T08:00:00Z: check this host's clock";
    assert!(early.ends_with(expected), "{early}");
    let ca = at(NOW_S + CA_DAYS * DAY_SECONDS + 1).unwrap_err();
    assert!(ca.contains("old-ca.pem: it expired at 2127-01-16"), "{ca}");
}

#[test]
fn issue_creates_a_node_directory_without_a_genesis() {
    let cluster = Cluster::new();
    let issue = |node: u64, host: &str| {
        let at = HostPort::parse_or_port(host, 7410).unwrap();
        command(&CertsCommand::Issue { dir: cluster.layout.dir().to_path_buf(), node, at })
    };
    let output = issue(3, "c.example.org:7500").unwrap();
    let admit =
        "chatctl cluster add 3 --peer c.example.org:7500 --client https://c.example.org:7501";
    assert!(output.contains(admit), "{output}");
    let config = Config::load(&cluster.layout.node(NodeId(3)).join("node.toml")).unwrap();
    assert_eq!(config.cluster.nodes.len(), 3);
    assert_eq!(Genesis::load(&config.node.data_dir).unwrap(), None);
    let found = check_node_certificate(&config, None).unwrap();
    assert_eq!((found.cluster, found.node), (cluster.node(1).1.cluster, NodeId(3)));
    let twice = issue(3, "d.example.org").unwrap_err();
    assert!(twice.to_string().starts_with("node 3 already exists"), "{twice}");
    assert!(issue(0, "d.example.org").unwrap_err().to_string().starts_with("--node 0: allowed"));
    // The next node's configuration lists this one.
    issue(4, "d.example.org").unwrap();
    let next = Config::load(&cluster.layout.node(NodeId(4)).join("node.toml")).unwrap();
    assert_eq!(next.cluster.nodes.iter().map(|known| known.id.0).collect::<Vec<_>>(), [1, 2, 3, 4]);
    fs::remove_file(cluster.layout.ca_key()).unwrap();
    let keyless = issue(5, "e.example.org").unwrap_err().to_string();
    assert!(keyless.contains("ca.key is missing: run this"), "{keyless}");
}

#[test]
fn renewing_keeps_key_and_names() {
    let cluster = Cluster::new();
    let (config, genesis) = cluster.node(2);
    let before = fs::read(&config.tls.cert).unwrap();
    let key = fs::read(&config.tls.key).unwrap();
    let dir = cluster.layout.dir().to_path_buf();
    command(&CertsCommand::Renew { dir: dir.clone(), node: Some(2) }).unwrap();
    assert_ne!(fs::read(&config.tls.cert).unwrap(), before);
    assert_eq!(fs::read(&config.tls.key).unwrap(), key);
    let found = check_node_certificate(&config, Some(&genesis)).unwrap();
    assert_eq!(found.hosts, ["10.0.0.2"]);
    let shown = command(&CertsCommand::Show { dir: dir.clone(), node: None }).unwrap();
    assert_eq!(shown.lines().count(), 2);
    assert!(shown.contains(&format!("node 2 of cluster {}, hosts 10.0.0.2, ", genesis.cluster)));
    assert!(shown.contains("(36525 days)") || shown.contains("(36524 days)"), "{shown}");
    let missing = command(&CertsCommand::Show { dir, node: Some(9) }).unwrap_err();
    assert!(missing.to_string().starts_with("there is no directory "), "{missing}");
}

/// The keys are `openssl` output, including the text around the PEM blocks.
#[test]
fn external_keys_are_accepted_in_every_format() {
    let cluster = Cluster::new();
    let (mut config, genesis) = cluster.node(1);
    let authority = Authority::load(&cluster.layout.ca_cert(), &cluster.layout.ca_key()).unwrap();
    let forms = include_str!("../../testdata/own-keys.txt").split("\n= ").skip(1);
    let mut tried = 0;
    for form in forms {
        config.tls.key = cluster.store("own.key", form);
        assert_rejected(
            &config,
            &genesis,
            &config.tls.key,
            "it is not the key of the node's certificate",
        );
        let key = public_key(&config.tls.key).unwrap();
        let pem = authority.certify(genesis.cluster, NodeId(1), &[], &key).unwrap();
        let others = config.tls.cert.clone();
        config.tls.cert = cluster.store("own.pem", &pem);
        check_node_certificate(&config, Some(&genesis)).unwrap();
        config.tls.cert = others;
        tried += 1;
    }
    assert_eq!(tried, 3);
    config.tls.key = cluster.store(
        "locked.key",
        "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n",
    );
    assert_rejected(&config, &genesis, &config.tls.key, "not an unencrypted PEM private key");
}

/// A company root CA, an issuing intermediate, and a bundle of all trusted CAs.
#[test]
fn chains_and_bundles_are_accepted_as_in_the_transport() {
    let cluster = Cluster::new();
    let (mut config, genesis) = cluster.node(1);
    let (root, root_pem) = authority("root", None);
    let (under, under_pem) = authority("under it", Some(&root));
    let issued = under.issue(genesis.cluster, NodeId(1), &[]).unwrap();
    let others = fs::read_to_string(&config.tls.ca).unwrap();
    let bundle = format!("All that we trust:\n{others}\r\n# ours\r\n{root_pem}");
    config.tls.ca = cluster.store("bundle.pem", &bundle);
    config.tls.key = cluster.store("chain.key", &issued.key_pem);
    let chain = format!("subject=node 1\n{}issuer:\n{under_pem}", issued.cert_pem);
    config.tls.cert = cluster.store("chain.pem", &chain);
    check_node_certificate(&config, Some(&genesis)).unwrap();
    config.tls.cert = cluster.store("alone.pem", &issued.cert_pem);
    assert_rejected(&config, &genesis, &config.tls.cert, "it was not issued by the CA in ");
}

/// The certificate and key that `openssl` wrote for the named CA.
fn own_authority(name: &str) -> &'static str {
    let mut all = include_str!("../../testdata/own-authorities.txt").split("\n= ");
    all.find_map(|text| text.strip_prefix(name)).unwrap()
}

/// The subject has five parts in three string types, and the CA expires after 2049, when the date encoding changes.
#[test]
fn an_external_ca_issues_certificates_that_peers_accept() {
    let cluster = Cluster::new();
    let (mut config, genesis) = cluster.node(1);
    config.tls.ca = cluster.store("company.pem", own_authority("company"));
    let own = parse(&config.tls.ca, &read_certificates(&config.tls.ca).unwrap()[0]).unwrap();
    assert_eq!((own.not_before_s, own.not_after_s), (1_798_238_591, 3_526_238_591));
    let mut authority = Authority::load(&config.tls.ca, &config.tls.ca).unwrap();
    authority.from = UNIX_EPOCH + Duration::from_secs(NOW_S);
    let hosts = ["a.example.org", "10.0.0.1", "fd00::1"].map(str::to_owned);
    let issued = authority.issue(genesis.cluster, NodeId(1), &hosts).unwrap();
    config.tls.cert = cluster.store("own.pem", &issued.cert_pem);
    config.tls.key = cluster.store("own.key", &issued.key_pem);
    let found = check_at(&config, Some(&genesis), i64::try_from(NOW_S).unwrap()).unwrap();
    assert_eq!(found.hosts, hosts);
}

/// Custom extensions and the "never expires" date are valid.
#[test]
fn unknown_extensions_and_the_maximum_date_are_accepted() {
    let mut params = params("odd", SystemTime::now(), 1);
    let id = [1, 3, 6, 1, 4, 1, 16_385, u64::MAX];
    params.custom_extensions = vec![rcgen::CustomExtension::from_oid_content(&id, vec![5, 0])];
    params.not_before = rcgen::date_time_ymd(1969, 1, 1);
    params.not_after = rcgen::date_time_ymd(9999, 12, 31) + Duration::from_secs(DAY_SECONDS - 1);
    let read = Certificate::read(params.self_signed(&new_key().unwrap()).unwrap().der()).unwrap();
    assert_eq!((read.not_before_s, read.not_after_s), (0, 253_402_300_799));
    let endless = [[0x30, 0x0c, 0x30, 0x0a, 0x02, 0x88].as_slice(), &[0xff; 8]].concat();
    assert!(Certificate::read(&endless).is_none());
}

/// Only one part of `DC=org, DC=example` would be written, and peers would reject the certificate.
#[test]
fn an_authority_whose_name_repeats_a_part_issues_nothing() {
    let cluster = Cluster::new();
    let path = cluster.store("domain.pem", own_authority("domain"));
    let error = Authority::load(&path, &path).unwrap_err().to_string();
    assert!(error.contains("domain.pem: this CA's subject name is not supported"), "{error}");
}

#[test]
fn a_damaged_certificate_is_parsed_or_rejected() {
    let cluster = Cluster::new();
    let company = cluster.store("company.pem", own_authority("company"));
    for path in [company, cluster.node(2).0.tls.cert] {
        let whole = read_certificates(&path).unwrap().remove(0);
        for at in 0..whole.len() {
            let cut = parse(&path, &whole[..at].into()).unwrap_err().to_string();
            assert!(cut.contains("not an X.509 certificate"), "{cut}");
            for bit in 0..8 {
                let mut damaged = whole.to_vec();
                damaged[at] ^= 1 << bit;
                let read = Certificate::read(&damaged);
                drop(read.map(|read| (read.as_issuer(new_key().unwrap()), describe(&read))));
            }
        }
    }
}

#[test]
fn a_foreign_ca_neither_renews_nor_issues() {
    let (ours, theirs) = (Cluster::new(), Cluster::new());
    let dir = || ours.layout.dir().to_path_buf();
    let certificates = || [1, 2].map(|node| fs::read(ours.node(node).0.tls.cert).unwrap());
    let before = certificates();
    for (from, to, reason) in [
        (theirs.layout.ca_key(), ours.layout.ca_key(), "ca.key: it is not the key of the CA in "),
        (theirs.layout.ca_cert(), ours.layout.ca_cert(), "ca.pem: node 1 does not trust this CA"),
    ] {
        fs::copy(from, to).unwrap();
        let at = HostPort::parse_or_port("c.example.org", 7410).unwrap();
        let renew = CertsCommand::Renew { dir: dir(), node: None };
        for attempt in [renew, CertsCommand::Issue { dir: dir(), node: 3, at }] {
            let error = command(&attempt).unwrap_err();
            assert!(error.to_string().contains(reason), "{error}");
            assert_eq!(error.exit_code(), 2);
        }
        assert_eq!(certificates(), before);
        assert!(!ours.layout.node(NodeId(3)).exists());
    }

    // A CA rotation: renewal works once every node trusts the new CA, and changes nothing before.
    let new_ca = fs::read_to_string(theirs.layout.ca_cert()).unwrap();
    for node in [1, 2] {
        assert_eq!(certificates(), before);
        let file = ours.node(node).0.tls.ca;
        fs::write(&file, fs::read_to_string(&file).unwrap() + &new_ca).unwrap();
        assert_eq!(command(&CertsCommand::Renew { dir: dir(), node: None }).is_ok(), node == 2);
    }
    let (config, genesis) = ours.node(1);
    check_node_certificate(&config, Some(&genesis)).unwrap();
}

#[test]
fn renewing_under_an_intermediate_keeps_the_chain() {
    let cluster = Cluster::new();
    let (config, genesis) = cluster.node(1);
    let (root, root_pem) = authority("root", None);
    let (intermediate, intermediate_pem) = authority("intermediate", Some(&root));
    let issued = intermediate.issue(genesis.cluster, NodeId(1), &[]).unwrap();
    fs::write(&config.tls.ca, root_pem).unwrap();
    fs::write(&config.tls.cert, issued.cert_pem + &intermediate_pem).unwrap();
    fs::write(&config.tls.key, issued.key_pem).unwrap();
    fs::write(cluster.layout.ca_cert(), intermediate_pem).unwrap();
    fs::write(cluster.layout.ca_key(), intermediate.issuer.key().serialize_pem()).unwrap();
    command(&CertsCommand::Renew { dir: cluster.layout.dir().to_path_buf(), node: Some(1) })
        .unwrap();
    check_node_certificate(&config, Some(&genesis)).unwrap();
}

#[test]
fn a_reversed_chain_is_reported_as_such() {
    let cluster = Cluster::new();
    let (mut config, genesis) = cluster.node(1);
    let [ca, leaf] =
        [&config.tls.ca, &config.tls.cert].map(|path| fs::read_to_string(path).unwrap());
    config.tls.cert = cluster.store("reversed.pem", &(ca + &leaf));
    let reason = "the certificates are in the wrong order";
    assert_rejected(&config, &genesis, &config.tls.cert, reason);
    let error = check_client_certificate(&config.tls.cert, Some("a.example.org")).unwrap_err();
    assert!(error.to_string().contains(reason), "{error}");
}

#[test]
fn a_chain_is_complete_when_the_issuer_is_included_or_trusted() {
    let cluster = Cluster::new();
    let (config, genesis) = cluster.node(1);
    let (root, root_pem) = authority("root", None);
    let (intermediate, intermediate_pem) = authority("intermediate", Some(&root));
    let leaf = intermediate.issue(genesis.cluster, NodeId(1), &[]).unwrap().cert_pem;
    let is_complete = |parts: &[&str]| {
        summarize(&cluster.store("chain.pem", &parts.concat()), &config.tls.ca).unwrap().is_complete
    };
    assert!(is_complete(&[&leaf, &intermediate_pem]));
    assert!(is_complete(&[&root_pem]), "self-signed");
    assert!(is_complete(&[&fs::read_to_string(&config.tls.cert).unwrap()]), "from the cluster CA");
    assert!(!is_complete(&[&leaf]));
    assert!(!is_complete(&[&leaf, &root_pem]));
}

/// Creates a CA that may issue intermediate CAs.
fn authority(name: &str, over: Option<&Authority>) -> (Authority, String) {
    let (key, from) = (new_key().unwrap(), SystemTime::now());
    let mut params = params(name, from, CA_DAYS);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    let certificate = match over {
        Some(over) => params.signed_by(&key, &over.issuer),
        None => params.self_signed(&key),
    };
    let pem = certificate.unwrap().pem();
    (Authority { issuer: Issuer::new(params, key), from }, pem)
}

struct Cluster {
    layout: Layout,
    _dir: tempfile::TempDir,
}

impl Cluster {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let layout = Layout::new(dir.path());
        let args = InitArgs::for_test(dir.path(), "--nodes a.example.org,10.0.0.2").unwrap();
        init::command(&args).unwrap();
        Self { layout, _dir: dir }
    }

    fn store(&self, name: &str, text: &str) -> PathBuf {
        let path = self.layout.dir().join(name);
        fs::write(&path, text).unwrap();
        path
    }

    fn node(&self, number: u64) -> (Config, Genesis) {
        let config = Config::load(&self.layout.node(NodeId(number)).join("node.toml")).unwrap();
        let genesis = Genesis::load(&config.node.data_dir).unwrap().unwrap();
        (config, genesis)
    }
}

#[track_caller]
fn assert_rejected(config: &Config, genesis: &Genesis, path: &Path, expected: &str) {
    let error = check_node_certificate(config, Some(genesis)).unwrap_err();
    assert_eq!(error.exit_code(), 2);
    let text = error.to_string();
    let expected = format!("{}: {expected}", path.display());
    assert!(text.starts_with(&expected), "{text}\nshould start with\n{expected}");
}
