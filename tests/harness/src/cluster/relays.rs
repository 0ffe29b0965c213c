//! Puts a cluster that has not started yet behind a relay. Only the ports in `[listen]` change.

use std::{fs, net::SocketAddr};

use super::{Cluster, free_ports};
use crate::relay::{Conditions, Port, Relay};

impl Cluster {
    /// Relays the traffic between the nodes.
    #[must_use]
    pub fn relay_peers(&self, conditions: Conditions) -> Relay {
        Relay::udp(&self.hide_ports("peer", 0), conditions)
    }

    /// Relays the connections of clients.
    #[must_use]
    pub fn relay_clients(&self, conditions: Conditions) -> Relay {
        Relay::tcp(&self.hide_ports("client", 1), conditions)
    }

    /// Moves `listen.KEY` of every node to a free port. `offset` selects UDP or TCP, as in [`free_ports`].
    fn hide_ports(&self, key: &str, offset: u16) -> Vec<Port> {
        let hide = |node| {
            let file = self.node_dir(node).join("node.toml");
            let text = fs::read_to_string(&file).expect("a configuration");
            let (before, listen) = text.split_once("[listen]").expect("a [listen] section");
            let value = listen
                .lines()
                .find(|line| line.starts_with(key))
                .and_then(|line| line.split('"').nth(1));
            let public: SocketAddr =
                value.and_then(|it| it.parse().ok()).expect("a listen address");
            let hidden = SocketAddr::new(public.ip(), free_ports(1)[0] + offset);
            let listen = listen.replacen(&public.to_string(), &hidden.to_string(), 1);
            fs::write(&file, format!("{before}[listen]{listen}"))
                .expect("a configuration can be rewritten");
            Port { node, public, hidden }
        };
        self.ids().into_iter().map(hide).collect()
    }
}
