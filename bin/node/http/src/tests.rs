//! Tests of the client API over real sockets, against a single-node log.

mod account;
mod admin;
mod all_or_nothing;
mod avatars_and_custom_emoji;
mod channel_deletion;
mod closed_dms;
mod coalescing;
mod confirm_time;
mod conformance;
mod cursor;
mod departures;
mod downloads;
mod edit_delete;
mod email;
mod encodings;
mod enrollment_gate;
mod event_updates;
mod events;
mod export;
mod fake_core;
mod files;
mod formatting;
mod guests;
mod harness;
mod hooks;
mod idle_pages;
mod import;
mod large_audience;
mod limits;
mod long_running;
mod mcp;
mod membership;
mod metrics;
mod normalization;
mod openapi;
mod pagination;
mod point_in_time;
mod presence;
mod privacy;
mod proxies;
mod reactions_threads_pins;
mod read_access;
mod revocation;
mod routes;
mod schema_limits;
mod search;
mod settings;
mod shares;
mod slack;
mod slow_clients;
mod socket_requests;
mod sso;
mod team;
#[path = "../../engine/src/test_log.rs"]
#[expect(dead_code, reason = "the engine's tests use the rest")]
mod test_log;
mod threads;
mod tokens;
mod tus;
mod undo;
mod usernames;
mod validation;
mod web_client;

/// Returns a new idempotency key.
fn fresh_key() -> String {
    let now = jiff::Timestamp::now().as_millisecond();
    let random = engine::genesis::random_u128();
    chat::RequestId::new(u64::try_from(now).unwrap(), random).to_string()
}
