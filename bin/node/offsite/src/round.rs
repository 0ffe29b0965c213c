//! One round of uploading: it lists the series, adds objects, publishes an index, and then rotates.
//!
//! The caller commits each index to its log, on the condition that its predecessor is still the newest. That fences two
//! uploaders without conditional writes, which some providers lack.
//!
//! Invariants:
//! - a round reuses only the pieces of its predecessor, and uploads that have followed that predecessor;
//! - it deletes only after its index is committed, and only what was listed before it began. A later round can
//!   therefore need none of that, however long this one is paused;
//! - a tail is deleted only if the oldest kept backup has all of its entries, or else the newest and there are too many;
//! - nothing is deleted while a retained index is unreadable, or after a second writer was seen;
//! - an object stays as long as a readable index has it, even one whose deletion was refused;
//! - an outage or a download cap is never taken for damage, so it causes no second upload and drops no backup.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use crate::{
    Base, Error, Id, Index, IndexName, Kind, Object, Retained, SeriesKey, Store, StoredPiece,
    TailName,
    index::VERSION,
    series::{self, Series},
    store::read_confirmed,
};

/// The size of a part of a restore point's own file.
pub(crate) const PART_BYTES: usize = 16 << 20;
/// An object that no index explains may belong to another uploader's round, so it stays for this long.
pub(crate) const UNEXPLAINED_S: u64 = 24 * 3_600;
/// A piece that cannot be read counts as damaged only while fewer than this are recorded. A link that breaks off large
/// downloads would otherwise cause a full upload.
pub(crate) const UNREADABLE_MAX: usize = 16;
/// A rotation gives up on the indexes, the data or the tails after this many refusals. It begins with the oldest, whose
/// retention locks expire first.
pub(crate) const REFUSALS_MAX: usize = 100;
/// A rotation leaves at most this many tails before the newest backup, so that a listing stays within its limit.
pub(crate) const KEPT_TAILS_MAX: usize = 200_000;
/// The tails that a setting may allow between two backups.
pub const NEW_TAILS_MAX: u64 = 600_000;

/// A round of one uploader.
#[derive(Debug)]
pub struct Round {
    key: SeriesKey,
    /// The newest index in the log.
    previous: Option<IndexName>,
    /// That index, or else the newest one before it that can be read.
    base: Option<Index>,
    /// The unreadable indexes after `base`, up to `previous`.
    skipped: Vec<IndexName>,
    series: Series,
    known: Known,
    /// The pieces that were uploaded since `previous`, also by rounds that have failed.
    uploaded: Vec<StoredPiece>,
    /// The number of the predecessor's pieces that are missing or damaged.
    pub broken_pieces: usize,
    /// Whether the prefix has the series of another key.
    pub has_other_series: bool,
}

/// A summary of the indexes that were read. It passes from round to round, so that each is downloaded once.
#[derive(Clone, Debug, Default)]
struct Known {
    /// The predecessor of each authentic index.
    indexes: BTreeMap<IndexName, Option<IndexName>>,
    /// The last entry of each, and its [`Base::scheduled_us`].
    entries: BTreeMap<IndexName, (u64, Option<u64>)>,
    /// The lowest and the highest number of an index that has the object.
    uses: BTreeMap<Id, (u64, u64)>,
}

/// The contents of a new index.
#[derive(Debug)]
pub struct Backup {
    /// Its kind.
    pub kind: Kind,
    /// The time of its snapshot, in seconds since 1970.
    pub time: i64,
    /// The last log entry that it covers.
    pub entry: u64,
    /// Its pieces, in order.
    pub pieces: Vec<StoredPiece>,
    /// The result of a [`StateWriter`].
    pub point: Vec<Object>,
    /// The node's configuration.
    pub config: Option<Object>,
    /// The start of a replay, if its state is exact.
    pub base: Option<Base>,
}

impl Backup {
    /// A backup that has only pieces so far.
    #[must_use]
    pub const fn partial(time: i64, entry: u64, pieces: Vec<StoredPiece>) -> Self {
        Self {
            kind: Kind::Partial,
            time,
            entry,
            pieces,
            point: Vec::new(),
            config: None,
            base: None,
        }
    }
}

impl Known {
    fn add(&mut self, index: &Index) {
        self.indexes.insert(index.name, index.previous);
        self.entries
            .insert(index.name, (index.entry, index.base.as_ref().map(|it| it.scheduled_us)));
        for object in index.objects() {
            let number = index.name.number;
            let (first, last) = self.uses.entry(object.id).or_insert((number, number));
            (*first, *last) = (number.min(*first), number.max(*last));
        }
    }
}

impl Round {
    /// Lists the series and reads its indexes. `previous` must have been read linearizably. `earlier` is this uploader's
    /// last round in the same bucket.
    ///
    /// # Errors
    /// The store fails.
    pub fn begin(
        store: &dyn Store,
        key: &SeriesKey,
        previous: Option<IndexName>,
        earlier: Option<&Self>,
    ) -> Result<Self, Error> {
        let series = Series::list(store, key)?;
        // Some servers answer 403 for a missing object, so only listed ones are read.
        let read = |name: IndexName| {
            if series.indexes.contains(&name) { Index::probe(store, key, name) } else { Ok(None) }
        };
        let older = series
            .indexes
            .iter()
            .rev()
            .filter(|it| previous.is_some_and(|own| it.number < own.number));
        let (mut base, mut skipped) = (None, Vec::new());
        for &name in previous.iter().chain(older) {
            base = read(name)?;
            if base.is_some() {
                break;
            }
            skipped.push(name);
        }
        skipped.reverse();

        let mut known = earlier.map(|it| it.known.clone()).unwrap_or_default();
        known.indexes.retain(|name, _| series.indexes.contains(name) && !skipped.contains(name));
        known.entries.retain(|name, _| known.indexes.contains_key(name));
        known.uses.retain(|id, _| series.data.contains_key(id));
        base.iter().for_each(|base| known.add(base));
        for &name in series.indexes.iter().filter(|it| !skipped.contains(it)) {
            if !known.indexes.contains_key(&name) {
                read(name)?.inspect(|index| known.add(index));
            }
        }

        let earlier = earlier.filter(|it| it.previous == previous);
        let uploaded =
            earlier.iter().flat_map(|it| &it.uploaded).filter(|it| series.has(&it.object));
        let mut round = Self {
            key: key.clone(),
            previous,
            base,
            skipped,
            uploaded: uploaded.cloned().collect(),
            series,
            known,
            broken_pieces: 0,
            has_other_series: !series::others(store, key)?.is_empty(),
        };
        let missing =
            round.reusable().iter().map(|it| &it.object).filter(|it| !round.series.has(it));
        let missing = BTreeSet::from_iter(missing.map(|it| it.id));
        round.discard(|id| missing.contains(id));
        Ok(round)
    }

    /// The number that this round's index gets.
    #[must_use]
    pub fn number(&self) -> u64 {
        let highest = self.known.indexes.keys().chain(&self.previous).map(|it| it.number).max();
        highest.unwrap_or(0).saturating_add(1)
    }

    /// The time of the newest scheduled backup, if tails can follow it.
    #[must_use]
    pub fn scheduled_us(&self) -> Option<u64> {
        self.known.entries.range(..=self.previous?).rev().find_map(|(_, (_, time_us))| *time_us)
    }

    /// The predecessor's pieces that are in the bucket and, as far as is known, whole.
    #[must_use]
    pub fn reusable(&self) -> &[StoredPiece] {
        self.base.as_ref().filter(|it| Some(it.name) == self.previous).map_or(&[], |it| &it.pieces)
    }

    /// The pieces that were uploaded since the predecessor.
    #[must_use]
    pub fn uploaded(&self) -> &[StoredPiece] {
        &self.uploaded
    }

    /// Gives up these reusable pieces.
    pub fn discard(&mut self, is_damaged: impl Fn(&Id) -> bool) {
        let before = self.reusable().len();
        self.base.iter_mut().for_each(|base| base.pieces.retain(|it| !is_damaged(&it.object.id)));
        self.broken_pieces += before - self.reusable().len();
    }

    /// Reads the reusable pieces that are due, and adds the damaged ones to `damaged`, until that has `count_max`.
    ///
    /// # Errors
    /// The store fails as a whole.
    pub fn verify(
        &self,
        store: &dyn Store,
        is_due: impl Fn(&Id) -> bool,
        damaged: &mut Vec<Id>,
        count_max: usize,
    ) -> Result<(), Error> {
        for object in self.reusable().iter().map(|it| &it.object).filter(|it| is_due(&it.id)) {
            if damaged.len() >= count_max {
                break;
            }
            let read = || object.ciphertext(store, &self.key);
            match read_probing(store, &self.key, &object.id.key(&self.key), read) {
                Ok(Some(_)) => {}
                Err(Error::Unreadable(..)) if damaged.len() >= UNREADABLE_MAX => break,
                Ok(None) | Err(Error::Unreadable(..)) => damaged.push(object.id),
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Encrypts and uploads a piece, and reads it back.
    ///
    /// # Errors
    /// The store fails.
    pub fn add_piece(
        &mut self,
        store: &dyn Store,
        record: &[u8],
        contents: &[u8],
        placeholders: bool,
    ) -> Result<StoredPiece, Error> {
        let object = self.add_object(store, contents)?;
        let piece = StoredPiece { record: hex::encode(record), placeholders, object };
        self.uploaded.push(piece.clone());
        Ok(piece)
    }

    /// Encrypts and uploads other contents, and reads them back.
    ///
    /// # Errors
    /// The store fails.
    pub fn add_object(&self, store: &dyn Store, contents: &[u8]) -> Result<Object, Error> {
        Object::write(store, &self.key, contents)
    }

    /// Uploads the index. `keep` counts restorable, scheduled backups, and `conflict` is that of the newest index in the log.
    ///
    /// # Errors
    /// The store fails.
    pub fn publish(
        &mut self,
        store: &dyn Store,
        backup: Backup,
        keep: usize,
        conflict: bool,
    ) -> Result<Index, Error> {
        let Backup { kind, time, entry, pieces, point, config, base } = backup;
        let mut retained = Vec::new();
        if let Some(base) = &self.base {
            retained.extend(&base.retained);
            retained.push(Retained { name: base.name, kind: base.kind, extra: base.is_extra() });
        }
        // They may become readable again, and would then look like those of another cluster.
        retained.extend(self.skipped.iter().map(|&name| Retained {
            name,
            kind: Kind::Partial,
            extra: false,
        }));
        let oldest_skipped = self.skipped.first().map_or(0, |it| it.number);
        let mut index = Index {
            version: VERSION,
            series: self.key.series(),
            name: IndexName { number: self.number(), id: Id::random() },
            previous: self.previous,
            retained,
            floor: self.base.as_ref().map_or(oldest_skipped, |it| it.floor),
            conflict,
            kind,
            time,
            entry,
            pieces,
            point,
            config,
            base,
        };
        index.conflict |= series::is_forked(&index, self.known.indexes.values().flatten().copied());
        if kind != Kind::Partial {
            self.drop_surplus(&mut index, keep);
        }
        index.write(store, &self.key)?;
        self.known.add(&index);
        Ok(index)
    }

    /// Raises the floor to the oldest of `keep` scheduled backups. The newest complete one is retained in any case.
    fn drop_surplus(&self, index: &mut Index, keep: usize) {
        let restorable = index.retained.iter().rev().filter(|it| it.kind != Kind::Partial);
        let mut readable = restorable.filter(|it| self.known.indexes.contains_key(&it.name));
        // An archived backup can be brought back, so an unreadable one goes only when `keep` others have replaced it.
        let is_unreadable = |it: &Retained| !self.known.indexes.contains_key(&it.name);
        let scheduled = readable.clone().filter(|it| !it.extra);
        let earlier = keep.saturating_sub((!index.is_extra()).into());
        if scheduled.clone().count() < earlier && index.retained.iter().any(is_unreadable) {
            return;
        }
        let oldest = scheduled.take(earlier).last().map_or(index.name, |it| it.name);
        let spared = readable
            .find(|it| it.kind == Kind::Complete)
            .filter(|_| index.kind != Kind::Complete)
            .copied();
        let floor = index.floor.max(oldest.number);
        index.retained.retain(|it| it.name.number >= floor || Some(*it) == spared);
        index.floor = floor;
    }

    /// Deletes the surplus indexes, and then the objects and tails that no other needs. `index` must have been committed.
    ///
    /// # Errors
    /// The store fails, a retained index is unreadable, or some deletions were refused. The others are then done.
    pub fn rotate(&self, store: &dyn Store, index: &Index) -> Result<(), Error> {
        if index.kind == Kind::Partial || index.conflict {
            return Ok(());
        }
        if let Some(it) =
            index.retained.iter().find(|it| !self.known.indexes.contains_key(&it.name))
        {
            return Err(Error::Damaged(it.name.key(&self.key)));
        }
        let mut deletion = Deletion { store, refusal: None, has_deleted: false };
        let (surplus, mut remaining): (Vec<&IndexName>, Vec<_>) = self
            .series
            .indexes
            .iter()
            .partition(|it| it.number < index.floor && !index.keeps(**it));
        remaining.extend(deletion.run(surplus, |name| name.key(&self.key))?);
        let numbers = BTreeSet::from_iter(remaining.iter().map(|it| it.number));
        let mut unused = Vec::from_iter(self.series.data.iter().filter(|(id, listed)| {
            match self.known.uses.get(id) {
                Some(&(first, last)) => {
                    last < index.floor && numbers.range(first..=last).next().is_none()
                }
                None => listed.age_s > Some(UNEXPLAINED_S),
            }
        }));
        unused.sort_by_key(|(_, listed)| Reverse(listed.age_s));
        deletion.run(unused, |(id, _)| id.key(&self.key))?;
        let kept = self.known.entries.iter().filter(|(name, _)| name.number >= index.floor);
        let oldest = kept.map(|(_, (entry, _))| *entry).min().unwrap_or(0);
        let tails = surplus_tails(TailName::list(store, &self.key)?, oldest, index.entry);
        deletion.run(tails, |it| it.key(&self.key))?;
        match deletion.refusal {
            // The credentials evidently may delete.
            Some(Error::NotDeletable) if deletion.has_deleted => Err(Error::Locked),
            refusal => refusal.map_or(Ok(()), Err),
        }
    }
}

/// The tails that may go, if the kept backups end at the entries from `oldest` to `newest`.
pub(crate) fn surplus_tails(tails: BTreeSet<TailName>, oldest: u64, newest: u64) -> Vec<TailName> {
    let excess = tails.len().saturating_sub(KEPT_TAILS_MAX);
    let is_surplus =
        |(at, it): &(usize, TailName)| it.last <= if *at < excess { newest } else { oldest };
    tails.into_iter().enumerate().take_while(is_surplus).map(|(_, it)| it).collect()
}

/// Reads the object at `path`. Its control is a new object, which a later rotation deletes: a listing would also work
/// under a download cap, or without the permission to read.
pub(crate) fn read_probing<T>(
    store: &dyn Store,
    key: &SeriesKey,
    path: &str,
    read: impl Fn() -> Result<T, Error>,
) -> Result<T, Error> {
    read_confirmed(path, read, || Object::write(store, key, &[]).map(drop))
}

/// The deletions of one rotation, which continue after a refusal.
struct Deletion<'a> {
    store: &'a dyn Store,
    /// The first refusal.
    refusal: Option<Error>,
    has_deleted: bool,
}

impl Deletion<'_> {
    /// Deletes objects in this order, and returns those that remain.
    fn run<T>(&mut self, objects: Vec<T>, key: impl Fn(&T) -> String) -> Result<Vec<T>, Error> {
        let mut remaining = Vec::new();
        for object in objects {
            if remaining.len() < REFUSALS_MAX {
                match self.store.delete(&key(&object)) {
                    Ok(()) => {
                        self.has_deleted = true;
                        continue;
                    }
                    Err(error @ (Error::Locked | Error::NotDeletable | Error::Refused { .. })) => {
                        self.refusal.get_or_insert(error);
                    }
                    Err(error) => return Err(error),
                }
            }
            remaining.push(object);
        }
        Ok(remaining)
    }
}

/// Uploads a restore point's own file in parts, so that it is never in memory as a whole.
#[expect(missing_debug_implementations, reason = "it holds the team's data")]
pub struct StateWriter<'a> {
    round: &'a Round,
    store: &'a dyn Store,
    open: Vec<u8>,
    parts: Vec<Object>,
}

impl<'a> StateWriter<'a> {
    /// Begins an empty file.
    #[must_use]
    pub const fn new(round: &'a Round, store: &'a dyn Store) -> Self {
        Self { round, store, open: Vec::new(), parts: Vec::new() }
    }

    /// Appends to the file.
    ///
    /// # Errors
    /// The store fails.
    pub fn write(&mut self, mut bytes: &[u8]) -> Result<(), Error> {
        while let Some((fitting, rest)) = bytes.split_at_checked(PART_BYTES - self.open.len()) {
            self.open.extend_from_slice(fitting);
            self.parts.push(self.round.add_object(self.store, &self.open)?);
            self.open.clear();
            bytes = rest;
        }
        self.open.extend_from_slice(bytes);
        Ok(())
    }

    /// Uploads the rest, and returns all parts.
    ///
    /// # Errors
    /// The store fails.
    pub fn finish(mut self) -> Result<Vec<Object>, Error> {
        if !self.open.is_empty() {
            self.parts.push(self.round.add_object(self.store, &self.open)?);
        }
        Ok(self.parts)
    }
}
