//! Operator actions on the cluster itself.

pub(super) mod backup;
pub(super) mod checks;
pub(super) mod failover;
pub(super) mod health;
mod level_hold;
pub(super) mod membership;
mod moving;
mod offsite;
mod old_data;
mod time;
pub mod verify;
