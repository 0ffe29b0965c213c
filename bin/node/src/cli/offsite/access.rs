//! The flags, files and prompts that give access to a bucket and its backups.

use std::{
    io::{self, IsTerminal as _, Read as _},
    path::{Path, PathBuf},
};

use clap::Args;
use engine::{clock::utc::from_rfc3339, offsite_replay::Until};
use offsite::{Bucket, Copy, Credentials, Location, RecoveryKey, Store, Target};
use rustix::termios::{LocalModes, OptionalActions, SpecialCodeIndex, tcgetattr, tcsetattr};

use crate::{NodeError, cli::output::note};

const REGION_DEFAULT: &str = "us-east-1";
/// The size of a file with credentials or a key.
pub(super) const FILE_BYTES_MAX: u64 = 64 << 10;
/// The number of answers that a prompt takes.
pub(super) const ANSWERS_MAX: usize = 3;

/// The flags for reaching a bucket.
#[derive(Args, Clone, Debug, Default, PartialEq)]
pub(crate) struct BucketOptions {
    /// The bucket's region (default: that of the credentials file, or else us-east-1).
    #[arg(long, value_name = "REGION")]
    region: Option<String>,
    /// Put the bucket's name into the host name of requests, as some providers require.
    #[arg(long)]
    virtual_host: bool,
    /// A file with the access key, in place of the prompts: the provider's CSV, or one with `aws_access_key_id` and
    /// `aws_secret_access_key`.
    #[arg(long, value_name = "FILE")]
    credentials_file: Option<PathBuf>,
}

/// The flags for reading backups without a node.
#[derive(Args, Clone, Debug, Default, PartialEq)]
pub(crate) struct FetchOptions {
    #[command(flatten)]
    bucket: BucketOptions,
    /// A file with the recovery key, in place of the prompt.
    #[arg(long, value_name = "FILE")]
    key_file: Option<PathBuf>,
    /// The number of a full backup. The log after it is replayed only with --until (default: the newest backup that can
    /// be restored, and all of the log).
    #[arg(long, value_name = "N")]
    pub(crate) point: Option<String>,
    /// Restore the team as it was at this time, such as 2027-03-01T10:41:00+01:00, or just before an entry of the audit log,
    /// such as entry:4711.
    #[arg(long, value_name = "TIME", value_parser = parse_until)]
    pub(crate) until: Option<Until>,
    /// Further root certificates for the bucket's endpoint, in PEM.
    #[arg(long, value_name = "FILE")]
    s3_ca: Option<PathBuf>,
    /// The HTTP proxy through which this host reaches the bucket.
    #[arg(long, value_name = "URL")]
    s3_proxy: Option<String>,
}

/// The source of a restore.
pub(super) enum Place {
    Bucket(Box<(Target, outbound::Options)>),
    Copy(PathBuf),
}

impl Place {
    /// Returns a client for one thread.
    pub(super) fn connect(&self) -> Result<Box<dyn Store>, offsite::Error> {
        Ok(match self {
            Self::Bucket(bucket) => Box::new(Bucket::new(&bucket.0, &bucket.1)?),
            Self::Copy(dir) => Box::new(Copy(dir.clone())),
        })
    }
}

impl BucketOptions {
    /// Asks for what the flags lack. `present` is the setting for the same URL, whose values are the defaults.
    pub(super) fn target(
        &self,
        location: &Location,
        present: Option<&Target>,
    ) -> Result<Target, NodeError> {
        if location.is_plain_http() {
            note(
                "Warning: with http://, the backups are still encrypted, but anybody who can read the traffic can disrupt them.",
            );
        }
        let (credentials, region) = match (&self.credentials_file, present) {
            (Some(file), _) => parse_file("--credentials-file", file, Credentials::parse)?,
            (None, Some(present)) if !io::stdin().is_terminal() => {
                (present.credentials.clone(), None)
            }
            (None, _) => (ask_credentials(present)?, None),
        };
        let region = self.region.clone().or(region).or_else(|| present.map(|it| it.region.clone()));
        Ok(Target {
            location: location.clone(),
            region: region.unwrap_or_else(|| REGION_DEFAULT.to_owned()),
            virtual_host: self.virtual_host || present.is_some_and(|it| it.virtual_host),
            credentials,
        })
    }
}

impl FetchOptions {
    /// Opens a bucket, or a directory that was copied from one, and gets the recovery key.
    pub(super) fn open(&self, place: &Path) -> Result<(Place, RecoveryKey), NodeError> {
        let place = match location(place)? {
            Some(location) => {
                let (proxy, ca_files) = (self.s3_proxy.clone(), Vec::from_iter(self.s3_ca.clone()));
                let options = outbound::Options { proxy, ca_files, ..outbound::Options::default() };
                outbound::Client::new(&options)
                    .map_err(|error| NodeError::Usage(flag_problem(&error)))?;
                Place::Bucket(Box::new((self.bucket.target(&location, None)?, options)))
            }
            None if place.is_dir() => Place::Copy(place.to_owned()),
            None => {
                let place = place.display();
                return Err(NodeError::Usage(format!(
                    "{place} is neither a directory nor a URL with https://"
                )));
            }
        };
        // A mistake in the bucket's flags shows before the key is typed.
        place.connect()?.list("test/")?;
        let key = match &self.key_file {
            Some(file) => parse_file("--key-file", file, RecoveryKey::parse)?,
            None => ask_key("Recovery key: ", |_| true)?,
        };
        Ok((place, key))
    }
}

/// It also takes a time as `--list` and `chatctl` show it.
fn parse_until(text: &str) -> Result<Until, &'static str> {
    if let Some(index) = text.trim().strip_prefix("entry") {
        let index = index.trim_start_matches([':', ' ']).parse();
        return index
            .map(Until::Entry)
            .map_err(|_invalid| "expected an entry's number, such as entry:4711");
    }
    let text = text.trim().trim_start_matches(char::is_alphabetic).trim_start();
    let text = text.replace(" UTC", "+00:00").replace(" +", "+").replace(" -", "-");
    from_rfc3339(&text).map(Until::Time).ok_or(
        "expected a valid date since 1970, a time and its zone, such as 2027-03-01T10:41:00+01:00, or an entry, such as \
         entry:4711. `date +%:z` shows the zone of this host's times",
    )
}

fn flag_problem(error: &outbound::Error) -> String {
    if let outbound::Error::CaFile { path, problem } = error {
        return format!("--s3-ca {}: {problem}", path.display());
    }
    error.to_string().replace("outbound.proxy", "--s3-proxy")
}

/// Parses an argument that may be a path. Returns `None` if it is one.
pub(crate) fn location(place: &Path) -> Result<Option<Location>, NodeError> {
    let url = place.to_str().filter(|it| Location::is_url(it));
    url.map(str::parse).transpose().map_err(NodeError::Usage)
}

fn parse_file<T>(
    flag: &str,
    path: &Path,
    parse: fn(&[u8]) -> Result<T, String>,
) -> Result<T, NodeError> {
    let bytes = bounded_read::file_up_to(path, FILE_BYTES_MAX).map_err(|error| error.to_string());
    let parsed = bytes.and_then(|bytes| parse(&bytes));
    parsed.map_err(|problem| NodeError::Usage(format!("{flag} {}: {problem}", path.display())))
}

pub(super) fn require_terminal(flag: &str) -> Result<(), NodeError> {
    let problem =
        || NodeError::Usage(format!("there is no terminal for a prompt: pass {flag} FILE"));
    io::stdin().is_terminal().ok_or_else(problem)
}

fn ask(prompt: &str) -> Result<String, NodeError> {
    rpassword::prompt_password(prompt)
        .map_err(|source| NodeError::System { action: "read from the terminal", source })
}

/// A value that was pasted with a line break leaves an empty line for the next prompt.
fn ask_nonempty(prompt: &str) -> Result<String, NodeError> {
    let mut answers = (0..ANSWERS_MAX).map(|_| ask(prompt));
    answers
        .find(|it| !it.as_ref().is_ok_and(|it| it.trim().is_empty()))
        .unwrap_or_else(|| Ok(String::new()))
}

/// Also takes the further lines of a paste, which would otherwise reach the shell and its history.
fn ask_wrapped(prompt: &str) -> Result<String, NodeError> {
    let (mut text, terminal) = (ask_nonempty(prompt)?, io::stdin());
    let mut read_rest = || {
        let usual = tcgetattr(&terminal)?;
        let mut raw = usual.clone();
        raw.local_modes.remove(LocalModes::ICANON | LocalModes::ECHO);
        // A read ends after a tenth of a second without input.
        (raw.special_codes[SpecialCodeIndex::VMIN], raw.special_codes[SpecialCodeIndex::VTIME]) =
            (0, 1);
        tcsetattr(&terminal, OptionalActions::Now, &raw)?;
        let mut rest = Vec::new();
        let read = terminal.lock().take(FILE_BYTES_MAX).read_to_end(&mut rest);
        text.extend(["\n", &String::from_utf8_lossy(&rest)]);
        tcsetattr(&terminal, OptionalActions::Now, &usual)?;
        read
    };
    read_rest().map_err(|source| NodeError::System { action: "read from the terminal", source })?;
    Ok(text)
}

fn ask_credentials(present: Option<&Target>) -> Result<Credentials, NodeError> {
    require_terminal("--credentials-file")?;
    let id = match present {
        Some(_) => ask("Access key id (not shown; press Enter to keep the present one): ")?,
        None => ask_nonempty("Access key id (not shown): ")?,
    };
    if let Some(present) = present.filter(|_| id.trim().is_empty()) {
        return Ok(present.credentials.clone());
    }
    Credentials::new(&id, &ask_wrapped("Secret access key: ")?).map_err(NodeError::Usage)
}

/// Asks until the answer is a key that `is_wanted`.
pub(super) fn ask_key(
    prompt: &str,
    is_wanted: impl Fn(&RecoveryKey) -> bool,
) -> Result<RecoveryKey, NodeError> {
    require_terminal("--key-file")?;
    let mut problem = String::new();
    for _ in 0..ANSWERS_MAX {
        let text = ask_wrapped(prompt)?;
        problem = match RecoveryKey::parse(text.as_bytes()) {
            Ok(key) if is_wanted(&key) => return Ok(key),
            Ok(_) => "it is another key".to_owned(),
            Err(problem) => problem,
        };
        note(&format!("That does not work: {problem}."));
    }
    Err(NodeError::Usage(format!("the recovery key was not entered: {problem}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_needs_its_zone() {
        for text in [
            "1970-01-01T01:01:00+01:00",
            "1970-01-01 00:01:00 UTC",
            "Thu 1970-01-01 00:01:00 +00:00",
            " 1970-01-01 01:01 +0100",
            "1969-12-31 19:01:00 -05:00",
            "1970-01-01T00:01:00.000000Z",
        ] {
            assert_eq!(parse_until(text), Ok(Until::Time(60_000_000)), "{text}");
        }
        for text in ["2027-03-01T10:41:00", "2027-03-01", "10:41Z", "2027-03-01 10:41 CET", "1h"] {
            parse_until(text).unwrap_err();
        }
        assert_eq!(["entry:7", "entry 7"].map(parse_until), [Ok(Until::Entry(7)); 2]);
    }

    #[test]
    fn a_file_with_a_secret_is_read_up_to_its_limit() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for (bytes, is_read) in [(FILE_BYTES_MAX, true), (FILE_BYTES_MAX + 1, false)] {
            file.as_file().set_len(bytes).unwrap();
            assert_eq!(parse_file("--key-file", file.path(), |_| Ok(())).is_ok(), is_read);
        }
    }
}
