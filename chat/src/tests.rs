//! Tests of the chat state machine: transcripts of user-visible rules, property tests against a simple model, and
//! one test per limit.

mod access_kit;
mod access_properties;
mod annotations;
mod api_tokens;
mod bodies;
mod bots;
mod channel_deletion;
mod checkpoint;
mod clocks;
mod components;
mod encoding;
mod erasure;
mod expiry;
mod files;
mod images;
mod kit;
mod limits;
mod model;
mod packed_messages;
mod persistent_map;
mod profiles;
mod properties;
mod quotas;
mod requests;
mod retention;
mod revocation;
mod scan;
mod sessions;
mod system;
mod team;
mod team_setup;
mod thread_model;
mod threads;
mod transcripts;
mod webhooks;
