//! Tests of the chat state machine: transcripts of user-visible rules, property tests against a simple model, and
//! one test per limit.

mod access_kit;
mod access_properties;
mod bodies;
mod bounds;
mod channel_deletion;
mod checkpoint;
mod clocks;
mod encoding;
mod erasure;
mod expiry;
mod faces;
mod files;
mod kit;
mod laws;
mod map;
mod model;
mod parts;
mod people;
mod posts;
mod quotas;
mod requests;
mod retention;
mod revocation;
mod sessions;
mod talk;
mod team;
mod transcripts;
mod walk;
