//! The address of a prefix in a bucket.

use std::{fmt, str::FromStr};

use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};
use url::Url;

/// S3 allows keys of 1,024 bytes, which include the names below the prefix.
pub(crate) const URL_BYTES_MAX: usize = 900;
const FORM: &str = "https://ENDPOINT/BUCKET/PREFIX";

/// A URL of the form `https://ENDPOINT/BUCKET/PREFIX`. The prefix may be empty.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(try_from = "String", into = "String")]
pub struct Location {
    /// Without a trailing slash.
    url: Url,
    pub(crate) bucket: String,
    /// Decoded. It is empty, or ends with a slash.
    pub(crate) prefix: String,
}

impl Location {
    /// Whether a command's argument is meant as a URL, and not as a path.
    #[must_use]
    pub fn is_url(text: &str) -> bool {
        text.split_once("://").is_some_and(|(scheme, _)| !scheme.contains('/'))
    }

    /// The URL, without a trailing slash.
    #[must_use]
    pub fn as_str(&self) -> &str {
        self.url.as_str()
    }

    /// Whether requests travel without TLS.
    #[must_use]
    pub fn is_plain_http(&self) -> bool {
        self.url.scheme() == "http"
    }

    pub(crate) fn endpoint(&self) -> Url {
        let mut endpoint = self.url.clone();
        endpoint.set_path("/");
        endpoint
    }
}

impl FromStr for Location {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let invalid = |problem: &str| format!("{problem}: expected {FORM}");
        let mut url = Url::parse(text).map_err(|error| invalid(&error.to_string()))?;
        if !matches!(url.scheme(), "http" | "https") {
            return Err(invalid("the URL must begin with the provider's S3 endpoint"));
        }
        if !url.username().is_empty() || url.password().is_some() {
            return Err(invalid("credentials do not belong in the URL"));
        }
        if url.query().is_some() || url.fragment().is_some() {
            return Err(invalid("the URL has a query or a fragment"));
        }
        let path = url.path().trim_end_matches('/').to_owned();
        url.set_path(&path);
        if url.as_str().len() > URL_BYTES_MAX {
            return Err(invalid(&format!("the URL is longer than {URL_BYTES_MAX} bytes")));
        }
        let path = percent_decode_str(&path)
            .decode_utf8()
            .map_err(|_invalid| invalid("the path is not UTF-8"))?;
        let mut segments = path.split('/').skip(1);
        let bucket = segments.next().ok_or_else(|| invalid("the URL names no bucket"))?;
        let is_name = |it: u8| it.is_ascii_alphanumeric() || b".-_".contains(&it);
        if bucket.is_empty() || !bucket.bytes().all(is_name) {
            return Err(invalid("a bucket's name has only letters, digits, dots and hyphens"));
        }
        // Servers disagree on such keys.
        let is_odd = |it: &str| matches!(it, "" | "." | "..") || it.contains(char::is_control);
        if segments.clone().any(is_odd) {
            return Err(invalid("the prefix has an empty folder name, or a control character"));
        }
        Ok(Self {
            bucket: bucket.to_owned(),
            prefix: segments.flat_map(|it| [it, "/"]).collect(),
            url,
        })
    }
}

impl TryFrom<String> for Location {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Location> for String {
    fn from(location: Location) -> Self {
        location.url.into()
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.url.fmt(f)
    }
}
