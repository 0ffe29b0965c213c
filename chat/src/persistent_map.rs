//! A persistent (copy-on-write) ordered map.
//!
//! ```text
//!   Map:      (──┐, 40)      (──┐, 77)      last
//!                ▼              ▼
//!          [1 3 .. 38]    [40 .. 71]    [77 .. 90]
//! ```
//!
//! The last leaf is stored inline, because increasing keys are appended there, and each clone has its own. The
//! other leaves are shared, and copied individually on write. A clone therefore costs one step per leaf, and the
//! first write to a shared leaf copies only a few dozen entries.
//!
//! Invariants:
//! - A leaf has 1 to [`LEAF_MAX`] entries, sorted by key. Only the last may be empty, if it is the only leaf.
//! - A leaf's separator key is greater than all its keys, and not greater than any later key.
//!
//! The division into leaves depends on history, but does not affect comparison or iteration.

use alloc::{sync::Arc, vec::Vec};
use core::{borrow::Borrow, fmt, mem, ops::Bound, slice};

use crate::steps::step;

/// Entries of a full leaf.
const LEAF_MAX: usize = 32;
/// The step of the first search pass in a leaf: about the square root of [`LEAF_MAX`].
const STRIDE: usize = 6;

/// An ordered map. Sets use `()` as the value.
#[derive(Clone)]
pub(crate) struct Map<K, V> {
    others: Vec<Leaf<K, V>>,
    last: Vec<(K, V)>,
    len: usize,
}

struct Leaf<K, V> {
    entries: Arc<Vec<(K, V)>>,
    /// The separator: an exclusive upper limit on the leaf's keys.
    end: K,
}

/// An in-order iterator. Hand-written, because a chain of adapters would be monomorphized for every map type.
pub(crate) struct Iter<'a, K, V> {
    front: slice::Iter<'a, (K, V)>,
    between: slice::Iter<'a, Leaf<K, V>>,
    back: slice::Iter<'a, (K, V)>,
}

impl<K, V> Map<K, V> {
    pub(crate) const fn new() -> Self {
        Self { others: Vec::new(), last: Vec::new(), len: 0 }
    }

    pub(crate) const fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn iter(&self) -> Iter<'_, K, V> {
        Iter { front: [].iter(), between: self.others.iter(), back: self.last.iter() }
    }

    pub(crate) fn keys(&self) -> impl DoubleEndedIterator<Item = &K> {
        self.iter().map(|(key, _)| key)
    }

    pub(crate) fn values(&self) -> impl DoubleEndedIterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    pub(crate) fn first(&self) -> Option<(&K, &V)> {
        self.leaf(0).first().map(|(key, value)| (key, value))
    }

    pub(crate) fn last(&self) -> Option<(&K, &V)> {
        self.last.last().map(|(key, value)| (key, value))
    }

    pub(crate) fn last_value_mut(&mut self) -> Option<&mut V> {
        self.last.last_mut().map(|(_, value)| value)
    }

    /// The last entry that satisfies `holds`, which must be true for a prefix of the map.
    pub(crate) fn last_where(&self, holds: impl Fn(&K, &V) -> bool) -> Option<(&K, &V)> {
        let holds = |(key, value): &(K, V)| holds(key, value);
        let begins = |leaf: &[(K, V)]| leaf.first().is_some_and(holds);
        let at = if begins(&self.last) {
            self.others.len()
        } else {
            self.others.partition_point(|leaf| begins(&leaf.entries)).checked_sub(1)?
        };
        let leaf = self.leaf(at);
        leaf.get(leaf.partition_point(holds).checked_sub(1)?).map(|(key, value)| (key, value))
    }

    fn leaf(&self, at: usize) -> &[(K, V)] {
        self.others.get(at).map_or(&self.last, |leaf| &leaf.entries)
    }
}

impl<K: Clone + Ord, V: Clone> Map<K, V> {
    pub(crate) fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let leaf = self.leaf(self.leaf_of(key));
        leaf.get(position_in(leaf, key).ok()?).map(|(_, value)| value)
    }

    pub(crate) fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.get(key).is_some()
    }

    pub(crate) fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let at = self.leaf_of(key);
        let slot = position_in(self.leaf(at), key).ok()?;
        self.leaf_mut(at).get_mut(slot).map(|(_, value)| value)
    }

    /// The entries from `start` on.
    pub(crate) fn after<Q: Ord + ?Sized>(&self, start: Bound<&Q>) -> Iter<'_, K, V>
    where
        K: Borrow<Q>,
    {
        let (at, slot) = match start {
            Bound::Unbounded => (0, 0),
            Bound::Included(key) | Bound::Excluded(key) => {
                let at = self.leaf_of(key);
                let found = position_in(self.leaf(at), key);
                let is_skipped = matches!(start, Bound::Excluded(_)) && found.is_ok();
                let (Ok(slot) | Err(slot)) = found;
                (at, slot + usize::from(is_skipped))
            }
        };
        let back = if at < self.others.len() { &*self.last } else { &[] };
        let between = self.others.get(at + 1..).unwrap_or_default();
        Iter { front: self.leaf(at)[slot..].iter(), between: between.iter(), back: back.iter() }
    }

    /// The entries whose keys are less than `end`.
    pub(crate) fn before(&self, end: &K) -> Iter<'_, K, V> {
        let at = self.leaf_of(end);
        let (Ok(slot) | Err(slot)) = position_in(self.leaf(at), end);
        Iter {
            front: [].iter(),
            between: self.others[..at].iter(),
            back: self.leaf(at)[..slot].iter(),
        }
    }

    /// Inserts a value, and returns the previous one.
    pub(crate) fn insert(&mut self, key: K, value: V) -> Option<V> {
        let Err((key, value)) = self.push(key, value) else { return None };
        let at = self.leaf_of(&key);
        let leaf = self.leaf_mut(at);
        let slot = match position_in(leaf, &key) {
            Ok(slot) => return Some(mem::replace(&mut leaf[slot].1, value)),
            Err(slot) => slot,
        };
        if leaf.len() == LEAF_MAX {
            self.split(at);
            return self.insert(key, value);
        }
        leaf.insert(slot, (key, value));
        self.len += 1;
        None
    }

    /// Appends an entry, or returns it if its key is not the greatest.
    pub(crate) fn push(&mut self, key: K, value: V) -> Result<(), (K, V)> {
        if self.last().is_some_and(|(last, _)| *last >= key) {
            return Err((key, value));
        }
        if self.last.len() == LEAF_MAX {
            // With increasing keys, the next leaf will fill up too.
            let full = mem::replace(&mut self.last, Vec::with_capacity(LEAF_MAX));
            self.others.push(Leaf { entries: Arc::new(full), end: key.clone() });
        }
        self.last.push((key, value));
        self.len += 1;
        Ok(())
    }

    /// Removes a key, and returns its value.
    pub(crate) fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let at = self.leaf_of(key);
        let slot = position_in(self.leaf(at), key).ok()?;
        let (_, value) = self.leaf_mut(at).remove(slot);
        self.len -= 1;
        self.join(at);
        self.join(at.saturating_sub(1));
        Some(value)
    }

    /// Removes the entries whose value fails `keep`.
    pub(crate) fn retain(&mut self, keep: impl Fn(&V) -> bool) {
        let dropped = self.iter().filter(|(_, value)| !keep(value));
        for key in dropped.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            self.remove(&key);
        }
    }

    pub(crate) fn pop_first(&mut self) -> Option<(K, V)> {
        let first = self.first()?.0.clone();
        let value = self.remove(&first)?;
        Some((first, value))
    }

    /// Splits a full leaf in two.
    fn split(&mut self, at: usize) {
        let leaf = self.leaf_mut(at);
        let upper = leaf.split_off(LEAF_MAX / 2);
        let end = upper[0].0.clone();
        let lower = mem::replace(leaf, upper);
        self.others.insert(at, Leaf { entries: Arc::new(lower), end });
    }

    /// Merges this leaf with the next, if either is empty or the result is at most half full.
    fn join(&mut self, at: usize) {
        if at == self.others.len() {
            return;
        }
        let (lower, upper) = (self.leaf(at).len(), self.leaf(at + 1).len());
        if lower == 0 || upper == 0 || lower + upper <= LEAF_MAX / 2 {
            let lower = self.others.remove(at).entries;
            let leaf = self.leaf_mut(at);
            let upper = mem::replace(leaf, Arc::unwrap_or_clone(lower));
            leaf.extend(upper);
        }
    }

    /// The leaf that holds or would hold `key`.
    fn leaf_of<Q: Ord + ?Sized>(&self, key: &Q) -> usize
    where
        K: Borrow<Q>,
    {
        step();
        self.others.partition_point(|leaf| leaf.end.borrow() <= key)
    }

    fn leaf_mut(&mut self, at: usize) -> &mut Vec<(K, V)> {
        match self.others.get_mut(at) {
            Some(leaf) => Arc::make_mut(&mut leaf.entries),
            None => &mut self.last,
        }
    }
}

impl<'a, K, V> Iterator for Iter<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        step();
        if self.front.len() == 0
            && let Some(leaf) = self.between.next()
        {
            self.front = leaf.entries.iter();
        }
        let (key, value) =
            if self.front.len() > 0 { &mut self.front } else { &mut self.back }.next()?;
        Some((key, value))
    }
}

impl<K, V> DoubleEndedIterator for Iter<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        step();
        if self.back.len() == 0
            && let Some(leaf) = self.between.next_back()
        {
            self.back = leaf.entries.iter();
        }
        let (key, value) =
            if self.back.len() > 0 { &mut self.back } else { &mut self.front }.next_back()?;
        Some((key, value))
    }
}

/// The position of `key` in a leaf, or its insertion point.
fn position_in<K: Borrow<Q>, V, Q: Ord + ?Sized>(leaf: &[(K, V)], key: &Q) -> Result<usize, usize> {
    // Two passes of independent loads. A binary search would wait for five dependent loads.
    let mut slot = 0;
    for some in leaf.as_chunks::<STRIDE>().0 {
        slot += STRIDE * usize::from(some[STRIDE - 1].0.borrow() < key);
    }
    for (known, _) in &leaf[slot..leaf.len().min(slot + STRIDE - 1)] {
        slot += usize::from(known.borrow() < key);
    }
    if leaf.get(slot).is_some_and(|(known, _)| known.borrow() == key) {
        Ok(slot)
    } else {
        Err(slot)
    }
}

impl<K: Clone, V> Clone for Leaf<K, V> {
    fn clone(&self) -> Self {
        Self { entries: Arc::clone(&self.entries), end: self.end.clone() }
    }
}

impl<K, V> Default for Map<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for Map<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len && self.iter().eq(other.iter())
    }
}

impl<K: Eq, V: Eq> Eq for Map<K, V> {}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for Map<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}
