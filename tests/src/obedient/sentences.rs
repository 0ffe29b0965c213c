//! Reads advice as a person would. It shares only the vocabulary with the product, and none of its wording.

use advice::{Action, On, When};

/// A sentence that was understood.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Step {
    pub(super) start: Start,
    pub(super) on: On,
    pub(super) action: Action,
    pub(super) loses: bool,
    pub(super) text: String,
}

/// The first words of a sentence.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Start {
    Plain,
    Then,
    If(When),
    OtherwiseIf(When),
    Otherwise,
}

/// Reads a fix, which has only steps.
pub(super) fn steps(text: &str) -> Result<Vec<Step>, String> {
    let read =
        |it: &str| step(it).ok_or_else(|| format!("{it:?} is no step that an operator can follow"));
    sentences(text).into_iter().map(read).collect()
}

/// Reads the steps that follow the first sentence of an error or a summary.
pub(super) fn after_problem(text: &str) -> Result<Vec<Step>, String> {
    steps(&sentences(text.trim()).into_iter().skip(1).collect::<Vec<_>>().join(". "))
}

fn sentences(text: &str) -> Vec<&str> {
    let (mut rest, mut all) = (text.strip_suffix('.').unwrap_or(text), Vec::new());
    let end = |text: &str| {
        let ends = text.match_indices(". ").map(|(at, _)| text.split_at(at));
        let mut ends = ends.filter(|(before, _)| before.matches('`').count() % 2 == 0);
        ends.find(|(_, after)| after.chars().nth(2).is_some_and(char::is_uppercase))
            .map(|it| it.0.len())
    };
    while let Some((sentence, after)) = end(rest).map(|at| rest.split_at(at)) {
        all.push(sentence);
        rest = after.trim_start_matches(". ");
    }
    all.extend((!rest.is_empty()).then_some(rest));
    all
}

fn step(sentence: &str) -> Option<Step> {
    let mut chars = sentence.chars();
    let text = format!("{}{}", chars.next()?.to_lowercase(), chars.as_str());
    let (start, rest) = if let Some(rest) = text.strip_prefix("then ") {
        (Start::Then, rest)
    } else if let Some(rest) = text.strip_prefix("otherwise, if ") {
        let (fact, rest) = rest.split_once(", ")?;
        (Start::OtherwiseIf(when(fact)?), rest)
    } else if let Some(rest) = text.strip_prefix("otherwise, ") {
        (Start::Otherwise, rest)
    } else if let Some(rest) = text.strip_prefix("if ") {
        let (fact, rest) = rest.split_once(", ")?;
        (Start::If(when(fact)?), rest)
    } else {
        (Start::Plain, text.as_str())
    };
    let (rest, loses) =
        rest.split_once(", which gives up ").map_or((rest, false), |(rest, _)| (rest, true));
    let (action, on) = action(rest)?;
    Some(Step { start, on, action, loses, text: sentence.to_owned() })
}

fn when(text: &str) -> Option<When> {
    let between = |before, after| text.strip_circumfix(before, after);
    let id = |before, after| between(before, after)?.parse().ok();
    let fixed = match text {
        "chat stays down because a host or a disk is lost" => Some(When::QuorumLost),
        "chat is up" => Some(When::ChatUp),
        "you have an S3 bucket" => Some(When::HasBucket),
        "you copy the backups elsewhere yourself" => Some(When::CopiesBackups),
        "you no longer need that data" => Some(When::Unneeded),
        "this lasts" => Some(When::Lasts),
        _ => None,
    };
    [
        fixed,
        id("the host of node ", " is lost").map(When::HostLost),
        id("the disk of node ", " is lost").map(When::DiskLost),
        id("a former host of node ", " is running").map(When::FormerHostRuns),
        id("node ", " runs but stays unreachable").map(When::Runs),
        id("the status lists node ", " as absent").map(When::Absent),
        between("the other disks are lost or no older copy was restored on ", "")
            .and_then(subject)
            .map(When::MayContinue),
        between("", " has a new address").and_then(subject).map(When::Moved),
        between("the clock of ", " is wrong").and_then(subject).map(When::ClockWrong),
        between("you have a newer data directory of ", "")
            .and_then(subject)
            .map(When::HasDirectory),
        between("", " should not be in the cluster").and_then(subject).map(When::Unwanted),
    ]
    .into_iter()
    .flatten()
    .next()
}

fn action(text: &str) -> Option<(Action, On)> {
    if let Some((command, rest)) = text.strip_prefix("run `").and_then(|it| it.split_once('`')) {
        let (place, filling) = rest.split_once(", with ").unwrap_or((rest, ""));
        let on =
            if place.is_empty() { On::Anywhere } else { subject(place.strip_prefix(" on ")?)? };
        return Some((Action::Run(command.to_owned(), filling.to_owned()), on));
    }
    let about = |before, end| subject(text.strip_prefix(before)?.split_once(end)?.0);
    let all = [
        (
            Action::Start,
            about("start as many of ", " as you can, and if ")
                .or_else(|| about("start ", ", and if "))
                .filter(|_| text.ends_with(" stops again, read the last error in its log")),
        ),
        (Action::PutBack, about("stop ", ", put that directory back, and start it")),
        (Action::Stop, text.strip_prefix("stop ").and_then(subject)),
        (Action::Wait(String::new()), text.starts_with("wait: ").then_some(On::Anywhere)),
        (Action::FreeSpace(String::new()), about("free up disk space on ", ": ")),
        (
            Action::CorrectClock,
            text.starts_with("correct it, and run a time service").then_some(On::That),
        ),
        (Action::Upgrade, about("upgrade ", " to the newest release")),
        (Action::RepairDisk, about("repair the disk of ", ": ")),
        (Action::RepairNetwork(String::new()), about("repair the network of ", ": ")),
    ];
    all.into_iter().find_map(|(action, on)| Some((action, on?)))
}

/// Reads the name of some nodes, or of their hosts.
fn subject(text: &str) -> Option<On> {
    let text = text.trim_start_matches("the host of ").trim_start_matches("the hosts of ");
    Some(match text {
        "this node" | "this host" => On::Here,
        "that node" | "that host" | "a node" | "a host" => On::That,
        "all nodes" | "every host" => On::All,
        "all other nodes" | "every other host" => On::Others,
        "a running node" => On::Running,
        "the new host" => On::New,
        "the host where it shows the newest last entry without --force" => On::Newest,
        _ => {
            let ids = text
                .strip_prefix("nodes ")
                .or_else(|| text.strip_prefix("node "))?
                .replace(" and ", ", ");
            On::Nodes(ids.split(", ").map(|id| id.parse().ok()).collect::<Option<_>>()?)
        }
    })
}
