//! A bucket's credentials, and the files in which people keep them.

use std::{collections::BTreeMap, fmt};

use serde::{Deserialize, Serialize};

/// The longest id, secret or region.
pub(crate) const VALUE_BYTES_MAX: usize = 256;
const ID: &str = "aws_access_key_id";
const SECRET: &str = "aws_secret_access_key";
const REGION: &str = "region";

/// An access key.
#[derive(Clone, Deserialize, Eq, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Credentials {
    pub(crate) id: String,
    pub(crate) secret: String,
}

impl Credentials {
    /// Validates a key that was typed or pasted.
    ///
    /// # Errors
    /// A part is empty, too long, or has a character that no key has.
    pub fn new(id: &str, secret: &str) -> Result<Self, String> {
        let check = |name: &str, text: &str| {
            let value = crate::lines(text).concat();
            let is_valid = (1..=VALUE_BYTES_MAX).contains(&value.len())
                && value.bytes().all(|it| it.is_ascii_graphic());
            is_valid.then_some(value).ok_or_else(|| {
                format!(
                    "the {name} must have 1 to {VALUE_BYTES_MAX} ASCII characters, without spaces"
                )
            })
        };
        Ok(Self { id: check("access key id", id)?, secret: check("secret access key", secret)? })
    }

    /// Reads a file in the format of `~/.aws/credentials`, or with the same names as environment variables. Returns
    /// the key, and the region if the file names one.
    ///
    /// # Errors
    /// A line is not understood, or the file has no key or several. The message quotes no line.
    pub fn parse(bytes: &[u8]) -> Result<(Self, Option<String>), String> {
        let mut profiles = profiles(&crate::decode_text(bytes)?)?;
        let mut values = match (profiles.remove("default"), profiles.len()) {
            (Some(default), _) => default,
            (None, 0 | 1) => profiles.into_values().next().unwrap_or_default(),
            (None, _) => return Err("it has several profiles, and none is [default]".to_owned()),
        };
        if values.contains_key("aws_session_token") {
            return Err(
                "it has a session token, which expires: use a permanent access key".to_owned()
            );
        }
        let mut take = |name: &str| values.remove(name).map(|it| unquoted(&it).to_owned());
        let (Some(id), Some(secret)) = (take(ID), take(SECRET)) else {
            return Err(format!("it needs the lines `{ID} = …` and `{SECRET} = …`"));
        };
        Ok((Self::new(&id, &secret)?, take(REGION)))
    }
}

/// The values of each profile that has any.
fn profiles(text: &str) -> Result<BTreeMap<String, BTreeMap<&'static str, String>>, String> {
    let mut profiles = BTreeMap::<String, BTreeMap<_, String>>::new();
    let (mut profile, mut open) = ("default".to_owned(), None);
    for (line, number) in crate::lines(text).iter().zip(1..) {
        let before = open.take();
        if line.is_empty() || line.starts_with(['#', ';']) {
            continue;
        }
        if let Some(name) = line.strip_prefix('[').and_then(|it| it.strip_suffix(']')) {
            name.trim().clone_into(&mut profile);
            continue;
        }
        let values = profiles.entry(profile.clone()).or_default();
        if let Some((name, value)) = assignment(line) {
            if values.insert(name, value.to_owned()).is_some_and(|earlier| earlier != value) {
                return Err(format!("line {number} sets {name} a second time"));
            }
            open = Some(name);
        } else if let Some(name @ (ID | SECRET)) = before.filter(|_| is_continuation(line)) {
            values.entry(name).or_default().push_str(line);
            open = Some(name);
        } else {
            return Err(format!("line {number} is not `{ID} = …` or `{SECRET} = …`"));
        }
    }
    Ok(profiles)
}

fn assignment(line: &str) -> Option<(&'static str, &str)> {
    let (name, value) = line.split_once('=')?;
    let name = name.to_ascii_lowercase();
    let mut prefixes = ["export ", "set ", "$env:", ""].into_iter();
    let name = match prefixes.find_map(|prefix| name.strip_prefix(prefix))?.trim() {
        ID => ID,
        SECRET => SECRET,
        REGION | "aws_region" | "aws_default_region" => REGION,
        "aws_session_token" => "aws_session_token",
        // The format of the `aws` program's own output.
        "output" => "output",
        _ => return None,
    };
    Some((name, value.trim()))
}

/// Whether a line is the rest of a value that was pasted with a line break.
fn is_continuation(line: &str) -> bool {
    let text = line.trim_matches(['"', '\'']).trim_end_matches('=');
    text.bytes().all(|it| it.is_ascii_alphanumeric() || b"+/-_".contains(&it))
}

fn unquoted(value: &str) -> &str {
    let mut quotes = ['"', '\''].into_iter();
    quotes.find_map(|quote| value.strip_prefix(quote)?.strip_suffix(quote)).unwrap_or(value)
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Credentials")
    }
}
