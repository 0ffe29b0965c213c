//! Kinds of backups, and their failures.

mod damage;
mod incremental;
mod restore;
mod scheduled;
mod streams;
