//! Imports: history from another chat service, as a numbered sequence of steps.
//!
//! A step's number identifies it, so any step can be sent again at any time and takes effect once.

use std::ops::Not;

use chat::{
    AccountId, ConversationId, FileId,
    bots::cards::Card,
    import::{
        AccountEvidence, ArchiveDigest, ConversationKind, Earlier, ImportId, NewAccount,
        NewConversation, NewMessage, Origin, Progress, SourceId, SourcedStep, Step, UPLOAD_MARK,
    },
    profiles::about::SetAbout,
};
use jiff::Timestamp;
use reqwest::Method;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Value, json};

use crate::{
    Client, ClientError, PAGE_ITEMS_MAX, Page, UploadSource,
    client::call::{Body, Call, IdempotencyKey},
    decimal,
    files::Payload,
};

/// Steps that a node accepts in one request.
pub const IMPORT_STEPS_MAX: usize = 256;
/// The JSON of one request's steps: below a node's default limit on request bodies.
const BATCH_BYTES_MAX: usize = 120 << 10;
/// Consecutive requests that may time out without progress before [`Client::import_sourced_steps`] fails.
const TIMEOUTS_MAX: usize = 3;

/// The progress of the running import.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct ImportState {
    /// The import's id.
    #[serde(deserialize_with = "deserialize_id", serialize_with = "serialize_id")]
    pub id: ImportId,
    /// The digest that it was begun with, in hexadecimal.
    pub digest: String,
    /// The username of the owner who began it.
    pub by: String,
    /// The time at which it began, in RFC 3339.
    pub began: String,
    /// The number of applied steps, which is also the number of the next one.
    pub next_step: u64,
    /// Messages that were left out because their channel was deleted during the import.
    pub skipped_messages: u64,
    /// Reactions, pins and memberships that were left out because of a limit, or a deleted message or account.
    pub skipped_other: u64,
}

fn deserialize_id<'de, D: Deserializer<'de>>(from: D) -> Result<ImportId, D::Error> {
    decimal::deserialize(from).map(ImportId)
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn serialize_id<S: Serializer>(id: &ImportId, into: S) -> Result<S::Ok, S::Error> {
    decimal::serialize(&id.0, into)
}

/// The result of an account or conversation step.
#[derive(Deserialize)]
struct ImportedItem {
    #[serde(deserialize_with = "decimal::deserialize")]
    id: u64,
    #[serde(default)]
    name: Option<String>,
}

#[derive(Deserialize)]
struct ProfilesImported {
    unknown_time_zones: Vec<String>,
}

#[derive(Deserialize)]
struct EarlierItem {
    #[serde(deserialize_with = "decimal::deserialize")]
    id: u64,
    #[serde(default, deserialize_with = "decimal::option::deserialize")]
    workspace: Option<u64>,
    #[serde(default)]
    key: String,
    name: String,
    private: bool,
    created_us: u64,
    written: bool,
    progress: Option<Progress>,
    evidence: Option<EvidenceItem>,
}

#[derive(Deserialize)]
struct EvidenceItem {
    display_name: String,
    first_us: Option<u64>,
    last_us: Option<u64>,
    private_conversations: Vec<DecimalId>,
}

#[derive(Deserialize)]
struct DecimalId(#[serde(deserialize_with = "decimal::deserialize")] u64);

impl EvidenceItem {
    fn into_evidence(self) -> AccountEvidence {
        let mut evidence = AccountEvidence::default();
        evidence.display_name = self.display_name;
        evidence.period_us = self.first_us.zip(self.last_us);
        evidence.private_conversations =
            self.private_conversations.into_iter().map(|id| ConversationId(id.0)).collect();
        evidence
    }
}

impl EarlierItem {
    fn into_earlier(self) -> Earlier {
        let byte = |at: usize| u8::from_str_radix(self.key.get(2 * at..2 * at + 2)?, 16).ok();
        let key = std::array::from_fn(|at| byte(at).unwrap_or(0));
        let mut earlier = Earlier::default();
        earlier.source = self.workspace.map(|id| SourceId { workspace: ImportId(id), key });
        (earlier.id, earlier.name, earlier.private) = (self.id, self.name, self.private);
        (earlier.created_us, earlier.written, earlier.progress) =
            (self.created_us, self.written, self.progress);
        earlier.evidence = self.evidence.map(EvidenceItem::into_evidence);
        earlier
    }
}

impl Client {
    /// Begins an import, or resumes the running one if it has this digest. Only owners can import.
    ///
    /// # Errors
    /// See [`ClientError`]. The code is `import_running` or `already_imported` if the digest is refused.
    pub async fn begin_import(&self, digest: ArchiveDigest) -> Result<ImportState, ClientError> {
        let digest = hex::encode(digest);
        let body = Some(json!({"digest": digest}));
        self.write(Method::POST, vec!["import"], body, IdempotencyKey::Fresh).await?.json()
    }

    /// Returns the running import, if there is one.
    pub async fn import_status(&self) -> Result<Option<ImportState>, ClientError> {
        match self.get(vec!["import"], Vec::new()).await {
            Err(error) if error.code() == chat::Rejection::NoSuchImport.code() => Ok(None),
            status => status.map(Some),
        }
    }

    /// Ends the running import early. Everything that it has imported stays.
    pub async fn abandon_import(&self) -> Result<(), ClientError> {
        self.write(Method::DELETE, vec!["import"], None, IdempotencyKey::Fresh).await.map(drop)
    }

    /// Applies `steps` in order, in as many requests as they need. `first` is the number of the first one. Steps that
    /// were applied before are ignored.
    ///
    /// The node finds the mentions in a message's text, so `mentions` and `everyone` are not sent.
    ///
    /// # Errors
    /// See [`ClientError`]. A rejection names the step's number, and earlier steps may have been applied.
    pub async fn import_sourced_steps(
        &self,
        import: ImportId,
        first: u64,
        steps: &[SourcedStep],
    ) -> Result<(), ClientError> {
        let has_origins = steps.iter().any(|(_, origin)| *origin != Origin::default());
        let origins: Vec<_> =
            steps.iter().filter(|_| has_origins).map(|it| origin_json(&it.1).to_string()).collect();
        let steps = steps.iter().map(|it| step_json(&it.0)).collect::<Result<Vec<_>, _>>()?;
        let size =
            |(at, step): (usize, &String)| step.len() + origins.get(at).map_or(0, String::len);
        let sizes: Vec<_> = steps.iter().enumerate().map(size).collect();
        let (mut sent, mut count_max, mut timeouts) = (0, IMPORT_STEPS_MAX, 0);
        while sent < steps.len() {
            let count = batch_len(&sizes[sent..], count_max);
            let list =
                |items: &[String]| items.get(sent..sent + count).unwrap_or_default().join(",");
            let (number, steps, origins) = (first + sent as u64, list(&steps), list(&origins));
            let body = format!(
                r#"{{"import":"{}","first":{number},"steps":[{steps}],"origins":[{origins}]}}"#,
                import.0
            );
            let call = Call {
                method: Method::POST,
                path: vec!["import", "steps"],
                query: Vec::new(),
                body: Some(Body::EncodedJson(body)),
                key: IdempotencyKey::Fresh,
                anonymous: false,
            };
            match self.call(&call).await {
                Ok(_) => (sent, timeouts) = (sent + count, 0),
                // The node or a proxy limits the size of request bodies.
                Err(ClientError::Refused { status: 413, .. }) if count > 1 => count_max = count / 2,
                // The link or the cluster may be too slow for a batch of this size.
                Err(ClientError::Unknown { .. }) if timeouts < TIMEOUTS_MAX => {
                    (count_max, timeouts) = (count.div_ceil(2), timeouts + 1);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Sets the job titles and time zones of up to [`IMPORTED_PROFILES_MAX`](chat::import::IMPORTED_PROFILES_MAX)
    /// unclaimed accounts during an import. Returns the time zones that are unknown, and so left out.
    pub async fn import_profiles(
        &self,
        profiles: &[(AccountId, SetAbout)],
    ) -> Result<Vec<String>, ClientError> {
        let profile = |(account, about): &(AccountId, SetAbout)| {
            let SetAbout { job_title, time_zone } = about;
            json!({"account": account.0.to_string(), "job_title": job_title, "time_zone": time_zone})
        };
        let body = Some(json!({"profiles": profiles.iter().map(profile).collect::<Value>()}));
        let path = vec!["import", "profiles"];
        let response = self.write(Method::POST, path, body, IdempotencyKey::Fresh).await?;
        Ok(response.json::<ProfilesImported>()?.unknown_time_zones)
    }

    /// Returns the id and the final username of each account of the running import, in step order.
    pub async fn imported_accounts(&self) -> Result<Vec<(AccountId, String)>, ClientError> {
        let items = self.imported_items("accounts").await?.into_iter();
        Ok(items.map(|item| (AccountId(item.id), item.name.unwrap_or_default())).collect())
    }

    /// Returns the id of each conversation of the running import in step order, with the name that a channel got.
    pub async fn imported_conversations(
        &self,
    ) -> Result<Vec<(ConversationId, Option<String>)>, ClientError> {
        let items = self.imported_items("conversations").await?.into_iter();
        Ok(items.map(|item| (ConversationId(item.id), item.name)).collect())
    }

    /// Returns the accounts and conversations that earlier imports have brought.
    pub async fn earlier_imports(&self) -> Result<Vec<Earlier>, ClientError> {
        let items: Vec<EarlierItem> = self.import_list("earlier", None).await?;
        Ok(items.into_iter().map(EarlierItem::into_earlier).collect())
    }

    async fn imported_items(&self, kind: &str) -> Result<Vec<ImportedItem>, ClientError> {
        self.import_list(kind, Some(PAGE_ITEMS_MAX)).await
    }

    async fn import_list<T: serde::de::DeserializeOwned>(
        &self,
        kind: &str,
        limit: Option<u64>,
    ) -> Result<Vec<T>, ClientError> {
        let mut items = Vec::new();
        loop {
            let mut query = vec![("skip", items.len().to_string())];
            query.extend(limit.map(|limit| ("limit", limit.to_string())));
            let page: Page<T> = self.get(vec!["import", kind], query).await?;
            let is_last = page.next.is_none() || page.items.is_empty();
            items.extend(page.items);
            if is_last {
                return Ok(items);
            }
        }
    }

    /// Uploads a file for an imported message. If no step attaches it, it is removed when the import resumes or ends.
    /// `about` has its name and media type.
    pub async fn upload_source_for_import(
        &self,
        source: &UploadSource,
        about: (&str, &str),
    ) -> Result<FileId, ClientError> {
        let (payload, request_id) = (Payload::Source(source), self.synced_request_id().await);
        let attachment =
            self.upload_marked(payload, about, Some(UPLOAD_MARK), request_id, drop).await?;
        Ok(FileId(attachment.id))
    }
}

/// The number of leading steps that go into one request, given the size of each. It is at least one.
fn batch_len(sizes: &[usize], count_max: usize) -> usize {
    let mut bytes = 0;
    let fits = |size: &&usize| {
        bytes += **size;
        bytes <= BATCH_BYTES_MAX
    };
    sizes.iter().take(count_max).take_while(fits).count().max(1)
}

fn origin_json(origin: &Origin) -> Value {
    if *origin == Origin::default() {
        return json!({});
    }
    let source = origin.source.map(|SourceId { workspace, key }| {
        let key = hex::encode(key);
        json!({"workspace": workspace.0.to_string(), "key": key})
    });
    json!({
        "source": source,
        "label": origin.label,
        "adopt": origin.adopt.map(|id| id.0.to_string()),
        "again": origin.again,
        "unchanged": origin.unchanged,
        "root_us": origin.root_us,
    })
}

fn step_json(step: &Step) -> Result<String, ClientError> {
    let json = match step {
        Step::Account(NewAccount { name, display_name, merge, suspended, is_bot }) => json!({
            "type": "account",
            "name": name,
            "display_name": display_name,
            "merge": merge,
            "suspended": suspended,
            "bot": is_bot,
        }),
        Step::Conversation(conversation) => conversation_json(conversation)?,
        Step::Members { conversation, accounts } => json!({
            "type": "members",
            "conversation": conversation.0.to_string(),
            "accounts": account_ids(accounts),
        }),
        Step::Message(message) => return message_json(message),
        Step::Reactions { conversation, seq, emoji, accounts } => json!({
            "type": "reactions",
            "conversation": conversation.0.to_string(),
            "seq": seq,
            "emoji": emoji,
            "accounts": account_ids(accounts),
        }),
        Step::Unlock { conversation } => {
            json!({"type": "unlock", "conversation": conversation.0.to_string()})
        }
        Step::Finish => json!({"type": "finish"}),
    };
    Ok(json.to_string())
}

fn conversation_json(conversation: &NewConversation) -> Result<Value, ClientError> {
    let NewConversation { kind, name, topic, created_us, archived, replace, members } =
        conversation;
    let kind = match kind {
        ConversationKind::Public => "public",
        ConversationKind::Private => "private",
        ConversationKind::Group => "group",
        ConversationKind::Direct => "direct",
    };
    Ok(json!({
        "type": "conversation",
        "kind": kind,
        "name": name,
        "topic": topic,
        "created": rfc3339(*created_us)?,
        "archived": archived,
        "replace": replace,
        "members": account_ids(members),
    }))
}

/// A message step. An import sends millions, so it is not built as a [`Value`], and omits its defaults.
#[derive(Serialize)]
#[serde(tag = "type", rename = "message")]
struct MessageStep<'a> {
    #[serde(serialize_with = "decimal::serialize")]
    conversation: u64,
    seq: u64,
    #[serde(serialize_with = "decimal::serialize")]
    author: u64,
    time: String,
    text: &'a str,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    cards: &'a [Card],
    #[serde(skip_serializing_if = "Option::is_none")]
    reply_to_seq: Option<u64>,
    #[serde(skip_serializing_if = "Not::not")]
    thread_only: bool,
    #[serde(skip_serializing_if = "Not::not")]
    edited: bool,
    #[serde(skip_serializing_if = "Not::not")]
    pinned: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    files: Vec<String>,
}

fn message_json(message: &NewMessage) -> Result<String, ClientError> {
    let step = MessageStep {
        conversation: message.conversation.0,
        seq: message.seq,
        author: message.author.0,
        time: rfc3339(message.time_us)?,
        text: &message.text,
        cards: &message.cards,
        reply_to_seq: message.reply_to,
        thread_only: message.thread_only,
        edited: message.edited,
        pinned: message.pinned,
        files: message.files.iter().map(|file| file.0.to_string()).collect(),
    };
    Ok(serde_json::to_string(&step).expect("it has no map, and so no invalid key"))
}

fn account_ids(accounts: &[AccountId]) -> Vec<String> {
    accounts.iter().map(|account| account.0.to_string()).collect()
}

fn rfc3339(time_us: u64) -> Result<String, ClientError> {
    let time = i64::try_from(time_us).ok().and_then(|us| Timestamp::from_microsecond(us).ok());
    time.map(|time| time.to_string())
        .ok_or_else(|| ClientError::usage("an imported time is after the year 9999"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_ends_at_either_limit_and_is_never_empty() {
        assert_eq!(batch_len(&[1; IMPORT_STEPS_MAX + 1], IMPORT_STEPS_MAX), IMPORT_STEPS_MAX);
        assert_eq!(batch_len(&[BATCH_BYTES_MAX - 1, 1, 1], IMPORT_STEPS_MAX), 2);
        assert_eq!(batch_len(&[BATCH_BYTES_MAX + 1, 1], IMPORT_STEPS_MAX), 1);
    }

    #[test]
    fn a_message_omits_its_defaults() {
        let message = NewMessage { text: "a\"".into(), edited: true, ..NewMessage::default() };
        let json: Value = serde_json::from_str(&message_json(&message).unwrap()).unwrap();
        let expected = json!({"type": "message", "conversation": "0", "seq": 0, "author": "0",
            "time": "1970-01-01T00:00:00Z", "text": "a\"", "edited": true});
        assert_eq!(json, expected);
    }

    #[test]
    fn times_keep_their_microseconds() {
        assert_eq!(rfc3339(1_500_000_000_000_001).unwrap(), "2017-07-14T02:40:00.000001Z");
        assert_eq!(rfc3339(u64::MAX).unwrap_err().code(), "usage");
    }
}
