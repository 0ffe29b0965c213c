//! Tests for the confirmation prompt and the accuracy of the report.

use election::{EntryId, Index, Mode, NodeId, StoreId, Term, VoterId};
use replication::{ClusterConfig, Member, Settings, Watermark, Watermarks};
use wal::IndexSet;

use super::{survey::Findings, *};

fn args(force: bool, yes: bool) -> RecoverArgs {
    RecoverArgs {
        config: PathBuf::from("node.toml"),
        dir: None,
        accept_lossy_load: false,
        skip_entry: Vec::new(),
        content: restore::ContentOptions::default(),
        force,
        yes,
    }
}

#[test]
fn nothing_is_created_without_force_and_the_name_or_yes() {
    let prompt = |force, yes, input: Option<&str>| {
        let input = input.map(str::as_bytes);
        confirm(&args(force, yes), "team", input).map_err(|error| {
            assert_eq!(error.exit_code(), 2);
            error.to_string()
        })
    };
    assert_eq!(prompt(true, true, None), Ok(()));
    assert_eq!(prompt(true, false, Some("team\n")), Ok(()));
    assert_eq!(prompt(true, false, Some(" team\r\n")), Ok(()));
    for (force, yes, input, output) in [
        (false, false, Some("team\n"), "to create the new cluster, add --force"),
        (false, true, Some("team\n"), "to create the new cluster, add --force"),
        (
            true,
            false,
            None,
            "there is no terminal for the confirmation prompt: add --yes to skip it",
        ),
        (true, false, Some("yes\n"), "the name did not match"),
        (true, false, Some(""), "the name did not match"),
    ] {
        assert_eq!(prompt(force, yes, input), Err(format!("{output}; nothing was changed")));
    }
}

/// Node 3 of these voters, with a log of 20 entries.
fn findings(mode: Mode, voters: &[u64], known: &[u64]) -> Findings {
    let members = |nodes: &[u64]| {
        let member = |node: &u64| Member {
            node: NodeId(*node),
            store: None,
            peer: format!("chat{node}:7410"),
            client: format!("https://chat{node}:7411"),
        };
        nodes.iter().map(member).collect()
    };
    Findings {
        skipped: Vec::new(),
        last: EntryId { term: Term(4), index: Index(20) },
        members: ClusterConfig {
            mode,
            known: members(known),
            target_size: 3,
            ..ClusterConfig::genesis(members(voters), Settings::default())
        },
        watermarks: Watermarks::default(),
        time_us: 1_767_225_600_000_000,
        accounts: 2,
        lost: Vec::new(),
        damaged_tail: None,
        bodies: 1,
        lost_bodies: IndexSet::default(),
        newest_body_us: Some(1_767_225_500_000_000),
    }
}

fn report(findings: &Findings) -> String {
    let dir = tempfile::tempdir().unwrap();
    text::summary(findings, &config(dir.path(), ""), Path::new("new"))
}

/// The configuration that `node init` creates for node 3 of three, plus these lines.
fn config(dir: &Path, lines: &str) -> Config {
    let dir = dir.join("team");
    let flags = "--nodes a.example.org,b.example.org,c.example.org:7500";
    let args = crate::cli::args::InitArgs::for_test(&dir, flags).unwrap();
    init::command(&args).unwrap();
    let file = dir.join("node-3/node.toml");
    let text = fs::read_to_string(&file).unwrap();
    fs::write(&file, format!("{text}{lines}")).unwrap();
    Config::load(&file).unwrap()
}

#[test]
fn a_possible_sole_voter_is_named() {
    let continued = |node: u64| {
        format!(
            "node {node} may have continued alone after this log ends: start node {node} instead"
        )
    };
    for (mode, voters, known, expected) in [
        (Mode::Armed { survivor: NodeId(2) }, &[2, 3][..], &[1][..], continued(2)),
        (Mode::Fenced, &[1, 3], &[2], continued(1)),
        (Mode::Solo, &[2], &[1, 3], continued(2)),
        (Mode::Pair, &[1, 3], &[2], "start both nodes 1 and 3".to_owned()),
        (Mode::Majority, &[1, 2, 3], &[], "start any 2 of nodes 1, 2 and 3".to_owned()),
    ] {
        let output = report(&findings(mode, voters, known));
        assert!(output.contains(&expected), "{mode:?}: {output}");
        assert!(
            output.contains("anything that the other nodes acknowledged after entry 20"),
            "{output}"
        );
        assert!(output.contains("last message  2025-12-31 23:58:20 UTC"), "{output}");
    }
}

#[test]
fn a_sole_voter_has_lost_nothing_and_should_start_normally() {
    for (mode, voters, known) in
        [(Mode::Solo, &[3][..], &[1, 2][..]), (Mode::Armed { survivor: NodeId(3) }, &[1, 3], &[2])]
    {
        let output = report(&findings(mode, voters, known));
        assert!(output.contains("nothing: this node has every acknowledged write"), "{output}");
        assert!(
            output.contains("node 3 can serve without the others: start it normally"),
            "{output}"
        );
    }
}

#[test]
fn longer_peer_logs_and_unreadable_entries_are_reported() {
    let mut findings = findings(Mode::Majority, &[1, 2, 3], &[]);
    for (node, index) in [(1, 22), (2, 31), (3, 90)] {
        let held = EntryId { term: Term(4), index: Index(index) };
        let disk = VoterId { node: NodeId(node), store: StoreId(7) };
        assert!(findings.watermarks.merge(disk, Watermark { run: 1, term: Term(4), held }));
    }
    let output = report(&findings);
    assert!(output.contains("node 2 had 11 more entries, up to 31"), "{output}");
    assert!(output.contains("node 1 had 2 more entries, up to 22"), "{output}");
    assert!(output.contains("recover from the disk of node 2, if it exists"), "{output}");
    assert!(!output.contains("cannot read") && !output.contains("backup"), "{output}");

    findings.lost = vec![(3, 3), (8, 10)];
    findings.damaged_tail = Some(19);
    (1..=12).for_each(|index| findings.lost_bodies.insert(index));
    let output = report(&findings);
    for expected in [
        "this disk cannot read the changes in entries 3, 8 to 10",
        "an unknown number of entries from 19 on may be missing",
        "this disk cannot read 12 messages (entries 1, 2, 3, 4, 5, 6, 7, 8 …)",
        "keep your backups",
    ] {
        assert!(output.contains(expected), "{expected}: {output}");
    }
}

#[test]
fn the_new_node_keeps_addresses_and_settings_and_is_alone() {
    let dir = tempfile::tempdir().unwrap();
    let old =
        config(dir.path(), "[storage]\ncheckpoint_bytes = 65536\n\n[timing]\ndrain_ms = 700\n");
    let token = old.file.with_file_name("metrics.token");
    fs::write(&token, "0123456789abcdef").unwrap();
    let moved = dir.path().join("elsewhere/node.toml");
    let new = Config::parse(&moved, &node_toml(&old).unwrap()).unwrap();
    assert_eq!(new.cluster.nodes, [old.own().clone()]);
    assert_eq!((new.node.id, &new.cluster.name), (old.node.id, &old.cluster.name));
    assert_eq!((&new.listen, new.storage, new.timing), (&old.listen, old.storage, old.timing));
    assert_eq!(new.node.data_dir, moved.with_file_name("data"));
    assert_eq!(new.tls.key, moved.with_file_name("node.key"));
    assert_eq!(new.metrics.token_file, moved.with_file_name("metrics.token"));

    let text = fs::read_to_string(&old.file).unwrap();
    let files = "client = { cert = \"web.pem\", key = \"/etc/web.key\" }";
    fs::write(&old.file, text.replace("client = \"cluster\"", files)).unwrap();
    let old = Config::parse(&old.file, &fs::read_to_string(&old.file).unwrap()).unwrap();
    let new = Config::parse(&moved, &node_toml(&old).unwrap()).unwrap();
    let cert = old.file.with_file_name("web.pem");
    assert_eq!(new.tls.client, TlsClient::Files { cert, key: PathBuf::from("/etc/web.key") });

    let paths = "[acme]\nca_file = 'a'\n[outbound]\nca_file = 'o'\n[backup]\ndir = 'b'\n";
    let sso = "[sso]\nissuer = 'https://id.test'\nclient_id = 'c'\nclient_secret_file = 's'\n";
    fs::write(&old.file, format!("{text}{paths}{sso}")).unwrap();
    let old = Config::read(&old.file).unwrap();
    let new = Config::parse(&moved, &node_toml(&old).unwrap()).unwrap();
    assert_eq!((new.acme, new.outbound, new.backup), (old.acme, old.outbound, old.backup));
    assert_eq!(new.sso, old.sso);
}

#[test]
fn a_node_that_never_ran_has_nothing_to_recover() {
    let dir = tempfile::tempdir().unwrap();
    let config = config(dir.path(), "");
    let prompted = RecoverArgs { config: config.file.clone(), ..args(true, true) };
    let error = command(&prompted).unwrap_err();
    assert_eq!(error.exit_code(), 2);
    assert!(error.to_string().contains("there is no log in"), "{error}");
    assert!(!default_output_dir(&config.node.data_dir).exists());
}
