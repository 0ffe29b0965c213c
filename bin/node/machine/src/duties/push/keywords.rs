//! The keywords of all accounts, which are matched in one pass over a text.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use chat::{AccountId, State};

#[derive(Debug, Default)]
pub(crate) struct Keywords {
    /// The hash of the lists from which the set was built.
    hash: u64,
    /// `None` if nobody has keywords.
    set: Option<words::Keywords<AccountId>>,
}

impl Keywords {
    /// Builds the set again if any keyword has changed.
    pub(crate) fn update(&mut self, state: &State) {
        let mut hasher = DefaultHasher::new();
        state.keywords().for_each(|list| list.hash(&mut hasher));
        if self.hash == hasher.finish() {
            return;
        }
        let keywords = state.keywords().flat_map(|(account, list)| {
            words::split_keywords(list).map(move |word| (account, word))
        });
        let set = Some(words::Keywords::new(keywords)).filter(|set| !set.is_empty());
        *self = Self { hash: hasher.finish(), set };
    }

    /// The accounts with a keyword in one of a message's readings. It is read only if anybody has keywords.
    pub(crate) fn matches(&self, read: impl FnOnce() -> Vec<String>) -> Vec<AccountId> {
        let Some(set) = &self.set else { return Vec::new() };
        read().iter().flat_map(|text| set.owners_in(text)).collect()
    }
}
