//! Health probes of a single node: DNS, TCP, TLS and readiness. They need no login.

use std::{
    net::{SocketAddr, TcpStream as BlockingStream},
    sync::Arc,
    time::Duration,
};

use jiff::{SignedDuration, Timestamp};
use rustls::{ClientConfig, ClientConnection};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use tokio::time::{sleep, timeout};
use webpki::{EndEntityCert, KeyUsage};

use crate::{
    Client, Endpoint,
    client::{CONNECT_TIMEOUT, call::root_cause, connect_error, resolver::connect},
};

/// Total readiness probes for a node that is not ready.
const READY_PROBES_MAX: usize = 3;
const READY_PROBE_INTERVAL: Duration = Duration::from_millis(300);

/// The result of probing a node. Each step is `None` if an earlier one failed.
#[derive(Debug)]
pub struct Probe {
    /// The resolved addresses.
    pub addresses: Result<Vec<SocketAddr>, String>,
    /// The address that accepted a connection.
    pub connected: Option<Result<SocketAddr, String>>,
    /// The earliest expiry in the node's certificate chain; `None` for plain HTTP.
    pub expires: Option<Result<Timestamp, String>>,
    /// The response to the readiness probe.
    pub answer: Option<Result<ProbeAnswer, String>>,
}

/// A node's response to the readiness probe.
#[derive(Clone, Copy, Debug)]
pub struct ProbeAnswer {
    /// Whether the node knows a leader and has caught up.
    pub is_ready: bool,
    /// The node's clock minus this machine's, estimated over the network. `None` if the node does not report its
    /// time.
    pub ahead: Option<SignedDuration>,
}

impl Client {
    /// Probes a node: DNS, TCP, TLS, then readiness.
    pub async fn probe(&self, endpoint: &Endpoint) -> Probe {
        let probe = self.probe_once(endpoint).await;
        // A node that stops between two steps would look like a wrong scheme or a wrong certificate.
        if (matches!(probe.expires, Some(Err(_))) || matches!(probe.answer, Some(Err(_))))
            && let Ok(addresses) = &probe.addresses
            && let Err(error) = connect(addresses).await
        {
            let connected = Some(Err(error.to_string()));
            return Probe { connected, expires: None, answer: None, ..probe };
        }
        probe
    }

    async fn probe_once(&self, endpoint: &Endpoint) -> Probe {
        let mut probe = Probe {
            addresses: self.addresses(endpoint).await,
            connected: None,
            expires: None,
            answer: None,
        };
        let Ok(addresses) = &probe.addresses else { return probe };
        let connected = match connect(addresses).await {
            Ok(tcp) => tcp.peer_addr().map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        let address = connected.as_ref().ok().copied();
        probe.connected = Some(connected);
        let Some(address) = address else { return probe };
        if endpoint.is_tls() {
            let expires = expires(&self.inner.tls, endpoint.host().to_owned(), address).await;
            let failed = expires.is_err();
            probe.expires = Some(expires);
            if failed {
                return probe;
            }
        }
        let mut answer = self.probe_readiness(endpoint).await;
        for _ in 1..READY_PROBES_MAX {
            if answer.as_ref().is_ok_and(|answer| !answer.is_ready) {
                // The node may be applying newly committed entries, or be in an election.
                sleep(READY_PROBE_INTERVAL).await;
                answer = self.probe_readiness(endpoint).await;
            }
        }
        probe.answer = Some(answer);
        probe
    }

    async fn addresses(&self, endpoint: &Endpoint) -> Result<Vec<SocketAddr>, String> {
        let found = self.inner.resolver.look_up(endpoint.host(), endpoint.port());
        let found = timeout(CONNECT_TIMEOUT, found).await;
        found
            .map_err(|_elapsed| "DNS lookup timed out".to_owned())?
            .map_err(|error| error.to_string())
    }

    async fn probe_readiness(&self, endpoint: &Endpoint) -> Result<ProbeAnswer, String> {
        let before = Timestamp::now();
        let request = self.inner.http().get(endpoint.readiness()).timeout(CONNECT_TIMEOUT);
        let response = request.send().await.map_err(|error| root_cause(&error))?;
        let round_trip = before.until(Timestamp::now()).unwrap_or_default();
        let half_round_trip = SignedDuration::try_from(round_trip).unwrap_or_default() / 2;
        let time = |name| response.headers().get(name)?.to_str().ok()?.parse::<Timestamp>().ok();
        let node_time = time("holdfast-host-time");
        let ahead = node_time.map(|node_time| node_time.duration_since(before) - half_round_trip);
        Ok(ProbeAnswer { is_ready: response.status().is_success(), ahead })
    }
}

/// Performs a fully verified TLS handshake and returns the earliest expiry in the chain.
async fn expires(
    tls: &Arc<ClientConfig>,
    host: String,
    address: SocketAddr,
) -> Result<Timestamp, String> {
    let tls = Arc::clone(tls);
    let task = tokio::task::spawn_blocking(move || handshake(tls, host, address));
    match timeout(CONNECT_TIMEOUT, task).await {
        Ok(Ok(result)) => result,
        Ok(Err(error)) => Err(error.to_string()),
        Err(_elapsed) => Err("TLS handshake timed out".to_owned()),
    }
}

fn handshake(
    tls: Arc<ClientConfig>,
    host: String,
    address: SocketAddr,
) -> Result<Timestamp, String> {
    let text = |error: std::io::Error| error.to_string();
    let name = ServerName::try_from(host).map_err(|error| error.to_string())?;
    let mut connection = ClientConnection::new(tls, name).map_err(|error| error.to_string())?;
    let mut tcp = BlockingStream::connect_timeout(&address, CONNECT_TIMEOUT).map_err(text)?;
    tcp.set_read_timeout(Some(CONNECT_TIMEOUT / 2)).map_err(text)?;
    tcp.set_write_timeout(Some(CONNECT_TIMEOUT / 2)).map_err(text)?;
    connection.complete_io(&mut tcp).map_err(|error| connect_error::describe(&error))?;
    let chain = connection.peer_certificates().unwrap_or_default();
    let first = chain.iter().filter_map(expiry_of).min();
    first.ok_or_else(|| "the node presented no certificate".to_owned())
}

/// Returns a certificate's expiry, or `None` if it is malformed. `webpki` exposes the date only in an error.
fn expiry_of(certificate: &CertificateDer<'_>) -> Option<Timestamp> {
    let certificate = EndEntityCert::try_from(certificate).ok()?;
    let never = UnixTime::since_unix_epoch(Duration::MAX);
    let result =
        certificate.verify_for_usage(&[], &[], &[], never, KeyUsage::server_auth(), None, None);
    let Err(webpki::Error::CertExpired { not_after, .. }) = result else { return None };
    let end = Timestamp::from_second(i64::try_from(not_after.as_secs()).ok()?);
    Some(end.unwrap_or(Timestamp::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expiry_is_parsed_from_utc_time_and_generalized_time() {
        let key = rcgen::KeyPair::generate().unwrap();
        for (year, end_s) in [(2049, 2_493_072_000), (2050, 2_524_608_000)] {
            let mut params = rcgen::CertificateParams::default();
            params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
            params.not_after = rcgen::date_time_ymd(year, 1, 1);
            let certificate = params.self_signed(&key).unwrap();
            assert_eq!(expiry_of(certificate.der()).map(Timestamp::as_second), Some(end_s));
            assert_eq!(expiry_of(&certificate.der()[..100].into()), None);
        }
    }
}
