//! Sealed values: secrets that the cluster needs again, encrypted by a node before they enter the log.
//!
//! The fold treats them as opaque bytes. The key is a file on each node and is never part of the state.

use alloc::{sync::Arc, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Caller, Entry, ExecResult},
    audit::AuditAction,
    limits::LEVEL_15,
    outcome::{CommandResponse, Event},
    permissions::Permission,
    persistent_map::Map,
    state::State,
};

/// A fingerprint of a seal key.
pub type SealKeyId = [u8; 8];

/// An encrypted secret.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Sealed {
    /// The key that encrypted it.
    pub key: SealKeyId,
    /// A random nonce.
    pub nonce: [u8; 12],
    /// The ChaCha20-Poly1305 ciphertext and tag.
    pub ciphertext: Vec<u8>,
}

impl State {
    /// The keys of the state's sealed values. There are several only after a key was replaced.
    #[must_use]
    pub fn seal_keys(&self) -> Vec<SealKeyId> {
        let webhooks = self.webhooks.values().map(|webhook| &webhook.endpoint);
        let commands = self.slash_commands.values().map(|command| &command.endpoint);
        let factors = self.second_factors.values().map(|factor| &factor.seed);
        let enrollments = self.enrollments.values().map(|enrollment| &enrollment.seed);
        let others = webhooks
            .chain(commands)
            .chain(factors)
            .chain(enrollments)
            .chain(self.offsite.setting().map(|setting| &setting.target))
            .chain(self.email.sealed_values())
            .chain(self.directory_contacts().map(|(_, it)| &it.address.sealed))
            .chain(self.identities.sealed_values());
        let mut keys = Vec::new();
        for sealed in self.acme.sealed_values().chain(others).chain(self.push.sealed_values()) {
            if !keys.contains(&sealed.key) {
                keys.push(sealed.key);
            }
        }
        keys
    }

    /// Removes the values of all keys but `keep`, and what depends on them. From [`LEVEL_15`] on, that
    /// includes every session but the caller's: an access token is a login token under the seal key.
    pub(crate) fn drop_secrets(
        &mut self,
        entry: Entry,
        Caller { account: by, session }: Caller,
        keep: SealKeyId,
    ) -> ExecResult {
        self.check_permission(by, Permission::SetSignInPolicy)?;
        if self.level >= LEVEL_15 {
            for account in self.accounts.iter().map(|(id, _)| id).collect::<Vec<_>>() {
                self.end_other_sessions(account, (account == by).then_some(session));
            }
        } else if self.seal_keys().iter().all(|key| *key == keep) {
            return Ok((CommandResponse::SettingChanged, None));
        }
        Arc::make_mut(&mut self.acme).retain_sealed_with(keep);
        self.push.retain_sealed_with(keep);
        self.lapse_offsite(|sealed| sealed.key != keep);
        self.email.remove_sealed(|sealed| sealed.key != keep);
        self.remove_directory_addresses(|sealed| sealed.key != keep);
        self.identities.remove_refresh_tokens(|sealed| sealed.key != keep);
        self.webhooks.retain(|webhook| webhook.endpoint.key == keep);
        self.slash_commands.retain(|command| command.endpoint.key == keep);
        self.enrollments.retain(|enrollment| enrollment.seed.key == keep);
        for (account, factor) in self.second_factors.clone().iter() {
            if factor.seed.key != keep {
                self.drop_second_factor(*account);
                self.end_sessions_without_factor(*account);
            }
        }
        // The old key may have leaked, so its values must also leave the disks.
        self.erasure.record_deletion(entry.time_us);
        self.audit(entry, by, AuditAction::SecretsDropped);
        // This event reaches every connection, so those whose session has ended close.
        Ok((
            CommandResponse::SettingChanged,
            Some(Event::AccountChanged { index: entry.index, account: by }),
        ))
    }

    /// Removes all sealed values and what depends on them, for a restore without the seal key.
    #[must_use]
    pub fn without_sealed(mut self) -> Self {
        self.acme = Arc::default();
        self.lapse_offsite(|_| true);
        self.webhooks = Map::new();
        self.slash_commands = Map::new();
        self.second_factors = Map::new();
        self.enrollments = Map::new();
        self.email.remove_sealed(|_| true);
        self.remove_directory_addresses(|_| true);
        self.identities.remove_refresh_tokens(|_| true);
        self.push.key = None;
        self.push.remove_subscriptions();
        self
    }
}
