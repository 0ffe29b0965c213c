//! Background work that no request waits for.

mod acme;
pub mod delivery;
mod mail;
mod push;
mod recheck;
mod retention;
mod scheduled;
mod scheduled_backup;
