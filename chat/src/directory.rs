//! Pagination of account and channel names, filtered by glob pattern.
//!
//! One page scans at most [`NAMES_SCANNED_MAX`] names. A page can therefore be short or empty and still have a
//! `next` cursor; only a page without `next` is the last.

use alloc::{
    borrow::{Cow, ToOwned},
    string::String,
    vec::Vec,
};
use core::ops::Bound;

use crate::{
    glob::Glob,
    limits,
    limits::{NAMES_SCANNED_MAX, shrinkable},
    name::Name,
    persistent_map::Map,
    rejection::Rejection,
};

/// Up to this many names are sorted for a page. More are found sooner by filtering the team's index.
const SORTED_NAMES_MAX: usize = shrinkable(512);

/// The names that a list can show.
pub(crate) struct Names<'a, I: Copy, F> {
    index: Cow<'a, Map<Name, I>>,
    is_listed: F,
}

impl<'a, I: Copy, F: Fn(I) -> bool> Names<'a, I, F> {
    /// Those of `all` that are listed. A page never names another one, and its length does not depend on them.
    pub(crate) const fn filtered(all: &'a Map<Name, I>, is_listed: F) -> Self {
        Self { index: Cow::Borrowed(all), is_listed }
    }

    /// Like [`filtered`](Self::filtered), but quick if only few are listed. `listed` has those, in any order.
    pub(crate) fn among(
        all: &'a Map<Name, I>,
        is_listed: F,
        listed: impl Iterator<Item = I>,
        name: impl Fn(I) -> Option<&'a str>,
    ) -> Self {
        let few: Vec<I> = listed.take(SORTED_NAMES_MAX + 1).collect();
        if few.len() > SORTED_NAMES_MAX {
            return Self::filtered(all, is_listed);
        }
        let mut index = Map::new();
        for (name, id) in few.into_iter().filter_map(|id| Some((name(id)?, id))) {
            index.insert(Name::new(name), id);
        }
        Self { index: Cow::Owned(index), is_listed }
    }
}

/// Collects up to `limit` views of the names after `after` that match `glob`, and the next cursor.
pub(crate) fn page<I: Copy, V>(
    names: &Names<'_, I, impl Fn(I) -> bool>,
    glob: &Glob,
    after: Option<&str>,
    limit: usize,
    view: impl Fn(I) -> Option<V>,
) -> Result<(Vec<V>, Option<String>), Rejection> {
    let (limit, Names { index, is_listed }) = (limits::page(limit)?, names);
    let prefix = glob.literal_prefix();
    let start = match after {
        Some(after) if after >= prefix => Bound::Excluded(after.as_bytes()),
        Some(_) | None => Bound::Included(prefix.as_bytes()),
    };
    let mut items = Vec::new();
    let mut last = None;
    let names = index.after::<[u8]>(start).map(|(name, id)| (name.as_str(), id));
    let names = names.take_while(|(name, _)| name.starts_with(prefix));
    for (scanned, (name, &id)) in names.filter(|(_, id)| is_listed(**id)).enumerate() {
        if items.len() == limit || scanned == NAMES_SCANNED_MAX {
            return Ok((items, last.map(str::to_owned)));
        }
        if glob.matches(name) {
            items.extend(view(id));
        }
        last = Some(name);
    }
    Ok((items, None))
}
