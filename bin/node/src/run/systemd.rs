//! Readiness and shutdown notifications for systemd (`Type=notify`).
//!
//! Each notification is one datagram to the socket in `NOTIFY_SOCKET`, if that is set. A failed send is not fatal.

use std::{
    env,
    ffi::OsStr,
    io,
    os::unix::{
        ffi::OsStrExt,
        net::{SocketAddr, UnixDatagram},
    },
    time::Duration,
};

use replicated_log::threads::platform;

/// Startup is complete.
pub(crate) const READY: &str = "READY=1";
/// Extends the startup timeout to 90 s from now, overriding the unit's setting.
const MORE_TIME: &str = "EXTEND_TIMEOUT_USEC=90000000";
const EXTENSION_INTERVAL: Duration = Duration::from_secs(5);
/// Graceful shutdown has begun.
pub(crate) const STOPPING: &str = "STOPPING=1";

/// Notifies the service manager, if there is one.
pub(crate) fn notify(state: &str) {
    if let Some(socket) = env::var_os("NOTIFY_SOCKET")
        && let Err(error) = send(&socket, state)
    {
        tracing::warn!(%error, state, "cannot notify the service manager");
    }
}

/// Keeps extending the startup timeout. Loading a large state or importing a backup can take any time.
pub(crate) async fn extend_timeout() {
    loop {
        tokio::time::sleep(EXTENSION_INTERVAL).await;
        notify(MORE_TIME);
    }
}

fn send(socket: &OsStr, state: &str) -> io::Result<()> {
    let address = match socket.as_bytes().strip_prefix(b"@") {
        Some(name) => platform::abstract_socket(name)?,
        None => SocketAddr::from_pathname(socket)?,
    };
    UnixDatagram::unbound()?.send_to_addr(state.as_bytes(), &address)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_datagram_reaches_either_kind_of_socket() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("notify");
        let name = format!("holdfast-test-{}", std::process::id());
        let mut sockets = vec![(path.clone().into_os_string(), UnixDatagram::bind(&path).unwrap())];
        if !platform::IS_FALLBACK {
            let named = platform::abstract_socket(name.as_bytes()).unwrap();
            sockets.push((format!("@{name}").into(), UnixDatagram::bind_addr(&named).unwrap()));
        }
        for (address, socket) in sockets {
            send(&address, READY).unwrap();
            let mut buffer = [0; 32];
            let length = socket.recv(&mut buffer).unwrap();
            assert_eq!(&buffer[..length], READY.as_bytes());
        }
        send(dir.path().join("nobody").as_os_str(), READY).unwrap_err();
    }
}
