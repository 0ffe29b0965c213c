//! The second mode: a tiny team, a few kinds of commands, and each in bursts.
//!
//! Some faults need several permission changes that meet in one account and one channel, in a certain order. Single
//! random commands rarely do that. A burst applies one kind to most of a tiny team, so only the order of the bursts is
//! left to chance. Half of the commands go to `stories`, which fix that order too.

use chat::{
    Action, Body, BotAction, Registration, Role, Setting, TeamAction,
    limits::{ARE_SHRUNK, DAY_US, NEWEST_LEVEL},
};
use fastrand::Rng;

use super::{Run, bulk, stories};
use crate::{
    Coverage, checks,
    commands::{self, Kind},
};

const CHANNELS: [&str; 2] = ["one", "two"];
const BURST_COMMANDS: u64 = 16;
/// The attempts to draw a suitable command before any will do.
const DRAWS_MAX: usize = 8;
const BURSTS_PER_CHECKPOINT: u64 = 4;
const BURSTS_PER_CHECK: u64 = 20;
/// After more bursts, most teams have lost their channels or members, and reject most commands.
const BURSTS_PER_TEAM: u64 = 40;
/// This many stories take about as many commands as one team's bursts.
const STORIES_PER_TEAM: usize = 5;

/// The commands that change permissions. A team uses three quarters of them.
pub(super) const PERMISSIONS: [Kind; 13] = [
    "Action::Batch",
    "Action::Invite",
    "Action::Join",
    "Action::Leave",
    "BotAction::Transfer",
    "SystemAction::EndGuest",
    "TeamAction::DeleteChannel",
    "TeamAction::RemoveMember",
    "TeamAction::SetGuestEnd",
    "TeamAction::SetModerator",
    "TeamAction::SetRole",
    "TeamAction::Suspend",
    "TeamAction::Undo",
];

/// Applies about this many commands in bursts to one tiny team after another, and checks them along the way.
///
/// # Panics
/// If the fold panics or a check fails.
pub fn run_bursts(seed: u64, commands: u64, coverage: &mut Coverage) {
    let (mut rng, per_team) = (Rng::with_seed(seed), BURSTS_PER_TEAM * BURST_COMMANDS);
    for _ in 0..commands.div_ceil(2 * per_team) {
        run_team(Run::new(rng.u64(..), per_team, coverage));
        for _ in 0..STORIES_PER_TEAM {
            stories::run(stories::ALL[rng.usize(..stories::ALL.len())], rng.u64(..), coverage);
        }
    }
    if ARE_SHRUNK {
        bulk::run(rng.u64(..), coverage);
    }
    super::hold::run(rng.u64(..), coverage);
}

fn run_team(mut run: Run<'_>) {
    run.create_tiny_team();
    let mut kinds: Vec<_> = PERMISSIONS.into_iter().filter(|_| run.rng.u8(..4) > 0).collect();
    let (_, family) = run.rng.choice(commands::families()).expect("there are families");
    kinds.extend(family.into_iter().filter(|_| run.rng.bool()));
    for burst in 1..=BURSTS_PER_TEAM {
        let Some(&kind) = run.rng.choice(&kinds) else { return };
        run.pass_time();
        run.lead_as_owner();
        run.burst(kind, |_| true);
        if burst % BURSTS_PER_CHECK == 0 {
            run.raise_level();
            run.check();
        } else if burst % BURSTS_PER_CHECKPOINT == 0 {
            run.compaction.run(&run.state);
            run.state = checks::reloaded(&run.state, run.level, run.has_old_links);
        } else {
            checks::policy(&run.state, run.level, run.has_old_links);
        }
    }
}

impl Run<'_> {
    /// Creates four people and a bot in two channels, with random settings.
    fn create_tiny_team(&mut self) {
        self.level = NEWEST_LEVEL - u16::from(self.rng.u8(..3) == 0);
        self.raise_level();
        self.register(&["ann", "bob", "cat"]);
        let registrations = [Registration::Open, Registration::Invite, Registration::Closed];
        let registration = registrations[self.rng.usize(..3)];
        let within_us = [0, DAY_US, 30 * DAY_US][self.rng.usize(..3)];
        let channels = CHANNELS.map(|name| Action::CreateChannel {
            name: name.into(),
            private: self.rng.bool(),
            topic: String::new(),
        });
        let others = [
            Action::Bot(BotAction::Create { name: "bot".into(), display_name: String::new() }),
            Action::SetRegistration { registration },
            Action::Team(TeamAction::Set(Setting::UndoWithin { within_us })),
        ];
        let invites = CHANNELS.into_iter().flat_map(|channel| {
            ["ann", "bob", "cat", "bot"]
                .map(|user| Action::Invite { channel: channel.into(), user: user.into() })
        });
        let account = self.known.accounts[0];
        for action in channels.into_iter().chain(others).chain(invites) {
            self.set_up(account, action);
        }
    }

    fn lead_as_owner(&mut self) {
        let is_owner = |id| {
            self.state
                .account(id)
                .is_some_and(|it| it.role == Role::Owner && !it.suspended && !it.deleted)
        };
        self.lead = self.known.accounts.iter().copied().position(is_owner).unwrap_or_default();
    }

    /// Applies commands of one kind, and prefers those that suit.
    pub(super) fn burst(&mut self, kind: Kind, suits: fn(&Body) -> bool) {
        let path = commands::path_to(kind);
        for _ in 0..BURST_COMMANDS {
            let focus = self.known.focus(&self.state, self.lead, &mut self.rng);
            let mut recipes = self.rng.fork();
            let mut next = || {
                let mut draw = self.draw(focus, recipes.u64(..));
                (draw.body_along(&path), draw.kinds)
            };
            let suitable = (0..DRAWS_MAX).map(|_| next()).find(|(body, _)| suits(body));
            let (body, kinds) = suitable.unwrap_or_else(next);
            self.submit(body, &kinds);
        }
    }
}
