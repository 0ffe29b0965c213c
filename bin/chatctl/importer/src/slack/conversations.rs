//! The lists of conversations, and the files that hold their messages.

use std::collections::{BTreeMap, BTreeSet};

use chat::{import::ConversationKind, limits::SECOND_US};
use serde::{Deserialize, de::IgnoredAny};
use serde_json::Value;

use super::{
    CONVERSATIONS_MAX, array, files,
    record::{INVALID, Record, Text, first_of, timestamp},
};
use crate::{
    error::ImportError,
    model::{Loss, Skipped},
    source::{Source, normalize},
};

/// The lists, from public to private.
pub(super) const LISTS: [(&str, ConversationKind); 4] = [
    ("channels.json", ConversationKind::Public),
    ("groups.json", ConversationKind::Private),
    ("mpims.json", ConversationKind::Group),
    ("dms.json", ConversationKind::Direct),
];

/// The characters of the bytes 128 to 255 in code page 437.
const CP437: &str = "ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜ¢£¥₧ƒáíóúñÑªº¿⌐¬½¼¡«»░▒▓│┤╡╢╖╕╣║╗╝╜╛┐\
                     └┴┬├─┼╞╟╚╔╩╦╠═╬╧╨╤╥╙╘╒╓╫╪┘┌█▄▌▐▀αßΓπΣσµτΦΘΩδ∞φε∩≡±≥≤⌠⌡÷≈°∙·√ⁿ²■\u{a0}";

#[derive(Default, Deserialize)]
#[serde(default)]
struct ConversationRecord {
    id: Text,
    name: Text,
    created: Value,
    is_archived: Option<bool>,
    is_private: Option<bool>,
    members: Option<Vec<Text>>,
    topic: Value,
    purpose: Value,
    pins: Value,
    /// The title, in Holdfast's own exports.
    holdfast: Value,
}

/// A conversation as its list describes it.
pub(super) struct Listed {
    pub(super) id: String,
    pub(super) kind: ConversationKind,
    pub(super) name: String,
    pub(super) title: String,
    /// In `mrkdwn`.
    pub(super) topic: String,
    pub(super) created_us: u64,
    pub(super) archived: bool,
    pub(super) members: Vec<String>,
    /// The times of the pinned messages.
    pub(super) pins: BTreeSet<u64>,
    /// The paths of the files with its messages, sorted.
    pub(super) days: Vec<String>,
}

impl Listed {
    pub(super) const fn is_channel(&self) -> bool {
        matches!(self.kind, ConversationKind::Public | ConversationKind::Private)
    }

    fn new(record: ConversationRecord, kind: ConversationKind, skipped: &mut Skipped) -> Self {
        // Other exporters list private channels in `channels.json`.
        let is_private = kind == ConversationKind::Public && record.is_private == Some(true);
        let pins = record.pins.as_array().into_iter().flatten();
        let pins: Vec<_> = pins.map(|pin| pin["id"].as_str().and_then(timestamp)).collect();
        skipped.add("pinned_file", pins.iter().filter(|pin| pin.is_none()).count() as u64);
        let created_us = match record.created.as_u64() {
            Some(seconds) => {
                seconds.checked_mul(SECOND_US).filter(|it| *it <= chat::limits::STAMP_US_MAX)
            }
            None => record.created.as_str().and_then(timestamp),
        };
        let mut listed = Self {
            id: record.id.0,
            kind: if is_private { ConversationKind::Private } else { kind },
            name: record.name.0,
            title: record.holdfast["title"].as_str().unwrap_or_default().to_owned(),
            topic: String::new(),
            created_us: created_us.unwrap_or(0),
            archived: record.is_archived == Some(true),
            members: record.members.into_iter().flatten().map(|id| id.0).collect(),
            pins: pins.into_iter().flatten().collect(),
            days: Vec::new(),
        };
        listed.members.retain(|id| !id.is_empty());
        let [topic, purpose] =
            [&record.topic, &record.purpose].map(|it| it["value"].as_str().unwrap_or_default());
        if listed.is_channel() {
            listed.topic = first_of([topic, purpose]).to_owned();
            skipped.add("channel_purpose", (!purpose.is_empty() && purpose != listed.topic).into());
        } else if topic != "Group messaging" {
            // Slack itself writes that topic, and a purpose that lists the members.
            topic.clone_into(&mut listed.topic);
        }
        listed
    }
}

/// Reads the lists, and finds each conversation's files.
pub(super) fn read(source: &mut Source, skipped: &mut Skipped) -> Result<Vec<Listed>, ImportError> {
    let mut listed = Vec::<Listed>::new();
    let mut by_id = BTreeMap::new();
    for (path, kind) in LISTS {
        if source.size(path).is_none() {
            continue;
        }
        array::for_each(source, path, |record: Option<ConversationRecord>, line| {
            skipped.move_to(path, line);
            let Some(record) = record.filter(|record| !record.id.0.is_empty()) else {
                skipped.add_costing(INVALID, 1, 0);
                return Ok(());
            };
            let conversation = Listed::new(record, kind, skipped);
            // Of two records, the later one is at least as private.
            if let Some(&index) = by_id.get(&conversation.id) {
                skipped.add("duplicate_record", 1);
                listed[index] = conversation;
            } else if listed.len() < CONVERSATIONS_MAX {
                by_id.insert(conversation.id.clone(), listed.len());
                listed.push(conversation);
            } else {
                let (path, limit) = (path.to_owned(), CONVERSATIONS_MAX);
                return Err(ImportError::TooMany { path, what: "conversations", limit });
            }
            Ok(())
        })?;
    }
    assign_days(source, &mut listed, skipped);
    Ok(listed)
}

fn assign_days(source: &mut Source, listed: &mut [Listed], skipped: &mut Skipped) {
    let mut directories = BTreeMap::<String, Vec<String>>::new();
    for path in source.paths().filter(|it| it.ends_with(".json") && files::id_in(it).is_none()) {
        match path.rsplit_once('/') {
            Some((_, "canvas_in_the_conversation.json")) => skipped.add_at("canvas", 1, path),
            Some((directory, _)) => {
                directories.entry(directory.to_owned()).or_default().push(path.to_owned());
            }
            None => {}
        }
    }
    // If two conversations have one name, the more private one gets the messages.
    let mut by_privacy: Vec<_> = listed.iter_mut().collect();
    by_privacy.sort_by_key(|it| it.kind == ConversationKind::Public);
    for conversation in by_privacy {
        let names = [&conversation.id, &conversation.name, &as_cp437(&conversation.name)];
        let mut names = names.into_iter().filter_map(|name| normalize(name));
        conversation.days =
            names.find_map(|it| directories.remove(it.as_str())).unwrap_or_default();
    }
    directories.retain(|it, _| it.split('/').next() != Some(slack_format::DELETED_DIRECTORY));
    for (directory, days) in directories {
        let mut messages = 0;
        for path in days {
            // The directory is left out anyway, so a file that is not a list of messages does no harm.
            drop(array::for_each(source, &path, |record: Option<Record<IgnoredAny>>, _line| {
                messages += u64::from(record.is_some_and(|it| it.classify().is_ok()));
                Ok(())
            }));
        }
        skipped.add_loss(
            "unlisted_directory",
            1,
            Loss { place: format!("{directory}/"), messages },
        );
    }
}

/// Returns a name as Windows unpacks it: Slack omits the UTF-8 flag, so its bytes are read as code page 437.
fn as_cp437(name: &str) -> String {
    let decode = |byte: u8| {
        let high = byte.checked_sub(128).and_then(|at| CP437.chars().nth(at.into()));
        high.unwrap_or_else(|| byte.into())
    };
    name.bytes().map(decode).collect()
}
