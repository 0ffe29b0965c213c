//! The leader's background work. Each public module except `preferences` has one [`Duty`](crate::duty::Duty).

mod ages;
pub mod alerts;
pub mod expiry;
pub mod mail;
pub mod preferences;
pub mod previews;
pub mod push;
pub mod recheck;
pub mod scheduled;
#[cfg(test)]
mod test_team;
pub mod webhooks;
