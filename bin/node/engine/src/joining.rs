//! The formats behind `node invite` and `node join`.

pub mod message;
pub mod signature;
pub mod token;
