//! Outgoing webhooks: a bot's URL, to which the leader delivers the messages that match a trigger.
//!
//! Each webhook is a stream of [`delivery`](crate::delivery). The leader also logs the results of its attempts, so
//! every node can show them, and a receiver that fails for a day is paused however often the leader changes.

use alloc::{collections::BTreeMap, string::String};

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Entry, ExecResult},
    audit::{AuditAction, BotChange},
    checkpoint::section::{Section, all, item},
    conversations::{Conversation, Kind},
    delivery::{DELIVERY_STREAMS_MAX, StreamId},
    id::{AccountId, MessageId},
    limits::{DAY_US, SECOND_US, shrinkable},
    messages::{MessageMeta, packed::Post},
    outcome::CommandResponse,
    rejection::Rejection,
    sealed::Sealed,
    state::State,
};

/// Outgoing webhooks. A bot has at most one.
pub const WEBHOOKS_MAX: usize = shrinkable(100);
/// Outgoing webhooks of one admin's bots: their share of [`WEBHOOKS_MAX`].
pub const WEBHOOKS_PER_ADMIN_MAX: usize = shrinkable(50);
/// Maximum size of a trigger word, in UTF-8.
pub const TRIGGER_WORD_BYTES_MAX: usize = 64;
/// Maximum size of a sealed URL with its signing key.
pub const ENDPOINT_BYTES_MAX: usize = 4_200;
/// A webhook is paused when its attempts have failed for this long.
pub const PAUSE_AFTER_US: u64 = DAY_US;
/// Messages that one search for the next delivery may skip.
pub const DELIVERY_SCAN_MAX: usize = 1_024;

/// A failure after a longer gap than this starts a new series. Retries are more frequent.
const FAILURE_GAP_US_MAX: u64 = 3_600 * SECOND_US;

const _: () = assert!(WEBHOOKS_MAX <= DELIVERY_STREAMS_MAX, "every webhook has a cursor");

/// The messages that an outgoing webhook receives. New variants are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Trigger {
    /// Every message.
    All,
    /// Messages that mention the bot by name or reply to it, and direct messages.
    Mention,
    /// Messages whose first word is this one. The sender checks that, because the state holds no text.
    Word(String),
}

impl Trigger {
    fn is_valid(&self) -> bool {
        let Self::Word(word) = self else { return true };
        (1..=TRIGGER_WORD_BYTES_MAX).contains(&word.len())
            && !word.contains(|c: char| c.is_whitespace() || c.is_control())
    }
}

/// The result of an attempt to deliver. It names no address, because that is sealed. New variants are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Attempt {
    /// The receiver responded with this HTTP status.
    Status(u16),
    /// The node's outbound policy does not allow the address.
    NotAllowed,
    /// The DNS lookup failed.
    Dns,
    /// The receiver's certificate has an unknown issuer.
    Certificate,
    /// The connection failed or the response was unusable.
    Connection,
    /// The receiver did not respond in time.
    Timeout,
    /// The leader does not have the seal key.
    NoSealKey,
}

impl Attempt {
    /// Whether the receiver accepted the delivery.
    #[must_use]
    pub const fn is_delivered(self) -> bool {
        matches!(self, Self::Status(200..300))
    }
}

/// A bot's outgoing webhook.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Webhook {
    /// Its delivery stream, which survives a change of the URL or trigger.
    pub stream: StreamId,
    /// Its trigger.
    pub trigger: Trigger,
    /// Its URL and signing key.
    pub endpoint: Sealed,
    /// Whether deliveries wait until it is resumed.
    pub paused: bool,
    /// The last reported attempt, with the log time of the report.
    pub last: Option<(u64, Attempt)>,
    /// The log time since which all attempts have failed.
    pub failing_since_us: Option<u64>,
}

impl State {
    /// Sets or replaces a bot's webhook, and resumes it.
    pub(crate) fn set_webhook(
        &mut self,
        entry: Entry,
        by: AccountId,
        name: &str,
        trigger: &Trigger,
        endpoint: &Sealed,
    ) -> ExecResult {
        let bot = self.managed_bot(by, name)?;
        if !trigger.is_valid() {
            return Err(Rejection::TriggerInvalid);
        }
        if endpoint.ciphertext.len() > ENDPOINT_BYTES_MAX {
            return Err(Rejection::Malformed);
        }
        let stream = self.webhooks.get(&bot).map(|webhook| webhook.stream);
        let own = self.bots_of(by).filter(|bot| self.webhooks.contains_key(bot)).count();
        let is_full = self.webhooks.len() >= WEBHOOKS_MAX
            || (own >= WEBHOOKS_PER_ADMIN_MAX && self.has_team_quotas(by));
        if stream.is_none() && is_full {
            return Err(Rejection::TooManyWebhooks);
        }
        let webhook = Webhook {
            stream: stream.unwrap_or(StreamId(entry.index)),
            trigger: trigger.clone(),
            endpoint: endpoint.clone(),
            paused: false,
            last: None,
            failing_since_us: None,
        };
        self.webhooks.insert(bot, webhook);
        self.audit_bot(entry, by, bot, BotChange::WebhookSet);
        Ok((CommandResponse::SettingChanged, None))
    }

    pub(crate) fn remove_webhook(&mut self, entry: Entry, by: AccountId, name: &str) -> ExecResult {
        let bot = self.managed_bot(by, name)?;
        self.webhooks.remove(&bot).ok_or(Rejection::NoSuchHook)?;
        self.audit_bot(entry, by, bot, BotChange::WebhookRemoved);
        Ok((CommandResponse::SettingChanged, None))
    }

    pub(crate) fn pause_webhook(
        &mut self,
        entry: Entry,
        by: AccountId,
        name: &str,
        paused: bool,
    ) -> ExecResult {
        let bot = self.managed_bot(by, name)?;
        let webhook = self.webhooks.get_mut(&bot).ok_or(Rejection::NoSuchHook)?;
        if webhook.paused != paused {
            (webhook.paused, webhook.failing_since_us) = (paused, None);
            self.audit_bot(entry, by, bot, BotChange::WebhookPaused { paused });
        }
        Ok((CommandResponse::SettingChanged, None))
    }

    pub(crate) fn pause_all_webhooks(&mut self) {
        for (bot, webhook) in self.webhooks.clone().iter() {
            self.webhooks.insert(*bot, Webhook { paused: true, ..webhook.clone() });
        }
    }

    /// Stores the leader's results. A log entry has one audit entry, so it pauses at most one webhook; the others
    /// follow at their next failure.
    pub(crate) fn record_attempts(&mut self, entry: Entry, attempts: &[(StreamId, Attempt)]) {
        let (now_us, mut paused) = (entry.time_us, None);
        for &(stream, attempt) in attempts.iter().take(WEBHOOKS_MAX) {
            let Some((bot, _)) = self.webhook_of(stream) else { continue };
            let Some(webhook) = self.webhooks.get_mut(&bot) else { continue };
            let is_recent =
                webhook.last.is_some_and(|(at_us, _)| now_us - at_us <= FAILURE_GAP_US_MAX);
            let since_us = webhook.failing_since_us.filter(|_| is_recent).unwrap_or(now_us);
            webhook.last = Some((now_us, attempt));
            webhook.failing_since_us = (!attempt.is_delivered()).then_some(since_us);
            let is_dead = !attempt.is_delivered() && now_us - since_us >= PAUSE_AFTER_US;
            if is_dead && !webhook.paused && paused.is_none() {
                (webhook.paused, paused) = (true, Some(bot));
            }
        }
        if let Some(bot) = paused {
            let change = BotChange::WebhookPaused { paused: true };
            self.audit_system(entry, AuditAction::Bot { bot, change });
        }
    }

    /// All outgoing webhooks with their bots.
    pub fn webhooks(&self) -> impl Iterator<Item = (AccountId, &Webhook)> {
        self.webhooks.iter().map(|(bot, webhook)| (*bot, webhook))
    }

    /// The webhook that has this stream, with its bot.
    #[must_use]
    pub fn webhook_of(&self, stream: StreamId) -> Option<(AccountId, &Webhook)> {
        self.webhooks().find(|(_, webhook)| webhook.stream == stream)
    }

    /// Whether the bot's webhook may be called: it is not paused, the bot is not suspended, and its manager's
    /// single sign-on has not lapsed.
    #[must_use]
    pub fn is_webhook_enabled(&self, bot: AccountId) -> bool {
        self.is_active(bot)
            && !self.has_stale_sso(bot, self.time_us())
            && self.webhooks.get(&bot).is_some_and(|webhook| !webhook.paused)
    }

    /// The id of the first message after the entry `after` that the bot's webhook may receive.
    ///
    /// After [`DELIVERY_SCAN_MAX`] others it returns the last of those, so that the cursor advances. Check every
    /// result with [`webhook_message`](Self::webhook_message).
    #[must_use]
    pub fn next_for_webhook(&self, bot: AccountId, after: u64) -> Option<MessageId> {
        let trigger = &self.webhooks.get(&bot)?.trigger;
        // The next message of each conversation, by id.
        let mut next = BTreeMap::new();
        for id in self.account_known(bot).conversations.keys() {
            let conversation = self.conversation_known(*id);
            let joined = conversation.members.get(&bot).map_or(0, |member| member.joined);
            let first = conversation.first_sent_after(after.max(joined.saturating_sub(1)));
            next.extend(first.map(|post| (post.index, (conversation, post))));
        }
        for scanned in 1.. {
            let (index, (conversation, post)) = next.pop_first()?;
            if scanned == DELIVERY_SCAN_MAX || self.is_triggered(bot, trigger, conversation, post) {
                return Some(MessageId(index));
            }
            let following = conversation.posts.get(post.seq + 1);
            next.extend(following.map(|post| (post.index, (conversation, post))));
        }
        None
    }

    /// A message, if the bot's webhook may receive it now.
    #[must_use]
    pub fn webhook_message(&self, bot: AccountId, message: MessageId) -> Option<MessageMeta> {
        let trigger = &self.webhooks.get(&bot)?.trigger;
        let (id, post) = self.find(bot, message)?;
        self.is_triggered(bot, trigger, self.conversation_known(id), post).then_some(())?;
        self.message_at(bot, id, post.seq).filter(|meta| meta.body.is_some())
    }

    /// Messages from bots trigger nothing, or two bots could answer each other for ever.
    fn is_triggered(
        &self,
        bot: AccountId,
        trigger: &Trigger,
        conversation: &Conversation,
        post: Post,
    ) -> bool {
        let ordinal = self.account_known(bot).ordinal;
        let is_own = |seq: Option<u64>| {
            seq.and_then(|seq| conversation.posts.get(seq)).is_some_and(|it| it.author == ordinal)
        };
        // A thread-only reply does not mention the thread's participants.
        let is_addressed = || {
            matches!(conversation.kind, Kind::Direct(..))
                || conversation.annotations.mentions.contains(post.seq, ordinal)
                || is_own(post.parent)
                || is_own(conversation.annotations.threads.root_of(post.seq))
        };
        post.text.is_some()
            && !conversation.is_imported(post.seq)
            && (*trigger != Trigger::Mention || is_addressed())
            && self.accounts.author(post.author).is_some_and(|author| !self.is_bot(author))
    }
}

pub(crate) const WEBHOOKS: Section = Section {
    tag: 42,
    name: "webhooks",
    items: |state| all(state.webhooks.iter()),
    load: |state, bytes| {
        let (bot, webhook) = item::<(AccountId, Webhook)>(bytes)?;
        let latest_us = webhook.last.map(|(at_us, _)| at_us).max(webhook.failing_since_us);
        state.accounts.get(bot)?;
        (latest_us <= Some(state.time_us())).then_some(())?;
        state.webhooks.push(bot, webhook).ok()
    },
    check: |state, policy| {
        policy.limit(state.webhooks.len(), WEBHOOKS_MAX);
        for (bot, webhook) in state.webhooks() {
            let mut require = policy.about(bot);
            require("missing_bot", state.bots.contains_key(&bot));
            require("future_index", webhook.stream.0 <= state.applied());
            require(
                "shared_stream",
                state.webhook_of(webhook.stream).is_some_and(|it| it.0 == bot),
            );
            require("invalid_trigger", webhook.trigger.is_valid());
            require("too_large", webhook.endpoint.ciphertext.len() <= ENDPOINT_BYTES_MAX);
        }
    },
};
