//! Transport startup errors, link errors and close codes.

use std::{io, net::SocketAddr, ops::Range, time::Duration};

use election::NodeId;
use quinn::{ConnectionError, ReadError, TransportErrorCode, VarInt, WriteError};
use rustls::server::VerifierBuilderError;
use rustls_pki_types::pem;

use super::identity::IdentityError;
use crate::DecodeError;

/// An error that prevents the transport from starting.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The port cannot be bound.
    #[error(
        "cannot listen for peers on {listen} (UDP); check that the port is free and the address belongs to \
         this host"
    )]
    Bind {
        /// The requested address.
        listen: SocketAddr,
        /// The OS error.
        source: io::Error,
    },
    /// A certificate or key is not valid for this node.
    #[error(
        "the {what} cannot be used; inspect it with `node certs show` or replace it with `node certs renew`"
    )]
    Tls {
        /// The item: CA certificate, node certificate or node key.
        what: &'static str,
        /// The cause.
        source: TlsError,
    },
    /// Not called within a tokio runtime.
    #[error("the transport must be started within a tokio runtime")]
    NoRuntime(#[from] tokio::runtime::TryCurrentError),
}

/// A problem with a certificate or key.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// Not readable as PEM.
    #[error("not readable as PEM: {0}")]
    Pem(pem::Error),
    /// Not a certificate authority.
    #[error("not a valid certificate authority")]
    Verifier(#[source] VerifierBuilderError),
    /// Expired, not yet valid, issued by another CA, or not usable for TLS between nodes.
    #[error(transparent)]
    Rustls(#[from] rustls::Error),
    /// Issued for another cluster or node.
    #[error(transparent)]
    Identity(#[from] IdentityError),
}

/// The reason why a link failed to open, or ended.
#[derive(Debug, thiserror::Error)]
pub(super) enum LinkError {
    #[error("cannot resolve the peer's address {address}")]
    Resolve { address: String, source: io::Error },
    #[error("the peer's address {address} has no IP address that this node's socket can reach")]
    NoAddress { address: String },
    #[error("cannot dial")]
    Dial(#[from] quinn::ConnectError),
    #[error("cannot set up TLS")]
    Tls(#[from] rustls::Error),
    #[error("no {what} within {limit:?}")]
    Timeout { what: &'static str, limit: Duration },
    #[error(transparent)]
    Connection(#[from] ConnectionError),
    #[error(transparent)]
    Write(#[from] WriteError),
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error("the peer ended a stream")]
    StreamEnded,
    #[error(transparent)]
    Frame(#[from] DecodeError),
    #[error("unexpected packet: {0}")]
    Unexpected(&'static str),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error("node {0} is not a member of this cluster")]
    NotMember(NodeId),
    #[error("node {0} is not a member of this cluster, and the guest limit is reached")]
    GuestLimit(NodeId),
    #[error("the hello claims {claimed}, which does not match the certificate")]
    ForgedHello { claimed: String },
    #[error(
        "the peer supports protocol versions {min} to {max}, but this node uses {ours}: stop all nodes, upgrade them and start them"
    )]
    Version { min: u16, max: u16, ours: u16 },
    #[error("another connection to this peer takes precedence")]
    Duplicate,
    #[error(
        "another process runs as node {0} with the same disk: one of the two has a copy of the other's data \
         directory"
    )]
    DuplicateProcess(NodeId),
    #[error("the driver has stopped")]
    NoDriver,
}

/// QUIC's error codes for TLS alerts (RFC 9001 §4.8).
const TLS_ALERTS: Range<u64> = 0x100..0x200;

/// The reason why a peer cannot be dialled, other than a missing response.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum DialFailure {
    /// Its name has not been resolved to a usable address.
    Dns,
    /// It responds, but one side refuses the other's certificate or version.
    Refused,
}

/// The application's close codes. Frozen: peers of every version read them.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[repr(u32)]
pub(super) enum CloseCode {
    /// The node is stopping and is not the leader.
    Stopped = 1,
    /// The node has stepped down.
    SteppedDown = 2,
    /// Another connection is kept instead.
    Duplicate = 3,
    /// The peer is not a member.
    NotMember = 4,
    /// The peer's identity could not be verified.
    Identity = 5,
    /// No common protocol version.
    Version = 6,
    /// A malformed or unexpected frame.
    Malformed = 7,
    /// A lane was full.
    LaneFull = 8,
    /// The peer sent no hello.
    Timeout = 9,
    /// The peer is not a member, and the guest limit is reached.
    GuestLimit = 10,
    /// Another process runs under the peer's identity.
    DuplicateProcess = 11,
}

impl From<CloseCode> for VarInt {
    fn from(code: CloseCode) -> Self {
        Self::from_u32(code as u32)
    }
}

impl LinkError {
    pub(super) fn dial_failure(&self) -> Option<DialFailure> {
        if matches!(self, Self::Resolve { .. } | Self::NoAddress { .. }) {
            return Some(DialFailure::Dns);
        }
        // A peer that is stopping or busy also ends the handshake, but not with a TLS alert.
        let is_alert = |code: TransportErrorCode| TLS_ALERTS.contains(&code.into());
        let is_tls = matches!(self, Self::Connection(ConnectionError::TransportError(error)) if is_alert(error.code))
            || matches!(self, Self::Connection(ConnectionError::ConnectionClosed(close)) if is_alert(close.error_code));
        (is_tls || matches!(self.code(), CloseCode::Identity | CloseCode::Version))
            .then_some(DialFailure::Refused)
    }

    /// Whether either side kept another connection instead.
    pub(super) fn is_duplicate(&self) -> bool {
        let is_duplicate_close = |lost: &ConnectionError| {
            matches!(lost, ConnectionError::ApplicationClosed(close)
                if close.error_code == CloseCode::Duplicate.into())
        };
        matches!(self, Self::Duplicate)
            || matches!(self, Self::Connection(lost) if is_duplicate_close(lost))
            || matches!(self, Self::Write(WriteError::ConnectionLost(lost)) if is_duplicate_close(lost))
            || matches!(self, Self::Read(ReadError::ConnectionLost(lost)) if is_duplicate_close(lost))
    }

    /// The code to close the connection with.
    pub(super) fn code(&self) -> CloseCode {
        match self {
            Self::Frame(DecodeError::Newer { .. }) | Self::Version { .. } => CloseCode::Version,
            Self::Frame(_) | Self::StreamEnded | Self::Unexpected(_) | Self::Read(_) => {
                CloseCode::Malformed
            }
            Self::Identity(_) | Self::ForgedHello { .. } | Self::Tls(_) => CloseCode::Identity,
            Self::NotMember(_) => CloseCode::NotMember,
            Self::GuestLimit(_) => CloseCode::GuestLimit,
            Self::Duplicate => CloseCode::Duplicate,
            Self::DuplicateProcess(_) => CloseCode::DuplicateProcess,
            Self::Timeout { .. } => CloseCode::Timeout,
            Self::Resolve { .. }
            | Self::NoAddress { .. }
            | Self::Dial(_)
            | Self::Connection(_)
            | Self::Write(_)
            | Self::NoDriver => CloseCode::Stopped,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_tls_alert_counts_as_a_refused_handshake() {
        let failure = |code: TransportErrorCode| {
            LinkError::Connection(ConnectionError::TransportError(code.into())).dial_failure()
        };
        assert_eq!(failure(TransportErrorCode::crypto(42)), Some(DialFailure::Refused));
        assert_eq!(failure(TransportErrorCode::CONNECTION_REFUSED), None, "it is stopping");
    }
}
