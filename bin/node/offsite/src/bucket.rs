//! The S3 client. It uses only what every provider has: Signature V4, single PUTs with `Content-MD5`, GET, single
//! DELETEs and `ListObjectsV2`. Requests go one at a time, on the calling thread.

use std::{
    cell::Cell,
    pin::pin,
    time::{Duration, Instant},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use http::{Method, Request, Response, StatusCode};
use md5::{Digest as _, Md5};
use outbound::Transfer;
use rusty_s3::{
    S3Action as _, UrlStyle,
    actions::{ListObjectsV2, ListObjectsV2Response},
};
use serde::{Deserialize, Serialize};
use tokio::{
    runtime::{Builder, Runtime},
    time::{sleep, timeout},
};
use url::Url;

use crate::{
    Credentials, Error, Listed, Listing, Location, Store, credentials::VALUE_BYTES_MAX, diagnosis,
};

/// A signature must be valid only when its request begins.
const SIGNATURE_LIFETIME: Duration = Duration::from_mins(15);
const STALL_TIMEOUT: Duration = Duration::from_mins(1);
/// The pause before the first retry. It doubles with each.
const RETRY_DELAY: Duration = Duration::from_millis(250);
const RETRIES_MAX: u32 = 5;
const CANCEL_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The size of an error, and of a page of 1,000 long keys.
const RESPONSE_BYTES_MAX: usize = 4 << 20;
/// The objects in one folder. A store of 10 TB has fewer.
const LISTED_MAX: usize = 1_000_000;
const LIST_ELEMENT: &str = "ListBucketResult";
const AMAZON_NAMESPACE: &str = "http://s3.amazonaws.com/doc/2006-03-01/";

/// A prefix in a bucket, and the means to use it.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Target {
    /// The prefix.
    pub location: Location,
    /// The region that requests are signed for.
    pub region: String,
    /// Whether the bucket's name goes into the host name, and not into the path.
    pub virtual_host: bool,
    /// The access key.
    pub credentials: Credentials,
}

/// The client for one [`Target`]. It must not be used or dropped in asynchronous code.
#[expect(missing_debug_implementations, reason = "it holds a secret and a function")]
pub struct Bucket<'a> {
    bucket: rusty_s3::Bucket,
    credentials: rusty_s3::Credentials,
    prefix: String,
    client: outbound::Client,
    runtime: Runtime,
    /// The limit for uploads.
    pub bytes_per_s: Option<u64>,
    /// Ends the present request once it returns true.
    pub is_cancelled: &'a dyn Fn() -> bool,
}

impl Bucket<'_> {
    /// Creates a client, which sends nothing yet.
    ///
    /// # Errors
    /// The options are unusable, or the target is invalid.
    pub fn new(target: &Target, options: &outbound::Options) -> Result<Self, Error> {
        let invalid = |problem: &str| outbound::Error::InvalidUrl { problem: problem.to_owned() };
        let Target { location, region, credentials: Credentials { id, secret }, .. } = target;
        let is_region = |it: u8| it.is_ascii_alphanumeric() || b"-_.".contains(&it);
        if !(1..=VALUE_BYTES_MAX).contains(&region.len()) || !region.bytes().all(is_region) {
            return Err(Error::Region(None));
        }
        let style = if target.virtual_host { UrlStyle::VirtualHost } else { UrlStyle::Path };
        let bucket = rusty_s3::Bucket::new(
            location.endpoint(),
            style,
            location.bucket.clone(),
            region.clone(),
        );
        let runtime = Builder::new_current_thread().enable_all().build();
        Ok(Self {
            bucket: bucket.map_err(|_invalid| {
                invalid("--virtual-host needs an endpoint and a bucket with DNS names")
            })?,
            credentials: rusty_s3::Credentials::new(id, secret),
            prefix: location.prefix.clone(),
            client: outbound::Client::new(options)?,
            runtime: runtime
                .map_err(|error| outbound::Error::Setup { problem: error.to_string() })?,
            bytes_per_s: None,
            is_cancelled: &|| false,
        })
    }

    /// Writes an object, and returns the time of the attempt that has succeeded.
    pub(crate) fn timed_put(&self, key: &str, contents: Bytes) -> Result<Duration, Error> {
        // A bucket with Object Lock requires this header.
        let (key, md5) = (self.key(key), STANDARD.encode(Md5::digest(&contents)));
        let mut action = self.bucket.put_object(Some(&self.credentials), &key);
        action.headers_mut().insert("content-md5", md5.as_str());
        let began = Cell::new(Instant::now());
        let sign = || {
            began.set(Instant::now());
            action.sign(SIGNATURE_LIFETIME)
        };
        let response = self.send(&Method::PUT, &sign, Some((contents, &md5)), 0)?;
        self.check(response, "write").map(|_| began.get().elapsed())
    }

    /// Sends a request, and repeats it after a passing failure. `sign` returns the URL for each attempt.
    fn send(
        &self,
        method: &Method,
        sign: &dyn Fn() -> Url,
        body: Option<(Bytes, &str)>,
        bytes_max: usize,
    ) -> Result<Response<Bytes>, Error> {
        let limits = Transfer {
            bytes_per_s: self.bytes_per_s,
            response_bytes_max: bytes_max.max(RESPONSE_BYTES_MAX),
            stall_timeout: STALL_TIMEOUT,
        };
        let attempts = async {
            let mut retries = 0;
            loop {
                let request = Request::builder().method(method).uri(sign().as_str());
                let request = match &body {
                    Some((body, md5)) => request.header("content-md5", *md5).body(body.clone()),
                    None => request.body(Bytes::new()),
                };
                let invalid =
                    |error: http::Error| outbound::Error::InvalidUrl { problem: error.to_string() };
                let result = self.client.transfer(request.map_err(invalid)?, limits).await;
                if retries == RETRIES_MAX || !may_pass(&result) {
                    return result;
                }
                sleep(RETRY_DELAY * (1 << retries)).await;
                retries += 1;
            }
        };
        self.runtime.block_on(async {
            let mut attempts = pin!(attempts);
            while !(self.is_cancelled)() {
                if let Ok(result) = timeout(CANCEL_POLL_INTERVAL, &mut attempts).await {
                    return Ok(result?);
                }
            }
            Err(Error::Interrupted)
        })
    }

    fn check(
        &self,
        response: Response<Bytes>,
        action: &'static str,
    ) -> Result<Response<Bytes>, Error> {
        if response.status().is_success() && diagnosis::code(&response).is_none() {
            return Ok(response);
        }
        Err(diagnosis::cause(&response, action, self.bucket.region()))
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }
}

fn may_pass(result: &Result<Response<Bytes>, outbound::Error>) -> bool {
    match result {
        // A server that fails after it has sent the status puts its error into the body, or ends that early.
        Ok(response) if response.status().is_success() => {
            let is_cut = |text: &str| text.matches(LIST_ELEMENT).count() == 1;
            diagnosis::code(response).is_some() || str::from_utf8(response.body()).is_ok_and(is_cut)
        }
        Ok(response) => {
            matches!(response.status().as_u16(), 408 | 429 | 500 | 502..=504)
                || diagnosis::code(response) == Some("RequestTimeout")
        }
        Err(error) => {
            matches!(error, outbound::Error::Transport { .. } | outbound::Error::Dns { .. })
        }
    }
}

/// The library requires Amazon's XML namespace, but Google has its own, and some servers name none.
fn parse_list(body: &[u8]) -> Option<ListObjectsV2Response> {
    let (_, root) = str::from_utf8(body).ok()?.split_once(&format!("<{LIST_ELEMENT}"))?;
    let (_, rest) = root.split_once('>')?;
    ListObjectsV2::parse_response(&format!("<{LIST_ELEMENT} xmlns=\"{AMAZON_NAMESPACE}\">{rest}"))
        .ok()
}

/// A missing bucket, or a proxy's page, is not a missing object.
fn is_missing(response: &Response<Bytes>) -> bool {
    response.status() == StatusCode::NOT_FOUND && diagnosis::code(response) == Some("NoSuchKey")
}

impl Store for Bucket<'_> {
    fn list(&self, folder: &str) -> Result<Listing, Error> {
        let (prefix, mut listing, mut token) =
            (self.key(folder), Listing::default(), None::<String>);
        let name = |key: &str| Some(key.strip_prefix(&prefix)?.trim_end_matches('/').to_owned());
        // An empty page counts too, so that this ends.
        let mut count = 0;
        while count <= LISTED_MAX {
            let mut action = self.bucket.list_objects_v2(Some(&self.credentials));
            action.with_prefix(prefix.as_str());
            action.with_delimiter("/");
            if let Some(token) = token.take() {
                action.with_continuation_token(token);
            }
            let response = self.send(&Method::GET, &|| action.sign(SIGNATURE_LIFETIME), None, 0)?;
            let response = self.check(response, "list")?;
            let page = parse_list(response.body());
            let not_s3 = || Error::NotS3("no list of objects".to_owned());
            let (page, now) = (page.ok_or_else(not_s3)?, diagnosis::date(&response));
            count += (page.contents.len() + page.common_prefixes.len()).max(1);
            for object in &page.contents {
                let age_s = now
                    .zip(object.last_modified)
                    .map(|(now, then)| now.as_second() - then.as_second());
                listing.objects.push(Listed {
                    // A key outside the prefix would make every object look missing.
                    name: name(&object.key).ok_or_else(not_s3)?,
                    bytes: object.size.ok_or_else(not_s3)?,
                    age_s: age_s.map(|it| it.try_into().unwrap_or(0)),
                });
            }
            listing.folders.extend(page.common_prefixes.iter().filter_map(|it| name(&it.prefix)));
            token = page.next_continuation_token;
            if token.is_none() {
                return Ok(listing);
            }
        }
        Err(Error::TooManyObjects(LISTED_MAX))
    }

    fn get(&self, key: &str, bytes_max: usize) -> Result<Option<Bytes>, Error> {
        let key = self.key(key);
        let action = self.bucket.get_object(Some(&self.credentials), &key);
        match self.send(&Method::GET, &|| action.sign(SIGNATURE_LIFETIME), None, bytes_max) {
            Err(Error::Unreachable(outbound::Error::ResponseTooLarge { status: 200, .. })) => {
                Ok(None)
            }
            Ok(response) if is_missing(&response) => Ok(None),
            result => {
                Ok(Some(self.check(result?, "read")?.into_body())
                    .filter(|it| it.len() <= bytes_max))
            }
        }
    }

    fn put(&self, key: &str, contents: Bytes) -> Result<(), Error> {
        self.timed_put(key, contents).map(drop)
    }

    fn delete(&self, key: &str) -> Result<(), Error> {
        let key = self.key(key);
        let action = self.bucket.delete_object(Some(&self.credentials), &key);
        let response = self.send(&Method::DELETE, &|| action.sign(SIGNATURE_LIFETIME), None, 0)?;
        if is_missing(&response) { Ok(()) } else { self.check(response, "delete").map(drop) }
    }
}
