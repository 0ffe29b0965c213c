//! Signal handling.

use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::error::NodeError;

/// The action that a signal requests.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum SignalAction {
    Stop,
    Reload,
}

/// SIGTERM and SIGINT stop the node; SIGHUP triggers a reload.
pub(super) struct Signals {
    terminate: Signal,
    interrupt: Signal,
    hangup: Signal,
}

impl Signals {
    pub(super) fn listen() -> Result<Self, NodeError> {
        let listen = |kind| {
            signal(kind)
                .map_err(|source| NodeError::System { action: "listen for signals", source })
        };
        Ok(Self {
            terminate: listen(SignalKind::terminate())?,
            interrupt: listen(SignalKind::interrupt())?,
            hangup: listen(SignalKind::hangup())?,
        })
    }

    pub(super) async fn next(&mut self) -> SignalAction {
        tokio::select! {
            _ = self.terminate.recv() => SignalAction::Stop,
            _ = self.interrupt.recv() => SignalAction::Stop,
            _ = self.hangup.recv() => SignalAction::Reload,
        }
    }

    pub(super) async fn stop(&mut self) {
        while self.next().await != SignalAction::Stop {}
    }
}
