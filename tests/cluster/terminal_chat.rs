//! `chatctl chat` in a pseudo-terminal and in a pipe, through a kill of the leader.

use std::{
    io::{self, Read as _, Write as _},
    process::{Child, Command, Stdio},
    sync::{Arc, Mutex},
    thread,
};

use holdfast_client::{Client, Outgoing, Target};
use pty_process::{Size, blocking::Pty};
use rustix::{
    process::{Pid, Signal, kill_process},
    termios::tcgetattr,
};
use tests::{
    cluster::{PASSWORD, eventually},
    delivery::full_history,
    operator_cli::{chatctl_of, stdout_of},
    workload::{cluster_with_channel, general, to_general},
};

use crate::PROGRAMS;

/// Starts every frame: the lines to print, and then the prompt.
const ERASE_PROMPT: &str = "\r\x1b[J";
const LINES: usize = 40;

/// A chat in a pseudo-terminal.
struct TerminalChat {
    child: Child,
    pty: Arc<Pty>,
    output: Arc<Mutex<Vec<u8>>>,
    original_modes: String,
}

impl TerminalChat {
    async fn start(command: &Command) -> Self {
        let (pty, device) = pty_process::blocking::open().unwrap();
        pty.resize(Size::new(24, 120)).unwrap();
        let original_modes = modes(&pty);
        let child = pty_process::blocking::Command::new(command.get_program())
            .args(command.get_args())
            .args(["--no-color", "--timeout", "30s", "chat", "#general"])
            .env_clear()
            .envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))))
            .spawn(device)
            .unwrap();
        let chat = Self { child, pty: Arc::new(pty), output: Arc::default(), original_modes };
        let (pty, output) = (Arc::clone(&chat.pty), Arc::clone(&chat.output));
        thread::spawn(move || {
            let mut buffer = [0; 4096];
            while let Ok(count @ 1..) = (&*pty).read(&mut buffer) {
                output.lock().unwrap().extend(&buffer[..count]);
            }
        });
        chat.wait_for_prompt("#general> ").await;
        chat
    }

    fn press(&self, keys: &str) {
        (&*self.pty).write_all(keys.as_bytes()).unwrap();
    }

    fn raw(&self) -> String {
        String::from_utf8_lossy(&self.output.lock().unwrap()).into_owned()
    }

    /// The rows that were not erased. The last one is the prompt.
    fn rows(&self) -> Vec<String> {
        let text = |row: &str| {
            let row = row.rsplit(ERASE_PROMPT).next().unwrap().to_owned();
            ["\x1b[?7l", "\x1b[?7h", "\x1b7", "\x1b8"]
                .iter()
                .fold(row, |row, it| row.replace(it, ""))
        };
        self.raw().split("\r\n").map(text).collect()
    }

    fn count(&self, text: &str) -> usize {
        self.rows().iter().filter(|row| row.contains(text)).count()
    }

    async fn wait_for(&self, text: &str) {
        eventually(&format!("{text:?} is shown"), async || self.count(text) > 0).await;
    }

    async fn wait_for_prompt(&self, prompt: &str) {
        let is_shown = async || self.rows().last().unwrap() == prompt;
        eventually(&format!("the prompt is {prompt:?}"), is_shown).await;
    }

    /// Waits for the exit, checks that the terminal is restored, and returns the exit code.
    async fn exit_code(&mut self) -> Option<i32> {
        eventually("the chat exits", async || self.child.try_wait().unwrap().is_some()).await;
        eventually("bracketed paste is off", async || self.raw().contains("\x1b[?2004l")).await;
        assert_eq!(modes(&self.pty), self.original_modes);
        self.child.wait().unwrap().code()
    }
}

impl Drop for TerminalChat {
    fn drop(&mut self) {
        if thread::panicking() {
            drop(writeln!(io::stderr(), "{}", self.rows().join("\n")));
        }
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

fn modes(pty: &Pty) -> String {
    format!("{:?}", tcgetattr(pty).unwrap())
}

async fn texts_of(client: &Client, of: &Target, author: &str) -> Vec<String> {
    let history = full_history(client, of).await.into_iter();
    history.filter(|it| it.author == author).filter_map(|it| it.text).collect()
}

fn numbered(prefix: &str) -> Vec<String> {
    (0..LINES).map(|number| format!("{prefix} {number}.")).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_chat_tells_a_hidden_message_from_a_deleted_one() {
    let (cluster, _owner) = cluster_with_channel(PROGRAMS, 1).await;
    let bob = cluster.client(&cluster.ids());
    bob.register("bob", PASSWORD, None).await.unwrap();
    bob.join("general").await.unwrap();
    let id = bob.send(&to_general("hunter2")).await.unwrap().id;
    let home = tempfile::tempdir().unwrap();
    stdout_of(chatctl_of(home.path(), &cluster, &[1]).args(["login", "owner"]));
    let chat = TerminalChat::start(&chatctl_of(home.path(), &cluster, &[1])).await;

    chat.press(&format!("/delete {id}\r"));
    chat.wait_for(&format!("-- message {id} was hidden for you")).await;
    chat.wait_for(&format!("-- others can still read message {id}")).await;
    assert_eq!(chat.count("was deleted"), 0);
    bob.delete(id).await.unwrap();
    chat.wait_for(&format!("-- message {id} was deleted")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_chat_sends_each_line_once_through_a_kill_of_the_leader() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    let bob = cluster.client(&cluster.ids());
    bob.register("bob", PASSWORD, None).await.unwrap();
    bob.join("general").await.unwrap();
    bob.send(&to_general("from before")).await.unwrap();
    let (leader, home) = (cluster.leader(&owner).await, tempfile::tempdir().unwrap());
    let mut ids = cluster.ids();
    ids.sort_by_key(|id| *id != leader);
    let mut login = chatctl_of(home.path(), &cluster, &[leader]);
    assert!(login.args(["login", "owner"]).output().unwrap().status.success());
    let [command, mut piped] = [(); 2].map(|()| chatctl_of(home.path(), &cluster, &ids));
    let mut chat = TerminalChat::start(&command).await;
    assert_eq!(chat.count("bob: from before"), 1);

    // Messages appear above the draft, and a paste is one message.
    chat.press("漢字 @b\t");
    bob.send(&to_general("right\u{202e}left")).await.unwrap();
    bob.send(&Outgoing { to: "@owner".parse().unwrap(), ..to_general("psst") }).await.unwrap();
    chat.wait_for("-- DM from bob: psst").await;
    assert_eq!(chat.count(r"bob: right\u{202e}left"), 1);
    chat.wait_for_prompt("#general> 漢字 @bob ").await;
    chat.press("\r\x1b[200~one\r/quit\x1b[201~\r");

    // The leader dies while both clients are sending.
    let (typed, lines) = (numbered("typed"), numbered("/piped"));
    let piped = piped.args(["--timeout", "30s", "chat", "@bob"]).stdin(Stdio::piped());
    let mut piped = piped.stderr(Stdio::null()).spawn().unwrap();
    let mut pipe = piped.stdin.take().unwrap();
    writeln!(pipe, "{}", lines[..LINES / 2].join("\n")).unwrap();
    chat.press(&(typed[..LINES / 2].join("\r") + "\r"));
    chat.wait_for("owner: typed 0.").await;
    cluster.kill(leader);
    write!(pipe, "{}", lines[LINES / 2..].join("\n")).unwrap();
    drop(pipe);
    chat.press(&(typed[LINES / 2..].join("\r") + "\rdraft"));
    chat.wait_for("-- failover: ").await;
    chat.wait_for(&format!("owner: {}", typed[LINES - 1])).await;
    chat.wait_for_prompt("#general> draft").await;
    eventually("the pipe is sent", async || piped.try_wait().unwrap().is_some()).await;
    assert!(piped.wait().unwrap().success());
    assert!(typed.iter().all(|line| chat.count(line) == 1));

    // Quitting waits for the last line, and stores the read markers.
    chat.press("\x03/go @bob\rbye\r\x04");
    assert_eq!(chat.exit_code().await, Some(0));
    let first = ["漢字 @bob ".to_owned(), "one\n/quit".to_owned()];
    assert_eq!(texts_of(&bob, &general(), "owner").await, [&first[..], &typed].concat());
    let direct = texts_of(&bob, &"@owner".parse().unwrap(), "owner").await;
    assert_eq!(direct, [lines, vec!["bye".to_owned()]].concat());
    assert_eq!(owner.me().await.unwrap().unread, 0);

    other_exits_restore_the_terminal(&command).await;
}

async fn other_exits_restore_the_terminal(command: &Command) {
    let mut chat = TerminalChat::start(command).await;
    kill_process(Pid::from_child(&chat.child), Signal::TERM).unwrap();
    assert_eq!(chat.exit_code().await, Some(0));

    let mut chat = TerminalChat::start(command).await;
    chat.press("last words");
    chat.wait_for_prompt("#general> last words").await;
    let mut logout = Command::new(command.get_program());
    logout.env_clear().envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
    assert!(logout.args(command.get_args()).arg("logout").output().unwrap().status.success());
    assert_eq!(chat.exit_code().await, Some(1));
    chat.wait_for("-- not sent: last words").await;
    chat.wait_for("log in again").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_chat_follows_the_rules_of_the_web_client() {
    let (cluster, owner) = cluster_with_channel(PROGRAMS, 1).await;
    let (bob, home) = (cluster.client(&[1]), tempfile::tempdir().unwrap());
    bob.register("bob", PASSWORD, None).await.unwrap();
    bob.join("general").await.unwrap();
    let root = bob.send(&to_general("a question")).await.unwrap().id;
    let run = |arguments: &[&str]| {
        stdout_of(chatctl_of(home.path(), &cluster, &[1]).args(arguments));
    };
    run(&["login", "owner"]);
    let chat = TerminalChat::start(&chatctl_of(home.path(), &cluster, &[1])).await;
    chat.press(&format!("/react {root} :tada:\r/reply {root} an answer\r/poll a | b\r/go @bob\r"));
    chat.wait_for_prompt("@bob> ").await;
    assert_eq!(chat.count("/poll works only in the web client"), 1);
    assert_eq!(owner.message(root).await.unwrap().reactions["🎉"], ["owner"]);

    bob.send(&to_general("not for the owner")).await.unwrap();
    let reply = Outgoing { reply_to: Some(root), ..to_general("thanks") };
    bob.send_thread_only(&reply, &[]).await.unwrap();
    chat.wait_for("-- bob replied in a thread in #general: thanks").await;
    run(&["account", "keywords", "outage"]);
    bob.send(&to_general("Outage!")).await.unwrap();
    chat.wait_for("-- bob used one of your keywords in #general: Outage!").await;
    run(&["account", "notify", "#general", "all"]);
    bob.send(&to_general("anything")).await.unwrap();
    chat.wait_for("-- bob in #general: anything").await;
    assert_eq!(chat.count("not for the owner"), 0);
}
