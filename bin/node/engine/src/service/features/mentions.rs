//! Resolves the mentions of a new message to accounts.
//!
//! Mentions are resolved once, when a message is sent, and stored in the log. The parsing rules can therefore change.

use std::collections::BTreeMap;

use chat::{AccountId, limits::MENTIONS_MAX};

use crate::markdown::{self, EVERYONE, Kind};

/// The people that a text mentions.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Mentioned {
    /// The first [`MENTIONS_MAX`] accounts, in order of appearance.
    pub(crate) accounts: Vec<AccountId>,
    pub(crate) everyone: bool,
}

/// Finds the mentions in a text. `find` looks up a lowercase username.
pub(crate) fn resolve(text: &str, find: impl Fn(&str) -> Option<AccountId>) -> Mentioned {
    let mut mentioned = Mentioned::default();
    if !text.contains('@') {
        return mentioned;
    }
    let mut known = BTreeMap::new();
    let nodes = markdown::parse(text, &mut |name| {
        name == EVERYONE || known.entry(name.to_owned()).or_insert_with(|| find(name)).is_some()
    });
    let mentions =
        markdown::descendants(&nodes).into_iter().filter(|node| node.kind == Kind::Mention);
    for name in mentions.filter_map(|node| node.value.as_deref()) {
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
    fn each_account_is_mentioned_once() {
        let Mentioned { accounts, everyone } = mentioned("@u2 @nobody @U1, @u2 `@u3`");
        assert_eq!((accounts, everyone), (vec![AccountId(2), AccountId(1)], false));
    }

    #[test]
    fn names_past_the_limit_are_ignored_but_everyone_is_not() {
        let names: Vec<_> = (0..=MENTIONS_MAX).map(|number| format!("@u{number}")).collect();
        let Mentioned { accounts, everyone } = mentioned(&(names.join(" ") + " @here"));
        assert_eq!((accounts.len(), everyone), (MENTIONS_MAX, true));
    }
}
