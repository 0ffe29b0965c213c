//! The commands for bots, API tokens, webhooks and slash commands.

use std::{process::Command, sync::mpsc::Receiver};

use axum::{Json, Router, http::StatusCode, routing::post};
use serde_json::{Value, json};
use tests::cluster::eventually;
use tokio::net::TcpListener;

use super::{Following, Profiles, texts};

/// Lets the nodes call this test's receiver.
pub(super) const NODE_CONFIG: &str = "[outbound]\nallow = [\"127.0.0.1\"]";

pub(super) async fn run(cli: &Profiles<'_>) {
    let private = async || Json(json!({"text": "only\u{202e}you"}));
    let public = async || Json(json!({"text": "deployed", "response_type": "in_channel"}));
    let broken = async |body: String| {
        if body.contains("url_verification") {
            StatusCode::OK
        } else {
            StatusCode::INTERNAL_SERVER_ERROR
        }
    };
    let routes = Router::new()
        .route("/private", post(private))
        .route("/public", post(public))
        .route("/broken", post(broken));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let receiver = format!("http://{}", listener.local_addr().unwrap());
    let server = tokio::spawn(async { axum::serve(listener, routes).await });

    assert_eq!(cli.failure("bob", &["bot", "create", "ci"]), (1, "not_allowed".to_owned()));
    assert_eq!(cli.stdout("alice", &["bot", "create", "ci"]), "created bot ci\n");
    tokens(cli).await;
    hooks(cli).await;
    outgoing_webhook(cli, &receiver).await;
    slash_commands(cli, &receiver);
    slack_settings(cli).await;
    forward(cli, &receiver).await;
    transfer_and_delete(cli);
    server.abort();
}

/// A command that has an API token and no home directory.
fn with_token(cli: &Profiles<'_>, token: &str, arguments: &[&str]) -> Command {
    let mut command = cli.command("nobody", arguments);
    command.env_remove("HOME").env("HOLDFAST_TOKEN", token);
    command
}

/// Runs a command that must print one word, and returns it.
fn secret(cli: &Profiles<'_>, arguments: &[&str]) -> String {
    let stdout = cli.stdout("alice", arguments);
    assert_eq!(stdout.split_whitespace().count(), 1, "{stdout}");
    stdout.trim_end().to_owned()
}

async fn tokens(cli: &Profiles<'_>) {
    let run = |token: &str, arguments: &[&str], exit: i32| {
        let output = with_token(cli, token, arguments).output().unwrap();
        assert_eq!(output.status.code(), Some(exit), "{arguments:?}: {output:?}");
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    let bot = secret(cli, &["token", "create", "--label", "builds", "--bot", "ci"]);
    assert_eq!(run(&bot, &["whoami"], 0), "ci (member), 0 unread\n");
    run(&bot, &["channel", "join", "general"], 0);
    let mut following = Following::spawn(with_token(cli, &bot, &Following::ARGUMENTS));
    following.wait_until_subscribed().await;
    run(&bot, &["send", "#general", "build passed"], 0);
    cli.stdout("alice", &["send", "#general", "thanks"]);
    following.assert_receives(&["build passed", "thanks"]).await;
    assert!(run(&bot, &["read"], 0).ends_with("alice: thanks\n"));

    assert!(cli.stdout("bob", &["read", "#general"]).contains("ci [bot]: build passed\n"));
    assert!(cli.stdout("bob", &["search", "passed"]).contains("ci [bot]"));
    assert_eq!(cli.stdout("bob", &["users", "ci"]), "ci [bot] member\n");
    assert!(cli.stdout("bob", &["channel", "members", "general"]).contains("ci [bot]\n"));

    let create = ["token", "create", "--label", "feed", "--scope", "read", "--expires", "90d"];
    let own = cli.json("alice", &create).remove(0);
    let (id, reader) = (own["id"].as_str().unwrap(), own["token"].as_str().unwrap());
    assert!(own["expires"].is_string(), "{own}");
    assert!(run(reader, &["send", "#general", "no"], 1).contains("[token_scope]"));
    assert!(run(reader, &["token", "create", "--label", "x"], 1).contains("unset HOLDFAST_TOKEN"));
    assert!(run(reader, &["logout"], 1).contains("[session_required]"));
    let listed = cli.stdout("alice", &["tokens"]);
    assert!(listed.contains("builds") && listed.contains("feed"), "{listed}");
    assert!(!listed.contains(reader) && !listed.contains(&bot), "{listed}");
    assert_eq!(cli.stdout("alice", &["token", "revoke", id]), format!("revoked token {id}\n"));
    let refusal = run(reader, &["whoami"], 1);
    assert!(refusal.contains("HOLDFAST_TOKEN") && !refusal.contains(reader), "{refusal}");
    assert!(!run("two\nlines", &["whoami"], 2).contains("lines"));
    let stored = cli.command("bob", &["whoami"]).env("HOLDFAST_TOKEN", &bot).output().unwrap();
    assert!(stored.stdout.starts_with(b"ci "), "the token overrides a session: {stored:?}");
}

async fn hooks(cli: &Profiles<'_>) {
    let url = secret(cli, &["hook", "create", "#general", "--label", "Alerts"]);
    let alert = json!({"attachments": [{"title": "Disk full", "color": "danger"}]});
    let post = async || cli.cluster.http().post(&url).json(&alert).send().await.unwrap();
    assert_eq!(post().await.text().await.unwrap(), "ok");
    let message = cli.json("bob", &["read", "#general", "--limit", "1"]).remove(0);
    assert_eq!(
        (&message["bot"], &message["cards"][0]["title"]),
        (&json!(true), &json!("Disk full"))
    );

    let first = cli.json("alice", &["hooks"]).remove(0);
    assert_eq!((&first["bot"], &first["url"]), (&json!("alerts"), &Value::Null));
    cli.stdout("alice", &["hook", "revoke", first["id"].as_str().unwrap()]);
    assert_eq!(post().await.status(), 404);
    let second = cli.json("alice", &["hook", "create", "general", "--label", "x", "--bot", "ci"]);
    assert!(second[0]["id"].is_string() && second[0]["url"].is_string(), "{second:?}");
    let listed = cli.stdout("alice", &["hooks"]);
    assert!(listed.contains("#general  ci   active  never"), "{listed}");
}

async fn outgoing_webhook(cli: &Profiles<'_>, receiver: &str) {
    let set = ["bot", "webhook", "ci", "-", "--on", "word:!build"];
    let output = cli.with_input("alice", &set, &format!("{receiver}/broken\n"));
    assert!(output.stdout.starts_with(b"whsec_"), "{output:?}");
    cli.stdout("bob", &["send", "#general", "!build now"]);
    eventually("the failure is listed", async || {
        cli.stdout("alice", &["bots"]).contains("(HTTP 500)")
    })
    .await;
    cli.stdout("alice", &["bot", "webhook", "ci", "--pause"]);
    assert!(cli.stdout("alice", &["bots"]).contains("word:!build (paused)"));
    cli.stdout("alice", &["bot", "webhook", "ci", "--resume"]);
    assert_eq!(cli.json("alice", &["bots"])[0]["webhook"]["paused"], false);
    cli.stdout("alice", &["bot", "webhook", "ci", "--remove"]);
    assert_eq!(cli.json("alice", &["bots"])[0]["webhook"], Value::Null);
}

fn slash_commands(cli: &Profiles<'_>, receiver: &str) {
    for name in ["/private", "/public", "/broken"] {
        let url = format!("{receiver}{name}");
        let set = ["bot", "command", "ci", name, &url, "--description", "Try it"];
        assert!(secret(cli, &set).starts_with("whsec_"));
    }
    assert!(cli.stdout("bob", &["commands"]).contains("/private  ci   Try it"));
    let private = cli.stdout("bob", &["command", "#general", "/private", "-v web"]);
    assert_eq!(private, "only\\u{202e}you\n");
    assert_eq!(cli.json("bob", &["command", "#general", "/public"])[0]["posted"], true);
    assert_eq!(texts(&cli.json("bob", &["read", "#general", "--limit", "1"])), ["deployed"]);
    let broken = ["command", "#general", "/broken"];
    assert_eq!(cli.failure("bob", &broken), (1, "command_failed".to_owned()));
    assert_eq!(cli.failure("alice", &["bot", "command", "alerts", "/broken", "--remove"]).0, 2);
    cli.stdout("alice", &["bot", "command", "ci", "/broken", "--remove"]);
    assert_eq!(cli.failure("bob", &broken), (1, "no_such_command".to_owned()));
}

async fn slack_settings(cli: &Profiles<'_>) {
    let create = ["token", "create", "--bot", "ci", "--slack"];
    let output = cli.command("alice", &create).output().unwrap();
    let [stdout, stderr] = [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap());
    let (names, values): (Vec<_>, Vec<_>) =
        stdout.lines().map(|line| line.split_once('=').unwrap()).unzip();
    assert_eq!(names, ["SLACK_API_URL", "SLACK_BOT_TOKEN", "SLACK_APP_TOKEN"], "{stderr}");
    assert!(values[1].starts_with("xoxb-") && values[2].starts_with("xapp-"), "{stdout}");
    assert!(stderr.contains("sends this token to slack.com") && !stderr.contains("xoxb"));
    let call = async |method: &str, token: &str| -> Value {
        let request = cli.cluster.http().post(format!("{}{method}", values[0])).bearer_auth(token);
        let request = request.json(&json!({"channel": "#general", "text": "through Slack's API"}));
        request.send().await.unwrap().json().await.unwrap()
    };
    assert_eq!(call("chat.postMessage", values[1]).await["ok"], true);
    assert_eq!(call("auth.test", values[2]).await["user"], "ci");

    let reader = cli.json("alice", &[&create[..], &["--scope", "read"]].concat()).remove(0);
    assert_eq!([&reader["label"], &reader["slack_api_url"]], ["Slack API", values[0]]);
    let refusal = call("chat.postMessage", reader["slack_bot_token"].as_str().unwrap()).await;
    assert_eq!(refusal["error"], "missing_scope");
    assert_eq!(cli.failure("alice", &["token", "create", "--slack"]).0, 2);
    assert_eq!(cli.failure("alice", &["token", "create", "--bot", "ci"]).0, 2);

    assert_eq!(call("views.open", values[1]).await["error"], "unknown_method");
    eventually("the method is listed", async || {
        cli.stdout("alice", &["bots"]).contains("views.open")
    })
    .await;
    assert_eq!(cli.json("alice", &["bots"])[0]["unknown_methods"], json!(["views.open"]));

    let set = cli.stdout("alice", &["bot", "command", "ci", "/build", "--socket"]);
    assert_eq!(set, "set /build; it goes to the socket of ci\n");
    let silent = cli.failure("bob", &["command", "#general", "/build"]);
    assert_eq!(silent, (1, "bot_silent".to_owned()));
}

async fn forward(cli: &Profiles<'_>, receiver: &str) {
    let created =
        cli.json("alice", &["token", "create", "--label", "app", "--bot", "ci"]).remove(0);
    let (id, token) = (created["id"].as_str().unwrap(), created["token"].as_str().unwrap());
    let (events, commands) = (format!("{receiver}/broken"), format!("{receiver}/private"));
    let words = ["bot", "forward", &events, "--commands", &commands, "--events", "app_mention"];
    let command = |token: &str, secret: &str| {
        let mut command = with_token(cli, token, &words);
        // A request through this proxy would fail.
        command.env("SLACK_SIGNING_SECRET", secret).env("ALL_PROXY", cli.cluster.url(1));
        command.env("HOME", cli.home.path());
        command
    };
    let person = secret(cli, &["token", "create", "--label", "not a bot"]);
    for (token, secret, exit, error) in [
        ("", "s", 2, "HOLDFAST_TOKEN is not set"),
        (token, "", 2, "SLACK_SIGNING_SECRET is not set"),
        (&person, "s", 1, "[not_allowed_token_type]"),
    ] {
        let output = command(token, secret).output().unwrap();
        assert_eq!(output.status.code(), Some(exit), "{output:?}");
        assert!(String::from_utf8(output.stderr).unwrap().contains(error), "{error}");
    }

    let mut forwarder = Following::spawn(command(token, "s"));
    wait_for_line(&forwarder.notes, "forwarding from").await;
    assert_eq!(cli.stdout("bob", &["command", "#general", "/build"]), "only\\u{202e}you\n");
    wait_for_line(&forwarder.lines, "/build accepted: HTTP 200").await;
    cli.stdout("bob", &["send", "#general", "hello @ci"]);
    for _attempt in 0..2 {
        wait_for_line(&forwarder.lines, "app_mention will be retried: HTTP 500").await;
    }
    cli.stdout("alice", &["token", "revoke", id]);
    wait_for_line(&forwarder.notes, "the token in HOLDFAST_TOKEN is wrong").await;
    assert_eq!(forwarder.child.wait().unwrap().code(), Some(1));
}

async fn wait_for_line(lines: &Receiver<String>, text: &str) {
    eventually(text, async || lines.try_iter().any(|line| line.contains(text))).await;
}

fn transfer_and_delete(cli: &Profiles<'_>) {
    let transfer = ["bot", "transfer", "ci", "carol"];
    assert_eq!(cli.failure("alice", &transfer), (1, "manager_invalid".to_owned()));
    cli.stdout("alice", &["admin", "role", "carol", "admin"]);
    assert_eq!(cli.json("alice", &transfer)[0]["manager"], "carol");
    assert_eq!(cli.stdout("carol", &["bot", "delete", "ci"]), "deleted bot ci\n");
    cli.stdout("alice", &["admin", "role", "carol", "member"]);
    let audit = cli.stdout("alice", &["admin", "audit"]);
    for entry in [
        "alice create_bot user=ci",
        "alice revoke_token",
        "alice create_hook",
        "alice pause_webhook",
        "alice set_command",
        "manager=carol",
        "carol delete_bot",
    ] {
        assert!(audit.contains(entry), "{entry}: {audit}");
    }
}
