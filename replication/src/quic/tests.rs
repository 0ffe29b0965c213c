//! Real sockets on loopback, with certificates made for each test; and the same transport over a
//! simulated network on virtual time.

mod fixtures;
mod guests;
mod hostile_clients;
mod links;
mod network;
mod network_faults;
mod parameters;
mod refusals;
mod start;
