//! The manual's Bolt bots run as printed, and both of Slack's SDKs upload and download a file.

use reqwest::{Method, StatusCode};
use serde_json::Value;
use tests::{
    cluster::Cluster,
    prerequisites::{python_module, require},
    uploader::random_bytes,
};

use super::{BOT, NODE_CONFIG, OPS, Program, Team, example, plaintext_cluster};
use crate::PROGRAMS;

/// Larger than one log entry, and than the limit on other requests.
const FILE_BYTES: usize = 1_200_000;

const NODE_UPLOAD: &str = r"
import assert from 'node:assert';
import { readFileSync } from 'node:fs';
import { WebClient } from '@slack/web-api';

const { SLACK_BOT_TOKEN: token, SLACK_API_URL: slackApiUrl } = process.env;
const client = new WebClient(token, { slackApiUrl });
const { channel, ts } = await client.chat.postMessage({ channel: '#ops', text: 'Build failed' });
await client.filesUploadV2({
  channel_id: channel, thread_ts: ts, file: './build.log', filename: 'build.log', initial_comment: 'The *log*',
});
const { messages } = await client.conversations.replies({ channel, ts });
const response = await fetch(messages[1].files[0].url_private, { headers: { authorization: `Bearer ${token}` } });
assert(readFileSync('build.log').equals(Buffer.from(await response.arrayBuffer())));
";

const PYTHON_UPLOAD: &str = r##"
import os
from urllib.request import Request, urlopen
from slack_sdk import WebClient

client = WebClient(os.environ["SLACK_BOT_TOKEN"], base_url=os.environ["SLACK_API_URL"])
root = client.chat_postMessage(channel="#ops", text="Build failed")
channel, ts = root["channel"], root["ts"]
client.files_upload_v2(channel=channel, thread_ts=ts, file="./build.log", initial_comment="The *log*")
url = client.conversations_replies(channel=channel, ts=ts)["messages"][1]["files"][0]["url_private"]
response = urlopen(Request(url, headers={"Authorization": f"Bearer {client.token}"}))
assert response.read() == open("build.log", "rb").read()
"##;

pub(super) fn javascript_bot(team: &Team) -> Program {
    Program::new(team, &["node", "bot.mjs"]).npm_packages("").file("bot.mjs", example("bot.mjs"))
}

#[tokio::test(flavor = "multi_thread")]
async fn bolt_for_javascript() {
    let team = Team::on(Cluster::start_with(PROGRAMS, 3, NODE_CONFIG).await).await;
    let mut bot = javascript_bot(&team).start();
    check_mention(&team, &mut bot).await;
    check_click(&team, check_command(&team).await).await;
    let upload = Program::new(&team, &["node", "upload.mjs"]).npm_packages("");
    check_upload(&team, upload.file("upload.mjs", NODE_UPLOAD)).await;
    team.assert_no_unknown_methods().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn bolt_for_python() {
    require(python_module("slack_bolt.adapter.socket_mode.websocket_client"));
    let team = Team::on(Cluster::start_with(PROGRAMS, 3, NODE_CONFIG).await).await;
    let bot = Program::new(&team, &["python3", "bot.py"]);
    let mut bot = bot.file("bot.py", example("bot.py")).start();
    check_mention(&team, &mut bot).await;
    check_click(&team, check_command(&team).await).await;
    check_upload(&team, Program::new(&team, &["python3", "-c", PYTHON_UPLOAD])).await;
    team.assert_no_unknown_methods().await;
}

/// This client uses TLS only on port 443. It also leaves the port out of `Host`, which must not affect `response_url`.
#[tokio::test(flavor = "multi_thread")]
async fn bolt_for_python_with_the_built_in_socket_client() {
    require(python_module("slack_bolt"));
    let team = Team::on(plaintext_cluster().await).await;
    let code = example("bot.py").replace(".websocket_client import", " import");
    assert_ne!(code, example("bot.py"));
    let mut bot = Program::new(&team, &["python3", "-c", &code]).start();
    check_mention(&team, &mut bot).await;
    check_click(&team, check_command(&team).await).await;
}

pub(super) async fn check_mention(team: &Team, bot: &mut Program) {
    team.wait_until_connected(bot, &format!("@{BOT}")).await;
    team.send(OPS, "this is not for the bot").await;
    let mention = team.send(OPS, &format!("good morning, @{BOT}")).await;
    let reply = team.reply(OPS, "Hello").await;
    let me = team.owner.me().await.unwrap().name;
    assert_eq!((reply.text, reply.reply_to), (Some(format!("Hello, @{me}!")), Some(mention)));
    assert!(reply.thread_only && reply.bot);
}

/// Returns the id of the message with the button.
pub(super) async fn check_command(team: &Team) -> u64 {
    let ops = OPS.parse().unwrap();
    let reply = team.owner.run_slash_command("deploy", &ops, "web & ü").await.unwrap();
    assert_eq!((reply.posted, reply.text), (false, None));
    team.reply(OPS, "Deploy web & ü?").await.id
}

pub(super) async fn check_click(team: &Team, question: u64) {
    let button = &message_json(team, question).await["buttons"][0];
    assert_eq!(button["label"], "Approve");
    // The bot's socket is on the first node.
    let node = *team.cluster.ids().last().unwrap();
    let line = format!("POST /v1/messages/{question}/buttons/{}", button["id"].as_str().unwrap());
    let click = async || {
        team.cluster.api_as(&team.owner, node).request(&line).send().await.unwrap().status()
    };
    assert_eq!(click().await, StatusCode::NO_CONTENT);
    let me = team.owner.me().await.unwrap().name;
    assert_eq!(team.reply(OPS, &format!("@{me} approved web & ü.")).await.id, question);
    assert!(message_json(team, question).await["buttons"].is_null());
    assert_eq!(click().await, StatusCode::NOT_FOUND);
}

async fn check_upload(team: &Team, program: Program) {
    let content = random_bytes("log", FILE_BYTES);
    program.file("build.log", &content).run(0).await;
    let message = team.reply(OPS, "The **log**").await;
    assert_eq!(message.reply_to, Some(team.reply(OPS, "Build failed").await.id));
    team.assert_file(&message, &content).await;
    assert_eq!(message.files[0].name, "build.log");
}

/// Returns a message with the fields that the client library lacks.
pub(super) async fn message_json(team: &Team, id: u64) -> Value {
    let (api, path) = (team.api(), format!("/v1/messages/{id}"));
    let response = api.request_with_retry(Method::GET, &path, StatusCode::OK, |it| it).await;
    response.json().await.unwrap()
}
