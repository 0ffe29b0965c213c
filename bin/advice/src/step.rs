//! Steps, and the sentence for each.
//!
//! ```text
//! Start node 3. If A, do this. Then do that. Otherwise, if B, do this. Otherwise, do that.
//! ```
//!
//! Steps without a condition come first. Of the alternatives after them, the first whose condition holds applies. The
//! only placeholders in a command are `HOST`, `DIR`, `DATE` and `URL`.

use std::fmt;

/// The steps for one condition, in order.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
#[must_use]
pub struct Advice(Vec<Step>);

#[derive(Clone, Debug, Eq, PartialEq)]
struct Step {
    when: When,
    on: On,
    action: Action,
    /// The data that the step gives up.
    loses: Option<String>,
}

/// A fact that a person can check.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum When {
    /// There is no condition.
    Always,
    /// None of the earlier conditions holds.
    Otherwise,
    /// The node's host will not come back.
    HostLost(u64),
    /// The node's data will not come back.
    DiskLost(u64),
    /// Chat is down although every node that can run does so.
    QuorumLost,
    /// No other node can have newer data than these.
    MayContinue(On),
    /// Chat is up.
    ChatUp,
    /// The host has another address than before.
    Moved(On),
    /// The host's clock is wrong.
    ClockWrong(On),
    /// The operator has a data directory that is newer than the one in use.
    HasDirectory(On),
    /// A host that had this id before its replacement is running.
    FormerHostRuns(u64),
    /// The node's process is running, but the others do not reach it.
    Runs(u64),
    /// The cluster has the node as a member, which is not running with its data.
    Absent(u64),
    /// The host was removed on purpose, or another has taken its place.
    Unwanted(On),
    /// The operator no longer needs the data that the finding has named.
    Unneeded,
    /// The operator has an S3 bucket for backups.
    HasBucket,
    /// The operator has another way to keep backups away from the hosts.
    CopiesBackups,
    /// The condition has not ended by itself.
    Lasts,
}

/// The nodes or hosts that a step is about.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum On {
    /// Any machine, as for `chatctl`.
    Anywhere,
    /// These nodes.
    Nodes(Vec<u64>),
    /// The node that gives the advice.
    Here,
    /// The node that the condition has named.
    That,
    /// All nodes.
    All,
    /// All nodes but the one that gives the advice.
    Others,
    /// Any node that serves.
    Running,
    /// A host without a node.
    New,
    /// The node whose last log entry is the newest.
    Newest,
}

/// The thing to do.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Action {
    /// Run a command. The second text says how to fill in its placeholder, and may be empty.
    Run(String, String),
    /// Start the node, and read its last error if it stops again.
    Start,
    /// Stop the node.
    Stop,
    /// Wait, for this reason.
    Wait(String),
    /// Free up disk space, in this way.
    FreeSpace(String),
    /// Correct the clock that the condition has named.
    CorrectClock,
    /// Install the newest release.
    Upgrade,
    /// Repair the disk.
    RepairDisk,
    /// Repair the network, in this way.
    RepairNetwork(String),
    /// Put back the directory that the condition has named.
    PutBack,
    /// A step about mail, sign-on or a similar subject, as a clause in lowercase.
    Other(String),
}

impl Action {
    /// Returns this action as a step.
    pub fn on(self, on: impl Into<On>) -> Advice {
        Advice(vec![Step { when: When::Always, on: on.into(), action: self, loses: None }])
    }
}

impl Advice {
    /// A command that works on any machine.
    pub fn run(command: impl Into<String>) -> Self {
        Action::Run(command.into(), String::new()).on(On::Anywhere)
    }

    /// The advice to wait, for this reason.
    pub fn wait(reason: impl Into<String>) -> Self {
        Action::Wait(reason.into()).on(On::Anywhere)
    }

    /// Appends steps.
    pub fn then(mut self, next: impl Into<Self>) -> Self {
        self.0.extend(next.into().0);
        self
    }

    /// Appends an alternative, whose steps must have no conditions of their own.
    pub fn or(self, when: When, steps: impl Into<Self>) -> Self {
        let steps = steps.into().0.into_iter().zip(std::iter::repeat(when));
        self.then(Self(steps.map(|(step, when)| Step { when, ..step }).collect()))
    }

    /// Announces what the last step gives up.
    pub fn losing(mut self, data: impl Into<String>) -> Self {
        if let Some(last) = self.0.last_mut() {
            last.loses = Some(data.into());
        }
        self
    }

    /// The first command, if it can be run without reading the steps: it has no condition, and loses nothing.
    #[must_use]
    pub fn command(&self) -> Option<&str> {
        let first = self.0.first().filter(|it| it.when == When::Always && it.loses.is_none())?;
        if let Action::Run(command, _) = &first.action { Some(command) } else { None }
    }

    /// Returns the description of a problem, followed by these steps.
    #[must_use]
    pub fn after(&self, problem: impl fmt::Display) -> String {
        if self.0.is_empty() { problem.to_string() } else { format!("{problem}. {self}") }
    }
}

impl From<String> for Advice {
    fn from(text: String) -> Self {
        Action::Other(text).on(On::Anywhere)
    }
}

impl From<&str> for Advice {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

impl From<u64> for On {
    fn from(node: u64) -> Self {
        Self::Nodes(vec![node])
    }
}

impl fmt::Display for Advice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut before: Option<&When> = None;
        for step in &self.0 {
            let sentence = match (before, &step.when) {
                (Some(before), when) if before == when => format!("then {step}"),
                (_, When::Always) => step.to_string(),
                (_, When::Otherwise) => format!("otherwise, {step}"),
                (None | Some(When::Always), when) => format!("if {when}, {step}"),
                (Some(_), when) => format!("otherwise, if {when}, {step}"),
            };
            let mut chars = sentence.chars();
            let first = String::from_iter(chars.next().into_iter().flat_map(char::to_uppercase));
            let space = if before.replace(&step.when).is_some() { " " } else { "" };
            write!(f, "{space}{first}{}.", chars.as_str())?;
        }
        Ok(())
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (node, host) = (self.on.node(), self.on.host());
        match &self.action {
            Action::Run(command, filling) => {
                let place =
                    if self.on == On::Anywhere { String::new() } else { format!(" on {host}") };
                let with = if filling.is_empty() { "" } else { ", with " };
                write!(f, "run `{command}`{place}{with}{filling}")
            }
            Action::Start => {
                let it = if self.on.is_one() { "it" } else { "one" };
                // The status names the fewest nodes that bring chat back, which may be one of these.
                let is_list = matches!(&self.on, On::Nodes(ids) if ids.len() > 1);
                let node = if is_list { format!("as many of {node} as you can") } else { node };
                write!(f, "start {node}, and if {it} stops again, read the last error in its log")
            }
            Action::Stop => write!(f, "stop {node}"),
            Action::Wait(reason) => write!(f, "wait: {reason}"),
            Action::FreeSpace(how) => write!(f, "free up disk space on {host}: {how}"),
            Action::CorrectClock => {
                f.write_str("correct it, and run a time service such as chrony")
            }
            Action::Upgrade => write!(f, "upgrade {node} to the newest release"),
            Action::RepairDisk => write!(f, "repair the disk of {node}: see the kernel's log"),
            Action::RepairNetwork(how) => write!(f, "repair the network of {node}: {how}"),
            Action::PutBack => write!(f, "stop {node}, put that directory back, and start it"),
            Action::Other(text) => f.write_str(text),
        }?;
        self.loses.iter().try_for_each(|data| write!(f, ", which gives up {data}"))
    }
}

impl fmt::Display for When {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Always | Self::Otherwise => Ok(()),
            Self::HostLost(id) => write!(f, "the host of node {id} is lost"),
            Self::DiskLost(id) => write!(f, "the disk of node {id} is lost"),
            Self::QuorumLost => f.write_str("chat stays down because a host or a disk is lost"),
            Self::MayContinue(on) => {
                write!(f, "the other disks are lost or no older copy was restored on {}", on.host())
            }
            Self::ChatUp => f.write_str("chat is up"),
            Self::Moved(On::That) => f.write_str("a host has a new address"),
            Self::Moved(on) => write!(f, "{} has a new address", on.host()),
            Self::ClockWrong(On::That) => f.write_str("the clock of a node is wrong"),
            Self::ClockWrong(on) => write!(f, "the clock of {} is wrong", on.node()),
            Self::HasDirectory(on) => write!(f, "you have a newer data directory of {}", on.node()),
            Self::FormerHostRuns(id) => write!(f, "a former host of node {id} is running"),
            Self::Runs(id) => write!(f, "node {id} runs but stays unreachable"),
            Self::Absent(id) => write!(f, "the status lists node {id} as absent"),
            Self::Unwanted(on) => write!(f, "{} should not be in the cluster", on.host()),
            Self::Unneeded => f.write_str("you no longer need that data"),
            Self::HasBucket => f.write_str("you have an S3 bucket"),
            Self::CopiesBackups => f.write_str("you copy the backups elsewhere yourself"),
            Self::Lasts => f.write_str("this lasts"),
        }
    }
}

impl On {
    const fn is_one(&self) -> bool {
        match self {
            Self::Nodes(ids) => ids.len() == 1,
            Self::All | Self::Others => false,
            Self::Anywhere | Self::Here | Self::That | Self::Running | Self::New | Self::Newest => {
                true
            }
        }
    }

    fn node(&self) -> String {
        match self {
            Self::Nodes(ids) => return nodes(ids, "and"),
            Self::Here => "this node",
            Self::That => "that node",
            Self::All => "all nodes",
            Self::Others => "all other nodes",
            Self::Anywhere | Self::Running => "a running node",
            Self::New => "the new node",
            Self::Newest => "the node whose last entry is the newest",
        }
        .to_owned()
    }

    fn host(&self) -> String {
        match self {
            Self::Nodes(_) if !self.is_one() => return format!("the hosts of {}", self.node()),
            Self::Anywhere | Self::Nodes(_) | Self::Running => {
                return format!("the host of {}", self.node());
            }
            Self::Here => "this host",
            Self::That => "that host",
            Self::All => "every host",
            Self::Others => "every other host",
            Self::New => "the new host",
            Self::Newest => "the host where it shows the newest last entry without --force",
        }
        .to_owned()
    }
}

/// Formats ids as "node 1" or "nodes 1, 2 and 3".
#[must_use]
pub fn nodes(ids: &[u64], conjunction: &str) -> String {
    format!("node{} {}", if ids.len() == 1 { "" } else { "s" }, list(ids, conjunction))
}

/// Formats ids as "1, 2 and 3".
#[must_use]
pub fn list(ids: &[u64], conjunction: &str) -> String {
    let texts: Vec<String> = ids.iter().map(ToString::to_string).collect();
    match texts.split_last() {
        Some((last, [])) => last.clone(),
        Some((last, first)) => format!("{} {conjunction} {last}", first.join(", ")),
        None => String::new(),
    }
}
