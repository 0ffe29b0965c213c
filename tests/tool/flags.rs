//! The flags of the tools that run real nodes.

use std::{
    collections::BTreeMap,
    env, fs,
    ops::RangeInclusive,
    time::{SystemTime, UNIX_EPOCH},
};

use tests::cluster::Programs;

/// The flags without a value. Every other flag has one.
const SWITCHES: [&str; 3] = ["--allocated", "--obedient", "--unattended"];

pub(crate) struct Flags(BTreeMap<String, String>);

impl Flags {
    /// Parses the arguments after the tool's name.
    pub(crate) fn parse(known: &[&str]) -> Result<Self, String> {
        let (mut words, mut flags) = (env::args().skip(2), BTreeMap::new());
        while let Some(flag) = words.next() {
            if !known.contains(&flag.as_str()) {
                return Err(format!("unknown argument {flag:?}"));
            }
            let value = if SWITCHES.contains(&flag.as_str()) {
                String::new()
            } else {
                words.next().ok_or_else(|| format!("{flag} needs a value"))?
            };
            flags.insert(flag, value);
        }
        Ok(Self(flags))
    }

    pub(crate) fn has(&self, flag: &str) -> bool {
        self.0.contains_key(flag)
    }

    pub(crate) fn text(&self, flag: &str) -> Option<&str> {
        self.0.get(flag).map(String::as_str)
    }

    pub(crate) fn number(
        &self,
        flag: &str,
        range: RangeInclusive<u64>,
    ) -> Result<Option<u64>, String> {
        let parse = |value: &String| {
            let number = value.parse().ok().filter(|number| range.contains(number));
            number.ok_or_else(|| {
                format!("{flag} {value}: must be from {} to {}", range.start(), range.end())
            })
        };
        self.0.get(flag).map(parse).transpose()
    }

    /// `--seed`, or a fresh one.
    pub(crate) fn seed(&self) -> Result<u64, String> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |now| now.as_secs());
        Ok(self.number("--seed", 0..=u64::MAX)?.unwrap_or(now))
    }

    pub(crate) fn program(&self, flag: &str) -> Result<Option<Programs>, String> {
        let Some(value) = self.0.get(flag) else { return Ok(None) };
        let path = fs::canonicalize(value).map_err(|error| format!("{flag} {value}: {error}"))?;
        Ok(Some(Programs { node: path.to_string_lossy().into_owned().leak() }))
    }
}

/// This tool, which is also the test build of `node` and `chatctl`.
pub(crate) fn own_programs() -> Programs {
    let me = env::current_exe().expect("this program has a path");
    Programs { node: me.to_string_lossy().into_owned().leak() }
}
