//! The names of the commands in a release's log.

use std::{collections::BTreeSet, ops::RangeBounds, sync::Arc};

use chat::{
    Action, Body, Command, SystemAction, TeamAction,
    batch::Part,
    settings::{Setting, SettingChange},
};
use replicated_log::backup::StoppedLog;
use tests::cluster::Cluster;
use wal::{EntryKind, Overlay, RealIo};

use super::Row;
use crate::PROGRAMS;

/// A summary of a stopped node's log.
pub(super) struct Log {
    /// The commands with their indexes.
    commands: Vec<(u64, Command)>,
    /// The number of cluster configurations.
    pub(super) configs: usize,
    /// The index of the newest checkpoint.
    checkpoint: u64,
}

impl Log {
    /// Reads the commands from a feature level on, and changes no file.
    pub(super) fn read(cluster: &Cluster, first_level: u16) -> Self {
        let io = Arc::new(RealIo::read_only(cluster.node_dir(1).join("data")).unwrap());
        let log = StoppedLog::open(Overlay::over(io).unwrap()).unwrap();
        let (recovery, store) = (&log.recovery, &log.store);
        assert!(recovery.is_whole());
        assert!(recovery.base.0 > 0, "older entries are in a checkpoint and in history files");
        let entries = store.reader.read(recovery.first_index, recovery.last.0, usize::MAX).unwrap();
        let entries = entries.iter().filter(|entry| entry.kind == EntryKind::Command);
        let commands = entries.map(|entry| {
            let (_, body) = replication::split_stamp(&entry.payload).unwrap();
            (entry.index, Command::decode(&body).unwrap())
        });
        Self {
            commands: commands.filter(|(_, command)| command.level() >= first_level).collect(),
            configs: recovery.configs.len(),
            checkpoint: store.archive.checkpoints()[0].index,
        }
    }

    /// Returns the names of the commands at these indexes.
    pub(super) fn names(&self, indexes: impl RangeBounds<u64>) -> BTreeSet<String> {
        let commands = self.commands.iter().filter(|(index, _)| indexes.contains(index));
        commands.flat_map(|(_, command)| names_of(command)).collect()
    }
}

/// Asserts that a release's list has every command of its level with a frozen encoding, alone or in a batch, and that each
/// is in its log both before and after the last checkpoint.
pub(super) fn assert_complete(row: &Row) {
    let (level, expected) = (*row.levels.end(), expand(row.commands));
    let lines = include_str!("../../../chat/testdata/commands_v1.txt").lines();
    let frozen = lines.map(|line| {
        let pairs = line.split_once(' ').unwrap().1.as_bytes().chunks(2);
        let bytes = pairs.map(|it| u8::from_str_radix(str::from_utf8(it).unwrap(), 16).unwrap());
        Command::decode(&Vec::from_iter(bytes)).unwrap()
    });
    let frozen = Vec::from_iter(frozen.filter(|command| command.level() == level));
    assert!(frozen.len() >= 7);
    for name in frozen.iter().flat_map(names_of) {
        assert!(expected.contains(&name) || expected.contains(&format!("Batch::{name}")), "{name}");
    }
    let log = Log::read(&row.release.unpack(PROGRAMS), level);
    assert_eq!(log.names(..log.checkpoint), expected);
    assert_eq!(log.names(log.checkpoint..), expected);
}

/// Expands prefixes with space-separated variants to the names that [`Log::names`] returns.
pub(super) fn expand(groups: &[(&str, &str)]) -> BTreeSet<String> {
    let names = groups.iter().flat_map(|(prefix, variants)| {
        let separator = if prefix.is_empty() { "" } else { "::" };
        variants.split(' ').map(move |variant| format!("{prefix}{separator}{variant}"))
    });
    names.collect()
}

/// Returns the names of the nested enum variants, such as `Team::SetRole`. A batch has one for each part.
fn names_of(command: &Command) -> Vec<String> {
    let (debug, depth) = match command.body() {
        Body::Act { action: Action::Batch(parts), .. } => {
            return parts.iter().map(name_of_part).collect();
        }
        Body::Act { action, .. } if command.level() == 1 => (format!("{action:?}"), 1),
        Body::Act { action: action @ Action::Team(TeamAction::Set(_)), .. } => {
            (format!("{action:?}"), 3)
        }
        Body::Act { action: Action::UserGroup(_, action), .. } => {
            (format!("UserGroup {action:?}"), 2)
        }
        Body::Act { action, .. } => (format!("{action:?}"), 2),
        Body::Due(due) | Body::RepeatedDue(due, _) => {
            (if due.to.is_some() { "Due Message" } else { "Due Reminder" }.to_owned(), 2)
        }
        Body::FileChunk(chunk) => (format!("FileChunk {:?}", chunk.position), 2),
        Body::DeviceSignIn(it) => (format!("DeviceSignIn {:?}", it.sign_in), 2),
        Body::VerifiedSignIn(it) => (format!("VerifiedSignIn {:?}", it.first), 2),
        Body::Import(import) | Body::SourcedImport(import, _) => {
            (format!("Step {:?}", import.step), 2)
        }
        Body::System(SystemAction::Mail(step)) => (format!("Mail {step:?}"), 2),
        Body::System(SystemAction::Socket(_, step)) => (format!("Socket {step:?}"), 2),
        Body::System(SystemAction::Preview(_, step)) => (format!("Preview {step:?}"), 2),
        Body::System(SystemAction::Offsite(step)) => (format!("Offsite {step:?}"), 2),
        Body::System(SystemAction::Uptime(uptime)) if uptime.confirms.is_some() => {
            ("System Uptime Confirms".to_owned(), 3)
        }
        Body::System(action) => (format!("System {action:?}"), 2),
        body @ (Body::Register(_)
        | Body::Login(_)
        | Body::Reset(_)
        | Body::Tick(_)
        | Body::FileTick(_)) => (format!("{body:?}"), 1),
    };
    vec![first_words(&debug, depth)]
}

fn name_of_part(part: &Part) -> String {
    let debug = match part {
        // A setting that is newer than batches is in no log by itself.
        Part::Setting(SettingChange::Set(setting @ Setting::DeviceSnapshots(_))) => {
            return first_words(&format!("Batch Team Set {setting:?}"), 4);
        }
        Part::UserGroup(_, action) => format!("Batch UserGroup {action:?}"),
        Part::Setting(_) | Part::Team(_) => format!("Batch {part:?}"),
    };
    first_words(&debug, 3)
}

fn first_words(debug: &str, count: usize) -> String {
    debug.split([' ', '(', ')']).take(count).collect::<Vec<_>>().join("::")
}
