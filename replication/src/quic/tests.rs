//! Real sockets on loopback, with certificates made for each test; and the same transport over a
//! simulated network on virtual time.

mod fixtures;
mod forward_batches;
mod guests;
mod hostile_clients;
mod jumbo_frames;
mod links;
mod network_faults;
mod presence;
mod rejected_peers;
mod route_changes;
mod simulated_network;
mod startup_errors;
mod transport_parameters;
