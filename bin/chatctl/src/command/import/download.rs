//! Downloads the files that a Slack export links to.
//!
//! Invariants:
//! - Requests go to exactly one origin, whatever the archive or a redirect names.
//! - A link can contain a token, so no error contains a URL.

use std::{env, io::Write as _, str::FromStr, time::Duration};

use importer::model::File;
use reqwest::{Response, StatusCode, Url, header, redirect};

use crate::{
    ClientError, UploadSource,
    outside::{is_loopback, root_cause, tls_config},
};

const SLACK_ORIGIN: &str = "https://files.slack.com";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
/// The longest wait for the next bytes of a response.
const READ_TIMEOUT: Duration = Duration::from_secs(60);
const REDIRECTS_MAX: usize = 5;
/// Attempts for one file before the import stops.
const ATTEMPTS_MAX: u32 = 6;
/// The delay before the second attempt. It doubles with each further one.
const FIRST_DELAY: Duration = Duration::from_millis(500);
/// If `Retry-After` asks for a longer wait, the import stops instead.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(300);

/// The scheme, host and port from which files are downloaded.
#[derive(Clone, Debug)]
pub(super) struct Origin(Url);

impl FromStr for Origin {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let url = Url::parse(text).map_err(|error| error.to_string())?;
        if url.scheme() != "https" && !(url.scheme() == "http" && is_loopback(&url)) {
            return Err("it must use HTTPS, unless the host is a loopback address".to_owned());
        }
        if url.as_str() != format!("{}/", url.origin().ascii_serialization()) {
            return Err("it must have only a scheme, a host and a port".to_owned());
        }
        Ok(Self(url))
    }
}

impl Origin {
    /// The URL at this origin of a link to it or to Slack's file host.
    fn locate(&self, link: &str) -> Option<Url> {
        let link = Url::parse(link).ok()?;
        let origin = link.origin();
        (origin == self.0.origin() || origin.ascii_serialization() == SLACK_ORIGIN).then(|| {
            let mut url = self.0.clone();
            url.set_path(link.path());
            url.set_query(link.query());
            url
        })
    }
}

/// The reason why a download failed.
#[derive(Debug)]
pub(super) enum Failure {
    /// The file is above the team's limit.
    TooLarge,
    /// The server no longer has the file, or the link leads elsewhere. No later run could get it.
    Gone(String),
    /// Another attempt would fail in the same way, until somebody repairs the cause.
    Permanent(String),
    /// The server does not grant access. This is its response both to an expired token and for some deleted files.
    Refused(String),
    /// A later attempt may succeed.
    Transient { reason: String, retry_after: Option<Duration> },
}

impl From<reqwest::Error> for Failure {
    fn from(error: reqwest::Error) -> Self {
        Self::Transient { reason: root_cause(error), retry_after: None }
    }
}

pub(super) struct Downloader {
    http: reqwest::Client,
    origin: Origin,
    /// The value of `SLACK_TOKEN`.
    token: Option<String>,
}

impl Downloader {
    pub(super) fn new(origin: Option<Origin>) -> Result<Self, ClientError> {
        let origin = origin.map_or_else(|| SLACK_ORIGIN.parse(), Ok).map_err(ClientError::usage)?;
        let token = env::var_os("SLACK_TOKEN").unwrap_or_default();
        let token = token.to_string_lossy().trim().to_owned();
        if !token.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(ClientError::usage("SLACK_TOKEN contains a character that no token has"));
        }
        let allowed = origin.0.origin();
        let redirects = redirect::Policy::custom(move |attempt| {
            let is_allowed =
                attempt.url().origin() == allowed && attempt.previous().len() <= REDIRECTS_MAX;
            if is_allowed { attempt.follow() } else { attempt.stop() }
        });
        let mut builder = reqwest::Client::builder()
            .tls_backend_preconfigured(tls_config()?)
            .redirect(redirects)
            .referer(false)
            .connect_timeout(CONNECT_TIMEOUT)
            .read_timeout(READ_TIMEOUT)
            .user_agent(concat!("chatctl/", env!("CARGO_PKG_VERSION")));
        if is_loopback(&origin.0) {
            builder = builder.no_proxy();
        }
        let http = builder.build().map_err(|error| {
            ClientError::usage(format!("cannot create the HTTP client: {error}"))
        })?;
        Ok(Self { http, origin, token: Some(token).filter(|token| !token.is_empty()) })
    }

    /// Downloads a file of at most `bytes_max`, with retries and exponential backoff.
    pub(super) async fn download(
        &self,
        link: &str,
        file: &File,
        bytes_max: u64,
    ) -> Result<UploadSource, Failure> {
        let url = self.origin.locate(link);
        let url =
            url.ok_or_else(|| Failure::Gone("its link is not to Slack's file host".to_owned()))?;
        for attempt in 0..ATTEMPTS_MAX - 1 {
            match self.attempt(&url, file, bytes_max).await {
                Err(Failure::Transient { retry_after, .. })
                    if retry_after.is_none_or(|delay| delay <= RETRY_AFTER_MAX) =>
                {
                    let backoff = FIRST_DELAY * 2_u32.pow(attempt);
                    tokio::time::sleep(retry_after.unwrap_or(backoff)).await;
                }
                result => return result,
            }
        }
        self.attempt(&url, file, bytes_max).await
    }

    async fn attempt(
        &self,
        url: &Url,
        file: &File,
        bytes_max: u64,
    ) -> Result<UploadSource, Failure> {
        let mut request = self.http.get(url.clone());
        if let Some(token) = &self.token {
            request = request.bearer_auth(token);
        }
        let mut response = request.send().await?;
        check_response(&response, file)?;
        // This is how a login page in place of an HTML file shows.
        let wrong_size = || {
            Failure::Refused(
                "the response does not have the size that the export states".to_owned(),
            )
        };
        let mut bytes = UploadSource::default();
        while let Some(chunk) = response.chunk().await? {
            // A full temporary directory must stop the import, not cost the file.
            let unwritable =
                |reason| Failure::Transient { reason, retry_after: Some(Duration::MAX) };
            bytes.write_all(&chunk).map_err(|error| unwritable(error.to_string()))?;
            if bytes.size() > file.bytes.unwrap_or(bytes_max) {
                return Err(file.bytes.map_or(Failure::TooLarge, |_| wrong_size()));
            }
        }
        let is_complete = file.bytes.is_none_or(|stated| stated == bytes.size());
        if is_complete { Ok(bytes) } else { Err(wrong_size()) }
    }
}

fn check_response(response: &Response, file: &File) -> Result<(), Failure> {
    let header = |name| response.headers().get(name).and_then(|value| value.to_str().ok());
    let status = response.status();
    let reason = format!("the server responded with {status}");
    if status.is_server_error()
        || matches!(status, StatusCode::TOO_MANY_REQUESTS | StatusCode::REQUEST_TIMEOUT)
    {
        let seconds = header(header::RETRY_AFTER).and_then(|value| value.parse().ok());
        return Err(Failure::Transient { reason, retry_after: seconds.map(Duration::from_secs) });
    }
    if status.is_redirection() {
        return Err(Failure::Refused("the server redirects elsewhere".to_owned()));
    }
    if matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) {
        return Err(Failure::Refused(reason));
    }
    if matches!(status, StatusCode::NOT_FOUND | StatusCode::GONE) {
        return Err(Failure::Gone(reason));
    }
    if status != StatusCode::OK {
        return Err(Failure::Permanent(reason));
    }
    let is_html = |kind: &str| kind.to_ascii_lowercase().starts_with("text/html");
    if header(header::CONTENT_TYPE).is_some_and(is_html) && !is_html(&file.media_type) {
        return Err(Failure::Refused("the server sent a web page instead".to_owned()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_links_to_the_file_host_are_accepted() {
        let slack: Origin = SLACK_ORIGIN.parse().unwrap();
        let link = "https://files.slack.com/files-pri/T1-F1/a.png?t=xoxe-1";
        assert_eq!(slack.locate(link).unwrap().as_str(), link);
        for link in [
            "http://files.slack.com/a",
            "https://files.slack.com:8443/a",
            "https://files.slack.com.example.org/a",
            "https://files.slack.com@example.org/a",
            "file:///a",
            "a",
        ] {
            assert_eq!(slack.locate(link), None, "{link}");
        }
    }

    #[test]
    fn a_mirror_takes_the_place_of_the_file_host() {
        let mirror: Origin = "https://mirror.example.org".parse().unwrap();
        for link in ["https://files.slack.com//a?t=1", "https://mirror.example.org//a?t=1"] {
            assert_eq!(mirror.locate(link).unwrap().as_str(), "https://mirror.example.org//a?t=1");
        }
        for (origin, is_valid) in [
            ("http://127.0.0.1:8080", true),
            ("http://[::1]:8080/", true),
            ("http://example.org", false),
            ("https://example.org/files", false),
            ("https://user@example.org", false),
        ] {
            assert_eq!(origin.parse::<Origin>().is_ok(), is_valid, "{origin}");
        }
    }
}
