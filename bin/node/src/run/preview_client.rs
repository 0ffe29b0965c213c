//! The HTTP client for link previews.

mod failures;
#[cfg(test)]
mod tests;

use std::io::Read;

use bytes::Bytes;
use chat::{
    ImageFormat,
    link_previews::{IMAGE_BYTES_MAX, LinkPreview},
};
use engine::service::{
    images::check_image,
    link_previews::{
        PreviewClient, PreviewImage,
        page::{self, Page},
    },
};
use flate2::read::{MultiGzDecoder, ZlibDecoder};
use futures_util::future::BoxFuture;
use http::{HeaderName, Request, Response, header};
use outbound::{Client, LINK_BYTES_MAX, REQUEST_TIMEOUT, Source, Truncated};
use percent_encoding::percent_decode_str;
use tokio::{task::spawn_blocking, time::Instant};
use url::Url;

use self::failures::{Failure, FailureLog};

/// Redirects that are followed for a page or an image.
const REDIRECTS_MAX: usize = 5;
const ACCEPTED_IMAGES: &str = "image/webp, image/png, image/jpeg, image/gif";
const ACCEPTED_PAGES: &str = "text/html, application/xhtml+xml, image/*;q=0.5";

/// Calls the sites that members link to.
#[derive(Debug)]
pub(super) struct LinkedSites {
    /// It has the address policy of `[previews]`.
    client: Client,
    log: FailureLog,
}

/// The meaning of one response.
#[derive(Debug)]
enum Content {
    Page(Page),
    Image(ImageFormat, Vec<u8>),
}

impl LinkedSites {
    pub(super) fn new(client: Client) -> Self {
        Self { client, log: FailureLog::default() }
    }

    /// Follows redirects, and leaves the last URL in `url`. Each one is a new request, so its address is checked too.
    async fn get(&self, url: &mut Url, accept: &str) -> Result<Content, Failure> {
        let deadline = Instant::now() + REQUEST_TIMEOUT;
        for _ in 0..=REDIRECTS_MAX {
            url.set_fragment(None);
            let request = Request::get(url.as_str())
                .header(header::ACCEPT, accept)
                .header(header::ACCEPT_ENCODING, "gzip")
                .body(Bytes::new())
                .or(Err(Failure::InvalidUrl))?;
            let response = self.client.send_until(&Source::Link, request, deadline).await?;
            match spawn_blocking(move || read(&response)).await.or(Err(Failure::NoContent))?? {
                Content::Page(Page::Redirect(target)) => {
                    *url = url.join(&target).or(Err(Failure::InvalidUrl))?;
                }
                content @ (Content::Page(Page::Preview(..)) | Content::Image(..)) => {
                    return Ok(content);
                }
            }
        }
        Err(Failure::TooManyRedirects)
    }

    /// Returns the value that `select` takes from the last URL and its content, or logs why there is none.
    async fn fetch<T>(
        &self,
        url: &str,
        accept: &str,
        select: impl FnOnce(&Url, Content) -> Option<T>,
    ) -> Option<T> {
        let mut url = Url::parse(url).ok()?;
        let content = self.get(&mut url, accept).await;
        content
            .and_then(|it| select(&url, it).ok_or(Failure::NoContent))
            .inspect_err(|failure| self.log.record(url.host_str().unwrap_or_default(), failure))
            .ok()
    }
}

impl PreviewClient for LinkedSites {
    fn page<'a>(
        &'a self,
        url: &'a str,
    ) -> BoxFuture<'a, Option<(LinkPreview, Option<PreviewImage>)>> {
        Box::pin(self.fetch(url, ACCEPTED_PAGES, move |last_url, content| {
            let (preview, image) = match content {
                Content::Page(Page::Preview(preview, image)) => {
                    let image = image.and_then(|it| last_url.join(&it).ok());
                    (preview, image.map(|it| PreviewImage::Linked(it.into())))
                }
                Content::Image(format, bytes) => (
                    LinkPreview { title: image_title(last_url), ..LinkPreview::default() },
                    Some(PreviewImage::Loaded(format, bytes)),
                ),
                Content::Page(Page::Redirect(_)) => return None,
            };
            Some((LinkPreview { url: url.to_owned(), ..preview }, image))
        }))
    }

    fn image<'a>(&'a self, url: &'a str) -> BoxFuture<'a, Option<(ImageFormat, Vec<u8>)>> {
        Box::pin(self.fetch(url, ACCEPTED_IMAGES, |_, content| match content {
            Content::Image(format, bytes) => Some((format, bytes)),
            Content::Page(_) => None,
        }))
    }
}

fn read(response: &Response<Bytes>) -> Result<Content, Failure> {
    let status = response.status();
    let target = if status.is_success() {
        text_of(response, &header::REFRESH).and_then(page::refresh_target)
    } else {
        let location = text_of(response, &header::LOCATION).filter(|_| status.is_redirection());
        Some(location.ok_or(Failure::Status(status))?)
    };
    if let Some(target) = target {
        return Ok(Content::Page(Page::Redirect(target.to_owned())));
    }
    let (body, is_whole) = decode(response)?;
    // Servers often give images a generic type.
    match ImageFormat::of_content(&body) {
        Some(_) if body.len() > IMAGE_BYTES_MAX as usize => Err(Failure::ImageTooLarge),
        Some(format) if is_whole => {
            check_image(&body).map_err(Failure::Image)?;
            Ok(Content::Image(format, body))
        }
        Some(_) => Err(Failure::Incomplete),
        None => page::read(&body, text_of(response, &header::CONTENT_TYPE).unwrap_or_default())
            .map(Content::Page)
            .ok_or(if is_whole { Failure::NoContent } else { Failure::Incomplete }),
    }
}

fn text_of<'a>(response: &'a Response<Bytes>, name: &HeaderName) -> Option<&'a str> {
    str::from_utf8(response.headers().get(name)?.as_bytes()).ok()
}

/// Returns at most [`LINK_BYTES_MAX`] of the decompressed body, and whether it was read without a fault.
fn decode(response: &Response<Bytes>) -> Result<(Vec<u8>, bool), Failure> {
    let (sent, coding) = (&response.body()[..], text_of(response, &header::CONTENT_ENCODING));
    let decoder: Box<dyn Read + '_> = match &*coding.unwrap_or_default().to_ascii_lowercase() {
        "gzip" | "x-gzip" => Box::new(MultiGzDecoder::new(sent)),
        "deflate" => Box::new(ZlibDecoder::new(sent)),
        "br" | "zstd" | "compress" => return Err(Failure::Coding),
        // Like browsers, ignore mistakes such as `utf-8` or `none`.
        _ => Box::new(sent),
    };
    let mut body = Vec::new();
    // After an error, `body` has the bytes before it.
    let is_decoded = decoder.take(LINK_BYTES_MAX as u64).read_to_end(&mut body).is_ok();
    Ok((body, is_decoded && response.extensions().get::<Truncated>().is_none()))
}

/// The file name in an image's URL, or else its host.
fn image_title(url: &Url) -> String {
    let name = url.path().rsplit('/').next().unwrap_or_default();
    page::line(&percent_decode_str(name).decode_utf8_lossy())
        .or_else(|| page::line(url.host_str()?))
        .unwrap_or_default()
}
