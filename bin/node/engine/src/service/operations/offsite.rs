//! Reads and changes the setting of off-site backups.
//!
//! Invariant: only somebody with a node's key does either. An owner can download messages, but must gain neither a
//! standing feed of them nor the seal key, which the backups contain.

use std::sync::Arc;

use chat::{
    Body, Command, Role, SystemAction,
    offsite::{Mode, Offsite, OffsiteStep, Setting},
};

use super::membership::Operator;
use crate::{
    offsite_target::SealedTarget,
    program_name::PROGRAM,
    service::{RequestContext, Service, ServiceError, error::Kind},
};

impl Service {
    pub(crate) fn offsite(&self) -> Arc<Offsite> {
        Arc::clone(self.inner.fold.state().offsite())
    }
}

impl RequestContext {
    /// Returns the record of off-site backups.
    ///
    /// # Errors
    /// The caller is an account, or there is no quorum.
    pub async fn offsite(&self, operator: Operator) -> Result<Arc<Offsite>, ServiceError> {
        if let Operator::Account(caller) = operator {
            self.require_role(caller, Role::Owner).await?;
            let message = "no account can see or change the setting of off-site backups";
            let hint = format!("run `{PROGRAM} offsite` on a node's host");
            return Err(ServiceError::new(Kind::Forbidden, "host_only", message, hint));
        }
        self.barrier().await?;
        Ok(self.service.offsite())
    }

    /// Turns off-site backups on with this setting, or off, and tells the owners. Repeating it is harmless.
    ///
    /// # Errors
    /// As [`Self::offsite`], or the setting is invalid, or has changed since `revision`.
    pub async fn set_offsite(
        &self,
        operator: Operator,
        revision: u64,
        setting: Option<Setting>,
    ) -> Result<(), ServiceError> {
        let record = self.offsite(operator).await?;
        let mut place = None;
        if let Some(setting) = &setting {
            let target = SealedTarget::open(&self.service.sealing_key()?, &setting.target)?;
            place = Some(target.bucket.location.to_string());
        }
        if record.mode == setting.clone().map_or(Mode::Off, Mode::On) {
            return Ok(());
        }
        if record.revision != revision {
            let message = "the setting of off-site backups was changed meanwhile";
            return Err(ServiceError::new(
                Kind::Conflict,
                "offsite_changed",
                message,
                "repeat the command",
            ));
        }
        let step = setting.map_or(OffsiteStep::Off(revision), |it| OffsiteStep::On(revision, it));
        let body = Body::System(SystemAction::Offsite(step.into()));
        self.submit(&Command::new(self.service.request_id()?, body)).await?;
        tracing::info!(is_on = place.is_some(), "the setting of off-site backups was changed");
        // Otherwise the owners would get a mail about the choice that ends the first notice.
        if place.is_some() || record.setting().is_some() {
            tokio::spawn(self.service.clone().mail_offsite_change(place));
        }
        Ok(())
    }
}
