//! Entry names that unpack safely on Linux, macOS and Windows.

use std::collections::{BTreeMap, BTreeSet};

use chat::{ConversationId, FileView, import::ConversationKind};
use slack_format::{DELETED_DIRECTORY, id::Id};

/// Maximum length of a file's name. It leaves room for a suffix within the usual limit of 255 bytes.
const NAME_BYTES_MAX: usize = 200;
/// Maximum length of an extension that is kept when a name is shortened.
const EXTENSION_BYTES_MAX: usize = 16;

/// The directory of each conversation.
///
/// Readers find a channel's messages by its name, so the directory is also the name that the export gives the channel.
#[derive(Debug, Default)]
pub(super) struct Directories {
    by_id: BTreeMap<ConversationId, (Id, String)>,
    /// The exported public and private channels, by their real names.
    channels: BTreeMap<String, ConversationId>,
    /// The channels in their undo period.
    deleted: BTreeSet<ConversationId>,
}

impl Directories {
    /// Assigns distinct directories. A channel gets underscores in its name if Windows reserves the name, or if it
    /// could be taken for a list or for the directory of a direct conversation.
    pub(super) fn new(
        mut all: Vec<(ConversationId, ConversationKind, String)>,
        deleted: BTreeSet<ConversationId>,
    ) -> Self {
        let is_safe = |name: &str| file_name(name) == name && !name.ends_with(".json");
        // Names that need no change are assigned before the changed ones, which must avoid them.
        all.sort_by_key(|(id, kind, name)| {
            (*kind != ConversationKind::Direct, deleted.contains(id), !is_safe(name))
        });
        let mut directories = Self { deleted, ..Self::default() };
        let mut taken = BTreeSet::from([DELETED_DIRECTORY.to_owned()]);
        for (conversation, kind, name) in all {
            let id = Id::conversation(conversation, kind);
            let mut directory =
                if kind == ConversationKind::Direct { id.to_string() } else { file_name(&name) };
            while !is_safe(&directory) || !taken.insert(directory.to_ascii_lowercase()) {
                directory.push('_');
            }
            directories.by_id.insert(conversation, (id, directory));
            if matches!(kind, ConversationKind::Public | ConversationKind::Private)
                && !directories.is_deleted(conversation)
            {
                directories.channels.insert(name, conversation);
            }
        }
        directories
    }

    /// Each conversation with its id in the export and its directory.
    pub(super) fn iter(&self) -> impl Iterator<Item = (ConversationId, Id, &str)> {
        self.by_id
            .iter()
            .map(|(conversation, (id, directory))| (*conversation, *id, directory.as_str()))
    }

    pub(super) fn get(&self, conversation: ConversationId) -> Option<(Id, &str)> {
        self.by_id.get(&conversation).map(|(id, directory)| (*id, directory.as_str()))
    }

    pub(super) fn is_deleted(&self, conversation: ConversationId) -> bool {
        self.deleted.contains(&conversation)
    }

    /// Looks up an exported channel by its real name.
    pub(super) fn channel(&self, name: &str) -> Option<(Id, &str)> {
        self.get(*self.channels.get(name)?)
    }
}

/// The entry with a file's content.
pub(super) fn upload(file: &FileView) -> String {
    format!("__uploads/{}/{}", Id::file(file.id), file_name(&file.name))
}

/// Converts a name to a single path component.
fn file_name(name: &str) -> String {
    let is_reordering = |c| matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let is_unsafe = |c: char| c.is_control() || is_reordering(c) || r#"<>:"/\|?*"#.contains(c);
    let mut name = shorten(&name.replace(is_unsafe, "_"));
    let stem = name.split('.').next().unwrap_or_default().trim_end();
    if is_device(stem) {
        name.insert(stem.len(), '_');
    }
    // Importers ignore the metadata files of macOS.
    if name.starts_with("._") || name == ".DS_Store" {
        name.insert(0, '_');
    }
    // Windows drops a final dot or space. This also covers `.` and `..`.
    if name.is_empty() || name.ends_with(['.', ' ']) {
        name.push('_');
    }
    name
}

fn shorten(name: &str) -> String {
    let dot = name.rfind('.').filter(|dot| name.len() - dot <= EXTENSION_BYTES_MAX);
    let (stem, extension) = name.split_at(dot.unwrap_or(name.len()));
    let (stem, _) = stem.split_at(stem.floor_char_boundary(NAME_BYTES_MAX - extension.len()));
    [stem, extension].concat()
}

/// Whether Windows reserves this name, with any extension.
fn is_device(stem: &str) -> bool {
    let stem = stem.to_ascii_lowercase();
    let port = stem.strip_prefix("com").or_else(|| stem.strip_prefix("lpt"));
    ["con", "prn", "aux", "nul", "conin$", "conout$"].contains(&stem.as_str())
        || port.is_some_and(|port| port.chars().count() == 1 && "0123456789¹²³".contains(port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_names_are_safe_on_every_system() {
        for (name, safe) in [
            ("Grüße 1.png", "Grüße 1.png"),
            ("../..\\x", ".._.._x"),
            ("..", ".._"),
            ("c:a*b?.txt", "c_a_b_.txt"),
            ("NUL", "NUL_"),
            ("com1 .tar.gz", "com1_ .tar.gz"),
            ("com10.txt", "com10.txt"),
            ("end.", "end._"),
            ("._x", "_._x"),
            ("a\u{202e}gpj.exe", "a_gpj.exe"),
        ] {
            assert_eq!(file_name(name), safe);
        }
        let longest = "a".repeat(NAME_BYTES_MAX);
        assert_eq!(file_name(&longest), longest);
        assert_eq!(
            file_name(&format!("a{}.pdf", "ü".repeat(125))),
            format!("a{}.pdf", "ü".repeat(97))
        );
    }

    #[test]
    fn directories_are_distinct_without_regard_to_case() {
        let names = ["con", "con_", "users.json", "d0000000009", "general"];
        let channels = (1..).zip(names).map(|(id, name)| (id, ConversationKind::Public, name));
        let all = channels.chain([(9, ConversationKind::Direct, "")]);
        let all = all.map(|(id, kind, name)| (ConversationId(id), kind, name.to_owned()));
        let directories = Directories::new(all.collect(), BTreeSet::new());
        let found: Vec<_> = directories.iter().map(|(.., directory)| directory).collect();
        assert_eq!(
            found,
            ["con__", "con_", "users.json_", "d0000000009_", "general", "D0000000009"]
        );
        assert_eq!(directories.channel("con").unwrap().1, "con__");
    }
}
