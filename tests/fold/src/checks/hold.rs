//! Only an export that asks for it reads what a legal hold keeps. The comparison with the model covers all other reads of
//! messages.

use std::collections::BTreeSet;

use chat::{
    AccountId, State,
    export::{ExportFilter, ExportQuery, ExportScope},
};

use super::Model;

/// Checks the exports of the first of `all` accounts, and the reads of files by the uploader and by `some`.
pub(crate) fn readers(state: &State, model: &Model, all: &[AccountId], some: &[AccountId]) {
    let Some(&by) = all.first().filter(|_| !model.kept.is_empty()) else { return };
    let filter = |includes_deleted| ExportFilter {
        by,
        scope: ExportScope::Everything,
        upto: state.applied(),
        query: ExportQuery { includes_deleted, ..ExportQuery::default() },
    };
    let (with, without) = (filter(true), filter(false));
    let versions = |filter: &ExportFilter| -> BTreeSet<u64> {
        let conversations = state.exported_conversations(filter);
        let versions = conversations.flat_map(|it| state.exported_versions(filter, it.id, (0, 0)));
        versions.filter_map(|it| it.meta.body).collect()
    };
    assert_eq!(versions(&with), model.kept, "an export has every kept version");
    assert_eq!(versions(&without), BTreeSet::new(), "an export has a version unasked");

    let kept = BTreeSet::from_iter(state.kept_files());
    let mut exported = BTreeSet::new();
    for &(id, uploader) in model.files() {
        let Some(chunks) = state.exported_file(&with, id) else { continue };
        if chunks.iter().any(|index| kept.contains(&index)) {
            exported.extend(chunks.iter());
            assert!(state.exported_file(&without, id).is_none(), "an export has file {id} unasked");
            let mut readers = some.iter().chain([&uploader]);
            assert_eq!(
                readers.find(|it| state.file(**it, id).is_ok()),
                None,
                "file {id} is readable"
            );
        }
    }
    assert!(exported.is_subset(&kept), "a file is kept in part");
}
