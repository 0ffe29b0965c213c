//! Seals and opens secrets with this node's seal key.

use std::sync::PoisonError;

use chat::{RequestId, Role, TeamAction, sealed::Sealed};

use super::{Caller, Kind, RequestContext, Service, ServiceError};
use crate::seal::{Purpose, SealError, SealKey, key_name};

impl Service {
    /// Sets this node's key and reports its id to the other nodes.
    pub fn set_seal_key(&self, key: Option<SealKey>) {
        self.inner.reports.set_key_id(key.as_ref().map(SealKey::id));
        *self.shared.seal_key.lock().unwrap_or_else(PoisonError::into_inner) = key;
    }

    /// Returns this node's key if it may seal with it: either the state already has values under that key, or all
    /// voters report it. A node with a stray key therefore cannot store secrets that no other node can open.
    ///
    /// # Errors
    /// This node has no key, or a voter reports another.
    pub fn sealing_key(&self) -> Result<SealKey, SealError> {
        let key = self.seal_key()?;
        let is_in_use = self.inner.fold.state().seal_keys().contains(&key.id());
        if is_in_use { Ok(key) } else { self.agreed_key() }
    }

    /// Returns this node's key if all voters report it.
    pub(super) fn agreed_key(&self) -> Result<SealKey, SealError> {
        let key = self.seal_key()?;
        let id = Some(key.id());
        let voters = self.inner.core.borrow().config.voters.clone();
        match voters.iter().find(|voter| self.inner.reports.key_id(voter.node) != id) {
            Some(voter) => Err(SealError::Disagreement(voter.node.0)),
            None => Ok(key),
        }
    }

    /// Encrypts a secret for the log.
    ///
    /// # Errors
    /// As [`Service::sealing_key`], or the secret is too large.
    pub fn seal(&self, purpose: Purpose, secret: &[u8]) -> Result<Sealed, SealError> {
        self.sealing_key()?.seal(purpose, secret)
    }

    /// Decrypts a secret from the log.
    ///
    /// # Errors
    /// This node does not have the key that sealed it.
    pub fn unseal(&self, purpose: Purpose, sealed: &Sealed) -> Result<Vec<u8>, SealError> {
        self.seal_key()?.open(purpose, sealed)
    }

    pub(super) fn seal_key(&self) -> Result<SealKey, SealError> {
        let key = self.shared.seal_key.lock().unwrap_or_else(PoisonError::into_inner);
        key.clone().ok_or(SealError::NoKey)
    }
}

impl RequestContext {
    /// Drops the secrets that the voters' common seal key cannot open.
    ///
    /// # Errors
    /// The caller is not an owner, the voters have different keys, or their key is not the one with the id `shown`.
    pub async fn drop_secrets(
        &self,
        caller: Caller,
        request: RequestId,
        shown: Option<&str>,
    ) -> Result<(), ServiceError> {
        self.require_role(caller, Role::Owner).await?;
        let keep = self.service.agreed_key()?.id();
        if shown.is_some_and(|shown| shown != key_name(&keep)) {
            let message = format!("the voters now have another seal key, {}", key_name(&keep));
            let hint = "nothing was dropped; check their seal.key, and try again";
            return Err(ServiceError::new(Kind::Conflict, "seal_key_differs", message, hint));
        }
        self.execute_team_action(caller, request, TeamAction::DropSecrets { keep }).await.map(drop)
    }
}
