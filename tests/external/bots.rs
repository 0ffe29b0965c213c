//! The API guide's example bots reply to each message exactly once, although the leader and the bots are killed.

use std::{
    fs::{self, File},
    path::PathBuf,
    process::Stdio,
};

use holdfast_client::{Client, HistoryQuery, Message};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use tests::{
    cluster::{Cluster, eventually},
    prerequisites::{program, python_module, require},
    uploader::Uploader,
    workload::{cluster_with_channel, outgoing},
};
use tokio::process::{Child, Command};

use crate::PROGRAMS;

const PYTHON_BOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/api/examples/word_count.py");
/// The number of messages that are sent at a time.
const BATCH: usize = 6;

struct Bot {
    name: &'static str,
    token: String,
    token_id: String,
    cursor: PathBuf,
    log: PathBuf,
    command: Command,
    child: Child,
}

impl Bot {
    /// Creates a bot in `#general`, and starts its program on these nodes.
    async fn create(
        name: &'static str,
        program: &[&str],
        cluster: &Cluster,
        owner: &Client,
        nodes: &[u64],
    ) -> Self {
        let api = Uploader::new(cluster, nodes, &owner.token().unwrap());
        let create = async |path, body: Value| -> Value {
            let created = api
                .request_with_retry(Method::POST, path, StatusCode::CREATED, |it| it.json(&body));
            created.await.json().await.unwrap()
        };
        create("/v1/bots", json!({"name": name})).await;
        let created = create("/v1/tokens", json!({"label": "example", "bot": name})).await;
        let [token, token_id] =
            ["token", "id"].map(|key| created[key].as_str().unwrap().to_owned());
        owner.invite("general", name).await.unwrap();

        let [cursor, log] = ["cursor", "log"].map(|it| cluster.dir().join(format!("{name}.{it}")));
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL"]).args(program).arg(&cursor);
        command.args(nodes.iter().map(|id| cluster.url(*id)));
        command.env_clear().env("PATH", std::env::var_os("PATH").unwrap());
        command.env("HOLDFAST_TOKEN", &token).env("SSL_CERT_FILE", cluster.ca());
        command.stdin(Stdio::null()).stderr(File::create(&log).unwrap()).kill_on_drop(true);
        let child = command.spawn().unwrap();
        Self { name, token, token_id, cursor, log, command, child }
    }

    /// Waits until the bot has stored a cursor of at least `index`.
    async fn reaches(&mut self, index: u64) {
        eventually(&format!("{} has processed entry {index}", self.name), async || {
            assert_eq!(self.child.try_wait().unwrap(), None, "{} has exited", self.name);
            fs::read_to_string(&self.cursor).is_ok_and(|it| it.parse::<u64>().unwrap() >= index)
        })
        .await;
    }

    fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap()
    }
}

impl Drop for Bot {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("--- {} ---\n{}", self.name, self.log());
        }
    }
}

async fn send(sender: &Client, to: &str, text: &str) -> u64 {
    sender.send(&outgoing(to.parse().unwrap(), text)).await.unwrap().id
}

/// Sends messages of three words, and adds their ids to `sent`.
async fn send_batch(sender: &Client, sent: &mut Vec<u64>) {
    for _ in 0..BATCH {
        sent.push(send(sender, "#general", "one two three").await);
    }
}

async fn history(reader: &Client, of: &str) -> Vec<Message> {
    let query = HistoryQuery { limit: Some(200), ..HistoryQuery::default() };
    let page = reader.history(&of.parse().unwrap(), query).await.unwrap();
    assert!(!page.more_before, "the bots reply too often");
    page.items
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_bots_reply_exactly_once() {
    require(program("setpriv", "util-linux"));
    require(python_module("websockets.sync.client"));
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    // The bots connect to the leader first.
    let leader = cluster.leader(&owner).await;
    let mut nodes = cluster.ids();
    nodes.sort_by_key(|id| *id != leader);
    let mut bots = [
        Bot::create("rust", &[&PROGRAMS.alias("word_count")], &cluster, &owner, &nodes).await,
        Bot::create("python", &["python3", PYTHON_BOT], &cluster, &owner, &nodes).await,
    ];
    for bot in &mut bots {
        bot.reaches(0).await;
    }

    let mut sent = Vec::new();
    send_batch(&owner, &mut sent).await;
    cluster.kill(leader);
    send_batch(&owner, &mut sent).await;
    for bot in &mut bots {
        bot.reaches(sent[BATCH]).await;
    }
    send_batch(&owner, &mut sent).await;
    for bot in &mut bots {
        bot.child.kill().await.unwrap();
    }

    // The bots miss these changes, and the edit changes the reply to a message that they have answered.
    send_batch(&owner, &mut sent).await;
    owner.edit(sent[0], "one").await.unwrap();
    owner.delete(send(&owner, "#general", "never mind").await).await.unwrap();
    for bot in &mut bots {
        // As if it had been killed between a reply and storing its cursor, for each message.
        fs::write(&bot.cursor, (sent[0] - 1).to_string()).unwrap();
        bot.child = bot.command.spawn().unwrap();
    }
    for bot in &mut bots {
        bot.reaches(*sent.last().unwrap()).await;
    }
    // Each bot has seen all replies of the other once it has answered this message.
    for bot in &mut bots {
        let direct = format!("@{}", bot.name);
        bot.reaches(send(&owner, &direct, "hello").await).await;
        assert_eq!(history(&owner, &direct).await[1].text.as_deref(), Some("Words: 1"));
    }

    let messages = history(&owner, "#general").await;
    let expected: Vec<_> = sent.iter().map(|id| (Some(*id), Some("Words: 3"))).collect();
    for bot in &mut bots {
        let replies = messages.iter().filter(|message| message.author == bot.name);
        let replies: Vec<_> = replies.map(|it| (it.reply_to, it.text.as_deref())).collect();
        assert_eq!(replies, expected, "{}", bot.name);
        assert!(bot.log().contains("request_id_conflict"));

        let api = Uploader::new(&cluster, &nodes[1..], &owner.token().unwrap());
        let path = format!("/v1/tokens/{}", bot.token_id);
        api.request_with_retry(Method::DELETE, &path, StatusCode::NO_CONTENT, |it| it).await;
        eventually("a bot exits when its token is revoked", async || {
            bot.child.try_wait().unwrap().is_some_and(|status| status.code() == Some(1))
        })
        .await;
        assert!(!bot.log().contains(&bot.token));
    }
}
