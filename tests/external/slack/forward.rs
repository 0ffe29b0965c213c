//! The manual's Bolt bots receive their events over HTTP from `chatctl bot forward`, while its node and the app are
//! killed, and the forwarder is restarted.

use std::{collections::BTreeSet, path::Path};

use rustix::process::{Pid, Signal, kill_process};
use tests::{
    cluster::{Cluster, eventually, free_ports},
    prerequisites::{python_module, require},
};

use super::{
    BOT, NODE_CONFIG, OPS, Program, Team,
    bolt::{check_click, check_command, check_mention, message_json},
    example,
    fixture::{LOBBY, MANUAL},
};
use crate::PROGRAMS;

/// The forwarder's first node, which is killed.
const VICTIM: u64 = 2;
/// The node that the app may reach, and the forwarder's second one.
const SURVIVOR: u64 = 1;
/// The path at which Bolt listens.
const PATH: &str = "/slack/events";

#[tokio::test(flavor = "multi_thread")]
async fn bolt_for_javascript_over_http() {
    check(|team, port| {
        let code = replaced(
            example("bot.mjs"),
            &[
                ("  appToken: process.env.SLACK_APP_TOKEN,\n", ""),
                ("socketMode: true", "signingSecret: process.env.SLACK_SIGNING_SECRET"),
                ("app.start()", &format!("app.start({{ host: '127.0.0.1', port: {port} }})")),
            ],
        );
        Program::new(team, &["node", "bot.mjs"]).npm_packages("").file("bot.mjs", code).start()
    })
    .await;
}

/// `app.start` would listen on all interfaces. `wsgiref` is the same single-threaded HTTP/1.0 server.
#[tokio::test(flavor = "multi_thread")]
async fn bolt_for_python_over_http() {
    require(python_module("slack_bolt.adapter.wsgi"));
    check(|team, port| {
        let imports =
            "wsgi import SlackRequestHandler\nfrom wsgiref.simple_server import make_server";
        let serve =
            format!("make_server('127.0.0.1', {port}, SlackRequestHandler(app)).serve_forever()");
        let code = replaced(
            example("bot.py"),
            &[
                ("socket_mode.websocket_client import SocketModeHandler", imports),
                (r#"SocketModeHandler(app, os.environ["SLACK_APP_TOKEN"]).start()"#, &serve),
            ],
        );
        Program::new(team, &["python3", "-c", &code]).start()
    })
    .await;
}

fn replaced(code: &str, changes: &[(&str, &str)]) -> String {
    changes.iter().fold(code.to_owned(), |code, (old, new)| {
        assert!(code.contains(old), "the manual no longer has {old}");
        code.replace(old, new)
    })
}

async fn check(start_app: impl Fn(&Team, u16) -> Program) {
    let mut team = Team::on(Cluster::start_with(PROGRAMS, 3, NODE_CONFIG).await).await;
    let api_url = format!("{}/slack/api/", team.cluster.url(SURVIVOR));
    team.settings.insert("SLACK_API_URL".to_owned(), api_url);
    team.settings.insert("SLACK_SIGNING_SECRET".to_owned(), "a shared secret".to_owned());
    let port = free_ports(1)[0] + 1;
    let mut forwarder = start_forwarder(&team, port, PATH);
    wait_for_output(&forwarder, "waiting for the app", 1).await;
    // The bot has never been reachable.
    team.send(LOBBY, &format!("@{BOT} are you there yet?")).await;
    let mut app = start_app(&team, port);
    team.reply(LOBBY, "Hello").await;
    check_mention(&team, &mut app).await;
    let question = check_command(&team).await;

    let mut mentions = BTreeSet::new();
    for number in 0..20 {
        mentions.insert(mention(&team).await);
        if number == 10 {
            team.cluster.kill(VICTIM);
        }
    }
    wait_for_replies(&team, &mentions).await;
    wait_for_output(&forwarder, &format!("from {} ", team.cluster.url(SURVIVOR)), 1).await;
    assert_accepted_once(&forwarder);

    // The event waits through three timeouts of 4 s, so a pong would have acknowledged it.
    signal(&app, Signal::STOP);
    mentions.insert(mention(&team).await);
    call_the_hanging_app(&team, question).await;
    let waits = forwarder.output().matches("waiting for the app").count();
    signal(&app, Signal::KILL);
    eventually("the app has ended", async || app.exit_code().is_some()).await;
    mentions.insert(mention(&team).await);
    wait_for_output(&forwarder, "waiting for the app", waits + 1).await;
    let _app = start_app(&team, port);
    wait_for_replies(&team, &mentions).await;
    assert_accepted_once(&forwarder);
    // This needs the button, which a repeated click would have removed.
    check_click(&team, question).await;

    signal(&forwarder, Signal::INT);
    eventually("the forwarder has ended", async || forwarder.exit_code().is_some()).await;
    assert_eq!(forwarder.exit_code(), Some(0));
    let output = forwarder.output();
    // Fewer are posted if the hanging app's listen backlog fills, which closes the socket.
    for (name, calls) in [("/deploy", 3), ("approve", 2)] {
        assert_eq!(output.matches(&format!(" {name} accepted")).count(), 1);
        assert!(output.matches(&format!(" {name} ")).count() <= calls);
    }
    mentions.insert(mention(&team).await);
    restart_with_a_wrong_secret(&mut team, port).await;
    let mistyped = start_forwarder(&team, port, "/slack/event");
    wait_for_output(&mistyped, "HTTP 404; check the path of the URL", 1).await;
    assert!(!mistyped.output().contains("forwarding from"));
    let forwarder = start_forwarder(&team, port, PATH);
    wait_for_replies(&team, &mentions).await;
    // Neither app listens to plain messages.
    team.send(OPS, "not for the bot").await;
    wait_for_output(&forwarder, "message.channels accepted", 1).await;
    assert!(!forwarder.output().contains("HTTP 404; check"), "{}", forwarder.output());
    let texts = team.bot_messages(OPS).await.into_iter().filter_map(|message| message.text);
    assert_eq!(Vec::from_iter(texts.filter(|text| text.contains("Deploy"))), [""; 0]);
    team.assert_no_unknown_methods().await;
}

/// The waiting event must outlast this.
async fn restart_with_a_wrong_secret(team: &mut Team, port: u16) {
    let name = "SLACK_SIGNING_SECRET".to_owned();
    let secret = team.settings.insert(name.clone(), "another secret".to_owned()).unwrap();
    let mut forwarder = start_forwarder(team, port, PATH);
    eventually("the forwarder gives up", async || forwarder.exit_code().is_some()).await;
    assert_eq!(forwarder.exit_code(), Some(2), "{}", forwarder.output());
    team.settings.insert(name, secret);
}

/// Runs the manual's command line in a shell.
fn start_forwarder(team: &Team, port: u16, path: &str) -> Program {
    let mut lines = MANUAL.lines().filter_map(|line| line.trim().strip_prefix("$ "));
    let line = lines.find(|line| line.contains("chatctl bot forward")).unwrap();
    // With `exec`, signals reach the forwarder.
    let line = replaced(line, &[(&format!(":3000{PATH}"), &format!(":{port}{path}"))]);
    let line = format!("exec env {line}");
    let mut program = Program::new(team, &["sh", "-c", &line]);
    let chatctl = PROGRAMS.chatctl();
    let directory = Path::new(&chatctl).parent().unwrap().display();
    program.command.env("PATH", format!("{directory}:{}", std::env::var("PATH").unwrap()));
    let endpoints = [VICTIM, SURVIVOR].map(|id| team.cluster.url(id)).join(",");
    program.command.env("HOLDFAST_ENDPOINTS", endpoints);
    program.start()
}

/// Runs a command twice and clicks once. Chat works while each of these waits.
async fn call_the_hanging_app(team: &Team, question: u64) {
    let ops = OPS.parse().unwrap();
    for _ in 0..2 {
        let command = team.owner.run_slash_command("deploy", &ops, "never");
        let (reply, _) = tokio::join!(command, team.send(OPS, "chat goes on"));
        assert_eq!(reply.unwrap_err().code(), "bot_silent");
    }
    let button = &message_json(team, question).await["buttons"][0]["id"];
    let click = format!("POST /v1/messages/{question}/buttons/{}", button.as_str().unwrap());
    let response = team.cluster.api_as(&team.owner, SURVIVOR).request(&click).send().await.unwrap();
    assert!(response.text().await.unwrap().contains("bot_silent"));
}

async fn mention(team: &Team) -> u64 {
    team.send(OPS, &format!("@{BOT} are you there?")).await
}

async fn wait_for_replies(team: &Team, mentions: &BTreeSet<u64>) {
    eventually("every mention has a reply", async || {
        let replies = team.bot_messages(OPS).await.into_iter();
        mentions.is_subset(&replies.filter_map(|reply| reply.reply_to).collect())
    })
    .await;
}

async fn wait_for_output(program: &Program, text: &str, count: usize) {
    eventually(text, async || program.output().matches(text).count() >= count).await;
}

/// The number of replies cannot show this, because Bolt may repeat a post during an election.
fn assert_accepted_once(forwarder: &Program) {
    let (output, mut ids) = (forwarder.output(), BTreeSet::new());
    for line in output.lines().filter(|line| line.contains(" accepted: ")) {
        assert!(ids.insert(line.split(' ').next()), "{line} is a duplicate");
    }
    assert!(!output.contains("are you there") && !output.contains("shared secret"));
}

fn signal(program: &Program, signal: Signal) {
    let id = program.child.as_ref().unwrap().id().unwrap();
    kill_process(Pid::from_raw(id.try_into().unwrap()).unwrap(), signal).unwrap();
}
