//! The table from which `.ci/changed` selects the checks for a change.

use std::fs;

use crate::root;

#[test]
fn every_path_exists_and_every_crate_has_a_row() {
    let read = |path: &str| fs::read_to_string(root().join(path)).unwrap();
    let (table, mut with_tests) = (read(".ci/checks.txt"), Vec::new());
    for row in table.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let [paths, arguments, _] = Vec::from_iter(row.split('|'))[..] else { panic!("{row}") };
        for path in paths.split_whitespace() {
            let needed = if arguments.starts_with(" own") {
                format!("{path}/Cargo.toml")
            } else {
                path.to_owned()
            };
            assert!(root().join(&needed).exists(), ".ci/checks.txt needs {needed}");
            with_tests.extend((!arguments.trim().is_empty()).then_some(path));
        }
    }
    let manifest = read("Cargo.toml");
    let members = manifest.split_once("\nmembers = [").unwrap().1.split_once(']').unwrap().0;
    for member in members.split('"').skip(1).step_by(2) {
        assert!(with_tests.contains(&member), "add {member} to .ci/checks.txt");
    }
}
