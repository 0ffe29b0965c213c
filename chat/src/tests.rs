//! Tests of the chat state machine: transcripts of user-visible rules, scripted tests of each feature, and one test per
//! limit. Random commands are in `tests/fold`.

mod access_kit;
mod account_takeover;
mod activity;
mod admin_requests;
mod annotations;
mod api_tokens;
mod assistants;
mod batches;
mod bodies;
mod bot_sockets;
mod bots;
mod capacity;
mod channel_deletion;
mod checkpoint;
mod cleanup;
mod clocks;
mod closed_dms;
mod components;
mod conversations;
mod directory_entries;
mod email;
mod encoding;
mod erasure;
mod expiry;
mod files;
mod guests;
mod identity_moves;
mod images;
mod imports;
mod kit;
mod legal_hold;
mod limits;
mod link_previews;
mod notices;
mod notifications;
mod offboarding;
mod offsite;
mod packed_messages;
mod persistent_map;
mod policy;
mod privacy;
mod profiles;
mod push;
mod quotas;
mod read_markers;
mod repeating;
mod replaced_texts;
mod requests;
mod rescue;
mod retention;
mod revocation;
mod safe_defaults;
mod scan;
mod scheduled;
mod second_factor;
mod sessions;
mod sign_in_samples;
mod sso;
mod system;
mod team;
mod team_setup;
mod thread_model;
mod threads;
mod transcripts;
mod uncertain_time;
mod undo;
mod uptime;
mod user_groups;
mod usernames;
mod webhooks;

/// The counter behind [`crate::steps`]. Tests run in parallel, so each has its own.
pub(crate) fn add_steps(steps: u64) -> u64 {
    std::thread_local!(static COUNT: core::cell::Cell<u64> = const { core::cell::Cell::new(0) });
    COUNT.set(COUNT.get() + steps);
    COUNT.get()
}
