//! Resolves the mentions of a new message to accounts.
//!
//! Mentions are resolved once, when a message is sent, and stored in the log. The parsing rules can therefore change.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use chat::{
    AccountId,
    limits::{self, MENTIONS_MAX},
    mentions::HERE,
    normalize,
};
use slack_format::api::Broadcast;
use words::Normalized;

use crate::{
    markdown::{self, EVERYONE, Kind},
    service::{Caller, RequestContext, Service, ServiceError, admission::rate_limit::TokenBuckets},
};

/// The people that a text mentions.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Mentioned {
    /// The first [`MENTIONS_MAX`] accounts, in order of appearance.
    pub(crate) accounts: Vec<AccountId>,
    pub(crate) everyone: bool,
    /// Whether it mentions everyone by another word than `@here`.
    pub(crate) includes_away: bool,
}

/// The signs that begin a mention.
const SIGNS: [char; 2] = ['@', '＠'];
/// Messages per account and minute whose groups have more members than a message could name.
const LARGE_MENTIONS_PER_MINUTE: u64 = 120;

/// The rate limit for mentions of large groups, because the state stores an entry for each member.
#[derive(Debug)]
pub(crate) struct LargeMentions(TokenBuckets<AccountId>);

impl Default for LargeMentions {
    fn default() -> Self {
        Self(TokenBuckets::new(LARGE_MENTIONS_PER_MINUTE, Duration::from_mins(1)))
    }
}

impl LargeMentions {
    fn admit(&self, author: AccountId, reach: usize, now: Instant) -> Result<(), ServiceError> {
        let is_admitted = reach <= MENTIONS_MAX || self.0.take(author, now).is_ok();
        if is_admitted {
            Ok(())
        } else {
            Err(ServiceError::too_fast("you mention large groups too often"))
        }
    }
}

impl Service {
    /// Returns the `mentions` and `everyone` of a new message.
    pub(crate) fn mentions_in(&self, author: AccountId, text: &str) -> (Vec<AccountId>, bool) {
        let Mentioned { mut accounts, everyone, includes_away } = resolve(text, |name| {
            let state = self.inner.fold.state();
            state.find_user(author, name).or_else(|| state.find_user_group(author, name))
        });
        accounts.extend((everyone && !includes_away).then_some(HERE));
        (accounts, everyone)
    }
}

impl RequestContext {
    /// Like [`Service::mentions_in`], under the author's limits, and no wider than `broadcast`.
    pub(crate) async fn admit_mentions(
        &self,
        author: AccountId,
        text: &str,
        broadcast: Broadcast,
    ) -> Result<(Vec<AccountId>, bool), ServiceError> {
        if !text.contains(SIGNS) {
            return Ok((Vec::new(), false));
        }
        let (service, owned) = (self.service.clone(), text.to_owned());
        let job =
            self.run_text_job(author, text.len(), move || service.mentions_in(author, &owned));
        let (mut mentions, mut everyone) = Box::pin(job).await?;
        if broadcast < Broadcast::Everyone {
            everyone &= broadcast == Broadcast::Here;
            mentions.retain(|it| *it != HERE);
            mentions.extend(everyone.then_some(HERE));
        }
        if !mentions.is_empty() {
            let reach = self.service.inner.fold.state().group_reach(&mentions);
            self.service.shared.large_mentions.admit(author, reach, Instant::now())?;
        }
        Ok((mentions, everyone))
    }

    /// Parses a text as a message that is sent now. Every user or group that the caller knows is a mention. Returns the tree,
    /// and the names of the groups.
    ///
    /// # Errors
    /// The text could not be sent.
    pub fn preview(
        &self,
        Caller { account, .. }: Caller,
        text: &str,
    ) -> Result<(Vec<markdown::Node>, Vec<String>), ServiceError> {
        let (text, mut groups) = (normalize::text(text), Vec::new());
        limits::text(&text)?;
        let nodes = markdown::parse(&text, &mut |name| {
            let (user, group) = self.read_untracked(|state| {
                (state.find_user(account, name), state.find_user_group(account, name))
            });
            groups.extend(group.map(|_| name.to_owned()));
            name == EVERYONE || user.or(group).is_some()
        });
        groups.sort_unstable();
        groups.dedup();
        Ok((nodes, groups))
    }
}

/// Whether a mention of everyone is written as `@here`.
pub(super) fn is_here(typed: &str) -> bool {
    Normalized::of(typed).plain == " here "
}

/// Finds the mentions in a text. `find` looks up a lowercase username.
pub(crate) fn resolve(text: &str, find: impl Fn(&str) -> Option<AccountId>) -> Mentioned {
    let mut mentioned = Mentioned::default();
    if !text.contains(SIGNS) {
        return mentioned;
    }
    let mut known = BTreeMap::new();
    let nodes = markdown::parse(text, &mut |name| {
        name == EVERYONE || known.entry(name.to_owned()).or_insert_with(|| find(name)).is_some()
    });
    let mentions =
        markdown::descendants(&nodes).into_iter().filter(|node| node.kind == Kind::Mention);
    for (name, typed) in mentions.filter_map(|node| Some((node.value.as_deref()?, &node.text))) {
        mentioned.includes_away |= name == EVERYONE && !is_here(typed);
        mentioned.everyone |= name == EVERYONE;
        // Removing the name counts each account once.
        mentioned.accounts.extend(known.remove(name).flatten());
    }
    mentioned.accounts.truncate(MENTIONS_MAX);
    mentioned
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mentioned(text: &str) -> Mentioned {
        resolve(text, |name| name.strip_prefix('u')?.parse().ok().map(AccountId))
    }

    #[test]
    fn only_large_groups_are_rate_limited() {
        let (limit, now) = (LargeMentions::default(), Instant::now());
        let refused = |author, reach| {
            (0..1_000).find(|_| limit.admit(AccountId(author), reach, now).is_err())
        };
        assert_eq!(
            [1, 2].map(|author| refused(author, MENTIONS_MAX + 1)),
            [Some(LARGE_MENTIONS_PER_MINUTE); 2]
        );
        assert_eq!(refused(1, MENTIONS_MAX), None);
    }

    #[test]
    fn each_account_is_mentioned_once() {
        let Mentioned { accounts, everyone, .. } = mentioned("@u2 @nobody @U1, @u2 `@u3`");
        assert_eq!((accounts, everyone), (vec![AccountId(2), AccountId(1)], false));
    }

    #[test]
    fn mentions_are_found_as_people_type_them() {
        for text in [
            "＠u1 ＠u2 確認",
            "＠ｕ１と@u2１０時",
            "@u1+@u2",
            "@u1&@u2",
            "សូម@u1មើល@u2ကြည့်",
            "OK＠u1、＠U2",
        ] {
            assert_eq!(mentioned(text).accounts, [AccountId(1), AccountId(2)], "{text}");
        }
        for text in ["a+@u1", "cafe\u{301}@u1", "＠ｕ１ｘ"] {
            assert_eq!(mentioned(text), Mentioned::default(), "{text}");
        }
        let Mentioned { everyone, includes_away, .. } = mentioned("＠here");
        assert!(everyone && !includes_away);
    }

    #[test]
    fn names_past_the_limit_are_ignored_but_everyone_is_not() {
        let names: Vec<_> = (0..=MENTIONS_MAX).map(|number| format!("@u{number}")).collect();
        let Mentioned { accounts, everyone, .. } = mentioned(&(names.join(" ") + " @here"));
        assert_eq!((accounts.len(), everyone), (MENTIONS_MAX, true));
    }
}
