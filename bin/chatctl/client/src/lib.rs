//! The client library for Holdfast, a chat server on a replicated log.
//!
//! A [`Client`] holds the list of nodes, and retries and fails over automatically. This bot replies to `!ping`:
//!
//! ```no_run
//! use holdfast_client::{Client, EventKind, Options, Outgoing};
//!
//! #[tokio::main]
//! async fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     let client = Client::new(Options::new(vec!["https://chat.example.org:7411".parse()?]))?;
//!     client.login("pingbot", &std::env::var("BOT_PASSWORD")?).await?;
//!     client.join("general").await?;
//!     let mut events = client.follow(None);
//!     loop {
//!         let event = events.next().await?;
//!         let (EventKind::Message, Some(message)) = (event.kind, event.message) else { continue };
//!         if message.text.as_deref() == Some("!ping") {
//!             let reply = Outgoing {
//!                 to: message.conversation.parse()?,
//!                 text: "pong".to_owned(),
//!                 reply_to: Some(message.id),
//!                 after_request: None,
//!                 request_id: None,
//!             };
//!             client.send(&reply).await?;
//!         }
//!     }
//! }
//! ```
//!
//! Invariants:
//! - Every write keeps one request id across all attempts, so it takes effect at most once.
//! - [`ClientError::Unavailable`] ("nothing was done") is returned only if no attempt can have taken effect.
//!   Otherwise the error is [`ClientError::Unknown`], and the write can be retried with the same id.
//! - A slash command ([`Client::run_slash_command`]) is the exception: it is sent once and never retried.
//! - A pipelined stream ([`Client::stream_send`]) is acknowledged in input order, and can be resumed with its id
//!   ([`Client::stream_resume`]).
//! - A subscription ([`Client::follow`]) neither repeats nor skips an event across reconnects.
//! - Passwords and tokens are sent only over TLS or loopback.
//! - Unknown response fields are ignored or kept in `more`, so an older client works with a newer node.

#![expect(clippy::missing_errors_doc, reason = "`Client` documents the errors of all requests")]

mod account;
mod activity;
mod audit;
mod avatars;
mod backup;
mod bots;
mod cards;
mod channels;
mod claim_links;
mod client;
mod cluster;
mod conversations;
mod decimal;
mod deletion;
mod digests;
mod email;
mod emoji;
mod error;
mod events;
mod export;
mod file_quota;
mod files;
mod findings;
mod group_dms;
mod hooks;
mod import;
mod invites;
mod ldap;
mod lenient;
mod link_previews;
mod load;
mod messages;
mod offboarding;
mod pagination;
mod passwords;
mod pins;
mod preferences;
mod presence;
mod probe;
mod push;
mod reactions;
mod read_markers;
mod replies;
mod saved;
mod scheduled;
mod search;
mod second_factor;
mod secret;
mod sessions;
mod settings;
mod slash_commands;
mod socket_mode;
mod sso;
mod status;
mod stream;
mod threads;
mod tokens;
mod undo;
mod usage;
mod user_groups;
mod users;

// Each feature module has its methods of `Client` and its JSON types. Everything that is `pub` there is exported.
#[expect(unused_imports, reason = "some features have no types of their own yet")]
pub use self::{
    account::*, activity::*, audit::*, avatars::*, backup::*, bots::*, cards::*, channels::*,
    claim_links::*, client::*, cluster::*, conversations::*, digests::*, email::*, emoji::*,
    error::*, events::*, export::*, file_quota::*, files::*, findings::*, group_dms::*, hooks::*,
    import::*, invites::*, ldap::*, link_previews::*, load::*, messages::*, offboarding::*,
    pagination::*, passwords::*, pins::*, preferences::*, presence::*, probe::*, push::*,
    reactions::*, read_markers::*, saved::*, scheduled::*, search::*, second_factor::*, secret::*,
    sessions::*, settings::*, slash_commands::*, socket_mode::*, sso::*, status::*, stream::*,
    threads::*, tokens::*, undo::*, usage::*, user_groups::*, users::*,
};
