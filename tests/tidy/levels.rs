//! Code that serves the feature levels of earlier releases stays out of the programs.

use tidy::files;

/// The definition of `FLOOR_LEVEL`.
const FLOOR_FILE: &str = "bin/node/machine/src/lib.rs";
/// The readers of stored data, which may be of any level.
const READERS: [&str; 2] =
    ["bin/node/engine/src/backup/contents.rs", "bin/node/src/cli/recover/survey.rs"];

/// The numbers of the constants such as `LEVEL_7` in a source file.
fn levels(text: &str) -> impl Iterator<Item = u16> {
    let numbers =
        text.split("LEVEL_").skip(1).map(|rest| rest.split(|c: char| !c.is_ascii_digit()).next());
    numbers.filter_map(|number| number?.parse().ok())
}

#[test]
fn only_the_fold_and_the_readers_of_stored_data_name_a_level_up_to_the_floor() {
    let mut sources = Vec::new();
    for directory in ["bin", "benches", "replication"] {
        sources.extend(files(directory, &["rs", "js"]));
    }
    let (_, definition) = sources.iter().find(|(path, _)| path == FLOOR_FILE).unwrap();
    let [floor] = Vec::from_iter(levels(definition))[..] else {
        panic!("{FLOOR_FILE} names one level")
    };
    let others =
        sources.iter().filter(|(path, _)| path != FLOOR_FILE && !READERS.contains(&&**path));
    let old = Vec::from_iter(
        others.filter(|(_, text)| levels(text).any(|it| it <= floor)).map(|(path, _)| path),
    );
    assert!(
        old.is_empty(),
        "a node serves nothing below FLOOR_LEVEL, so delete the checks in {old:?}"
    );
}
