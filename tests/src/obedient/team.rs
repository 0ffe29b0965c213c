//! The team of a round: its messages, its owner's `chatctl`, and the checks at the end.

use std::{
    collections::BTreeSet,
    fs,
    process::Stdio,
    sync::{Arc, Mutex},
    time::Duration,
};

use holdfast_client::{Client, Options};
use tokio::{process::Command, time::sleep};

use super::{Round, hosts::Host};
use crate::{
    cluster::PASSWORD,
    delivery::full_history,
    workload::{general, outgoing},
};

const SEND_PAUSE: Duration = Duration::from_millis(200);

#[derive(Debug, Default)]
pub(super) struct Team {
    traffic: Arc<Mutex<Traffic>>,
    /// The messages that a step may have given up.
    given_up: BTreeSet<u64>,
}

#[derive(Debug, Default)]
struct Traffic {
    client: Option<Client>,
    sent: u64,
    acknowledged: BTreeSet<u64>,
}

/// The result of a command.
pub(super) struct Ran {
    pub(super) is_ok: bool,
    pub(super) stdout: String,
    pub(super) stderr: String,
}

impl Ran {
    pub(super) async fn of(command: impl Into<Command>) -> Self {
        let output = command.into().kill_on_drop(true).output().await.unwrap();
        let [stdout, stderr] =
            [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap());
        assert!(
            !stderr.contains("Usage:") && !stderr.contains("--help'"),
            "invalid usage: {stderr}"
        );
        Self { is_ok: output.status.success(), stdout, stderr }
    }
}

pub(super) fn number_in(text: &str) -> u64 {
    text.trim_matches(|char: char| !char.is_ascii_digit()).parse().unwrap()
}

impl Team {
    /// The number of the last message that was sent.
    pub(super) fn sent(&self) -> u64 {
        self.traffic.lock().unwrap().sent
    }

    pub(super) fn client(&self) -> Client {
        self.traffic.lock().unwrap().client.clone().unwrap()
    }

    async fn chat(traffic: Arc<Mutex<Traffic>>) {
        loop {
            let (client, number) = {
                let mut traffic = traffic.lock().unwrap();
                traffic.sent += 1;
                (traffic.client.clone().unwrap(), traffic.sent)
            };
            let text = format!("<obey {number}>");
            let message = outgoing(general(), text);
            if client.send(&message).await.is_ok() {
                traffic.lock().unwrap().acknowledged.insert(number);
            }
            sleep(SEND_PAUSE).await;
        }
    }
}

impl Round {
    /// Creates the cluster as the manual says, and lets its team chat.
    pub(super) async fn found(&mut self, nodes: u64) {
        let address = self.hosts.new_address();
        let first = self.hosts.at(&address);
        let dir = self.hosts.all[first].dir.clone();
        let setup = self.hosts.command(
            first,
            &["setup", &address, super::hosts::ALLOW_DATA_LOSS, "--dir", &dir.to_string_lossy()],
        );
        self.hosts.become_node(first, setup);
        while self.hosts.all[first].id().is_none() {
            assert!(self.hosts.all[first].is_running(), "{}", self.hosts.all[first].log());
            self.hosts.pause(SEND_PAUSE).await;
        }
        let token = fs::read_to_string(dir.join("owner-token")).unwrap();
        self.chatctl_ok(&["register", "owner", "--invite", token.trim()]).await;
        for _ in 1..nodes {
            self.add_host().await;
        }
        // A wrong date can then delete messages.
        self.chatctl_ok(&["admin", "settings", "--undo-within", "0", "--erase-within", "5s"]).await;
        self.chatctl_ok(&["admin", "settings", "--retention", "30d"]).await;
        self.chatctl_ok(&["channel", "create", "general"]).await;
        self.chatctl_ok(&["cluster", "status"]).await;
        assert!(self.reconnect_team().await);
        tokio::spawn(Team::chat(Arc::clone(&self.team.traffic)));
        self.hosts.pause(Duration::from_secs(2)).await;
    }

    /// Gives the team the hosts' present addresses and CA, and a session if chat is up. Returns whether it is.
    pub(super) async fn reconnect_team(&self) -> bool {
        let hosts = || self.hosts.all.iter().filter(|it| it.is_wanted() && it.is_running());
        let Some(ca) = hosts().next().map(|it| it.dir.join("ca.pem")) else { return false };
        let endpoints = hosts().map(|it| format!("https://{}:7411", it.address).parse().unwrap());
        let token = self.team.traffic.lock().unwrap().client.as_ref().and_then(Client::token);
        let options = Options {
            ca: Some(ca),
            token,
            timeout: Duration::from_secs(4),
            ..Options::new(endpoints.collect())
        };
        let client = Client::new(options).unwrap();
        let is_up = client.me().await.is_ok() || client.login("owner", PASSWORD).await.is_ok();
        self.team.traffic.lock().unwrap().client = Some(client);
        is_up
    }

    /// Runs `chatctl` on any of the operator's hosts. An operator who is asked to sign in does that.
    pub(super) async fn chatctl(&mut self, arguments: &[&str]) -> Ran {
        let seat = *self.rng.pick(&self.hosts.filter(Host::is_wanted));
        let command = |arguments: &[&str]| {
            let mut command = Command::new(self.hosts.programs.chatctl());
            command.envs(["HOME", "XDG_STATE_HOME"].map(|name| (name, self.hosts.home.path())));
            command.env("HOLDFAST_PASSWORD", PASSWORD).env("TZ", "UTC").stdin(Stdio::null());
            command
                .arg("--config")
                .arg(self.hosts.all[seat].dir.join("chatctl.toml"))
                .args(arguments);
            command
        };
        let ran = Ran::of(command(arguments)).await;
        let is_signed_out = [&ran.stdout, &ran.stderr].iter().any(|it| it.contains(" login "));
        if is_signed_out
            && arguments[0] != "register"
            && Ran::of(command(&["--timeout", "5s", "login", "owner"])).await.is_ok
        {
            return Ran::of(command(arguments)).await;
        }
        ran
    }

    pub(super) async fn chatctl_ok(&mut self, arguments: &[&str]) {
        let ran = self.chatctl(&[arguments, &["--timeout", "30s"]].concat()).await;
        assert!(ran.is_ok, "chatctl {arguments:?}: {}{}", ran.stdout, ran.stderr);
    }

    /// Records that a step announces a loss, which may only be of messages that no intact disk has.
    pub(super) fn allow_loss(&mut self) {
        let acknowledged = self.team.traffic.lock().unwrap().acknowledged.clone();
        let intact = self.hosts.all.iter().filter(|it| it.is_wanted());
        let stored = BTreeSet::from_iter(intact.flat_map(Host::messages));
        self.team.given_up.extend(acknowledged.difference(&stored));
    }

    pub(super) async fn check_end(&mut self) {
        assert!(self.reconnect_team().await, "chat is down");
        let before = self.team.sent();
        self.hosts.pause(Duration::from_secs(2)).await;
        self.chatctl_ok(&["cluster", "verify"]).await;
        let acknowledged = self.team.traffic.lock().unwrap().acknowledged.clone();
        assert!(acknowledged.last() > Some(&before), "no new message is acknowledged");
        let history = full_history(&self.team.client(), &general()).await;
        let texts = history.iter().filter_map(|it| it.text.as_deref());
        let stored = Vec::from_iter(texts.filter(|it| it.starts_with("<obey")).map(number_in));
        let unique = BTreeSet::from_iter(stored.iter().copied());
        assert_eq!(unique.len(), stored.len(), "a message is duplicated");
        assert!(
            stored.iter().filter(|it| acknowledged.contains(it)).is_sorted(),
            "messages are reordered"
        );
        let lost = Vec::from_iter(
            acknowledged.difference(&unique).filter(|it| !self.team.given_up.contains(it)),
        );
        assert!(lost.is_empty(), "acknowledged messages are lost: {lost:?}");
        for host in &self.hosts.all {
            if let Some((removed, last)) = host.unwanted_after.zip(host.messages().last().copied())
            {
                assert!(
                    last <= removed,
                    "host {} was removed after message {removed}, but has {last}",
                    host.number
                );
            }
        }
        self.say(&format!(
            "{} messages are there, and {} were given up",
            stored.len(),
            self.team.given_up.len()
        ));
    }
}
