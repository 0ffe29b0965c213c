//! The configuration in an off-site backup: a JSON object from file names to their contents in Base64.
//!
//! Invariants:
//! - it lacks the cluster's CA and the node's key, so a backup never lets anybody join the running cluster;
//! - a backup chooses no path on the host that restores it.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use engine::{
    config::Config,
    durable_fs::{self, Access},
    file_error::FileError,
    service::{OffsiteConfig, OffsiteHost},
};

use crate::{
    NodeError,
    certs::CA_KEY_FILE,
    cli::{
        init,
        node_files::{self, SharedFile, set_key},
        public::{ACME_CA, Public, PublicArgs, PublicTls},
    },
    run::outbound_clients,
};

const NODE_TOML: &str = "node.toml";
/// The sections that describe the old host or its cluster. `setup` writes them anew.
const OWN_SECTIONS: [&str; 6] = ["node", "cluster", "listen", "tls", "acme", "backup"];

type Files = BTreeMap<String, Vec<u8>>;

/// Gives the uploader its settings, and the `node.toml` with which this node runs. The files that it names are read for
/// each backup, because certificates and secrets are replaced without a restart.
pub(crate) fn host(config: &Config) -> Result<OffsiteHost, NodeError> {
    let (text, files) = (node_files::read(&config.file)?, saved_files(config));
    let sections = shared_table(config)?.to_string();
    let read_config = move || {
        let mut saved = BTreeMap::from([(NODE_TOML, STANDARD.encode(&text))]);
        let mut shared = BTreeMap::from([(NODE_TOML, sections.clone())]);
        for SharedFile { name, path, key } in files.iter().filter(|it| it.path.exists()) {
            let contents = bounded_read::file(path).map_err(FileError::io("read", path))?;
            saved.insert(name, STANDARD.encode(&contents));
            shared.extend(key.is_none_or(is_shared).then(|| (*name, STANDARD.encode(contents))));
        }
        let [saved, shared] = [saved, shared].map(|it| serde_json::json!(it).to_string().into());
        Ok(OffsiteConfig { saved, shared })
    };
    Ok(OffsiteHost {
        outbound: outbound_clients::options(config, None)?,
        read_config: Arc::new(read_config),
    })
}

/// The sections that all nodes share. They name each file as the backup does, because its path differs between hosts.
fn shared_table(config: &Config) -> Result<toml::Table, NodeError> {
    let mut table = config.table()?;
    table.retain(|name, _| is_shared(name));
    for SharedFile { name, key, .. } in saved_files(config) {
        key.filter(|it| is_shared(it)).inspect(|key| set_key(&mut table, key, name));
    }
    Ok(table)
}

/// Whether a section or a key of `node.toml` is the same on all nodes.
fn is_shared(key: &str) -> bool {
    !OWN_SECTIONS.contains(&key.split('.').next().unwrap_or_default())
}

fn saved_files(config: &Config) -> Vec<SharedFile> {
    let mut files = node_files::shared(config);
    files.retain(|it| !["ca.pem", CA_KEY_FILE].contains(&it.name));
    files
}

/// Returns `None` unless every name is a plain one.
pub(super) fn decode(bytes: &[u8]) -> Option<Files> {
    let is_plain = |name: &str| {
        name.starts_with(|it: char| it.is_ascii_lowercase())
            && name.bytes().all(|it| it.is_ascii_alphanumeric() || b".-".contains(&it))
    };
    let saved: BTreeMap<String, String> = serde_json::from_slice(bytes).ok()?;
    let file = |(name, text): (String, String)| {
        is_plain(&name).then_some(name).zip(STANDARD.decode(text).ok())
    };
    saved.into_iter().map(file).collect()
}

pub(super) fn unpack(files: &Files, dir: &Path) -> Result<(), FileError> {
    if dir.exists() {
        fs::remove_dir_all(dir).map_err(FileError::io("remove", dir))?;
    }
    durable_fs::create_dir(dir)?;
    files.iter().try_for_each(|(name, bytes)| {
        durable_fs::create_file(&dir.join(name), bytes, Access::Private)
    })
}

/// An old node's configuration, as `fetch` has unpacked it.
#[derive(Debug)]
pub(crate) struct SavedConfig {
    dir: PathBuf,
    config: Config,
}

impl SavedConfig {
    pub(crate) fn read(dir: &Path) -> Result<Self, NodeError> {
        Ok(Self { dir: dir.to_owned(), config: Config::read(&dir.join(NODE_TOML))? })
    }

    /// The path of a saved file, if the backup has it.
    pub(crate) fn file(&self, name: &str) -> Option<PathBuf> {
        Some(self.dir.join(name)).filter(|it| it.exists())
    }

    /// The flags that give a new node the old one's public address.
    pub(crate) fn public(&self) -> PublicArgs {
        let Some(Public { url, tls, .. }) = Public::of(&self.config) else {
            return PublicArgs::default();
        };
        let args = PublicArgs { public: Some(url), ..PublicArgs::default() };
        match tls {
            PublicTls::Files => args,
            PublicTls::Proxy(proxy) => PublicArgs { proxy, ..args },
            PublicTls::Acme { directory, contact, .. } => PublicArgs {
                acme: true,
                acme_directory: Some(directory),
                acme_contact: contact,
                acme_ca: self.file(ACME_CA),
                ..args
            },
        }
    }

    /// Copies the files of the sections that all nodes share into a new node's directory, and returns those sections.
    pub(crate) fn shared_sections(
        &self,
        node_dir: &Path,
        backup_dir: &str,
    ) -> Result<String, NodeError> {
        let mut table = shared_table(&self.config)?;
        for SharedFile { name, key, .. } in saved_files(&self.config) {
            if let Some(saved) = self.file(name).filter(|_| key.is_some_and(is_shared)) {
                durable_fs::replace_file(
                    &node_dir.join(name),
                    &node_files::read(&saved)?,
                    Access::Private,
                )?;
            }
        }
        if self.config.backup.dir.is_none() {
            return Ok(format!("{table}\n{}", init::backup_toml(backup_dir)));
        }
        table.extend(self.config.table()?.remove_entry("backup"));
        set_key(&mut table, "backup.dir", backup_dir);
        Ok(table.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_chooses_no_path() {
        assert_eq!(decode(br#"{"seal.key": "YQ=="}"#).unwrap()["seal.key"], b"a");
        for name in ["../node.toml", "/etc/passwd", "a/b", "..", ""] {
            assert_eq!(decode(format!(r#"{{"{name}": "YQ=="}}"#).as_bytes()), None, "{name}");
        }

        let (old, new) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let example = include_str!("../../../node.example.toml");
        let text =
            example.replace("token_file = \"metrics.token\"", "token_file = \"/etc/shadow\"");
        assert_ne!(text, example);
        fs::write(old.path().join(NODE_TOML), text).unwrap();
        let sections =
            SavedConfig::read(old.path()).unwrap().shared_sections(new.path(), "backups").unwrap();
        let sections: toml::Table = sections.parse().unwrap();
        assert_eq!(sections["metrics"]["token_file"].as_str(), Some("metrics.token"));
        assert!(sections.contains_key("limits") && !sections.contains_key("cluster"));
        assert_eq!(fs::read_dir(new.path()).unwrap().count(), 0);
    }
}
