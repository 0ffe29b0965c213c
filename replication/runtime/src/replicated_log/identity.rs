//! The identities of a cluster and its nodes: a certificate authority, and one directory per node.
//!
//! A node's directory has `identity.toml`, which names its cluster, the founders and itself, and holds its
//! certificates and key. The node adds its log to the same directory. `authority.toml` has the key of the CA. A
//! renewed certificate is in `certificate.toml`, so that copying it to a host cannot undo what the node has recorded.
//!
//! A founder's directory also has the file `UNUSED` until its log is durable. A founder with neither has lost its log,
//! and must not found the cluster again.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::SystemTime,
};

use election::NodeId;
use rcgen::{Issuer, KeyPair};
use replication::{ADDRESS_BYTES_MAX, MEMBERS_MAX, Member, quic::TlsOptions};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use wal::{Io, Log, RealIo};

use super::Error;
use crate::{
    certificates::{CA_DAYS, authority_params, new_key, node_params},
    datadir::level_hold::HoldFile,
    durable_fs::{self, Access},
    file_error::FileError,
    threads::random_u128,
};

const AUTHORITY_FILE: &str = "authority.toml";
const IDENTITY_FILE: &str = "identity.toml";
pub(super) const CERTIFICATE_FILE: &str = "certificate.toml";
const UNUSED_FILE: &str = "UNUSED";
const UNUSED_TEXT: &[u8] =
    b"This node has never run. It founds its cluster only with this file, and then removes it.\n";
/// The name in the CA's subject. Certificates that are issued later must repeat it.
const CLUSTER_NAME: &str = "replicated-log";

/// The part that all files of a cluster share. Later versions may only add keys.
#[derive(Clone, Deserialize, Serialize)]
pub(super) struct Cluster {
    /// The random id, in hex.
    id: String,
    /// The first voters with their addresses, ascending.
    pub(super) founders: Vec<(u64, String)>,
    ca_certificate: String,
    pub(super) backup: Option<Origin>,
}

/// The backup that a cluster begins with.
#[derive(Clone, Deserialize, PartialEq, Serialize)]
pub(super) struct Origin {
    /// Its SHA-256, in hex.
    pub(super) digest: String,
    pub(super) level: u16,
}

#[derive(Deserialize, Serialize)]
pub(super) struct Credentials {
    certificate: String,
    key: String,
    /// The end of the certificate, in seconds since 1970. Version 0.5 did not write it.
    #[serde(default)]
    pub(super) expires_s: u64,
}

/// The contents of [`CERTIFICATE_FILE`].
#[derive(Deserialize, Serialize)]
struct Renewal {
    /// The CA's certificate with the same name and key, and a later end.
    ca_certificate: String,
    #[serde(flatten)]
    credentials: Credentials,
}

#[derive(Deserialize, Serialize)]
struct Authority {
    key: String,
    cluster: Cluster,
}

#[derive(Deserialize, Serialize)]
pub(super) struct Identity {
    pub(super) node: u64,
    pub(super) address: String,
    /// The node was created after the cluster or has lost its log, so it waits to be admitted.
    pub(super) joined: bool,
    /// A founder's directory has a log or [`UNUSED_FILE`]. An unused directory of version 0.5 has neither.
    #[serde(default)]
    marks_unused: bool,
    #[serde(flatten)]
    pub(super) credentials: Credentials,
    pub(super) cluster: Cluster,
}

/// Creates the identities of a new cluster in `directory`, which must not exist, although its parent must. `nodes` has
/// the id of each of up to 16 nodes, and the `HOST:PORT` at which the others reach it over UDP.
///
/// Returns one directory per node, named `node-ID`. Move each to its host, and never run two copies of one. Keep the
/// file `authority.toml` secret: [`create_node`] needs it, and anybody who has it can join the cluster.
///
/// # Errors
/// The nodes are invalid, or the files cannot be written.
pub fn create_cluster(
    directory: impl AsRef<Path>,
    nodes: &[(u64, &str)],
) -> Result<Vec<PathBuf>, Error> {
    check_founders(nodes)?;
    create_directory(directory.as_ref())?;
    write_cluster(directory.as_ref(), nodes, None)
}

pub(super) fn check_founders(nodes: &[(u64, &str)]) -> Result<(), Error> {
    if !(1..=MEMBERS_MAX).contains(&nodes.len()) {
        return Err(Error::invalid(format!(
            "a cluster has 1 to {MEMBERS_MAX} nodes, not {}",
            nodes.len()
        )));
    }
    for (position, (node, address)) in nodes.iter().enumerate() {
        check_node(*node, address)?;
        if nodes[..position].iter().any(|other| other.0 == *node || other.1 == *address) {
            return Err(Error::invalid(format!(
                "node {node} has the id or the address of another node"
            )));
        }
    }
    Ok(())
}

/// Writes the authority and the founders' directories into an existing directory.
pub(super) fn write_cluster(
    directory: &Path,
    nodes: &[(u64, &str)],
    backup: Option<Origin>,
) -> Result<Vec<PathBuf>, Error> {
    let mut founders =
        Vec::from_iter(nodes.iter().map(|(node, address)| (*node, (*address).to_owned())));
    founders.sort_unstable();
    let (id, key) = (random_u128(), new_key().map_err(cannot_issue)?);
    let ca = authority_params(id, CLUSTER_NAME, SystemTime::now())
        .self_signed(&key)
        .map_err(cannot_issue)?;
    let cluster = Cluster { id: format!("{id:032x}"), founders, ca_certificate: ca.pem(), backup };
    let authority = Authority { key: key.serialize_pem(), cluster };
    write(directory, AUTHORITY_FILE, &authority)?;
    nodes.iter().map(|(node, address)| authority.issue(directory, *node, address, false)).collect()
}

/// Creates the directory of a node that joins the cluster which [`create_cluster`] made in `directory`, and returns it.
///
/// Start the node, and admit it with [`Change::Add`](crate::Change::Add). For a node that has lost its directory, use
/// its old id and address, and [`Change::Replace`](crate::Change::Replace).
///
/// # Errors
/// The node is invalid, `directory` already has one with this id, or the files cannot be read or written.
pub fn create_node(
    directory: impl AsRef<Path>,
    node: u64,
    address: &str,
) -> Result<PathBuf, Error> {
    check_node(node, address)?;
    read::<Authority>(directory.as_ref(), AUTHORITY_FILE)?.issue(
        directory.as_ref(),
        node,
        address,
        true,
    )
}

/// Issues a new key and certificate for a node, valid for 100 years from now. `directory` is the one that has
/// `authority.toml`.
///
/// Returns the file `node-ID/certificate.toml` in `directory`. If the node's directory is elsewhere, move that file
/// into it. Then call [`reload_identity`](super::ReplicatedLog::reload_identity), or open the node. Nodes can be renewed
/// in any order, also after their certificates have expired. The old certificate is not revoked.
///
/// # Errors
/// The files cannot be read or written.
pub fn renew_node(directory: impl AsRef<Path>, node: u64) -> Result<PathBuf, Error> {
    if node == 0 {
        return Err(Error::invalid("node ids start at 1"));
    }
    let renewal = read::<Authority>(directory.as_ref(), AUTHORITY_FILE)?.certify(node)?;
    let path = directory.as_ref().join(format!("node-{node}"));
    if !path.exists() {
        create_directory(&path)?;
    }
    write(&path, CERTIFICATE_FILE, &renewal).map(|()| path.join(CERTIFICATE_FILE))
}

/// Describes a node for [`Change::Add`](crate::Change::Add).
#[must_use]
pub fn member(node: u64, address: &str) -> Member {
    Member { node: NodeId(node), store: None, peer: address.to_owned(), client: String::new() }
}

impl Authority {
    fn certify(&self, node: u64) -> Result<Renewal, Error> {
        let (id, now) = (self.cluster.id()?, SystemTime::now());
        let ca = authority_params(id, CLUSTER_NAME, now);
        let ca_key = KeyPair::from_pem(&self.key).map_err(cannot_issue)?;
        let ca_certificate = ca.self_signed(&ca_key).map_err(cannot_issue)?.pem();
        let key = new_key().map_err(cannot_issue)?;
        let params = node_params(id, NodeId(node), &[], now, CA_DAYS).map_err(cannot_issue)?;
        let certificate =
            params.signed_by(&key, &Issuer::new(ca, ca_key)).map_err(cannot_issue)?.pem();
        let expires_s = params.not_after.unix_timestamp().unsigned_abs();
        Ok(Renewal {
            ca_certificate,
            credentials: Credentials { certificate, key: key.serialize_pem(), expires_s },
        })
    }

    fn issue(
        &self,
        directory: &Path,
        node: u64,
        address: &str,
        joined: bool,
    ) -> Result<PathBuf, Error> {
        let Renewal { ca_certificate, credentials } = self.certify(node)?;
        let (address, cluster) =
            (address.to_owned(), Cluster { ca_certificate, ..self.cluster.clone() });
        let path = directory.join(format!("node-{node}"));
        // Only an empty directory is removed, which `renew_node` can leave behind.
        drop(fs::remove_dir(&path));
        create_directory(&path)?;
        write(
            &path,
            IDENTITY_FILE,
            &Identity { node, address, joined, marks_unused: true, credentials, cluster },
        )?;
        if !joined {
            durable_fs::create_file(&path.join(UNUSED_FILE), UNUSED_TEXT, Access::Private)
                .map_err(Error::of)?;
        }
        Ok(path)
    }
}

impl Cluster {
    pub(super) fn restored_level(&self) -> u16 {
        self.backup.as_ref().map_or(0, |backup| backup.level)
    }

    pub(super) fn id(&self) -> Result<u128, Error> {
        u128::from_str_radix(&self.id, 16)
            .map_err(|error| Error::invalid(format!("the cluster id is invalid: {error}")))
    }
}

impl Identity {
    pub(super) fn read(directory: &Path) -> Result<Self, Error> {
        let mut identity: Self = read(directory, IDENTITY_FILE)?;
        if directory.join(CERTIFICATE_FILE).exists() {
            let renewal: Renewal = read(directory, CERTIFICATE_FILE).map_err(|error| {
                Error::new(error.kind(), format!("{error}; delete it, or call `renew_node` again"))
            })?;
            (identity.cluster.ca_certificate, identity.credentials) =
                (renewal.ca_certificate, renewal.credentials);
        }
        let founders = &identity.cluster.founders;
        if !(1..=MEMBERS_MAX).contains(&founders.len()) || !founders.is_sorted_by(|a, b| a.0 < b.0)
        {
            let path = directory.join(IDENTITY_FILE);
            return Err(Error::invalid(format!(
                "the founders in {} were changed: restore the file",
                path.display()
            )));
        }
        founders.iter().try_for_each(|(node, address)| check_node(*node, address))?;
        check_node(identity.node, &identity.address)?;
        Ok(identity)
    }

    /// Turns a founder that has lost its log into a joining node. This is durable before the new log exists, which
    /// would hide the loss from the next start.
    pub(super) fn join_if_log_is_lost(&mut self, directory: &Path) -> Result<(), Error> {
        // The marker is checked first, because a concurrent start removes it after it has created the log.
        if self.joined
            || !self.marks_unused
            || is_unused(directory).map_err(Error::of)?
            || has_log(directory)?
        {
            return Ok(());
        }
        tracing::warn!(
            node = self.node,
            "this founder's log is lost: it waits to be admitted with `Change::Replace`"
        );
        self.joined = true;
        set_flag(directory, "joined")
    }

    pub(super) fn tls(&self) -> TlsOptions {
        let [ca_pem, cert_pem, key_pem] =
            [&self.cluster.ca_certificate, &self.credentials.certificate, &self.credentials.key]
                .map(|pem| pem.clone().into_bytes());
        TlsOptions { ca_pem, cert_pem, key_pem }
    }
}

/// The level of the backup that a node's cluster began with, or 0. Recovery must work without a readable identity.
pub(super) fn restored_level(directory: &Path) -> u16 {
    let identity = read::<Identity>(directory, IDENTITY_FILE);
    identity.map_or_else(
        |_unreadable| HoldFile::open(directory).floor,
        |it| it.cluster.restored_level(),
    )
}

/// Records that the directory has a durable log. The caller holds the log's lock, and has not started the node.
pub(super) fn record_log(directory: &Path) -> Result<(), FileError> {
    if is_unused(directory)? {
        durable_fs::remove_file(&directory.join(UNUSED_FILE))?;
    }
    // An older directory must still open on a full disk, or with a read-only identity.
    if let Err(error) = set_flag(directory, "marks_unused") {
        tracing::warn!(%error, "cannot update the identity: if the log is lost, do not open this directory again");
    }
    Ok(())
}

pub(super) fn is_unused(directory: &Path) -> Result<bool, FileError> {
    let path = directory.join(UNUSED_FILE);
    path.try_exists().map_err(FileError::io("read", &path))
}

pub(super) fn has_log(directory: &Path) -> Result<bool, Error> {
    let real = RealIo::new(directory).map_err(FileError::io("open", directory));
    let io: Arc<dyn Io> = Arc::new(real.map_err(Error::of)?);
    Log::exists(&io).map_err(Error::of)
}

/// Sets a key of the identity to true, and keeps the keys of later versions.
fn set_flag(directory: &Path, key: &str) -> Result<(), Error> {
    let mut table: toml::Table = read(directory, IDENTITY_FILE)?;
    if table.insert(key.to_owned(), true.into()) == Some(true.into()) {
        return Ok(());
    }
    let (path, text) = (directory.join(IDENTITY_FILE), table.to_string());
    durable_fs::replace_file(&path, text.as_bytes(), Access::Private).map_err(Error::of)
}

/// The port of `HOST:PORT`, if the address has that form.
pub(super) fn port(address: &str) -> Option<u16> {
    let (host, port) = address.rsplit_once(':')?;
    let is_host =
        !host.is_empty() && !host.contains(['/', ' ']) && address.len() <= ADDRESS_BYTES_MAX;
    port.parse().ok().filter(|port| is_host && *port > 0)
}

pub(super) fn check_node(node: u64, address: &str) -> Result<(), Error> {
    match (node, port(address)) {
        (0, _) => Err(Error::invalid("node ids start at 1")),
        (_, None) => Err(Error::invalid(format!(
            "the address of node {node} must be HOST:PORT, not {address:?}"
        ))),
        (_, Some(_)) => Ok(()),
    }
}

pub(super) fn create_directory(directory: &Path) -> Result<(), Error> {
    if directory.exists() {
        return Err(Error::invalid(format!(
            "{} already exists: move it away, or choose another",
            directory.display()
        )));
    }
    durable_fs::create_dir(directory).map_err(Error::of)
}

fn write(directory: &Path, name: &str, contents: &impl Serialize) -> Result<(), Error> {
    let text = toml::to_string(contents)
        .map_err(|error| Error::invalid(format!("cannot write {name}: {error}")))?;
    durable_fs::replace_file(&directory.join(name), text.as_bytes(), Access::Private)
        .map_err(Error::of)
}

fn read<T: DeserializeOwned>(directory: &Path, name: &str) -> Result<T, Error> {
    let path = directory.join(name);
    match fs::read(&path) {
        // The whole error would quote a line of the file, which may be the key.
        Ok(bytes) => toml::from_slice(&bytes).map_err(|error| {
            Error::of(FileError::Damaged { path, problem: error.message().to_owned() })
        }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Err(Error::invalid(format!(
            "{} does not exist: use {}",
            path.display(),
            if name == AUTHORITY_FILE {
                "the directory that you passed to `create_cluster` or `restore_cluster`"
            } else {
                "a directory that `create_cluster` or `create_node` has returned"
            }
        ))),
        Err(error) => Err(Error::of(FileError::io("read", path)(error))),
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
fn cannot_issue(error: rcgen::Error) -> Error {
    Error::invalid(format!("cannot issue a certificate: {error}"))
}
