//! The name that the program was invoked as. Cargo builds it as `node`; packages install it as `holdfast`, because
//! `node` is Node.js on many machines.

use std::{env, fmt, path::Path, sync::OnceLock};

/// The program's name, for messages that show a command, such as `"run {PROGRAM} init"`.
pub const PROGRAM: ProgramName = ProgramName;

/// The type of [`PROGRAM`].
#[derive(Clone, Copy, Debug)]
pub struct ProgramName;

impl ProgramName {
    /// Returns `holdfast` or `node`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        static NAME: OnceLock<&str> = OnceLock::new();
        NAME.get_or_init(|| {
            let argv0 = env::args_os().next().unwrap_or_default();
            let is_packaged = Path::new(&argv0).file_name().is_some_and(|name| name == "holdfast");
            if is_packaged { "holdfast" } else { "node" }
        })
    }
}

impl fmt::Display for ProgramName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
