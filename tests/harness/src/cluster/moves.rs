//! Gives a node new addresses.

use std::fs;

use super::{Cluster, free_ports};

impl Cluster {
    /// Moves a stopped node to new ports on `host`, in every `node.toml`. Returns its new peer address.
    ///
    /// # Panics
    /// When a configuration cannot be rewritten.
    pub fn move_node(&mut self, id: u64, host: &str) -> String {
        let port = self.url(id).rsplit(':').next().and_then(|port| port.parse::<u16>().ok());
        let (old, new) = (port.expect("a client port") - 1, free_ports(1)[0]);
        let files = self.ids().into_iter().map(|id| self.node_dir(id).join("node.toml"));
        for file in files.filter(|file| file.exists()) {
            let mut text = fs::read_to_string(&file).expect("a configuration");
            for (old, new) in [(old, new), (old + 1, new + 1)] {
                text = text.replace(&format!("127.0.0.1:{old}"), &format!("{host}:{new}"));
            }
            fs::write(&file, text).expect("a configuration can be rewritten");
        }
        self.process(id).client = format!("https://{host}:{}", new + 1);
        format!("{host}:{new}")
    }
}
