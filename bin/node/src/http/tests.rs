//! Tests of the client API over real sockets, against a single-node log.

mod bounds;
mod changes;
mod channel_deletion;
mod conformance;
mod cursor;
mod downloads;
mod events;
mod faces;
mod files;
mod forms;
mod kit;
mod leaving;
mod limits;
mod membership;
mod openapi;
mod page;
mod paging;
mod past;
mod plain;
mod read_access;
mod retold;
mod revocation;
mod routes;
mod schema_limits;
mod scrape;
mod search;
mod service;
mod settings;
mod shares;
mod slow;
mod talk;
mod team;
mod tus;

/// Returns a new idempotency key.
fn fresh_key() -> String {
    let now = jiff::Timestamp::now().as_millisecond();
    let random = crate::genesis::random_u128();
    chat::RequestId::new(u64::try_from(now).unwrap(), random).to_string()
}
