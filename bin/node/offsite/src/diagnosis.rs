//! Finds the cause of a response that is not a success. Providers use different codes for the same cause.

use bytes::Bytes;
use http::{Response, StatusCode, header::DATE};
use jiff::{Timestamp, fmt::rfc2822::DateTimeParser};

use crate::Error;

/// Providers accept a difference of 15 minutes in some requests, and none in others.
const CLOCK_SKEW_S_MAX: i64 = 300;
/// The longest word of a server that an error repeats.
const WORD_BYTES_MAX: usize = 64;

/// The server's clock.
pub(crate) fn date(response: &Response<Bytes>) -> Option<Timestamp> {
    DateTimeParser::new().parse_timestamp(response.headers().get(DATE)?.as_bytes()).ok()
}

/// The error code in the body, such as `NoSuchKey`.
pub(crate) fn code(response: &Response<Bytes>) -> Option<&str> {
    element(response, "Code").and_then(word)
}

/// `action` is the verb of the request.
pub(crate) fn cause(response: &Response<Bytes>, action: &'static str, own_region: &str) -> Error {
    let (status, code) = (response.status(), code(response).unwrap_or_default());
    let message = element(response, "Message").unwrap_or_default().to_ascii_lowercase();
    let header = response.headers().get("x-amz-bucket-region").and_then(|it| it.to_str().ok());
    let region = header
        .or_else(|| element(response, "Region"))
        .and_then(word)
        .filter(|it| *it != own_region);
    let ahead_s = date(response).map_or(0, |it| Timestamp::now().as_second() - it.as_second());
    let response =
        format!("status {}{}{code}", status.as_u16(), if code.is_empty() { "" } else { ", " });
    let says = |words: &[&str]| {
        words.iter().any(|it| code.to_ascii_lowercase().contains(it) || message.contains(it))
    };
    // Backblaze has caps on storage, downloads and transactions, and one error code for all.
    let is_capped = code.contains("Quota") || says(&["cap exceeded"]);
    let is_full = says(&["storagefull", "insufficientstorage"])
        || (is_capped && action == "write" && !says(&["transaction"]));
    let is_locked =
        says(&["objectlock", "object lock", "locked", "retention", "worm", "underactivehold"]);
    match code {
        "NoSuchBucket" => Error::NoBucket,
        "InvalidAccessKeyId" => Error::AccessKey,
        _ if is_full || status == StatusCode::INSUFFICIENT_STORAGE => Error::Full,
        _ if is_capped => Error::Capped,
        "InvalidObjectState" => Error::Archived,
        _ if is_locked && action == "delete" => Error::Locked,
        "" if !status.is_server_error() && region.is_none() => Error::NotS3(response),
        _ if status.is_server_error() => Error::Refused { action, response },
        _ if region.is_some() || code.contains("Region") || code.contains("Redirect") => {
            Error::Region(region.map(str::to_owned))
        }
        _ if message.contains("region") => Error::Region(None),
        "SignatureDoesNotMatch" => Error::Secret,
        _ if ahead_s.abs() > CLOCK_SKEW_S_MAX => Error::Clock(ahead_s),
        _ if status == StatusCode::FORBIDDEN && action == "delete" => Error::NotDeletable,
        _ if matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) => {
            Error::Denied(action)
        }
        "NoSuchKey" => Error::NotS3(response),
        _ => Error::Refused { action, response },
    }
}

/// The text of the first such element. Error bodies are flat, and only words are taken from them.
fn element<'a>(response: &'a Response<Bytes>, name: &str) -> Option<&'a str> {
    let (_, rest) = str::from_utf8(response.body()).ok()?.split_once(&format!("<{name}>"))?;
    Some(rest.split_once('<')?.0)
}

/// Returns a server's text only if it is safe to show.
fn word(text: &str) -> Option<&str> {
    let is_safe = text.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it));
    (is_safe && (1..=WORD_BYTES_MAX).contains(&text.len())).then_some(text)
}
