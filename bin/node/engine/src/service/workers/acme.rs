//! The replicated ACME record, for the worker that orders the certificate.

use std::sync::{Arc, MutexGuard, PoisonError};

use chat::{SystemAction, acme::AcmeRecord};

use crate::service::{AcmeStatus, Service, SystemError};

impl Service {
    /// The ACME record as this node has applied it. Works without a leader.
    #[must_use]
    pub fn acme_record(&self) -> Arc<AcmeRecord> {
        Arc::clone(self.inner.fold.state().acme())
    }

    /// Replaces the ACME record with its next revision. Returns the log index of the change.
    ///
    /// # Errors
    /// Another revision came first, or the outcome is unknown. In both cases, read the record again.
    pub async fn replace_acme_record(&self, record: AcmeRecord) -> Result<u64, SystemError> {
        self.submit_system(SystemAction::Acme(Box::new(record))).await
    }

    /// The state of ACME issuance that the cluster status shows.
    pub fn acme_status(&self) -> MutexGuard<'_, Option<AcmeStatus>> {
        self.shared.acme_status.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
