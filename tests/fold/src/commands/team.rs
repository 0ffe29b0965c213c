//! Roles, invites, channels and settings.

use chat::{
    AccountId, RetentionPolicy, Role, SetChannel, SetProfile, Setting, Status, TeamAction,
    channels::titles::TITLE_BYTES_MAX,
    limits::{
        DISPLAY_NAME_BYTES_MAX, DISPLAY_NAME_CHARS_MAX, GROUP_MAX, INVITE_CHANNELS_MAX,
        INVITE_USES_MAX, PAGE_MAX, PREFERENCE_BYTES_MAX, PREFERENCE_KEY_BYTES_MAX,
        STATUS_BYTES_MAX, TEAM_NAME_CHARS_MAX, TOPIC_BYTES_MAX,
    },
    link_previews::PreviewScope,
    mentions::HERE,
    notifications::{KEYWORD_BYTES_MAX, KEYWORDS_MAX},
    profiles::about::{ABOUT_BYTES_MAX, JOB_TITLE_CHARS_MAX, SetAbout},
    user_groups::{USER_GROUP_MEMBERS_MAX, UserGroupAction},
};

use crate::draw::Draw;

recipes!(ACTIONS: TeamAction, |d|
    2 => SetAnnouncement { channel: d.channel(), enabled: d.one_in(2) },
    1 => Pause(d.maybe(Draw::future_us)),
    1 => SetKeywords(d.list(KEYWORDS_MAX, |d| d.text(KEYWORD_BYTES_MAX))),
    2 => SetRole { user: d.user(), role: d.one_of([Role::Member, Role::Member, Role::Admin, Role::Owner, Role::Guest]) },
    2 => Suspend { user: d.user(), suspended: d.one_in(4) },
    3 => RenameUser { user: d.user(), name: d.name() },
    3 => OpenReset { user: d.user(), token_hash: d.link() },
    3 => MakeInvite {
        token_hash: d.new_token(),
        uses: d.one_of([0, 1, 2, 50, INVITE_USES_MAX]),
        lifetime_us: d.duration_us(),
        channels: d.list(INVITE_CHANNELS_MAX, |d| d.channel()),
    },
    4 => MakeGuestInvite {
        token_hash: d.new_token(),
        uses: d.one_of([0, 1, 2, 50, INVITE_USES_MAX]),
        lifetime_us: d.duration_us(),
        channels: d.list(INVITE_CHANNELS_MAX, |d| d.channel()),
        terms: d.guest_terms(),
    },
    1 => RemoveFromHiddenChannel { user: d.user_where(chat::State::is_guest) },
    1 => SetGuestEnd { user: d.user_where(chat::State::is_guest), until_us: d.maybe(Draw::future_us) },
    1 => RevokeInvite { invite: d.invite() },
    1 => SetCallUrl(d.one_of(["", "https://meet.test/{room}", "https://meet.test/{room}?a", "{room}"]).into()),
    1 => SetAbout(SetAbout {
        job_title: d.maybe(|d| {
            let bytes = d.one_of([ABOUT_BYTES_MAX, 2 * JOB_TITLE_CHARS_MAX]);
            d.text(bytes)
        }),
        time_zone: d.maybe(|d| d.text(ABOUT_BYTES_MAX)),
    }),
    1 => RemovePreviews(d.message()),
    1 => SetProfile(SetProfile {
        display_name: d.maybe(|d| {
            let bytes = d.one_of([DISPLAY_NAME_BYTES_MAX, 2 * DISPLAY_NAME_CHARS_MAX]);
            d.text(bytes)
        }),
        status: d.maybe(|d| Status { text: d.text(STATUS_BYTES_MAX), until_us: d.maybe(|d| d.about(d.now_us)) }),
    }),
    20 => SetChannel(SetChannel {
        channel: d.channel(),
        name: d.maybe(Draw::name),
        topic: d.maybe(|d| d.text(TOPIC_BYTES_MAX)),
        archived: d.maybe(|d| d.one_in(6)),
        is_default: d.one_in(8).then(|| !d.one_in(3)),
        keep: d.maybe(|d| {
            let within_us = d.duration_us();
            d.one_of([RetentionPolicy::TeamDefault, RetentionPolicy::Forever, RetentionPolicy::For { within_us }])
        }),
    }),
    1 => CreateTitledChannel {
        name: d.name(),
        title: d.text(TITLE_BYTES_MAX),
        private: d.one_in(3),
        topic: d.text(TOPIC_BYTES_MAX),
    },
    2 => SetTitledChannel {
        change: SetChannel { channel: d.channel(), name: d.maybe(Draw::name), ..SetChannel::default() },
        title: d.text(TITLE_BYTES_MAX),
    },
    2 => RemoveMember { channel: d.channel(), user: d.username() },
    3 => SetModerator { channel: d.channel(), user: d.username(), is_moderator: !d.one_in(3) },
    3 => RemoveMessage { message: d.message() },
    1 => KeepSession {},
    1 => SetPreference { key: d.text(PREFERENCE_KEY_BYTES_MAX), value: d.text(PREFERENCE_BYTES_MAX) },
    3 => OpenGroup { users: d.list(GROUP_MAX, Draw::username) },
    8 => Set(d.variant(SETTINGS)),
    1 => RevokeReset { user: d.user() },
    3 => DeleteChannel { channel: d.channel() },
    2 => MakePrivate { channel: d.channel() },
    6 => Undo { id: d.pending_action(), name: d.one_in(3).then(|| d.name()) },
    1 => Discard { id: d.pending_action(), password_generation: d.generation() },
    1 => SetTeamName { name: d.text(TEAM_NAME_CHARS_MAX) },
    1 => DropSecrets { keep: d.sealed(0).key },
    2 => AcceptInvite { token_hash: d.invite_token() },
    1 => Offboard { user: d.user(), to: d.one_in(3).then(|| d.username()) },
    3 => DeleteUser { user: d.user_where(is_suspended), erase_messages: d.one_in(2) },
    2 => StopRepeating { channel: d.channel(), id: d.repeating() },
);

// The last two lock most accounts out, so they are usually off.
recipes!(SETTINGS: Setting, |d|
    1 => KeepForever {},
    1 => KeepFor { within_us: d.duration_us() },
    3 => UndoWithin { within_us: if d.one_in(8) { 0 } else { d.duration_us() } },
    1 => Push(!d.one_in(4)),
    1 => Email(!d.one_in(4)),
    1 => EmailText(d.one_in(2)),
    1 => LinkPreviews(d.one_of([PreviewScope::Off, PreviewScope::Public, PreviewScope::All])),
    1 => DeviceSnapshots(d.one_in(2)),
    2 => LegalHold(d.one_in(3)),
    1 => PushText(d.one_in(2)),
    2 => RequireSecondFactor(d.one_in(8)),
    2 => SsoOnly(d.one_in(8)),
);

recipes!(USER_GROUPS: UserGroupAction, |d|
    4 => Create(d.list(USER_GROUP_MEMBERS_MAX, Draw::account)),
    3 => SetMembers(d.list(USER_GROUP_MEMBERS_MAX, Draw::account)),
    2 => SetBot(d.maybe(Draw::bot)),
    1 => Delete {},
);

fn is_suspended(state: &chat::State, id: AccountId) -> bool {
    state.account(id).is_some_and(|it| it.suspended)
}

impl Draw<'_> {
    pub(super) fn pending_action(&mut self) -> u64 {
        let pending = self.state.pending_actions(self.focus.actor, 0, PAGE_MAX).unwrap_or_default();
        self.any(pending.iter().map(|action| action.id))
    }

    pub(super) fn user_group(&mut self) -> String {
        if self.one_in(2) { self.name() } else { self.any(self.state.user_group_names("")).into() }
    }

    /// An account, a user group or `@here`.
    pub(super) fn mention(&mut self) -> AccountId {
        if self.one_in(4) {
            self.state.user_group_id(&self.user_group()).unwrap_or(HERE)
        } else {
            self.account()
        }
    }
}
