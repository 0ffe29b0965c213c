//! OpenAPI schemas of simple values: names, message bodies, ids and times. Each limit comes from the constant that
//! enforces it.

use chat::{
    RequestId,
    api_tokens::{LABEL_BYTES_MAX, TOKEN_LIFETIME_US_MAX, TOKEN_LIFETIME_US_MIN},
    channels::titles::TITLE_BYTES_MAX,
    import::{CLAIM_LINKS_PER_COMMAND_MAX, STEP_ACCOUNTS_MAX},
    limits::{
        ALL_FILES_BYTES_MAX, CHUNK_BYTES_MAX, DISPLAY_NAME_BYTES_MAX, DISPLAY_NAME_CHARS_MAX,
        EMOJI_BYTES_MAX, ERASE_WITHIN_US_MAX, ERASE_WITHIN_US_MIN, FILE_BYTES_MAX,
        FILES_PER_MESSAGE_MAX, GLOB_BYTES_MAX, GROUP_MAX, INVITE_CHANNELS_MAX,
        INVITE_LIFETIME_US_MAX, INVITE_LIFETIME_US_MIN, INVITE_USES_MAX, NAME_BYTES_MAX,
        PAGE_DEFAULT, PAGE_MAX, PASSWORD_CHARS_MAX, PASSWORD_CHARS_MIN, PREFERENCE_BYTES_MAX,
        PREFERENCE_KEY_BYTES_MAX, RETENTION_US_MAX, RETENTION_US_MIN, SECOND_US, STATUS_BYTES_MAX,
        TEAM_NAME_CHARS_MAX, TEXT_BYTES_MAX, TOPIC_BYTES_MAX, UPLOAD_METADATA_BYTES_MAX,
    },
    notifications::{KEYWORD_BYTES_MAX, KEYWORDS_MAX},
    user_groups::USER_GROUP_MEMBERS_MAX,
};
use engine::{
    config::NODE_ID_MAX, search::query::QUERY_BYTES_MAX, service::webhooks::URL_BYTES_MAX,
};
use replication::{DURATION_MAX, MIN_COPIES_MAX, Settings, Timing};
use utoipa::{
    PartialSchema, ToSchema,
    openapi::{
        ArrayBuilder, KnownFormat, ObjectBuilder, Ref, RefOr, SchemaFormat, Type,
        schema::{Schema, SchemaType},
    },
};

const UUID_7: &str =
    "^[0-9A-Fa-f]{8}-[0-9A-Fa-f]{4}-7[0-9A-Fa-f]{3}-[89ABab][0-9A-Fa-f]{3}-[0-9A-Fa-f]{12}$";
/// A pattern counts characters, so it has one alternative each for words of one, two and four bytes per character.
const TRIGGER_PATTERN: &str = concat!(
    r"^(all|mention|word:([!-~]{1,64}|[!-~\u00a1-\u07ff]{1,32}|",
    r"[^\u0000-\u0020\u007f-\u00a0\u1680\u2000-\u200a\u2028\u2029\u202f\u205f\u3000]{1,16}))$",
);

macro_rules! schemas {
    ($($(#[doc = $doc:literal])+ $name:ident => $schema:expr,)+) => {$(
        $(#[doc = $doc])+
        #[derive(Debug)]
        pub(crate) enum $name {}

        impl PartialSchema for $name {
            fn schema() -> RefOr<Schema> {
                let description = concat!($($doc),+).trim();
                $schema.description(Some(description)).into()
            }
        }

        impl ToSchema for $name {}
    )+};
}

schemas! {
    /// A username or channel name. Case-insensitive; responses use lowercase.
    Name => text(1, NAME_BYTES_MAX).pattern(Some("^[A-Za-z0-9][A-Za-z0-9._-]*$")),
    /// A password. New passwords are normalized as in RFC 8265 (`OpaqueString`), so they work from any keyboard or
    /// file. A trailing line break is removed, and control characters are rejected.
    Password => text(PASSWORD_CHARS_MIN, PASSWORD_CHARS_MAX)
        .format(Some(SchemaFormat::KnownFormat(KnownFormat::Password))),
    /// A secret session token or invite token.
    Token => text(0, usize::MAX).examples(["jYH5L3rYb1b9Dk0n1fD2g0qg3e2z4v6x8y0A2C4E6G8"]),
    /// Six digits from an authenticator app, or a recovery code. Case, spaces and dashes are ignored.
    OneTimeCode => text(0, usize::MAX).examples(["287082"]),
    /// A message body. The maximum length is in UTF-8 bytes. Newline and tab are the only control characters
    /// allowed; other line and page breaks are converted to newlines.
    Text => text(1, TEXT_BYTES_MAX)
        .pattern(Some(r"^[^\u0000-\u0008\u000b-\u001f\u007f-\u009f]+$")),
    /// A message body that follows the rules of `Text`, but may be empty if the message has attachments.
    Caption => text(0, TEXT_BYTES_MAX)
        .pattern(Some(r"^[^\u0000-\u0008\u000b-\u001f\u007f-\u009f]*$")),
    /// A channel topic: a single line, which may be empty. The maximum length is in UTF-8 bytes.
    Topic => text(0, TOPIC_BYTES_MAX).pattern(Some(r"^[^\u0000-\u001f\u007f-\u009f]*$")),
    /// A display name: a single line, or empty to show the username. For a bot, it has at most 64 bytes in UTF-8.
    DisplayName => text(0, DISPLAY_NAME_CHARS_MAX),
    /// The display name of a bot or an imported account. The maximum length is in UTF-8 bytes.
    ShortDisplayName => text(0, DISPLAY_NAME_BYTES_MAX),
    /// The team's name: a single line, or empty to show the cluster's name.
    TeamName => text(0, TEAM_NAME_CHARS_MAX),
    /// A channel's title: a single line in any script, or empty for none. The maximum length is in UTF-8 bytes.
    Title => text(0, TITLE_BYTES_MAX),
    /// A status message: a single line, or empty to clear it. The maximum length is in UTF-8 bytes.
    StatusText => text(0, STATUS_BYTES_MAX),
    /// A single emoji, or `:name:` for a custom emoji. The maximum length is in UTF-8 bytes.
    Emoji => text(1, EMOJI_BYTES_MAX).examples(["\u{1f44d}"]),
    /// The recipient of a message: `@user` or `#channel`.
    Target => text(2, NAME_BYTES_MAX + 1).pattern(Some("^[@#][A-Za-z0-9][A-Za-z0-9._-]*$")),
    /// A conversation from your point of view: `#channel`, or `@user` for a direct conversation with that user.
    Label => text(2, usize::MAX).examples(["#general", "@alice"]),
    /// A glob pattern for names, supporting `*`, `?` and `[a-z]`.
    Glob => text(1, GLOB_BYTES_MAX).examples(["a*"]),
    /// An id or log index: a decimal number in a string.
    DecimalId => text(1, usize::MAX).pattern(Some("^[0-9]+$")).examples(["42"]),
    /// The URL path of a file. Downloading it requires a token.
    FilePath => text(1, usize::MAX).examples(["/v1/files/42"]),
    /// An RFC 3339 timestamp in UTC, with microsecond precision.
    Time => text(1, usize::MAX)
        .format(Some(SchemaFormat::KnownFormat(KnownFormat::DateTime)))
        .examples(["2026-01-31T12:00:00.123456Z"]),
    /// An idempotency key: a version 7 UUID whose timestamp follows the node's clock (`Holdfast-Time`).
    Uuid7 => text(36, 36)
        .format(Some(SchemaFormat::Custom("uuid".to_owned())))
        .pattern(Some(UUID_7))
        .examples([RequestId::new(1_767_225_600_000, 42).to_string()]),
    /// A user's role, which determines their permissions.
    Role => ObjectBuilder::new()
        .schema_type(SchemaType::Type(Type::String))
        .enum_values(Some(["owner", "admin", "member", "guest"])),
    /// A message's sequence number in its conversation, starting at 1 with no gaps. 0 means before the first
    /// message.
    Seq => number(0, u64::MAX),
    /// Always true.
    True => ObjectBuilder::new()
        .schema_type(SchemaType::Type(Type::Boolean))
        .enum_values(Some([true])),
    /// Always null.
    Null => ObjectBuilder::new().schema_type(SchemaType::Type(Type::Null)),
    /// The maximum number of seconds that a deleted message's body stays on disk.
    EraseWithin => number(ERASE_WITHIN_US_MIN / SECOND_US, ERASE_WITHIN_US_MAX / SECOND_US),
    /// The number of seconds for which a channel's deletion or a shorter retention can be undone; 0 for none.
    UndoWithin => number(0, chat::undo::UNDO_WITHIN_US_MAX / SECOND_US),
    /// A retention period: a number of seconds, `forever`, or `default` for the team's setting. The range also
    /// applies to seconds given as a string.
    Retention => number(RETENTION_US_MIN / SECOND_US, RETENTION_US_MAX / SECOND_US)
        .schema_type(SchemaType::from_iter([Type::String, Type::Integer]))
        .pattern(Some("^([0-9]+|forever|default)$"))
        .examples(["2592000", "forever"]),
    /// The size of a file in bytes. The team's own limit may be lower.
    FileBytes => number(0, FILE_BYTES_MAX),
    /// The total size of all files in bytes.
    AllFilesBytes => number(0, ALL_FILES_BYTES_MAX),
    /// Comma-separated pairs of a key and a base64 value, as in tus 1.0.
    UploadMetadata => text(0, UPLOAD_METADATA_BYTES_MAX).examples(["filename cGxhbi5wZGY="]),
    /// A PNG, JPEG, GIF, WebP or AVIF image. The length counts bytes.
    Thumbnail => text(1, CHUNK_BYTES_MAX)
        .format(Some(SchemaFormat::KnownFormat(KnownFormat::Binary))),
    /// The id of a node.
    NodeNumber => number(1, NODE_ID_MAX),
    /// The id of a node's data directory, as the cluster status shows it.
    DiskId => text(32, 32).pattern(Some("^[0-9A-Fa-f]{32}$")),
    /// A timeout in the cluster settings, in milliseconds. The minimum is that for the default heartbeat. With another
    /// heartbeat it is `min_delay_ms` of `GET /v1/admin/cluster/settings`.
    ClusterTimeout => number(Settings::min_delay(Timing::default().heartbeat).0 / 1_000, DURATION_MAX.0 / 1_000),
    /// The number of disks that hold every acknowledged write.
    MinCopies => number(1, MIN_COPIES_MAX.into()),
    /// The number of users who can register with one invite.
    InviteUses => number(1, INVITE_USES_MAX.into()),
    /// The lifetime of an invite in seconds.
    InviteLifetime => number(INVITE_LIFETIME_US_MIN / SECOND_US, INVITE_LIFETIME_US_MAX / SECOND_US),
    /// The label of an API token or incoming webhook: a single line. The maximum length is in UTF-8 bytes.
    TokenLabel => text(1, LABEL_BYTES_MAX),
    /// The lifetime of an API token in seconds.
    TokenLifetime => number(TOKEN_LIFETIME_US_MIN / SECOND_US, TOKEN_LIFETIME_US_MAX / SECOND_US),
    /// The channels that an invite adds its users to.
    InviteChannels => list::<Name>(0, INVITE_CHANNELS_MAX),
    /// The members of a group DM other than you.
    GroupMembers => list::<Name>(2, GROUP_MAX - 1).unique_items(true),
    /// A webhook's trigger. A word has no spaces or control characters, and at most 64 bytes of UTF-8.
    Trigger => text(0, usize::MAX).pattern(Some(TRIGGER_PATTERN)),
    /// The URL of a bot's receiver. It must be a public HTTPS URL, unless the node's `outbound.allow` lists its host.
    ReceiverUrl => text(0, URL_BYTES_MAX).pattern(Some(crate::openapi::ANY_URL)),
    /// The ids of a message's attachments.
    Attachments => list::<DecimalId>(0, FILES_PER_MESSAGE_MAX),
    /// The SHA-256 that identifies an import's steps, in hexadecimal.
    ImportDigest => text(64, 64).pattern(Some("^[0-9A-Fa-f]{64}$")),
    /// The ids of the accounts in one step of an import.
    StepAccounts => list::<DecimalId>(0, STEP_ACCOUNTS_MAX),
    /// The users who get a claim link.
    Claimants => list::<Name>(0, CLAIM_LINKS_PER_COMMAND_MAX),
    /// The members of a user group.
    UserGroupMembers => list::<Name>(0, USER_GROUP_MEMBERS_MAX),
    /// Words or phrases. Their limit is in UTF-8 bytes.
    Keywords => ArrayBuilder::new()
        .items(text(1, KEYWORD_BYTES_MAX).pattern(Some(r"^[^,\u0000-\u001f\u007f-\u009f]+$")))
        .max_items(Some(KEYWORDS_MAX)),
    /// A preference key.
    PreferenceKey => text(1, PREFERENCE_KEY_BYTES_MAX).pattern(Some("^[A-Za-z0-9._:-]+$")),
    /// The value of a preference: one line, or empty to remove it. The length counts bytes of UTF-8.
    PreferenceValue => text(0, PREFERENCE_BYTES_MAX).pattern(Some(r"^[^\u0000-\u001f\u007f-\u009f]*$")),
    /// A search query. The length counts bytes of UTF-8.
    SearchText => text(0, QUERY_BYTES_MAX),
    /// The maximum number of items per page.
    Limit => number(1, PAGE_MAX as u64).default(Some(PAGE_DEFAULT.into())),
}

/// Returns a string schema with these length limits.
fn text(min: usize, max: usize) -> ObjectBuilder {
    ObjectBuilder::new()
        .schema_type(SchemaType::Type(Type::String))
        .min_length((min > 0).then_some(min))
        .max_length((max < usize::MAX).then_some(max))
}

/// An array with a limited number of items.
fn list<Item: ToSchema>(min: usize, max: usize) -> ArrayBuilder {
    let items = ArrayBuilder::new().items(Ref::from_schema_name(Item::name()));
    items.min_items((min > 0).then_some(min)).max_items(Some(max))
}

/// Returns an integer schema with this range.
fn number(min: u64, max: u64) -> ObjectBuilder {
    ObjectBuilder::new()
        .schema_type(SchemaType::Type(Type::Integer))
        .minimum(Some(min))
        .maximum(Some(max))
}
