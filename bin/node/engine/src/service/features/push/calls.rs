//! The "Incoming call" push, which the node that accepts a new message sends at once.
//!
//! It is tried once and recorded nowhere. The leader's ordinary push is the fallback, and has the same topic.

use std::time::{Duration, Instant};

use chat::{
    AccountId, MessageMeta, State,
    calls::is_call_link,
    notifications::{KEYWORDS_PREFERENCE, reason},
};
use machine::duties::{
    preferences::is_quiet,
    push::{Outcome, Outside as _},
};
use web_push::{Notification, Subscription};

use super::notification;
use crate::{
    markdown::{self, Kind},
    service::{
        Service,
        admission::{concurrency::ConcurrencyLimit, rate_limit::FixedWindows},
    },
};

/// Concurrent pushes for calls per node. Further devices get only the ordinary push.
pub(super) const RUNNING_MAX: usize = 64;
/// Maximum time that a long message waits for the text pool. After that it does not ring.
const PARSER_WAIT_MAX: Duration = Duration::from_secs(5);
/// The time for which a call rings. A push service discards the push after it.
const RING: Duration = Duration::from_secs(45);
/// Calls per caller, recipient, node and [`WINDOW`].
const PER_WINDOW_MAX: u64 = 3;
const WINDOW: Duration = Duration::from_mins(10);

#[derive(Debug)]
pub(super) struct CallLimit {
    running: ConcurrencyLimit,
    /// By caller and recipient.
    rate: FixedWindows<(AccountId, AccountId)>,
}

impl Default for CallLimit {
    fn default() -> Self {
        Self {
            running: ConcurrencyLimit::new(RUNNING_MAX),
            rate: FixedWindows::new(PER_WINDOW_MAX, WINDOW),
        }
    }
}

/// Whether a text shows the "Join call" button: a labelled link or one in code does not.
fn has_call_link(pattern: &str, text: &str) -> bool {
    let nodes = markdown::parse_sent(text, &[]);
    let links = markdown::descendants(&nodes).into_iter();
    let mut bare = links.filter(|it| it.kind == Kind::Link && it.children.is_empty());
    bare.any(|it| it.value.as_ref().is_some_and(|url| is_call_link(pattern, url)))
}

fn has_keyword(state: &State, account: AccountId, text: &str) -> bool {
    state.preference(account, KEYWORDS_PREFERENCE.to_owned()).is_some_and(|list| {
        let keywords = words::Keywords::from_list(list);
        markdown::readings(text).iter().any(|it| !keywords.owners_in(it).is_empty())
    })
}

impl Service {
    /// Notifies the devices of the people whom a new message calls, without delaying the sender.
    pub(crate) fn push_if_call(&self, message: &MessageMeta, text: &str) {
        // Every message passes here, so the cheapest test comes first.
        if !text.contains("://") {
            return;
        }
        let may_ring = {
            let state = self.inner.fold.state();
            state.settings().push
                && !state.call_url().is_empty()
                && state.is_direct_or_group(message.conversation)
        };
        if !may_ring {
            return;
        }
        let context = self.request_context((Instant::now() + PARSER_WAIT_MAX).into());
        let (service, message, text) = (self.clone(), *message, text.to_owned());
        tokio::spawn(async move {
            let (author, bytes) = (message.author, text.len());
            let job = context.run_text_job(author, bytes, move || service.ring(&message, &text));
            // The ordinary push follows anyway.
            drop(job.await);
        });
    }

    fn ring(&self, message: &MessageMeta, text: &str) {
        // A clone, so that the fold does not wait for the parser.
        let state = State::clone(&self.inner.fold.state());
        if !has_call_link(state.call_url(), text) {
            return;
        }
        let limit = &self.shared.push.calls;
        for account in state.subscribed_members(message.conversation) {
            let pushes = self.call_pushes(&state, account, message, text);
            if pushes.is_empty()
                || limit.rate.take((message.author, account), Instant::now()).is_err()
            {
                continue;
            }
            for (to, content) in pushes {
                let Some(permit) = limit.running.take() else { return };
                let (service, topic) = (self.clone(), message.conversation.0);
                tokio::spawn(async move {
                    let attempt = service.send_push(&to, &content, topic, RING).await;
                    // The ordinary push logs a failure, and removes a device that is gone.
                    let failed = Outcome::Failed { retry_after: Duration::ZERO };
                    service.metrics().push.count_attempt(attempt.map_or(failed, |it| it.outcome));
                    drop(permit);
                });
            }
        }
    }

    /// The pushes for those devices of an account that a call reaches now.
    fn call_pushes(
        &self,
        state: &State,
        account: AccountId,
        message: &MessageMeta,
        text: &str,
    ) -> Vec<(Subscription, Notification)> {
        let has_keyword = has_keyword(state, account, text);
        let facts = state.notify_facts(account, message, has_keyword, self.is_online(account));
        if facts.and_then(reason).is_none() || !state.may_ring(account, message) {
            return Vec::new();
        }
        let (address, now_us) = (self.address(), self.inner.clock.cluster_time_us());
        let targets = state.subscriptions(account, now_us).map(|(_, it)| &it.target);
        targets
            .filter(|target| !is_quiet(state, account, now_us, target.utc_offset_minutes))
            .filter_map(|target| {
                let receiver = self.open_receiver(account, &target.sealed).ok()?;
                let language = receiver.language(state, account);
                let content = notification::of_call(state, account, message, &address, language);
                Some((receiver.subscription, content?))
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_bare_link_to_a_room_is_a_call() {
        let url = format!("https://meet.test/{}", "0f".repeat(16));
        for (text, is_call) in [
            (format!("Started a call: {url}"), true),
            (format!("**now** ({url})."), true),
            (format!("`{url}`"), false),
            (format!("[minutes]({url})"), false),
            (format!("https://other.test/?{url}"), false),
        ] {
            assert_eq!(has_call_link("https://meet.test/{room}", &text), is_call, "{text}");
        }
    }

    #[test]
    fn calls_are_limited_for_each_pair_and_for_the_node() {
        let (limit, now) = (CallLimit::default(), Instant::now());
        let rings = |caller, recipient, at| {
            limit.rate.take((AccountId(caller), AccountId(recipient)), at).is_ok()
        };
        assert_eq!([(); 4].map(|()| rings(1, 2, now)), [true, true, true, false]);
        assert!(rings(1, 3, now) && rings(3, 2, now) && rings(1, 2, now + WINDOW));
        let permits = Vec::from_iter((0..=RUNNING_MAX).filter_map(|_| limit.running.take()));
        assert_eq!(permits.len(), RUNNING_MAX);
    }
}
