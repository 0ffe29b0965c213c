//! The operations on objects that backups need, and a directory that offers the reading ones.

use std::{
    fs::{self, File},
    io::{self, Read as _},
    path::PathBuf,
};

use bytes::Bytes;

use crate::Error;

/// The objects below one prefix.
pub trait Store {
    /// Lists what is directly in a folder, whose name is empty or ends with a slash. The listing is complete.
    ///
    /// # Errors
    /// Any part of it has failed.
    fn list(&self, folder: &str) -> Result<Listing, Error>;

    /// Reads an object. Returns `None` if it is missing, or larger than `bytes_max`.
    ///
    /// # Errors
    /// It may exist, but cannot be read now.
    fn get(&self, key: &str, bytes_max: usize) -> Result<Option<Bytes>, Error>;

    /// Writes an object.
    ///
    /// # Errors
    /// It may not have been stored.
    fn put(&self, key: &str, contents: Bytes) -> Result<(), Error>;

    /// Deletes an object, which may be missing.
    ///
    /// # Errors
    /// It may still exist.
    fn delete(&self, key: &str) -> Result<(), Error>;
}

/// The contents of a folder.
#[derive(Clone, Debug, Default)]
pub struct Listing {
    /// Its objects.
    pub objects: Vec<Listed>,
    /// The names of its folders.
    pub folders: Vec<String>,
}

/// An object in a listing.
#[derive(Clone, Debug)]
pub struct Listed {
    /// Its name within the folder.
    pub name: String,
    /// Its size.
    pub bytes: u64,
    /// The seconds since it was written, by the provider's clock, or `None` if that is unknown.
    pub age_s: Option<u64>,
}

/// Writes an object, and reads it back.
pub(crate) fn put_verified(store: &dyn Store, key: &str, contents: &Bytes) -> Result<(), Error> {
    store.put(key, contents.clone())?;
    (store.get(key, contents.len())?.as_ref() == Some(contents)).ok_or(Error::ReadBack)
}

/// Runs `read`, which reads the object `key`, and tells a bad object from an outage. The error is
/// [`Error::Unreadable`] only if `control`, a request for something else, succeeds between two failures.
pub(crate) fn read_confirmed<T>(
    key: &str,
    read: impl Fn() -> Result<T, Error>,
    control: impl FnOnce() -> Result<(), Error>,
) -> Result<T, Error> {
    match read() {
        Err(error) if error.may_be_of_object() => control()?,
        result => return result,
    }
    read().map_err(|error| {
        if error.may_be_of_object() {
            Error::Unreadable(key.to_owned(), error.into())
        } else {
            error
        }
    })
}

/// A directory into which a prefix was copied. It is only read.
#[derive(Debug)]
pub struct Copy(pub PathBuf);

impl Copy {
    fn unless_missing<T>(
        &self,
        key: &str,
        read: impl FnOnce(PathBuf) -> io::Result<T>,
    ) -> Result<Option<T>, Error> {
        match read(self.0.join(key)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound && !key.is_empty() => Ok(None),
            result => result.map(Some).map_err(|error| Error::Io(self.0.join(key), error)),
        }
    }
}

impl Store for Copy {
    fn list(&self, folder: &str) -> Result<Listing, Error> {
        let listing = self.unless_missing(folder, |path| {
            let mut listing = Listing::default();
            for entry in fs::read_dir(path)? {
                let entry = entry?;
                let name = entry.file_name().to_string_lossy().into_owned();
                let metadata = fs::metadata(entry.path())?;
                if metadata.is_dir() {
                    listing.folders.push(name);
                } else {
                    // A file's time is that of the copying.
                    listing.objects.push(Listed { name, bytes: metadata.len(), age_s: None });
                }
            }
            Ok(listing)
        });
        Ok(listing?.unwrap_or_default())
    }

    fn get(&self, key: &str, bytes_max: usize) -> Result<Option<Bytes>, Error> {
        let mut bytes = Vec::new();
        let limit = bytes_max as u64 + 1;
        let length =
            self.unless_missing(key, |path| File::open(path)?.take(limit).read_to_end(&mut bytes))?;
        Ok(length.filter(|it| *it <= bytes_max).map(|_| bytes.into()))
    }

    fn put(&self, _: &str, _: Bytes) -> Result<(), Error> {
        Err(Error::Denied("write"))
    }

    fn delete(&self, _: &str) -> Result<(), Error> {
        Err(Error::Denied("delete"))
    }
}
