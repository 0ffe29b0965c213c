//! Tests for preparing a volume, and for the flags of `--for`.

use std::{assert_matches, fs};

use election::NodeId;
use engine::{clock::host_us, genesis::Genesis};

use super::*;
use crate::cli::{
    args::{CertsCommand, InitArgs},
    certs, init,
    public::PublicArgs,
};

const UNEXPIRED: Option<u64> = Some(u64::MAX);

fn init_with(dir: &Path, flags: &str) -> Result<String, String> {
    let args = InitArgs::for_test(dir, flags).map_err(|error| error.to_string())?;
    init::command(&args).map_err(|error| error.to_string())
}

/// Points a node at a new volume, and returns its `node.toml` and the volume.
fn mount(team: &Path, node: u64) -> (PathBuf, PathBuf) {
    let file = team.join(format!("node-{node}/node.toml"));
    let volume = team.join(format!("volume-{node}"));
    fs::create_dir_all(volume.join("lost+found")).unwrap();
    fs::write(&file, Config::read(&file).unwrap().with_data_dir(&volume.join("data")).unwrap())
        .unwrap();
    (file, volume)
}

fn single_args(volume: &Path, public: PublicArgs) -> ContainerArgs {
    ContainerArgs { config: None, seed_until: None, volume: volume.to_path_buf(), public }
}

#[test]
fn the_readiness_probe_paces_a_rollout_without_hiding_pods_from_their_peers() {
    let dir = tempfile::tempdir().unwrap();
    init_with(dir.path(), "--for kubernetes").unwrap();
    let manifest = fs::read_to_string(dir.path().join("kubernetes.yaml")).unwrap();
    let (before, probe) = manifest.split_once("readinessProbe:").unwrap();
    assert!(probe.contains("initialDelaySeconds: 35\n"), "{probe}");
    for setting in ["publishNotReadyAddresses: true", "podManagementPolicy: Parallel"] {
        assert!(before.contains(setting), "a first start needs {setting}");
    }
}

#[test]
fn only_an_empty_volume_of_a_founding_node_is_seeded() {
    let dir = tempfile::tempdir().unwrap();
    let team = dir.path();
    init_with(team, "--for kubernetes").unwrap();
    let at = "team-3.team-peers:7410".parse().unwrap();
    certs::command(&CertsCommand::Issue { dir: team.to_path_buf(), node: 4, at }).unwrap();
    let added = Config::read(&team.join("node-4/node.toml")).unwrap();
    assert_eq!(added.node.data_dir, Path::new(DATA_DIR));
    assert_eq!(
        added.listen.names,
        ["team", "team.default", "team.default.svc", "team.default.svc.cluster.local"]
    );
    let seeded = |node| {
        fs::copy(team.join("node-1/data/genesis"), team.join(format!("node-{node}/data/genesis")))
            .unwrap();
        let (file, volume) = mount(team, node);
        Genesis::load(&prepare_member(&file, &volume, UNEXPIRED).unwrap().node.data_dir).unwrap()
    };
    assert_eq!(seeded(2).unwrap().node, NodeId(2));
    assert_eq!(seeded(4), None, "an added node joins");
    fs::create_dir_all(team.join("volume-3/data")).unwrap();
    fs::write(team.join("volume-3/data/VOTE"), "").unwrap();
    assert_eq!(seeded(3), None, "a log without a genesis is damage");

    let error = single::prepare(&single_args(&team.join("volume-2"), PublicArgs::default()));
    assert!(error.unwrap_err().to_string().contains("belongs to a node of a cluster"));
}

#[test]
fn a_seed_works_once_and_only_for_a_week() {
    for (platform, manifest) in [("compose", "compose.yaml"), ("kubernetes", "kubernetes.yaml")] {
        let dir = tempfile::tempdir().unwrap();
        init_with(dir.path(), &format!("--for {platform}")).unwrap();
        let manifest = fs::read_to_string(dir.path().join(manifest)).unwrap();
        let argument = manifest.split_once("--seed-until").unwrap().1.split('"').nth(2).unwrap();
        let until_us = seed::parse_expiry(argument).unwrap();
        assert!(((until_us - host_us()) / 1_000_000).abs_diff(seed::LIFETIME_S) < 600);

        let (file, volume) = mount(dir.path(), 1);
        let is_seeded = |until_us| {
            let data_dir = prepare_member(&file, &volume, until_us).unwrap().node.data_dir;
            let genesis = Genesis::load(&data_dir).unwrap();
            fs::remove_dir_all(data_dir).unwrap();
            genesis.is_some()
        };
        let starts = [None, Some(host_us() - 1), Some(until_us), Some(until_us)];
        assert_eq!(starts.map(is_seeded), [false, false, true, false]);
    }
}

#[test]
fn only_a_seed_that_is_in_the_volume_is_deleted() {
    let [own, other] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    for dir in [&own, &other] {
        init_with(dir.path(), "--nodes a,b,c").unwrap();
    }
    let seed = |node| own.path().join(format!("node-{node}/data/genesis"));
    prepare_member(&own.path().join("node-1/node.toml"), own.path(), UNEXPIRED).unwrap();
    assert!(seed(1).exists(), "this is the node's data directory");

    let (file, volume) = mount(own.path(), 2);
    fs::write(seed(2).with_file_name("VOTE"), "").unwrap();
    prepare_member(&file, &volume, UNEXPIRED).unwrap();
    assert!(seed(2).exists(), "this has been a data directory");

    let (file, volume) = mount(own.path(), 3);
    prepare_member(&file, &volume, UNEXPIRED).unwrap();
    fs::copy(other.path().join("node-3/data/genesis"), seed(3)).unwrap();
    prepare_member(&file, &volume, UNEXPIRED).unwrap();
    assert!(seed(3).exists(), "this is the seed of another cluster");
}

#[test]
fn a_new_team_in_containers_requires_invites() {
    let registration =
        |config: Config| Genesis::load(&config.node.data_dir).unwrap().unwrap().registration;
    for platform in ["compose", "kubernetes"] {
        let dir = tempfile::tempdir().unwrap();
        init_with(dir.path(), &format!("--for {platform}")).unwrap();
        let (file, volume) = mount(dir.path(), 1);
        let member = prepare_member(&file, &volume, UNEXPIRED).unwrap();
        assert_eq!(registration(member), chat::Registration::Invite, "{platform}");
    }
    let volume = tempfile::tempdir().unwrap();
    let single = single::prepare(&single_args(volume.path(), PublicArgs::default())).unwrap();
    assert_eq!(registration(single), chat::Registration::Invite);
}

#[test]
fn git_ignores_everything_beside_the_manifests() {
    let dir = tempfile::tempdir().unwrap();
    init_with(dir.path(), "--for kubernetes").unwrap();
    let patterns = fs::read_to_string(dir.path().join(".gitignore")).unwrap();
    let names =
        fs::read_dir(dir.path()).unwrap().map(|it| it.unwrap().file_name().into_string().unwrap());
    let is_ignored =
        |name: &str| patterns.lines().any(|it| name.starts_with(it.trim_matches(['/', '*'])));
    let mut tracked = Vec::from_iter(names.filter(|it| !is_ignored(it)));
    tracked.sort();
    assert_eq!(tracked, [".gitignore", "chatctl.toml", "kubernetes.yaml", "kustomization.yaml"]);
}

#[test]
fn a_sole_voter_is_never_seeded() {
    let dir = tempfile::tempdir().unwrap();
    init_with(dir.path(), "--nodes a").unwrap();
    let (file, volume) = mount(dir.path(), 1);
    let error = prepare_member(&file, &volume, UNEXPIRED).unwrap_err().to_string();
    assert!(error.contains("the genesis of a single node"), "{error}");
    assert!(!volume.join("data/genesis").exists());
}

#[test]
fn a_single_node_is_created_once_follows_its_flags_and_renews_its_certificate() {
    let dir = tempfile::tempdir().unwrap();
    let volume = dir.path();
    fs::create_dir_all(volume.join("cluster.new/ca")).unwrap();
    let first = single::prepare(&single_args(volume, PublicArgs::default())).unwrap();
    let genesis = Genesis::load(&first.node.data_dir).unwrap();
    let text = fs::read_to_string(&first.file).unwrap();
    // As after `restore --public`.
    let text = text.replace("0.0.0.0:7411", "0.0.0.0:443");
    fs::write(&first.file, format!("{text}[backup]\nkeep = 3\n")).unwrap();

    let start = |flags: &str| {
        let public = InitArgs::for_test(volume, &format!("--nodes a {flags}")).unwrap().public;
        single::prepare(&single_args(volume, public))
    };
    let proxied = start("--public https://a.example.org --proxy 10.0.0.0/8").unwrap();
    assert_eq!((&proxied.tls.client, proxied.listen.trusted_proxies.len()), (&TlsClient::Off, 1));
    let acme =
        start("--public https://b.example.org --acme --acme-directory https://[::1]/").unwrap();
    assert_eq!((&acme.tls.client, acme.listen.trusted_proxies.len()), (&TlsClient::Acme, 0));
    assert_eq!((acme.listen.client.port(), acme.backup.keep), (7411, 3));
    assert_eq!(first.forwarded_client_urls(), []);
    let public = acme.cluster.public.as_ref().unwrap().to_string();
    assert_eq!(acme.forwarded_client_urls(), [(NodeId(1), public)]);
    assert_eq!(start("").unwrap(), acme, "without flags nothing changes");
    assert!(start("--public https://c").unwrap_err().to_string().contains("--acme or --proxy"));
    assert_eq!(Genesis::load(&acme.node.data_dir).unwrap(), genesis);
    let error = prepare_member(&acme.file, volume, None).unwrap_err().to_string();
    assert!(error.contains("belongs to a single node"), "{error}");

    crate::certs::tests::age(&acme, &single::layout(volume).ca_key(), 400);
    crate::certs::check_node_certificate(&acme, genesis.as_ref()).unwrap_err();
    single::update_certificates(volume, &acme).unwrap();
    let renewed = fs::read(&acme.tls.cert).unwrap();
    single::update_certificates(volume, &acme).unwrap();
    assert_eq!(fs::read(&acme.tls.cert).unwrap(), renewed, "it is renewed once");
    crate::certs::check_node_certificate(&acme, genesis.as_ref()).unwrap();

    let _held = lock(volume).unwrap();
    assert_matches!(lock(volume), Err(NodeError::InUse { .. }));
}

#[test]
fn flags_that_a_platform_cannot_use_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    let image = |bytes| format!("--for compose --image {}", "i".repeat(bytes));
    let limit = crate::cli::manifests::IMAGE_BYTES_MAX;
    for (flags, expected) in [
        ("", "--nodes"),
        ("--nodes a --image b", "--for"),
        ("--for compose --nodes a", "at least 2"),
        ("--for compose --nodes a,10.0.0.1", "service names"),
        ("--for compose --nodes a,b:7500", "service names"),
        ("--for compose --public https://c --acme", "--proxy"),
        ("--for compose --public https://c --proxy 0.0.0.0/0", "list only the proxies"),
        ("--for compose --public https://c --proxy ::1,::/0", "list only the proxies"),
        ("--for compose --image $HOME", "an image name"),
        (&image(limit + 1), "an image name"),
    ] {
        let error = init_with(dir.path(), flags).unwrap_err();
        assert!(error.contains(expected), "{flags}: {error}");
    }
    let args = InitArgs::for_test(dir.path(), "--for kubernetes").unwrap();
    let error = init::command(&InitArgs { name: "my.team".to_owned(), ..args }).unwrap_err();
    assert!(error.to_string().starts_with("--name my.team"), "{error}");
    init_with(dir.path(), &image(limit)).unwrap();
}
