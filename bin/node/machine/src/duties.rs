//! The leader's background work.

mod ages;
pub mod mail;
pub mod preferences;
pub mod push;
pub mod scheduled;
#[cfg(test)]
mod test_team;
pub mod webhooks;
