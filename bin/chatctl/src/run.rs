//! Entry point of the CLI: parses the arguments, runs the command and returns the exit code.

use std::{ffi::OsString, process::ExitCode};

use crate::{
    ClientError, Finding,
    app::App,
    args,
    args::Cli,
    command::{self, Command, docs},
    discovery, output,
    output::Output,
};

/// Runs `chatctl` with the arguments of this process.
pub fn main() -> ExitCode {
    ExitCode::from(run(std::env::args_os()))
}

fn run(args: impl IntoIterator<Item = OsString>) -> u8 {
    let args: Vec<OsString> = args.into_iter().collect();
    let cli = match args::parse(&args) {
        Ok(cli) => cli,
        // Help and version output are not errors, even if the pipe is closed.
        Err(help) if !help.use_stderr() => {
            drop(help.print());
            return 0;
        }
        Err(error) if asks_for_json(&args) => {
            let message = error.render().to_string();
            let message = message.trim().trim_start_matches("error: ").to_owned();
            let hint = args::hint(&error).map_or(String::new(), |hint| format!("{hint}; "));
            let hint = format!("{hint}see chatctl --help");
            let error = ClientError::usage_hint(message, hint);
            output::error_object(&error);
            return 2;
        }
        Err(error) => {
            drop(error.print());
            if let Some(hint) = args::hint(&error) {
                output::hint(&hint);
            }
            return 2;
        }
    };
    let output = Output::new(&cli.global);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let result = match runtime {
        Ok(runtime) => {
            let result = runtime.block_on(execute(cli, output.clone()));
            // A thread may still be blocked reading stdin.
            runtime.shutdown_background();
            result
        }
        Err(source) => Err(ClientError::Io { action: "starting up".to_owned(), source }),
    };
    match result {
        Ok(()) => 0,
        Err(error) if output::is_closed_pipe(&error) => 0,
        Err(error) => {
            output.error(&error);
            error.exit_code()
        }
    }
}

/// Whether an unparsable command line requests JSON output.
fn asks_for_json(args: &[OsString]) -> bool {
    let words: Vec<_> = args.iter().map(|word| word.to_string_lossy()).collect();
    words.iter().any(|word| matches!(word.as_ref(), "-ojson" | "-o=json" | "--output=json"))
        || words
            .windows(2)
            .any(|pair| matches!(pair[0].as_ref(), "-o" | "--output") && pair[1] == "json")
}

async fn execute(cli: Cli, output: Output) -> Result<(), ClientError> {
    if let Command::Docs(command) = &cli.command {
        return docs::run(command);
    }
    let mut app = App::new(&cli.global, output)?;
    let is_login =
        matches!(cli.command, Command::Register(_) | Command::Login(_) | Command::ResetPassword(_));
    let is_about_nodes = matches!(cli.command, Command::Cluster(_) | Command::Doctor);
    let result = command::run(&mut app, cli.command).await;
    let result = if is_login { result } else { result.map_err(|error| app.explain(error)) };
    // Save the session even if the command failed; the command's error takes precedence.
    let saved = app.save_session(result.is_ok());
    if matches!(result, Ok(()) | Err(ClientError::Found { finding: Finding::Unhealthy, .. })) {
        // The command's result does not depend on this.
        drop(discovery::refresh(&app, is_about_nodes).await);
    }
    result.and(saved)
}
