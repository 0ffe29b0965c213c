//! Entry point of the CLI: parses arguments, dispatches the command and returns the exit code.

mod account;
mod admin;
mod app;
mod avatar_emoji;
mod backup;
mod bench;
mod channel;
mod cluster;
mod delete_account;
mod docs;
mod doctor;
pub(crate) mod file;
mod follow;
mod lines;
mod mark;
mod membership;
mod message;
mod message_actions;
mod password;
mod read;
mod search;
mod send;
mod settings;
mod team;
mod verify;

use std::{ffi::OsString, process::ExitCode};

use self::app::{App, Pagination};
pub(crate) use self::{
    account::AccountCommand, admin::AdminCommand, channel::ChannelCommand, cluster::ClusterCommand,
    message_actions::MessageActionCommand,
};
use crate::{
    ClientError,
    args::{self, BenchCommand, Cli, Command, FileCommand},
    output::{self, Output},
};

/// Runs `chatctl` with the arguments of this process.
#[must_use]
pub fn main() -> ExitCode {
    ExitCode::from(run(std::env::args_os()))
}

fn run(args: impl IntoIterator<Item = OsString>) -> u8 {
    let args: Vec<OsString> = args.into_iter().collect();
    let cli = match args::parse(&args) {
        Ok(cli) => cli,
        // Help and version output are not errors, even if the pipe is closed.
        Err(shown) if !shown.use_stderr() => {
            drop(shown.print());
            return 0;
        }
        Err(wrong) if asks_for_json(&args) => {
            let message = wrong.render().to_string();
            let message = message.trim().trim_start_matches("error: ").to_owned();
            let hint = args::hint(&wrong).map_or(String::new(), |hint| format!("{hint}; "));
            let hint = format!("{hint}see chatctl --help");
            let error = ClientError::usage_hint(message, hint);
            output::error_object(&error);
            return 2;
        }
        Err(wrong) => {
            drop(wrong.print());
            if let Some(hint) = args::hint(&wrong) {
                output::hint(&hint);
            }
            return 2;
        }
    };
    let output = Output::new(&cli.global);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let result = match runtime {
        Ok(runtime) => {
            let result = runtime.block_on(perform(cli, output.clone()));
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

async fn perform(cli: Cli, output: Output) -> Result<(), ClientError> {
    if let Command::Docs(command) = &cli.command {
        return docs::print(command);
    }
    let mut app = App::new(&cli.global, output)?;
    let signs_in = matches!(
        cli.command,
        Command::Register { .. } | Command::Login { .. } | Command::ResetPassword { .. }
    );
    let result = dispatch(&mut app, cli.command).await;
    let result = if signs_in { result } else { result.map_err(|error| app.explain(error)) };
    // Save the session even if the command failed; the command's error takes precedence.
    let kept = app.keep();
    result.and(kept)
}

async fn dispatch(app: &mut App, command: Command) -> Result<(), ClientError> {
    match command {
        Command::Register { name, invite, password } => {
            account::register(app, &name.0, invite.as_deref(), &password).await
        }
        Command::Login { name, password } => account::login(app, &name.0, &password).await,
        Command::ResetPassword { link, password } => team::reset(app, &link, &password).await,
        Command::Logout => account::logout(app).await,
        Command::Whoami => account::whoami(app).await,
        Command::Passwd(args) => account::passwd(app, &args).await,
        Command::Users { glob, limit, after } => {
            let pagination = Pagination { limit, after: after.map(|name| name.0) };
            account::users(app, glob.as_deref(), pagination).await
        }
        Command::Send(args) if args.lines => lines::send_lines(app, &args).await,
        Command::Send(args) => send::send(app, args).await,
        Command::Read(args) => read::read(app, args).await,
        Command::Follow { to, since } => follow::follow(app, &to, since).await,
        Command::Search(args) => search::search(app, args).await,
        Command::Inbox => read::inbox(app).await,
        Command::Mark { to, upto } => mark::mark(app, &to, upto).await,
        Command::Edit { id, text } => message::edit(app, id, &text).await,
        Command::Delete { ids, everyone } => message::delete(app, &ids, everyone).await,
        Command::Unread { id } => message_actions::unread(app, id).await,
        Command::MessageAction(command) => message_actions::perform(app, command).await,
        Command::Emoji { command } => avatar_emoji::emoji(app, command).await,
        Command::File(FileCommand::Get { id, path }) => file::get(app, id, path.as_deref()).await,
        Command::Channels { glob, limit, after } => {
            let pagination = Pagination { limit, after: after.map(|name| name.0) };
            channel::list(app, glob.as_deref(), pagination).await
        }
        Command::Account(command) => account::perform(app, command).await,
        Command::Admin(command) => admin::perform(app, command).await,
        Command::Backup { file, without_files } => backup::backup(app, &file, !without_files).await,
        Command::Group { users } => team::group(app, &users).await,
        Command::Channel(command) => channel::perform(app, command).await,
        Command::Cluster(command) => cluster::perform(app, command).await,
        Command::Doctor => doctor::doctor(app).await,
        Command::Bench(BenchCommand::Send(args)) => bench::send(app, &args).await,
        Command::Docs(command) => docs::print(&command),
    }
}
