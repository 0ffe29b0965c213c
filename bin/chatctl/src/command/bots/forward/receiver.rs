//! The HTTP client for the app: signs a request, and reads the response.
//!
//! Invariant: a request goes only to the given URL, never to a proxy or the target of a redirect.

use std::time::Duration;

use jiff::Timestamp;
use reqwest::{RequestBuilder, Response, StatusCode, Url, header, redirect};
use ring::hmac;
use serde_json::{Value, json};

use super::{queue::Attempt, request::Kind};
use crate::{ClientError, outside};

/// Slack's limit for a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// This is shorter, so that an unreachable host is not taken for a slow app.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(2_500);
/// Maximum size of a reply as JSON. A node closes the socket after a frame of more than 64 KiB.
const REPLY_BYTES_MAX: usize = 63 << 10;
const TOO_LARGE: &str = "the reply is larger than 63 KB";

/// The result of one request.
#[derive(Debug)]
pub(super) enum Outcome {
    Response {
        status: StatusCode,
        /// Whether it has `X-Slack-No-Retry: 1`.
        forbids_retry: bool,
        /// The reply to a command, or the reason why it is unusable. Any other reply is null.
        reply: Result<Value, &'static str>,
    },
    /// The app has no listener for the event. Bolt reports that with 404.
    Unhandled,
    Timeout,
    /// The connection ended without a response. The app may have received the request.
    Broken(String),
    /// Nothing was sent.
    Unreachable(String),
}

impl Outcome {
    pub(super) const fn status(&self) -> Option<StatusCode> {
        match self {
            Self::Response { status, .. } => Some(*status),
            Self::Unhandled => Some(StatusCode::NOT_FOUND),
            Self::Timeout | Self::Broken(_) | Self::Unreachable(_) => None,
        }
    }

    /// A published port of Docker accepts a connection and closes it while the app is down.
    pub(super) const fn is_app_down(&self) -> bool {
        matches!(self, Self::Broken(_) | Self::Unreachable(_))
    }

    pub(super) fn problem(&self) -> Option<&str> {
        match self {
            Self::Response { status, reply, .. } => {
                advice(*status).or_else(|| reply.as_ref().err().copied())
            }
            Self::Unhandled => Some("the app has no listener for it"),
            Self::Timeout => Some("no response within 3 s"),
            Self::Broken(reason) | Self::Unreachable(reason) => Some(reason),
        }
    }

    /// The payload of the acknowledgement.
    pub(super) fn into_reply(self) -> Value {
        let Self::Response { reply, .. } = self else { return Value::Null };
        // The app has run the command, so the user must not be told that it did not answer.
        reply.unwrap_or_else(|problem| {
            format!("The app accepted the command, but {problem}.").into()
        })
    }
}

/// The result of Slack's `url_verification` request.
#[derive(Debug, Eq, PartialEq)]
pub(super) enum Verification {
    /// The app has responded with 2xx.
    Passed {
        has_challenge: bool,
    },
    SignatureRefused,
    /// The reason why the app cannot take events yet.
    Failed(String),
}

pub(super) struct Receiver {
    http: reqwest::Client,
    key: hmac::Key,
    /// Slack's verification token.
    token: Option<String>,
    events: Url,
    commands: Url,
    actions: Url,
}

impl Receiver {
    pub(super) fn new(
        events: Url,
        commands: Url,
        actions: Url,
        secret: &str,
        token: Option<String>,
    ) -> Result<Self, ClientError> {
        let builder = reqwest::Client::builder()
            .tls_backend_preconfigured(outside::tls_config()?)
            .redirect(redirect::Policy::none())
            .no_proxy()
            // The app may close an idle connection just as a command is sent, and a command cannot be retried.
            .pool_max_idle_per_host(0)
            .http1_title_case_headers()
            .connect_timeout(CONNECT_TIMEOUT)
            .timeout(REQUEST_TIMEOUT)
            .user_agent(concat!("chatctl/", env!("CARGO_PKG_VERSION")));
        let http = builder.build().map_err(|error| {
            ClientError::usage(format!("cannot create the HTTP client: {error}"))
        })?;
        let key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
        Ok(Self { http, key, token, events, commands, actions })
    }

    /// The URL for events, without the parts that can contain a secret.
    pub(super) fn origin(&self) -> String {
        self.events.origin().ascii_serialization()
    }

    /// Verifies the URL for events as Slack does, which finds a wrong path, a redirect or a wrong secret.
    pub(super) async fn verify(&self) -> Verification {
        let challenge = format!("challenge{}", Timestamp::now().as_nanosecond());
        let token = self.token.as_deref().unwrap_or_default();
        let body = json!({"type": "url_verification", "challenge": challenge, "token": token});
        let response = match self.signed(Kind::Event, body.to_string()).send().await {
            Ok(response) => response,
            Err(error) => return Verification::Failed(outside::root_cause(error)),
        };
        let (status, body) = (response.status(), read_body(response).await.unwrap_or_default());
        if status.is_success() {
            let has_challenge = String::from_utf8_lossy(&body).contains(&challenge);
            Verification::Passed { has_challenge }
        } else if status == StatusCode::UNAUTHORIZED {
            Verification::SignatureRefused
        } else {
            let advice = advice(status).unwrap_or("it needs a 2xx status");
            Verification::Failed(format!("url_verification got HTTP {}; {advice}", status.as_u16()))
        }
    }

    fn signed(&self, kind: Kind, body: String) -> RequestBuilder {
        let url = match kind {
            Kind::Event => &self.events,
            Kind::Command => &self.commands,
            Kind::Action => &self.actions,
        };
        let now_s = Timestamp::now().as_second();
        self.http
            .post(url.clone())
            .header(header::CONTENT_TYPE, kind.content_type())
            .header("x-slack-request-timestamp", now_s)
            .header("x-slack-signature", signature(&self.key, now_s, &body))
            .body(body)
    }

    pub(super) async fn post(&self, Attempt { request, retry }: &Attempt) -> Outcome {
        let mut post = self.signed(request.kind, request.body.clone());
        if let Some(retry) = retry {
            post = post.header("x-slack-retry-num", retry.number);
            post = post.header("x-slack-retry-reason", retry.reason);
        }
        let outcome = match post.send().await {
            Ok(response) => outcome(request.kind, response).await,
            Err(error) if error.is_connect() => Outcome::Unreachable(outside::root_cause(error)),
            Err(error) if error.is_timeout() => Outcome::Timeout,
            Err(error) => Outcome::Broken(outside::root_cause(error)),
        };
        // A proxy also responds with 404 while the app is being deployed, so an earlier challenge proves nothing.
        let is_unhandled = request.kind == Kind::Event
            && outcome.status() == Some(StatusCode::NOT_FOUND)
            && self.verify().await == Verification::Passed { has_challenge: true };
        if is_unhandled { Outcome::Unhandled } else { outcome }
    }
}

fn advice(status: StatusCode) -> Option<&'static str> {
    match status.as_u16() {
        300..=399 => Some("redirects are not followed"),
        401 | 403 => Some("check that the app has the same SLACK_SIGNING_SECRET"),
        404 | 405 => Some("check the path of the URL"),
        _ => None,
    }
}

fn signature(key: &hmac::Key, time_s: i64, body: &str) -> String {
    format!("v0={}", hex::encode(hmac::sign(key, format!("v0:{time_s}:{body}").as_bytes())))
}

async fn outcome(kind: Kind, response: Response) -> Outcome {
    let (status, headers) = (response.status(), response.headers());
    let forbids_retry = headers.get("x-slack-no-retry").is_some_and(|value| value == "1");
    let is_json = headers
        .get(header::CONTENT_TYPE)
        .is_some_and(|value| value.as_bytes().starts_with(b"application/json"));
    // Every body is read, because some servers log an error if their client leaves early.
    let body = read_body(response).await;
    let has_reply = kind == Kind::Command && status.is_success();
    let reply = if has_reply { body.and_then(|it| reply(&it, is_json)) } else { Ok(Value::Null) };
    Outcome::Response { status, forbids_retry, reply }
}

async fn read_body(mut response: Response) -> Result<Vec<u8>, &'static str> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(|_cause| "the reply is incomplete")? {
        if body.len() + chunk.len() > REPLY_BYTES_MAX {
            return Err(TOO_LARGE);
        }
        body.extend_from_slice(&chunk);
    }
    Ok(body)
}

/// Parses the reply to a command: a message as a JSON object, plain text, or nothing.
fn reply(body: &[u8], is_json: bool) -> Result<Value, &'static str> {
    let text = str::from_utf8(body).map_err(|_cause| "the reply is not valid UTF-8")?;
    let reply = match serde_json::from_str(text) {
        _ if text.trim().is_empty() => Value::Null,
        Ok(message @ Value::Object(_)) => message,
        Ok(reply @ (Value::Null | Value::String(_))) if is_json => reply,
        _ if is_json => return Err("the reply is not a JSON object"),
        _ => text.into(),
    };
    // Escaping can make it larger.
    if reply.to_string().len() > REPLY_BYTES_MAX { Err(TOO_LARGE) } else { Ok(reply) }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::TcpListener,
    };

    use super::{
        super::{queue::Retry, request::example},
        *,
    };

    /// Posts to an app that sends these bytes, or hangs. Returns the outcome, and the request as the app read it.
    async fn exchange(
        kind: &str,
        retry: Option<Retry>,
        response: Option<&str>,
    ) -> (Outcome, String) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url =
            |path| format!("http://{}/{path}", listener.local_addr().unwrap()).parse().unwrap();
        let receiver =
            Receiver::new(url("events"), url("commands"), url("actions"), "s", None).unwrap();
        let attempt = Attempt { request: example(kind, "1", &json!({"a": "b"})).into(), retry };
        let app = async {
            let (mut tcp, mut request) = (listener.accept().await.unwrap().0, String::new());
            while !request.ends_with(&attempt.request.body) {
                request.push(tcp.read_u8().await.unwrap().into());
            }
            match response {
                Some(response) => drop(tcp.write_all(response.as_bytes()).await),
                None => drop(tcp.read_u8().await),
            }
            request
        };
        tokio::join!(receiver.post(&attempt), app)
    }

    /// The expected value is from `printf 'v0:1700000000:a=b' | openssl dgst -sha256 -hmac secret`.
    #[test]
    fn the_signature_covers_the_time_and_the_body() {
        let key = hmac::Key::new(hmac::HMAC_SHA256, b"secret");
        let expected = "v0=2ffb3fc2d007c80947a6a7a44bdc3b55b5a7e86be2fe1c14cbc99c040c671f92";
        assert_eq!(signature(&key, 1_700_000_000, "a=b"), expected);
    }

    #[tokio::test]
    async fn each_kind_has_its_url_and_only_a_command_has_a_reply() {
        for (kind, path, reply) in [
            ("events_api", "events", Value::Null),
            ("slash_commands", "commands", json!("hi")),
            ("interactive", "actions", Value::Null),
        ] {
            let (outcome, request) = exchange(kind, None, Some("HTTP/1.0 200 OK\r\n\r\nhi")).await;
            assert!(request.starts_with(&format!("POST /{path} ")), "{request}");
            assert!(request.contains("X-Slack-Signature: v0=") && !request.contains("Retry"));
            assert_eq!(outcome.into_reply(), reply);
        }
    }

    #[tokio::test]
    async fn a_retry_has_slacks_headers() {
        let retry = Some(Retry { number: 2, reason: "http_error" });
        let response = "HTTP/1.0 500 x\r\nX-Slack-No-Retry: 1\r\n\r\n";
        let (outcome, request) = exchange("events_api", retry, Some(response)).await;
        assert!(request.contains("X-Slack-Retry-Num: 2\r\nX-Slack-Retry-Reason: http_error\r\n"));
        assert_matches!(outcome, Outcome::Response { forbids_retry: true, .. });
    }

    #[tokio::test]
    async fn failures_are_told_apart() {
        let (hanging, _) = exchange("events_api", None, None).await;
        assert_matches!(hanging, Outcome::Timeout);
        let (closed, _) = exchange("events_api", None, Some("")).await;
        assert_matches!(closed, Outcome::Broken(_));
        let large = format!("HTTP/1.0 200 OK\r\n\r\n{}", " ".repeat(REPLY_BYTES_MAX + 1));
        for (response, problem) in [
            ("HTTP/1.0 307 x\r\nLocation: /other\r\n\r\n", "redirects are not followed"),
            ("HTTP/1.0 200 OK\r\nContent-Length: 9\r\n\r\nhalf", "the reply is incomplete"),
            (&large, TOO_LARGE),
        ] {
            let (outcome, _) = exchange("slash_commands", None, Some(response)).await;
            assert_eq!(outcome.problem(), Some(problem));
        }
    }

    /// Starts an app that responds to `url_verification` with `status`, and to everything else with 404.
    async fn app_without_listeners(status: u16, returns_challenge: bool) -> Receiver {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url: Url = format!("http://{}/", listener.local_addr().unwrap()).parse().unwrap();
        tokio::spawn(async move {
            while let Ok((mut tcp, _)) = listener.accept().await {
                let mut request = String::new();
                while !request.ends_with('}') {
                    request.push(tcp.read_u8().await.unwrap().into());
                }
                let (head, body) = request.split_once("\r\n\r\n").unwrap();
                let body: Value = serde_json::from_str(body).unwrap();
                let is_verification = head.contains("X-Slack-Signature: v0=")
                    && (body["type"] == "url_verification" && body["token"] == "t");
                let status = if is_verification { status } else { 404 };
                let reply = if returns_challenge { &body["challenge"] } else { &Value::Null };
                let response = format!("HTTP/1.0 {status} x\r\n\r\n{reply}");
                tcp.write_all(response.as_bytes()).await.unwrap();
            }
        });
        Receiver::new(url.clone(), url.clone(), url, "s", Some("t".to_owned())).unwrap()
    }

    #[tokio::test]
    async fn a_404_counts_as_delivery_only_while_the_app_returns_the_challenge() {
        let failed = |reason: &str| Verification::Failed(format!("url_verification got {reason}"));
        let event = Attempt { request: example("events_api", "1", &json!({})).into(), retry: None };
        for (status, returns_challenge, expected) in [
            (200, true, Verification::Passed { has_challenge: true }),
            (204, false, Verification::Passed { has_challenge: false }),
            (308, true, failed("HTTP 308; redirects are not followed")),
            (401, true, Verification::SignatureRefused),
            (404, true, failed("HTTP 404; check the path of the URL")),
            (502, true, failed("HTTP 502; it needs a 2xx status")),
        ] {
            let receiver = app_without_listeners(status, returns_challenge).await;
            assert_eq!(receiver.verify().await, expected);
            assert_eq!(matches!(receiver.post(&event).await, Outcome::Unhandled), status == 200);
        }
    }

    #[test]
    fn a_reply_is_a_message_or_text_that_fits_in_a_frame() {
        assert_eq!(reply(b"\n", true), Ok(Value::Null));
        assert_eq!(reply(br#"{"text": "a"}"#, false), Ok(json!({"text": "a"})));
        assert_eq!(reply(br#""a""#, true), Ok(json!("a")));
        assert_eq!(reply(b"42", false), Ok(json!("42")));
        assert_eq!(reply(br#"{"text": "#, true), Err("the reply is not a JSON object"));
        assert_eq!(reply(b"\xff", false), Err("the reply is not valid UTF-8"));
        let longest = "a".repeat(REPLY_BYTES_MAX - 2);
        assert_eq!(reply(longest.as_bytes(), false), Ok(json!(longest)));
        assert_eq!(reply(longest.replacen('a', "\n", 1).as_bytes(), false), Err(TOO_LARGE));
    }
}
