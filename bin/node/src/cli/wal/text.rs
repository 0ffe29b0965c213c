//! Renders the report on a log as text, with advice.

use std::fmt::Write as _;

use engine::{program_name::PROGRAM, units::format_size};

use super::report::{Archive, Contents, End, Lost, Owner, Report, Slots, Term, Verdict};

/// Maximum number of term runs, bindings or configurations listed. `--json` lists all.
const LISTED_MAX: usize = 8;

/// The output of `node wal inspect`.
pub(super) fn inspected(report: &Report) -> String {
    let mut text = String::new();
    header(&mut text, report);
    table(&mut text, report);
    faults(&mut text, report);
    let dir = report.path.display();
    if report.verdict == Verdict::Whole {
        if report.end != Some(End::Stopped) {
            text.push_str("\nThere is no shutdown record. This is normal for a running node.");
        }
        line(
            &mut text,
            format_args!(
                "\nThe log can be opened. To check every byte: {PROGRAM} wal verify {dir}"
            ),
        );
    }
    text
}

/// The output of `node wal verify`.
pub(super) fn verified(report: &Report) -> String {
    let mut text = String::new();
    line(&mut text, format_args!("{}", report.path.display()));
    line(&mut text, format_args!("  state     {}", state(report)));
    if let Some(contents) = &report.contents {
        line(&mut text, format_args!("  entries   {}", entries(contents)));
    }
    let used = report.segments.iter().filter(|segment| segment.batches > 0);
    let (mut count, mut bytes, mut batches) = (0, 0, 0);
    for segment in used {
        count += 1;
        bytes += segment.used_bytes;
        batches += segment.batches;
    }
    let read =
        format!("{} in {count} segment{}, {batches} batches", format_size(bytes), plural(count));
    line(&mut text, format_args!("  read      {read}"));
    line(&mut text, format_args!("  archive   {}", describe_archive(&report.archive)));
    let bad_footers = report.segments.iter().filter(|segment| {
        segment.state == "sealed" && segment.footer.is_some_and(|footer| footer != "good")
    });
    match bad_footers.count() {
        0 => {}
        bad_footers => line(
            &mut text,
            format_args!(
                "  footers   {bad_footers} missing or bad: nothing is lost; the next start or `{PROGRAM} wal repair` \
                 scans these segments and rewrites their footers"
            ),
        ),
    }
    faults(&mut text, report);
    text
}

fn header(text: &mut String, report: &Report) {
    line(text, format_args!("{}", report.path.display()));
    let mut field = |name: &str, value: &str| line(text, format_args!("  {name:<9} {value}"));
    field("state", &state(report));
    if let Some(Owner { node, cluster, store }) = &report.identity {
        field("owner", &format!("node {node}, cluster {cluster}, disk {store}"));
    }
    if let Some(epoch) = report.epoch {
        field("opened", &if epoch == 1 { "once".to_owned() } else { format!("{epoch} times") });
    }
    if let Some(contents) = &report.contents {
        field("entries", &entries(contents));
        field("term", &term(&contents.hard_state));
        let runs =
            contents.terms.iter().map(|run| format!("{} from {}", run.term, run.first_index));
        field("terms", &newest(runs));
        let disks = contents.bindings.iter().map(|disk| format!("{} = {}", disk.node, disk.store));
        field("disks", &newest(disks));
        field("configs", &newest(contents.configs.iter().map(u64::to_string)));
    }
    field("archive", &describe_archive(&report.archive));
    field("MANIFEST", &slots(&report.manifest));
    let voted = report.voted.as_ref().map(|voted| format!("; {}", term(voted)));
    field("VOTE", &format!("{}{}", slots(&report.vote), voted.unwrap_or_default()));
}

fn state(report: &Report) -> String {
    let is_damaged = report.verdict == Verdict::Damaged;
    match (report.end, is_damaged) {
        (Some(End::Stopped), false) => "intact, clean shutdown".to_owned(),
        (Some(End::Clean), false) => "intact, no shutdown record".to_owned(),
        (Some(End::Torn), false) => format!(
            "intact; the last {} were never acknowledged and will be truncated at the next start",
            format_size(report.torn_bytes)
        ),
        (Some(_), true) if report.lost.is_empty() && !report.archive.faults.is_empty() => {
            "DAMAGED archive; the log is intact".to_owned()
        }
        (Some(_), true) if report.lost.is_empty() => {
            "DAMAGED, but no live data is affected: the node can start".to_owned()
        }
        (None | Some(_), _) => "DAMAGED".to_owned(),
    }
}

fn entries(contents: &Contents) -> String {
    let Contents { first_index, last_index, last_term, .. } = contents;
    if last_index < first_index {
        return "none".to_owned();
    }
    format!("{first_index} to {last_index}, the last of term {last_term}")
}

fn describe_archive(archive: &Archive) -> String {
    if archive.checkpoints.is_empty() {
        return if archive.faults.is_empty() { "nothing" } else { "unreadable" }.to_owned();
    }
    let checkpoints = newest(archive.checkpoints.iter().map(u64::to_string));
    let Archive { upto, bytes, .. } = archive;
    format!("history up to {upto}, checkpoints at {checkpoints}; {}", format_size(*bytes))
}

fn term(state: &Term) -> String {
    match &state.voted_for {
        Some(disk) => {
            format!("term {}, voted for node {}, disk {}", state.term, disk.node, disk.store)
        }
        None => format!("term {}, no vote", state.term),
    }
}

/// The newest of these, as many as fit on one line.
fn newest(all: impl ExactSizeIterator<Item = String>) -> String {
    let skipped = all.len().saturating_sub(LISTED_MAX);
    let mut shown: Vec<String> = all.skip(skipped).collect();
    if skipped > 0 {
        shown.insert(0, format!("({skipped} more)"));
    }
    if shown.is_empty() { "none".to_owned() } else { shown.join(", ") }
}

fn slots(file: &Slots) -> String {
    if !file.exists {
        return "missing".to_owned();
    }
    let slot = |slot: &super::report::Slot| match slot.seq {
        Some(seq) => format!("write {seq}"),
        None => slot.state.to_owned(),
    };
    let mut descriptions: Vec<_> = file.slots.iter().map(slot).collect();
    descriptions.dedup();
    match &*descriptions {
        [both] => format!("{both} in both slots"),
        _ => format!(
            "{}: nothing is lost, the next start writes both slots",
            descriptions.join(" / ")
        ),
    }
}

fn table(text: &mut String, report: &Report) {
    let row = |text: &mut String, cells: [&str; 7]| {
        let [file, state, batches, entries, used, size, footer] = cells;
        let row = format!(
            "  {file:<28}  {state:<14}  {batches:>17}  {entries:>19}  {used:>9}  {size:>9}  {footer}"
        );
        line(text, format_args!("{}", row.trim_end()));
    };
    text.push('\n');
    row(text, ["segment", "state", "batches", "entries", "used", "size", "footer"]);
    for segment in &report.segments {
        let state = if segment.listed {
            segment.state.to_owned()
        } else {
            format!("{}, unlisted", segment.state)
        };
        let batches = range(segment.first_batch, segment.last_batch);
        let entries = range(segment.first_index, segment.last_index);
        let used = format_size(segment.used_bytes);
        let size = format_size(segment.bytes);
        let footer = segment.footer.unwrap_or("-");
        row(text, [&segment.file, &state, &batches, &entries, &used, &size, footer]);
    }
}

fn range(first: Option<u64>, last: Option<u64>) -> String {
    match (first, last) {
        (Some(first), Some(last)) => format!("{first} - {last}"),
        (None | Some(_), _) => "-".to_owned(),
    }
}

pub(super) fn faults(text: &mut String, report: &Report) {
    if report.faults.is_empty() && report.verdict == Verdict::Whole {
        return;
    }
    text.push_str("\nfaults\n");
    for fault in report.faults.iter().chain(&report.archive.faults) {
        let location = match fault.byte {
            Some(byte) => format!("{}, byte {byte}", fault.file),
            None => fault.file.clone(),
        };
        line(text, format_args!("  {location}: {}", fault.what));
    }
    if !report.lost.is_empty() {
        text.push_str("\nlost entries\n");
    }
    for lost in &report.lost {
        line(text, format_args!("  {}", lost_range(lost)));
    }
    line(text, format_args!("{}", advice(report)));
}

fn lost_range(lost: &Lost) -> String {
    let Lost { first_index, lowest_term, .. } = lost;
    let Some(last_index) = lost.last_index else {
        return format!(
            "from {first_index} on, of term {lowest_term} or later: the number is unknown"
        );
    };
    let indexes = if *first_index == last_index {
        first_index.to_string()
    } else {
        format!("{first_index} to {last_index}")
    };
    let terms = match lost.highest_term {
        Some(highest) if highest == *lowest_term => format!("term {lowest_term}"),
        Some(highest) => format!("terms {lowest_term} to {highest}"),
        None => format!("term {lowest_term} or later"),
    };
    let certainty = if lost.kind == "corrupt" { "acknowledged" } else { "possibly acknowledged" };
    format!("{indexes} ({terms}, {certainty})")
}

/// Next steps for a damaged log.
fn advice(report: &Report) -> String {
    let loses_nothing = report.lost.is_empty() && report.contents.is_some();
    if loses_nothing && !report.archive.faults.is_empty() {
        return format!(
            "\nStart this node to repair the damage from the other nodes.\nA single-node cluster starts if one \
         checkpoint is readable. This copies all that is readable to a new disk:\n{}",
            recovery_steps()
        );
    }
    if loses_nothing {
        return "\nNothing is lost, and the node starts. However, the disk returned corrupt data: check or replace it."
            .to_owned();
    }
    format!(
        "\nNothing was changed. Do not edit these files by hand.\n\
         1. Keep a copy of {}.\n\
         2. In a cluster, start this node: it fetches the lost entries from the others.\n   \
         If it does not start, follow its last error.\n\
         3. A single-node cluster keeps all that is readable with:\n{}",
        report.path.display(),
        recovery_steps()
    )
}

/// The ways back for a single node, beginning with the one that loses least.
fn recovery_steps() -> String {
    format!(
        "   {PROGRAM} recover --config FILE\n   If that fails, restore a backup, which loses everything newer:\n   \
         {PROGRAM} restore FILE --dir DIR --nodes HOST"
    )
}

pub(super) const fn plural(count: usize) -> &'static str {
    if count == 1 { "" } else { "s" }
}

fn line(text: &mut String, line: std::fmt::Arguments<'_>) {
    writeln!(text, "{line}").expect("writing to a string cannot fail");
}
