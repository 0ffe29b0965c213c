//! Reloads certificates and the seal key when their files change or on SIGHUP, which also reloads the log level.
//!
//! An unusable file is reported in the log and in the node's status, and changes nothing. Existing connections are
//! not affected. A failed reload is retried until it succeeds, because its cause (file permissions, the date) can
//! go away while the file stays the same. The node's certificate and the public one are reloaded independently.

use std::{
    fs,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use chat::limits::SECOND_US;
use engine::{
    clock::host_us,
    config::{Config, LogLevel, TlsClient},
    file_error::chain,
    genesis::Genesis,
    metrics::ChainSummary,
    seal,
    seal::SealKey,
    service::Service,
};
use replication::quic::Transport;

use super::{boot, http_options};
use crate::{certs, error::NodeError, run::telemetry};

/// The polling interval. A change must be stable for one interval, because chain and key are rarely replaced at the
/// same moment.
pub(super) const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// Reloads settings of a running node.
pub(super) struct Reload {
    config: Config,
    transport: Arc<Transport>,
    clients: http_api::Reload,
    files: WatchedFiles,
    /// The date of the last poll. The client port's certificate depends on it.
    day: u64,
}

impl Reload {
    pub(super) fn new(
        config: &Config,
        transport: &Arc<Transport>,
        clients: http_api::Reload,
    ) -> Self {
        let files = WatchedFiles::of(config);
        Self {
            config: config.clone(),
            transport: Arc::clone(transport),
            clients,
            files,
            day: today(),
        }
    }

    /// Reloads the certificates and the log level.
    pub(super) fn run(&mut self, service: &Service) {
        self.files.mark_loaded();
        self.reload_certificates(service);
        match self.log_level() {
            Ok(level) => tracing::info!(?level, "log level reloaded"),
            Err(error) => tracing::warn!(%error, "cannot reload the log level"),
        }
    }

    /// Reloads the certificates if their files or the date have changed.
    pub(super) fn poll(&mut self, service: &Service) {
        let has_failed = service.certificate_fault().is_some();
        let is_new_day = std::mem::replace(&mut self.day, today()) != self.day;
        if self.files.have_changed() || ((has_failed || is_new_day) && self.files.are_settled()) {
            self.reload_certificates(service);
        }
    }

    /// Loads the seal key, and warns about an unusable one or a certificate that browsers will reject. The node still
    /// serves.
    pub(super) fn check_at_startup(&self, service: &Service) {
        self.report_own(service);
        self.report_public(service);
        let public = self.check_public().inspect_err(|error| {
            tracing::warn!(reason = chain(error), "clients will not trust this node");
        });
        let seal_key = self.reload_seal_key(service).inspect_err(|error| {
            tracing::warn!(reason = chain(error), "cannot load the seal key");
        });
        if let Err(error) = public.and(seal_key) {
            let reason = chain(&error);
            service.metrics().certificates.set_error(true);
            *service.certificate_fault() = Some(reason);
        }
    }

    fn reload_certificates(&self, service: &Service) {
        let own = self.reload_own().inspect(|()| self.report_own(service));
        let public = self.reload_public().inspect(|()| self.report_public(service));
        let reasons: Vec<String> = [own, public, self.reload_seal_key(service)]
            .into_iter()
            .filter_map(Result::err)
            .map(|error| chain(&error))
            .collect();
        let fault = (!reasons.is_empty()).then(|| reasons.join("; "));
        service.metrics().certificates.set_error(fault.is_some());
        let previous = std::mem::replace(&mut *service.certificate_fault(), fault.clone());
        match &fault {
            None => tracing::info!("certificates reloaded"),
            // A retry that fails for the same reason is not logged again.
            Some(_) if fault == previous => {}
            Some(reason) => {
                tracing::warn!(reason, "cannot reload the certificates: keeping the current ones");
            }
        }
    }

    fn reload_own(&self) -> Result<(), NodeError> {
        let genesis = Genesis::load(&self.config.node.data_dir)?;
        certs::check_node_certificate(&self.config, genesis.as_ref())?;
        // Reload the client listener first, because it may still reject the files.
        http_options::load_own_certificate(&self.config, &self.clients)?;
        Ok(self.transport.set_tls(&boot::read_tls(&self.config)?)?)
    }

    fn reload_seal_key(&self, service: &Service) -> Result<(), NodeError> {
        service.set_seal_key(SealKey::load(&seal::key_path(&self.config))?);
        Ok(())
    }

    fn reload_public(&self) -> Result<(), NodeError> {
        let TlsClient::Files { cert, .. } = &self.config.tls.client else { return Ok(()) };
        self.check_public()?;
        Ok(self.clients.reload_file(cert, None)?)
    }

    /// Publishes the expiry of the node's certificate and of its CA, which were just loaded.
    fn report_own(&self, service: &Service) {
        let (cert, ca) = (&self.config.tls.cert, &self.config.tls.ca);
        if let Ok(ChainSummary { expires_s, .. }) = certs::summarize(cert, ca) {
            service.metrics().certificates.set_own(expires_s, certs::ca_expiry(cert, ca));
        }
    }

    /// Publishes the state of the public certificate, which was just loaded.
    fn report_public(&self, service: &Service) {
        let TlsClient::Files { cert, .. } = &self.config.tls.client else { return };
        let Ok(summary) = certs::summarize(cert, &self.config.tls.ca) else { return };
        let metrics = &service.metrics().certificates;
        if !summary.is_complete && metrics.public() != Some(summary) {
            tracing::warn!(
                path = %cert.display(),
                "the public certificate's chain is missing: append its issuer's certificate, or use fullchain.pem"
            );
        }
        metrics.set_public(summary);
    }

    /// Validates the external certificate, if there is one.
    fn check_public(&self) -> Result<(), NodeError> {
        let TlsClient::Files { cert, .. } = &self.config.tls.client else { return Ok(()) };
        let public = self.config.cluster.public.as_ref().map(|public| public.at.host.as_str());
        certs::check_client_certificate(cert, public)
    }

    fn log_level(&self) -> Result<LogLevel, NodeError> {
        let level = Config::load(&self.config.file)?.log.level;
        telemetry::set_level(level);
        Ok(level)
    }
}

fn today() -> u64 {
    host_us() / SECOND_US / certs::DAY_SECONDS
}

/// Watched files, with the metadata that reveals a change.
struct WatchedFiles {
    paths: Vec<PathBuf>,
    loaded: Vec<Option<FileVersion>>,
    seen: Vec<Option<FileVersion>>,
}

type FileVersion = (u64, u64, i64, i64);

impl WatchedFiles {
    fn of(config: &Config) -> Self {
        let tls = &config.tls;
        let mut paths =
            vec![tls.ca.clone(), tls.cert.clone(), tls.key.clone(), seal::key_path(config)];
        paths.extend([certs::ca_key_path(config), certs::client_port::path(config)]);
        if let TlsClient::Files { cert, key } = &tls.client {
            paths.extend([cert.clone(), key.clone()]);
        }
        Self::new(paths)
    }

    fn new(paths: Vec<PathBuf>) -> Self {
        let now: Vec<_> = paths.iter().map(|path| file_version(path)).collect();
        Self { paths, loaded: now.clone(), seen: now }
    }

    /// Whether the files differ from those in use and are unchanged since the last poll.
    fn have_changed(&mut self) -> bool {
        let now: Vec<_> = self.paths.iter().map(|path| file_version(path)).collect();
        let is_settled = now == self.seen;
        self.seen = now;
        let have_changed = is_settled && self.seen != self.loaded;
        if have_changed {
            self.loaded.clone_from(&self.seen);
        }
        have_changed
    }

    /// Returns whether the last check found no change in progress.
    fn are_settled(&self) -> bool {
        self.seen == self.loaded
    }

    /// Marks the current files as in use.
    fn mark_loaded(&mut self) {
        *self = Self::new(std::mem::take(&mut self.paths));
    }
}

/// Follows symlinks, because certificate tools keep every version and link to the newest.
fn file_version(path: &Path) -> Option<FileVersion> {
    let file = fs::metadata(path).ok()?;
    Some((file.ino(), file.len(), file.mtime(), file.mtime_nsec()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_reported_once_after_it_is_stable() {
        let dir = tempfile::tempdir().unwrap();
        let [cert, key] = ["cert", "key"].map(|name| dir.path().join(name));
        fs::write(&cert, "old").unwrap();
        fs::write(&key, "old").unwrap();
        let mut files = WatchedFiles::new(vec![cert.clone(), key.clone()]);
        assert!(!files.have_changed());
        fs::write(&cert, "newer").unwrap();
        assert!(!files.have_changed(), "the key may follow");
        fs::write(&key, "newer").unwrap();
        assert!(!files.have_changed());
        assert!(files.have_changed());
        assert!(!files.have_changed(), "it is in use");
        fs::remove_file(&key).unwrap();
        assert!(!files.have_changed());
        assert!(files.have_changed(), "a removal is also a change");
        fs::write(&key, "again").unwrap();
        files.mark_loaded();
        assert!(!files.have_changed());
    }
}
