//! Code that several tests and tools share.

#[cfg(feature = "processes")]
pub mod authenticator;
#[cfg(feature = "processes")]
pub mod certificates;
#[cfg(feature = "processes")]
pub mod chaos;
#[cfg(feature = "processes")]
pub mod directory;
pub mod fuzz;
#[cfg(feature = "processes")]
pub mod golden;
pub mod kill9;
#[cfg(feature = "processes")]
pub mod lifetime;
pub mod mutation;
#[cfg(feature = "processes")]
pub mod obedient;
#[cfg(feature = "processes")]
pub mod oidc_provider;
#[cfg(feature = "processes")]
pub mod power_cuts;
#[cfg(feature = "processes")]
pub mod purging;
#[cfg(feature = "processes")]
pub mod push_service;

#[cfg(feature = "processes")]
pub use harness::*;
pub use simulator::{crash, model, sim};
