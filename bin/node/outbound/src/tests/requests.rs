//! Requests to the tests' own listeners on loopback.

use std::{
    fs, future,
    io::{self, Read as _, Write as _},
    net::Ipv4Addr,
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpSocket, TcpStream},
    task::JoinHandle,
};

use super::allowing;
use crate::{
    Client, Error, Lookup, OPERATOR_RESPONSE_BYTES_MAX, Options, REQUESTS_MAX, RESPONSE_BYTES_MAX,
    Resolver, Source, Transfer, routes::RELOAD_INTERVAL,
};

const OK: &str = "HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok";
const BODY: &str = "payload";

/// Resolves nearly every name to loopback.
#[derive(Debug)]
struct Loopback;

impl Resolver for Loopback {
    fn resolve(&self, name: &str) -> Lookup {
        let ready = |result| Box::pin(future::ready(result));
        match name {
            "slow.test" => Box::pin(future::pending()),
            "missing.test" => ready(Err(io::Error::other("no such name"))),
            "two.test" => ready(Ok(vec![[127, 0, 0, 2].into(), Ipv4Addr::LOCALHOST.into()])),
            _ => ready(Ok(vec![Ipv4Addr::LOCALHOST.into()])),
        }
    }
}

fn client(options: &Options) -> Client {
    Client::with_resolver(options, Arc::new(Loopback)).unwrap()
}

type Pending = JoinHandle<Result<http::Response<Bytes>, Error>>;

fn post(client: &Client, source: Source, origin: &str) -> Pending {
    let request = http::Request::post(format!("{origin}/secret?secret")).body(BODY.into()).unwrap();
    let client = client.clone();
    tokio::spawn(async move { client.send(&source, request).await })
}

async fn failure(pending: Pending) -> String {
    let error = pending.await.unwrap().unwrap_err();
    assert!(!format!("{error} {error:?}").contains("secret"), "{error:?}");
    error.to_string()
}

async fn listen() -> (TcpListener, u16) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    (listener, port)
}

/// Accepts a connection and reads one request from it.
async fn accept(listener: &TcpListener) -> (TcpStream, String) {
    let (mut stream, _) = listener.accept().await.unwrap();
    let mut request = String::new();
    while !(request.ends_with(BODY)
        || request.starts_with("CONNECT") && request.ends_with("\r\n\r\n"))
    {
        request.push(stream.read_u8().await.unwrap().into());
    }
    (stream, request)
}

async fn respond(listener: &TcpListener, response: &str) -> (TcpStream, String) {
    let (mut stream, request) = accept(listener).await;
    stream.write_all(response.as_bytes()).await.unwrap();
    (stream, request)
}

fn assert_no_connection(listener: TcpListener) {
    let error = listener.into_std().unwrap().accept().unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::WouldBlock);
}

#[tokio::test]
async fn a_private_address_is_refused_even_if_the_operator_has_a_connection_to_it() {
    let (listener, port) = listen().await;
    let client = client(&allowing(&["127.0.0.9/32"]));
    let pending = post(&client, Source::Operator, &format!("http://hooks.test:{port}"));
    let (_pooled, request) = respond(&listener, OK).await;
    assert!(request.starts_with("POST /secret?secret HTTP/1.1\r\n"), "{request}");
    assert!(request.contains(concat!("user-agent: holdfast/", env!("CARGO_PKG_VERSION"))));
    assert_eq!(pending.await.unwrap().unwrap().body(), "ok");

    for (scheme, host) in [("http", "hooks.test"), ("https", "hooks.test"), ("https", "127.0.0.1")]
    {
        let pending = post(&client, Source::Admin, &format!("{scheme}://{host}:{port}"));
        let expected = format!(
            "requests to {host} are not allowed: its address is not public; to allow it, add it to \
             outbound.allow in node.toml"
        );
        assert_eq!(failure(pending).await, expected);
    }
    assert_no_connection(listener);
}

#[cfg(target_os = "linux")] // Other systems have only one loopback address.
#[tokio::test]
async fn only_the_allowed_address_is_used_and_redirects_are_not_followed() {
    let (listener, port) = listen().await;
    let forbidden = TcpListener::bind(("127.0.0.2", port)).await.unwrap();
    let client = client(&allowing(&["127.0.0.1/32"]));
    let pending = post(&client, Source::Admin, &format!("http://two.test:{port}"));
    let target = format!("http://127.0.0.2:{port}/");
    let redirect = format!("HTTP/1.1 307 Moved\r\nlocation: {target}\r\ncontent-length: 0\r\n\r\n");
    respond(&listener, &redirect).await;
    let response = pending.await.unwrap().unwrap();
    assert_eq!(response.status(), 307);
    assert_eq!(response.headers()["location"], target);
    assert_no_connection(forbidden);
}

#[tokio::test]
async fn the_proxy_receives_all_requests() {
    let (proxy, port) = listen().await;
    let url = Some(format!("http://proxy.test:{port}"));
    let client = client(&Options { proxy: url, ..allowing(&[]) });
    let pending = post(&client, Source::Admin, "https://hooks.test");
    let (_, request) = respond(&proxy, "HTTP/1.1 403 Forbidden\r\n\r\n").await;
    assert!(request.starts_with("CONNECT hooks.test:443 "), "{request}");
    let message = failure(pending).await;
    assert!(message.starts_with("the request to hooks.test through outbound.proxy failed: "));

    let pending = post(&client, Source::Operator, "http://ca.test");
    let (_, request) = respond(&proxy, OK).await;
    assert!(request.starts_with("POST http://ca.test/secret"), "{request}");
    assert_eq!(pending.await.unwrap().unwrap().body(), "ok");

    let invalid = Options { proxy: Some("proxy.test:1".to_owned()), ..allowing(&[]) };
    assert_eq!(Client::new(&invalid).unwrap_err(), Error::InvalidProxy);
}

/// Serves `connections` TLS connections as `hooks.test`. Returns the port and the certificate in PEM.
fn serve_tls(connections: usize) -> (u16, String) {
    let identity = rcgen::generate_simple_self_signed(["hooks.test".to_owned()]).unwrap();
    let key = identity.signing_key.serialize_der().try_into().unwrap();
    let provider = Arc::new(tls_common::crypto_provider());
    let config = rustls::ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![identity.cert.der().clone()], key)
        .unwrap();
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for socket in listener.incoming().take(connections) {
            let session = rustls::ServerConnection::new(Arc::new(config.clone())).unwrap();
            let mut stream = rustls::StreamOwned::new(session, socket.unwrap());
            let (mut request, mut byte) = (Vec::new(), [0]);
            while stream.read_exact(&mut byte).is_ok() {
                request.extend(byte);
                if request.ends_with(BODY.as_bytes()) {
                    stream.write_all(OK.as_bytes()).unwrap();
                    break;
                }
            }
        }
    });
    (port, identity.cert.pem())
}

#[tokio::test]
async fn root_certificates_are_reloaded_daily_and_kept_if_that_fails() {
    let (port, new_root) = serve_tls(3);
    let origin = format!("https://hooks.test:{port}");
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, serve_tls(0).1).unwrap();
    let client = client(&Options { ca_files: vec![file.path().into()], ..allowing(&[]) });
    let (derived, start) = (client.with_own_limit(1), Instant::now());
    for (days, text, is_trusted) in [(0, &*new_root, false), (1, &new_root, true), (2, "", true)] {
        fs::write(&file, text).unwrap();
        client.inner.routes.reload_if_due(start + RELOAD_INTERVAL * days).await;
        let response = post(&derived, Source::Operator, &origin).await.unwrap();
        assert_eq!(response.is_ok(), is_trusted, "day {days}");
    }
}

#[tokio::test]
async fn certificates_are_verified_against_the_ca_file() {
    let (port, pem) = serve_tls(3);
    let origin = format!("https://hooks.test:{port}");
    let message = failure(post(&client(&allowing(&[])), Source::Operator, &origin)).await;
    assert!(message.contains("hooks.test has an unknown issuer; set ca_file"), "{message}");

    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("ca.pem");
    let options = Options { ca_files: vec![file.clone()], ..allowing(&["127.0.0.0/8"]) };
    assert!(Client::new(&options).unwrap_err().to_string().contains("No such file"));
    fs::write(&file, "text").unwrap();
    assert!(Client::new(&options).unwrap_err().to_string().contains("no certificate; set ca_file"));
    fs::write(&file, format!("\u{feff}{pem}")).unwrap();
    let client = client(&options);
    assert_eq!(post(&client, Source::Admin, &origin).await.unwrap().unwrap().body(), "ok");
    let message =
        failure(post(&client, Source::Admin, &format!("https://other.test:{port}"))).await;
    assert!(message.contains("not valid for name \"other.test\""), "{message}");
}

#[tokio::test]
async fn connection_errors_name_the_root_cause() {
    let client = client(&allowing(&[]));
    // The port is reserved, but nothing listens on it.
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let origin = format!("http://ca.test:{}", socket.local_addr().unwrap().port());
    let message = failure(post(&client, Source::Operator, &origin)).await;
    assert!(message.starts_with("the request to ca.test failed: Connection refused"), "{message}");
    let message = failure(post(&client, Source::Admin, "https://missing.test")).await;
    assert_eq!(message, "the DNS lookup of missing.test failed: no such name");
    let message = failure(post(&client, Source::Admin, "https://slow.test")).await;
    assert_eq!(message, "the request to slow.test failed: connecting timed out after 5 s");
}

#[tokio::test]
async fn the_response_size_is_limited() {
    let (listener, port) = listen().await;
    let client = client(&allowing(&["ca.test"]));
    let origin = format!("http://ca.test:{port}");
    let response =
        |bytes| format!("HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n{}", "a".repeat(bytes));
    for (source, limit) in
        [(Source::Admin, RESPONSE_BYTES_MAX), (Source::Operator, OPERATOR_RESPONSE_BYTES_MAX)]
    {
        let pending = post(&client, source.clone(), &origin);
        respond(&listener, &response(limit)).await;
        assert_eq!(pending.await.unwrap().unwrap().body().len(), limit);
        let pending = post(&client, source, &origin);
        respond(&listener, &response(limit + 1)).await;
        assert_eq!(
            failure(pending).await,
            format!("the response from ca.test is larger than {} KiB", limit / 1024)
        );
    }
}

#[tokio::test]
async fn stalled_user_requests_time_out_and_do_not_block_the_operator() {
    let (listener, port) = listen().await;
    let client = client(&allowing(&["hooks.test"]));
    let origin = format!("http://hooks.test:{port}");
    let mut stalled = Vec::new();
    for _ in 0..REQUESTS_MAX {
        let pending = post(&client, Source::Admin, &origin);
        stalled.push((pending, respond(&listener, OK.trim_end_matches('k')).await));
    }
    assert_eq!(client.user_permits.available_permits(), 0);
    let pending = post(&client, Source::Operator, &origin);
    respond(&listener, OK).await;
    assert_eq!(pending.await.unwrap().unwrap().body(), "ok");
    let pending = post(&client.with_own_limit(1), Source::Admin, &origin);
    respond(&listener, OK).await;
    assert_eq!(pending.await.unwrap().unwrap().body(), "ok");

    for (pending, _connection) in stalled {
        assert_eq!(failure(pending).await, "the request to hooks.test timed out after 10 s");
    }
    let all = u32::try_from(REQUESTS_MAX).unwrap();
    let _held = client.user_permits.try_acquire_many(all).unwrap();
    let message = failure(post(&client, Source::Admin, &origin)).await;
    assert_eq!(
        message,
        "the request to hooks.test was not sent, because 32 others are in progress"
    );
    assert_no_connection(listener);
}

#[tokio::test]
async fn listed_hosts_bypass_the_proxy_and_its_credentials_but_not_the_policy() {
    let ((proxy, proxy_port), (listener, port)) = (listen().await, listen().await);
    let client = client(&Options {
        proxy: Some(format!("http://proxy.test:{proxy_port}")),
        no_proxy: vec!["*.team.test".into(), "127.0.0.0/8".into()],
        proxy_credentials: Some(("ann".into(), "p@s:s%41".into())),
        ..allowing(&[])
    });
    for host in ["id.team.test", "127.0.0.1"] {
        let pending = post(&client, Source::Operator, &format!("http://{host}:{port}"));
        assert!(!respond(&listener, OK).await.1.contains("authorization"));
        pending.await.unwrap().unwrap();
        let refused = post(&client, Source::Admin, &format!("https://{host}:{port}"));
        assert!(failure(refused).await.contains("not public"));
    }
    let _pending = post(&client, Source::Admin, "https://hooks.test");
    let (_, request) = accept(&proxy).await;
    assert!(request.contains("Basic YW5uOnBAczpzJTQx\r\n"), "{request}");
}

#[tokio::test]
async fn a_transfer_outlasts_its_stall_timeout_only_while_it_makes_progress() {
    let (listener, port) = listen().await;
    let transfer = |response_bytes_max, stall_timeout| {
        let request = http::Request::put(format!("http://bucket.test:{port}/secret"));
        let request = request.body(format!("{}{BODY}", "x".repeat(60 << 10)).into()).unwrap();
        let limits = Transfer { bytes_per_s: Some(40 << 10), response_bytes_max, stall_timeout };
        tokio::spawn(async move { client(&Options::default()).transfer(request, limits).await })
    };
    let (second, began) = (Duration::from_secs(1), Instant::now());
    let pending = transfer(2, second);
    drop(respond(&listener, OK).await);
    assert_eq!(pending.await.unwrap().unwrap().body(), "ok");
    assert!(began.elapsed() > second, "the body is paced");

    let pending = transfer(1, 60 * second);
    drop(respond(&listener, OK).await);
    assert!(failure(pending).await.contains("is larger than"));
    let (pending, _silent) = (transfer(2, second), accept(&listener).await);
    assert!(failure(pending).await.contains("no progress for 1 s"));
}
