//! The flags of the tools that run real nodes. Each flag has one value.

use std::{
    collections::BTreeMap,
    env, fs,
    ops::RangeInclusive,
    time::{SystemTime, UNIX_EPOCH},
};

use tests::cluster::Programs;

pub(crate) struct Flags(BTreeMap<String, String>);

impl Flags {
    /// Parses the arguments after the tool's name.
    pub(crate) fn parse(known: &[&str]) -> Result<Self, String> {
        let flag = |pair: &[String]| match pair {
            [flag, ..] if !known.contains(&flag.as_str()) => {
                Err(format!("unknown argument {flag:?}"))
            }
            [flag, value] => Ok((flag.clone(), value.clone())),
            _ => Err(format!("{} needs a value", pair.concat())),
        };
        Vec::from_iter(env::args().skip(2)).chunks(2).map(flag).collect::<Result<_, _>>().map(Self)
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
