//! Every test belongs to a tier that CI runs, and the plain Cargo commands build only what they need.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use serde_json::Value;

use super::{all_sources, root, tables};

/// The tiers that need an idle machine, or do not fit whole into the time of `.ci/run`.
const SLOW_TIERS: [&str; 10] = [
    "benchmarks",
    "browser",
    "cluster",
    "external",
    "long",
    "portable",
    "redb",
    "root",
    "slow-links",
    "transport",
];

fn cargo(arguments: &str) -> String {
    let mut cargo = Command::new(env!("CARGO"));
    let output =
        cargo.args(arguments.split(' ')).arg("--frozen").current_dir(root()).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Returns the definitions of the `test-` aliases, after checking that CI runs each.
fn tiers() -> Vec<String> {
    let mut aliases = tables(".cargo/config.toml").remove("[alias]").unwrap();
    aliases.retain(|alias| alias.starts_with("test-"));
    for alias in &aliases {
        let command = format!("cargo {}", alias.split(' ').next().unwrap());
        let is_slow = SLOW_TIERS.iter().any(|tier| command == format!("cargo test-{tier}"));
        let script = if is_slow { ".ci/extended" } else { ".ci/run" };
        let ci = fs::read_to_string(root().join(script)).unwrap();
        assert!(
            ci.lines().any(|line| line.ends_with(&command) && !line.contains('#')),
            "{script} lacks `{command}`"
        );
    }
    aliases
}

/// Adds a source file and all modules that it declares, which are in `dir`.
fn add_modules(file: &Path, dir: &Path, found: &mut BTreeSet<PathBuf>) {
    let Ok(text) = fs::read_to_string(file) else { return };
    found.insert(file.to_owned());
    let paths = text.lines().filter_map(|line| line.strip_circumfix("#[path = \"", "\"]"));
    found.extend(paths.map(|path| file.with_file_name(path).canonicalize().unwrap()));
    for line in text.lines().filter(|line| line.starts_with("mod ") || line.starts_with("pub")) {
        if let Some(name) = line.split_once("mod ").and_then(|(_, name)| name.strip_suffix(';')) {
            add_modules(&dir.join(format!("{name}.rs")), &dir.join(name), found);
        }
    }
}

/// Cargo writes all examples into one directory, so a test could otherwise start the wrong one.
#[test]
fn examples_have_distinct_names() {
    let metadata: Value =
        serde_json::from_str(&cargo("metadata --no-deps --format-version 1")).unwrap();
    let packages = metadata["packages"].as_array().unwrap();
    let targets = packages.iter().flat_map(|package| package["targets"].as_array().unwrap());
    let mut names = BTreeSet::new();
    for example in targets.filter(|target| target["kind"][0] == "example") {
        assert!(
            names.insert(example["name"].as_str()),
            "two examples are named {}",
            example["name"]
        );
    }
    assert!(names.len() > 1);
}

#[test]
fn every_test_belongs_to_a_tier_that_ci_runs() {
    let tiers = tiers();
    let has_tier = |flag: String| tiers.iter().any(|alias| alias.replace('"', " ").contains(&flag));
    let metadata: Value =
        serde_json::from_str(&cargo("metadata --no-deps --format-version 1")).unwrap();
    let packages = metadata["packages"].as_array().unwrap();
    let mut tested = BTreeSet::new();
    for target in packages.iter().flat_map(|package| package["targets"].as_array().unwrap()) {
        if target["test"] == true
            || has_tier(format!("--test {} ", target["name"].as_str().unwrap()))
        {
            let file = Path::new(target["src_path"].as_str().unwrap());
            add_modules(file, file.parent().unwrap(), &mut tested);
        }
    }
    for (path, text) in all_sources() {
        let lines: Vec<&str> = text.lines().map(str::trim).collect();
        for pair in lines
            .windows(2)
            .filter(|pair| pair[1] == "#[test]" || pair[1].starts_with("#[tokio::test"))
        {
            assert!(tested.contains(&root().join(&path)), "{path}: no tier runs its tests");
            if let Some(feature) = pair[0].strip_prefix("#[cfg(feature = \"") {
                let feature = feature.trim_end_matches("\")]");
                assert!(
                    has_tier(format!("--features {feature} ")),
                    "{path}: no tier enables `{feature}`"
                );
            }
        }
    }
}

#[test]
fn a_plain_build_has_no_test_features() {
    let features = cargo("tree --edges normal --format {p},{f}");
    assert!(features.contains("engine v"), "{features}");
    for line in features.lines() {
        assert!(!line.contains("test-util") && !line.contains("testkit"), "{line}");
    }
}

#[test]
fn the_benchmarks_and_crash_tests_do_not_build_the_server() {
    let crates = cargo("tree -p benches -p bench-cluster -p crash-recovery -p tidy");
    assert!(crates.contains("wal v") && !crates.contains("engine v"), "{crates}");
}
