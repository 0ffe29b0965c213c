//! The entry point: parses the command line, runs the command and returns the exit code.
//!
//! Results go to stdout and everything else to stderr. A closed pipe ends the program quietly.

use std::{
    io::{self, Write},
    process::ExitCode,
};

use engine::{
    backup::BACKUP_VERSION, config::Config, feature_level, file_error::chain,
    genesis::GENESIS_VERSION, program_name::PROGRAM,
};

use crate::{
    NodeError, cli,
    cli::{
        args,
        args::{Cli, Command},
        container, dev, health, init, install,
        joining::{invite, join, retire, setup},
        man,
        output::print,
        recover, restore,
    },
    run,
    run::telemetry,
};

/// Runs the program. The process must exit afterwards.
pub fn main() -> ExitCode {
    let cli = match args::parse() {
        Ok(cli) => cli,
        Err(error) => {
            let code = if error.use_stderr() { 2 } else { 0 };
            // There is nowhere to report a closed stdout or stderr.
            drop(error.print());
            return ExitCode::from(code);
        }
    };
    match command(cli) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let mut stderr = io::stderr().lock();
            drop(writeln!(stderr, "error: {}", error.advice().after(chain(&error))));
            // Threads that are still closing connections must not log after the error, which operators look for last.
            std::mem::forget(stderr);
            ExitCode::from(error.exit_code())
        }
    }
}

/// Runs the program as a build of the given feature level. Only for upgrade tests.
pub fn main_at(level: u16) -> ExitCode {
    feature_level::set_for_test(level);
    main()
}

fn command(cli: Cli) -> Result<(), NodeError> {
    if cli.version {
        return print(&version());
    }
    match (cli.config, cli.command) {
        (Some(file), _) => {
            dev::exit_with_parent()?;
            let config = Config::load(&file)?;
            telemetry::start(config.log);
            run::run(&config, None)
        }
        (None, Some(Command::Setup(args))) => setup::command(&args),
        (None, Some(Command::Invite(args))) => invite::command(&args),
        (None, Some(Command::Join(args))) => join::command(&args),
        (None, Some(Command::Offsite(command))) => cli::offsite::command(&command),
        (None, Some(Command::Retire(args))) => print(&retire::command(&args)?),
        (None, Some(Command::Init(args))) => print(&init::command(&args)?),
        (None, Some(Command::Certs(command))) => print(&cli::certs::command(&command)?),
        (None, Some(Command::Dev(args))) => dev::command(&args),
        (None, Some(Command::Demo(args))) => dev::demo::command(&args),
        (None, Some(Command::Wal(command))) => cli::wal::command(&command),
        (None, Some(Command::Restore(args))) => print(&restore::command(&args)?),
        (None, Some(Command::Recover(args))) => recover::command(&args),
        (None, Some(Command::ContinueAlone(args))) => print(&cli::continue_alone::command(&args)?),
        (None, Some(Command::Salvage(args))) => print(&recover::salvage::command(&args)?),
        (None, Some(Command::ClearFork(args))) => print(&recover::salvage::clear_fork(&args)?),
        (None, Some(Command::Rescue(args))) => cli::rescue::command(&args),
        (None, Some(Command::Install(args))) => print(&install::command(&args)?),
        (None, Some(Command::Container(args))) => container::command(&args),
        (None, Some(Command::Health(args))) => print(&health::command(&args)?),
        (None, Some(Command::Docs(command))) => man::command(&command),
        (None, None) => Err(NodeError::Usage(format!("nothing to do: see `{PROGRAM} --help`"))),
    }
}

fn version() -> String {
    format!(
        "node {}\nlog format {}\ngenesis format {GENESIS_VERSION}\nbackup format {BACKUP_VERSION}\nnode protocol {}\nclient API v1\n\
         feature level {}\n",
        env!("CARGO_PKG_VERSION"),
        wal::FORMAT_VERSION,
        String::from_utf8_lossy(replication::quic::identity::ALPN),
        feature_level::supported()
    )
}
