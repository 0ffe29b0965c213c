//! The mapping file, in which an owner renames, merges and skips before an import.

mod addresses;

use std::{
    collections::{BTreeMap, HashMap},
    fs::{self, OpenOptions},
    io::{self, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
};

use chat::limits;
use serde::{Deserialize, Serialize};

pub use self::addresses::{Address, Addresses};
use crate::{
    error::ImportError,
    model::Directory,
    plan::{Roster, roster::is_channel},
    source_key::hash_address,
};

/// Bytes in a mapping file. The default mapping takes about 100 for each user or conversation.
pub const FILE_BYTES_MAX: u64 = 64 << 20;

const HEADER: &str = r#"# The names that `chatctl import` gives to users and conversations.
# Do not change this file while an import is unfinished.
#
# Under a user:
#   name = "alice"    sets the username
#   merge = true      uses the existing account of that name instead of creating one
#   merge = false     creates an account even if the importing owner has that name
# Under a conversation:
#   name = "general"    sets the channel's name
#   skip = true         leaves the conversation out
#   again = true        imports all of it as a new channel, even if an earlier import has brought it
#   keep_public = true  lets everybody read a public channel of an invite-only Mattermost team
# Under either, if the import cannot tell whether it continues an earlier account or conversation:
#   same_as = "@sam"        continues that one
#   not_same_as = ["@sam"]  does not continue those
#
# `original` and `email` describe the entry, and are not imported.

"#;

/// An owner's changes to the default names. The default value changes nothing.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Mapping {
    #[serde(skip)]
    path: PathBuf,
    pub(crate) users: BTreeMap<String, UserEntry>,
    pub(crate) conversations: BTreeMap<String, ConversationEntry>,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct UserEntry {
    pub(crate) name: Option<String>,
    pub(crate) merge: Option<bool>,
    same_as: Option<String>,
    not_same_as: Option<Vec<String>>,
    original: Option<String>,
    email: Option<String>,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ConversationEntry {
    pub(crate) name: Option<String>,
    pub(crate) skip: Option<bool>,
    pub(crate) again: Option<bool>,
    pub(crate) keep_public: Option<bool>,
    same_as: Option<String>,
    not_same_as: Option<Vec<String>>,
    original: Option<String>,
}

/// The owner's answer to whether a user or a conversation continues one of an earlier import.
#[derive(Clone, Debug)]
pub(crate) struct Decision {
    /// The name of its table in the file.
    pub(crate) entry: String,
    pub(crate) same_as: Option<String>,
    pub(crate) not_same_as: Vec<String>,
}

impl Mapping {
    /// Reads a mapping file.
    ///
    /// # Errors
    /// [`ImportError::Mapping`] if the file cannot be read, is too large, is not TOML, or has an unknown key.
    pub fn read(path: &Path) -> Result<Self, ImportError> {
        let empty = Self { path: path.to_owned(), ..Self::default() };
        let bytes =
            bounded_read::file_up_to(path, FILE_BYTES_MAX).map_err(|error| empty.error(error))?;
        let text = words::decode(&bytes).map_err(|error| empty.error(error))?;
        let parsed: Self = toml::from_str(&text).map_err(|error| {
            let typographic = text.lines().zip(1..).find_map(|(line, number)| {
                Some(format!("line {number}: {}", chat::normalize::typographic_character(line)?))
            });
            empty.error(typographic.unwrap_or_else(|| error.to_string().trim_end().to_owned()))
        })?;
        Ok(Self { path: empty.path, ..parsed })
    }

    /// Writes the default mapping to a new file. Only its owner can read it, because it has email addresses.
    ///
    /// # Errors
    /// Fails if the file exists or cannot be written.
    pub fn write_default(directory: &Directory, path: &Path) -> io::Result<()> {
        let text = toml::to_string(&Self::with_defaults(directory)).map_err(io::Error::other)?;
        let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
        // The write error is more useful than a failure to clean up.
        write!(file, "{HEADER}{text}").inspect_err(|_| drop(fs::remove_file(path)))
    }

    pub(crate) fn user_decision(&self, key: &str) -> Decision {
        let UserEntry { same_as, not_same_as, .. } =
            self.users.get(key).cloned().unwrap_or_default();
        Decision {
            entry: table("users", key),
            same_as,
            not_same_as: not_same_as.unwrap_or_default(),
        }
    }

    pub(crate) fn conversation_decision(&self, key: &str) -> Decision {
        let ConversationEntry { same_as, not_same_as, .. } =
            self.conversations.get(key).cloned().unwrap_or_default();
        Decision {
            entry: table("conversations", key),
            same_as,
            not_same_as: not_same_as.unwrap_or_default(),
        }
    }

    /// The mapping that spells out every default name.
    fn with_defaults(directory: &Directory) -> Self {
        let mut mapping = Self::default();
        let roster = Roster::new(directory, &mapping);
        for (user, account) in directory.users.iter().zip(&roster.accounts) {
            let original = match user.display_name.as_str() {
                "" => user.name.clone(),
                display_name => format!("{} ({display_name})", user.name),
            };
            let entry = UserEntry {
                name: Some(account.name.clone()),
                original: Some(original),
                email: Some(user.email.clone()).filter(|email| !email.is_empty()),
                ..UserEntry::default()
            };
            mapping.users.insert(user.key.clone(), entry);
        }
        for (source, planned) in directory.conversations.iter().zip(&roster.conversations) {
            let (name, original) = if is_channel(source.kind) {
                (Some(planned.name.clone()), source.name.clone())
            } else {
                let names = source.members.iter().map(|it| directory.users[*it].name.as_str());
                (None, format!("direct messages of {}", names.collect::<Vec<_>>().join(", ")))
            };
            let entry = ConversationEntry {
                name,
                original: Some(original),
                ..ConversationEntry::default()
            };
            mapping.conversations.insert(source.key.clone(), entry);
        }
        mapping
    }

    /// Checks that every entry belongs to the archive, and that the names are valid and distinct.
    pub(crate) fn validate(&self, directory: &Directory) -> Result<(), ImportError> {
        let users: HashMap<_, _> = directory.users.iter().map(|user| (&user.key, user)).collect();
        let mut names = BTreeMap::new();
        for (key, entry) in &self.users {
            let at = format!("users.{key:?}");
            let user = users.get(key).ok_or_else(|| self.not_in_archive(&at))?;
            let addresses =
                entry.email.as_deref().and_then(hash_address).zip(hash_address(&user.email));
            let selects_account = entry.merge == Some(true) || entry.same_as.is_some();
            if directory.keys_are_names
                && selects_account
                && addresses.is_some_and(|it| it.0 != it.1)
            {
                return Err(self.error(format!(
                    "{at} selects an existing account, but has another `email` in the archive, so the name may \
                     belong to somebody else now; check the entry, and correct its `email`"
                )));
            }
            let Some(name) = entry.name.as_deref() else { continue };
            if limits::is_everyone(name) {
                return Err(self.error(format!("{at}: {name:?} is reserved for mentions")));
            }
            self.validate_name(&mut names, at, name)?;
        }
        let kinds: BTreeMap<_, _> =
            directory.conversations.iter().map(|it| (&it.key, it.kind)).collect();
        names.clear();
        for (key, entry) in &self.conversations {
            let at = format!("conversations.{key:?}");
            let kind = kinds.get(key).ok_or_else(|| self.not_in_archive(&at))?;
            let name = entry.name.as_deref().filter(|_| entry.skip != Some(true));
            let Some(name) = name else { continue };
            if !is_channel(*kind) {
                return Err(self.error(format!("{at}: direct messages cannot have a name")));
            }
            self.validate_name(&mut names, at, name)?;
        }
        Ok(())
    }

    /// Checks one name. `seen` has the earlier names, each with its entry.
    fn validate_name<'a>(
        &self,
        seen: &mut BTreeMap<&'a str, String>,
        at: String,
        name: &'a str,
    ) -> Result<(), ImportError> {
        if !limits::is_name(name) {
            return Err(self.error(format!(
                "{at}: {name:?} is not a valid name; use 1 to 32 lowercase letters (a-z), digits, dots, \
                 underscores or hyphens, starting with a letter or digit"
            )));
        }
        if let Some(other) = seen.get(name) {
            return Err(self.error(format!("{other} and {at} are both named {name:?}; rename one")));
        }
        seen.insert(name, at);
        Ok(())
    }

    fn not_in_archive(&self, at: &str) -> ImportError {
        self.error(format!(
            "{at} is not in the archive; remove the entry, or delete the file if it is for another archive"
        ))
    }

    fn error(&self, problem: impl std::fmt::Display) -> ImportError {
        ImportError::Mapping { path: self.path.clone(), problem: problem.to_string() }
    }
}

/// The name of an entry's table, as [`Mapping::write_default`] writes it.
fn table(section: &str, key: &str) -> String {
    let is_bare = key.chars().all(|it| it.is_ascii_alphanumeric() || matches!(it, '_' | '-'));
    if is_bare { format!("{section}.{key}") } else { format!("{section}.{key:?}") }
}
