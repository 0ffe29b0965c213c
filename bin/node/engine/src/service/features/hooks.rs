//! Incoming webhooks: their management, admission control, and posting.
//!
//! Alerts come in storms. The limits here let a storm through without delaying people's messages.

use std::{
    net::IpAddr,
    sync::{Mutex, PoisonError},
    time::Duration,
};

use chat::{
    BotAction, ConversationId, Rejection, RequestId, SessionId, TokenHash,
    api_tokens::TokenScope,
    bots::incoming::{HookView, NewHook},
};
use slack_format::PayloadError;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::{Instant, sleep_until, timeout_at},
};

use super::{
    api_tokens::{before, clamp_label},
    bots::lookup_bot_name,
    channel::lookup_channel_name,
    session::generate_token,
};
use crate::{
    config::{Limits, size},
    service::{
        Caller, Kind, RequestContext, ServiceError,
        admission::{concurrency::KeyPermit, rate_limit::TokenBuckets, shares::InFlightLimit},
        context::page_size,
    },
};

/// Maximum size of a request body.
pub const HOOK_BODY_BYTES_MAX: usize = 1 << 20;
/// Sustained posts per second of one webhook, on one node.
pub const HOOK_POSTS_PER_S: u32 = 100;
/// Posts that one webhook may send at once.
pub const HOOK_BURST_MAX: u32 = 1_000;
/// The interval between the posts of all webhooks on one node. Without it a storm takes all CPU time, and people's
/// messages wait for the scheduler.
const POST_INTERVAL: Duration = Duration::from_millis(2);
/// Maximum time that a post waits for its turn.
const POST_WAIT_MAX: Duration = Duration::from_millis(2_500);
/// Posts of all webhooks that are committed at a time. The others wait, so a person's message never
/// queues behind more than these.
const POSTING_MAX: usize = 16;

/// The rejections of an idempotency key that mean that nothing was posted now.
const UNUSABLE_ID: [Rejection; 3] =
    [Rejection::RequestIdAhead, Rejection::RequestIdExpired, Rejection::RequestIdConflict];

/// The limits on incoming webhooks.
#[derive(Debug)]
pub(crate) struct HookLimits {
    all: InFlightLimit<()>,
    each: InFlightLimit<SessionId>,
    rate: TokenBuckets<SessionId>,
    next_turn: Mutex<Instant>,
    posting: Semaphore,
}

impl HookLimits {
    pub(crate) fn new(limits: &Limits) -> Self {
        let (requests, bytes) =
            (size(limits.queued_requests) / 4, size(limits.in_flight_bytes) / 4);
        Self {
            all: InFlightLimit::new(requests, bytes),
            each: InFlightLimit::new(requests, bytes / 2),
            rate: TokenBuckets::new(
                HOOK_BURST_MAX.into(),
                Duration::from_secs(1) / HOOK_POSTS_PER_S * HOOK_BURST_MAX,
            ),
            next_turn: Mutex::new(Instant::now()),
            posting: Semaphore::new(POSTING_MAX),
        }
    }

    /// Reserves the time at which a post may start, unless that is too late.
    fn take_turn(&self, now: Instant) -> Option<Instant> {
        let mut next_turn = self.next_turn.lock().unwrap_or_else(PoisonError::into_inner);
        let turn = Some(now.max(*next_turn)).filter(|turn| *turn < now + POST_WAIT_MAX)?;
        *next_turn = turn + POST_INTERVAL;
        Some(turn)
    }

    fn count(&self, hook: SessionId, now: Instant) -> Result<(), ServiceError> {
        self.rate
            .take(hook, now.into_std())
            .map_err(|_wait| ServiceError::too_fast("this webhook posts too often"))
    }
}

/// An authenticated request to a webhook, with the capacity that it holds.
#[derive(Debug)]
pub struct HookRequest {
    caller: Caller,
    channel: ConversationId,
    _held: (OwnedSemaphorePermit, [KeyPermit<()>; 2], [KeyPermit<SessionId>; 2]),
}

impl RequestContext {
    /// Creates an incoming webhook. Returns it with its secret URL, which cannot be retrieved again.
    ///
    /// # Errors
    /// The caller lacks the permission, the channel or bot does not exist, or the label is invalid.
    pub async fn create_hook(
        &self,
        caller: Caller,
        request: RequestId,
        channel: &str,
        label: &str,
        bot: Option<&str>,
    ) -> Result<(HookView, String), ServiceError> {
        let (secret, token_hash) = generate_token()?;
        let (channel, bot) = (lookup_channel_name(channel)?, bot.map(lookup_bot_name).transpose()?);
        let new = NewHook { channel, label: clamp_label(label), bot, token_hash };
        let id = self.issue_token(caller, request, BotAction::CreateHook(new)).await?;
        let created = self.read_state(|state| state.hooks(caller.account, before(id), 1))?.pop();
        let url = format!("{}/v1/hooks/{secret}", self.service.address().trim_end_matches('/'));
        Ok((created.filter(|hook| hook.id == id).ok_or(Rejection::NoSuchHook)?, url))
    }

    /// Lists the incoming webhooks that the caller may see, oldest first, with the cursor of the next page.
    ///
    /// # Errors
    /// The caller lacks the permission, or `limit` is too large.
    pub async fn hooks(
        &self,
        caller: Caller,
        after: SessionId,
        limit: Option<usize>,
    ) -> Result<(Vec<HookView>, Option<SessionId>), ServiceError> {
        caller.require_session()?;
        self.barrier().await?;
        let limit = page_size(limit)?;
        let items = self.read_state(|state| state.hooks(caller.account, after, limit))?;
        let next = items.last().map(|last| last.id).filter(|_| items.len() == limit);
        Ok((items, next))
    }

    /// Revokes an incoming webhook.
    ///
    /// # Errors
    /// The caller lacks the permission, or the webhook does not exist.
    pub async fn revoke_hook(
        &self,
        caller: Caller,
        request: RequestId,
        hook: SessionId,
    ) -> Result<(), ServiceError> {
        self.execute_bot_action(caller, request, BotAction::RevokeHook { hook }).await.map(drop)
    }

    /// Authenticates a request to a webhook and reserves capacity for `bytes`, before its body is read.
    ///
    /// # Errors
    /// The webhook does not exist, or a limit is reached.
    pub async fn admit_hook(
        &self,
        token: TokenHash,
        from: IpAddr,
        bytes: usize,
    ) -> Result<HookRequest, ServiceError> {
        let (caller, channel) = match self.find_hook(token) {
            Some(found) => found,
            None => {
                // The webhook may be so new that this node has not applied it.
                let _held = self.service.charge_request(None, from, 1)?;
                self.barrier().await?;
                self.find_hook(token).ok_or(Rejection::NoSuchHook)?
            }
        };
        // The fold would remember its rejection, and give it to every retry with the same id.
        if self.read_untracked(|state| state.is_locked(channel)) {
            return Err(Rejection::ConversationLocked.into());
        }
        let limits = &self.service.shared.hooks;
        let each = limits.each.take(caller.session, bytes, "a webhook")?;
        let held = (self.service.reserve(bytes)?, limits.all.take((), bytes, "webhooks")?, each);
        limits.count(caller.session, Instant::now())?;
        Ok(HookRequest { caller, channel, _held: held })
    }

    fn find_hook(&self, token: TokenHash) -> Option<(Caller, ConversationId)> {
        let now_us = self.service.clock_us();
        let (account, session, scope) =
            self.read_untracked(|state| state.api_token(&token, now_us))?;
        let TokenScope::Post(channel) = scope else { return None };
        Some((Caller { account, session, scope: Some(scope), is_guest: false }, channel))
    }

    /// Converts a Slack payload and posts it. Returns when the message is on a quorum's disks.
    ///
    /// # Errors
    /// The payload is invalid or empty, the bot cannot post to the channel, or the write timed out.
    pub async fn post_to_hook(
        &self,
        hook: HookRequest,
        request: RequestId,
        body: Vec<u8>,
    ) -> Result<Vec<String>, ServiceError> {
        let busy = || ServiceError::unavailable("busy", "too many webhook posts are waiting");
        let limits = &self.service.shared.hooks;
        sleep_until(limits.take_turn(Instant::now()).ok_or_else(busy)?).await;
        // Before the permit, or the large payloads of one bot would hold them all while they wait.
        let converted = self
            .run_text_job(hook.caller.account, body.len(), move || slack_format::webhook(&body));
        let message = converted.await?.map_err(payload_error)?;
        let permit = timeout_at(self.deadline, limits.posting.acquire()).await;
        let _permit = permit.ok().and_then(Result::ok).ok_or_else(busy)?;
        let post =
            |request, message| self.post_as_bot(hook.caller, request, hook.channel, message, None);
        match post(request_of_hook(request, hook.caller.session)?, message.clone()).await {
            // A possible duplicate is better than a lost alert.
            Err(error) if UNUSABLE_ID.iter().any(|it| it.code() == error.code) => {
                post(self.service.request_id()?, message).await
            }
            result => result,
        }
    }
}

/// Request ids belong to an account, but a sender may use one key for two webhooks of the same bot.
fn request_of_hook(request: RequestId, hook: SessionId) -> Result<RequestId, Rejection> {
    RequestId::from_bytes((u128::from_be_bytes(request.bytes()) ^ u128::from(hook.0)).to_be_bytes())
}

fn payload_error(error: PayloadError) -> ServiceError {
    let (code, message) = match error {
        PayloadError::Invalid => ("invalid_payload", "the payload is neither JSON nor a form"),
        PayloadError::NoText => ("no_text", "the payload has no text"),
    };
    ServiceError::new(Kind::Malformed, code, message, "send a JSON object with `text`")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_hook_gets_a_burst_and_then_its_rate() {
        let (limits, start) = (HookLimits::new(&Limits::DEFAULT), Instant::now());
        let admitted = |hook, seconds| {
            let now = start + Duration::from_secs(seconds);
            (0..).find(|_| limits.count(SessionId(hook), now).is_err())
        };
        assert_eq!((admitted(1, 0), admitted(2, 0)), (Some(HOOK_BURST_MAX), Some(HOOK_BURST_MAX)));
        assert_eq!(admitted(1, 1), Some(HOOK_POSTS_PER_S));
        assert_eq!(admitted(3, 60), Some(HOOK_BURST_MAX));
        assert_eq!(limits.rate.len(), 1, "idle hooks are forgotten");
    }

    #[test]
    fn posts_are_spaced_and_a_whole_burst_gets_its_turn() {
        let limits = HookLimits::new(&Limits::DEFAULT);
        let now = Instant::now();
        let turns: Vec<_> = std::iter::from_fn(|| limits.take_turn(now)).collect();
        assert_eq!((turns[0], turns[1]), (now, now + POST_INTERVAL));
        assert_eq!(turns.last(), Some(&(now + POST_WAIT_MAX - POST_INTERVAL)));
        assert!(turns.len() >= HOOK_BURST_MAX as usize);
    }

    #[test]
    fn all_hooks_together_take_a_quarter_of_the_queue() {
        let limits = HookLimits::new(&Limits::DEFAULT);
        let held: Vec<_> = std::iter::from_fn(|| limits.all.take((), 1, "webhooks").ok()).collect();
        assert_eq!(held.len(), size(Limits::DEFAULT.queued_requests) / 4);
    }
}
