//! Keeps the core from raising the feature level while it is held, and stores the holds that peers report.

use replication::{ClusterConfig, Input};

use super::{Host, Node};

impl<H: Host> Node<H> {
    /// A hold takes effect as soon as it is known, and a release only once it is stored.
    pub(super) fn update_level_hold(&mut self, config: &ClusterConfig) {
        let reports = &self.shared.reports;
        let (stored, newest) = (reports.hold.stored(), reports.newest_hold());
        if newest > stored {
            self.host.store_hold();
        }
        let is_held = stored.is_held || newest.is_held || !reports.level_awaits(config).is_empty();
        if std::mem::replace(&mut self.is_level_held, is_held) != is_held {
            self.push_input(Input::HoldLevel(is_held));
        }
    }
}
