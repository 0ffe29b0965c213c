//! The command line, and the commands that create, inspect and restore nodes.

pub(crate) mod args;
pub(crate) mod certs;
pub(crate) mod container;
pub(crate) mod continue_alone;
pub(crate) mod dev;
pub(crate) mod health;
mod help;
pub(crate) mod init;
pub(crate) mod install;
pub(crate) mod joining;
pub(crate) mod local_http;
pub(crate) mod man;
pub(crate) mod manifests;
pub(crate) mod node_files;
pub(crate) mod offsite;
pub(crate) mod output;
pub(crate) mod public;
pub(crate) mod recover;
pub(crate) mod rescue;
pub(crate) mod restore;
pub(crate) mod restored_access;
pub(crate) mod seal;
pub(crate) mod second_factor;
pub(crate) mod wal;
