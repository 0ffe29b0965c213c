//! The HTTP client for link previews.

use bytes::Bytes;
use chat::{
    ImageFormat,
    link_previews::{IMAGE_BYTES_MAX, LinkPreview},
};
use engine::service::link_previews::{PreviewClient, page};
use futures_util::future::BoxFuture;
use http::{Request, Response, header};
use outbound::{Client, REQUEST_TIMEOUT, Source};
use tokio::{task::spawn_blocking, time::timeout};
use url::Url;

/// Redirects that are followed for a page or an image.
const REDIRECTS_MAX: usize = 5;

/// Calls the sites that members link to. The client has the address policy of `[previews]`.
#[derive(Debug)]
pub(super) struct LinkedSites(pub(super) Client);

impl LinkedSites {
    /// Returns the final URL and its response. Each redirect is a new request, so its address is checked too.
    async fn get(&self, url: &str, accept: &str) -> Option<(Url, Response<Bytes>)> {
        let mut url = Url::parse(url).ok()?;
        let follow = async {
            for _ in 0..=REDIRECTS_MAX {
                url.set_fragment(None);
                let request = Request::get(url.as_str())
                    .header(header::ACCEPT, accept)
                    .body(Bytes::new())
                    .ok()?;
                let response = self.0.send(&Source::Link, request).await;
                let response = response
                    .inspect_err(|error| tracing::debug!(%error, "cannot fetch a link"))
                    .ok()?;
                if !response.status().is_redirection() {
                    return response.status().is_success().then_some((url, response));
                }
                url = url
                    .join(
                        str::from_utf8(response.headers().get(header::LOCATION)?.as_bytes())
                            .ok()?,
                    )
                    .ok()?;
            }
            None
        };
        timeout(REQUEST_TIMEOUT, follow).await.ok()?
    }
}

impl PreviewClient for LinkedSites {
    fn page<'a>(&'a self, url: &'a str) -> BoxFuture<'a, Option<(LinkPreview, Option<String>)>> {
        Box::pin(async move {
            let (last_url, response) = self.get(url, "text/html, application/xhtml+xml").await?;
            let kind = response.headers().get(header::CONTENT_TYPE)?.to_str().ok()?.to_owned();
            let (preview, image) =
                spawn_blocking(move || page::read(response.body(), &kind)).await.ok()??;
            let image = image.and_then(|it| last_url.join(&it).ok()).map(String::from);
            Some((LinkPreview { url: url.to_owned(), ..preview }, image))
        })
    }

    fn image<'a>(&'a self, url: &'a str) -> BoxFuture<'a, Option<(ImageFormat, Vec<u8>)>> {
        Box::pin(async move {
            let bytes =
                self.get(url, "image/webp, image/png, image/jpeg, image/gif").await?.1.into_body();
            (bytes.len() <= IMAGE_BYTES_MAX as usize)
                .then_some((ImageFormat::of_content(&bytes)?, bytes.into()))
        })
    }
}
