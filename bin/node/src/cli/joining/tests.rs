//! Tests without a running node. `tests/cluster/joining.rs` has those with one.

use std::{
    assert_matches, fs,
    io::Read as _,
    net::{TcpListener, UdpSocket},
    path::Path,
    sync::Arc,
    time::{Duration, SystemTime},
};

use clap::Parser as _;
use election::NodeId;
use engine::{
    config::{ClusterNode, Config, HostPort},
    datadir::old_data,
    feature_level,
    joining::{
        message::{Contents, FILES_BYTES_MAX, NodeFiles, Request, Requirements},
        token::{self, Token, TokenError},
    },
};
use futures_util::future::join_all;

use super::{channel, host::Host, invite, join, local_node::Status, new_node, setup};
use crate::{
    NodeError,
    certs::{Authority, ca_key_path, unix_seconds},
    cli::{
        args::{Cli, Command},
        init::PlannedNode,
        node_files,
        restore::{ContentOptions, RestoreOptions},
    },
};

/// An address below the ephemeral ports, so that no other test's connection takes it.
fn free_address() -> HostPort {
    use std::sync::atomic::{AtomicU16, Ordering};
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let first = 8_000 + u16::try_from(std::process::id() % 30).unwrap() * 100;
    let is_free = |port: &u16| {
        UdpSocket::bind(("127.0.0.1", *port)).is_ok()
            && TcpListener::bind(("127.0.0.1", port + 1)).is_ok()
    };
    let port =
        (0..500).map(|_| first + NEXT.fetch_add(2, Ordering::Relaxed)).find(is_free).unwrap();
    HostPort { host: "127.0.0.1".to_owned(), port }
}

fn set_up(dir: &Path, flags: &str) -> Result<Config, NodeError> {
    let words = ["node", "setup", "--allow-data-loss", "--dir", dir.to_str().unwrap()]
        .into_iter()
        .chain(flags.split(' '));
    let cli = Cli::try_parse_from(words).map_err(|error| NodeError::Usage(error.to_string()))?;
    let Some(Command::Setup(args)) = cli.command else { panic!("not `setup`") };
    setup::prepare(&args)?;
    Ok(Config::load(&dir.join("node.toml"))?)
}

/// A founder, and a host that it invites.
struct Pair {
    founder: Config,
    token: Token,
    host: Host,
    dir: tempfile::TempDir,
}

impl Pair {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let founder = set_up(&dir.path().join("a"), &free_address().to_string()).unwrap();
        let authority = Authority::load(&founder.tls.ca, &ca_key_path(&founder)).unwrap();
        let token = Token::generate(free_address(), authority.fingerprint());
        Self { founder, token, host: Host { dir: Some(dir.path().join("b")) }, dir }
    }

    fn node(&self) -> ClusterNode {
        PlannedNode::beside(&self.founder, NodeId(2), self.token.address.clone()).listed()
    }

    fn files(&self) -> Result<NodeFiles, NodeError> {
        new_node::derive(&self.founder, &self.node(), vec![self.founder.own().clone()])
    }

    fn edit(&mut self, change: impl FnOnce(String) -> String) {
        let file = &self.founder.file;
        fs::write(file, change(fs::read_to_string(file).unwrap())).unwrap();
        self.founder = Config::load(file).unwrap();
    }

    /// Runs `join` while `caller` plays the other side.
    fn join(&self, timeout_s: u64, caller: impl Future<Output = ()>) -> Result<(), NodeError> {
        let joining = join::receive(&self.token, &self.host, Duration::from_secs(timeout_s));
        channel::block_on(async { tokio::join!(joining, caller).0 })
    }

    async fn call(&self, request: &Request) -> Result<Option<u128>, String> {
        let endpoint = channel::open(&self.token, None).unwrap();
        let connection = channel::dial(&endpoint, &self.token.address).await.unwrap();
        channel::call(&connection, request).await.unwrap().map_err(|failure| failure.message)
    }

    /// Plays a whole invitation, and returns the store id that `join` has announced.
    fn install(&self, files: NodeFiles) -> u128 {
        let mut store = None;
        let caller = async {
            store = self.call(&Request::Check(self.requirements())).await.unwrap();
            self.call(&Request::Install(files)).await.unwrap();
        };
        self.join(30, caller).unwrap();
        store.unwrap()
    }

    fn assert_refused(&self, request: &Request, exit_code: u8, cause: &str) {
        let error = self.join(30, async {
            assert!(self.call(request).await.unwrap_err().contains(cause), "{cause}");
        });
        let error = error.unwrap_err();
        assert!(error.to_string().contains(cause) && error.exit_code() == exit_code, "{error}");
        assert!(!self.host.etc().exists(), "nothing is left after: {error}");
    }

    fn requirements(&self) -> Requirements {
        Requirements {
            version: "9.0.0".to_owned(),
            level: feature_level::supported(),
            time_s: unix_seconds(SystemTime::now()),
            config: self.files().unwrap().config,
            running: Vec::new(),
        }
    }
}

/// The node id and the store id of a node's log.
fn identity(config: &Config) -> (u64, u128) {
    let io = Arc::new(wal::RealIo::new(&config.node.data_dir).unwrap());
    let identity = wal::Log::open(io, wal::Options::default()).unwrap().1.identity;
    (identity.node, identity.store)
}

#[test]
fn a_token_may_be_wrapped_or_follow_an_empty_line() {
    let token = Token::generate("chat2.example.org:7410".parse().unwrap(), [7; 32]);
    let text = token.encode();
    let (head, tail) = text.split_at(80);
    // Like a terminal, this input gives its parts one at a time.
    let read = |first: &str, second: &str, has_node| {
        join::read_token_lines(first.as_bytes().chain(second.as_bytes()), has_node)
    };
    for (first, second, has_node) in [
        (format!("{head}\n"), format!("  {tail}\nignored\n"), true),
        (format!("\r\n{head} \r\n\r\n{tail}"), String::new(), true),
        ("\n".to_owned(), text.clone(), false),
    ] {
        assert_eq!(read(&first, &second, has_node).unwrap().as_ref(), Some(&token));
    }
    // Enter alone starts the host's node, or gives up on a damaged token.
    assert_eq!(read("\n", &text, true).unwrap(), None);
    assert_eq!(read("\n", "\n", false).unwrap(), None);
    for rest in [tail, ""] {
        let error = read(&format!("{head}\n\n"), rest, false).unwrap_err().to_string();
        assert!(error.contains("mistyped or incomplete"), "{error}");
    }
}

#[test]
fn every_typing_mistake_in_a_token_is_detected() {
    let token = Token::generate("[2001:db8::1]:7410".parse().unwrap(), [7; 32]);
    let text = token.encode();
    assert_eq!(Token::parse(&format!("\u{feff} {text}\r\n")), Ok(token.clone()));
    for at in 0..text.len() {
        let mut changed = text.clone();
        let removed = changed.remove(at);
        Token::parse(&changed).unwrap_err();
        changed.insert(at, if removed == 'A' { 'B' } else { 'A' });
        Token::parse(&changed).unwrap_err();
        Token::parse(text.split_at(at).0).unwrap_err();
    }
    assert_eq!(Token::parse(&text.replacen('1', "2", 1)), Err(TokenError::Newer));
    assert_eq!(Token::parse(&format!("{text:0$}", token::BYTES_MAX)), Ok(token));
    assert_eq!(Token::parse(&format!("{text:0$}", token::BYTES_MAX + 1)), Err(TokenError::Other));
}

#[test]
fn setup_is_repeatable_and_never_overwrites_another_node() {
    let (dir, at) = (tempfile::tempdir().unwrap(), free_address().to_string());
    let dir = dir.path().join("team");
    let assert_refused = |flags: &str, cause: &str| {
        let error = set_up(&dir, flags).unwrap_err();
        assert!(error.to_string().contains(cause) && error.exit_code() == 2, "{flags}: {error}");
    };
    assert_refused("chat.test --public https://chat.test --proxy 10.0.0.1", "public name");
    assert_refused(&format!("{at} --public https://chat.test"), "needs a certificate");
    assert_refused(&format!("{at} --forget-sealed"), "--from");
    assert_refused(&format!("{at} --drop-invites=false"), "--from");
    assert_refused(&format!("{at} --from Cargo.toml"), "backup");
    assert!(!dir.exists());

    // A kill before the last file leaves keys and data, beside the staging directory.
    fs::remove_file(set_up(&dir, &at).unwrap().file).unwrap();
    let config = set_up(&dir, &at).unwrap();
    let genesis = engine::genesis::Genesis::load(&config.node.data_dir).unwrap().unwrap();
    crate::certs::check_node_certificate(&config, Some(&genesis)).unwrap();
    assert_eq!(genesis.registration, chat::Registration::Invite);
    assert_eq!(
        (config.backup.every.as_secs(), config.backup.keep, config.backup.incremental),
        (3_600, 48, true)
    );
    assert!(config.backup.dir.as_ref().unwrap().is_dir());

    let key = fs::read(dir.join("seal.key")).unwrap();
    assert_eq!(set_up(&dir, &at).unwrap(), config);
    assert_refused("127.0.0.1:9", "another address");
    assert_refused(&format!("{at} --name other"), "another cluster name");
    fs::write(dir.join("data/LOCK"), "").unwrap();
    fs::remove_file(&config.file).unwrap();
    assert_refused(&at, "may belong to an earlier node");
    assert_eq!(fs::read(dir.join("seal.key")).unwrap(), key);
}

#[test]
fn a_retired_host_keeps_its_files_and_takes_a_new_node() {
    let pair = Pair::new();
    let (dir, at) = (pair.host.etc(), pair.token.address.to_string());
    let retire = || super::retire::command(&super::retire::RetireArgs { host: pair.host.clone() });
    for round in 1..=2 {
        let old = set_up(dir, &at).unwrap();
        let files = ["seal.key", "ca.key", "ca.pem", "node.toml"];
        let files = files.map(|name| (name, fs::read(dir.join(name)).unwrap()));
        // The operator has put back a directory that `join` had set aside.
        fs::write(old_data::marker_path(&dir.join("data")), "").unwrap();
        let lock = fs::File::create(dir.join("data/LOCK")).unwrap();
        lock.lock().unwrap();
        assert!(matches!(retire(), Err(NodeError::InUse { .. })) && old.file.exists());
        lock.unlock().unwrap();

        let (text, kept) = (retire().unwrap(), dir.join(format!("config.old-{round}")));
        assert!(text.contains(kept.to_str().unwrap()) && !old.file.exists(), "{text}");
        assert!(files.iter().all(|(name, bytes)| fs::read(kept.join(name)).unwrap() == *bytes));
        let data = dir.join(format!("data.old-{round}"));
        assert!(data.join("genesis").exists() && !old_data::marker_path(&data).exists());
    }
    assert!(retire().unwrap().ends_with("has no node.\n"));
}

#[test]
fn an_interrupted_restore_does_not_give_up_the_seal_key_that_it_was_passed() {
    let pair = Pair::new();
    let key = pair.host.etc().join("seal.key");
    fs::create_dir(pair.host.etc()).unwrap();
    fs::write(&key, "the only copy").unwrap();
    let staging = pair.host.stage(Some(&key)).unwrap();
    staging.install(&pair.dir.path().join("missing"), None).unwrap_err();
    let error = set_up(pair.host.etc(), &pair.token.address.to_string()).unwrap_err();
    assert!(error.to_string().contains("seal.key may belong to an earlier node"), "{error}");
}

#[test]
fn an_unsuitable_host_is_named_on_both_sides_and_stays_unchanged() {
    let pair = Pair::new();
    let refused = |requirements, code, cause: &str| {
        pair.assert_refused(&Request::Check(requirements), code, cause);
    };
    let good = || pair.requirements();
    refused(Requirements { level: good().level + 1, ..good() }, 2, "install version 9.0.0");
    refused(
        Requirements { config: good().config + "[future]\n", ..good() },
        2,
        "install version 9.0.0",
    );
    refused(
        Requirements { time_s: good().time_s - join::CLOCK_SKEW_S_MAX.cast_signed() - 1, ..good() },
        2,
        "clock",
    );
    refused(Requirements { time_s: i64::MAX, ..good() }, 2, "clock");
    let peer = pair.founder.own().peer.to_string();
    let _blocked = UdpSocket::bind(&peer).unwrap();
    refused(
        Requirements { running: vec![1], ..good() },
        3,
        &format!("node 1 at {peer}, because its UDP port"),
    );
    let client = pair.node().client.at.to_string();
    let _taken = TcpListener::bind(&client).unwrap();
    refused(good(), 2, &format!("clients on {client}"));
}

#[test]
fn join_accepts_no_other_cluster_and_no_path() {
    let (pair, other) = (Pair::new(), Pair::new());
    let refused = |files, cause| pair.assert_refused(&Request::Install(files), 2, cause);
    let good = || pair.files().unwrap();
    let mut shared = other.files().unwrap().shared;
    refused(NodeFiles { shared: shared.clone(), ..good() }, "another cluster");
    shared.insert("ca.pem".to_owned(), good().shared["ca.pem"].clone());
    refused(NodeFiles { shared, ..good() }, "not the key of the CA");
    refused(
        NodeFiles { config: good().config.replace("node.key", "../node.key"), ..good() },
        "same version",
    );
    refused(
        NodeFiles { genesis: other.files().unwrap().genesis, ..good() },
        "it belongs to cluster",
    );
    let mut files = good();
    files.shared.insert("../x".to_owned(), Contents(Vec::new()));
    refused(files, "same version");
}

#[test]
fn a_token_that_is_used_or_foreign_connects_nobody() {
    let pair = Pair::new();
    let uncalled = pair.join(0, async {}).unwrap_err();
    let expected =
        format!("its `invite` has ended, or UDP port {} is blocked", pair.token.address.port);
    assert!(uncalled.to_string().contains(&expected) && uncalled.exit_code() == 3, "{uncalled}");
    assert!(uncalled.to_string().contains(". Repair the network of this node: "), "{uncalled}");

    let foreign = Token::generate(pair.token.address.clone(), pair.token.authority);
    let dial = async || {
        channel::dial(&channel::open(&foreign, None).unwrap(), &foreign.address).await.unwrap_err()
    };
    let error = pair
        .join(5, async { assert_matches!(dial().await, channel::DialError::Refused) })
        .unwrap_err();
    assert!(error.to_string().contains("earlier invitation or another cluster"), "{error}");
    assert!(!pair.host.etc().exists());

    // Neither strangers nor a caller who hangs up end the wait.
    let caller = async {
        join_all((0..=join::HANDSHAKES_MAX).map(|_| dial())).await;
        let ahead_s = pair.requirements().time_s + join::CLOCK_SKEW_S_MAX.cast_signed();
        pair.call(&Request::Check(Requirements { time_s: ahead_s, ..pair.requirements() }))
            .await
            .unwrap();
        pair.call(&Request::Install(pair.files().unwrap())).await.unwrap();
    };
    pair.join(30, caller).unwrap();
}

#[test]
fn a_new_host_gets_the_settings_and_their_files_but_its_own_key_and_no_fence() {
    let mut pair = Pair::new();
    let (secret, roots) = (pair.dir.path().join("elsewhere"), pair.dir.path().join("a/roots"));
    fs::write(&secret, "user:secret").unwrap();
    fs::write(&roots, "").unwrap();
    pair.edit(|text| {
        text.replace("[cluster]\n", "[cluster]\nfence = 'off.sh'\nfence_timeout_ms = 900\n")
            + &format!(
                "[sso]\nissuer = 'https://id.test'\nclient_id = 'c'\nclient_secret_file = {secret:?}\n\
                 [email]\nhost = 'relay.test'\nfrom = 'a@b.test'\ncredentials_file = {secret:?}\n\
                 [outbound]\nca_file = 'roots'\n"
            )
    });
    let room = FILES_BYTES_MAX
        - pair.files().unwrap().shared.values().map(|file| file.0.len()).sum::<usize>();
    fs::write(&roots, vec![b'#'; room + 1]).unwrap();
    assert!(pair.files().unwrap_err().to_string().contains("exceed 4 MB"));
    fs::write(&roots, vec![b'#'; room]).unwrap();
    pair.install(pair.files().unwrap());

    let joined = Config::load(&pair.host.etc().join("node.toml")).unwrap();
    assert_eq!(node_files::shared(&joined).len(), 7);
    for (old, new) in node_files::shared(&pair.founder).iter().zip(node_files::shared(&joined)) {
        assert_eq!(new.path.parent(), Some(pair.host.etc()));
        assert!(fs::read(&old.path).unwrap() == fs::read(&new.path).unwrap(), "{}", new.name);
    }
    assert_ne!(fs::read(&joined.tls.key).unwrap(), fs::read(&pair.founder.tls.key).unwrap());
    assert_eq!(
        (joined.cluster.fence, joined.backup.dir),
        (None, Some(pair.host.etc().join("backups")))
    );
}

#[test]
fn a_new_host_gets_the_directory_and_its_files() {
    let mut pair = Pair::new();
    fs::write(pair.dir.path().join("a/password"), "secret").unwrap();
    fs::write(pair.dir.path().join("a/roots"), "roots").unwrap();
    pair.edit(|text| {
        text + "[ldap]\nurls = ['ldaps://dc.test']\nbind_dn = 'cn=a'\nbase_dn = 'dc=b'\nfilter = '(c=d)'\n\
                bind_password_file = 'password'\nca = 'roots'\n"
    });
    pair.install(pair.files().unwrap());
    let joined = Config::load(&pair.host.etc().join("node.toml")).unwrap().ldap.unwrap();
    assert_eq!(joined.directory, pair.founder.ldap.as_ref().unwrap().directory);
    for (file, content) in [(joined.bind_password_file, "secret"), (joined.ca.unwrap(), "roots")] {
        assert_eq!(file.parent(), Some(pair.host.etc()));
        assert_eq!(fs::read_to_string(file).unwrap(), content);
    }
}

#[test]
fn a_readmitted_host_keeps_its_own_settings_and_gets_a_new_id() {
    let pair = Pair::new();
    pair.install(pair.files().unwrap());
    let (file, disk) = (pair.host.etc().join("node.toml"), pair.dir.path().join("disk"));
    fs::create_dir_all(disk.join("log")).unwrap();
    fs::write(disk.join("log/genesis"), "old").unwrap();
    let text = Config::read(&file).unwrap().with_data_dir(&disk.join("log")).unwrap();
    fs::write(&file, text.replace("[cluster]\n", "[cluster]\nfence = 'off.sh'\n")).unwrap();
    fs::remove_file(pair.host.etc().join("ca.key")).unwrap();

    // If its id is still a member's that is down, it may only have moved.
    let node = ClusterNode { id: NodeId(3), ..pair.node() };
    let files = |members| new_node::derive(&pair.founder, &node, members).unwrap();
    let moved = PlannedNode::beside(&pair.founder, NodeId(2), free_address()).listed();
    let config = files(vec![pair.founder.own().clone(), moved]).config;
    let check = Request::Check(Requirements { config, ..pair.requirements() });
    let refused = pair.join(30, async { drop(pair.call(&check).await) }).unwrap_err();
    assert!(refused.to_string().contains("still has as a member"), "{refused}");

    let store = pair.install(files(vec![pair.founder.own().clone()]));
    let config = Config::load(&file).unwrap();
    crate::certs::check_node_certificate(&config, None).unwrap();
    assert_eq!((config.node.id, config.cluster.fence.is_some()), (NodeId(3), true));
    assert!(ca_key_path(&config).exists());
    assert_eq!(identity(&config), (3, store));
    assert!(old_data::marker_path(&disk.join("log.old-1")).exists());
    assert_eq!(fs::read(disk.join("log.old-1/genesis")).unwrap(), b"old");
}

#[test]
fn the_next_id_is_above_all_known_ones_until_none_is_left() {
    for (joiner, highest, next) in [(2, 1, 3), (2, 5, 6), (65_535, 5, 65_534)] {
        let status = serde_json::json!({"level": 18, "nodes": [], "joiners": [joiner], "highest_node_id": highest});
        assert_eq!(serde_json::from_value::<Status>(status).unwrap().next_id(), NodeId(next));
    }
}

#[test]
fn the_founder_lists_the_second_node_in_either_syntax() {
    let (plain, mut inline) = (Pair::new(), Pair::new());
    let own = node_files::listed(inline.founder.own());
    let section =
        format!("[[cluster.nodes]]\nid = 1\npeer = {}\nclient = {}", own["peer"], own["client"]);
    inline.edit(|text| text.replace(&section, &format!("nodes = [{}]", toml::Value::from(own))));
    for (pair, keeps_comments) in [(plain, true), (inline, false)] {
        invite::list_second_node(&pair.founder, &pair.node()).unwrap();
        assert_eq!(
            Config::load(&pair.founder.file).unwrap().cluster.nodes,
            [pair.founder.own().clone(), pair.node()]
        );
        assert_eq!(fs::read(&pair.founder.file).unwrap().starts_with(b"# Node 1"), keeps_comments);
    }
}

#[test]
fn a_node_at_the_public_name_must_move_before_it_invites() {
    let mut pair = Pair::new();
    pair.edit(|text| {
        text.replacen("peer = \"127.0.0.1", "peer = \"localhost", 1)
            .replace("[cluster]\n", "[cluster]\npublic = 'https://localhost'\n")
    });
    let (dir, at) = (pair.dir.path().join("a"), pair.token.address.to_string());
    let cli = Cli::parse_from(["node", "invite", &at, "--dir", dir.to_str().unwrap()]);
    let Some(Command::Invite(args)) = cli.command else { panic!("not `invite`") };
    assert!(invite::command(&args).unwrap_err().to_string().contains("/help/operations/moving"));
}

#[test]
fn a_command_that_finds_the_disk_full_says_to_free_space() {
    let full = std::io::Error::from(std::io::ErrorKind::StorageFull);
    let error = NodeError::io("write", Path::new("config.old-1/ca.pem"))(full);
    let text = error.advice().after(error.to_string());
    assert!(text.contains("Free up disk space on this host"), "{text}");
}

#[test]
fn join_creates_the_store_that_it_has_announced_and_a_repetition_another() {
    let pair = Pair::new();
    let file = pair.host.etc().join("node.toml");
    let first = pair.install(pair.files().unwrap());
    // A kill before the last file.
    fs::remove_file(&file).unwrap();
    let second = pair.install(pair.files().unwrap());
    assert_ne!(first, second);
    assert_eq!(identity(&Config::load(&file).unwrap()), (2, second));
}

#[test]
fn join_understands_an_invite_of_the_previous_release() {
    let pair = Pair::new();
    let caller = async {
        let check = Request::Check(Requirements { level: 18, ..pair.requirements() });
        assert_eq!(pair.call(&check).await, Ok(None));
        let files = NodeFiles { genesis: None, ..pair.files().unwrap() };
        assert_eq!(pair.call(&Request::Install(files)).await, Ok(None));
    };
    pair.join(30, caller).unwrap();
    assert_eq!(fs::read_dir(pair.host.etc().join("data")).unwrap().count(), 0);
}

#[test]
fn a_repeated_restore_is_recognized_only_if_it_asks_for_nothing_else() {
    let origins = |drop_invites| {
        let content = ContentOptions { drop_invites, ..ContentOptions::default() };
        setup::origins("it", &RestoreOptions { content, ..RestoreOptions::default() })
    };
    for (written, accepted) in [
        (origins(None)[0].as_str(), [true, true, false]),
        (origins(Some(false))[0].as_str(), [false, false, true]),
        // Those of release 0.8.0.
        ("# Restored from it\n", [true, false, true]),
        ("# Restored from it --drop-invites\n", [true, true, false]),
    ] {
        let accepts = |flag| origins(flag).iter().any(|it| it == written);
        assert_eq!([None, Some(true), Some(false)].map(accepts), accepted, "{written}");
    }
}
