//! The file that tells a restart from a reboot: the host's boot id, and the node's own watermark.
//!
//! A node that finds its disk as this file describes it need not wait for its peers. The file is outside the data
//! directory, so a restored copy brings none along, and a restored host has another boot id. It is never synced. Without
//! it the node only waits, so no failure here is fatal.

use std::{
    env,
    fs::{self, DirBuilder},
    io,
    os::unix::fs::{DirBuilderExt as _, MetadataExt as _},
    path::{Path, PathBuf},
};

use election::StoreId;
use replication::Watermark;
use rustix::process::geteuid;

use super::platform;

/// Returns the service's runtime directory as systemd names it, or else a temporary directory of this user.
#[must_use]
pub fn default_directory() -> PathBuf {
    let named = env::var_os("RUNTIME_DIRECTORY").and_then(|list| env::split_paths(&list).next());
    let base = named.filter(|path| path.is_absolute()).unwrap_or_else(env::temp_dir);
    base.join(format!("holdfast-{}", geteuid().as_raw()))
}

#[derive(Debug)]
pub(super) struct BootRecord {
    directory: PathBuf,
    path: PathBuf,
    boot_id: Vec<u8>,
}

impl BootRecord {
    /// Returns `None` if the system has no boot id.
    pub(super) fn new(directory: &Path, store: StoreId) -> Option<Self> {
        let (path, boot_id) = (directory.join(store.to_string()), platform::boot_id()?);
        Some(Self { directory: directory.to_owned(), path, boot_id })
    }

    /// Returns the watermark that was written last, if that was during this boot.
    pub(super) fn read(&self) -> Option<Watermark> {
        self.check_directory().ok()?;
        let bytes = fs::read(&self.path).ok()?;
        Some(Watermark::read_from(bytes.strip_prefix(&*self.boot_id)?)?.0)
    }

    pub(super) fn write(&self, own: Watermark) -> io::Result<()> {
        // A cleaner of temporary files may have removed it.
        DirBuilder::new().recursive(true).mode(0o700).create(&self.directory)?;
        self.check_directory()?;
        let staged = self.path.with_extension("new");
        fs::write(&staged, own.append_to(self.boot_id.clone()))?;
        fs::rename(staged, &self.path)
    }

    /// Another user may have created the directory, or a link in its place.
    fn check_directory(&self) -> io::Result<()> {
        let found = fs::symlink_metadata(&self.directory)?;
        if found.is_dir() && found.uid() == geteuid().as_raw() && found.mode() & 0o022 == 0 {
            return Ok(());
        }
        Err(io::Error::other("it is not a directory that only this user can change"))
    }

    pub(super) fn directory(&self) -> &Path {
        &self.directory
    }
}

#[cfg(test)]
mod tests {
    use std::{fs::Permissions, os::unix::fs::PermissionsExt as _};

    use election::Term;

    use super::*;

    fn record(directory: &Path, boot_id: &[u8]) -> BootRecord {
        let (directory, path) = (directory.to_owned(), directory.join("store"));
        BootRecord { directory, path, boot_id: boot_id.to_vec() }
    }

    #[test]
    fn a_record_counts_only_in_its_boot_and_in_a_private_directory() {
        let dir = tempfile::tempdir().unwrap();
        let (private, link) = (dir.path().join("private"), dir.path().join("link"));
        let (first, own) =
            (record(&private, b"one"), Watermark { term: Term(3), ..Watermark::default() });
        assert_eq!(first.read(), None);
        first.write(own).unwrap();
        assert_eq!(first.read(), Some(own));
        assert_eq!(record(&private, b"two").read(), None);

        std::os::unix::fs::symlink(&private, &link).unwrap();
        assert_eq!(record(&link, b"one").read(), None);
        record(&link, b"one").write(own).unwrap_err();
        fs::set_permissions(&private, Permissions::from_mode(0o777)).unwrap();
        assert_eq!(first.read(), None);
        first.write(own).unwrap_err();
    }
}
