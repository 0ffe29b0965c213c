//! Tests of the outbound client. `policy` opens no sockets, and `requests` connects only to its own listeners.

mod policy;
mod requests;

use crate::Options;

/// Returns the options for `outbound.allow = entries`.
fn allowing(entries: &[&str]) -> Options {
    let mut options = Options::default();
    for entry in entries {
        match entry.parse() {
            Ok(network) => options.allowed_networks.push(network),
            Err(_) => options.allowed_hosts.push((*entry).to_owned()),
        }
    }
    options
}
