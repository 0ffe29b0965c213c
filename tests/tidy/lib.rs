//! Reads the repository's files, for the tests that check them as text.

#![expect(clippy::missing_panics_doc, reason = "an unreadable tree fails the test")]

use std::{
    fs,
    path::{Path, PathBuf},
};

/// Returns the top directory of the repository.
pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap().to_path_buf()
}

/// Returns the path and text of every file under `directory` with one of these extensions.
pub fn files(directory: &str, kinds: &[&str]) -> Vec<(String, String)> {
    let is_wanted =
        |path: &PathBuf| path.extension().is_some_and(|kind| kinds.iter().any(|it| kind == *it));
    let read = |path: PathBuf| {
        let name = path.strip_prefix(root()).unwrap().display().to_string();
        (name, fs::read_to_string(path).unwrap())
    };
    paths(directory).into_iter().filter(is_wanted).map(read).collect()
}

/// Returns every file under `directory`, except build output and other projects' files.
pub fn paths(directory: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut directories = vec![root().join(directory)];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(&directory).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                if !["target", "fixtures", "node_modules"].iter().any(|name| path.ends_with(name)) {
                    directories.push(path);
                }
            } else {
                found.push(path);
            }
        }
    }
    found.sort();
    found
}

/// Returns the path and text of the manual's pages.
pub fn manual() -> Vec<(String, String)> {
    let top = [
        "README.md",
        "ARCHITECTURE.md",
        "CONTRIBUTING.md",
        "CHANGELOG.md",
        "wal/FORMAT.md",
        "tests/README.md",
        "wal/README.md",
        "replication/runtime/README.md",
        "replication/runtime/GUIDE.md",
        "SECURITY.md",
    ];
    let top = top.map(|name| (name.to_owned(), fs::read_to_string(root().join(name)).unwrap()));
    top.into_iter().chain(files("docs", &["md"])).collect()
}
