//! Command encoding: frozen, canonical and size-limited.

use std::{format, string::String, vec, vec::Vec};

use proptest::prelude::*;

use crate::{
    AccountId, Action, Body, BotAction, Bytes, ChunkPosition, Command, CommandV1, ConversationId,
    DecodeError, DeviceSignIn, FileAction, FileChunk, FileId, FileRetention, FileTick, ImageAction,
    ImageFormat, InviteId, Login, MessageAction, MessageId, NewFile, Posting, Register,
    Registration, RequestId, Reset, RetentionPolicy, Role, SessionId, SetChannel, SetFileLimits,
    SetProfile, Setting, SignIn, Status, SystemAction, Target, TeamAction, Tick,
    bots::outgoing::{Attempt, Trigger},
    delivery::{Delivered, StreamId},
    email::AlertTime,
    limits::{
        CHUNK_BYTES_MAX, CHUNK_COMMAND_BYTES_MAX, COMMAND_BYTES_MAX, NEWEST_LEVEL, TEXT_BYTES_MAX,
    },
    tests::kit::{PHC, check_file, send},
};

/// One command of every kind, with distinctive field values.
fn samples() -> Vec<(&'static str, Command)> {
    let name = String::from;
    let actions = vec![
        ("logout", Action::Logout { session: SessionId(300) }),
        (
            "create_channel",
            Action::CreateChannel { name: name("ops"), private: true, topic: name("pages") },
        ),
        ("join", Action::Join { channel: name("ops") }),
        ("leave", Action::Leave { channel: name("ops") }),
        ("invite", Action::Invite { channel: name("ops"), user: name("bob") }),
        (
            "send",
            Action::Send {
                to: Target::user("bob"),
                text: name("gr\u{fc}\u{df}e"),
                reply_to: Some(MessageId(70_000)),
                after_request: Some(request(1)),
            },
        ),
        ("send_plain", send("#ops", "x")),
        (
            "send_to_neither",
            Action::Send {
                to: Target::Neither,
                text: name("x"),
                reply_to: None,
                after_request: None,
            },
        ),
    ];
    let later = later_actions().into_iter().chain(team_actions()).chain(message_actions());
    let actions = actions.into_iter().chain(later).chain(file_actions()).chain(image_actions());
    let mut samples = vec![
        (
            "register",
            Body::Register(Register {
                name: name("alice"),
                password_hash: PHC.into(),
                invite: Some([1; 32]),
                token_hash: [2; 32],
            }),
        ),
        (
            "login",
            Body::Login(Login {
                account: AccountId(5),
                password_generation: 1,
                token_hash: [3; 32],
            }),
        ),
    ];
    let reset = Reset {
        account: AccountId(5),
        link: [5; 32],
        password_hash: PHC.into(),
        token_hash: [6; 32],
    };
    samples.push(("reset", Body::Reset(reset)));
    samples.push(("tick", Body::Tick(Tick { conversation: ConversationId(300), upto: 9 })));
    samples.push(("file_tick", Body::FileTick(FileTick { upto: FileId(300) })));
    for (name, position) in [
        ("piece", ChunkPosition::At(CHUNK_BYTES_MAX as u64)),
        ("preview", ChunkPosition::Preview(ImageFormat::Webp)),
    ] {
        samples.push((name, Body::FileChunk(chunk(position, &[9, 8, 7]))));
    }
    samples.extend(actions.chain(acts_of_level_7()).map(|(name, action)| {
        (name, Body::Act { account: AccountId(5), session: SessionId(200), action })
    }));
    samples.into_iter().chain(bodies_since_level_9()).map(with_request).collect()
}

fn acts_of_level_17() -> impl Iterator<Item = (&'static str, Body)> {
    let actions = [
        ("batch", super::batches::sample()),
        ("set_closed", super::closed_dms::set_closed("@bob", true)),
        ("make_private", super::privacy::make_private("ops")),
        ("post_as_assistant", super::assistants::sample()),
    ];
    actions.into_iter().map(|(name, action)| {
        (name, Body::Act { account: AccountId(5), session: SessionId(200), action })
    })
}

fn later_actions() -> Vec<(&'static str, Action)> {
    let name = String::from;
    vec![
        ("mark", Action::Mark { to: Target::channel("ops"), upto: 9 }),
        ("set_registration", Action::SetRegistration { registration: Registration::Invite }),
        ("edit", Action::Edit { message: MessageId(70_000), text: name("gr\u{fc}\u{df}e") }),
        ("delete", Action::Delete { message: MessageId(70_000) }),
        (
            "set_password",
            Action::SetPassword { password_generation: 300, password_hash: PHC.into() },
        ),
        (
            "delete_account",
            Action::DeleteAccount { password_generation: 300, erase_messages: true },
        ),
        ("open_token", Action::OpenToken { token_hash: [4; 32] }),
        ("set_erase_within", Action::SetEraseWithin { within_us: 3_600_000_000 }),
    ]
}

fn team_actions() -> impl Iterator<Item = (&'static str, Action)> {
    let name = String::from;
    let status = Some(Status { text: name("away"), until_us: Some(9) });
    let change = SetChannel {
        channel: name("ops"),
        name: Some(name("on-call")),
        topic: Some(name("pages")),
        archived: Some(true),
        is_default: Some(false),
        keep: Some(RetentionPolicy::For { within_us: 3_600_000_000 }),
    };
    let invite = TeamAction::MakeInvite {
        token_hash: [8; 32],
        uses: 300,
        lifetime_us: 3_600_000_000,
        channels: vec![name("ops")],
    };
    let actions = [
        ("set_role", TeamAction::SetRole { user: name("bob"), role: Role::Admin }),
        ("suspend", TeamAction::Suspend { user: name("bob"), suspended: true }),
        ("open_reset", TeamAction::OpenReset { user: name("bob"), token_hash: [7; 32] }),
        ("make_invite", invite),
        ("revoke_invite", TeamAction::RevokeInvite { invite: InviteId(300) }),
        (
            "set_profile",
            TeamAction::SetProfile(SetProfile { display_name: Some(name("Bob")), status }),
        ),
        ("set_channel", TeamAction::SetChannel(change)),
        ("remove_member", TeamAction::RemoveMember { channel: name("ops"), user: name("bob") }),
        (
            "set_runner",
            TeamAction::SetModerator {
                channel: name("ops"),
                user: name("bob"),
                is_moderator: true,
            },
        ),
        ("remove_message", TeamAction::RemoveMessage { message: MessageId(70_000) }),
        ("keep_session", TeamAction::KeepSession),
        ("set_preference", TeamAction::SetPreference { key: name("dnd"), value: name("22-7") }),
        ("set_retention", TeamAction::Set(Setting::KeepFor { within_us: 3_600_000_000 })),
        ("open_group", TeamAction::OpenGroup { users: vec![name("bob"), name("carol")] }),
    ];
    actions.into_iter().map(|(name, action)| (name, Action::Team(action)))
}

fn message_actions() -> impl Iterator<Item = (&'static str, Action)> {
    let message = MessageId(70_000);
    let posting = Posting {
        to: Target::channel("ops"),
        text: String::from("@bob @all hi"),
        reply_to: Some(message),
        after_request: Some(request(1)),
        mentions: vec![AccountId(300)],
        everyone: true,
    };
    let actions = [
        ("react", MessageAction::React { message, emoji: String::from("\u{1f44d}"), added: true }),
        ("post", MessageAction::Post(posting)),
        ("save", MessageAction::Save { message, saved: true }),
        ("pin", MessageAction::Pin { message, pinned: true }),
        ("unread", MessageAction::Unread { message }),
    ];
    actions.into_iter().map(|(name, action)| (name, Action::Message(action)))
}

fn file_actions() -> impl Iterator<Item = (&'static str, Action)> {
    let posting = Posting {
        to: Target::channel("ops"),
        text: String::new(),
        reply_to: None,
        after_request: Some(request(1)),
        mentions: vec![AccountId(300)],
        everyone: false,
    };
    let (name, kind) = (String::from("a.png"), String::from("image/png"));
    let about = NewFile { name, kind, bytes: 70_000, size: Some((640, 480)) };
    let limits = SetFileLimits {
        file_bytes: Some(300),
        all_bytes: None,
        keep: Some(FileRetention::For { within_us: 3_600_000_000 }),
    };
    let actions = [
        ("begin_file", FileAction::Begin(about)),
        ("drop_file", FileAction::Drop { file: FileId(300) }),
        ("post_files", FileAction::Post { posting, files: vec![FileId(300), FileId(301)] }),
        ("set_file_limits", FileAction::SetLimits(limits)),
        (
            "set_upload_metadata",
            FileAction::SetMetadata { file: FileId(300), metadata: "a YQ==".into() },
        ),
    ];
    actions.into_iter().map(|(name, action)| (name, Action::File(action)))
}

fn image_actions() -> impl Iterator<Item = (&'static str, Action)> {
    let (name, file) = (String::from("ship"), FileId(300));
    let actions = [
        ("set_picture", ImageAction::SetAvatar { file: Some(file) }),
        ("set_emoji", ImageAction::SetEmoji { name: name.clone(), file }),
        ("remove_emoji", ImageAction::RemoveEmoji { name }),
    ];
    actions.into_iter().map(|(name, action)| (name, Action::Image(action)))
}

fn acts_of_level_7() -> [(&'static str, Action); 2] {
    [
        ("revoke_reset", Action::Team(TeamAction::RevokeReset { user: "bob".into() })),
        ("delete_channel", Action::Team(TeamAction::DeleteChannel { channel: "ops".into() })),
    ]
}

fn with_request((name, body): (&str, Body)) -> (&str, Command) {
    (name, Command::new(request(2), body))
}

fn bodies_of_level_9() -> impl Iterator<Item = (&'static str, Body)> {
    let (account, message) = (AccountId(5), MessageId(70_000));
    let posting = Posting {
        to: Target::channel("ops"),
        text: String::from("@bob hi"),
        reply_to: Some(message),
        after_request: Some(request(1)),
        mentions: vec![AccountId(300)],
        everyone: false,
    };
    let actions = [
        (
            "post_in_thread",
            Action::Message(MessageAction::PostInThread { posting, files: vec![FileId(300)] }),
        ),
        ("follow", Action::Message(MessageAction::Follow { message, following: true })),
        ("mark_thread", Action::Message(MessageAction::MarkThread { message, upto: 9 })),
        ("mark_all", Action::Message(MessageAction::MarkAll)),
        ("set_team_name", Action::Team(TeamAction::SetTeamName { name: "Acme".into() })),
        ("accept_invite", Action::Team(TeamAction::AcceptInvite { token_hash: [8; 32] })),
    ];
    let (password_hash, token_hash) = (String::from(PHC), [2; 32]);
    let register =
        Register { name: "alice".into(), password_hash: PHC.into(), invite: None, token_hash };
    let sign_ins = [
        ("register_on_device", SignIn::Register(register)),
        ("login_on_device", SignIn::Login(Login { account, password_generation: 1, token_hash })),
        (
            "reset_on_device",
            SignIn::Reset(Reset { account, link: [5; 32], password_hash, token_hash }),
        ),
    ];
    let actions = actions
        .map(|(name, action)| (name, Body::Act { account, session: SessionId(200), action }));
    actions.into_iter().chain(sign_ins.map(|(name, sign_in)| {
        (name, Body::DeviceSignIn(DeviceSignIn { sign_in, device: "chatctl".into() }))
    }))
}

fn bodies_since_level_9() -> impl Iterator<Item = (&'static str, Body)> {
    bodies_of_level_9()
        .chain(bodies_of_level_10())
        .chain(bodies_of_level_11())
        .chain(super::sign_in_samples::bodies_of_level_12())
        .chain(super::imports::samples::bodies_of_level_13())
        .chain(bodies_of_level_14())
        .chain([("expire_scheduled", Body::System(SystemAction::ExpireScheduled(AccountId(5))))])
        .chain(super::undo::samples())
        .chain(super::scheduled::samples())
        .chain(super::uncertain_time::samples())
        .chain([super::imports::profiles::sample()])
        .chain(super::uptime::samples())
        .chain([(
            "alert",
            Body::System(SystemAction::Alert(AlertTime { from_us: 300, to_us: 500 })),
        )])
        .chain(acts_of_level_17())
        .chain([("node_id", Body::System(SystemAction::NodeId(300)))])
        .chain(offsite_steps())
        .chain(acts_of_level_18())
        .chain([("directory_entry", directory_entry())])
        .chain(super::account_takeover::samples())
        .chain(super::rescue::samples())
        .chain(super::cleanup::samples())
        .chain(super::admin_requests::samples())
}

fn directory_entry() -> Body {
    let entry = crate::sso::DirectoryEntry {
        account: AccountId(5),
        identity: [1; 32],
        display_name: Some("Ann".into()),
        address: Some(super::email::address(10)),
    };
    Body::System(SystemAction::DirectoryEntry(entry.into()))
}

fn acts_of_level_18() -> [(&'static str, Body); 3] {
    let unread = MessageAction::UnreadInThread { message: MessageId(70_000) };
    let snapshots = TeamAction::Set(Setting::DeviceSnapshots(false));
    [
        ("unread_in_thread", Action::Message(unread)),
        ("device_snapshots", Action::Team(snapshots)),
        ("rename_user", super::usernames::rename("ann", "anna")),
    ]
    .map(|(name, action)| {
        (name, Body::Act { account: AccountId(5), session: SessionId(200), action })
    })
}

fn offsite_steps() -> [(&'static str, Body); 4] {
    use super::offsite::{setting, upload};
    use crate::offsite::OffsiteStep;
    [
        ("offsite_on", OffsiteStep::On(300, setting(1))),
        ("offsite_off", OffsiteStep::Off(300)),
        ("offsite_uploaded", OffsiteStep::Uploaded(300, Some(upload(1).name), upload(2))),
        ("offsite_damaged", OffsiteStep::Damaged(300, upload(1).name, [[5; 16]].into())),
    ]
    .map(|(name, step)| (name, Body::System(SystemAction::Offsite(step.into()))))
}

fn bodies_of_level_14() -> [(&'static str, Body); 4] {
    let (name, topic) = ("ops".into(), "on call".into());
    let create =
        TeamAction::CreateTitledChannel { name, title: "Ops".into(), private: true, topic };
    let change = SetChannel { channel: "ops".into(), ..SetChannel::default() };
    let marker = MessageAction::MarkAsOf { to: Target::channel("ops"), upto: 9, as_of: 300 };
    [
        ("drop_secrets", Action::Team(TeamAction::DropSecrets { keep: [1; 8] })),
        ("mark_as_of", Action::Message(marker)),
        ("create_titled_channel", Action::Team(create)),
        (
            "set_titled_channel",
            Action::Team(TeamAction::SetTitledChannel { change, title: "Ops".into() }),
        ),
    ]
    .map(|(name, action)| {
        (name, Body::Act { account: AccountId(1), session: SessionId(200), action })
    })
}

fn bodies_of_level_11() -> impl Iterator<Item = (&'static str, Body)> {
    use super::{api_tokens::create_token, bots, webhooks};

    let (bot, token) = (|| String::from("deploy"), SessionId(300));
    let actions = [
        ("create_bot", bots::create_bot("deploy")),
        ("delete_bot", bots::delete_bot("deploy")),
        ("transfer_bot", bots::transfer("deploy", "bob")),
        ("create_token", create_token(Some("deploy"), true, Some(300), [3; 32])),
        ("revoke_token", Action::Bot(BotAction::RevokeToken { token })),
        ("create_hook", bots::create_hook("ops", "CI", Some("deploy"), [4; 32])),
        ("revoke_hook", Action::Bot(BotAction::RevokeHook { hook: token })),
        ("bot_post", bots::alert(ConversationId(200))),
        ("set_webhook", webhooks::set_webhook("deploy", Trigger::Word("!ship".into()))),
        ("remove_webhook", Action::Bot(BotAction::RemoveWebhook { bot: bot() })),
        ("pause_webhook", Action::Bot(BotAction::PauseWebhook { bot: bot(), paused: true })),
        ("set_command", webhooks::set_command("ship", "deploy")),
        ("remove_command", Action::Bot(BotAction::RemoveCommand { name: "ship".into() })),
    ];
    let act = |action| Body::Act { account: AccountId(5), session: SessionId(200), action };
    let attempts = vec![(StreamId(200), Attempt::Status(503)), (StreamId(300), Attempt::NoSealKey)];
    let attempts = ("webhook_attempts", Body::System(SystemAction::WebhookAttempts(attempts)));
    actions.into_iter().map(move |(name, action)| (name, act(action))).chain([attempts])
}

fn bodies_of_level_10() -> impl Iterator<Item = (&'static str, Body)> {
    let delivered = Delivered { as_of: 400, cursors: vec![(StreamId(200), 300)] };
    let actions = [
        ("acme", SystemAction::Acme(super::system::record(1, vec![vec![7, 8]]).into())),
        ("delivered", SystemAction::Delivered(delivered)),
        ("backup_taken", SystemAction::BackupTaken { by: Some(AccountId(5)), node: 2, index: 300 }),
    ];
    actions.into_iter().map(|(name, action)| (name, Body::System(action)))
}

fn chunk(position: ChunkPosition, bytes: &[u8]) -> FileChunk {
    let (account, session, file) = (AccountId(5), SessionId(200), FileId(300));
    FileChunk { account, session, file, position, bytes: Bytes(bytes.into()) }
}

fn request(random: u128) -> RequestId {
    RequestId::new(0x0190_0000_0000, random)
}

#[test]
fn version_1_is_frozen() {
    let mut golden = String::new();
    for (name, command) in samples() {
        let bytes = command.encode();
        assert_eq!(Command::decode(&bytes), Ok(command), "{name}");
        golden += &format!("{name} {}\n", hex::encode(bytes));
    }
    check_file("commands_v1.txt", &golden);
}

#[test]
fn the_samples_reach_the_newest_level_that_added_a_command() {
    let levels = samples().into_iter().map(|(_, command)| command.level());
    assert_eq!(levels.max(), Some(NEWEST_LEVEL), "add samples for the commands of a new level");
}

/// Logs and checkpoints of level 4 encode the retention period as an `Option`.
#[test]
fn retention_is_encoded_as_a_time_or_none() {
    let a_time = (Setting::KeepFor { within_us: 300 }, Some(300_u64));
    for (setting, within_us) in [(Setting::KeepForever, None), a_time] {
        let bytes = postcard::to_vec(&within_us);
        assert_eq!(postcard::to_vec(&setting), bytes);
    }
}

#[test]
fn an_unknown_version_or_variant_requires_an_upgrade() {
    let bytes = send_command("x").encode();
    // The version, then sixteen bytes of request id, then the body's kind.
    for at in [0, 17] {
        let mut newer = bytes.clone();
        newer[at] = 99;
        assert_eq!(Command::decode(&newer), Err(DecodeError::UpgradeNeeded), "{at}");
    }
    // Account 5 and session 200 take one and two bytes; then comes the action.
    let mut newer = bytes;
    newer[21] = 99;
    assert_eq!(Command::decode(&newer), Err(DecodeError::UpgradeNeeded));
}

#[test]
fn only_the_canonical_encoding_is_accepted() {
    let bytes = send_command("x").encode();
    let mut trailing = bytes.clone();
    trailing.push(0);
    assert_eq!(Command::decode(&trailing), Err(DecodeError::Malformed));
    for end in 0..bytes.len() {
        assert_eq!(Command::decode(&bytes[..end]), Err(DecodeError::Malformed), "{end}");
    }
    // The version as a varint of two bytes.
    let long: Vec<_> = [0x80, 0].into_iter().chain(bytes[1..].iter().copied()).collect();
    assert_eq!(Command::decode(&long), Err(DecodeError::NotCanonical));
    // A request id of version 4.
    let mut wrong = bytes;
    wrong[7] = 0x40;
    assert_eq!(Command::decode(&wrong), Err(DecodeError::Malformed));
}

#[test]
fn the_longest_message_is_a_command_and_a_longer_one_is_not() {
    let longest = send_command(&"x".repeat(TEXT_BYTES_MAX));
    assert_eq!(Command::decode(&longest.encode()), Ok(longest));
    let fit = COMMAND_BYTES_MAX - send_command("").encode().len() - 2;
    for (text_bytes, expected) in
        [(fit, Ok(())), (fit + 1, Err(DecodeError::TooLong { bytes: COMMAND_BYTES_MAX + 1 }))]
    {
        let command = send_command(&"x".repeat(text_bytes));
        assert_eq!(Command::decode(&command.encode()).map(|_| ()), expected);
    }
}

/// Only a file chunk may be this long.
#[test]
fn the_largest_file_chunk_fits_in_a_command() {
    let position = ChunkPosition::At(u64::MAX);
    let longest = Command::new(request(7), Body::FileChunk(chunk(position, &[7; CHUNK_BYTES_MAX])));
    let bytes = longest.encode();
    assert!(bytes.len() > COMMAND_BYTES_MAX);
    assert_eq!(Command::decode(&bytes), Ok(longest));
    let too_long = chunk(position, &[7; CHUNK_COMMAND_BYTES_MAX]);
    let bytes = Command::new(request(7), Body::FileChunk(too_long)).encode();
    assert_eq!(Command::decode(&bytes), Err(DecodeError::TooLong { bytes: bytes.len() }));
}

fn send_command(text: &str) -> Command {
    let body =
        Body::Act { account: AccountId(5), session: SessionId(200), action: send("@bob", text) };
    Command::V1(CommandV1 { request: request(7), body })
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn decoded_bytes_re_encode_to_themselves(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        if let Ok(command) = Command::decode(&bytes) {
            prop_assert_eq!(command.encode(), bytes);
        }
    }

    #[test]
    fn corrupt_commands_are_rejected_or_canonical(
        kind in 0..18_usize,
        at in any::<prop::sample::Index>(),
        byte: u8,
    ) {
        let mut bytes = samples()[kind].1.encode();
        let at = at.index(bytes.len());
        bytes[at] = byte;
        if let Ok(command) = Command::decode(&bytes) {
            prop_assert_eq!(command.encode(), bytes);
        }
    }
}
