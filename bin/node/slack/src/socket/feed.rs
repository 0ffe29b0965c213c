//! The events of the active socket: a subscription that starts at the bot's progress.

use chat::bots::sockets::{Position, Progress, REPLAY_AGE_US_MAX, UNACKNOWLEDGED_MAX};
use engine::service::{
    BufferedEvent, ClientEvent, Delivery, Lagged, Subscription, subscription::REPLAY_PAGE,
    text_pool::text_bytes,
};
use serde_json::Value;
use tokio::time::Instant;

use super::{envelopes, window::Window};
use crate::{Bot, Error};

/// The entries of a batch, or the range that must first be read from the log.
pub(super) type Batch = Result<Vec<BufferedEvent>, Lagged>;

#[derive(Debug)]
pub(super) struct Feed {
    subscription: Subscription,
    /// The progress of the earlier sockets.
    start: Progress,
    /// The events up to this entry may have been sent before.
    started_at: u64,
    pub(super) window: Window,
}

impl Feed {
    pub(super) async fn resume(bot: &Bot, start: Progress) -> Result<Self, Error> {
        let started_at = bot.request.service.applied_index();
        let first = start.unacknowledged.first().unwrap_or(&start.upto).index;
        let subscription =
            bot.context().subscribe(bot.caller, Some(first.saturating_sub(1))).await?;
        Ok(Self { subscription, window: Window::new(&start), start, started_at })
    }

    /// Whether the window can take a batch, whose entries have up to two events each.
    pub(super) fn has_room(&self) -> bool {
        self.window.len() + 2 * REPLAY_PAGE <= UNACKNOWLEDGED_MAX.max(2 * REPLAY_PAGE)
    }

    /// Cancel safe.
    pub(super) async fn next(&mut self) -> Batch {
        self.subscription.next(REPLAY_PAGE).await
    }

    /// Returns the envelopes that the bot still needs, and counts them as sent.
    pub(super) async fn envelopes(&mut self, bot: &Bot, batch: Batch) -> Result<Vec<Value>, Error> {
        let mut envelopes = Vec::new();
        for (index, event) in self.read(bot, batch).await? {
            let bytes =
                if let Some(ClientEvent::Message(it)) = &event { text_bytes([it]) } else { 0 };
            let events = match event {
                Some(event) => bot.on_pool(bytes, |bot| envelopes::events(bot, event)).await,
                None => Vec::new(),
            };
            for (event, is_second) in events.into_iter().zip([false, true]) {
                let position = Position { index, is_second };
                if self.start.lacks(position) {
                    self.window.sent(position, Instant::now());
                    envelopes.push(envelopes::event(
                        bot,
                        position,
                        event,
                        index <= self.started_at,
                    ));
                }
            }
            self.subscription.written(index);
        }
        self.subscription.all_written();
        self.window.passed(self.subscription.cursor());
        Ok(envelopes)
    }

    async fn read(
        &mut self,
        bot: &Bot,
        batch: Batch,
    ) -> Result<Vec<(u64, Option<ClientEvent>)>, Error> {
        let mut events = match batch {
            Ok(events) => events,
            Err(missed) => {
                let messages = self.subscription.replay(missed).await?.into_iter();
                return Ok(messages.map(|it| (it.id.0, Some(ClientEvent::Message(it)))).collect());
            }
        };
        // The progress skips old messages. It cannot skip other old events, because the state has no times for those.
        let oldest_us = bot.request.service.clock_us().saturating_sub(REPLAY_AGE_US_MAX);
        events.retain(|it| {
            it.minor_event_time()
                .is_none_or(|(index, time_us)| index > self.started_at || time_us >= oldest_us)
        });
        let deliveries = self.subscription.resolve(&events, |_| None::<!>).await?;
        let event = |delivery| match delivery {
            Delivery::ClientEvent { event, .. } => Some(event),
            Delivery::Hidden | Delivery::Cached(_) => None,
        };
        Ok(deliveries.into_iter().map(|(index, delivery)| (index, event(delivery))).collect())
    }
}
