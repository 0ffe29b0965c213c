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

/// Fetches from other sites, within a time limit and under the address policy of `[previews]`.
pub trait PreviewClient: Send + Sync + std::fmt::Debug {
    /// Returns a page's preview, and the URL of its image.
    fn page<'a>(&'a self, url: &'a str) -> BoxFuture<'a, Option<(LinkPreview, Option<String>)>>;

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
        let mut own = self.clients().to_vec();
        own.push(self.address());
        let (urls, known) = (links(&message.content?.text, &own), &message.details.previews);
        let pages = urls.iter().map(|url| async move {
            match known.iter().find(|it| it.url == *url) {
                Some(preview) => Some((preview.clone(), None)),
                None => client.page(url).await,
            }
        });
        let (previews, images): (Vec<_>, Vec<_>) =
            join_all(pages).await.into_iter().flatten().unzip();
        let first_image =
            images.into_iter().enumerate().find_map(|(position, url)| Some((position, url?)));
        let image = match first_image.filter(|_| previews.iter().all(|it| it.image.is_none())) {
            Some((position, url)) => {
                client.image(&url).await.map(|(format, bytes)| (position, format, bytes))
            }
            None => None,
        };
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

/// The first different web links of a text, without those to the cluster's `own` addresses.
fn links(text: &str, own: &[String]) -> Vec<String> {
    let (nodes, mut urls) = (markdown::parse_sent(text, &[]), Vec::new());
    let links = markdown::descendants(&nodes).into_iter().filter(|it| it.kind == Kind::Link);
    for url in links.filter_map(|it| it.value.as_ref()) {
        let is_foreign = authority(url).is_some_and(|it| {
            !own.iter().filter_map(|own| authority(own)).any(|own| own.eq_ignore_ascii_case(it))
        });
        if is_foreign && url.len() <= URL_BYTES_MAX && urls.len() < LINKS_MAX && !urls.contains(url)
        {
            urls.push(url.clone());
        }
    }
    urls
}

fn authority(url: &str) -> Option<&str> {
    let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"))?;
    rest.split(['/', '?', '#']).next().map(|it| it.trim_end_matches(":443"))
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
}
