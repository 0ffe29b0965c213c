//! The cluster's ACME account, open order and certificate.
//!
//! The leader replaces the whole record at each step of an order, so that a new leader can continue it. A replacement
//! names the revision that it follows, so a deposed leader cannot overwrite its successor's work.

use alloc::{boxed::Box, string::String, sync::Arc, vec::Vec};
use core::{iter, mem};

use serde::{Deserialize, Serialize};

use crate::{
    checkpoint::section::{Items, Section, all, item},
    rejection::Rejection,
    sealed::{SealKeyId, Sealed},
    state::State,
};

/// Maximum size of a certificate chain, in DER.
pub const CHAIN_BYTES_MAX: usize = 16 << 10;
/// Maximum number of certificates in a chain.
pub const CHAIN_CERTIFICATES_MAX: usize = 8;
/// Maximum size of one certificate, and of the record without its chain. Each is one checkpoint item.
pub const ITEM_BYTES_MAX: usize = 8_000;

/// Everything that the cluster knows about its ACME certificate. Times are in seconds since 1970.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct AcmeRecord {
    /// The number of replacements so far.
    pub revision: u64,
    /// The directory URL that the account, the order and the attempts belong to.
    pub directory: String,
    /// The host name that the order and the attempts are for.
    pub name: String,
    /// The account's credentials.
    pub account: Option<Sealed>,
    /// The open order.
    pub order: Option<AcmeOrder>,
    /// The newest certificate. It stays in use while its successor is ordered.
    pub certificate: Option<AcmeCertificate>,
    /// The attempts since the last success.
    pub attempts: AcmeAttempts,
}

/// An order that is neither finished nor failed.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct AcmeOrder {
    /// The order's URL at the authority.
    pub url: String,
    /// The private key of the future certificate.
    pub key: Sealed,
    /// SHA-256 of the key authorization, which every node presents for the TLS-ALPN-01 challenge.
    pub challenge: Option<[u8; 32]>,
}

/// An issued certificate.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct AcmeCertificate {
    /// The directory URL of its authority.
    pub directory: String,
    /// The host name that it is for.
    pub name: String,
    /// The certificate and its intermediates, in DER.
    pub chain: Vec<Vec<u8>>,
    /// Its private key.
    pub key: Sealed,
    /// The time at which it should be renewed.
    pub renew_s: u64,
    /// The time at which it expires.
    pub expires_s: u64,
}

/// The back-off between attempts. It is in the log so that restarts and failovers do not reset it.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct AcmeAttempts {
    /// The number of consecutive failures.
    pub failures: u32,
    /// The reason for the last failure; empty if there was none.
    pub error: String,
    /// No order is opened before this time.
    pub next_s: u64,
}

impl AcmeRecord {
    /// The checkpoint items: the record without its chain, then each certificate.
    fn items(&self) -> Items<'static> {
        let mut head = self.clone();
        let chain = head.certificate.as_mut().map(|certificate| mem::take(&mut certificate.chain));
        Box::new(all(iter::once(head)).chain(chain.unwrap_or_default()))
    }

    /// Whether the record is within the limits of this module.
    #[must_use]
    pub fn fits(&self) -> bool {
        let chain = self.certificate.as_ref().map_or(&[][..], |certificate| &certificate.chain);
        chain.len() <= CHAIN_CERTIFICATES_MAX
            && chain.iter().map(Vec::len).sum::<usize>() <= CHAIN_BYTES_MAX
            && self.items().all(|item| item.len() <= ITEM_BYTES_MAX)
    }

    pub(crate) fn sealed_values(&self) -> impl Iterator<Item = &Sealed> {
        let certificate = self.certificate.iter().map(|certificate| &certificate.key);
        self.account.iter().chain(self.order.iter().map(|order| &order.key)).chain(certificate)
    }

    /// Removes the parts that another key has sealed. An order cannot go on without its account.
    pub(crate) fn retain_sealed_with(&mut self, key: SealKeyId) {
        if self.sealed_values().any(|sealed| sealed.key != key) {
            self.account.take_if(|account| account.key != key);
            self.certificate.take_if(|certificate| certificate.key.key != key);
            (self.order, self.attempts) = (None, AcmeAttempts::default());
            self.revision = self.revision.saturating_add(1);
        }
    }
}

impl State {
    pub(crate) fn replace_acme(&mut self, record: &AcmeRecord) -> Result<(), Rejection> {
        if self.acme.revision.checked_add(1) != Some(record.revision) {
            return Err(Rejection::OutOfOrder);
        }
        if !record.fits() {
            return Err(Rejection::Malformed);
        }
        self.acme = Arc::new(record.clone());
        Ok(())
    }

    /// The ACME record. Its revision is 0 until the first step of the first order.
    #[must_use]
    pub const fn acme(&self) -> &Arc<AcmeRecord> {
        &self.acme
    }
}

pub(crate) const ACME: Section = Section {
    tag: 38,
    name: "acme",
    items: |state| {
        if state.acme.revision > 0 { state.acme.items() } else { Box::new(iter::empty()) }
    },
    load: |state, bytes| {
        if state.acme.revision == 0 {
            state.acme = Arc::new(item(bytes)?);
        } else {
            Arc::make_mut(&mut state.acme).certificate.as_mut()?.chain.push(bytes.into());
        }
        Some(())
    },
    check: |state, policy| {
        policy.require((), "too_large", state.acme.fits());
    },
};
