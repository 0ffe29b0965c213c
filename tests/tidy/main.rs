//! Repository rules that the compiler cannot check: dependencies, file headers, sizes and names.
//!
//! The tests read the working tree as text, and each failure names the offending file.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
};

use tidy::{files, manual, paths, root};

mod checks;
mod layers;
mod levels;
mod links;
mod stray_files;
mod tiers;
mod timed_operations;

const SOURCE_DIRECTORIES: [&str; 7] =
    ["wal", "election", "replication", "chat", "bin", "benches", "tests"];

/// The maximum number of lines in a source file.
const FILE_LINES_MAX: usize = 600;

/// The allowed non-test dependencies of each core crate.
const ALLOWED_DEPENDENCIES: [(&str, &[&str]); 4] = [
    ("election", &[]),
    ("chat", &["postcard", "serde"]),
    ("wal", &["bytes", "crc32fast", "memmap2", "rustix", "thiserror"]),
    (
        "replication",
        &[
            "bytes",
            "election",
            "postcard",
            "quinn",
            "quinn-proto",
            "ring",
            "rustls",
            "rustls-pki-types",
            "serde",
            "socket2",
            "thiserror",
            "tokio",
            "tracing",
            "turmoil",
            "wal",
            "webpki",
        ],
    ),
];

/// Dependencies of `replication` that only its transport may use.
const TRANSPORT_ONLY: [&str; 9] = [
    "quinn",
    "quinn_proto",
    "ring",
    "rustls",
    "rustls_pki_types",
    "socket2",
    "tokio",
    "tracing",
    "webpki",
];

/// Words that would break the determinism of a core.
const NOT_IN_CORES: [&str; 7] =
    ["std::time", "Instant::now", "SystemTime", "HashMap", "HashSet", "std::thread", "getrandom"];

/// Returns the path and text of every Rust source under `directory`.
fn sources(directory: &str) -> Vec<(String, String)> {
    files(directory, &["rs"])
}

fn all_sources() -> Vec<(String, String)> {
    SOURCE_DIRECTORIES.into_iter().flat_map(sources).collect()
}

/// The JavaScript of the web client and its tests.
fn scripts() -> Vec<(String, String)> {
    let found = files("bin/node/assets", &["js"]).into_iter();
    found.chain(files("tests/browser", &["mjs"])).collect()
}

/// Maps each table header of a manifest to its lines.
fn tables(manifest: &str) -> BTreeMap<String, Vec<String>> {
    let text = fs::read_to_string(root().join(manifest)).unwrap();
    let mut tables = BTreeMap::<String, Vec<String>>::new();
    let mut header = String::new();
    for line in text.lines().map(str::trim).filter(|line| !line.starts_with('#')) {
        if line.starts_with('[') {
            line.clone_into(&mut header);
        } else if !line.is_empty() {
            tables.entry(header.clone()).or_default().push(line.to_owned());
        }
    }
    tables
}

fn dependencies(manifest: &str) -> Vec<String> {
    tables(manifest)
        .into_iter()
        .filter(|(header, _)| {
            header.starts_with("[dependencies") || header.ends_with(".dependencies]")
        })
        .flat_map(|(_, lines)| lines)
        .map(|line| line.split(['.', ' ', '=']).next().unwrap().to_owned())
        .collect()
}

#[test]
fn core_crates_have_only_the_allowed_dependencies() {
    for (package, allowed) in ALLOWED_DEPENDENCIES {
        for dependency in dependencies(&format!("{package}/Cargo.toml")) {
            assert!(
                allowed.contains(&dependency.as_str()),
                "{package}/Cargo.toml: `{dependency}` is not an allowed dependency"
            );
        }
    }
}

#[test]
fn the_engine_and_the_client_library_have_no_front_end_dependencies() {
    for (package, banned) in [
        ("bin/node/engine", ["axum", "hyper", "clap", "rcgen"]),
        ("bin/chatctl/client", ["comfy-table", "indicatif", "rpassword", "clap_complete"]),
    ] {
        for dependency in dependencies(&format!("{package}/Cargo.toml")) {
            assert!(!banned.contains(&dependency.as_str()), "{package}: {dependency}");
        }
    }
}

#[test]
fn nothing_depends_on_tests_or_benches() {
    let packages = [
        "wal",
        "election",
        "replication",
        "replication/runtime",
        "chat",
        "bin/advice",
        "bin/bounded-read",
        "bin/node",
        "bin/node/catalogs",
        "bin/node/machine",
        "bin/node/engine",
        "bin/node/http",
        "bin/node/web-push",
        "bin/chatctl",
        "bin/chatctl/client",
        "bin/tls-common",
        "bin/slack-format",
        "bin/words",
    ];
    for package in packages {
        for dependency in dependencies(&format!("{package}/Cargo.toml")) {
            let is_test = ["tests", "simulator", "fold-generator", "harness", "benches"]
                .contains(&dependency.as_str());
            assert!(!is_test, "{package}: {dependency}");
            assert!(dependency != "node" || package == "tests", "{package} depends on node");
        }
    }
}

#[test]
fn only_the_transport_uses_quic_and_tokio() {
    for (path, text) in sources("replication/src") {
        if path.starts_with("replication/src/quic") {
            continue;
        }
        for name in TRANSPORT_ONLY {
            for (number, line) in text.lines().enumerate() {
                let code = line.split("//").next().unwrap();
                assert!(
                    !names(code, name),
                    "{path}:{}: `{name}` belongs to the transport",
                    number + 1
                );
            }
        }
    }
}

/// Whether the line uses the crate `name`. `String::` does not count as `ring`.
fn names(code: &str, name: &str) -> bool {
    code.match_indices(&format!("{name}::")).any(|(at, _)| {
        let before = code.split_at(at).0.chars().next_back();
        before.is_none_or(|before| !before.is_alphanumeric() && before != '_')
    })
}

#[test]
fn cores_read_no_clock_and_no_hash_order() {
    let cores = ["election/src", "chat/src", "replication/src", "wal/src"];
    for (path, text) in cores.into_iter().flat_map(sources) {
        let shell = path.starts_with("replication/src/quic")
            || path.starts_with("wal/src/writer")
            || path.starts_with("wal/src/disk")
            || path == "wal/src/journal.rs"
            || path.contains("/tests");
        if shell {
            continue;
        }
        let named = layers::named_paths("std", &layers::without_comments(&text));
        for word in NOT_IN_CORES {
            assert!(!named.iter().any(|path| path.contains(word)), "{path}: `{word}` in a core");
            for (number, line) in text.lines().enumerate() {
                let code = line.split("//").next().unwrap();
                assert!(!code.contains(word), "{path}:{}: `{word}` in a core", number + 1);
            }
        }
    }
}

/// The simulator runs the step machines, so only the layer around them may use threads, clocks or randomness.
#[test]
fn step_machines_read_no_clock_and_start_no_thread() {
    let outside = [
        // It only gives applications the log's time as a `SystemTime`.
        "app.rs",
        "app/replicated",
        "threads",
        "replicated_log",
        "certificates",
        "datadir",
        "applier/thread",
        "backup",
        "testing",
        "testkit",
    ];
    for (path, text) in
        ["replication/runtime/src", "bin/node/machine/src"].into_iter().flat_map(sources)
    {
        let module = path.trim_start_matches("replication/runtime/src/");
        let code = layers::code_of(&text);
        let named = [layers::named_paths("std", &code), layers::named_paths("tokio", &code)];
        let is_impure = |name: &&String| {
            let mut words =
                ["Instant", "SystemTime", "HashMap", "HashSet", "std::thread", "std::net"]
                    .into_iter();
            words.any(|word| name.contains(word))
                || name.starts_with("tokio") && !name.starts_with("tokio::sync")
        };
        let found = named.iter().flatten().find(is_impure);
        assert!(
            found.is_none() || outside.iter().any(|it| module.starts_with(it)),
            "{path}: {found:?}"
        );
    }
}

#[test]
fn the_replicated_log_knows_nothing_of_chat() {
    for dependency in dependencies("replication/runtime/Cargo.toml") {
        assert!(!["chat", "machine", "engine"].contains(&dependency.as_str()), "{dependency}");
    }
    for (path, text) in sources("replication/runtime/src") {
        for word in ["chat", "node.toml", "`node "] {
            assert!(!text.to_lowercase().contains(word), "{path}: {word}");
        }
    }
}

#[test]
fn pure_crates_are_no_std() {
    for package in ["election", "chat"] {
        let text = fs::read_to_string(root().join(package).join("src/lib.rs")).unwrap();
        assert!(text.contains("#![no_std]"), "{package} is no_std");
    }
}

#[test]
fn every_source_has_a_header() {
    let sources = all_sources().into_iter().map(|source| (source, "//! "));
    for ((path, text), header) in sources.chain(scripts().into_iter().map(|script| (script, "// ")))
    {
        assert!(text.starts_with(header), "{path}: the first line is its header");
        assert!(text.ends_with('\n') && !text.ends_with("\n\n"), "{path}: ends in one newline");
        for (number, line) in text.lines().enumerate() {
            assert!(line.trim_end() == line, "{path}:{}: trailing space", number + 1);
        }
    }
}

#[test]
fn sources_stay_small() {
    for (path, text) in all_sources().into_iter().chain(scripts()) {
        let lines = text.lines().count();
        assert!(lines <= FILE_LINES_MAX, "{path}: {lines} lines, at most {FILE_LINES_MAX}");
    }
}

#[test]
fn files_have_descriptive_names() {
    for (path, _) in all_sources() {
        let name = path.rsplit('/').next().unwrap();
        for banned in ["mod.rs", "utils.rs", "util.rs", "common.rs", "misc.rs", "helpers.rs"] {
            assert!(name != banned, "{path}: name it for what it does");
        }
    }
}

#[test]
fn no_test_is_skipped_and_nothing_is_left_open() {
    // Each word is split in two, so that this file does not match.
    let banned = [
        concat!("#[ign", "ore"),
        concat!("#[should_", "panic"),
        concat!("todo", "!("),
        concat!("unimplemented", "!("),
        concat!("FIX", "ME"),
        concat!("TO", "DO"),
        concat!("#![al", "low("),
        concat!("#[al", "low("),
    ];
    for (path, text) in all_sources().into_iter().chain(scripts()) {
        for word in banned {
            for (number, line) in text.lines().enumerate() {
                assert!(!line.contains(word), "{path}:{}: `{word}`", number + 1);
            }
        }
    }
}

/// The dev profile turns debug assertions off except in these crates, so one that was added elsewhere would never run.
#[test]
fn crates_built_without_debug_assertions_have_none() {
    let has_them = |path: &str| path.starts_with("wal/") || path.starts_with("bin/node/http/");
    for (path, text) in all_sources().into_iter().filter(|(path, _)| !has_them(path)) {
        assert!(!text.contains(concat!("debug_", "assert!")), "{path}: use `assert!`");
        assert!(!text.contains(concat!("debug_", "assert_")), "{path}: use `assert_eq!`");
    }
}

#[test]
fn unsafe_is_used_in_three_files() {
    let word = concat!("unsafe", "_code");
    let sources = all_sources().into_iter().filter(|(_, text)| text.contains(word));
    let places: BTreeSet<String> = sources.map(|(path, _)| path).collect();
    // Calling `adjtimex`, counting allocations in tests, and mapping a sealed segment.
    let expected = [
        "replication/runtime/src/threads/platform.rs",
        "tests/simulator/src/crash/allocations.rs",
        "wal/src/disk/io.rs",
    ]
    .map(str::to_owned);
    assert_eq!(places, expected.into());
}

#[test]
fn the_readme_fits_and_names_its_tests() {
    let readme = fs::read_to_string(root().join("README.md")).unwrap();
    assert!(readme.lines().count() <= 150, "README.md: at most 150 lines");
    let ci = fs::read_to_string(root().join(".ci/run")).unwrap();
    let command = "cargo test --workspace";
    assert!(readme.contains(command), "the README names the test command");
    assert!(ci.contains(command), ".ci/run runs exactly the README's test command");
}
