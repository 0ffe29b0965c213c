//! `node completions` and `node man`, generated from the clap definition.

use std::path::Path;

use clap::Command;
use engine::{durable_fs, durable_fs::Access, program_name::PROGRAM};

use crate::{
    NodeError,
    cli::{args, args::DocsCommand, output::print},
};

/// Runs the command.
pub(crate) fn command(command: &DocsCommand) -> Result<(), NodeError> {
    match command {
        DocsCommand::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(*shell, &mut args::command(), PROGRAM.as_str(), &mut script);
            print(&String::from_utf8_lossy(&script))
        }
        DocsCommand::Man { dir } => {
            let mut command = args::command();
            command.build();
            match dir {
                Some(dir) => pages(&command, dir),
                None => print(&String::from_utf8_lossy(&page(&command)?)),
            }
        }
    }
}

/// Writes the man pages of a command and its subcommands.
fn pages(command: &Command, dir: &Path) -> Result<(), NodeError> {
    let name = command.get_display_name().unwrap_or_else(|| command.get_name());
    durable_fs::replace_file(&dir.join(format!("{name}.1")), &page(command)?, Access::Public)?;
    let mut subcommands =
        command.get_subcommands().filter(|subcommand| subcommand.get_name() != "help");
    subcommands.try_for_each(|subcommand| pages(subcommand, dir))
}

fn page(command: &Command) -> Result<Vec<u8>, NodeError> {
    let mut page = Vec::new();
    clap_mangen::Man::new(command.clone())
        .render(&mut page)
        .map_err(|source| NodeError::System { action: "make a manual page", source })?;
    Ok(page)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn every_command_has_a_page() {
        let dir = tempfile::tempdir().unwrap();
        command(&DocsCommand::Man { dir: Some(dir.path().to_owned()) }).unwrap();
        for name in ["node", "node-init", "node-certs-renew", "node-install"] {
            let page = fs::read_to_string(dir.path().join(format!("{name}.1"))).unwrap();
            assert!(page.contains("Example"), "{name} has no example");
        }
    }
}
