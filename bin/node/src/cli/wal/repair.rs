//! `node wal repair`: runs and reports the repairs that opening a log performs.
//!
//! Invariants:
//! - a repair is first tried on an overlay, so nothing is written if nothing can be repaired;
//! - the verdict covers every byte, as that of `verify` does;
//! - bytes that may have been acknowledged are never modified, because opening never modifies them.

use std::{fmt::Write as _, io::ErrorKind, path::Path, sync::Arc};

use engine::units::format_size;
use serde::Serialize;
use wal::{Io, Log, Options, Overlay, RealIo};

use super::{
    CommandOutput,
    changes::{Action, Change, Recorder},
    inspect, log_error, open_error, outcome,
    report::{Report, Slots, Verdict},
    text, to_json,
    verify::{verify, verify_through},
};
use crate::{NodeError, cli::wal::args::WalRepairArgs};

/// The actual or planned changes, and the resulting state of the log.
#[derive(Debug, Serialize)]
struct Repair {
    dry_run: bool,
    changes: Vec<Change>,
    #[serde(flatten)]
    log: Report,
}

pub(super) fn repair(args: &WalRepairArgs) -> Result<CommandOutput, NodeError> {
    let dir = &args.log.data_dir;
    let before = Report::of(dir, inspect(dir)?);
    let disk = RealIo::read_only(dir).map_err(|error| open_error(dir, error))?;
    let overlay = Overlay::over(Arc::new(disk)).map_err(|error| log_error(dir, error))?;
    let (overlay, planned) = repair_by_opening(dir, Arc::new(overlay), true)?;
    let planned = significant(planned, &before);
    let done = if args.dry_run || planned.is_empty() {
        let found = verify_through(dir, overlay)?;
        Repair { dry_run: args.dry_run, changes: planned, log: Report::of(dir, found) }
    } else {
        drop(overlay);
        let disk = RealIo::new(dir).map_err(|error| open_error(dir, error))?;
        let (_, changes) = repair_by_opening(dir, Arc::new(disk), false)?;
        let changes = significant(changes, &before);
        Repair { dry_run: false, changes, log: Report::of(dir, verify(dir)?) }
    };
    let outcome = outcome(&done.log);
    let text = if args.log.json { to_json(&done) } else { done.to_text() };
    Ok(CommandOutput { text, outcome })
}

/// Repairs the log in `io` by opening it. A log that cannot be opened is left unchanged.
fn repair_by_opening(
    dir: &Path,
    io: Arc<dyn Io>,
    is_planned: bool,
) -> Result<(Arc<dyn Io>, Vec<Change>), NodeError> {
    let recorder = Arc::new(Recorder::over(Arc::clone(&io)));
    let options = Options { spare_segments: 0, ..Options::default() };
    let opened = Log::open(Arc::clone(&recorder) as Arc<dyn Io>, options);
    let repaired = opened.and_then(|(mut log, _)| log.upkeep());
    match repaired {
        Ok(()) | Err(wal::Error::Damaged { .. }) => Ok((io, recorder.changes())),
        // The report will show that the log cannot be repaired. The overlay's changes are discarded.
        Err(wal::Error::Io { source, .. })
            if is_planned && source.kind() != ErrorKind::StorageFull =>
        {
            Ok((io, Vec::new()))
        }
        Err(error) => Err(log_error(dir, error)),
    }
}

/// Filters out the changes that every opening makes.
fn significant(mut changes: Vec<Change>, before: &Report) -> Vec<Change> {
    changes.retain(|change| match (&*change.file, change.action) {
        ("MANIFEST", Action::Written) => repairs_slot(&before.manifest, change),
        ("VOTE", Action::Written) => repairs_slot(&before.vote, change),
        (_, Action::Made | Action::Removed | Action::Cut | Action::Written) => true,
    });
    changes
}

/// Whether the written slot was stale or unreadable.
fn repairs_slot(before: &Slots, change: &Change) -> bool {
    let newest = before.slots.iter().map(|slot| slot.seq).max().flatten();
    let slot = before.slots.get(usize::from(change.first_byte > 0));
    slot.is_none_or(|slot| slot.seq.is_none() || slot.seq < newest)
}

impl Repair {
    fn to_text(&self) -> String {
        let mut text = format!("{}\n", self.log.path.display());
        let verb = if self.dry_run { "would be" } else { "was" };
        for change in &self.changes {
            let description = self.describe_change(change, verb);
            writeln!(text, "  {}: {description}", change.file)
                .expect("writing to a string cannot fail");
        }
        match (self.changes.is_empty(), self.log.verdict == Verdict::Whole) {
            (true, true) => text.push_str("  intact: nothing to repair\n"),
            (false, true) if self.dry_run => text.push_str("\nThe log would then be intact.\n"),
            (false, true) => text.push_str("\nThe log is now intact.\n"),
            (_, false) => {
                text.push_str("  DAMAGED: this command cannot repair the following\n");
                text::faults(&mut text, &self.log);
            }
        }
        text
    }

    fn describe_change(&self, change: &Change, verb: &str) -> String {
        let Change { action, first_byte, last_byte, .. } = change;
        let segment = self.log.segments.iter().find(|segment| segment.file == change.file);
        let is_footer = segment.is_some_and(|segment| *first_byte >= segment.data_end);
        let bytes = format!("bytes {first_byte} to {last_byte}");
        match action {
            Action::Made => format!("{verb} recreated"),
            Action::Removed => format!("{verb} removed: left incomplete by a crash"),
            Action::Cut => {
                let size = format_size(last_byte - first_byte + 1);
                format!("{size} of unacknowledged data {verb} truncated ({bytes})")
            }
            Action::Written if is_footer => format!("its footer {verb} written ({bytes})"),
            Action::Written if change.file == "MANIFEST" || change.file == "VOTE" => {
                format!("a bad slot {verb} rewritten")
            }
            Action::Written => format!("{bytes} {verb} written"),
        }
    }
}
