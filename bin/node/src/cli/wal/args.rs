//! The command line of `node wal`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use engine::program_name::PROGRAM;

/// `node wal`
#[derive(Clone, Debug, Subcommand)]
pub(crate) enum WalCommand {
    /// Show a log's contents, file by file. Read-only; also works while the node is running.
    #[command(after_help = inspect_help())]
    Inspect(WalArgs),
    /// Check every byte of a stopped node's log. Read-only.
    #[command(after_help = verify_help())]
    Verify(WalArgs),
    /// Run startup repairs on a stopped node's log: truncate unacknowledged writes and write missing footers.
    #[command(after_help = repair_help())]
    Repair(WalRepairArgs),
}

/// `node wal repair`
#[derive(Args, Clone, Debug)]
pub(crate) struct WalRepairArgs {
    /// The log.
    #[command(flatten)]
    pub(crate) log: WalArgs,
    /// Show what would change, without changing anything.
    #[arg(long)]
    pub(crate) dry_run: bool,
}

/// Arguments common to the `wal` commands.
#[derive(Args, Clone, Debug)]
pub(crate) struct WalArgs {
    /// The node's data directory (`data_dir` in node.toml).
    #[arg(value_name = "DATA_DIR")]
    pub(crate) data_dir: PathBuf,
    /// Print one JSON object instead of text.
    #[arg(long)]
    pub(crate) json: bool,
}

fn inspect_help() -> String {
    format!("\
Example:
  {PROGRAM} wal inspect chat/node-1/data

JSON fields (null if unknown):
  path          the data directory
  verdict       \"whole\" (intact) or \"damaged\"
  faults        [{{file, byte, what}}]: corrupt regions. In an intact log they lost no data, or were
                repaired from other nodes
  lost          [{{first_index, last_index, lowest_term, highest_term, kind}}]: unreadable entries.
                kind is \"corrupt\" (acknowledged), \"suspect\" (possibly acknowledged) or
                \"end_unknown\" (an unknown number of entries from first_index on)
  end           \"stopped\" (clean shutdown), \"clean\" (no shutdown record and no partial write),
                \"torn\" (partial write) or \"unknown\"
  torn_bytes    unacknowledged bytes that the next start truncates
  identity      {{node, cluster, store}}
  epoch         the number of times the log has been opened
  contents      {{first_index, last_index, last_term, hard_state: {{term, voted_for: {{node, store}}}},
                terms: [{{term, first_index}}], bindings: [{{node, store}}], configs: [index]}}
  manifest      {{exists, slots: [{{state, seq}}]}}. state is \"readable\", \"empty\", \"unreadable\"
                or \"newer\"
  vote          the same as manifest, for the VOTE file
  voted         {{term, voted_for}} from the VOTE file
  segments      [{{file, state, footer, listed, bytes, data_end, used_bytes, first_batch, last_batch,
                batches, first_index, last_index, last_term, entries, made_in_epoch}}]. state is
                \"active\", \"sealed\", \"dropped\", \"spare\", \"missing\" or \"unreadable\". footer is
                \"good\", \"none\" or \"bad\" (the next start scans the segment and rewrites it)
  archive       {{checkpoints: [index], upto, bytes, faults}}: checkpoints and history files. upto is
                the last entry in the history; faults can be repaired from other nodes

Exit codes: 0 intact, 2 no log, 4 damaged.")
}

fn verify_help() -> String {
    format!("\
Example:
  {PROGRAM} wal verify chat/node-1/data

The JSON output is the same as for `{PROGRAM} wal inspect`, but its faults cover every byte of the log,
the checkpoints and the history.

Exit codes: 0 intact, 2 in use or no log, 4 damaged.")
}

fn repair_help() -> String {
    format!(
        "\
Data that may have been acknowledged is never modified, so a log that has lost such entries stays
damaged. In a cluster, start the node: it fetches them from the other nodes. If it does not start,
follow its last error.

Examples:
  {PROGRAM} wal repair --dry-run chat/node-1/data
  {PROGRAM} wal repair chat/node-1/data

The JSON output is that of `{PROGRAM} wal verify` after the repair, plus:
  dry_run       true with --dry-run
  changes       [{{file, action, first_byte, last_byte}}]. action is \"cut\" (zeroed), \"written\",
                \"made\" (file created) or \"removed\" (file deleted)

Exit codes: 0 intact, 2 in use or no log, 4 still damaged."
    )
}
