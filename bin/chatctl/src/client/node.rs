//! One node by itself: asked alone, or looked at from outside without a login.

use std::{
    net::{SocketAddr, TcpStream as BlockingStream},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use jiff::{SignedDuration, Timestamp};
use rustls::{ClientConfig, ClientConnection};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use tokio::time::{sleep, timeout};
use webpki::{EndEntityCert, KeyUsage};

use super::{
    CONNECT_LIMIT, Client, Endpoint, Inner,
    call::{TRY_MIN, root_cause},
    dial::connect,
    endpoint::Endpoints,
    fault,
    request_id::RequestIds,
};
use crate::{ClientError, types::StateHash};

/// A node that is not ready is asked again, this many times in all, with a pause between.
const ASKED_MAX: usize = 3;
const ASKED_PAUSE: Duration = Duration::from_millis(300);

/// What a node looks like from outside. A step is tried only when the one before it went well, and is none
/// otherwise.
#[derive(Debug)]
pub struct Probe {
    /// The addresses of the node's name.
    pub addresses: Result<Vec<SocketAddr>, String>,
    /// The address that took a connection.
    pub connected: Option<Result<SocketAddr, String>>,
    /// When the first certificate of the node's chain expires; none for plain HTTP too.
    pub expires: Option<Result<Timestamp, String>>,
    /// What the node says over HTTP.
    pub answer: Option<Result<ProbeAnswer, String>>,
}

/// What a node says to anybody.
#[derive(Clone, Copy, Debug)]
pub struct ProbeAnswer {
    /// Whether the node knows a leader and has caught up.
    pub is_ready: bool,
    /// The node's clock minus this machine's, as far as that can be told over a network; none when the node does
    /// not tell its time.
    pub ahead: Option<SignedDuration>,
}

impl Client {
    /// A client in the same session that asks this node and no other.
    #[must_use]
    pub fn only(&self, endpoint: &Endpoint) -> Self {
        let inner = Inner {
            endpoints: Endpoints::one(endpoint.clone()),
            names: self.inner.names.clone(),
            http: self.inner.http.clone(),
            tls: Arc::clone(&self.inner.tls),
            token: Mutex::new(self.token()),
            ids: RequestIds::new(),
            index: AtomicU64::new(self.inner.index.load(Ordering::Relaxed)),
            timeout: self.inner.timeout,
            read: self.inner.read,
            hasty: AtomicBool::new(self.inner.is_hasty()),
        };
        Self { inner: Arc::new(inner) }
    }

    /// The state of the node that answers, at one index; a node that is behind gets there first.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn state_hash(&self, index: u64) -> Result<StateHash, ClientError> {
        self.get(vec!["cluster", "hash"], vec![("index", index.to_string())]).await
    }

    /// The endpoints, in the order in which they are tried.
    #[must_use]
    pub fn endpoints(&self) -> Vec<Endpoint> {
        let endpoints = &self.inner.endpoints;
        endpoints.order().map(|at| endpoints.get(at).clone()).collect()
    }

    /// Looks at a node from outside, step by step.
    pub async fn probe(&self, endpoint: &Endpoint) -> Probe {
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
        let mut answer = self.ask(endpoint).await;
        for _ in 1..ASKED_MAX {
            if answer.as_ref().is_ok_and(|answer| !answer.is_ready) {
                // The node may be applying entries that were just committed, or hold an election.
                sleep(ASKED_PAUSE).await;
                answer = self.ask(endpoint).await;
            }
        }
        probe.answer = Some(answer);
        probe
    }

    async fn addresses(&self, endpoint: &Endpoint) -> Result<Vec<SocketAddr>, String> {
        let found = self.inner.names.look_up(endpoint.host(), endpoint.port());
        let found = timeout(TRY_MIN, found).await;
        found
            .map_err(|_elapsed| "no answer from the name server".to_owned())?
            .map_err(|error| error.to_string())
    }

    async fn ask(&self, endpoint: &Endpoint) -> Result<ProbeAnswer, String> {
        let before = Timestamp::now();
        let request = self.inner.http.get(endpoint.readiness()).timeout(TRY_MIN);
        let response = request.send().await.map_err(|error| root_cause(&error))?;
        let took = before.until(Timestamp::now()).unwrap_or_default();
        let middle = SignedDuration::try_from(took).unwrap_or_default() / 2;
        let time = |name| response.headers().get(name)?.to_str().ok()?.parse::<Timestamp>().ok();
        // An older node tells no time but the one for request ids, which log time may have moved.
        let there = time("holdfast-host-time").or_else(|| time("holdfast-time"));
        let ahead = there.map(|there| there.duration_since(before) - middle);
        Ok(ProbeAnswer { is_ready: response.status().is_success(), ahead })
    }
}

/// Shakes hands, with every check that a request makes, and looks at the certificates.
async fn expires(
    tls: &Arc<ClientConfig>,
    host: String,
    address: SocketAddr,
) -> Result<Timestamp, String> {
    let tls = Arc::clone(tls);
    let shaken = tokio::task::spawn_blocking(move || handshake(tls, host, address));
    match timeout(2 * TRY_MIN, shaken).await {
        Ok(Ok(result)) => result,
        Ok(Err(error)) => Err(error.to_string()),
        Err(_elapsed) => Err("no answer to the TLS handshake".to_owned()),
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
    let mut tcp = BlockingStream::connect_timeout(&address, CONNECT_LIMIT).map_err(text)?;
    tcp.set_read_timeout(Some(Duration::from_secs(1))).map_err(text)?;
    tcp.set_write_timeout(Some(Duration::from_secs(1))).map_err(text)?;
    connection.complete_io(&mut tcp).map_err(|error| fault::in_words(&error))?;
    let chain = connection.peer_certificates().unwrap_or_default();
    let first = chain.iter().filter_map(end_of).min();
    first.ok_or_else(|| "the node shows no certificate".to_owned())
}

/// When a certificate expires; none for one that can be in no chain. `webpki` tells the date only in a refusal.
fn end_of(certificate: &CertificateDer<'_>) -> Option<Timestamp> {
    let certificate = EndEntityCert::try_from(certificate).ok()?;
    let never = UnixTime::since_unix_epoch(Duration::MAX);
    let judged =
        certificate.verify_for_usage(&[], &[], &[], never, KeyUsage::server_auth(), None, None);
    let Err(webpki::Error::CertExpired { not_after, .. }) = judged else { return None };
    let end = Timestamp::from_second(i64::try_from(not_after.as_secs()).ok()?);
    Some(end.unwrap_or(Timestamp::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_end_of_a_certificate_is_read_in_both_forms_of_a_date() {
        let key = rcgen::KeyPair::generate().unwrap();
        for (year, end_s) in [(2049, 2_493_072_000), (2050, 2_524_608_000)] {
            let mut params = rcgen::CertificateParams::default();
            params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
            params.not_after = rcgen::date_time_ymd(year, 1, 1);
            let certificate = params.self_signed(&key).unwrap();
            assert_eq!(end_of(certificate.der()).map(Timestamp::as_second), Some(end_s));
            assert_eq!(end_of(&certificate.der()[..100].into()), None);
        }
    }
}
