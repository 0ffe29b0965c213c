//! The file `ADDRESSES` in the data directory: the last working IP address of each peer that has a DNS name.
//!
//! It lets a node restart while DNS is down. It is only a cache, so a missing or damaged file is ignored.

use std::{
    fs,
    path::{Path, PathBuf},
};

use replication::quic::{Addresses, Transport};
use tokio::{sync::watch, task::spawn_blocking};

use crate::{
    durable_fs::{self, Access},
    file_error::chain,
};

const FILE: &str = "ADDRESSES";

/// Gives the stored addresses to a new transport, and keeps the file up to date until the transport is gone.
pub fn restore_and_track(data_dir: &Path, transport: &Transport) {
    let path = data_dir.join(FILE);
    let stored = parse(&fs::read_to_string(&path).unwrap_or_default());
    tokio::spawn(track(path, transport.restore_addresses(stored)));
}

fn parse(text: &str) -> Addresses {
    let pairs = text.lines().filter_map(|line| line.split_once(' '));
    pairs.filter_map(|(name, address)| Some((name.to_owned(), address.parse().ok()?))).collect()
}

async fn track(path: PathBuf, mut addresses: watch::Receiver<Addresses>) {
    while addresses.changed().await.is_ok() {
        let text: String = addresses
            .borrow()
            .iter()
            .map(|(name, address)| format!("{name} {address}\n"))
            .collect();
        let path = path.clone();
        let write = move || durable_fs::replace_file(&path, text.as_bytes(), Access::Private);
        if let Ok(Err(error)) = spawn_blocking(write).await {
            tracing::warn!(
                error = chain(&error),
                "cannot store the peers' addresses: a restart will need DNS"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damaged_lines_are_ignored() {
        let addresses = parse("a:1 127.0.\n\0\0\nb:2 [::1]:2\n");
        assert_eq!(addresses, [("b:2".to_owned(), "[::1]:2".parse().unwrap())].into());
    }
}
