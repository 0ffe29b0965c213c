//! `chatctl import` against real clusters, with a stand-in for Slack's file host on loopback.

use std::{
    fs,
    path::PathBuf,
    process::{Child, Output},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst},
    },
};

use axum::{
    Router,
    extract::State,
    http::{HeaderMap, StatusCode, Uri},
    response::{Html, IntoResponse as _, Redirect, Response},
};
use serde_json::{Value, json};
use tests::cluster::{Cluster, eventually};
use tokio::{net::TcpListener, sync::watch};

use super::{Profiles, texts};
use crate::PROGRAMS;

const GIF: &[u8] = b"GIF89a\x05\x00\x03\x00\x00\x00\x00;";
const LINK_TOKEN: &str = "xoxe-link-secret";

/// The stand-in for Slack's file host. A file's name selects the response.
struct FileHost {
    origin: String,
    /// Whether `flaky` fails.
    is_down: AtomicBool,
    /// Requests for `limited`, of which the first gets a 429.
    limited: AtomicUsize,
    /// Requests for `held-N`, each of which waits until `released` is at least N.
    held: AtomicUsize,
    released: watch::Sender<usize>,
}

impl FileHost {
    async fn start() -> Arc<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let host = Arc::new(Self {
            origin: format!("http://{}", listener.local_addr().unwrap()),
            is_down: AtomicBool::new(true),
            limited: AtomicUsize::new(0),
            held: AtomicUsize::new(0),
            released: watch::Sender::new(0),
        });
        let router = Router::new().fallback(Self::respond).with_state(Arc::clone(&host));
        tokio::spawn(async { axum::serve(listener, router).await });
        host
    }

    async fn respond(State(host): State<Arc<Self>>, uri: Uri, headers: HeaderMap) -> Response {
        let later = |status| (status, [("retry-after", "0")]).into_response();
        let name = uri.path().trim_start_matches('/');
        if let Some(number) = name.strip_prefix("held-") {
            let number: usize = number.parse().unwrap();
            host.held.fetch_add(1, SeqCst);
            host.released.subscribe().wait_for(|released| *released >= number).await.unwrap();
        }
        match name {
            _ if headers.get("authorization").is_none_or(|it| it != "Bearer xoxp-test") => {
                StatusCode::FORBIDDEN.into_response()
            }
            "flaky" if host.is_down.load(SeqCst) => later(StatusCode::SERVICE_UNAVAILABLE),
            "limited" if host.limited.fetch_add(1, SeqCst) == 0 => {
                later(StatusCode::TOO_MANY_REQUESTS)
            }
            "moved" => Redirect::temporary("/plain").into_response(),
            // The same server under another name is another origin.
            "elsewhere" => {
                Redirect::temporary(&(host.origin.replace("127.0.0.1", "localhost") + "/plain"))
                    .into_response()
            }
            "expired" => Html("x".repeat(GIF.len())).into_response(),
            "short" => "GIF".into_response(),
            "blocked" => StatusCode::BAD_REQUEST.into_response(),
            "gone" => StatusCode::NOT_FOUND.into_response(),
            _ => GIF.into_response(),
        }
    }

    fn file(&self, name: &str) -> Value {
        let link = format!("{}/{name}?t={LINK_TOKEN}", self.origin);
        json!({"id": format!("F{name}"), "name": name, "mimetype": "image/gif", "mode": "hosted",
            "size": GIF.len(), "url_private": link, "url_private_download": link})
    }

    fn spawn_import(&self, cli: &Profiles<'_>, archive: &str) -> Child {
        self.spawn_import_with(cli, &[archive])
    }

    fn spawn_import_with(&self, cli: &Profiles<'_>, args: &[&str]) -> Child {
        self.spawn_import_as(cli, args, "xoxp-test")
    }

    fn spawn_import_as(&self, cli: &Profiles<'_>, args: &[&str], token: &str) -> Child {
        let flags = ["--yes", "-o", "json", "--download-files", "--file-origin", &self.origin];
        let mut command = cli.command("alice", &[&["import", "slack"], args, &flags[..]].concat());
        command.env("SLACK_TOKEN", token).current_dir(cli.home.path()).spawn().unwrap()
    }

    async fn wait_for_held(&self, count: usize) {
        eventually("the importer waits for a file", async || self.held.load(SeqCst) >= count).await;
    }
}

fn message(number: usize, user: &str, text: &str) -> Value {
    json!({"type": "message", "user": user, "text": text, "ts": format!("{}.000100", 1_600_000_000 + number)})
}

/// Writes an unpacked Slack export with the users U1 and U2, and one channel.
fn export(cli: &Profiles<'_>, channel: &str, [one, two]: [&str; 2], messages: &[Value]) -> String {
    let root: PathBuf = cli.home.path().join(format!("{channel}-export"));
    fs::create_dir_all(root.join(channel)).unwrap();
    let write = |path: &str, value: Value| fs::write(root.join(path), value.to_string()).unwrap();
    let user = |id, name| json!({"id": id, "name": name, "tz": "Europe/Oslo", "profile": {"title": "Designer"}});
    write("users.json", json!([user("U1", one), user("U2", two)]));
    write("channels.json", json!([{"id": "C1", "name": channel, "members": ["U1", "U2"]}]));
    write(&format!("{channel}/2020-09-13.json"), json!(messages));
    root.to_str().unwrap().to_owned()
}

fn stderr(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).unwrap()
}

/// The last line of a successful import.
fn counts(output: &Output) -> Value {
    assert_eq!(output.status.code(), Some(0), "{}", stderr(output));
    serde_json::from_str(str::from_utf8(&output.stdout).unwrap().lines().last().unwrap()).unwrap()
}

fn set_up(cluster: &Cluster) -> Profiles<'_> {
    let cli = Profiles { cluster, home: tempfile::tempdir().unwrap() };
    cli.stdout("alice", &["register", "alice", "--invite", &cluster.owner_token()]);
    cli
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_team_imports_its_history_and_files() {
    let cluster = Cluster::start(PROGRAMS, 1).await;
    let cli = set_up(&cluster);
    let host = FileHost::start().await;
    the_ordinary_case(&cli, &host);
    downloads(&cli, &host);
    an_expired_token(&cli, &host);
    files_that_always_fail(&cli, &host);
    a_lowered_size_limit(&cli, &host);
    interrupted_and_abandoned(&cli, &host).await;
}

fn the_ordinary_case(cli: &Profiles<'_>, host: &FileHost) {
    cli.stdout("bob", &["register", "bob"]);
    cli.stdout("alice", &["channel", "create", "general"]);
    cli.stdout("alice", &["send", "#general", "testing"]);
    let mut with_files = message(2, "U2", "files");
    let mut large = host.file("large");
    large["id"] = "F2".into();
    with_files["files"] = json!([host.file("plain"), large, host.file("linked")]);
    let archive =
        export(cli, "general", ["alice", "bob"], &[message(1, "U1", "hi <@U2>"), with_files]);
    for (path, bytes) in [("Fplain/plain", GIF), ("F2/large", &[0; 2_000][..])] {
        let path = PathBuf::from(&archive).join("__uploads").join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, bytes).unwrap();
    }
    cli.stdout("alice", &["admin", "files", "--each", "1000"]);
    let import = ["import", "slack", &archive, "--yes"];
    assert_eq!(cli.failure("bob", &import), (1, "not_allowed".to_owned()));
    assert_eq!(cli.failure("alice", &import[..3]), (2, "usage".to_owned()));

    let refused = cli.run("alice", &import);
    assert_eq!(refused.status.code(), Some(2));
    for line in ["large in general", "--each 1MB", "--skip-failed-files"] {
        assert!(stderr(&refused).contains(line), "{line}: {}", stderr(&refused));
    }
    assert_eq!(cli.json("alice", &["import", "status"]), [json!({"import": null})]);

    let output = cli.run("alice", &[&import[..], &["-o", "json", "--skip-failed-files"]].concat());
    let expected = json!({"users": 2, "channels": 1, "messages": 2, "threads": 0, "reactions": 0, "files": 1,
        "skipped": {"file_missing": 1, "file_too_large": 1}});
    assert_eq!(counts(&output), expected);
    for line in [
        "bob becomes @bob-2",
        "merged with your account @alice",
        "#general-old",
        "left behind: 1",
        "large in general",
        "--each 1MB",
    ] {
        assert!(stderr(&output).contains(line), "{line}: {}", stderr(&output));
    }
    assert!(cli.stdout("alice", &import).contains("already imported"));
    let history = cli.json("alice", &["read", "#general"]);
    let named = "files\nFile not imported: `large`\nFile not imported: `linked`";
    assert_eq!(texts(&history), ["hi @bob-2", named]);
    assert_eq!([&history[0]["author"], &history[1]["author"]], ["alice", "bob-2"]);
    assert_eq!(history[0]["time"], "2020-09-13T12:26:41.000100Z");
    let file = &history[1]["files"][0];
    assert_eq!(file["width"], 5);
    assert_eq!(cli.run("alice", &["file", "get", file["id"].as_str().unwrap(), "-"]).stdout, GIF);
    assert_eq!(texts(&cli.json("alice", &["read", "#general-old"])), ["testing"]);
    cli.stdout("alice", &["send", "#general", "unlocked"]);
    let users = cli.json("alice", &["users"]);
    let designers: Vec<_> = users.iter().filter(|it| it["job_title"] == "Designer").collect();
    assert_eq!(designers.len(), 1, "the merged owner keeps her profile: {users:?}");
    assert_eq!([&designers[0]["name"], &designers[0]["time_zone"]], ["bob-2", "Europe/Oslo"]);
}

fn downloads(cli: &Profiles<'_>, host: &FileHost) {
    let names = ["plain", "limited", "moved", "flaky", "gone"];
    let mut with_files = message(1, "U2", "");
    with_files["files"] = names.map(|name| host.file(name)).into_iter().collect();
    let archive = export(cli, "files", ["alice", "carol"], &[with_files]);
    let stopped = host.spawn_import(cli, &archive).wait_with_output().unwrap();
    assert_eq!(stopped.status.code(), Some(3));
    assert!(stderr(&stopped).contains("503") && stderr(&stopped).contains("same command"));
    let other = cli.failure("alice", &["import", "slack", &archive, "--yes"]);
    assert_eq!(other, (1, "import_running".to_owned()));

    host.is_down.store(false, SeqCst);
    let resumed = host.spawn_import(cli, &archive).wait_with_output().unwrap();
    let counts = counts(&resumed);
    assert_eq!((&counts["files"], &counts["skipped"]), (&json!(4), &json!({"file_missing": 1})));
    let history = cli.json("alice", &["read", "#files"]);
    let files = history[0]["files"].as_array().unwrap();
    assert_eq!(files.iter().map(|file| &file["name"]).collect::<Vec<_>>(), names[..4]);
    assert_eq!(texts(&history), ["File not imported: `gone`"]);
    let everything = [stderr(&stopped), stderr(&resumed), history[0].to_string()].concat();
    assert!(!everything.contains(LINK_TOKEN) && !everything.contains("xoxp"), "{everything}");
}

/// Returns the error of an import that stops before it has added a message to `channel`.
fn stopped_early(cli: &Profiles<'_>, importer: Child, channel: &str) -> String {
    let output = importer.wait_with_output().unwrap();
    let printed = stderr(&output);
    assert_eq!(output.status.code(), Some(3), "{printed}");
    assert!(printed.contains("--skip-failed-files") && !printed.contains(LINK_TOKEN), "{printed}");
    assert_eq!(cli.json("alice", &["read", &format!("#{channel}")]).len(), 0);
    printed
}

fn an_expired_token(cli: &Profiles<'_>, host: &FileHost) {
    let with_file = |number| {
        let mut record = message(number, "U2", "");
        record["files"] = json!([host.file("plain")]);
        record
    };
    let archive = export(cli, "token", ["alice", "erin"], &[1, 2, 3].map(with_file));
    let printed = stopped_early(cli, host.spawn_import_as(cli, &[&archive], "xoxp-old"), "token");
    for part in ["403", "token has expired", "deleted in Slack", "SLACK_TOKEN"] {
        assert!(printed.contains(part), "{part}: {printed}");
    }
    let counts = counts(&host.spawn_import(cli, &archive).wait_with_output().unwrap());
    assert_eq!((&counts["files"], &counts["skipped"]), (&json!(3), &json!({})));
    let history = cli.json("alice", &["read", "#token"]);
    assert_eq!(history.iter().filter(|it| it["files"][0]["name"] == "plain").count(), 3);
}

fn files_that_always_fail(cli: &Profiles<'_>, host: &FileHost) {
    host.is_down.store(true, SeqCst);
    for name in ["flaky", "elsewhere", "expired", "short", "blocked"] {
        let mut with_files = message(1, "U2", "");
        with_files["files"] = json!([host.file(name), host.file("plain")]);
        let archive = export(cli, name, ["alice", "frank"], &[with_files]);
        stopped_early(cli, host.spawn_import(cli, &archive), name);
        let resumed = host.spawn_import_with(cli, &[&archive, "--skip-failed-files"]);
        let counts = counts(&resumed.wait_with_output().unwrap());
        let expected = (&json!(1), &json!({"file_missing": 1}));
        assert_eq!((&counts["files"], &counts["skipped"]), expected, "{name}");
    }
}

fn a_lowered_size_limit(cli: &Profiles<'_>, host: &FileHost) {
    let mut with_file = message(1, "U2", "");
    with_file["files"] = json!([host.file("flaky")]);
    let archive = export(cli, "lowered", ["alice", "gina"], &[with_file]);
    stopped_early(cli, host.spawn_import(cli, &archive), "lowered");
    host.is_down.store(false, SeqCst);
    cli.stdout("alice", &["admin", "files", "--each", "10"]);
    let printed = stopped_early(cli, host.spawn_import(cli, &archive), "lowered");
    assert!(printed.contains("admin files --each"), "{printed}");
    cli.stdout("alice", &["admin", "files", "--each", "1000"]);
    assert_eq!(counts(&host.spawn_import(cli, &archive).wait_with_output().unwrap())["files"], 1);
}

async fn interrupted_and_abandoned(cli: &Profiles<'_>, host: &FileHost) {
    let mut with_file = message(1, "U2", "old");
    with_file["files"] = json!([host.file("held-1")]);
    let archive = export(cli, "stopped", ["alice", "dave"], &[with_file]);
    cli.stdout("alice", &["admin", "settings", "--retention", "30d"]);
    let importer = host.spawn_import(cli, &archive);
    host.wait_for_held(1).await;
    let pid = rustix::process::Pid::from_child(&importer);
    rustix::process::kill_process(pid, rustix::process::Signal::INT).unwrap();
    let printed = stderr(&importer.wait_with_output().unwrap());
    assert!(printed.contains("retention will delete 1 of"), "{printed}");
    assert!(printed.contains("interrupted") && printed.contains("same command"), "{printed}");
    assert_eq!(cli.json("alice", &["import", "status"])[0]["import"]["next_step"], 3);
    assert_eq!(cli.failure("alice", &["send", "#stopped", "locked"]).0, 1);
    cli.stdout("alice", &["import", "abandon"]);
    assert_eq!(cli.json("alice", &["import", "status"]), [json!({"import": null})]);
    cli.stdout("alice", &["send", "#stopped", "unlocked"]);
}

/// Three batches of threads and reactions. The second and the third each wait for a file.
fn long_history(host: &FileHost) -> Vec<Value> {
    let messages = (0..600).map(|number| {
        let mut record = message(number, ["U1", "U2"][number % 2], &format!("message {number}"));
        match number {
            100 => record["files"] = json!([host.file("plain")]),
            300 => record["files"] = json!([host.file("plain"), host.file("held-1")]),
            550 => record["files"] = json!([host.file("held-2")]),
            _ if number % 50 == 7 => record["thread_ts"] = message(3, "", "")["ts"].clone(),
            _ if number % 50 == 9 => {
                record["reactions"] = json!([{"name": "tada", "users": ["U1"], "count": 1}]);
            }
            _ => {}
        }
        record
    });
    messages.collect()
}

/// The imported channel without ids, which are log indexes, and the number and size of the team's files.
fn outcome(cli: &Profiles<'_>) -> Vec<Value> {
    let mut outcome = Vec::new();
    for after in ["0", "200", "400", "600"] {
        let page = cli.json("alice", &["read", "#long", "--after", after, "--limit", "200"]);
        outcome.extend(page.iter().map(|message| {
            let fields = ["seq", "author", "time", "text", "replies", "thread_only", "reactions"];
            json!([fields.map(|field| &message[field]), message["files"].as_array().map(Vec::len)])
        }));
    }
    let usage = &cli.json("alice", &["admin", "files"])[0];
    outcome.push(json!([usage["files"], usage["bytes"]]));
    outcome
}

#[tokio::test(flavor = "multi_thread")]
async fn killing_the_importer_and_the_leader_changes_nothing() {
    let (mut cluster, calm) =
        tokio::join!(Cluster::start(PROGRAMS, 3), Cluster::start(PROGRAMS, 1));
    let (cli, host) = (set_up(&cluster), FileHost::start().await);
    let archive = export(&cli, "long", ["alice", "bob"], &long_history(&host));
    let mut importer = host.spawn_import(&cli, &archive);
    host.wait_for_held(1).await;
    eventually("the first batch is applied", async || {
        cli.json("alice", &["import", "status"])[0]["import"]["next_step"].as_u64() > Some(256)
    })
    .await;
    importer.kill().unwrap();
    importer.wait().unwrap();

    host.released.send_replace(1);
    let importer = host.spawn_import(&cli, &archive);
    host.wait_for_held(3).await;
    let leader = cli.json("alice", &["cluster", "status"])[0]["leader"].as_u64().unwrap();
    let home = cli.home;
    cluster.kill(leader);
    host.released.send_replace(2);
    let disturbed = importer.wait_with_output().unwrap();

    let calm = set_up(&calm);
    let undisturbed = host.spawn_import(&calm, &archive).wait_with_output().unwrap();
    assert_eq!(counts(&disturbed), counts(&undisturbed));
    let expected = outcome(&calm);
    assert_eq!(expected.len(), 601);
    assert_eq!(outcome(&Profiles { cluster: &cluster, home }), expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_export_continues_the_first_while_the_leader_is_killed() {
    let mut cluster = Cluster::start(PROGRAMS, 3).await;
    let (cli, host) = (set_up(&cluster), FileHost::start().await);
    let mut messages = vec![message(1, "U2", "root")];
    let archive = export(&cli, "one", ["alice", "ann"], &messages);
    cli.stdout("alice", &["import", "slack", &archive, "--yes"]);
    let mut reply = message(2, "U2", "late reply");
    (reply["thread_ts"], reply["files"]) =
        (messages[0]["ts"].clone(), json!([host.file("held-1")]));
    messages.extend([
        reply,
        json!({"bot_id": "B1", "username": "Emil R.", "text": "# 1", "ts": "1600000003.0"}),
    ]);
    export(&cli, "one", ["alice", "ann"], &messages);
    let running = host.spawn_import(&cli, &archive);
    host.wait_for_held(1).await;
    let (leader, home) =
        (cli.json("alice", &["cluster", "status"])[0]["leader"].as_u64().unwrap(), cli.home);
    cluster.kill(leader);
    host.released.send_replace(1);
    assert_eq!(
        counts(&running.wait_with_output().unwrap())["skipped"],
        json!({"already_imported": 1})
    );
    let cli = Profiles { cluster: &cluster, home };
    let history = cli.json("alice", &["read", "#one"]);
    assert_eq!(
        (history.len(), &history[1]["author"], &history[1]["reply_to"]),
        (3, &json!("ann"), &history[0]["id"])
    );
    assert!(cli.stdout("alice", &["read", "#one"]).contains("as Emil R.: # 1"));

    let react = ["react", history[0]["id"].as_str().unwrap(), ":thinking_face:", "--remove"];
    assert_eq!(cli.json("alice", &react[..3])[0]["reactions"], json!({"🤔": ["alice"]}));
    assert!(cli.json("alice", &react)[0]["reactions"]["🤔"].is_null());

    cli.stdout("alice", &["send", "#one", "written here"]);
    messages.push(message(4, "U2", "last"));
    export(&cli, "one", ["alice", "ann"], &messages);
    let preview = stderr(&cli.run("alice", &["import", "slack", &archive, "--yes"]));
    assert!(preview.contains("#one: somebody has written there"), "{preview}");
    assert_eq!(texts(&cli.json("alice", &["read", "#one-imported"])), ["last"]);
}

/// Writes a Mattermost export in which the user `secretive` has written in the private channel `#secret`.
fn mattermost(cli: &Profiles<'_>, secretive: &str, others: &[[&str; 2]]) -> String {
    let user = |[name, email]: [&str; 2], channels: Value| json!({"type": "user", "user": {"username": name, "email": email, "teams": [{"name": "t", "channels": channels}]}});
    let post = json!({"team": "t", "channel": "secret", "user": secretive, "message": "hi", "create_at": 1_700_000_000_000_u64});
    let mut lines = vec![
        json!({"type": "version", "version": 1}),
        json!({"type": "channel", "channel": {"team": "t", "name": "secret", "type": "P"}}),
        user([secretive, "first@example.org"], json!([{"name": "secret"}])),
        json!({"type": "post", "post": post}),
    ];
    lines.extend(others.iter().map(|it| user(*it, json!([]))));
    let path = cli.home.path().join(format!("{secretive}.jsonl"));
    fs::write(&path, lines.iter().map(Value::to_string).collect::<Vec<_>>().join("\n")).unwrap();
    path.to_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_newcomer_does_not_get_the_account_that_had_the_same_name() {
    let cluster = Cluster::start(PROGRAMS, 1).await;
    let cli = set_up(&cluster);
    let trial = mattermost(&cli, "sam", &[["kim", "kim@example.org"]]);
    cli.stdout("alice", &["import", "mattermost", &trial, "--yes"]);
    let later =
        mattermost(&cli, "sam.old", &[["sam", "second@example.org"], ["kim", "other@example.org"]]);
    let map = format!("{later}.toml");
    let import = ["import", "mattermost", &later, "--map", &map, "--yes"];
    cli.stdout("alice", &[&import[..5], &["--dry-run"]].concat());

    let stopped = cli.run("alice", &import);
    assert_eq!(stopped.status.code(), Some(2));
    assert!(stderr(&stopped).contains(r#"[users.kim] may be "@kim""#), "{}", stderr(&stopped));
    let decided = fs::read_to_string(&map)
        .unwrap()
        .replace("[users.kim]", "[users.kim]\nnot_same_as = ['@kim']");
    fs::write(&map, decided).unwrap();
    let preview = stderr(&cli.run("alice", &import));
    assert!(preview.contains("sam.old is @sam"), "{preview}");

    let links = cli.json("alice", &["admin", "claim-links", "--map", &map]);
    let addresses: Value = links.iter().map(|it| json!([it["user"], it["email"]])).collect();
    let expected = json!([
        ["kim", null],
        ["sam", "first@example.org"],
        ["kim-2", "other@example.org"],
        ["sam-2", "second@example.org"]
    ]);
    assert_eq!(addresses, expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invite_only_team_stays_closed() {
    let cluster = Cluster::start(PROGRAMS, 1).await;
    let cli = set_up(&cluster);
    let mut lines = vec![json!({"type": "version", "version": 1})];
    for (team, user) in [("sales", "alice"), ("hr", "hanna")] {
        let teams = json!([{"name": team, "channels": [{"name": "plans"}]}]);
        let post = json!({"team": team, "channel": "plans", "user": user, "message": team, "create_at": 1_700_000_000_000_u64});
        lines.extend([
            json!({"type": "team", "team": {"name": team, "type": "I", "allow_open_invite": false}}),
            json!({"type": "channel", "channel": {"team": team, "name": "plans", "type": "O"}}),
            json!({"type": "user", "user": {"username": user, "teams": teams}}),
            json!({"type": "post", "post": post}),
        ]);
    }
    let path = cli.home.path().join("teams.jsonl");
    fs::write(&path, lines.iter().map(Value::to_string).collect::<Vec<_>>().join("\n")).unwrap();
    let (path, map) = (path.to_str().unwrap(), path.with_extension("toml"));
    let import = ["import", "mattermost", path, "--map", map.to_str().unwrap()];
    let dry_run = cli.stdout("alice", &[&import[..], &["--dry-run"]].concat());
    let preview = stderr(&cli.run("alice", &[&import[..], &["--yes"]].concat()));
    for plan in [dry_run, preview] {
        let line = "#hr-plans: alice is not in its team";
        assert!(plan.contains("become private") && plan.contains(line), "{plan}");
    }
    assert_eq!(texts(&cli.json("alice", &["read", "#sales-plans"])), ["sales"]);
    assert_eq!(cli.failure("alice", &["read", "#hr-plans"]), (1, "no_such_channel".to_owned()));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_keeps_the_titles_of_channels() {
    let (old, new) = tokio::join!(Cluster::start(PROGRAMS, 1), Cluster::start(PROGRAMS, 1));
    let (old, new) = (set_up(&old), set_up(&new));
    let archive = old.home.path().join("team.zip");
    old.stdout("alice", &["channel", "create", "продажи"]);
    old.stdout("alice", &["send", "#prodazhi", "hello"]);
    old.stdout("alice", &["export", archive.to_str().unwrap()]);
    new.stdout("alice", &["import", "slack", archive.to_str().unwrap(), "--yes"]);
    assert_eq!(new.json("alice", &["channels", "prodazhi"])[0]["title"], "продажи");
}
