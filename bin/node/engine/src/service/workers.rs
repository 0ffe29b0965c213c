//! Background work that no request waits for.

mod acme;
pub mod delivery;
mod push;
mod retention;
mod scheduled;
mod scheduled_backup;
