//! The listing of one series, and the rule that detects a second writer.

use std::collections::{BTreeMap, BTreeSet};

use crate::{Error, Id, Index, IndexName, Listed, Object, SeriesKey, Store};

/// The objects that have one of our names. Others are never read or deleted.
#[derive(Debug, Default)]
pub(crate) struct Series {
    pub(crate) indexes: BTreeSet<IndexName>,
    pub(crate) data: BTreeMap<Id, Listed>,
}

impl Series {
    pub(crate) fn list(store: &dyn Store, key: &SeriesKey) -> Result<Self, Error> {
        // An index is written after its objects, so those of each listed one are in the second listing.
        let indexes = indexes(store, &key.series())?;
        let data = store.list(&format!("{}/data/", key.series()))?.objects.into_iter();
        let data =
            data.filter_map(|it| Some((it.name.strip_suffix(".age")?.parse().ok()?, it))).collect();
        Ok(Self { indexes, data })
    }

    pub(crate) fn has(&self, object: &Object) -> bool {
        self.data.get(&object.id).is_some_and(|it| it.bytes == object.bytes)
    }
}

/// Lists the indexes in a series' folder.
pub(crate) fn indexes(store: &dyn Store, series: &str) -> Result<BTreeSet<IndexName>, Error> {
    let listed = store.list(&format!("{series}/index/"))?.objects.into_iter();
    Ok(listed.filter_map(|it| it.name.strip_suffix(".json")?.parse().ok()).collect())
}

/// The folders of the other series in the same prefix.
pub(crate) fn others(store: &dyn Store, key: &SeriesKey) -> Result<Vec<String>, Error> {
    let mut folders = store.list("")?.folders;
    folders.retain(|it| *it != key.series() && hex::decode_to_slice(it, &mut [0; 8]).is_ok());
    Ok(folders)
}

/// Whether one of the `predecessors` of authentic indexes is foreign to `newest`. An index is a predecessor only once a
/// cluster has committed it, so that cluster has another log: its disks were cloned or rolled back.
pub(crate) fn is_forked(newest: &Index, mut predecessors: impl Iterator<Item = IndexName>) -> bool {
    predecessors.any(|it| it.number >= newest.floor && !newest.keeps(it))
}
