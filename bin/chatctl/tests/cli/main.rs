//! Black-box tests of the CLI: streams, exit codes, files and environment.

#![expect(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

mod discovery;
mod errors;
mod fixture;
mod happy_path;
mod import;
mod large_team;
mod messages;
mod sign_in;
mod time_zone;
