//! `node certs seal`, and the choice of a seal key for new node directories.

use std::path::{Path, PathBuf};

use chat::sealed::SealKeyId;
use engine::{
    config::Config,
    program_name::PROGRAM,
    seal::{SEAL_KEY_FILE, SealKey, key_name, key_path},
};

use crate::{
    NodeError,
    cli::{certs::nodes, node_files::Owner, restore::RestoreOptions},
};

/// Gives every node in `dir` the same seal key. `dir` is the output of `node init`, or holds one `node.toml`.
pub(crate) fn command(dir: &Path) -> Result<String, NodeError> {
    let nodes = nodes(dir, None)?;
    let key = existing_key(&nodes)?.unwrap_or_else(SealKey::generate);
    let mut text = String::new();
    for config in &nodes {
        let path = key_path(config);
        let is_missing = !path.exists();
        if is_missing {
            // The service must be able to read a key that root creates.
            let owner = Owner::of(&config.tls.key)?;
            key.create(&path)?;
            owner.apply(&path)?;
        }
        let state = if is_missing { "created" } else { "already present" };
        text.push_str(&format!("{}: {state}\n", path.display()));
    }
    Ok(format!(
        "{text}\nThe key's id is {}. Copy this same file to every host, beside node.key:\n  \
         sudo install -o holdfast -g holdfast -m 600 {SEAL_KEY_FILE} /etc/holdfast/\n\
         Running nodes load it within 10 seconds. Keep a copy apart from your backups: `{PROGRAM} restore` needs it.\n",
        key_name(&key.id())
    ))
}

/// The seal key of the cluster in `dir`, if it has one.
pub(crate) fn cluster_key(dir: &Path) -> Result<Option<SealKey>, NodeError> {
    existing_key(&nodes(dir, None)?)
}

/// The key of a restored cluster. `needed` are the keys of the backup's secrets.
pub(crate) fn key_for_restore(
    args: &RestoreOptions,
    needed: &[SealKeyId],
) -> Result<SealKey, NodeError> {
    let Some(path) = &args.seal_key else {
        return match needed.first() {
            Some(id) if !args.forget_sealed => Err(NodeError::Usage(format!(
                "the backup holds secrets that are sealed with key {}: pass --seal-key with the old cluster's \
                 {SEAL_KEY_FILE}, or --forget-sealed to give them up, which deletes any second factors, push key, \
                 outgoing webhooks, slash commands and ACME certificate; nothing was created",
                key_name(id)
            ))),
            Some(_) | None => Ok(SealKey::generate()),
        };
    };
    let key = SealKey::load(path)?.ok_or_else(|| {
        NodeError::Usage(format!("--seal-key: there is no file {}", path.display()))
    })?;
    match needed.first() {
        Some(id) if !needed.contains(&key.id()) => Err(NodeError::Usage(format!(
            "--seal-key: {} is key {}, but the backup needs key {}: pass the old cluster's {SEAL_KEY_FILE}, or \
             use --forget-sealed; nothing was created",
            path.display(),
            key_name(&key.id()),
            key_name(id)
        ))),
        Some(_) | None => Ok(key),
    }
}

/// The key that some of these nodes have. Fails if two have different ones.
fn existing_key(nodes: &[Config]) -> Result<Option<SealKey>, NodeError> {
    let mut first: Option<(PathBuf, SealKey)> = None;
    for path in nodes.iter().map(key_path) {
        let Some(key) = SealKey::load(&path)? else { continue };
        let (first_path, first_key) = first.get_or_insert_with(|| (path.clone(), key.clone()));
        if *first_key != key {
            return Err(NodeError::Usage(format!(
                "{} is key {}, but {} is key {}: delete the one that is not `sealed_with` in `chatctl -o json \
                 cluster status`; nothing was changed",
                first_path.display(),
                key_name(&first_key.id()),
                path.display(),
                key_name(&key.id())
            )));
        }
    }
    Ok(first.map(|(_, key)| key))
}
