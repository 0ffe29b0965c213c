//! A bucket's credentials, and the files in which people keep them.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use configparser::ini::{Ini, IniDefault};
use serde::{Deserialize, Serialize};

/// The longest id, secret or region.
pub(crate) const VALUE_BYTES_MAX: usize = 256;
/// The names that the AWS CLI, providers' downloads, rclone and s3cmd use, as [`plain_name`] spells them.
const ID: &[&str] = &["awsaccesskeyid", "accesskeyid", "accesskey"];
const SECRET: &[&str] = &["awssecretaccesskey", "secretaccesskey", "awssecretkey", "secretkey"];
const REGION: &[&str] = &["awsregion", "awsdefaultregion", "region"];
const SESSION_TOKEN: &[&str] = &["awssessiontoken", "awssecuritytoken", "sessiontoken"];

/// The values of a profile or a table's row, by their plain names.
type Values = BTreeMap<String, String>;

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

    /// Reads a provider's CSV or JSON file, an INI file such as `~/.aws/credentials`, or environment variables. Returns the key,
    /// and the region if the file names one. Other values are ignored.
    ///
    /// # Errors
    /// The file has no key, several, or a temporary one. The message quotes no line.
    pub fn parse(bytes: &[u8]) -> Result<(Self, Option<String>), String> {
        let lines = crate::lines(&crate::decode_text(bytes)?);
        let values = match rows(&lines.join("\n")) {
            Some(rows) if rows.len() > 1 => {
                return Err("it has several access keys: keep only the row of one".to_owned());
            }
            Some(mut rows) => rows.pop_first().unwrap_or_default(),
            None if lines.first().is_some_and(|line| line.starts_with('{')) => {
                json(&lines.join("\n"))?
            }
            None => profile(&lines)?,
        };
        if get(&values, SESSION_TOKEN).is_some() {
            return Err(
                "it has a session token, which expires: use a permanent access key".to_owned()
            );
        }
        let (Some(id), Some(secret)) = (get(&values, ID), get(&values, SECRET)) else {
            return Err("it needs the lines `aws_access_key_id = …` and `aws_secret_access_key = …`, or a table with \
                        the columns `Access key ID` and `Secret access key`"
                .to_owned());
        };
        Ok((Self::new(id, secret)?, get(&values, REGION).map(str::to_owned)))
    }
}

fn plain_name(name: &str) -> String {
    name.replace(|it: char| !it.is_ascii_alphanumeric(), "").to_ascii_lowercase()
}

fn get<'a>(values: &'a Values, names: &[&str]) -> Option<&'a str> {
    names.iter().filter_map(|name| values.get(*name)).map(String::as_str).find(|it| !it.is_empty())
}

/// The rows that have an access key. Returns `None` unless the text is a table with a header for one. A file's name
/// would not show that: Amazon's `rootkey.csv` was an INI file.
fn rows(text: &str) -> Option<BTreeSet<Values>> {
    b",;\t".iter().find_map(|delimiter| {
        let mut reader = csv::ReaderBuilder::new();
        reader
            .delimiter(*delimiter)
            .has_headers(false)
            .flexible(true)
            .buffer_capacity(VALUE_BYTES_MAX);
        let mut records = reader.from_reader(text.as_bytes()).into_records().flatten();
        let has = |header: &[String], names: &[&str]| {
            header.iter().any(|it| names.contains(&it.as_str()))
        };
        let mut headers = records.by_ref().map(|it| Vec::from_iter(it.iter().map(plain_name)));
        let header = headers.find(|it| has(it, ID) && has(it, SECRET))?;
        let rows = records.map(|row| {
            Values::from_iter(header.iter().cloned().zip(row.iter().map(|it| it.trim().to_owned())))
        });
        let is_key = |row: &Values| {
            get(row, ID).is_some_and(|it| !ID.contains(&plain_name(it).as_str()))
                && get(row, SECRET).is_some()
        };
        Some(rows.filter(is_key).collect())
    })
}

/// The strings of a JSON object, or of the object that `aws iam create-access-key` puts into it.
fn json(text: &str) -> Result<Values, String> {
    let file: serde_json::Value = serde_json::from_str(text)
        .map_err(|error| format!("it is not valid JSON in line {}", error.line()))?;
    let fields = file["AccessKey"].as_object().or_else(|| file.as_object()).into_iter().flatten();
    Ok(fields.filter_map(|(name, it)| Some((plain_name(name), it.as_str()?.to_owned()))).collect())
}

/// The values of the default profile, or else of the only one with an access key.
fn profile(lines: &[String]) -> Result<Values, String> {
    let lines = Vec::from_iter(lines.iter().map(|line| assignment(line)));
    if let Some(at) = lines.windows(2).position(|pair| is_wrapped(pair[0], pair[1])) {
        return Err(format!(
            "line {} may be the rest of line {}: join them, or remove it",
            at + 2,
            at + 1
        ));
    }
    let mut syntax = IniDefault::default();
    // The library would also cut a secret at a `#` within it.
    syntax.enable_inline_comments = false;
    let mut profiles = BTreeMap::new();
    let sections = Ini::new_from_defaults(syntax).read(lines.join("\n"))?;
    for (name, section) in BTreeMap::from_iter(sections) {
        let value = |(name, text): (String, Option<String>)| {
            Some((plain_name(&name), unquoted(&text?).to_owned()))
        };
        let values = Values::from_iter(BTreeMap::from_iter(section).into_iter().filter_map(value));
        if get(&values, ID).is_some() {
            profiles.insert(name, values);
        }
    }
    match (profiles.remove("default"), profiles.len()) {
        (Some(default), _) => Ok(default),
        (None, 0 | 1) => Ok(profiles.into_values().next().unwrap_or_default()),
        (None, _) => Err("it has several profiles, and none is [default]: copy the right one into a file of its own".to_owned()),
    }
}

/// A line without a shell's keyword. A rule such as `=====` becomes empty.
fn assignment(line: &str) -> &str {
    let without = |keyword: &&str| {
        let (start, rest) = line.split_at_checked(keyword.len())?;
        start.eq_ignore_ascii_case(keyword).then_some(rest)
    };
    let line = ["export ", "set ", "$env:"].iter().find_map(without).unwrap_or(line);
    if line.starts_with(['=', ':']) { "" } else { line }
}

/// Whether `next` may be the rest of a key that was pasted with a line break, or may as well be a note.
fn is_wrapped(line: &str, next: &str) -> bool {
    let name = line.split_once(['=', ':']).map(|(name, _)| plain_name(name)).unwrap_or_default();
    let word = next.trim_end_matches(['"', '\'', '=']);
    !line.starts_with(['#', ';'])
        && [ID, SECRET].iter().any(|names| names.contains(&name.as_str()))
        && word.bytes().all(|it| it.is_ascii_alphanumeric() || b"+/".contains(&it))
        && !word.is_empty()
}

/// A value without its quotes, and without a comment after it.
fn unquoted(value: &str) -> &str {
    let is_end = |rest: &str| rest.is_empty() || rest.trim_start().starts_with(['#', ';']);
    let quoted = ['"', '\''].into_iter().find_map(|it| value.strip_prefix(it)?.split_once(it));
    let parts = quoted.or_else(|| value.split_once(char::is_whitespace));
    parts.filter(|(_, rest)| is_end(rest)).map_or(value, |(value, _)| value)
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Credentials")
    }
}
