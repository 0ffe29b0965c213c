//! Tests that errors name the file, line, key and allowed values, and that the example file is accurate.

use std::fs;

use super::*;

/// The shortest file that a node can run.
pub(super) const MINIMAL: &str = r#"[node]
id = 1
data_dir = "data"
[cluster]
name = "team"
[[cluster.nodes]]
id = 1
peer = "chat1.example.org:7410"
client = "https://chat1.example.org:7411"
[tls]
ca = "ca.pem"
cert = "node.pem"
key = "node.key"
"#;
pub(super) const EXAMPLE: &str = include_str!("../../../node.example.toml");

#[test]
fn the_trusted_downtime_is_a_duration_of_up_to_ten_years() {
    let config = |value| format!("{MINIMAL}[timing]\ntrusted_downtime = \"{value}\"\n");
    for (value, hours) in [("0", 0), ("4d", 96), ("36h", 36), ("3650d", 87_600)] {
        assert_eq!(parse(&config(value)).unwrap().timing.trusted_downtime.as_secs(), hours * 3_600);
    }
    for value in ["3651d", "-4d", "4", ""] {
        assert!(message(&config(value)).contains("timing.trusted_downtime"), "{value}");
    }
}

#[test]
fn the_example_shows_the_defaults() {
    let example = parse(EXAMPLE).unwrap();
    let minimal = parse(MINIMAL).unwrap();
    assert_eq!(example.cluster.nodes.len(), 3);
    let cluster = Cluster { name: minimal.cluster.name.clone(), ..example.cluster.clone() };
    assert_eq!(example, Config { cluster, ..minimal });
}

#[test]
fn the_example_documents_unit_default_and_range_of_every_number() {
    for setting in numeric_settings() {
        let (section, key) = setting.key.split_once('.').unwrap();
        let (_, body) = EXAMPLE.split_once(&format!("\n[{section}]\n")).unwrap();
        let body = body.split("\n[").next().unwrap();
        let NumericSetting { unit, default, min, max, .. } = setting;
        let expected = format!("# {unit}, default {default}, {min} to {max}\n{key} = {default}\n");
        assert!(format!("{body}\n").contains(&expected), "[{section}] should say:\n{expected}");
    }
}

/// The error for an unknown key lists all valid keys, which the example must contain.
#[test]
fn the_example_has_every_key() {
    let probe = |section: &str| {
        let text = format!("{}\n[{section}]\nnonsense = 1\n", without_section(section));
        parse(&text).unwrap_err().to_string()
    };
    for section in ["node", "listen", "tls", "timing", "storage", "limits", "metrics", "log"] {
        let message = probe(section);
        let (_, allowed) = message.split_once("; allowed: ").unwrap();
        let (_, body) = EXAMPLE.split_once(&format!("[{section}]\n")).unwrap();
        let body = body.split("\n[").next().unwrap();
        for key in allowed.split([',', ' ', '`']).filter(|key| !key.is_empty() && *key != "or") {
            assert!(body.contains(&format!("\n{key} = ")), "[{section}] lacks {key}: {message}");
        }
    }
}

#[test]
fn bom_crlf_and_extra_spaces_are_accepted() {
    let clean = parse(MINIMAL).unwrap();
    let windows = MINIMAL.replace('\n', "\r\n");
    let spaced = MINIMAL.replace(" = ", "\t=  ").replace('\n', "  \n");
    for saved in [format!("\u{feff}{MINIMAL}"), format!("\u{feff}{windows}"), spaced] {
        assert_eq!(parse(&saved).unwrap(), clean, "{saved:?}");
    }
}

#[test]
fn lookalike_characters_are_reported() {
    let quotes = MINIMAL.replace("\"team\"", "\u{201c}team\u{201d}");
    let expected = "character 8 is \u{201c}: write a plain \" there";
    assert_eq!(message(&quotes), format!("node.toml:5: cluster.name: {expected}"));
    let space = MINIMAL.replacen("id =", "id\u{a0}=", 1);
    assert!(message(&space).starts_with("node.toml:2: "), "{}", message(&space));
    assert!(message(&space).contains("(U+00A0): write a plain space"), "{}", message(&space));
    let number = MINIMAL.replacen("id = 1", "id = \"1\"", 1);
    assert!(message(&number).contains("a whole number, without quotes"), "{}", message(&number));
}

#[test]
fn paths_are_relative_to_the_file() {
    let config = Config::parse(Path::new("/etc/holdfast/node.toml"), MINIMAL).unwrap();
    assert_eq!(config.node.data_dir, Path::new("/etc/holdfast/data"));
    assert_eq!(config.tls.key, Path::new("/etc/holdfast/node.key"));
    assert_eq!(config.own().client.to_string(), "https://chat1.example.org:7411");
}

#[test]
fn unknown_keys_are_named_with_their_line() {
    let text = format!("{MINIMAL}[timing]\nheartbeet_ms = 50\n");
    assert_eq!(
        message(&text),
        "node.toml:15: timing.heartbeet_ms: unknown key `heartbeet_ms`; allowed: `heartbeat_ms`, \
         `election_ms`, `request_ms`, `drain_ms`, `handshake_ms`, `head_ms`, `body_ms`, \
         `hello_ms`, `trusted_downtime`"
    );
    let text = format!("{MINIMAL}[timings]\n");
    assert!(message(&text).starts_with("node.toml:14: timings: unknown key `timings`; allowed: "));
}

#[test]
fn broken_syntax_wrong_types_and_missing_keys_are_named_with_their_line() {
    assert!(message(&format!("{MINIMAL}nonsense\n")).starts_with("node.toml:14: tls: "));
    assert_eq!(
        message(&MINIMAL.replace("id = 1\ndata", "id = \"one\"\ndata")),
        "node.toml:2: node.id: invalid type: string \"one\"; allowed: a whole number, without quotes"
    );
    assert_eq!(
        message(&MINIMAL.replace("data_dir = \"data\"\n", "")),
        "node.toml:1: node: missing key `data_dir`"
    );
    assert_eq!(
        message(&format!("{MINIMAL}client = 7\n")),
        "node.toml:14: tls.client: invalid value; allowed: \"cluster\", \"acme\", \"off\" or { cert = FILE, key = FILE }"
    );
}

#[test]
fn every_number_is_range_checked() {
    for setting in numeric_settings() {
        let (section, key) = setting.key.split_once('.').unwrap();
        let text = |value: u64| format!("{MINIMAL}[{section}]\n{key} = {value}\n");
        let mut invalid = vec![setting.max + 1];
        invalid.extend(setting.min.checked_sub(1));
        for value in invalid {
            let message = message(&text(value));
            let prefix = format!("node.toml:15: {}: {value} is out of bounds; ", setting.key);
            let allowed = format!("allowed: {} to {}", setting.min, setting.max);
            assert!(message.starts_with(&(prefix + &allowed)), "{message}");
        }
        for value in [setting.min, setting.max] {
            // Only constraints between settings may fail here.
            if let Err(error) = parse(&text(value)) {
                assert!(!error.to_string().contains("out of bounds"), "{error}");
            }
        }
    }
}

#[test]
fn the_election_timeout_covers_two_heartbeats() {
    let text = |timing: &str| format!("{MINIMAL}[timing]\n{timing}\n");
    let invalid = message(&text("heartbeat_ms = 50\nelection_ms = 99"));
    assert!(invalid.starts_with("node.toml:16: timing.election_ms: "), "{invalid}");
    let invalid = message(&text("heartbeat_ms = 76"));
    assert!(invalid.starts_with("node.toml:15: timing.heartbeat_ms: "), "{invalid}");
    assert_eq!(parse(&text("heartbeat_ms = 75")).unwrap().timing.election_ms, 150);
}

#[test]
fn invalid_values_are_rejected() {
    let cases = [
        (
            "id = 1\ndata",
            "id = 0\ndata",
            "node.toml:2: node.id: 0 is out of bounds; allowed: 1 to ",
        ),
        ("id = 1\ndata", "id = 2\ndata", "node.toml:2: node.id: node 2 is not among "),
        (
            "\"team\"",
            "\"Team\"",
            "node.toml:5: cluster.name: \"Team\" is not a valid cluster name; ",
        ),
        (
            ":7410\"",
            ":0\"",
            "node.toml:8: cluster.nodes.peer: \"chat1.example.org:0\" is not a valid addr",
        ),
        (
            "org:7410",
            "org",
            "node.toml:8: cluster.nodes.peer: \"chat1.example.org\" is not a valid address",
        ),
        ("https", "http", "node.toml:9: cluster.nodes.client: http://chat1.example.org:7411 does"),
        ("https", "ftp", "node.toml:9: cluster.nodes.client: \"ftp://chat1.example.org:7411\" is "),
        ("7411", "7411/x", "node.toml:9: cluster.nodes.client: \"https://chat1.example.org:7411/x"),
        ("\"node.key\"", "\"\"", "node.toml:13: tls.key: is empty; allowed: a path"),
    ];
    for (from, to, expected) in cases {
        let message = message(&MINIMAL.replacen(from, to, 1));
        assert!(message.starts_with(expected), "{message}\nshould start with\n{expected}");
    }
    let cases = [
        (
            "[listen]\npeer = \"chat1:7410\"",
            "node.toml:15: listen.peer: \"chat1:7410\" is not a valid listen addr",
        ),
        (
            "[listen]\nclient = \"0.0.0.0:0\"",
            "node.toml:15: listen.client: \"0.0.0.0:0\" is not a valid listen add",
        ),
        ("[log]\nlevel = \"loud\"", "node.toml:15: log.level: \"loud\" is unknown; allowed: \"err"),
        (
            "[log]\nformat = \"xml\"",
            "node.toml:15: log.format: \"xml\" is unknown; allowed: \"text",
        ),
        ("[storage]\nsegment_bytes = 1048577", "node.toml:15: storage.segment_bytes: 1048577 is n"),
        (
            "client = \"none\"",
            "node.toml:14: tls.client: \"none\" is unknown; allowed: \"cluster\"",
        ),
        (
            "client = { cert = \"a\" }",
            "node.toml:14: tls.client: invalid value; allowed: \"cluster\"",
        ),
    ];
    for (more, expected) in cases {
        let message = message(&format!("{MINIMAL}{more}\n"));
        assert!(message.starts_with(expected), "{message}\nshould start with\n{expected}");
    }
}

#[test]
fn nodes_are_listed_once() {
    let again = "[[cluster.nodes]]\nid = 1\npeer = \"b:1\"\nclient = \"https://b\"\n[tls]";
    let invalid = message(&MINIMAL.replace("[tls]", again));
    assert!(
        invalid.starts_with("node.toml:11: cluster.nodes.id: node 1 is listed twice"),
        "{invalid}"
    );
    let same = again.replace("id = 1", "id = 2").replace("b:1", "chat1.example.org:7410");
    let invalid = message(&MINIMAL.replace("[tls]", &same));
    assert!(
        invalid.starts_with("node.toml:12: cluster.nodes.peer: chat1.example.org"),
        "{invalid}"
    );
}

#[test]
fn the_list_of_nodes_is_bounded() {
    let nodes = |count: usize| {
        let entry = |id: usize| {
            format!(
                "[[cluster.nodes]]\nid = {id}\npeer = \"h{id}:1\"\nclient = \"https://h{id}\"\n"
            )
        };
        let (head, tail) = MINIMAL.split_once("[tls]").unwrap();
        let more: String = (2..=count).map(entry).collect();
        parse(&format!("{head}{more}[tls]{tail}"))
    };
    assert_eq!(nodes(CLUSTER_NODES_MAX).unwrap().cluster.nodes.len(), CLUSTER_NODES_MAX);
    let invalid = nodes(CLUSTER_NODES_MAX + 1).unwrap_err().to_string();
    assert!(invalid.ends_with("17 nodes are listed; allowed: 1 to 16"), "{invalid}");
}

#[test]
fn the_longest_host_fits_in_a_configuration_entry() {
    let label = "a".repeat(59);
    let longest = format!("{label}.{label}.{label}.{}", "a".repeat(59));
    assert_eq!(longest.len(), 239);
    let at = HostPort::parse_or_port(&longest, 65_535).unwrap();
    assert!(ClientUrl { https: true, at }.to_string().len() <= replication::ADDRESS_BYTES_MAX);
    assert_eq!(HostPort::parse_or_port(&format!("{longest}a"), 65_535), None);
    assert_eq!(HostPort::parse_or_port(&"a".repeat(64), 65_535), None);
}

#[test]
fn plain_http_is_for_loopback_only() {
    let off = MINIMAL.replace("https://chat1.example.org", "http://127.0.0.1");
    let off = format!("{off}client = \"off\"\n");
    let invalid = message(&off);
    assert!(
        invalid.starts_with("node.toml:14: tls.client: clients of 0.0.0.0:7411 would"),
        "{invalid}"
    );
    let config = parse(&format!("{off}[listen]\nclient = \"127.0.0.1:7411\"\n")).unwrap();
    assert_eq!(config.tls.client, TlsClient::Off);
    let invalid = message(&MINIMAL.replace("https://chat1.example.org", "http://127.0.0.1"));
    assert!(invalid.contains("http://127.0.0.1:7411 does not match tls.client"), "{invalid}");
}

#[test]
fn plain_http_may_be_fronted_by_a_tls_proxy() {
    let off = format!("{MINIMAL}client = \"off\"\n[listen]\nclient = \"127.0.0.1:7411\"\n");
    let config = parse(&off).unwrap();
    assert_eq!(config.tls.client, TlsClient::Off);
    assert!(config.own().client.https);
}

#[test]
fn missing_files_are_named_with_their_line() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("node.toml");
    let invalid = || Config::load(&file).unwrap_err().to_string();
    assert!(invalid().contains("node.toml: cannot read it: "), "{}", invalid());
    fs::write(&file, MINIMAL).unwrap();
    for (line, key, missing) in
        [(11, "tls.ca", "ca.pem"), (12, "tls.cert", "node.pem"), (13, "tls.key", "node.key")]
    {
        let prefix = format!("{}:{line}: {key}: there is no file ", file.display());
        assert!(invalid().starts_with(&prefix), "{}", invalid());
        fs::write(dir.path().join(missing), "").unwrap();
    }
    assert!(
        invalid().contains("node.toml:3: node.data_dir: there is no directory "),
        "{}",
        invalid()
    );
    fs::create_dir(dir.path().join("data")).unwrap();
    assert_eq!(Config::load(&file).unwrap().file, file);
}

#[test]
fn a_file_too_long_is_not_read() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("node.toml");
    let padding = |bytes: u64| {
        let rest = usize::try_from(bytes).unwrap() - MINIMAL.len();
        format!("{MINIMAL}{}", "#".repeat(rest))
    };
    fs::write(&file, padding(FILE_BYTES_MAX + 1)).unwrap();
    assert!(Config::load(&file).unwrap_err().to_string().contains("the limit is 1 MB"));
    fs::write(&file, padding(FILE_BYTES_MAX)).unwrap();
    assert!(Config::load(&file).unwrap_err().to_string().contains("there is no file"));
}

fn without_section(section: &str) -> String {
    let mut text = String::new();
    let mut inside = false;
    for line in MINIMAL.lines() {
        if line.starts_with('[') {
            inside = line == format!("[{section}]");
        }
        if !inside {
            text.push_str(line);
            text.push('\n');
        }
    }
    text
}

pub(super) fn parse(text: &str) -> Result<Config, ConfigError> {
    Config::parse(Path::new("node.toml"), text)
}

#[track_caller]
pub(super) fn message(text: &str) -> String {
    parse(text).unwrap_err().to_string()
}

#[test]
fn names_are_host_names() {
    let text = |names: &str| format!("{MINIMAL}[listen]\nnames = {names}\n");
    let config = parse(&text(r#"["Chat.Example.org", "chat"]"#)).unwrap();
    assert_eq!(config.listen.names, ["chat.example.org", "chat"]);
    let list = |count: usize| format!("{:?}", vec!["chat"; count]);
    assert_eq!(parse(&text(&list(16))).unwrap().listen.names.len(), 16);
    for invalid in [list(17), r#"[""]"#.into(), r#"["a:1"]"#.into(), r#"["https://a"]"#.into()] {
        let invalid = message(&text(&invalid));
        assert!(invalid.starts_with("node.toml:15: listen.names: "), "{invalid}");
        assert!(
            invalid.ends_with("; allowed: 0 to 16 host names, without scheme and port"),
            "{invalid}"
        );
    }
}

#[test]
fn the_metrics_are_open_on_loopback_only() {
    let text = |address: &str| format!("{MINIMAL}[listen]\nmetrics = \"{address}\"\n");
    for address in ["0.0.0.0:7412", "10.0.0.1:7412", "127.0.0.1:0", "127.0.0.1", "on"] {
        let invalid = message(&text(address));
        let prefix =
            format!("node.toml:15: listen.metrics: \"{address}\" is not a loopback address");
        assert!(invalid.starts_with(&prefix), "{invalid}");
    }
    for address in ["127.0.0.1:7412", "[::1]:7412"] {
        let metrics = parse(&text(address)).unwrap().listen.metrics;
        assert_eq!(metrics, Some(address.parse().unwrap()));
    }
    assert_eq!(parse(&text("off")).unwrap().listen.metrics, None);
}

#[test]
fn a_configured_metrics_token_file_must_exist() {
    let dir = tempfile::tempdir().unwrap();
    for name in ["ca.pem", "node.pem", "node.key"] {
        fs::write(dir.path().join(name), "").unwrap();
    }
    fs::create_dir(dir.path().join("data")).unwrap();
    let file = dir.path().join("node.toml");
    fs::write(&file, MINIMAL).unwrap();
    let token_file = Config::load(&file).unwrap().metrics.token_file;
    assert_eq!(token_file, dir.path().join(METRICS_TOKEN_FILE), "which may be missing");
    fs::write(&file, format!("{MINIMAL}[metrics]\ntoken_file = \"metrics.token\"\n")).unwrap();
    let invalid = Config::load(&file).unwrap_err().to_string();
    assert!(invalid.contains(":15: metrics.token_file: there is no file "), "{invalid}");
    fs::write(token_file, "").unwrap();
    drop(Config::load(&file).unwrap());
}

#[test]
fn acme_needs_a_public_name_that_the_authority_can_validate() {
    let acme = format!("{MINIMAL}client = \"acme\"\n");
    assert!(message(&acme).starts_with("node.toml:14: tls.client: \"acme\" needs cluster.public"));
    let with = |url: &str| acme.replace("[cluster]\n", &format!("[cluster]\npublic = \"{url}\"\n"));
    assert_eq!(parse(&with("https://chat.test")).unwrap().acme.directory, LETS_ENCRYPT);
    for (url, problem) in [("https://[::1]", "a DNS name"), ("https://chat.test:8443", "port 443")]
    {
        let message = message(&with(url));
        assert!(message.starts_with("node.toml:5: cluster.public: "), "{message}");
        assert!(message.split("; allowed").next().unwrap().contains(problem), "{message}");
    }
    parse(&(with("https://chat.test:8443") + "[acme]\ndirectory = \"https://ca.test/dir\""))
        .unwrap();
}

#[test]
fn the_acme_directory_and_contact_are_validated() {
    let text = |key: &str, value: &str| format!("{MINIMAL}[acme]\n{key} = \"{value}\"\n");
    for (key, start, invalid) in [
        ("directory", "https://ca.test/", ["http://ca.test", "https://", "https://ca.test/a b"]),
        ("contact", "ops@", ["ops", "mailto:ops@example.org", "a@example.org,b@example.org"]),
    ] {
        let longest = format!("{start}{}", "x".repeat(ACME_TEXT_BYTES_MAX - start.len()));
        parse(&text(key, &longest)).unwrap();
        for value in invalid.into_iter().chain([&*format!("{longest}x")]) {
            let message = message(&text(key, value));
            assert!(message.starts_with(&format!("node.toml:15: acme.{key}: ")), "{message}");
        }
    }
}

const SSO: &str =
    "[sso]\nissuer = 'https://id.test/a'\nclient_id = 'chat'\nclient_secret_file = 'sso.secret'\n";

#[test]
fn the_example_shows_the_sso_defaults() {
    let (_, section) = EXAMPLE.split_once("# [sso]\n").unwrap();
    let lines = section.lines().take_while(|line| !line.is_empty());
    let keys: Vec<_> = lines
        .filter_map(|line| line.strip_prefix("# "))
        .filter(|line| line.contains(" = "))
        .collect();
    let sso = |keys: &[&str]| parse(&format!("{MINIMAL}[sso]\n{}", keys.join("\n"))).unwrap().sso;
    assert_eq!(keys.len(), 12);
    assert_eq!(sso(&keys[..7]), sso(&keys[..3]));
    for key in &keys[7..] {
        let is_default = sso(&[&keys[..3], &[*key]].concat()) == sso(&keys[..3]);
        assert_eq!(is_default, key.starts_with("prompt_consent"), "{key}");
    }
}

#[test]
fn sso_values_are_checked() {
    let with = |key: &str, value: &str| {
        let others = SSO.lines().filter(|line| !line.starts_with(&format!("{key} ")));
        format!("{MINIMAL}{}\n{key} = {value}\n", others.collect::<Vec<_>>().join("\n"))
    };
    let text = |bytes: usize| format!("'{}'", "a".repeat(bytes));
    for (key, valid, invalid) in [
        ("issuer", "'http://127.0.0.1:9000'".to_owned(), "'http://id.test'".to_owned()),
        ("client_id", text(256), text(257)),
        ("client_secret_file", text(1), text(0)),
        ("label", text(64), text(65)),
        ("groups_claim", text(1), "'a b'".to_owned()),
        ("scopes", format!("[{}]", text(256)), format!("[{}, 'b']", text(255))),
    ] {
        parse(&with(key, &valid)).unwrap();
        assert!(message(&with(key, &invalid)).contains(&format!(" sso.{key}: ")), "{key}");
    }
    let sso = parse(&with("scopes", "['openid', 'groups']")).unwrap().sso.unwrap();
    assert_eq!(sso.client.scopes, ["groups"]);
}
