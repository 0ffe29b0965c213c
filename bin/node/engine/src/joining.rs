//! The formats behind `node invite` and `node join`.

pub mod signature;
