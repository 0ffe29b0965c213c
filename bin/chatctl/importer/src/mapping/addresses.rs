//! Finds the email address of an imported account in a mapping, which may be that of another export.

use std::collections::{BTreeMap, BTreeSet};

use chat::import::{Earlier, SourceId};

use super::{Mapping, UserEntry};
use crate::source_key::{self, Part};

/// The address to which an account's claim link is sent.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Address<'a> {
    /// The address.
    pub email: &'a str,
    /// False if only names connect it with the account.
    pub is_confirmed: bool,
}

/// The addresses of a mapping, checked against what the imports have recorded.
#[derive(Debug)]
pub struct Addresses<'a> {
    /// The mapping's entries with their keys, by the username that each gives.
    by_username: BTreeMap<&'a str, (&'a str, &'a UserEntry)>,
    /// The mapping's addresses, by the hashes of the entry's key and of the address.
    by_hashes: BTreeMap<(Part, Part), &'a str>,
    /// The sources of each account, by its username.
    sources: BTreeMap<&'a str, Vec<SourceId>>,
    /// The generation in which each name was last given to somebody, by workspace.
    generations: BTreeMap<(u64, Part), u32>,
    /// The workspaces that know every user of the mapping. For any other, it is from an export that was not imported.
    workspaces: BTreeSet<u64>,
}

impl<'a> Addresses<'a> {
    /// Indexes a mapping and the list of earlier imports.
    #[must_use]
    pub fn new(mapping: &'a Mapping, earlier: &'a [Earlier]) -> Self {
        let (mut by_username, mut by_hashes) = (BTreeMap::new(), BTreeMap::new());
        for (key, entry) in &mapping.users {
            by_username.extend(entry.name.as_deref().map(|name| (name, (key.as_str(), entry))));
            let name = source_key::name(&source_key::plain(key));
            let email = entry.email.as_deref();
            by_hashes
                .extend(email.and_then(|it| Some(((name, source_key::hash_address(it)?), it))));
        }
        let (mut sources, mut generations) = (BTreeMap::<_, Vec<_>>::new(), BTreeMap::new());
        for account in earlier.iter().filter(|it| it.progress.is_none()) {
            let Some(source) = account.source else { continue };
            sources.entry(account.name.trim_start_matches('@')).or_default().push(source);
            let newest =
                generations.entry((source.workspace.0, source_key::name(&source.key))).or_insert(0);
            *newest = source_key::generation(&source.key).max(*newest);
        }
        let names: Vec<_> =
            mapping.users.keys().map(|key| source_key::name(&source_key::plain(key))).collect();
        let mut workspaces: BTreeSet<_> =
            generations.keys().map(|(workspace, _)| *workspace).collect();
        workspaces.retain(|it| names.iter().all(|name| generations.contains_key(&(*it, *name))));
        Self { by_username, by_hashes, sources, generations, workspaces }
    }

    /// The address of an account, if the mapping has one that nothing contradicts.
    #[must_use]
    pub fn get(&self, username: &str, display_name: Option<&str>) -> Option<Address<'a>> {
        let sources = self.sources.get(username).into_iter().flatten();
        let Some(SourceId { workspace, key }) =
            sources.max_by_key(|it| source_key::generation(&it.key))
        else {
            let (_, email) = self.by_names(username, display_name)?;
            return Some(Address { email, is_confirmed: false });
        };
        let name = source_key::name(key);
        if self.generations[&(workspace.0, name)] != source_key::generation(key) {
            // Its name at the source has passed to somebody else.
            return None;
        }
        if let Some(address) = source_key::address(key) {
            return Some(Address {
                email: self.by_hashes.get(&(name, address))?,
                is_confirmed: true,
            });
        }
        let (entry_key, email) = self.by_names(username, display_name)?;
        // Slack's ids have capital letters, and Mattermost's usernames do not.
        let is_confirmed = entry_key.contains(|it: char| it.is_ascii_uppercase());
        let is_same = source_key::name(&source_key::plain(entry_key)) == name;
        (is_same && (is_confirmed || self.workspaces.contains(&workspace.0)))
            .then_some(Address { email, is_confirmed })
    }

    /// The key and the address of the entry with these names. The display name must match too, because the username
    /// may belong to somebody from another import.
    fn by_names(&self, username: &str, display_name: Option<&str>) -> Option<(&'a str, &'a str)> {
        let (key, entry) = *self.by_username.get(username)?;
        let original = entry.original.as_deref()?.split_once(" (");
        let original = original.and_then(|(_, rest)| rest.strip_suffix(')'));
        Some((key, entry.email.as_deref().filter(|_| original == display_name)?))
    }
}
