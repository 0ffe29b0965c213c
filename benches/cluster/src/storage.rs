//! The costs of a large store of files, which must follow what changed and not the size of the store.

mod node;
mod scaled;

use anyhow::Result;

use crate::kit::{build::Build, parts::Parts};

#[derive(clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    parts: Parts<Part>,
    /// The larger store of the `node` part. It needs a little more disk space than that
    #[arg(long, default_value_t = 20)]
    gb: u64,
}

#[derive(Clone, Copy, PartialEq, clap::ValueEnum)]
enum Part {
    /// One node with a tenth of `--gb`, and then with all of it
    Node,
    /// The state and the archive of 4 TB, with shrunk contents
    Terabytes,
    /// The state with 4 million attachments
    Attachments,
}

pub(crate) fn run(build: &Build, Args { parts, gb }: &Args) -> Result<()> {
    if parts.includes(Part::Terabytes) {
        scaled::terabytes()?;
    }
    if parts.includes(Part::Attachments) {
        scaled::attachments()?;
    }
    if parts.includes(Part::Node) {
        node::run(build, *gb)?;
    }
    Ok(())
}
