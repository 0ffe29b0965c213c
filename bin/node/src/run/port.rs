//! Waits until the listen addresses can be bound.

use std::{
    io::ErrorKind,
    net::{SocketAddr, UdpSocket},
    time::Duration,
};

use advice::{Advice, On, When};
use engine::{config::Config, site::site};
use tokio::time::{Instant, timeout};

use super::{Signals, join::REMINDER_INTERVAL, systemd};

/// The interval at which a missing address is looked for.
const ADDRESS_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Waits until this host has the listen addresses, which a VPN or DHCP may assign after the node has started. Returns
/// false if a stop signal arrived.
pub(super) async fn wait_for_addresses(config: &Config, signals: &mut Signals) -> bool {
    for (key, listen) in
        [("listen.peer", config.listen.peer), ("listen.client", config.listen.client)]
    {
        let mut remind_at = Instant::now();
        while is_unassigned(listen) {
            if Instant::now() >= remind_at {
                remind_at = Instant::now() + REMINDER_INTERVAL;
                let waiting = format!(
                    "waiting for the address {} in {key} to be assigned to this host",
                    listen.ip()
                );
                let advice =
                    Advice::default().or(When::Moved(On::Here), site().move_node(On::Here));
                tracing::warn!("{}", advice.after(waiting));
                // Otherwise the boot would wait too, and perhaps the service that assigns the address.
                systemd::notify(systemd::READY);
            }
            if timeout(ADDRESS_POLL_INTERVAL, signals.stop()).await.is_ok() {
                return false;
            }
        }
    }
    true
}

fn is_unassigned(mut listen: SocketAddr) -> bool {
    listen.set_port(0);
    !listen.ip().is_unspecified()
        && UdpSocket::bind(listen).is_err_and(|error| error.kind() == ErrorKind::AddrNotAvailable)
}
