//! Errors. Members can read them in the cluster status, so none has a URL's path, a credential or a server's own text.

use std::{io, path::PathBuf};

/// The reason why a bucket cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum OffsiteError {
    /// The server cannot be reached.
    #[error(transparent)]
    Unreachable(#[from] outbound::Error),
    /// The server does not speak S3 at this URL.
    #[error(
        "the server's response ({0}) is not that of an S3 bucket: use a URL of the form https://ENDPOINT/BUCKET/PREFIX, \
         with the provider's S3 endpoint, and try --virtual-host"
    )]
    NotS3(String),
    /// The bucket does not exist.
    #[error("the bucket does not exist: create it, or correct its name in the URL")]
    NoBucket,
    /// The bucket is in another region. This is its name, if the server has sent it.
    #[error(
        "the bucket is in another region: pass --region {}, and use that region's endpoint",
        .0.as_deref().unwrap_or("with its name")
    )]
    Region(Option<String>),
    /// The server does not know the access key.
    #[error(
        "the provider does not know this access key id: check the credentials, and the URL's endpoint"
    )]
    AccessKey,
    /// The signature is wrong.
    #[error(
        "the secret access key does not belong to the access key id; if it does, check --region"
    )]
    Secret,
    /// This host's clock is ahead of the server's by this many seconds.
    #[error(
        "this host's clock is {} minutes {} the provider's, which refuses its requests: correct it",
        .0.abs() / 60,
        if *.0 < 0 { "behind" } else { "ahead of" }
    )]
    Clock(i64),
    /// The credentials lack a permission.
    #[error(
        "the credentials may not {0} objects there: check them, and that the bucket allows listing, reading, writing \
         and deleting"
    )]
    Denied(&'static str),
    /// A deletion is forbidden, and the server has not said why.
    #[error(
        "the provider forbids deleting objects: if the bucket has a retention lock, let the kept backups outlast it \
         with --keep; otherwise, allow the credentials to delete"
    )]
    NotDeletable,
    /// A retention lock protects an object.
    #[error(
        "the bucket's retention lock keeps objects until it expires: shorten it, or let the kept backups outlast it \
         with --keep"
    )]
    Locked,
    /// An object is in a storage class that cannot be read directly.
    #[error(
        "the provider has archived it: restore it there, and remove the bucket's rule that archives objects"
    )]
    Archived,
    /// The account's downloads or requests are used up.
    #[error(
        "the account has reached its cap on downloads or requests: raise that at the provider, or wait until it is reset"
    )]
    Capped,
    /// The bucket has no space.
    #[error("the bucket is full: raise its quota, or keep fewer backups with --keep")]
    Full,
    /// The server has refused a request for another reason.
    #[error("the provider has refused to {action} an object ({response})")]
    Refused {
        /// The verb of the request.
        action: &'static str,
        /// Its status, and its error code.
        response: String,
    },
    /// An object was read back with other contents.
    #[error("the bucket has returned other contents than were just written to it")]
    ReadBack,
    /// A listing does not end.
    #[error("the prefix has more than {0} objects: use another one")]
    TooManyObjects(usize),
    /// An object of a backup is missing, or differs from its index.
    #[error("{0} is missing or damaged")]
    Damaged(String),
    /// The store keeps failing to return this object, although it works otherwise.
    #[error("{0} is unreadable")]
    Unreadable(String, #[source] Box<Self>),
    /// An authentic index has a later format.
    #[error("the backups were written by a later release: install that")]
    Newer,
    /// There is no backup to restore, or the operator must choose one.
    #[error("{0}")]
    Choice(String),
    /// A copy of the bucket cannot be read.
    #[error("cannot read {}", .0.display())]
    Io(PathBuf, #[source] io::Error),
    /// A download cannot be saved.
    #[error("cannot write {}", .0.display())]
    Unwritable(PathBuf, #[source] io::Error),
    /// The result is no longer needed.
    #[error("the transfer was interrupted")]
    Interrupted,
}

impl OffsiteError {
    /// Whether the cause may be the one object of a request. Servers have no common response for corruption: some send
    /// an error, and others close the connection.
    pub(crate) const fn may_be_of_object(&self) -> bool {
        matches!(
            self,
            Self::Unreachable(outbound::Error::Transport { .. })
                | Self::NotS3(_)
                | Self::Denied(_)
                | Self::Archived
                | Self::Refused { .. }
                | Self::Io(..)
        )
    }
}
