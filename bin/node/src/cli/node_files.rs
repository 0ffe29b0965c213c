//! The files that belong to a node's configuration, and their ownership.

use std::{
    fs::{self, File, Permissions},
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown},
    path::{Path, PathBuf},
};

use engine::{
    config::{ClusterNode, Config, METRICS_TOKEN_FILE, TlsClient},
    datadir::old_data,
    durable_fs::{self, Access},
    seal::{SEAL_KEY_FILE, key_path},
};
use toml::{Table, Value};

use crate::{
    NodeError,
    certs::{CA_KEY_FILE, ca_key_path},
    cli::public::{ACME_CA, PUBLIC_CERT, PUBLIC_KEY},
};

/// A file that is the same on all nodes. It may be missing.
pub(crate) struct SharedFile {
    /// Its name on a node that has joined.
    pub(crate) name: &'static str,
    /// The dotted key that names it in `node.toml`. Without one, it lies beside the node's key.
    pub(crate) key: Option<&'static str>,
    pub(crate) path: PathBuf,
}

pub(crate) fn shared(config: &Config) -> Vec<SharedFile> {
    let (public_cert, public_key) = match &config.tls.client {
        TlsClient::Files { cert, key } => (Some(cert), Some(key)),
        TlsClient::Cluster | TlsClient::Off | TlsClient::Acme => (None, None),
    };
    let (email, ldap, outbound) = (config.email.as_ref(), config.ldap.as_ref(), &config.outbound);
    [
        ("ca.pem", Some("tls.ca"), Some(&config.tls.ca)),
        (CA_KEY_FILE, None, Some(&ca_key_path(config))),
        (SEAL_KEY_FILE, None, Some(&key_path(config))),
        (METRICS_TOKEN_FILE, Some("metrics.token_file"), Some(&config.metrics.token_file)),
        (PUBLIC_CERT, Some("tls.client.cert"), public_cert),
        (PUBLIC_KEY, Some("tls.client.key"), public_key),
        (ACME_CA, Some("acme.ca_file"), config.acme.ca_file.as_ref()),
        ("outbound-ca.pem", Some("outbound.ca_file"), outbound.ca_file.as_ref()),
        (
            "proxy.secret",
            Some("outbound.proxy_credentials_file"),
            outbound.proxy_credentials_file.as_ref(),
        ),
        (
            "sso.secret",
            Some("sso.client_secret_file"),
            config.sso.as_ref().map(|it| &it.client_secret_file),
        ),
        ("ldap-ca.pem", Some("ldap.ca"), ldap.and_then(|it| it.ca.as_ref())),
        ("ldap.secret", Some("ldap.bind_password_file"), ldap.map(|it| &it.bind_password_file)),
        ("email-ca.pem", Some("email.ca"), email.and_then(|it| it.ca.as_ref())),
        (
            "email.secret",
            Some("email.credentials_file"),
            email.and_then(|it| it.credentials_file.as_ref()),
        ),
    ]
    .into_iter()
    .filter_map(|(name, key, path)| Some(SharedFile { name, key, path: path?.clone() }))
    .collect()
}

/// Sets a dotted key of a valid `node.toml`.
pub(crate) fn set_key(table: &mut Table, key: &str, value: impl Into<Value>) {
    let Some((section, rest)) = key.split_once('.') else {
        table.insert(key.to_owned(), value.into());
        return;
    };
    if let Some(section) =
        table.entry(section).or_insert_with(|| Table::new().into()).as_table_mut()
    {
        set_key(section, rest, value);
    }
}

/// Returns a copy of `node.toml` for a new node directory with the usual file names, and with these nodes.
pub(crate) fn copy_config(config: &Config, nodes: &[ClusterNode]) -> Result<Table, NodeError> {
    let mut table = config.table()?;
    set_key(&mut table, "cluster.nodes", nodes.iter().map(listed).collect::<Vec<_>>());
    for (key, file) in [
        ("node.data_dir", "data"),
        ("tls.ca", "ca.pem"),
        ("tls.cert", "node.pem"),
        ("tls.key", "node.key"),
    ] {
        set_key(&mut table, key, file);
    }
    Ok(table)
}

/// A node's entry in `[[cluster.nodes]]`.
pub(crate) fn listed(node: &ClusterNode) -> Table {
    Table::from_iter([
        ("id".to_owned(), node.id.0.cast_signed().into()),
        ("peer".to_owned(), node.peer.to_string().into()),
        ("client".to_owned(), node.client.to_string().into()),
    ])
}

pub(crate) fn read(path: &Path) -> Result<Vec<u8>, NodeError> {
    bounded_read::file(path).map_err(NodeError::io("read", path))
}

/// The permissions of a CA file. Any user's `chatctl` needs it, but an operator's file may also hold the key.
pub(crate) fn ca_access(pem: &[u8]) -> Access {
    if String::from_utf8_lossy(pem).contains("PRIVATE KEY") {
        Access::Private
    } else {
        Access::Public
    }
}

/// Renames a file or directory durably.
pub(crate) fn rename(from: &Path, to: &Path) -> std::io::Result<()> {
    fs::rename(from, to)?;
    File::open(to.with_file_name("."))?.sync_all()
}

/// The first of `PATH.old-1`, `PATH.old-2` and so on that does not exist.
pub(crate) fn free_name(path: &Path) -> PathBuf {
    let mut names = (1_u64..).map(|number| path.with_added_extension(format!("old-{number}")));
    names.find(|it| it.symlink_metadata().is_err()).expect("a name is free")
}

/// Renames a directory to a free name beside it, and returns that. `is_marked` is set if the caller has just marked it
/// for deletion.
pub(crate) fn set_aside(dir: &Path, is_marked: bool) -> Result<PathBuf, NodeError> {
    // Any other marker is from before an operator put this directory back.
    let marker = old_data::marker_path(dir);
    if !is_marked && marker.exists() {
        durable_fs::remove_file(&marker)?;
    }
    let kept = free_name(dir);
    rename(dir, &kept).map_err(NodeError::io("rename", dir))?;
    Ok(kept)
}

/// The user and group that own the installed files.
#[derive(Clone, Copy)]
pub(crate) struct Owner {
    pub(crate) uid: u32,
    pub(crate) gid: u32,
}

impl Owner {
    /// The owner of a file.
    pub(crate) fn of(path: &Path) -> Result<Self, NodeError> {
        let metadata = fs::metadata(path).map_err(NodeError::io("stat", path))?;
        Ok(Self { uid: metadata.uid(), gid: metadata.gid() })
    }

    /// Changes the owner of a file, or of a directory and its contents.
    pub(crate) fn apply(self, path: &Path) -> Result<(), NodeError> {
        if path.is_dir() {
            for entry in fs::read_dir(path).map_err(NodeError::io("read", path))? {
                self.apply(&entry.map_err(NodeError::io("read", path))?.path())?;
            }
        }
        chown(path, Some(self.uid), Some(self.gid))
            .map_err(NodeError::io("change the owner of", path))
    }

    /// Like [`Self::apply`], but does nothing for an ordinary user, who cannot give a file away.
    pub(crate) fn apply_as_root(self, path: &Path) -> Result<(), NodeError> {
        if rustix::process::geteuid().is_root() { self.apply(path) } else { Ok(()) }
    }

    /// Replaces a file atomically with one that the service can read, whatever the umask is.
    pub(crate) fn write(self, path: &Path, bytes: &[u8], access: Access) -> Result<(), NodeError> {
        let staged = path.with_added_extension("staged");
        durable_fs::replace_file(&staged, bytes, access)?;
        self.apply_as_root(&staged)?;
        let mode = if access == Access::Public { 0o644 } else { 0o600 };
        fs::set_permissions(&staged, Permissions::from_mode(mode))
            .and_then(|()| File::open(&staged)?.sync_all())
            .and_then(|()| rename(&staged, path))
            .map_err(NodeError::io("replace", path))
    }
}
