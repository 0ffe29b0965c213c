//! `node offsite`: encrypted backups in an S3 bucket.
//!
//! Secrets come from prompts or files, because other users can see a command's arguments.

mod access;
mod download;
pub(crate) mod fetch;
pub(crate) mod saved_config;
mod setting;

use clap::Subcommand;

pub(crate) use self::access::{FetchOptions, location};
use crate::{NodeError, cli::joining::host::Host};

/// `node offsite`
#[derive(Clone, Debug, Subcommand)]
pub(crate) enum OffsiteCommand {
    /// Upload encrypted backups and the log to an S3 bucket, or change their credentials or limits.
    On(setting::OnArgs),
    /// Stop uploading. Nothing is deleted from the bucket.
    Off(Host),
    /// Download and verify a backup with its configuration, for a drill or for `restore`.
    Fetch(fetch::FetchArgs),
}

/// Runs the command.
pub(crate) fn command(command: &OffsiteCommand) -> Result<(), NodeError> {
    match command {
        OffsiteCommand::On(args) => setting::on(args),
        OffsiteCommand::Off(host) => setting::off(host),
        OffsiteCommand::Fetch(args) => fetch::command(args),
    }
}

impl From<offsite::Error> for NodeError {
    fn from(error: offsite::Error) -> Self {
        use offsite::Error;
        let text = engine::file_error::chain(&error);
        match error {
            Error::Unreachable(outbound::Error::UnknownIssuer { host }) => Self::Usage(format!(
                "the certificate of {host} has an unknown issuer: name its CA in outbound.ca_file of node.toml, or with \
                 --s3-ca for a restore"
            )),
            Error::Unreachable(outbound::Error::InvalidUrl { .. }) => Self::Usage(text),
            Error::Unreachable(_) => Self::NotReady(format!(
                "{text}; check the URL's host and port, and whether that uses https"
            )),
            Error::Damaged(key) => {
                let problem = "it is missing, or differs from its index".to_owned();
                engine::file_error::FileError::Damaged { path: key.into(), problem }.into()
            }
            Error::Refused { .. }
            | Error::Unreadable(..)
            | Error::Archived
            | Error::Capped
            | Error::ReadBack
            | Error::Io(..)
            | Error::Unwritable(..)
            | Error::Interrupted => Self::Failed(text),
            Error::NotS3(_)
            | Error::NoBucket
            | Error::Region(_)
            | Error::AccessKey
            | Error::Secret
            | Error::Clock(_)
            | Error::Denied(_)
            | Error::NotDeletable
            | Error::Locked
            | Error::Full
            | Error::TooManyObjects(_)
            | Error::Newer
            | Error::Choice(_) => Self::Usage(text),
        }
    }
}
