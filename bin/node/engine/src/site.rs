//! The installation of this process, for which advice spells its commands. Errors have no configuration at hand, so it
//! is stored here.

use std::{
    path::{self, Path, PathBuf},
    sync::OnceLock,
};

use advice::{Own, PACKAGED_DIR, Site};

use crate::{config::Config, program_name::PROGRAM};

/// The installation, and the place of the CA's key, which may be put there while the node runs.
static RUNNING: OnceLock<(Site, PathBuf)> = OnceLock::new();

/// Records the node that this process runs.
pub fn set(config: &Config, ca_key: PathBuf) {
    RUNNING.get_or_init(|| (of(config), ca_key));
}

/// The installation of a node.
#[must_use]
pub fn of(config: &Config) -> Site {
    let file = path::absolute(&config.file).unwrap_or_default();
    let own = Own {
        id: config.node.id.0,
        address: config.own().peer.to_string(),
        is_alone: config.cluster.nodes.len() == 1,
    };
    Site { own: Some(own), ..Site::new(PROGRAM.as_str(), file.parent().unwrap_or(&file)) }
}

/// The installation of the node that this process runs, or else the packaged service.
#[must_use]
pub fn site() -> Site {
    RUNNING.get().map_or_else(
        || Site::new(PROGRAM.as_str(), Path::new(PACKAGED_DIR)),
        |(site, ca_key)| Site { can_invite: ca_key.exists(), ..site.clone() },
    )
}
