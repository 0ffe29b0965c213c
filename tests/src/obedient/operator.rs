//! The operator. It sees only `cluster status`, `doctor` and the errors of stopped nodes and of its own commands. It checks
//! each condition truthfully, and otherwise knows nothing.

use std::{
    process::Stdio,
    time::{Duration, Instant},
};

use advice::{Action, On, When};
use serde_json::Value;
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    process::{Child, Command},
};

use super::{
    Round,
    hosts::{ALLOW_DATA_LOSS, Host, copy},
    sentences::{self, Start, Step},
    team::Ran,
};

/// The kinds of actions that the rounds must need between them.
pub const ACTIONS: [&str; 17] = [
    "start",
    "stop",
    "wait",
    "free space",
    "correct the clock",
    "repair the disk",
    "repair the network",
    "put back",
    "retire",
    "read the last error",
    "invite",
    "join",
    "setup",
    "recover",
    "install",
    "confirm-time",
    "continue-alone",
];
/// Waiting is not counted.
pub(super) const STEPS_PER_HOST_MAX: usize = 12;
const HEALING_TIME_MAX: Duration = Duration::from_secs(240);
/// A cluster that is unhealthy for this long must give advice.
const SILENCE_MAX: Duration = Duration::from_secs(30);
/// The time for which a person watches before concluding that chat stays down, or that a node keeps running.
const OUTAGE_TIME: Duration = Duration::from_secs(12);
const WATCH_TIME: Duration = Duration::from_secs(4);
const JOIN_TIME_MAX: Duration = Duration::from_secs(45);
/// Errors that lead to each other are followed this far.
const DEPTH_MAX: usize = 3;

/// Some steps, and the host that has given them.
#[derive(Clone, Debug, PartialEq)]
struct Piece {
    steps: Vec<Step>,
    here: Option<usize>,
}

/// The progress through one piece of advice.
#[derive(Default)]
struct Reading {
    here: Option<usize>,
    /// The host that the last condition was about.
    that: Option<usize>,
    depth: usize,
    /// A running `invite`, with its address and its token.
    invitation: Option<(Child, String, String)>,
}

/// A command has failed, with this error on this host.
struct Refused(String, Option<usize>);

impl Round {
    /// Follows advice until the cluster is healthy. Then it follows one more piece, if there is any.
    pub(super) async fn heal(&mut self) {
        let (began, mut advised, mut was_healthy) = (Instant::now(), Instant::now(), false);
        loop {
            let (problem, pieces) = self.look().await;
            let Some(problem) = problem.or_else(|| {
                let is_done = std::mem::replace(&mut was_healthy, true) || pieces.is_empty();
                self.steps.1 += STEPS_PER_HOST_MAX;
                (!is_done).then(|| "only notices".to_owned())
            }) else {
                return self.say("healthy");
            };
            self.say(&format!("sees: {problem}"));
            assert!(began.elapsed() < HEALING_TIME_MAX, "the advice does not end this: {problem}");
            if pieces.is_empty() {
                assert!(advised.elapsed() < SILENCE_MAX, "there is no advice: {problem}");
            } else {
                let Piece { steps, here } = self.rng.pick(&pieces).clone();
                self.follow(&steps, here, 0).await;
                advised = Instant::now();
            }
            self.hosts.pause(Duration::from_secs(1)).await;
        }
    }

    /// Returns a reason why the cluster is not healthy, if any, and all advice.
    async fn look(&mut self) -> (Option<String>, Vec<Piece>) {
        let (mut problems, mut pieces) = (Vec::new(), Vec::new());
        let mut add = |steps: Result<Vec<Step>, String>, here, source: &dyn std::fmt::Display| {
            let steps = steps.unwrap_or_else(|problem| panic!("{problem}, in: {source}"));
            let piece = Piece { steps, here };
            if !piece.steps.is_empty() && !pieces.contains(&piece) {
                pieces.push(piece);
            }
        };
        let doctor = self.chatctl(&["--output", "json", "--timeout", "5s", "doctor"]).await;
        for line in doctor.stdout.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()) {
            let Some(fix) = line["mend"].as_str().filter(|fix| !fix.starts_with("see ")) else {
                continue;
            };
            // It has tried to sign in.
            if line["check"] != "login" {
                add(sentences::steps(fix), None, &line);
            }
            if line["severity"] != "notice" {
                problems.push(format!("{} {}", line["subject"], line["detail"]));
            }
        }
        problems.extend((!doctor.is_ok).then(|| "doctor fails".to_owned()));
        let status = self.status().await;
        let summary = status["summary"].as_str().unwrap_or_default();
        add(sentences::after_problem(summary), None, &summary);
        for finding in status["findings"].as_array().into_iter().flatten() {
            add(sentences::steps(finding["fix"].as_str().unwrap()), None, finding);
        }
        for (host, error) in self
            .hosts
            .all
            .iter()
            .enumerate()
            .filter_map(|(at, it)| Some((at, it.last_error.as_ref()?)))
        {
            add(sentences::after_problem(error), Some(host), error);
        }
        let nodes = status["nodes"].as_array().cloned().unwrap_or_default();
        let votes = |node: &&Value| node["part"] == "voter" && node["reachable"] == true;
        let wanted = self.hosts.filter(Host::is_wanted).len();
        if status["serves"] != true || nodes.iter().filter(votes).count() < nodes.len().max(wanted)
        {
            problems.push(format!("not all {wanted} hosts vote: {summary}"));
        }
        self.reconnect_team().await;
        ((!problems.is_empty()).then(|| problems.join(" | ")), pieces)
    }

    async fn status(&mut self) -> Value {
        let ran = self.chatctl(&["--output", "json", "--timeout", "5s", "cluster", "status"]).await;
        serde_json::from_str(&ran.stdout).unwrap_or_default()
    }

    async fn follow(&mut self, steps: &[Step], here: Option<usize>, depth: usize) {
        let mut reading = Reading { here, depth, ..Reading::default() };
        let (mut applies, mut has_chosen) = (true, false);
        for step in steps {
            applies = match &step.start {
                Start::Plain => true,
                Start::Then => applies,
                Start::If(fact) => self.holds(fact, &mut reading).await,
                Start::OtherwiseIf(fact) => !has_chosen && self.holds(fact, &mut reading).await,
                Start::Otherwise => !has_chosen,
            };
            has_chosen |= applies && !matches!(step.start, Start::Plain | Start::Then);
            if !applies {
                continue;
            }
            self.say(&format!("{}> {}", "  ".repeat(depth), step.text));
            if step.loses {
                self.allow_loss();
            }
            match Box::pin(self.perform(step, &mut reading)).await {
                Ok(()) => {}
                Err(Refused(error, host)) => {
                    self.say(&format!("  refused: {}", error.trim()));
                    // Most refusals have no steps, and the operator looks at the status again.
                    let error =
                        error.lines().rfind(|line| line.starts_with("error: ")).unwrap_or_default();
                    if let Some(steps) =
                        sentences::after_problem(error).ok().filter(|_| depth < DEPTH_MAX)
                    {
                        Box::pin(self.follow(&steps, host, depth + 1)).await;
                    }
                    return;
                }
            }
        }
    }

    async fn holds(&mut self, fact: &When, reading: &mut Reading) -> bool {
        let is_gone = |it: &Host| it.is_lost || it.has_lost_data && it.newer_data.is_none();
        let (on, is_it): (_, &dyn Fn(&Host) -> bool) = match fact {
            When::Always | When::Otherwise => return true,
            When::Lasts | When::Unneeded | When::HasBucket | When::CopiesBackups => return false,
            When::ChatUp => return self.is_chat_up().await,
            When::QuorumLost => {
                let is_missed =
                    |it: &Host| is_gone(it) && it.unwanted_after.is_none() && it.id().is_some();
                return self.hosts.find(is_missed).is_some() && !self.is_chat_up().await;
            }
            When::MayContinue(on) => {
                let (named, wanted) = (self.named(on, reading), self.hosts.filter(Host::is_wanted));
                let mut others = wanted.iter().filter(|host| !named.contains(host));
                return others.all(|host| is_gone(&self.hosts.all[*host]))
                    || named.iter().all(|host| !self.hosts.all[*host].has_lost_data);
            }
            When::Absent(id) => return self.is_absent(*id).await,
            When::FormerHostRuns(id) => {
                reading.that = self.hosts.find(|it| {
                    it.id() == Some(*id) && it.unwanted_after.is_some() && it.is_active()
                });
                return reading.that.is_some();
            }
            When::HostLost(id) => (On::from(*id), &|it| it.is_lost),
            When::DiskLost(id) => (On::from(*id), &is_gone),
            When::Runs(id) if !self.is_absent(*id).await => return false,
            When::Runs(id) => (On::from(*id), &Host::is_running),
            When::Moved(on) => (on.clone(), &Host::has_moved),
            When::ClockWrong(on) => (on.clone(), &|it| it.has_wrong_clock && !it.is_lost),
            When::HasDirectory(on) => (on.clone(), &|it| it.newer_data.is_some()),
            When::Unwanted(on) => (on.clone(), &|it| it.unwanted_after.is_some()),
        };
        let hosts = if on == On::That {
            self.hosts.filter(Host::is_wanted)
        } else {
            self.named(&on, reading)
        };
        reading.that = hosts.into_iter().find(|host| is_it(&self.hosts.all[*host]));
        reading.that.is_some()
    }

    async fn is_absent(&mut self, id: u64) -> bool {
        let status = self.status().await;
        let mut nodes = status["nodes"].as_array().into_iter().flatten();
        nodes.any(|node| node["id"] == id && node["reachable"] == false)
    }

    async fn is_chat_up(&mut self) -> bool {
        let began = Instant::now();
        while self.status().await["serves"] != true {
            if began.elapsed() > OUTAGE_TIME {
                return false;
            }
            self.hosts.pause(Duration::from_millis(500)).await;
        }
        true
    }

    /// The hosts that a step names.
    fn named(&self, on: &On, reading: &Reading) -> Vec<usize> {
        let mut all = self.hosts.filter(Host::is_wanted);
        match on {
            On::Nodes(ids) => all = ids.iter().filter_map(|id| self.hosts.of_node(*id)).collect(),
            On::Here => all = Vec::from_iter(reading.here),
            On::That => all = Vec::from_iter(reading.that),
            On::Others => all.retain(|host| Some(*host) != reading.here),
            On::All | On::Anywhere | On::Running | On::New | On::Newest => {}
        }
        all
    }

    async fn perform(&mut self, step: &Step, reading: &mut Reading) -> Result<(), Refused> {
        let mut hosts = self.named(&step.on, reading);
        hosts.retain(|host| !self.hosts.all[*host].is_lost);
        let kind = match &step.action {
            Action::Run(command, filling) => {
                self.count_step();
                return self.run_command(command, filling, &step.on, reading).await;
            }
            Action::Wait(_) => {
                self.actions.insert("wait");
                self.hosts.pause(WATCH_TIME).await;
                return Ok(());
            }
            Action::Start => return self.start(hosts, reading).await,
            Action::Stop => "stop",
            Action::FreeSpace(_) => "free space",
            Action::CorrectClock => "correct the clock",
            Action::RepairDisk => "repair the disk",
            Action::RepairNetwork(_) => "repair the network",
            Action::PutBack => "put back",
            Action::Upgrade | Action::Other(_) => {
                panic!("no fault of a round calls for this: {}", step.text)
            }
        };
        self.actions.insert(kind);
        self.count_step();
        if matches!(step.action, Action::Stop | Action::PutBack) {
            self.hosts.stop(&hosts).await;
        }
        for host in hosts {
            let it = &mut self.hosts.all[host];
            match step.action {
                Action::FreeSpace(_) => it.set_free_space(None),
                Action::CorrectClock => it.set_clock("+0"),
                Action::RepairDisk => it.repair_disk(),
                Action::RepairNetwork(_) => self.hosts.network.restore(it.number),
                Action::PutBack => {
                    copy(&it.newer_data.take().unwrap(), &it.data());
                    it.has_lost_data = false;
                    self.hosts.start(host);
                }
                Action::Run(..)
                | Action::Start
                | Action::Stop
                | Action::Wait(_)
                | Action::Upgrade
                | Action::Other(_) => {}
            }
        }
        // The nodes take a moment to notice.
        self.hosts
            .pause(if step.action == Action::Stop { Duration::ZERO } else { WATCH_TIME })
            .await;
        Ok(())
    }

    fn count_step(&mut self) {
        self.steps.0 += 1;
        assert!(self.steps.0 <= self.steps.1, "the advice takes more than {} steps", self.steps.1);
    }

    async fn start(&mut self, mut hosts: Vec<usize>, reading: &Reading) -> Result<(), Refused> {
        hosts.retain(|host| !self.hosts.all[*host].is_running());
        if hosts.is_empty() {
            return Ok(());
        }
        self.actions.insert("start");
        self.count_step();
        hosts.iter().for_each(|host| self.hosts.start(*host));
        let (began, mut failed) = (Instant::now(), None);
        while began.elapsed() < WATCH_TIME && failed.is_none() {
            self.hosts.pause(Duration::from_millis(100)).await;
            failed = hosts
                .iter()
                .find_map(|host| Some((*host, self.hosts.all[*host].last_error.clone()?)));
        }
        let Some((host, error)) = failed.filter(|_| reading.depth < DEPTH_MAX) else {
            return Ok(());
        };
        self.actions.insert("read the last error");
        let steps = sentences::after_problem(&error)
            .unwrap_or_else(|problem| panic!("{problem}, in: {error}"));
        assert!(!steps.is_empty(), "this error has no steps: {error}");
        Err(Refused(format!("error: {error}"), Some(host)))
    }

    async fn run_command(
        &mut self,
        command: &str,
        filling: &str,
        on: &On,
        reading: &mut Reading,
    ) -> Result<(), Refused> {
        let mut words = shlex::split(command).unwrap();
        let program = words.remove(0);
        if program == "chatctl" {
            let today = jiff::Timestamp::now().strftime("%F").to_string();
            let words = Vec::from_iter(
                words.iter().map(|word| if word == "DATE" { &today } else { word.as_str() }),
            );
            self.actions.extend(ACTIONS.iter().find(|it| **it == words[1]));
            let ran = self.chatctl(&words).await;
            return if ran.is_ok { Ok(()) } else { Err(Refused(ran.stderr, None)) };
        }
        assert!(
            ["node", "holdfast"].contains(&program.as_str()),
            "these hosts cannot run {command}"
        );
        self.actions.extend(ACTIONS.iter().find(|it| **it == words[0]));
        if words[0] == "retire" {
            return self.retire(&words, self.named(on, reading)).await;
        }
        let host = match on {
            On::Running => self.running_host().await,
            On::New => reading.invitation.as_ref().map(|(_, address, _)| self.hosts.at(address)),
            On::Newest => self.newest_host().await,
            On::Anywhere | On::Nodes(_) | On::Here | On::That | On::All | On::Others => {
                self.named(on, reading).into_iter().find(|host| !self.hosts.all[*host].is_lost)
            }
        };
        let Some(host) = host else {
            return Err(Refused("there is no such host".to_owned(), None));
        };
        let (address, dir) =
            (self.address(filling, host), self.hosts.all[host].dir.to_string_lossy());
        let mut words = Vec::from_iter(
            words.iter().map(|word| word.replace("HOST", &address).replace("DIR", &dir)),
        );
        match words[0].as_str() {
            "invite" => return self.invite(host, &words, reading).await,
            "join" | "setup" => return self.become_node(host, &words, reading).await,
            // It confirms at the prompt.
            "recover" => words.push("--yes".to_owned()),
            _ => {}
        }
        let ran = Ran::of(self.hosts.command(host, &words)).await;
        if !ran.is_ok {
            return Err(Refused(ran.stderr, Some(host)));
        }
        if let Some(next) =
            ran.stdout.lines().find(|line| line.starts_with("Do not start the old nodes"))
        {
            self.follow(&sentences::after_problem(next).unwrap(), Some(host), reading.depth + 1)
                .await;
        }
        Ok(())
    }

    async fn retire(&mut self, words: &[String], hosts: Vec<usize>) -> Result<(), Refused> {
        for host in hosts {
            if self.hosts.all[host].is_lost {
                continue;
            }
            let dir = self.hosts.all[host].dir.to_string_lossy();
            let words = Vec::from_iter(words.iter().map(|word| word.replace("DIR", &dir)));
            let ran = Ran::of(self.hosts.command(host, &words)).await;
            if !ran.is_ok {
                assert!(
                    sentences::after_problem(ran.stderr.trim()).is_ok_and(|it| !it.is_empty()),
                    "{}",
                    ran.stderr
                );
                return Err(Refused(ran.stderr, Some(host)));
            }
            let it = &mut self.hosts.all[host];
            (it.last_error, it.has_lost_data, it.newer_data) = (None, false, None);
        }
        Ok(())
    }

    /// The value of `HOST` in a command on this host.
    fn address(&mut self, filling: &str, host: usize) -> String {
        let filling = filling.trim_end_matches(" as HOST");
        let node = filling
            .strip_prefix("the address of node ")
            .and_then(|id| self.hosts.of_node(id.parse().unwrap()));
        match node.map(|host| &self.hosts.all[host]) {
            // A provider need not give a new host the old address.
            Some(it) if !it.is_lost || self.rng.chance(700) => it.address.clone(),
            None if filling != "the address of a new host" => self.hosts.all[host].address.clone(),
            Some(_) | None => self.hosts.new_address(),
        }
    }

    /// The host of any node that the status shows as running.
    async fn running_host(&mut self) -> Option<usize> {
        let status = self.status().await;
        let nodes = status["nodes"].as_array()?.iter().filter(|node| node["reachable"] == true);
        let hosts = nodes.filter_map(|node| self.hosts.of_node(node["id"].as_u64()?));
        let hosts = Vec::from_iter(hosts.filter(|host| self.hosts.all[*host].is_running()));
        (!hosts.is_empty()).then(|| *self.rng.pick(&hosts))
    }

    /// Compares the hosts with dry runs of `recover`, which print a line such as "last entry 7, written TIME".
    async fn newest_host(&self) -> Option<usize> {
        let mut entries = Vec::new();
        for host in self.hosts.filter(Host::is_wanted) {
            let config = self.hosts.all[host].dir.join("node.toml");
            let ran = Ran::of(
                self.hosts.command(host, &["recover", "--config", &config.to_string_lossy()]),
            )
            .await;
            let line = ran.stdout.lines().find_map(|line| line.trim().strip_prefix("last entry"));
            if let Some((index, time)) = line.and_then(|line| line.trim().split_once(", written "))
            {
                self.say(&format!("  host {} has entry {index} of {time}", host + 1));
                entries.push((time.to_owned(), index.parse::<u64>().unwrap(), host));
            }
        }
        Some(entries.into_iter().max()?.2)
    }

    async fn invite(
        &mut self,
        host: usize,
        words: &[String],
        reading: &mut Reading,
    ) -> Result<(), Refused> {
        let mut command = Command::from(self.hosts.command(host, words));
        let mut child = command
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        let Some(token) =
            BufReader::new(child.stdout.take().unwrap()).lines().next_line().await.unwrap()
        else {
            let error = String::from_utf8(child.wait_with_output().await.unwrap().stderr).unwrap();
            assert!(!error.contains("Usage:"), "invalid usage: {error}");
            return Err(Refused(error, Some(host)));
        };
        reading.invitation = Some((child, words[1].trim_end_matches(":7410").to_owned(), token));
        Ok(())
    }

    /// Runs `join` or `setup`, and waits until the `invite` that belongs to it has ended.
    async fn become_node(
        &mut self,
        host: usize,
        words: &[String],
        reading: &mut Reading,
    ) -> Result<(), Refused> {
        let (mut command, mut invite) = (self.hosts.command(host, words), None);
        command.arg(ALLOW_DATA_LOSS);
        if let Some((child, _, token)) = reading.invitation.take() {
            let file = self.hosts.home.path().join("token");
            std::fs::write(&file, token).unwrap();
            command.stdin(std::fs::File::open(file).unwrap());
            invite = Some(child);
        }
        let (began, logged) = (Instant::now(), self.hosts.all[host].log().len());
        self.hosts.become_node(host, command);
        loop {
            self.hosts.pause(Duration::from_millis(100)).await;
            let it = &mut self.hosts.all[host];
            let has_started = it.log().split_at(logged).1.contains(" started ");
            if has_started && invite.is_some() {
                (it.has_lost_data, it.newer_data) = (false, None);
            }
            if let Some(error) = it.last_error.clone() {
                assert!(!error.contains("--help'"), "invalid usage: {error}");
                // A command that fails is not repeated by the service manager, and is no node's last error.
                if !has_started {
                    it.kill();
                    it.last_error = None;
                }
                return Err(Refused(format!("error: {error}"), Some(host)));
            }
            let has_ended = invite.as_mut().map_or_else(
                || began.elapsed() > WATCH_TIME,
                |it| it.try_wait().unwrap().is_some(),
            );
            if has_ended || began.elapsed() > JOIN_TIME_MAX {
                return Ok(());
            }
        }
    }

    /// Invites a new host, as the manual says.
    pub(super) async fn add_host(&mut self) -> usize {
        let (address, mut reading) = (self.hosts.new_address(), Reading::default());
        let (inviter, new) = (
            self.hosts.find(|it| it.is_wanted() && it.is_running()).unwrap(),
            self.hosts.at(&address),
        );
        let [from, to] =
            [inviter, new].map(|host| self.hosts.all[host].dir.to_string_lossy().into_owned());
        let invite = ["invite", &address, "--dir", &from].map(str::to_owned);
        let join = ["join", "--dir", &to].map(str::to_owned);
        let invited = self.invite(inviter, &invite, &mut reading).await;
        if let Err(Refused(error, _)) =
            invited.and(self.become_node(new, &join, &mut reading).await)
        {
            panic!("a new host cannot join: {error}");
        }
        new
    }
}
