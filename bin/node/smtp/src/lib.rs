//! E-mail addresses, plain-text mails, and the client for one SMTP relay. The protocol and the formats come from the
//! `lettre` crate.
//!
//! Invariants:
//! - Nothing is sent without TLS and a verified certificate.
//! - A failure names neither the recipient nor anything in the mail, so it may be logged.

mod address;
mod list;
mod mail;
mod pool;
mod refusal;
mod relay;

pub use crate::{
    address::{ADDRESS_BYTES_MAX, Address, Sender},
    list::{List, ListError, SkipReason, SkippedRow, split_list},
    mail::Mail,
    relay::{Failure, Fault, Relay, Security, Settings, Transport},
};
