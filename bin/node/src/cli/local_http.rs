//! HTTP requests to the node on this host.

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
};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use serde_json::Value;

/// The part of a response that is read.
const RESPONSE_BYTES_MAX: u64 = 1 << 20;

/// The address at which this host reaches a listener.
pub(crate) fn local_address(listen: SocketAddr) -> SocketAddr {
    // Both wildcards cover IPv4, and a container may have no IPv6.
    let ip = if listen.ip().is_unspecified() { Ipv4Addr::LOCALHOST.into() } else { listen.ip() };
    SocketAddr::new(ip, listen.port())
}

/// Returns the whole response. `head` is the request line and any headers, and `timeout` applies to each step.
pub(crate) fn request(
    config: &Config,
    head: &str,
    body: &str,
    timeout: Duration,
) -> io::Result<String> {
    let address = local_address(config.listen.client);
    let request = format!(
        "{head}\r\nHost: localhost\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    let stream = TcpStream::connect_timeout(&address, timeout)?;
    stream.set_read_timeout(Some(timeout))?;
    stream.set_write_timeout(Some(timeout))?;
    if config.tls.client == TlsClient::Off {
        return exchange(stream, &request);
    }
    let tls = ClientConfig::builder_with_provider(Arc::new(tls_common::crypto_provider()))
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AnyCertificate))
        .with_no_client_auth();
    let connection = ClientConnection::new(Arc::new(tls), address.ip().into());
    exchange(StreamOwned::new(connection.map_err(io::Error::other)?, stream), &request)
}

fn exchange(mut stream: impl Read + Write, request: &str) -> io::Result<String> {
    stream.write_all(request.as_bytes())?;
    let mut response = Vec::new();
    match stream.take(RESPONSE_BYTES_MAX).read_to_end(&mut response) {
        // An unclean close after the response does not matter.
        Err(error) if response.is_empty() => Err(error),
        Ok(_) | Err(_) => Ok(String::from_utf8_lossy(&response).into_owned()),
    }
}

/// The message of an API error, or else the status line.
pub(crate) fn reason(response: &str) -> String {
    let body = response.split_once("\r\n\r\n").map_or("", |(_, body)| body);
    let body: Value = serde_json::from_str(body).unwrap_or_default();
    body["error"]["message"].as_str().map_or_else(
        || format!("unexpected response {:?}", response.lines().next().unwrap_or_default()),
        str::to_owned,
    )
}

/// Accepts every certificate. The request stays on this host and has no reusable secret, and the certificate may be for a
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
        tls_common::crypto_provider().signature_verification_algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_is_read_up_to_its_limit() {
        let limit = usize::try_from(RESPONSE_BYTES_MAX).unwrap();
        let response = exchange(io::Cursor::new(vec![b'x'; 2 * limit]), "").unwrap();
        assert_eq!(response.len(), limit);
    }

    #[test]
    fn the_reason_is_the_error_message_or_the_status_line() {
        let error = "HTTP/1.1 503 Busy\r\na: b\r\n\r\n{\"error\":{\"message\":\"no leader\"}}";
        assert_eq!(reason(error), "no leader");
        assert_eq!(reason("SSH-2.0\r\n"), "unexpected response \"SSH-2.0\"");
    }
}
