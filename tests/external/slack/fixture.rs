//! A team with the manual's bot, and a way to run programs that were written for Slack.
//!
//! Invariant: no program reaches Slack. Python and Node load a guard that ends the process before it looks up or
//! connects to anything but the bot's URL. Alertmanager has no default URL.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::Stdio,
    time::{Duration, Instant},
};

use holdfast_client::{Client, Message, Outgoing};
use reqwest::Url;
use tempfile::TempDir;
use tests::{
    cluster::{Cluster, WAIT_TIMEOUT, eventually},
    delivery::full_history,
    operator_cli::chatctl_of,
    prerequisites::{Missing, program, require},
    uploader::Uploader,
};
use tokio::process::{Child, Command};

use crate::PROGRAMS;

pub(crate) const MANUAL: &str = include_str!("../../../docs/api/slack.md");
const DIR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/external/slack");
const NODE_GUARD: &str = include_str!("guard.cjs");
pub(crate) const PYTHON_GUARD: &str = include_str!("guard.py");
pub(crate) const BOT: &str = "deploy";
/// The channel of the manual's examples.
pub(crate) const OPS: &str = "#ops";
/// The channel in which a test waits for the bot to connect.
pub(crate) const LOBBY: &str = "#lobby";

/// Returns the manual's code block whose first line is a comment with this name.
pub(crate) fn example(name: &str) -> &'static str {
    let mut blocks = MANUAL.split("```").skip(1).step_by(2).filter_map(|it| it.split_once('\n'));
    let found = blocks.find(|(_, code)| code.lines().next().is_some_and(|it| it.ends_with(name)));
    found.unwrap_or_else(|| panic!("the manual has no {name}")).1
}

/// Starts one node without TLS.
pub(crate) async fn plaintext_cluster() -> Cluster {
    let mut cluster = Cluster::init(PROGRAMS, 1);
    cluster.serve_plaintext();
    cluster.spawn_all().await;
    cluster
}

/// A cluster with the manual's bot.
pub(crate) struct Team {
    pub(crate) cluster: Cluster,
    pub(crate) owner: Client,
    /// The environment variables that `chatctl` printed.
    pub(crate) settings: BTreeMap<String, String>,
}

impl Team {
    /// Runs the `chatctl` commands of the manual.
    pub(crate) async fn on(cluster: Cluster) -> Self {
        let (owner, home) = (cluster.owner().await, tempfile::tempdir().unwrap());
        for channel in [OPS, LOBBY] {
            owner.create_channel(channel.trim_start_matches('#'), false, None).await.unwrap();
        }
        let mut stdout = String::new();
        for line in MANUAL.lines().filter_map(|line| line.trim().strip_prefix("$ chatctl ")) {
            let mut command = chatctl_of(home.path(), &cluster, &cluster.ids());
            command.env("HOLDFAST_TOKEN", owner.token().unwrap());
            let output = command.args(line.split(' ').take_while(|it| *it != ">")).output();
            let output = output.unwrap();
            assert!(output.status.success(), "{line}: {output:?}");
            stdout = String::from_utf8(output.stdout).unwrap();
        }
        owner.invite(LOBBY.trim_start_matches('#'), BOT).await.unwrap();
        let settings = stdout.lines().map(|line| line.split_once('=').unwrap());
        let settings = settings.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        Self { cluster, owner, settings }
    }

    pub(crate) fn api_url(&self) -> &str {
        &self.settings["SLACK_API_URL"]
    }

    pub(crate) async fn send(&self, to: &str, text: &str) -> u64 {
        let (to, text) = (to.parse().unwrap(), text.to_owned());
        let request_id = Some(self.owner.request_id());
        let message = Outgoing { to, text, reply_to: None, after_request: None, request_id };
        let mut sent = None;
        eventually("a message is accepted", async || {
            sent = self.owner.send(&message).await.ok();
            sent.is_some()
        })
        .await;
        sent.unwrap().id
    }

    pub(crate) async fn bot_messages(&self, of: &str) -> Vec<Message> {
        let mut messages = full_history(&self.owner, &of.parse().unwrap()).await;
        messages.retain(|message| message.author == BOT);
        messages
    }

    /// Waits for a message of the bot that contains `text`.
    pub(crate) async fn reply(&self, of: &str, text: &str) -> Message {
        let mut found = None;
        eventually(&format!("the bot posts {text:?} in {of}"), async || {
            let mut messages = self.bot_messages(of).await.into_iter();
            found = messages.find(|it| it.text.as_ref().is_some_and(|it| it.contains(text)));
            found.is_some()
        })
        .await;
        found.unwrap()
    }

    /// Sends `text` until the bot replies, because its first socket gets no earlier events.
    pub(crate) async fn wait_until_connected(&self, bot: &mut Program, text: &str) {
        let started = Instant::now();
        while self.bot_messages(LOBBY).await.is_empty() {
            assert_eq!(bot.exit_code(), None, "the bot has exited");
            // Python and Node start slowly on a busy machine.
            assert!(started.elapsed() < 2 * WAIT_TIMEOUT, "the bot does not reply");
            self.send(LOBBY, text).await;
            tokio::time::sleep(Duration::from_millis(300)).await;
        }
    }

    pub(crate) fn api(&self) -> Uploader {
        Uploader::new(&self.cluster, &self.cluster.ids(), &self.owner.token().unwrap())
    }

    /// Checks that a message has exactly one file, with this content.
    pub(crate) async fn assert_file(&self, message: &Message, content: &[u8]) {
        let [file] = &message.files[..] else { panic!("{message:?}") };
        assert!(self.api().get(&file.id.to_string()).await == content, "{file:?} differs");
    }

    pub(crate) async fn assert_no_unknown_methods(&self) {
        assert_eq!(self.owner.bots().await.unwrap()[0].unknown_methods, [""; 0]);
    }
}

/// A program in a directory of its own. It is killed on drop, and its output is printed if the test fails.
pub(crate) struct Program {
    home: TempDir,
    pub(crate) command: Command,
    pub(crate) child: Option<Child>,
}

impl Program {
    /// Prepares a command that has the bot's settings and the guards, and no other environment than `PATH`.
    pub(crate) fn new(team: &Team, words: &[&str]) -> Self {
        let home = tempfile::tempdir().unwrap();
        let mut command = Command::new(require(program("setpriv", "util-linux")));
        command.args(["--pdeathsig", "KILL"]).args(words).current_dir(home.path()).env_clear();
        command.env("PATH", std::env::var_os("PATH").unwrap()).env("HOME", home.path());
        for name in ["NODE_EXTRA_CA_CERTS", "REQUESTS_CA_BUNDLE", "SSL_CERT_FILE"] {
            command.env(name, team.cluster.ca());
        }
        let url = Url::parse(team.api_url()).unwrap();
        assert_eq!(url.host_str(), Some("127.0.0.1"));
        command.envs(&team.settings).env("ALLOWED_PORT", url.port().unwrap().to_string());
        command.env("NODE_OPTIONS", "--require ./guard.cjs");
        command.env("PYTHONPATH", home.path()).env("PYTHONUNBUFFERED", "1");
        let log = File::create(home.path().join("output.log")).unwrap();
        command.stdin(Stdio::null()).stdout(log.try_clone().unwrap()).stderr(log);
        command.kill_on_drop(true);
        let program = Self { home, command, child: None };
        program.file("guard.cjs", NODE_GUARD).file("sitecustomize.py", PYTHON_GUARD)
    }

    /// Returns what the program has printed so far.
    pub(crate) fn output(&self) -> String {
        fs::read_to_string(self.path("output.log")).unwrap_or_default()
    }

    fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    pub(crate) fn file(self, name: &str, content: impl AsRef<[u8]>) -> Self {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), content).unwrap();
        self
    }

    /// Adds the npm packages of a directory below `tests/external/slack`.
    pub(crate) fn npm_packages(self, dir: &str) -> Self {
        require(program("node", "nodejs"));
        let modules = Path::new(DIR).join(dir).join("node_modules");
        require(modules.is_dir().ok_or_else(|| Missing {
            why: format!("{} is missing", modules.display()),
            fix: format!("npm ci --prefix tests/external/slack/{dir}"),
        }));
        symlink(modules, self.path("node_modules")).unwrap();
        self
    }

    pub(crate) fn start(mut self) -> Self {
        self.child = Some(self.command.spawn().unwrap());
        self
    }

    /// Returns `None` while the program runs, and -1 after a signal.
    pub(crate) fn exit_code(&mut self) -> Option<i32> {
        let status = self.child.as_mut().unwrap().try_wait().unwrap();
        status.map(|status| status.code().unwrap_or(-1))
    }

    pub(crate) async fn run(self, exit_code: i32) {
        let mut program = self.start();
        eventually("the program exits", async || program.exit_code().is_some()).await;
        assert_eq!(program.exit_code(), Some(exit_code));
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("--- the program's output ---\n{}", self.output());
        }
    }
}
