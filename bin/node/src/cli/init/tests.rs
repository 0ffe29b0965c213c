//! Tests for the files that `node init` creates and the input that it rejects.

use std::{collections::BTreeMap, os::unix::fs::PermissionsExt};

use engine::config::{Config, TlsClient};

use super::*;
use crate::cli::{args::CertsCommand, certs, restore::RestoreOptions, seal};

#[test]
fn all_files_are_created_and_secrets_are_private() {
    let dir = tempfile::tempdir().unwrap();
    command(&args(dir.path(), "a.example.org,b.example.org:7500")).unwrap();
    let mut tree = BTreeMap::new();
    list(dir.path(), dir.path(), &mut tree);
    let tree: Vec<String> = tree.iter().map(|(path, mode)| format!("{mode:o} {path}")).collect();
    let node = |number: u64| {
        let files = [
            "browser.pem",
            "ca.pem",
            "data",
            "data/genesis",
            "metrics.token",
            "node.key",
            "node.pem",
            "node.toml",
            "seal.key",
        ];
        let modes = ["644", "644", "700", "600", "600", "600", "644", "644", "600"];
        let node_dir = format!("700 node-{number}");
        let files = modes
            .into_iter()
            .zip(files)
            .map(move |(mode, file)| format!("{mode} node-{number}/{file}"));
        std::iter::once(node_dir).chain(files)
    };
    let mut expected =
        vec!["700 ca".to_owned(), "600 ca/ca.key".to_owned(), "644 ca/ca.pem".to_owned()];
    expected.push("644 chatctl.toml".to_owned());
    expected.extend(node(1).chain(node(2)));
    expected.push("600 owner-token".to_owned());
    assert_eq!(tree, expected);
}

#[test]
fn every_node_gets_the_same_genesis_and_a_configuration_that_loads() {
    let dir = tempfile::tempdir().unwrap();
    let layout = Layout::new(&dir.path().join("deeper").join("chat"));
    let output = command(&args(layout.dir(), "a.example.org,10.0.0.2,[::1]:7500")).unwrap();
    let token = fs::read_to_string(layout.owner_token()).unwrap();
    assert!(output.contains(&format!(" https://a.example.org:7411/#setup={token}")), "{output}");
    let mut seen = Vec::new();
    for node_dir in layout.node_dirs().unwrap() {
        let config = Config::load(&node_dir.join("node.toml")).unwrap();
        let genesis = Genesis::load(&config.node.data_dir).unwrap().unwrap();
        genesis.check_owner(&config).unwrap();
        assert_eq!(genesis.owner_token_hash, token_hash(token.trim_end()));
        let voters = genesis.config().voters;
        let voters: Vec<_> =
            voters.iter().map(|one| format!("{} {}", one.peer, one.client)).collect();
        let listed: Vec<_> =
            config.cluster.nodes.iter().map(|one| format!("{} {}", one.peer, one.client)).collect();
        assert_eq!(voters, listed);
        assert_eq!(config.tls.client, TlsClient::Cluster);
        seen.push((
            config.node.id.0,
            config.listen.peer.to_string(),
            config.listen.client.to_string(),
        ));
    }
    let seen: Vec<_> = seen.iter().map(|(id, peer, client)| (*id, &**peer, &**client)).collect();
    let expected = [
        (1, "[::]:7410", "[::]:7411"),
        (2, "0.0.0.0:7410", "0.0.0.0:7411"),
        (3, "[::1]:7500", "[::1]:7501"),
    ];
    assert_eq!(seen, expected);
}

#[test]
fn chatctl_toml_has_the_endpoints_and_the_ca() {
    let dir = tempfile::tempdir().unwrap();
    command(&args(dir.path(), "a.example.org,b.example.org:7500")).unwrap();
    let text = fs::read_to_string(dir.path().join("chatctl.toml")).unwrap();
    let table: toml::Table = text.parse().unwrap();
    let endpoints = ["https://a.example.org:7411", "https://b.example.org:7501"];
    assert_eq!(table["endpoints"].as_array().unwrap().len(), 2);
    assert_eq!(table["endpoints"][0].as_str(), Some(endpoints[0]));
    assert_eq!(table["endpoints"][1].as_str(), Some(endpoints[1]));
    assert!(dir.path().join(table["ca"].as_str().unwrap()).is_file());
}

#[test]
fn a_directory_that_is_not_empty_is_left_alone() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("precious"), "").unwrap();
    let error = command(&args(dir.path(), "a")).unwrap_err();
    assert_eq!(error.exit_code(), 2);
    assert!(
        error.to_string().ends_with("is not empty: nothing was changed; choose a new directory")
    );
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    let error = command(&args(&dir.path().join("precious"), "a")).unwrap_err();
    assert!(error.to_string().starts_with("cannot read "), "{error}");
}

#[test]
fn the_number_of_nodes_is_limited_and_addresses_differ() {
    let dir = tempfile::tempdir().unwrap();
    let seven = "a,b,c,d,e,f,g";
    command(&args(&dir.path().join("seven"), seven)).unwrap();
    let error = command(&args(&dir.path().join("eight"), &format!("{seven},h"))).unwrap_err();
    assert!(error.to_string().starts_with("--nodes lists 8 nodes: 1 to 7 "), "{error}");
    let error = command(&args(&dir.path().join("twice"), "a,A:7410")).unwrap_err();
    assert!(error.to_string().starts_with("--nodes lists a:7410 twice"), "{error}");
    assert!(!dir.path().join("eight").exists() && !dir.path().join("twice").exists());
}

#[test]
fn with_a_public_url_every_node_uses_its_port() {
    let dir = tempfile::tempdir().unwrap();
    let args =
        args(&dir.path().join("team"), "a.example.org,192.0.2.7 --public https://chat.example.org");
    let output = command(&args).unwrap();
    assert!(output.contains("into each node directory as public.pem and public.key"), "{output}");
    let file = Layout::new(&args.dir).node(NodeId(2)).join("node.toml");
    let missing = Config::load(&file).unwrap_err().to_string();
    assert!(missing.contains("there is no file") && missing.contains("public.pem"), "{missing}");
    let config = Config::read(&file).unwrap();
    assert_eq!(config.cluster.public.unwrap().origin(), "https://chat.example.org");
    assert_eq!(config.listen.client.port(), 443);
    let clients: Vec<_> = config.cluster.nodes.iter().map(|node| node.client.origin()).collect();
    assert_eq!(clients, ["https://a.example.org", "https://192.0.2.7"]);

    let twice = InitArgs { dir: dir.path().join("twice"), ..args };
    let nodes = ["a:7410", "a:7500"].map(|at| at.parse().unwrap()).into();
    let rejected = command(&InitArgs { nodes, ..twice }).unwrap_err().to_string();
    assert!(rejected.contains("each needs a host of its own"), "{rejected}");
}

#[test]
fn chatctl_trusts_the_system_where_a_node_has_the_public_name() {
    for (node, has_ca) in [("a", true), ("chat.example.org", false)] {
        let dir = tempfile::tempdir().unwrap();
        command(&args(dir.path(), &format!("{node} --public https://chat.example.org"))).unwrap();
        let text = fs::read_to_string(dir.path().join("chatctl.toml")).unwrap();
        assert_eq!(text.contains("\nca = "), has_ca, "{text}");
    }
}

#[test]
fn acme_settings_and_the_seal_key_reach_every_node_including_later_ones() {
    let dir = tempfile::tempdir().unwrap();
    let (other, team) = (dir.path().join("other"), dir.path().join("team"));
    command(&args(&other, "a")).unwrap();
    let roots = other.join("ca/ca.pem");
    let flags = format!(
        "a,b --public https://chat.example.org --acme --acme-directory https://127.0.0.1:1/dir \
         --acme-contact o\"p\\s@example.org --acme-ca {}",
        roots.display()
    );
    let output = command(&args(&team, &flags)).unwrap();
    assert!(output.contains("terms of service") && !output.contains("public.pem"), "{output}");
    let key = seal::cluster_key(&team).unwrap();
    let config = add_node(&team, 3);
    assert_eq!((&config.tls.client, config.listen.client.port()), (&TlsClient::Acme, 443));
    assert_eq!(config.acme.directory, "https://127.0.0.1:1/dir");
    assert_eq!(config.acme.contact.unwrap(), "o\"p\\s@example.org");
    assert_eq!(fs::read(config.acme.ca_file.unwrap()).unwrap(), fs::read(roots).unwrap());
    assert_eq!(SealKey::load(&team.join("node-3/seal.key")).unwrap().unwrap(), key.unwrap());
}

#[test]
fn behind_a_proxy_all_nodes_have_its_url() {
    let dir = tempfile::tempdir().unwrap();
    let flags = "a,a:7420 --public https://chat.example.org --proxy 10.0.0.0/8,::1";
    command(&args(dir.path(), flags)).unwrap();
    let config = add_node(dir.path(), 3);
    assert_eq!((&config.tls.client, config.listen.client.port()), (&TlsClient::Off, 7411));
    assert_eq!(format!("{:?}", config.listen.trusted_proxies), "[10.0.0.0/8, ::1/128]");
    let public = config.cluster.public.unwrap();
    assert!(config.cluster.nodes.iter().all(|node| node.client == public));
    let chatctl = fs::read_to_string(dir.path().join("chatctl.toml")).unwrap();
    assert!(chatctl.ends_with("[\n  \"https://chat.example.org:443\",\n]\n"), "{chatctl}");
}

#[test]
fn invalid_public_flags_are_named_and_create_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let proxies = |count| format!("--public https://c --proxy {}", vec!["::1"; count].join(","));
    let limit = engine::config::NETWORKS_MAX;
    for (flags, expected) in [
        ("--acme", "--public"),
        ("--proxy ::1", "--public"),
        ("--public https://c --acme --proxy ::1", "cannot be used with"),
        ("--public https://c --acme-contact a@b", "--acme"),
        ("--public https://c --acme --acme-contact nobody", "one e-mail address"),
        ("--public https://c --acme --acme-directory http://c", "an https:// URL"),
        ("--public https://c --acme --acme-ca /no/such.pem", "/no/such.pem"),
        ("--public https://c:8443 --acme", "not on port 443"),
        ("--public https://c --proxy nginx", "a network such as"),
        (&proxies(limit + 1), "at most 64"),
    ] {
        let error = match InitArgs::for_test(dir.path(), &format!("--nodes a {flags}")) {
            Ok(args) => command(&args).unwrap_err().to_string(),
            Err(error) => error.to_string(),
        };
        assert!(error.contains(expected), "{flags}: {error}");
    }
    command(&args(dir.path(), &format!("a {}", proxies(limit)))).unwrap();
    Config::load(&dir.path().join("node-1/node.toml")).unwrap();
}

#[test]
fn certs_seal_creates_one_key_and_never_replaces_one() {
    let dir = tempfile::tempdir().unwrap();
    command(&args(dir.path(), "a,b")).unwrap();
    let path = |node: u64| dir.path().join(format!("node-{node}/seal.key"));
    for node in [1, 2] {
        fs::remove_file(path(node)).unwrap();
    }
    add_node(dir.path(), 3);
    assert!(!path(3).exists(), "a new node must not get a key of its own");
    seal::command(&dir.path().join("node-2")).unwrap();
    let key = fs::read(path(2)).unwrap();
    seal::command(dir.path()).unwrap();
    assert!((1..=3).all(|node| fs::read(path(node)).unwrap() == key));
    fs::remove_file(path(1)).unwrap();
    fs::write(path(3), [0; 32]).unwrap();
    let error = seal::command(dir.path()).unwrap_err().to_string();
    assert!(error.contains("node-3/seal.key is key ") && !path(1).exists(), "{error}");
}

#[test]
fn a_sealed_backup_needs_its_key_or_consent() {
    let dir = tempfile::tempdir().unwrap();
    let (path, key, other) = (dir.path().join("key"), SealKey::generate(), SealKey::generate());
    key.create(&path).unwrap();
    let choose = |seal_key: Option<&Path>, forget_sealed, sealed_with: Option<&SealKey>| {
        let seal_key = seal_key.map(Path::to_path_buf);
        let args = RestoreOptions { seal_key, forget_sealed, ..RestoreOptions::default() };
        seal::key_for_restore(&args, sealed_with.map(SealKey::id).as_slice())
            .map_err(|error| error.to_string())
    };
    choose(None, false, None).unwrap();
    assert_eq!(choose(Some(&path), false, Some(&key)).unwrap(), key);
    assert_ne!(choose(None, true, Some(&key)).unwrap(), key);
    assert!(choose(None, false, Some(&key)).unwrap_err().contains("--forget-sealed"));
    assert!(choose(Some(&dir.path().join("none")), false, None).unwrap_err().contains("no file"));
    let error = choose(Some(&path), false, Some(&other)).unwrap_err();
    let ids = [&key, &other].map(|key| engine::seal::key_name(&key.id()));
    assert!(ids.iter().all(|id| error.contains(id)), "{error}");
}

fn add_node(dir: &Path, node: u64) -> Config {
    let at = "new.example.org:7410".parse().unwrap();
    certs::command(&CertsCommand::Issue { dir: dir.to_path_buf(), node, at }).unwrap();
    Config::load(&Layout::new(dir).node(NodeId(node)).join("node.toml")).unwrap()
}

#[test]
fn two_clusters_share_neither_identity_nor_token() {
    let dir = tempfile::tempdir().unwrap();
    let [one, two] = ["one", "two"].map(|name| {
        let layout = Layout::new(&dir.path().join(name));
        command(&args(layout.dir(), "a")).unwrap();
        Genesis::load(&layout.data(NodeId(1))).unwrap().unwrap()
    });
    assert_ne!(one.cluster, two.cluster);
    assert_ne!(one.owner_token_hash, two.owner_token_hash);
}

fn args(dir: &Path, nodes: &str) -> InitArgs {
    InitArgs::for_test(dir, &format!("--nodes {nodes}")).unwrap()
}

fn list(root: &Path, dir: &Path, tree: &mut BTreeMap<String, u32>) {
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        let mode = fs::metadata(&path).unwrap().permissions().mode() & 0o777;
        tree.insert(path.strip_prefix(root).unwrap().to_str().unwrap().to_owned(), mode);
        if path.is_dir() {
            list(root, &path, tree);
        }
    }
}
