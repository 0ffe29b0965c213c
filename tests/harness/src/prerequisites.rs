//! Test prerequisites other than Rust. A test whose prerequisite is missing fails with the command that installs it.
//!
//! Only tests outside `cargo test --workspace` may have prerequisites.

use std::{env, fmt, path::PathBuf, process::Command};

/// A missing prerequisite and its fix.
#[derive(Clone, Debug)]
pub struct Missing {
    /// The reason, such as `strace is missing`.
    pub why: String,
    /// The command or instruction that provides the prerequisite.
    pub fix: String,
}

impl Missing {
    /// A missing program that this Debian package provides.
    #[must_use]
    pub fn program(name: &str, package: &str) -> Self {
        Self { why: format!("{name} is missing"), fix: format!("apt-get install -y {package}") }
    }

    /// A missing root privilege.
    #[must_use]
    pub fn privilege(why: &str) -> Self {
        let fix = "run the tests as root; in a container, as a privileged one".to_owned();
        Self { why: why.to_owned(), fix }
    }
}

impl fmt::Display for Missing {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "{}. To fix: {}", self.why, self.fix)
    }
}

/// Finds a program on `PATH` or in the `sbin` directories, where `mkfs` is.
///
/// # Errors
/// When it is missing, with the package that provides it.
pub fn program(name: &str, package: &str) -> Result<PathBuf, Missing> {
    let path = env::var_os("PATH").unwrap_or_default();
    let dirs = env::split_paths(&path).chain(["/usr/sbin".into(), "/sbin".into()]);
    let mut candidates = dirs.map(|dir| dir.join(name));
    candidates.find(|candidate| candidate.is_file()).ok_or_else(|| Missing::program(name, package))
}

/// Finds a program that `pip` installs.
///
/// # Errors
/// When it is missing.
pub fn python_program(name: &str) -> Result<PathBuf, Missing> {
    program(name, "").map_err(|missing| Missing { fix: format!("pip install {name}"), ..missing })
}

/// Checks that `python3` can import a module, whose first component names its package.
///
/// # Errors
/// When Python or the package is missing.
pub fn python_module(module: &str) -> Result<(), Missing> {
    let import = Command::new(program("python3", "python3")?)
        .args(["-c", &format!("import {module}")])
        .output();
    let package = module.split('.').next().unwrap_or(module);
    import.is_ok_and(|output| output.status.success()).ok_or_else(|| Missing {
        why: format!("the Python package {package} is missing"),
        fix: format!("pip install {package}"),
    })
}

/// Returns a prerequisite.
///
/// # Panics
/// When it is missing.
#[track_caller]
pub fn require<T>(prerequisite: Result<T, Missing>) -> T {
    match prerequisite {
        Ok(found) => found,
        Err(missing) => panic!("{missing}"),
    }
}
