//! A program that runs in the source tree must not leave its data there.

use std::collections::BTreeSet;

use crate::{SOURCE_DIRECTORIES, all_sources, paths, root};

/// The directories for test data, and that of the key-value example, which Git ignores.
const DATA_DIRECTORIES: [&str; 3] = ["tests/golden/", "tests/fuzz/corpus/", "key-value-data/"];
/// The files that identify a data directory, besides its segments.
const NAMES: [&str; 6] = ["LOCK", "MANIFEST", "VOTE", "ARCHIVE", "ALIVE", "SEEN"];
const EXTENSIONS: [&str; 4] = ["wal", "backup", "point", "piece"];

/// The top level is exempt, because the manual's commands create clusters there.
#[test]
fn logs_and_backups_are_only_in_the_directories_for_test_data() {
    let directories = SOURCE_DIRECTORIES.into_iter().chain(["docs", "packaging"]);
    for path in directories.flat_map(paths) {
        let is_data = NAMES.iter().any(|name| path.ends_with(name))
            || path.extension().is_some_and(|it| EXTENSIONS.iter().any(|kind| it == *kind));
        let name = path.strip_prefix(root()).unwrap().display().to_string();
        assert!(
            !is_data || DATA_DIRECTORIES.iter().any(|it| name.contains(it)),
            "{name}: delete it, and let the program that wrote it use a temporary directory"
        );
    }
}

/// Cargo builds the examples of all crates into one directory, so a test could start the wrong one.
#[test]
fn examples_have_distinct_names() {
    let mut names = BTreeSet::new();
    for (path, _) in all_sources() {
        if let Some((_, name)) = path.split_once("/examples/") {
            assert!(names.insert(name.to_owned()), "{path}: another example has this name");
        }
    }
}
