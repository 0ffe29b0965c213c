//! Executes the rows of the table, and keeps their variables.

use std::{
    fmt,
    path::{Path, PathBuf},
    process::Stdio,
    time::{Duration, UNIX_EPOCH},
};

use anyhow::{Context as _, Result, bail, ensure};
use harness::{
    api::Api,
    cluster::{Cluster, PASSWORD},
};
use serde_json::{Value, json};
use tokio::{net::TcpListener, process::Command, task::JoinSet};
use uuid::Uuid;

use super::{
    socket,
    table::{self, Row, Section, first_word, route_of, routes_in},
};
use crate::kit::{
    build::Build,
    endpoint::{Endpoint, Socket},
    large_node,
    wide_team::{Facts, await_idle},
    zipf_text,
};

const PNG: &[u8] = include_bytes!("../../../../bin/node/assets/icon-192.png");
/// The keys of the example in RFC 8291.
const PUSH_KEYS: &str = r#"{"auth":"BTBZMqHH6r4Tts7J_aSIgg","p256dh":
    "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4"}"#;
const BUTTON: &str = r#"[{"type":"actions","elements":
    [{"type":"button","action_id":"approve","text":{"type":"plain_text","text":"Approve"}}]}]"#;
/// The HTTP client's own timeout, which is longer than that of any row.
const REQUEST_TIME_MAX: Duration = Duration::from_mins(10);

/// The error for an operation that an older build does not have.
#[derive(Debug)]
pub(super) struct NotInBuild;

impl fmt::Display for NotInBuild {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("not in this build")
    }
}

pub(super) struct Runner<'a> {
    build: &'a Build,
    cluster: &'a mut Cluster,
    /// The home of `chatctl`, which also holds backups and exports.
    dir: PathBuf,
    /// The node that gets the calls, which is the leader.
    node: u64,
    api: Api,
    /// The routes in the node's OpenAPI document.
    routes: Vec<String>,
    variables: Facts,
    runs: u64,
    socket: Option<Socket>,
    bots: JoinSet<Result<()>>,
    _receiver: JoinSet<std::io::Result<()>>,
}

impl<'a> Runner<'a> {
    /// Runs the table's section `set up`.
    pub(super) async fn sign_in(
        build: &'a Build,
        cluster: &'a mut Cluster,
        facts: &Facts,
        dir: &Path,
    ) -> Result<Self> {
        // It accepts webhooks, slash commands and push messages.
        let (listener, mut receiver) = (TcpListener::bind("127.0.0.1:0").await?, JoinSet::new());
        let mut variables = facts.clone();
        variables.extend(
            [
                ("receiver", format!("http://{}/in", listener.local_addr()?)),
                ("dir", dir.display().to_string()),
                ("node_dir", cluster.node_dir(1).display().to_string()),
                ("password", PASSWORD.to_owned()),
                ("common", zipf_text::word(1)),
                ("absent", zipf_text::word(zipf_text::ABSENT_RANK)),
                ("tomorrow", (jiff::Timestamp::now() + Duration::from_hours(24)).to_string()),
                ("last_seq", u32::MAX.to_string()),
                ("png_bytes", PNG.len().to_string()),
                // `a.png` in Base64.
                ("png_name", "filename YS5wbmc=".to_owned()),
                ("push_keys", PUSH_KEYS.to_owned()),
                ("button", BUTTON.to_owned()),
            ]
            .map(|(name, value)| (name.to_owned(), value)),
        );
        receiver
            .spawn(axum::serve(listener, axum::Router::new().fallback(async || ())).into_future());
        let api = cluster.api(1);
        let routes = routes_in(&api.get("/v1/openapi.json").await);
        let (dir, bots) = (dir.to_owned(), JoinSet::new());
        let mut runner = Self {
            build,
            cluster,
            dir,
            node: 1,
            api,
            routes,
            variables,
            runs: 0,
            socket: None,
            bots,
            _receiver: receiver,
        };
        for block in table::blocks().iter().filter(|block| block.section == Section::SetUp) {
            for row in &block.rows {
                runner.call(row).await.with_context(|| row.name())?;
            }
        }
        runner.follow_leader().await?;
        Ok(runner)
    }

    /// Directs further calls to the leader, and returns its term.
    pub(super) async fn follow_leader(&mut self) -> Result<u64> {
        let ids = self.cluster.ids();
        let owner = self.cluster.client_with(&ids, Some(self.expand("$owner")?));
        self.node = self.cluster.leader(&owner).await;
        self.api = self.api.on(self.node);
        self.set("follower", self.node % ids.len() as u64 + 1);
        Ok(owner.cluster().await?.term)
    }

    /// Returns the process of the node that gets the calls, if it runs.
    pub(super) fn pid(&self) -> Option<u32> {
        self.cluster.is_started(self.node).then(|| self.cluster.pid(self.node))
    }

    /// Returns a client of `sender`, with connections of its own.
    pub(super) fn sender_api(&self) -> Result<Api> {
        Ok(self.cluster.api(self.node).with_token(&self.expand("$sender")?))
    }

    /// Closes the sockets of the previous run of a block, and renews the variables that are unique to a run.
    pub(super) fn begin_block(&mut self) {
        self.runs += 1;
        self.set("n", self.runs);
        self.set("hash", format!("{:064x}", self.runs));
        self.set("uuid", Uuid::now_v7());
        self.socket = None;
        self.bots = JoinSet::new();
    }

    /// Restarts all nodes, which ends the work of a call that has timed out.
    pub(super) async fn restart(&mut self) -> Result<()> {
        let mut running = self.cluster.ids();
        running.retain(|id| self.cluster.is_started(*id));
        self.cluster.kill_all(&running);
        self.cluster.spawn_all().await;
        await_idle(self.cluster).await?;
        self.follow_leader().await.map(drop)
    }

    /// Makes a row's call, and stores its captures. Anything but success is an error.
    pub(super) async fn call(&mut self, row: &Row) -> Result<()> {
        let response = Box::pin(self.dispatch(row)).await?;
        for (name, pointer) in &row.captures {
            let value =
                response.pointer(pointer).with_context(|| format!("no {pointer} in {response}"))?;
            self.set(name, value.as_str().map_or_else(|| value.to_string(), str::to_owned));
        }
        Ok(())
    }

    async fn dispatch(&mut self, row: &Row) -> Result<Value> {
        let token =
            if row.actor == "-" { String::new() } else { self.expand(&format!("${}", row.actor))? };
        let (api, arguments) = (self.api.with_token(&token), self.expand(row.arguments)?);
        let (target, rest) = first_word(&arguments);
        match row.verb {
            _ if row.http().is_some() => self.http(&api, row).await,
            "slack" => slack(&api, target, rest).await,
            "mcp" => mcp(&api, target, rest).await,
            "chatctl" | "node" => self.command(row, &token).await,
            "connect" => self.connect(&token, &arguments).await,
            "frame" => {
                socket::send_frame(self.socket()?, target, serde_json::from_str(rest)?).await
            }
            "request" => {
                socket::send_frame(self.socket()?, "request", request_frame(&token, target, rest)?)
                    .await
            }
            "await" => socket::read_until(self.socket()?, &arguments).await,
            "serve" => {
                self.bots.spawn(socket::serve_bot(&Endpoint::of(self.cluster)?, target).await?);
                Ok(Value::Null)
            }
            "totp" => totp_code(target, rest.parse().unwrap_or(0)),
            "ts" => {
                let time: jiff::Timestamp = target.parse()?;
                Ok(format!("{}.{:06}", time.as_second(), time.subsec_microsecond()).into())
            }
            "tail" => Ok(target.rsplit(['/', '=']).next().into()),
            "stop" => large_node::stop(self.cluster).await.map(|()| Value::Null),
            "start" => self.restart().await.map(|()| Value::Null),
            "checkpoint" => large_node::replace_checkpoints(self.cluster).await.map(Value::from),
            verb => bail!("unknown verb {verb}"),
        }
    }

    async fn http(&self, api: &Api, row: &Row) -> Result<Value> {
        let (path, mut rest) = first_word(row.arguments);
        let path = self.expand(path)?;
        let path = path.strip_prefix(self.cluster.url(self.node)).unwrap_or(&path);
        if path.starts_with("/v1/") && route_of(&self.routes, row.verb, path).is_none() {
            bail!(NotInBuild);
        }
        let mut request = api.request(&format!("{} {path}", row.verb));
        while rest.starts_with(char::is_alphabetic) {
            let header;
            (header, rest) = first_word(rest);
            let (name, value) = header.split_once(':').context("a header is NAME:VALUE")?;
            request = request.header(name, self.expand(value)?);
        }
        request = match rest {
            "" => request,
            "<png>" => request.header("Content-Type", "image/png").body(PNG),
            json => request.header("Content-Type", "application/json").body(self.expand(json)?),
        };
        let is_search = path.starts_with("/v1/search?");
        let mut page = fetch(request, is_search || !row.captures.is_empty()).await?;
        // A search returns early, so its first page may be only a part of the work.
        while is_search
            && page["items"][0].is_null()
            && let Some(next) = page["next"].as_str()
        {
            page = fetch(api.request(&format!("GET {path}&next={next}")), true).await?;
        }
        Ok(page)
    }

    async fn command(&self, row: &Row, token: &str) -> Result<Value> {
        let is_chatctl = row.verb == "chatctl";
        let mut command =
            Command::new(if is_chatctl { self.build.chatctl()? } else { self.build.node.clone() });
        command.env_clear().env("HOME", &self.dir).stdin(Stdio::null()).kill_on_drop(true);
        if is_chatctl {
            command.env("HOLDFAST_TOKEN", token).arg("--ca").arg(self.cluster.ca());
            command.args(["--timeout", "10m", "--endpoint", self.cluster.url(self.node)]);
        }
        for argument in row.arguments.split_whitespace() {
            command.arg(self.expand(argument)?);
        }
        let output = command.output().await?;
        let [stdout, stderr] =
            [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
        ensure!(!stderr.contains("unrecognized subcommand"), NotInBuild);
        ensure!(output.status.success(), "{}: {stderr}{stdout}", output.status);
        Ok(Value::Null)
    }

    async fn connect(&mut self, token: &str, arguments: &str) -> Result<Value> {
        let (hello, until) = arguments.split_once(" until ").unwrap_or((arguments, ""));
        let mut hello: Value = serde_json::from_str(hello)?;
        (hello["type"], hello["token"]) = ("hello".into(), token.into());
        let (socket, _) = Endpoint::of(self.cluster)?.subscribe(0, "", &hello).await?;
        let socket = self.socket.insert(socket);
        if until.is_empty() { Ok(Value::Null) } else { socket::read_until(socket, until).await }
    }

    fn socket(&mut self) -> Result<&mut Socket> {
        self.socket.as_mut().context("the block has no `connect` row")
    }

    fn set(&mut self, name: &str, value: impl ToString) {
        self.variables.insert(name.to_owned(), value.to_string());
    }

    /// Replaces each `$name` with its value.
    fn expand(&self, text: &str) -> Result<String> {
        let mut parts = text.split('$');
        let mut expanded = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let end = part.find(|it: char| !it.is_ascii_lowercase() && it != '_');
            let (name, rest) = part.split_at(end.unwrap_or(part.len()));
            expanded += self.variables.get(name).with_context(|| format!("${name} is not set"))?;
            expanded += rest;
        }
        Ok(expanded)
    }
}

/// Reads a successful response to its end. An export is large, so the body is kept only if it is `needed`.
async fn fetch(request: reqwest::RequestBuilder, is_needed: bool) -> Result<Value> {
    let mut response = request.timeout(REQUEST_TIME_MAX).send().await?;
    let status = response.status();
    ensure!(status.is_success(), "{status}: {}", response.text().await?);
    if is_needed {
        return Ok(response.json().await?);
    }
    while response.chunk().await?.is_some() {}
    Ok(Value::Null)
}

async fn slack(api: &Api, method: &str, arguments: &str) -> Result<Value> {
    let request = api.request_with(
        &format!("POST /slack/api/{method}"),
        &serde_json::from_str(arguments)?,
        None,
    );
    let response = fetch(request, true).await?;
    ensure!(response["error"] != "unknown_method", NotInBuild);
    ensure!(response["ok"] == true, "{response}");
    Ok(response)
}

async fn mcp(api: &Api, tool: &str, arguments: &str) -> Result<Value> {
    let params = json!({"name": tool, "arguments": serde_json::from_str::<Value>(arguments)?});
    let call = json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params});
    let request =
        api.request_with("POST /mcp", &call, None).header("MCP-Protocol-Version", "2025-11-25");
    let response = fetch(request, true).await?;
    ensure!(response["result"].is_object() && response["result"]["isError"] != true, "{response}");
    Ok(response)
}

fn request_frame(token: &str, method: &str, arguments: &str) -> Result<Value> {
    let (path, body) = first_word(arguments);
    let headers =
        json!({"Authorization": format!("Bearer {token}"), "Content-Type": "application/json"});
    let body = if body.is_empty() { Value::Null } else { serde_json::from_str(body)? };
    Ok(json!({"id": 1, "method": method, "path": path, "headers": headers, "body": body}))
}

fn totp_code(seed: &str, ahead_s: u64) -> Result<Value> {
    let secret = totp_rs::Secret::try_from_base32(seed).ok().context("the seed is not Base32")?;
    let totp = totp_rs::Builder::new().with_secret(secret).build_noncompliant();
    Ok(totp.generate(UNIX_EPOCH.elapsed()?.as_secs() + ahead_s).to_string().into())
}
