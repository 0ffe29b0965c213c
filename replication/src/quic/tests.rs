//! Real sockets on loopback, with certificates made for each test; and the same transport over a
//! simulated network on virtual time.

mod fixtures;
mod guests;
mod hostile_clients;
#[cfg(feature = "simulated-network")]
mod jumbo_frames;
mod links;
#[cfg(feature = "simulated-network")]
mod network_faults;
mod presence;
mod rejected_peers;
#[cfg(feature = "simulated-network")]
mod route_changes;
#[cfg(feature = "simulated-network")]
mod simulated_network;
mod startup_errors;
mod transport_parameters;
