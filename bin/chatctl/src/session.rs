//! The stored session: token, user and the cluster's endpoints.
//!
//! Each profile has one file under `$XDG_STATE_HOME/holdfast`, readable only by its owner. A token is sent only to
//! the cluster that issued it: the endpoints used to log in, the nodes that they listed, and the endpoints that the user
//! configures beside one of those.

use std::{
    fs,
    io::{self, Write},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};

use crate::{ClientError, Endpoint, config};

/// A session that persists between invocations.
#[derive(Clone, Default, Deserialize, PartialEq, Serialize)]
pub(crate) struct Session {
    pub(crate) user: String,
    pub(crate) token: String,
    #[serde(default)]
    pub(crate) expires: Option<String>,
    /// The cluster's endpoints, with the one that responded last first.
    #[serde(default)]
    pub(crate) endpoints: Vec<String>,
    /// The log index that session reads must have seen.
    #[serde(default)]
    pub(crate) index: u64,
    /// The time at which the nodes were last requested, in seconds since 1970.
    #[serde(default)]
    pub(crate) discovered_s: i64,
    /// The arguments with which to log in again, if they are not the username.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) login_arguments: Option<String>,
}

/// The session file of one profile.
#[derive(Debug)]
pub(crate) struct Store {
    path: PathBuf,
}

impl Session {
    /// Whether the token belongs to the cluster of one of these nodes.
    pub(crate) fn belongs_to(&self, endpoints: &[Endpoint]) -> bool {
        endpoints.iter().any(|endpoint| self.endpoints.contains(&endpoint.to_string()))
    }
}

impl Store {
    pub(crate) fn new(profile: &str) -> Result<Self, ClientError> {
        let dir = config::xdg("XDG_STATE_HOME", ".local/state").ok_or_else(|| {
            ClientError::usage_hint(
                "cannot determine where to store the session",
                "set HOME or XDG_STATE_HOME",
            )
        })?;
        Ok(Self { path: dir.join("holdfast").join(format!("{profile}.json")) })
    }

    /// Loads the session, or `None` if no user is logged in.
    pub(crate) fn load(&self) -> Result<Option<Session>, ClientError> {
        match bounded_read::file(&self.path) {
            Ok(bytes) => serde_json::from_slice(&bytes).map(Some).map_err(|error| {
                ClientError::usage_hint(
                    format!("session file {}: {error}", self.path.display()),
                    "remove it and log in again",
                )
            }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(self.io_error(error)),
        }
    }

    /// Replaces the session atomically.
    pub(crate) fn save(&self, session: &Session) -> Result<(), ClientError> {
        self.replace(session).map_err(|error| self.io_error(error))
    }

    fn replace(&self, session: &Session) -> io::Result<()> {
        let dir = self.path.parent().unwrap_or_else(|| Path::new("."));
        fs::DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
        // Another process may save concurrently, so each writes its own temporary file and renames it.
        let temporary = self.path.with_extension(format!("{}.new", std::process::id()));
        let mut file = fs::OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&temporary)?;
        file.write_all(&serde_json::to_vec(session)?)?;
        drop(file);
        fs::rename(&temporary, &self.path)
    }

    /// Deletes the session file.
    pub(crate) fn remove(&self) -> Result<(), ClientError> {
        match fs::remove_file(&self.path) {
            Ok(()) => Ok(()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(error) => Err(self.io_error(error)),
        }
    }

    fn io_error(&self, source: io::Error) -> ClientError {
        ClientError::Io { action: format!("session file {}", self.path.display()), source }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn the_session_file_is_private() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store { path: dir.path().join("holdfast").join("default.json") };
        assert!(store.load().unwrap().is_none());
        let session = Session { user: "alice".to_owned(), index: 7, ..Session::default() };
        store.save(&session).unwrap();
        store.save(&session).unwrap();
        assert!(store.load().unwrap() == Some(session));
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!(mode(&store.path), 0o600);
        assert_eq!(mode(store.path.parent().unwrap()), 0o700);
        store.remove().unwrap();
        store.remove().unwrap();
        assert!(store.load().unwrap().is_none());
    }

    #[test]
    fn a_token_belongs_only_to_its_cluster() {
        let endpoints = vec!["http://127.0.0.1:1".to_owned(), "https://a:1".to_owned()];
        let session = Session { endpoints, ..Session::default() };
        let at = |url: &str| vec![url.parse::<Endpoint>().unwrap()];
        assert!(session.belongs_to(&at("https://a:1")));
        assert!(session.belongs_to(&at("http://127.0.0.1:1/")));
        assert!(!session.belongs_to(&at("https://b:1")));
    }
}
