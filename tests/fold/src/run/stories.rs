//! Bursts in a given order, for faults that need more steps than chance would put in order.
//!
//! The team has default settings and something to lose. It starts at one of the last three levels, and the level can
//! rise between any two steps. The leader does its duties after each.

use chat::{
    AccountId, Action, Body, BotAction, Bytes, ChunkPosition, ConversationId, FileAction,
    FileChunk, FileId, NewFile, Posting, Registration, RetentionPolicy, Role, SessionId,
    SystemAction, Target, TeamAction,
    email::{EmailAction, MailStep},
    limits::{DAY_US, NEWEST_LEVEL, SECOND_US},
    uptime::Uptime,
};

use super::{Run, bursts::PERMISSIONS};
use crate::{Coverage, checks, commands::Kind, draw::token};

const PEOPLE: [&str; 4] = ["owner", "ann", "bob", "cat"];
/// The commands of the leader after one step. It leaves the rest for later.
const DUTIES_MAX: usize = 16;

/// The time after each step. It outlasts the two shortest periods in commands.
const STEP_US: u64 = 100 * SECOND_US;

pub(crate) type Story = &'static [Kind];

pub(crate) const RETENTION: Story =
    &["TeamAction::SetChannel", "Action::Batch", "TeamAction::Undo"];
pub(crate) const FILE_RETENTION: Story =
    &["FileAction::SetLimits", "TeamAction::Undo", "FileAction::SetLimits"];
pub(crate) const LEAVING: Story =
    &["TeamAction::RemoveMember", "Action::Leave", "Action::Leave", "TeamAction::Undo"];
pub(crate) const REMOVAL: Story =
    &["TeamAction::MakeInvite", "TeamAction::RemoveMember", "TeamAction::AcceptInvite"];
pub(crate) const SUSPENSION: Story =
    &["TeamAction::MakeGuestInvite", "TeamAction::Suspend", "Body::Register"];
pub(crate) const CONVERSION: Story =
    &["TeamAction::MakeInvite", "TeamAction::MakePrivate", "Body::Register"];
pub(crate) const RESET: Story = &["TeamAction::OpenReset", "Body::Reset"];
pub(crate) const MAILED_INVITE: Story = &[
    "EmailAction::Invite",
    "Body::Register",
    "Action::Invite",
    "MailStep::RequestReset",
    "Body::Reset",
];

pub(super) const ALL: &[Story] = &[
    RETENTION,
    FILE_RETENTION,
    LEAVING,
    REMOVAL,
    SUSPENSION,
    CONVERSION,
    RESET,
    MAILED_INVITE,
    &["SystemAction::Rescue", "Body::Reset"],
    &["TeamAction::Offboard", "TeamAction::DeleteUser", "TeamAction::Suspend"],
    &["ScheduleAction::CreateRepeatingMessage", "Body::RepeatedDue", "TeamAction::StopRepeating"],
    &["Action::Leave", "BotAction::Transfer", "Action::DeleteAccount", "TeamAction::Undo"],
    &["TeamAction::Set", "TeamAction::SetChannel", "TeamAction::DeleteChannel", "TeamAction::Undo"],
    &["EmailAction::Invite", "TeamAction::RemoveMember", "Body::Register"],
    &[
        "TeamAction::SetRole",
        "TeamAction::MakeGuestInvite",
        "TeamAction::RemoveFromHiddenChannel",
        "Body::Register",
    ],
    &["EmailAction::Set", "EmailAction::Confirm", "EmailAction::Reset", "Body::Reset"],
    &[
        "EmailAction::Invite",
        "Body::Register",
        "Action::Invite",
        "EmailAction::Reset",
        "Body::Reset",
    ],
    &[
        "BotAction::CreateToken",
        "BotAction::SetWebhook",
        "TeamAction::RemoveMember",
        "BotAction::Transfer",
    ],
];

/// Takes a new team through one story.
pub(crate) fn run(story: Story, seed: u64, coverage: &mut Coverage) {
    let mut run = Run::new(seed, 0, coverage);
    run.create_default_team();
    for (left, &kind) in (0..story.len()).rev().zip(story) {
        // The last step uses what the others have prepared, which a rise or a restore must not let it do.
        run.interrupt(if left == 0 { 6 } else { 32 });
        run.story_step(kind);
    }
    run.interrupt(16);
    // The second is just short of the default undo period.
    let waits_us = [DAY_US, 7 * DAY_US - 600 * SECOND_US, 8 * DAY_US];
    let wait_us = waits_us[run.rng.usize(..waits_us.len())];
    run.wait(wait_us);
    run.check();
}

impl Run<'_> {
    /// Creates an owner, an admin, two members and a bot. Each person sends an attachment to each channel.
    pub(super) fn create_default_team(&mut self) {
        let level = NEWEST_LEVEL - [0, 0, 1, 1, 2][self.rng.usize(..5)];
        self.rise_to(level);
        self.register(&PEOPLE[1..]);
        let people = self.known.accounts.clone();
        let (owner, admin) = (people[0], people[1]);
        self.set_up(
            owner,
            Action::Team(TeamAction::SetRole { user: "ann".into(), role: Role::Admin }),
        );
        self.set_up(owner, Action::SetRegistration { registration: Registration::Invite });
        let bot = BotAction::Create { name: "bot".into(), display_name: String::new() };
        self.set_up(admin, Action::Bot(bot));
        // The last is the one that the admin must not read.
        let channels: [(_, _, _, &[_]); 3] = [
            ("open", false, 0, &["ann", "bob", "bot"]),
            ("board", true, 1, &["owner", "bob", "cat", "bot"]),
            ("pair", true, 2, &["cat"]),
        ];
        for (name, private, creator, users) in channels {
            let (creator, topic) = (people[creator], String::new());
            self.set_up(creator, Action::CreateChannel { name: name.into(), private, topic });
            let id = ConversationId(self.state.applied());
            for &user in users {
                self.set_up(creator, Action::Invite { channel: name.into(), user: user.into() });
            }
            for &author in &people {
                if self.state.is_member(author, id) {
                    self.send_attachment(author, Target::channel(name));
                }
            }
        }
        self.send_attachment(people[2], Target::User("cat".into()));
        self.send_attachment(people[3], Target::User("bot".into()));
    }

    pub(super) fn set_up(&mut self, account: AccountId, action: Action) {
        assert!(self.act(account, action), "the team is set up");
    }

    /// Returns whether the action was accepted.
    pub(super) fn act(&mut self, account: AccountId, action: Action) -> bool {
        let body = Body::Act { account, session: SessionId(account.0), action };
        self.apply(self.command(body), &[])
    }

    pub(super) fn send_attachment(&mut self, account: AccountId, to: Target) {
        let new = NewFile { name: "a".into(), kind: "text/plain".into(), bytes: 1, size: None };
        self.set_up(account, Action::File(FileAction::Begin(new)));
        let (file, session) = (FileId(self.state.applied()), SessionId(account.0));
        let (position, bytes) = (ChunkPosition::At(0), Bytes(vec![0]));
        self.apply(
            self.command(Body::FileChunk(FileChunk { account, session, file, position, bytes })),
            &[],
        );
        let posting = Posting {
            to,
            text: "text".into(),
            reply_to: None,
            after_request: None,
            mentions: Vec::new(),
            everyone: false,
        };
        self.set_up(account, Action::File(FileAction::Post { posting, files: vec![file] }));
    }

    fn story_step(&mut self, kind: Kind) {
        self.lead = [0, 1, 1, 2][self.rng.usize(..4)];
        self.burst(kind, advances);
        self.wait(STEP_US);
        checks::policy(&self.state, self.level, self.has_old_links);
    }

    /// Sometimes raises the level, restores a backup, or changes permissions. Each has a chance of one in this many.
    fn interrupt(&mut self, one_in: u8) {
        match self.rng.u8(..one_in) {
            0 => self.rise_to(NEWEST_LEVEL.min(self.level + 1)),
            1 => self.rise_to(NEWEST_LEVEL),
            2 => {
                let (restored, level) =
                    checks::restored(&self.state, self.level, self.has_old_links, &mut self.rng);
                self.restore(restored, level);
            }
            3 => {
                let kind = PERMISSIONS[self.rng.usize(..PERMISSIONS.len())];
                self.story_step(kind);
            }
            _ => {}
        }
    }

    /// Lets a cluster run for this long, with a leader that does its duties.
    pub(super) fn wait(&mut self, wait_us: u64) {
        for elapsed_us in [0, wait_us] {
            self.now_us += elapsed_us;
            if let Some(table) = self.state.uptime() {
                let uptime = Uptime { after: table.index(), elapsed_us, confirms: None };
                self.apply(self.command(Body::System(SystemAction::Uptime(uptime))), &[]);
            }
            for _ in 0..DUTIES_MAX {
                if !self.duty().is_some_and(|body| self.apply(self.command(body), &[])) {
                    break;
                }
            }
        }
    }

    fn duty(&self) -> Option<Body> {
        let (state, now_us) = (&self.state, self.now_us);
        let add_token = state.waiting_mails(now_us).find_map(|(id, mail)| {
            let token = token(b'm', id.0);
            (!mail.has_token(&token)).then_some(SystemAction::Mail(MailStep::AddToken(id, token)))
        });
        let system = state.undo_due(now_us).or(add_token).map(Body::System);
        let tick = || state.due(ConversationId(0), usize::MAX, now_us).0.map(Body::Tick);
        system.or_else(tick).or_else(|| state.files_due(now_us).map(Body::FileTick))
    }
}

/// Whether the command has the optional parts without which a story goes nowhere.
#[expect(clippy::wildcard_enum_match_arm, reason = "other commands have no such parts")]
fn advances(body: &Body) -> bool {
    match body {
        Body::Register(register) => register.invite.is_some(),
        Body::Act { action, .. } => match action {
            Action::Team(TeamAction::SetChannel(change)) => {
                matches!(change.keep, Some(RetentionPolicy::For { .. }))
            }
            Action::File(FileAction::SetLimits(change)) => change.keep.is_some(),
            Action::Team(TeamAction::Suspend { suspended, .. }) => *suspended,
            Action::Team(
                TeamAction::MakeInvite { channels, lifetime_us, .. }
                | TeamAction::MakeGuestInvite { channels, lifetime_us, .. },
            )
            | Action::Email(EmailAction::Invite { channels, lifetime_us, .. }) => {
                !channels.is_empty() && *lifetime_us > STEP_US
            }
            _ => true,
        },
        _ => true,
    }
}
