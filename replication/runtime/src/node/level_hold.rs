//! Keeps the core from raising the feature level while it is held, and stores the holds that peers report.

use std::{sync::Arc, time::Duration};

use replication::{ClusterConfig, Input};
use tokio::{
    task::{JoinHandle, spawn_blocking},
    time::sleep,
};

use super::Driver;
use crate::{file_error::chain, peers::Reports};

/// The pause after a hold could not be stored.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct LevelHold {
    /// The value that the core has.
    is_held: bool,
    storing: Option<JoinHandle<()>>,
}

impl Driver {
    /// A hold takes effect as soon as it is known, and a release only once it is stored.
    pub(super) fn update_level_hold(&mut self, config: &ClusterConfig) {
        let reports = &self.parts.reports;
        let (stored, newest) = (reports.hold.stored(), reports.newest_hold());
        if newest > stored && self.hold.storing.as_ref().is_none_or(JoinHandle::is_finished) {
            self.hold.storing = Some(tokio::spawn(store_newest(Arc::clone(reports))));
        }
        let is_held = stored.is_held || newest.is_held || !reports.level_awaits(config).is_empty();
        if std::mem::replace(&mut self.hold.is_held, is_held) != is_held {
            self.push_input(Input::HoldLevel(is_held));
        }
    }
}

async fn store_newest(reports: Arc<Reports>) {
    if let Ok(Err(error)) = spawn_blocking(move || reports.hold.store(reports.newest_hold())).await
    {
        tracing::warn!(error = chain(&error), "cannot store the hold of the feature level");
        sleep(RETRY_PAUSE).await;
    }
}
