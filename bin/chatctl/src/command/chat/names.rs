//! The names that Tab completes: users, user groups, channels and commands.

use std::collections::BTreeSet;

use crate::{Client, ClientError, PAGE_ITEMS_MAX, Page};

/// Maximum number of names. Further ones are not completed.
const NAMES_MAX: usize = 50_000;

/// Names with their sign: `@`, `#` or `/`.
#[derive(Debug, Default)]
pub(super) struct Names(BTreeSet<String>);

impl Names {
    /// Loads every list that the account may read.
    pub(super) async fn load(client: &Client) -> Self {
        let (mut names, limit) = (Self::default(), Some(PAGE_ITEMS_MAX));
        for command in client.slash_commands().await.unwrap_or_default() {
            names.add('/', &command.name);
        }
        let groups = async |after: Option<&str>| client.user_groups(after).await;
        names.add_pages('@', groups, |it| Some(it.name)).await;
        let channels = async |after: Option<&str>| client.channels(None, after, limit).await;
        names.add_pages('#', channels, |it| Some(it.name)).await;
        let users =
            async |after: Option<&str>| client.filter_people(&[], after, PAGE_ITEMS_MAX).await;
        names.add_pages('@', users, |it| (!it.deleted).then_some(it.name)).await;
        names
    }

    async fn add_pages<T>(
        &mut self,
        sign: char,
        fetch: impl AsyncFn(Option<&str>) -> Result<Page<T>, ClientError>,
        name: impl Fn(T) -> Option<String>,
    ) {
        let mut after = None;
        while let Ok(page) = fetch(after.as_deref()).await {
            page.items.into_iter().filter_map(&name).for_each(|name| self.add(sign, &name));
            after = page.next;
            if after.is_none() || self.0.len() == NAMES_MAX {
                return;
            }
        }
    }

    /// Adds a name, unless it is not a valid one, such as "deleted user".
    pub(super) fn add(&mut self, sign: char, name: &str) {
        if self.0.len() < NAMES_MAX && chat::limits::is_name(name) {
            self.0.insert(format!("{sign}{name}"));
        }
    }

    pub(super) fn remove(&mut self, sign: char, name: &str) {
        self.0.remove(&format!("{sign}{name}"));
    }

    pub(super) fn merge(&mut self, other: Self) {
        self.0.extend(other.0.into_iter().take(NAMES_MAX - self.0.len()));
    }

    /// Returns the text before the last word of `head`, and the names that start with that word. A word without a
    /// sign is a user or a channel.
    pub(super) fn complete<'a>(&self, head: &'a str) -> (&'a str, Vec<String>) {
        let rest = head.trim_end_matches(|c: char| c.is_alphanumeric() || "._-".contains(c));
        let before = if rest == "/" { "" } else { rest.strip_suffix(['@', '#']).unwrap_or(rest) };
        let word = head.split_at(before.len()).1.to_ascii_lowercase();
        let prefixes = match word.chars().next() {
            None => Vec::new(),
            Some('@' | '#' | '/') => vec![word],
            Some(_) => vec![format!("@{word}"), format!("#{word}")],
        };
        let matches = prefixes.iter().flat_map(|prefix| {
            self.0.range(prefix.clone()..).take_while(move |name| name.starts_with(prefix))
        });
        (before, matches.cloned().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_word_is_completed_by_its_sign() {
        let mut names = Names::default();
        for (sign, name) in [('@', "gus"), ('#', "general"), ('/', "go"), ('@', "g\x1b[2J")] {
            names.add(sign, name);
        }
        for (head, before, candidates) in [
            ("漢 (@G", "漢 (", &["@gus"][..]),
            ("/go #", "/go ", &["#general"]),
            ("hi g", "hi ", &["@gus", "#general"]),
            ("/g", "", &["/go"]),
            ("hi ", "hi ", &[]),
            ("grüg", "", &[]),
        ] {
            let found = names.complete(head);
            assert!(found.0 == before && found.1 == candidates, "{head}: {found:?}");
        }
    }

    #[test]
    fn the_number_of_names_is_limited() {
        let (mut names, mut more) = (Names::default(), Names::default());
        (0..=NAMES_MAX).for_each(|number| names.add('@', &format!("u{number}")));
        more.add('#', "more");
        names.merge(more);
        assert_eq!(names.0.len(), NAMES_MAX);
    }
}
