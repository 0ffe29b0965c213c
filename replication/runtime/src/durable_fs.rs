//! Durable file and directory operations.
//!
//! Every function fsyncs the data and the directory entry before it returns. No file is overwritten in place.

use std::{
    fs::{self, DirBuilder, File, OpenOptions},
    io::Write,
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::Path,
};

use crate::file_error::FileError;

/// File permissions.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Access {
    /// World-readable.
    Public,
    /// Readable only by the owner.
    Private,
}

/// Creates a directory that only its owner can access. Fails if it exists.
pub fn create_dir(path: &Path) -> Result<(), FileError> {
    DirBuilder::new().mode(0o700).create(path).map_err(FileError::io("create", path))?;
    sync_parent(path)
}

/// Creates a file with the given contents. Fails if it exists.
pub fn create_file(path: &Path, bytes: &[u8], access: Access) -> Result<(), FileError> {
    write_file(path, access, |file| file.write_all(bytes).map_err(FileError::io("write", path)))
}

/// Creates a file and lets `write` stream its contents. Fails if it exists.
pub fn write_file<E: From<FileError>>(
    path: &Path,
    access: Access,
    write: impl FnOnce(&mut File) -> Result<(), E>,
) -> Result<(), E> {
    let mode = match access {
        Access::Public => 0o644,
        Access::Private => 0o600,
    };
    let mut file = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(mode)
        .open(path)
        .map_err(FileError::io("create", path))?;
    write(&mut file)?;
    file.sync_all().map_err(FileError::io("fsync", path))?;
    Ok(sync_parent(path)?)
}

/// Replaces a file atomically.
pub fn replace_file(path: &Path, bytes: &[u8], access: Access) -> Result<(), FileError> {
    let mut name = path.file_name().unwrap_or_default().to_os_string();
    name.push(".new");
    let staged = path.with_file_name(name);
    if staged.exists() {
        fs::remove_file(&staged).map_err(FileError::io("remove", &staged))?;
    }
    create_file(&staged, bytes, access)?;
    fs::rename(&staged, path).map_err(FileError::io("replace", path))?;
    sync_parent(path)
}

/// Hard-links a file, or copies it if that fails, as it does across file systems.
pub fn link_file(file: &Path, path: &Path) -> Result<(), FileError> {
    // The file may be a symbolic link, which must not be linked itself.
    let file = fs::canonicalize(file).map_err(FileError::io("open", file))?;
    if fs::hard_link(&file, path).is_err() {
        fs::copy(&file, path).map_err(FileError::io("write", path))?;
    }
    let linked = File::open(path).map_err(FileError::io("open", path))?;
    linked.sync_all().map_err(FileError::io("fsync", path))?;
    sync_parent(path)
}

/// Removes a file.
pub fn remove_file(path: &Path) -> Result<(), FileError> {
    fs::remove_file(path).map_err(FileError::io("remove", path))?;
    sync_parent(path)
}

fn sync_parent(path: &Path) -> Result<(), FileError> {
    let parent = match path.parent() {
        Some(parent) if !parent.is_empty() => parent,
        Some(_) | None => Path::new("."),
    };
    File::open(parent).and_then(|parent| parent.sync_all()).map_err(FileError::io("fsync", parent))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn secrets_are_private_and_nothing_is_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let private_dir = dir.path().join("private");
        create_dir(&private_dir).unwrap();
        let file = private_dir.join("secret");
        create_file(&file, b"one", Access::Private).unwrap();
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!((mode(&private_dir), mode(&file)), (0o700, 0o600));
        let again = create_file(&file, b"two", Access::Private).unwrap_err();
        assert!(again.to_string().starts_with("cannot create "), "{again}");
        replace_file(&file, b"two", Access::Private).unwrap();
        assert_eq!((fs::read(&file).unwrap(), mode(&file)), (b"two".to_vec(), 0o600));
        assert_eq!(fs::read_dir(&private_dir).unwrap().count(), 1);
    }
}
