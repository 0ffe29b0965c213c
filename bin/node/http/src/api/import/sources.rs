//! The JSON forms with which an import continues an earlier one. Times are microseconds since 1970.

use chat::{
    ConversationId,
    import::{AccountEvidence, Earlier, ImportId, Origin, Progress, SourceId},
};
use serde::{Deserialize, Serialize};

#[cfg(test)]
use crate::schema;
use crate::{api::sso::parse_hash, json::Object, wire::Id};

/// The origin of a step. Fields that do not apply to its type are ignored.
#[derive(Default, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct StepOrigin {
    /// For an account or a conversation. A known source selects what it became before.
    #[cfg_attr(test, schema(value_type = Option<ImportSource>))]
    source: Option<Object<ImportSource>>,
    /// The title of a new channel with a `source`, or the name under which a bot posted a message.
    #[serde(default)]
    label: String,
    /// For a conversation with an unknown source, the one that it became in an import without sources.
    #[cfg_attr(test, schema(value_type = Option<schema::DecimalId>))]
    adopt: Option<Id>,
    /// Import a conversation as a new one, even if its source is known.
    #[serde(default)]
    again: bool,
    /// No messages follow for a continued conversation.
    #[serde(default)]
    unchanged: bool,
    /// For a reply to a message of an earlier import, that message's time in microseconds.
    root_us: Option<u64>,
}

/// A user or a conversation of another chat service.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
struct ImportSource {
    /// The id of the first import from its workspace.
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    workspace: Id,
    /// A SHA-256 of its id there.
    #[cfg_attr(test, schema(value_type = schema::ImportDigest))]
    key: Key,
}

#[derive(Deserialize)]
#[serde(try_from = "String")]
struct Key([u8; 32]);

impl TryFrom<String> for Key {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        parse_hash(&text).map(Self).or(Err("`key` must be 64 hexadecimal digits"))
    }
}

/// An account or a conversation that an earlier import has brought.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct EarlierImport {
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    id: String,
    /// The workspace of its source; absent if its import recorded none.
    #[serde(skip_serializing_if = "Option::is_none")]
    workspace: Option<String>,
    /// The key of its source.
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<String>,
    /// `@name`, `#name`, or the two usernames of a direct conversation. Empty for a deleted channel.
    name: String,
    private: bool,
    /// The time at which a channel was created, in microseconds; otherwise 0.
    created_us: u64,
    /// Whether somebody has written in the conversation since.
    written: bool,
    /// For a conversation: `messages`, `first_us`, `watermark_us`, `since_us`, `seq` and `last_us`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<std::collections::BTreeMap<String, u64>>))]
    progress: Option<Progress>,
    /// For an account.
    #[serde(skip_serializing_if = "Option::is_none")]
    evidence: Option<ImportEvidence>,
}

/// The facts by which a user without a stable id is recognized in a later export.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ImportEvidence {
    /// Empty if the account has none.
    display_name: String,
    /// The time of its first imported message that is not deleted, in microseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    first_us: Option<u64>,
    /// The time of the last one.
    #[serde(skip_serializing_if = "Option::is_none")]
    last_us: Option<u64>,
    /// The private conversations that it joined in an import, and has not left.
    #[cfg_attr(test, schema(value_type = Vec<schema::DecimalId>))]
    private_conversations: Vec<String>,
}

impl From<AccountEvidence> for ImportEvidence {
    fn from(
        AccountEvidence { display_name, period_us, private_conversations, .. }: AccountEvidence,
    ) -> Self {
        let (first_us, last_us) = period_us.unzip();
        let private_conversations =
            private_conversations.iter().map(|id| id.0.to_string()).collect();
        Self { display_name, first_us, last_us, private_conversations }
    }
}

impl From<StepOrigin> for Origin {
    fn from(json: StepOrigin) -> Self {
        let mut origin = Self::default();
        origin.source = json
            .source
            .map(|Object(it)| SourceId { workspace: ImportId(it.workspace.0), key: it.key.0 });
        origin.adopt = json.adopt.map(|id| ConversationId(id.0));
        (origin.label, origin.root_us) = (json.label, json.root_us);
        (origin.again, origin.unchanged) = (json.again, json.unchanged);
        origin
    }
}

impl From<Earlier> for EarlierImport {
    fn from(
        Earlier { id, source, name, private, created_us, written, progress, evidence, .. }: Earlier,
    ) -> Self {
        let workspace = source.map(|it| it.workspace.0.to_string());
        let key = source.map(|it| hex::encode(it.key));
        let (id, evidence) = (id.to_string(), evidence.map(ImportEvidence::from));
        Self { id, workspace, key, name, private, created_us, written, progress, evidence }
    }
}
