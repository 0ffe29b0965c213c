//! Matches the keywords of all accounts in one pass over a text. The rules are those of the web client's `keywords.js`.

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{DefaultHasher, Hash as _, Hasher as _},
};

use aho_corasick::AhoCorasick;
use chat::{
    AccountId, State,
    normalize::{marks::MARKS, words::is_word},
    notifications::KEYWORDS_MAX,
};
use unicode_normalization::UnicodeNormalization as _;

#[derive(Debug, Default)]
pub(crate) struct Keywords {
    /// The hash of the lists from which the automaton was built.
    hash: u64,
    automaton: Option<AhoCorasick>,
    /// Pairs of a pattern and an account that has it, sorted.
    accounts: Vec<(usize, AccountId)>,
}

fn normalized(text: &str) -> String {
    text.nfkc().filter(|c| !MARKS.contains(c)).collect::<String>().to_lowercase()
}

impl Keywords {
    /// Builds the automaton again if any keyword has changed.
    pub(crate) fn update(&mut self, state: &State) {
        let mut hasher = DefaultHasher::new();
        state.keywords().for_each(|list| list.hash(&mut hasher));
        if self.hash == hasher.finish() {
            return;
        }
        *self = Self { hash: hasher.finish(), ..Self::default() };
        let mut words = BTreeMap::<_, Vec<_>>::new();
        for (account, list) in state.keywords() {
            for word in
                list.split(',').take(KEYWORDS_MAX).map(normalized).filter(|word| !word.is_empty())
            {
                words.entry(word).or_default().push(account);
            }
        }
        for (pattern, accounts) in words.values().enumerate() {
            self.accounts.extend(accounts.iter().map(|account| (pattern, *account)));
        }
        // Building fails only with billions of states.
        self.automaton =
            AhoCorasick::new(words.into_keys()).ok().filter(|it| it.patterns_len() > 0);
    }

    /// The accounts with a keyword that occurs as a whole word. The text is read only if anybody has keywords.
    pub(crate) fn matches(&self, read: impl FnOnce() -> Option<String>) -> Vec<AccountId> {
        let Some(automaton) = &self.automaton else { return Vec::new() };
        let text = normalized(&read().unwrap_or_default());
        let is_boundary = |at| {
            text.split_at_checked(at).is_some_and(|(before, after)| {
                !(before.ends_with(is_word) && after.starts_with(is_word))
            })
        };
        let found = automaton
            .find_overlapping_iter(&text)
            .filter(|it| is_boundary(it.start()) && is_boundary(it.end()));
        let patterns: BTreeSet<_> = found.map(|it| it.pattern().as_usize()).collect();
        let start = |pattern| self.accounts.partition_point(|(of, _)| *of < pattern);
        patterns
            .into_iter()
            .flat_map(|it| &self.accounts[start(it)..start(it + 1)])
            .map(|(_, account)| *account)
            .collect()
    }
}
