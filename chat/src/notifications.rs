//! The rule that decides which messages notify, an account's pause of notifications, which others can see, and its
//! keywords. None of them changes an unread count.
//!
//! The web client's `notify_rule.js` has the same rule. Both are tested against `testdata/notifications.txt`.

use alloc::string::String;

use crate::{
    AccountId, CommandResponse, Event, MessageMeta, Rejection, State,
    apply::{Entry, ExecResult},
    checkpoint::section::{Section, all, item},
    mentions::EVERYONE,
    push::due::NotifyLevel,
    scheduled::check_time,
};

/// Keywords per account.
pub const KEYWORDS_MAX: usize = 20;
/// Maximum size of a keyword, in UTF-8.
pub const KEYWORD_BYTES_MAX: usize = 64;
/// The preference that holds the keywords, separated by commas. It may be longer than other preferences.
pub const KEYWORDS_PREFERENCE: &str = "keywords";

/// A message in relation to one member of its conversation.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Facts {
    /// The member's level for the conversation.
    pub level: NotifyLevel,
    /// The member wrote it.
    pub is_own: bool,
    /// It is deleted, or hidden for the member.
    pub is_deleted: bool,
    /// It is read: a thread-only reply by its thread's marker, and any other message by its conversation's.
    pub is_read: bool,
    /// It is a reply that appears only in its thread.
    pub is_thread_only: bool,
    /// The member follows its thread.
    pub is_following: bool,
    /// It mentions the member in any way but `@here`.
    pub is_mentioned: bool,
    /// It has one of the member's keywords.
    pub has_keyword: bool,
    /// It has `@here`, and the member is online.
    pub is_here_while_online: bool,
}

/// The most specific reason why a message notifies.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Reason {
    /// It is a thread-only reply in a followed thread.
    Thread,
    /// It mentions the member.
    Mention,
    /// It has a keyword.
    Keyword,
    /// Every message of the conversation notifies.
    Level,
}

/// Decides whether a message notifies. Pauses and quiet hours apply afterwards.
#[must_use]
pub fn reason(facts: Facts) -> Option<Reason> {
    if facts.is_own || facts.is_deleted || facts.is_read || facts.level == NotifyLevel::None {
        None
    } else if facts.is_thread_only {
        facts.is_following.then_some(Reason::Thread)
    } else if facts.is_mentioned || facts.is_here_while_online {
        Some(Reason::Mention)
    } else if facts.has_keyword {
        Some(Reason::Keyword)
    } else {
        (facts.level == NotifyLevel::All).then_some(Reason::Level)
    }
}

/// Validates a list of keywords.
///
/// # Errors
/// [`Rejection::KeywordsInvalid`].
pub fn check_keywords<'a>(words: impl Iterator<Item = &'a str>) -> Result<(), Rejection> {
    let is_valid = |(number, word): (usize, &str)| {
        number < KEYWORDS_MAX
            && (1..=KEYWORD_BYTES_MAX).contains(&word.len())
            && !word.contains(|c: char| c == ',' || c.is_control())
    };
    words.enumerate().all(is_valid).ok_or(Rejection::KeywordsInvalid)
}

impl State {
    /// The facts of a message for an active member of its conversation. The state has neither texts nor presence, so
    /// the caller supplies the last two arguments.
    #[must_use]
    pub fn notify_facts(
        &self,
        account: AccountId,
        message: &MessageMeta,
        has_keyword: bool,
        is_online: bool,
    ) -> Option<Facts> {
        let MessageMeta { conversation: id, seq, author, .. } = *message;
        let conversation = self.conversations.get(&id)?;
        let member = conversation.members.get(&account).filter(|_| self.is_active(account))?;
        let (reader, annotations) = (self.account_known(account), &conversation.annotations);
        let (threads, mentions) = (&annotations.threads, &annotations.mentions);
        let is_thread_only = threads.thread_only.contains(seq);
        let follow = threads.root_of(seq).and_then(|root| reader.follows.get(&(id, root)));
        let marker = follow.filter(|_| is_thread_only).map_or(member.read_upto, |it| it.read_upto);
        let is_here = mentions.is_only_here(seq, reader.ordinal);
        Some(Facts {
            level: self.notify_level(account, id),
            is_own: author == account,
            is_deleted: self.message_at(account, id, seq)?.body.is_none(),
            is_read: seq <= marker,
            is_thread_only,
            is_following: follow.is_some(),
            is_mentioned: mentions.contains(seq, reader.ordinal)
                || (mentions.contains(seq, EVERYONE) && !is_here),
            has_keyword,
            is_here_while_online: is_here && is_online,
        })
    }

    pub(crate) fn pause(
        &mut self,
        entry: Entry,
        account: AccountId,
        until_us: Option<u64>,
    ) -> ExecResult {
        let before = match until_us {
            Some(until_us) => self.pauses.insert(account, check_time(entry, until_us)?),
            None => self.pauses.remove(&account),
        };
        let event = Event::AccountChanged { index: entry.index, account };
        Ok((CommandResponse::SettingChanged, (before != until_us).then_some(event)))
    }

    /// The end of an account's last pause, which may have passed.
    #[must_use]
    pub fn paused_until_us(&self, account: AccountId) -> Option<u64> {
        self.pauses.get(&account).copied()
    }

    pub(crate) fn set_keywords(
        &mut self,
        entry: Entry,
        account: AccountId,
        words: &[String],
    ) -> ExecResult {
        check_keywords(words.iter().map(String::as_str))?;
        self.store_preference(entry, account, KEYWORDS_PREFERENCE, &words.join(","))
    }

    /// Each account's keywords, separated by commas. Visits every preference.
    pub fn keywords(&self) -> impl Iterator<Item = (AccountId, &str)> {
        let lists = self.preferences.iter().filter(|((_, key), _)| key == KEYWORDS_PREFERENCE);
        lists.map(|((account, _), list)| (*account, list.as_str()))
    }
}

pub(crate) const PAUSES: Section = Section {
    tag: 69,
    name: "pauses",
    items: |state| all(state.pauses.iter()),
    load: |state, bytes| {
        let (account, until_us) = item::<(AccountId, u64)>(bytes)?;
        state.accounts.get(account)?;
        state.pauses.push(account, until_us).ok()
    },
    check: |state, policy| {
        for &account in state.pauses.keys() {
            policy.require(account, "deleted_account", state.is_undeleted(account));
        }
    },
};
