//! Mutation testing support for `cargo planted-bugs`: builds a mutated copy of the working tree.
//!
//! Invariants:
//! - the working tree is never modified;
//! - an unchanged file is not rewritten, so cargo rebuilds only what a mutant changes.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

mod inject;
mod source;

pub use inject::{Change, SWITCH, inject_mutants};

/// The paths to copy: every package in the lock file, and the workspace settings.
const TREE: [&str; 16] = [
    "Cargo.toml",
    "Cargo.lock",
    ".cargo",
    "wal",
    "election",
    "replication",
    "chat",
    "bin",
    "benches",
    "tests",
    "docs",
    "README.md",
    "ARCHITECTURE.md",
    "CHANGELOG.md",
    "CONTRIBUTING.md",
    "SECURITY.md",
];
/// Directories that are not copied, because they are large and no test build needs them.
const EXCLUDED: [&str; 3] = ["node_modules", "target", "screenshots"];

/// The contents of the mutated files, by their path from the repository root.
pub type MutatedFiles = BTreeMap<String, String>;

/// A mutated copy of the working tree.
#[derive(Debug)]
pub struct MutatedTree {
    /// The root of the copy.
    pub root: PathBuf,
    /// A separate target directory, because cargo would confuse a mutated package with the original.
    pub target: PathBuf,
}

impl MutatedTree {
    /// Copies the working tree into the target directory, replacing the files in `changed`.
    ///
    /// # Errors
    /// When a file cannot be read or written.
    pub fn create(name: &str, changed: &MutatedFiles) -> Result<Self, String> {
        let tree = tree()?;
        let target =
            std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| tree.join("target"), PathBuf::from);
        let root = target.join(name);
        fs::create_dir_all(&root).map_err(failed("make", &root))?;
        for name in TREE {
            mirror(Path::new(name), tree, &root, changed)?;
        }
        let target = root.join("target");
        Ok(Self { root, target })
    }

    /// Runs cargo in the copy with these arguments.
    ///
    /// # Errors
    /// The compiler's output, when the build fails.
    pub fn build(&self, arguments: &[&str]) -> Result<BuildOutput, String> {
        let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
        let output = Command::new(cargo)
            .args(arguments)
            .args(["--offline", "--locked", "--message-format=json-render-diagnostics"])
            .current_dir(&self.root)
            .env("CARGO_TARGET_DIR", &self.target)
            .output()
            .map_err(|error| format!("cannot run cargo: {error}"))?;
        if !output.status.success() {
            return Err(format!("does not build:\n{}", String::from_utf8_lossy(&output.stderr)));
        }
        Ok(BuildOutput(String::from_utf8_lossy(&output.stdout).into_owned()))
    }
}

/// Cargo's JSON output for a build.
#[derive(Debug)]
pub struct BuildOutput(String);

impl BuildOutput {
    /// Returns the path of the named executable.
    ///
    /// # Errors
    /// When the build did not produce it.
    pub fn program(&self, name: &str) -> Result<PathBuf, String> {
        let target = format!("\"name\":\"{name}\"");
        let ours = self.0.lines().filter(|line| line.contains(&target));
        let made = ours.filter_map(|line| line.split("\"executable\":\"").nth(1)).next_back();
        let path = made.and_then(|rest| rest.split('"').next());
        path.map(Into::into).ok_or_else(|| format!("the build produced no executable named {name}"))
    }
}

/// The root of the working tree.
fn tree() -> Result<&'static Path, String> {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().ok_or_else(|| "no workspace".to_owned())
}

/// Returns a formatter for I/O errors on `path`.
fn failed(action: &str, path: &Path) -> impl Fn(std::io::Error) -> String {
    move |error| format!("cannot {action} {}: {error}", path.display())
}

/// Recursively mirrors `path` from the root `from` to the root `to`. Files in `changed` get their mutated contents
/// instead.
fn mirror(path: &Path, from: &Path, to: &Path, changed: &MutatedFiles) -> Result<(), String> {
    let (source, target) = (from.join(path), to.join(path));
    if let Some(text) = path.to_str().and_then(|path| changed.get(path)) {
        return write(&target, text.as_bytes());
    }
    if !source.is_dir() {
        return write(&target, &fs::read(&source).map_err(failed("read", &source))?);
    }
    fs::create_dir_all(&target).map_err(failed("make", &target))?;
    let wanted = names(&source)?;
    for name in names(&target)?.iter().filter(|name| !wanted.contains(name)) {
        let gone = target.join(name);
        let removed =
            if gone.is_dir() { fs::remove_dir_all(&gone) } else { fs::remove_file(&gone) };
        removed.map_err(failed("remove", &gone))?;
    }
    wanted.iter().try_for_each(|name| mirror(&path.join(name), from, to, changed))
}

/// Writes a file only if its contents differ, so that cargo does not rebuild unchanged files.
fn write(path: &Path, text: &[u8]) -> Result<(), String> {
    if fs::read(path).is_ok_and(|found| found == text) {
        return Ok(());
    }
    fs::write(path, text).map_err(failed("write", path))
}

fn names(dir: &Path) -> Result<Vec<String>, String> {
    let mut names = Vec::new();
    for entry in fs::read_dir(dir).map_err(failed("list", dir))? {
        let name = entry.map_err(failed("list", dir))?.file_name();
        names.extend(name.into_string().ok().filter(|name| !EXCLUDED.contains(&name.as_str())));
    }
    Ok(names)
}
