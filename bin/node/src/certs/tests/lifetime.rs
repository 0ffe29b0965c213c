//! Certificates over the years, and without the directory that `init` made.

use super::*;
use crate::cli::{args::InstallArgs, install};

/// Gives a node the certificates that release 0.6.0 would have issued this many days ago.
pub(crate) fn age(config: &Config, ca_key: &Path, age_days: u64) {
    let own = check_node_certificate(config, None).unwrap();
    let authority = Authority::load(&config.tls.ca, ca_key).unwrap();
    let from = SystemTime::now() - days(age_days);
    let mut ca = authority_params(own.cluster.0, &config.cluster.name, from);
    ca.not_after = ca.not_before + days(3_654);
    fs::write(&config.tls.ca, ca.self_signed(authority.issuer.key()).unwrap().pem()).unwrap();
    let params = node_params(own.cluster.0, own.node, &own.hosts, from, 365);
    let pem = authority.sign(params, &public_key(&config.tls.key).unwrap()).unwrap();
    fs::write(&config.tls.cert, pem).unwrap();
}

fn after(count: u64) -> SystemTime {
    SystemTime::now() + days(count)
}

#[test]
fn one_renewal_on_the_host_outlasts_an_expired_ca_and_keeps_its_bundle() {
    let cluster = Cluster::new();
    let (config, _) = cluster.node(1);
    age(&config, &cluster.layout.ca_key(), 4_000);
    let other = format!("# The company's\n{}# Ours\n", authority("company", None).1);
    fs::write(&config.tls.ca, other.clone() + &fs::read_to_string(&config.tls.ca).unwrap())
        .unwrap();
    let renew =
        || command(&CertsCommand::Renew { dir: cluster.layout.node(NodeId(1)), node: None });
    assert!(renew().unwrap_err().to_string().contains("copy ca/ca.key here"));
    fs::copy(Cluster::new().layout.ca_key(), ca_key_path(&config)).unwrap();
    assert!(renew().unwrap_err().to_string().contains("it is not the key of the CA"));

    init::share_ca_key(&cluster.layout, NodeId(1)).unwrap();
    let output = renew().unwrap();
    assert!(output.contains("ca.pem: extended") && !output.contains("node.key"), "{output}");
    let late_s = unix_seconds(after(99 * 365));
    check_at(&config, None, late_s).unwrap();
    assert!(ca_expiry(&config.tls.cert, &config.tls.ca) > Some(late_s));
    assert!(fs::read_to_string(&config.tls.ca).unwrap().starts_with(&other));
    // It and a node that has not renewed yet accept each other.
    let (mut renewed, mut waiting) = (config, cluster.node(2).0);
    std::mem::swap(&mut renewed.tls.ca, &mut waiting.tls.ca);
    check_node_certificate(&renewed, None).unwrap();
    check_node_certificate(&waiting, None).unwrap();
}

#[test]
fn the_client_port_stays_within_apples_limit_and_never_expires() {
    let cluster = Cluster::new();
    let (config, _) = cluster.node(1);
    let is_short = |day| {
        let Some(served) = client_port::substitute(&config, after(day)).unwrap() else {
            return false;
        };
        let Certificate { not_before_s, not_after_s, .. } = Certificate::read(&served).unwrap();
        assert!(not_after_s.abs_diff(not_before_s) < client_port::DAYS_MAX * DAY_SECONDS);
        assert!((not_before_s..not_after_s).contains(&unix_seconds(after(day + 1))));
        true
    };
    assert_eq!([0, 820, 822, 3_650].map(is_short), [true, true, false, false]);
    fs::copy(client_port::path(&Cluster::new().node(1).0), client_port::path(&config)).unwrap();
    assert!(!is_short(0), "a leftover of another cluster is not served");
    init::share_ca_key(&cluster.layout, NodeId(1)).unwrap();
    assert_eq!([0, 822, 3_650].map(is_short), [true; 3]);
}

/// A browser's exception applies only to the same bytes.
#[test]
fn a_signed_certificate_stays_the_same_until_it_nears_its_end() {
    let cluster = Cluster::new();
    init::share_ca_key(&cluster.layout, NodeId(1)).unwrap();
    let served = |day| client_port::substitute(&cluster.node(1).0, after(day)).unwrap().unwrap();
    let [first, restarted, later, renewed, again] = [0, 0, 330, 340, 341].map(served);
    assert!(first == restarted && first == later && first != renewed && renewed == again);
}

#[test]
fn certificates_from_a_fast_clock_are_valid_once_it_is_corrected() {
    let cluster = Cluster::new();
    let (config, _) = cluster.node(1);
    check_at(&config, None, unix_seconds(SystemTime::now()) - 3_000 * 86_400).unwrap();
}

#[test]
fn a_cluster_grows_and_gets_a_new_ca_after_its_data_was_installed_and_its_ca_lost() {
    let cluster = Cluster::new();
    let dir = || cluster.layout.dir().to_path_buf();
    let hosts = [1, 2].map(|node| dir().join(format!("host-{node}")));
    for (node, host) in (1..).zip(&hosts) {
        let args = InstallArgs {
            dir: None,
            node_dir: cluster.layout.node(NodeId(node)),
            etc: host.clone(),
            state: host.join("lib"),
        };
        fs::create_dir(host).unwrap();
        fs::copy(Cluster::new().layout.ca_key(), host.join(CA_KEY_FILE)).unwrap();
        assert!(install::command(&args).unwrap_err().to_string().contains("another cluster's CA"));
        fs::remove_file(host.join(CA_KEY_FILE)).unwrap();
        install::command(&args).unwrap();
    }
    fs::remove_dir_all(dir().join("ca")).unwrap();
    command(&CertsCommand::ReplaceCa { dir: dir() }).unwrap();
    command(&CertsCommand::Issue { dir: dir(), node: 3, at: "c:7410".parse().unwrap() }).unwrap();

    // The same on the hosts alone.
    let leaked = hosts.each_ref().map(|host| fs::read(host.join("node.key")).unwrap());
    let old = fs::read(hosts[0].join("ca.pem")).unwrap();
    command(&CertsCommand::ReplaceCa { dir: hosts[0].clone() }).unwrap();
    for name in ["ca.pem", CA_KEY_FILE] {
        fs::copy(hosts[0].join(name), hosts[1].join(name)).unwrap();
    }
    command(&CertsCommand::Renew { dir: hosts[1].clone(), node: None }).unwrap();
    for host in hosts {
        let config = Config::load(&host.join("node.toml")).unwrap();
        assert_ne!(fs::read(&config.tls.ca).unwrap(), old);
        assert!(!leaked.contains(&fs::read(&config.tls.key).unwrap()));
        check_node_certificate(&config, Genesis::load(&config.node.data_dir).unwrap().as_ref())
            .unwrap();
        assert!(
            command(&CertsCommand::Show { dir: host, node: None }).unwrap().contains("valid until")
        );
    }
}
