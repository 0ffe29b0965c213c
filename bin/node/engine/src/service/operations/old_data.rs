//! Erases the [former data directories](crate::datadir::old_data) of this host, and reports those that stay.

use std::{path::PathBuf, time::Duration};

use tokio::{sync::watch, task::spawn_blocking, time::sleep};

use crate::{
    datadir::old_data::{Fate, OldData},
    file_error::chain,
    peers::findings::{Code, NodeFinding},
    service::Service,
    site::site,
};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The directories that get a finding, because every node receives all findings. The others follow as these go.
const FINDINGS_MAX: usize = 4;

impl Service {
    /// Runs until no such directory is left, or `stop` is true. New ones appear only while the node is stopped.
    pub async fn erase_old_data(self, data_dir: PathBuf, mut stop: watch::Receiver<bool>) {
        let erased = async {
            let cluster = self.inner.cluster_id;
            let found = spawn_blocking(move || OldData::find(&data_dir, cluster)).await;
            let mut left = found.unwrap_or_default();
            while !left.is_empty() {
                let service = self.clone();
                left =
                    spawn_blocking(move || service.check_old_data(left)).await.unwrap_or_default();
                sleep(CHECK_INTERVAL).await;
            }
        };
        tokio::select! {
            () = erased => {}
            _ = stop.wait_for(|stop| *stop) => {}
        }
    }

    /// Returns the directories that are left.
    fn check_old_data(&self, mut all: Vec<OldData>) -> Vec<OldData> {
        let me = self.inner.me;
        let votes = self.inner.core.borrow().voters_and_learners().0.contains(&me);
        let now_us = (votes && self.can_serve()).then(|| self.inner.clock.cluster_time_us());
        let within_us = self.inner.fold.state().erase_within_us();
        let mut fates = Vec::new();
        all.retain_mut(|old| {
            let fate = old.check(now_us, within_us).unwrap_or_else(|error| {
                tracing::warn!(error = chain(&error), "cannot erase this host's old data");
                Fate::Kept
            });
            if fate == Fate::Gone {
                tracing::info!(path = %old.dir.display(), "this host's old data is deleted");
            }
            fates.push((old.dir.clone(), fate));
            fate != Fate::Gone
        });
        self.checks().old_data = findings(me.0, &fates);
        all
    }
}

fn findings(id: u64, fates: &[(PathBuf, Fate)]) -> Vec<NodeFinding> {
    let with = |wanted| fates.iter().filter(move |(_, fate)| *fate == wanted).map(|(dir, _)| dir);
    let forks = with(Fate::Unsalvaged).map(|dir| {
        let detail = format!(
            "the host of node {id} has a forked history in {}, with messages that the cluster lacks",
            dir.display()
        );
        Code::ForkUnsalvaged.finding(detail, site().salvage_old_data(id, dir))
    });
    let kept = with(Fate::Kept).map(|dir| {
        let detail = format!(
            "the host of node {id} has old data in {}, where deleted messages are not erased",
            dir.display()
        );
        Code::OldDataKept.finding(detail, site().delete_old_data(id, dir))
    });
    forks.chain(kept).take(FINDINGS_MAX).map(|it| it.on(id)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forks_come_first_among_a_limited_number_of_findings() {
        let mut fates = vec![Fate::Kept; FINDINGS_MAX];
        fates.extend([Fate::Pending, Fate::Gone, Fate::Unsalvaged]);
        let dirs = (1..).map(|number| PathBuf::from(format!("/srv/data.old-{number}")));
        let found = findings(2, &Vec::from_iter(dirs.zip(fates)));
        assert_eq!(found.len(), FINDINGS_MAX);
        assert!(found[0].fix.contains("salvage --data /srv/data.old-7 "), "{found:?}");
        assert!(found[1].fix.contains("`sudo rm -r /srv/data.old-1`"), "{found:?}");
        assert_eq!(found[1].command, None, "it may be the last copy of a cluster");
    }
}
