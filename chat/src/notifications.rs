//! An account's pause of notifications, which others can see, and its keywords. Neither changes an unread count.

use alloc::string::String;

use crate::{
    AccountId, CommandResponse, Event, Rejection, State,
    apply::{Entry, ExecResult},
    checkpoint::section::{Section, all, item},
    scheduled::check_time,
};

/// Keywords per account.
pub const KEYWORDS_MAX: usize = 20;
/// Maximum size of a keyword, in UTF-8.
pub const KEYWORD_BYTES_MAX: usize = 64;
/// The preference that holds the keywords, separated by commas. It may be longer than other preferences.
pub const KEYWORDS_PREFERENCE: &str = "keywords";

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
    words.enumerate().all(is_valid).then_some(()).ok_or(Rejection::KeywordsInvalid)
}

impl State {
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
