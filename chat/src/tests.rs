//! What the chat promises, by room: transcripts for the rules as people meet them, properties for
//! the laws, judged by a plain model, and one test per bound.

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
