//! An app of Slack's Bolt library answers a slash command, and the manual's snippet verifies the same request.

use std::{net::TcpListener, os::fd::OwnedFd, process::Stdio};

use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use tests::{
    cluster::Cluster,
    prerequisites::{program, python_module, require},
    uploader::Uploader,
};
use tokio::{io::AsyncReadExt as _, process::Command};

use crate::PROGRAMS;

const MANUAL: &str = include_str!("../../docs/api/slash-commands.md");
/// Its arguments are the secret and the snippet, and it serves the socket on its standard input. `authorize` stands
/// in for the one call that Bolt makes to Slack itself.
const APP: &str = r#"
import socket, sys
from wsgiref.simple_server import make_server
from slack_bolt import App
from slack_bolt.adapter.wsgi import SlackRequestHandler
from slack_bolt.authorization import AuthorizeResult

secret, snippet = sys.argv[1:]
app = App(signing_secret=secret, authorize=lambda team_id: AuthorizeResult(enterprise_id=None, team_id=team_id))

@app.command("/deploy")
def deploy(ack, command, request):
    headers = {name: values[0] for name, values in request.headers.items()}
    exec(snippet, {"secret": secret, "body": request.raw_body, "headers": headers})
    ack(text=f"<@{command['user_id']}>: done in <#{command['channel_id']}>", response_type="in_channel")

server = make_server("127.0.0.1", 0, SlackRequestHandler(app))
server.socket = socket.socket(fileno=0)
print("ready", flush=True)
server.serve_forever()
"#;

#[tokio::test(flavor = "multi_thread")]
async fn a_bolt_app_accepts_the_signature_and_its_reply_shows_who_ran_the_command() {
    require(program("setpriv", "util-linux"));
    require(python_module("slack_bolt"));
    require(python_module("standardwebhooks"));
    let cluster = Cluster::start_with(PROGRAMS, 1, "[outbound]\nallow = ['127.0.0.1']").await;
    let owner = cluster.owner().await;
    owner.create_channel("ops", false, None).await.unwrap();
    let api = Uploader::new(&cluster, &[1], &owner.token().unwrap());
    let call = async |method, path, status, body: Value| -> Value {
        let response = api.request_with_retry(method, path, status, |it| {
            if body.is_null() { it } else { it.json(&body) }
        });
        response.await.json().await.unwrap()
    };
    call(Method::POST, "/v1/bots", StatusCode::CREATED, json!({"name": "deployer"})).await;
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/slack/events", listener.local_addr().unwrap());
    let set = || {
        call(
            Method::PUT,
            "/v1/commands/deploy",
            StatusCode::OK,
            json!({"bot": "deployer", "url": url}),
        )
    };
    let snippet = MANUAL.split("```").find_map(|part| part.strip_prefix("python\n")).unwrap();
    let mut command = Command::new("setpriv");
    command.args([
        "--pdeathsig",
        "KILL",
        "python3",
        "-c",
        APP,
        set().await["secret"].as_str().unwrap(),
        snippet,
    ]);
    let mut app = command
        .stdin(OwnedFd::from(listener))
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    app.stdout.as_mut().unwrap().read_u8().await.unwrap();

    let ops = "#ops".parse().unwrap();
    assert!(owner.run_slash_command("deploy", &ops, "hunter2 ü&").await.unwrap().posted);
    let me = owner.me().await.unwrap().name;
    let page = call(Method::GET, "/v1/channels/ops/messages", StatusCode::OK, Value::Null).await;
    let reply = &page["items"][0];
    assert_eq!(reply["text"], format!("@{me}: done in #ops"));
    assert_eq!([&reply["command"], &reply["command_by"]], ["deploy", &me]);
    assert!(!reply.to_string().contains("hunter2"));

    set().await;
    let error = owner.run_slash_command("deploy", &ops, "").await.unwrap_err();
    assert!(error.to_string().contains("401"), "Bolt refuses another secret: {error}");
}
