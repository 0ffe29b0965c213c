//! `node health`: requests `/readyz` from the node on this host, for probes in an image that has no curl.

use std::{
    io::{self, Read, Write},
    net::{Ipv4Addr, SocketAddr, TcpStream},
    sync::Arc,
    time::Duration,
};

use engine::config::{Config, TlsClient};
use rustls::{
    ClientConfig, ClientConnection, DigitallySignedStruct, SignatureScheme, StreamOwned,
    client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    crypto::ring::default_provider,
};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use serde_json::Value;

use crate::{
    NodeError,
    cli::{args::HealthArgs, container},
};

/// Timeout of connecting, and of each read and write.
const TIMEOUT: Duration = Duration::from_secs(4);
/// The part of a response that is read.
const RESPONSE_BYTES_MAX: u64 = 16 << 10;

/// Runs the command and returns its output.
pub(crate) fn command(args: &HealthArgs) -> Result<String, NodeError> {
    let file = args.config.clone().map_or_else(container::default_config, Ok)?;
    let config = Config::read(&file)?;
    let address = local_address(config.listen.client);
    let reason = match request(address, config.tls.client != TlsClient::Off) {
        Ok(response) if response.starts_with("HTTP/1.1 200 ") => return Ok("ready\n".to_owned()),
        Ok(response) => reason(&response),
        Err(error) => format!("no response from {address}: {error}"),
    };
    Err(NodeError::NotReady(format!("node {} is not ready: {reason}", config.node.id)))
}

/// The address at which this host reaches a listener.
pub(crate) fn local_address(listen: SocketAddr) -> SocketAddr {
    // Both wildcards cover IPv4, and a container may have no IPv6.
    let ip = if listen.ip().is_unspecified() { Ipv4Addr::LOCALHOST.into() } else { listen.ip() };
    SocketAddr::new(ip, listen.port())
}

fn request(address: SocketAddr, uses_tls: bool) -> io::Result<String> {
    let stream = TcpStream::connect_timeout(&address, TIMEOUT)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.set_write_timeout(Some(TIMEOUT))?;
    if !uses_tls {
        return exchange(stream);
    }
    let tls = ClientConfig::builder_with_provider(Arc::new(default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AnyCertificate))
        .with_no_client_auth();
    let connection = ClientConnection::new(Arc::new(tls), address.ip().into());
    exchange(StreamOwned::new(connection.map_err(io::Error::other)?, stream))
}

fn exchange(mut stream: impl Read + Write) -> io::Result<String> {
    stream.write_all(b"GET /readyz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")?;
    let mut response = Vec::new();
    match stream.take(RESPONSE_BYTES_MAX).read_to_end(&mut response) {
        // An unclean close after the response does not matter.
        Err(error) if response.is_empty() => Err(error),
        Ok(_) | Err(_) => Ok(String::from_utf8_lossy(&response).into_owned()),
    }
}

/// The message of an API error, or else the status line.
fn reason(response: &str) -> String {
    let body = response.split_once("\r\n\r\n").map_or("", |(_, body)| body);
    let body: Value = serde_json::from_str(body).unwrap_or_default();
    body["error"]["message"].as_str().map_or_else(
        || format!("unexpected response {:?}", response.lines().next().unwrap_or_default()),
        str::to_owned,
    )
}

/// Accepts every certificate. The request stays on this host and has no secret, and the certificate may be for a
/// public name, from any CA.
#[derive(Debug)]
struct AnyCertificate;

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        default_provider().signature_verification_algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_is_read_up_to_its_limit() {
        let limit = usize::try_from(RESPONSE_BYTES_MAX).unwrap();
        // The cursor's first bytes take the request.
        let response = exchange(io::Cursor::new(vec![b'x'; 2 * limit])).unwrap();
        assert_eq!(response.len(), limit);
    }

    #[test]
    fn the_reason_is_the_error_message_or_the_status_line() {
        let error = "HTTP/1.1 503 Busy\r\na: b\r\n\r\n{\"error\":{\"message\":\"no leader\"}}";
        assert_eq!(reason(error), "no leader");
        assert_eq!(reason("SSH-2.0\r\n"), "unexpected response \"SSH-2.0\"");
    }
}
