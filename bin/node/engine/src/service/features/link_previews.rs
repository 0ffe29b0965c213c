//! Link previews: choosing the links of a message, fetching them for the leader's duty, and removing the result.

pub mod page;

use std::sync::Arc;

use chat::{
    Action, ImageFormat, MessageId, MessageView, RequestId, TeamAction,
    link_previews::{LINKS_MAX, LinkPreview, QueuedLinks, URL_BYTES_MAX},
};
use futures_util::future::{BoxFuture, join_all};
use machine::duties::previews::Fetched;
use tokio::time::Instant;

use crate::{
    markdown::{self, Kind},
    service::{Caller, RequestContext, Service, ServiceError},
};

/// The image of a preview.
#[derive(Debug, Eq, PartialEq)]
pub enum PreviewImage {
    /// The URL that the page gives.
    Linked(String),
    /// The content of a link that is itself an image.
    Loaded(ImageFormat, Vec<u8>),
}

/// Fetches from other sites, within a time limit and under the address policy of `[previews]`.
pub trait PreviewClient: Send + Sync + std::fmt::Debug {
    /// Returns a link's preview and its image.
    fn page<'a>(
        &'a self,
        url: &'a str,
    ) -> BoxFuture<'a, Option<(LinkPreview, Option<PreviewImage>)>>;

    /// Returns an image, if it is small enough and of a supported format.
    fn image<'a>(&'a self, url: &'a str) -> BoxFuture<'a, Option<(ImageFormat, Vec<u8>)>>;
}

impl Service {
    /// Sets the client for link previews. Without one, links get none.
    pub fn set_preview_client(&self, client: Arc<dyn PreviewClient>) {
        self.shared.preview_client.get_or_init(|| client);
    }

    pub(crate) async fn fetch_previews(&self, queued: QueuedLinks) -> Option<Fetched> {
        let (client, (conversation, seq)) = (self.shared.preview_client.get()?, queued.at);
        let meta = self
            .inner
            .fold
            .state()
            .message_at(queued.author, conversation, seq)
            .filter(|it| it.body == Some(queued.body))?;
        let message = self
            .request_context(Instant::now())
            .messages(queued.author, &[meta])
            .await
            .ok()?
            .pop()?;
        let mut excluded = self.clients().to_vec();
        excluded.push(self.address());
        // Opening a call's link may create its room.
        let call_url = self.inner.fold.state().call_url().to_owned();
        excluded.extend(call_url.split_once("{room}").map(|(prefix, _)| prefix.to_owned()));
        let (text, known) = (message.content?.text, &message.details.previews);
        let share = self.text_share(queued.author);
        let urls = share.run(text.len(), move || links(&text, &excluded)).await;
        let pages = urls.iter().map(|url| async move {
            match known.iter().find(|it| it.url == *url) {
                Some(preview) => Some((preview.clone(), None)),
                None => client.page(url).await,
            }
        });
        let (previews, images): (Vec<_>, Vec<_>) =
            join_all(pages).await.into_iter().flatten().unzip();
        let has_image = previews.iter().any(|it| it.image.is_some());
        let image = if has_image { None } else { first_image(&**client, images).await };
        Some(Fetched { previews, image })
    }
}

impl RequestContext {
    /// Removes the link previews of one of the caller's messages, and returns it.
    ///
    /// # Errors
    /// There is no such message, or the caller is not its author.
    pub async fn remove_previews(
        &self,
        caller: Caller,
        request: RequestId,
        message: MessageId,
    ) -> Result<MessageView, ServiceError> {
        self.change(caller, request, Action::Team(TeamAction::RemovePreviews(message))).await
    }
}

/// Returns the first usable image, after the position of its preview.
async fn first_image(
    client: &dyn PreviewClient,
    images: Vec<Option<PreviewImage>>,
) -> Option<(usize, ImageFormat, Vec<u8>)> {
    for (position, image) in images.into_iter().enumerate() {
        let loaded = match image {
            Some(PreviewImage::Linked(url)) => client.image(&url).await,
            Some(PreviewImage::Loaded(format, bytes)) => Some((format, bytes)),
            None => None,
        };
        if let Some((format, bytes)) = loaded {
            return Some((position, format, bytes));
        }
    }
    None
}

/// The first different web links of a text, without those that begin like one of the `excluded` URLs.
fn links(text: &str, excluded: &[String]) -> Vec<String> {
    let (nodes, mut urls) = (markdown::parse_sent(text, &[]), Vec::new());
    let links = markdown::descendants(&nodes).into_iter().filter(|it| it.kind == Kind::Link);
    for (scheme, rest) in links.filter_map(|it| it.value.as_ref()?.split_once("://")) {
        // The fold accepts only a lowercase scheme.
        let url = format!("{}://{rest}", scheme.to_ascii_lowercase());
        let is_wanted = authority_and_path(&url).is_some_and(|(authority, path)| {
            !excluded.iter().filter_map(|it| authority_and_path(it)).any(|(other, prefix)| {
                other.eq_ignore_ascii_case(authority) && path.starts_with(prefix)
            })
        });
        if is_wanted && url.len() <= URL_BYTES_MAX && urls.len() < LINKS_MAX && !urls.contains(&url)
        {
            urls.push(url);
        }
    }
    urls
}

/// Splits a web URL into its authority, and everything after the slash that follows it.
fn authority_and_path(url: &str) -> Option<(&str, &str)> {
    let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"))?;
    let (authority, path) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
    Some((authority.trim_end_matches(":443"), path.trim_start_matches('/')))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_links_to_other_sites_count() {
        let long = "x".repeat(URL_BYTES_MAX);
        let text = format!(
            "`https://code.test/`\n```\nhttps://block.test/\n```\nhttps://Chat.test/#/m/1 mailto:a@b.test \
 https://long.test/{long} https://a.test/ https://a.test/ [b](http://b.test/) www.c.test https://d.test/"
        );
        let found = links(&text, &["https://chat.test:443".into()]);
        assert_eq!(found, ["https://a.test/", "http://b.test/", "https://www.c.test"]);
    }

    #[test]
    fn a_scheme_may_have_capitals() {
        let found = links("Http://a.test/A [b](HTTPS://b.test/) http://a.test/A Www.c.test", &[]);
        assert_eq!(found, ["http://a.test/A", "https://b.test/", "https://Www.c.test"]);
    }

    #[test]
    fn other_pages_on_the_host_of_the_call_service_count() {
        let text = "https://Cloud.test/call/0a1b#x https://cloud.test/files https://a.test/call/1";
        let found = links(text, &["https://cloud.test/call/".into()]);
        assert_eq!(found, ["https://cloud.test/files", "https://a.test/call/1"]);
    }
}
