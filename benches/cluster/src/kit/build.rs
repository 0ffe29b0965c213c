//! The build of Holdfast that a benchmark measures.

use std::{
    env, fs,
    os::unix::fs::{PermissionsExt as _, symlink},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::{Context as _, Result, anyhow, ensure};
use benches::is_full_run;
use harness::{cluster::Programs, prerequisites::program};
use serde_json::Value;
use tempfile::TempDir;

/// Runs the node so that it dies with the benchmark, however that ends.
const WRAPPER: &str = "#!/bin/sh\nexec setpriv --pdeathsig KILL \"${0%/*}/node\" \"$@\"\n";

pub(crate) struct Build {
    pub(crate) node: PathBuf,
    pub(crate) programs: Programs,
    _wrapper_dir: TempDir,
}

impl Build {
    /// Builds this checkout with the command that the packages use. A smoke run reuses the tests' build instead.
    pub(crate) fn of_checkout() -> Result<Self> {
        let mut cargo = Command::new(env!("CARGO"));
        cargo.args(["build", "--message-format=json-render-diagnostics"]);
        let for_tests = "--profile test --workspace --tests --bin node --bin chatctl";
        cargo.args(if is_full_run() { "--release" } else { for_tests }.split(' '));
        // `cargo run` sets these for this program. Build scripts watch them, and would run again.
        for (name, _) in env::vars_os() {
            if ["CARGO_PKG_", "CARGO_MANIFEST_"]
                .iter()
                .any(|start| name.to_string_lossy().starts_with(start))
            {
                cargo.env_remove(name);
            }
        }
        let output = cargo
            .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
            .stderr(Stdio::inherit())
            .output()
            .context("cannot run cargo")?;
        ensure!(output.status.success(), "the build failed");
        let messages = serde_json::Deserializer::from_slice(&output.stdout)
            .into_iter::<Value>()
            .map_while(Result::ok);
        let mut executables =
            messages.filter_map(|it| it["executable"].as_str().map(PathBuf::from));
        Self::at(&executables.find(|path| path.ends_with("node")).context("cargo built no node")?)
    }

    /// Uses an existing `node` program.
    pub(crate) fn at(node: &Path) -> Result<Self> {
        ensure!(node.is_file(), "--node {}: no such file", node.display());
        program("setpriv", "util-linux").map_err(|missing| anyhow!("{missing}"))?;
        let (node, dir) = (std::path::absolute(node)?, tempfile::tempdir_in(scratch_dir()?)?);
        symlink(&node, dir.path().join("node"))?;
        let wrapper = dir.path().join("run");
        fs::write(&wrapper, WRAPPER)?;
        fs::set_permissions(&wrapper, fs::Permissions::from_mode(0o755))?;
        let programs = Programs { node: wrapper.display().to_string().leak() };
        Ok(Self { node, programs, _wrapper_dir: dir })
    }

    /// Returns the `chatctl` of the same build.
    pub(crate) fn chatctl(&self) -> Result<PathBuf> {
        let path = self.node.with_file_name("chatctl");
        ensure!(path.is_file(), "this benchmark also needs {}", path.display());
        Ok(path)
    }
}

/// Returns a directory in Cargo's target directory. The system's temporary one may be small, or forbid programs.
pub(crate) fn scratch_dir() -> Result<PathBuf> {
    let dir = env::current_exe()?.with_file_name("bench-cluster.tmp");
    fs::create_dir_all(&dir)?;
    Ok(dir)
}
