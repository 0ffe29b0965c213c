//! One run: short episodes of commands, repetitions that reach the limits, jumps in time, and rising feature levels.

mod bulk;
pub(crate) mod bursts;
mod checking;
pub(crate) mod hold;
pub(crate) mod stories;

use std::collections::BTreeMap;

use chat::{
    AccountId, Action, Body, Command, ConversationId, Genesis, Register, RequestId, State,
    limits::{
        ARE_SHRUNK, DAY_US, LEVEL_6, LEVEL_7, LEVEL_13, LEVEL_14, LEVEL_15, LEVEL_18, LEVEL_19,
        NEWEST_LEVEL, SECOND_US,
    },
};
use fastrand::Rng;

use crate::{
    Coverage,
    checks::{self, Destruction, Model, Privacy, Readers, live::Compaction},
    commands::Kind,
    draw::{Draw, OWNER_TOKEN, token},
    focus::{Focus, Known, Varied},
};

const START_US: u64 = 1_767_225_600 * SECOND_US;
/// A time from which timestamps have their longest encoding.
const LATE_START_US: u64 = 1 << 56;
/// The sizes at which an index outgrows a varint length or a `u32`, and one near the loader's limit.
const INDEX_BITS: [u32; 8] = [21, 28, 32, 35, 42, 49, 56, 61];
/// Numbers of repetitions, each above a group of limits. All get about the same share of a run's commands.
const REPETITIONS: &[usize] = if ARE_SHRUNK {
    &[40, 40, 70, 130, 300, 1_100]
} else {
    &[24, 110, 300, 1_100, 2_200, 4_200, 17_000, 66_000]
};
/// A repetition ends after this many rounds in a row without an accepted command.
const REJECTED_ROUNDS_MAX: usize = 8;

struct Run<'a> {
    rng: Rng,
    /// Chooses the samples of the checks, so that tuning them changes no seed's commands.
    sampler: Rng,
    state: State,
    /// A node that applies each command after the checks, and so has the state before it. It never reloads its state.
    replica: State,
    level: u16,
    /// The highest level so far, which differs from `level` after a restore.
    highest_level: u16,
    /// Whether data of level 17 or later was restored below level 7, where links outlast their permission.
    has_old_links: bool,
    now_us: u64,
    /// The commands that remain to be applied.
    left: u64,
    /// The indexes that jumps have left out.
    skipped: u64,
    /// The last index at which each kind of command caused an event.
    changed: BTreeMap<Kind, u64>,
    known: Known,
    favored: u64,
    /// The account that acts most in this run, by its position in `known`.
    lead: usize,
    readers: Readers,
    model: Model,
    destruction: Destruction,
    privacy: Privacy,
    compaction: Compaction,
    /// The numbers of probes of each kind of command, by whether it was rejected.
    probes: BTreeMap<(Option<Kind>, bool), u64>,
    /// The entries that may hold message bodies.
    bodies: BTreeMap<u64, Command>,
    /// An earlier command, which a client may send again.
    retry: Option<Command>,
    coverage: &'a mut Coverage,
}

/// Applies at least this many commands to a new state, and checks it along the way.
///
/// # Panics
/// If the fold panics or a check fails.
pub fn run(seed: u64, commands: u64, coverage: &mut Coverage) {
    let mut run = Run::new(seed, commands, coverage);
    run.raise_level();
    run.register(&["ann", "bob"]);
    while run.left > 0 {
        // A check takes time in proportion to the state, so checks get rarer as it grows.
        let until = run.left.saturating_sub(50 + run.entries());
        while run.left > until {
            run.pass_time();
            run.episode();
        }
        if run.rng.u8(..4) == 0 {
            run.raise_level();
        }
        run.check();
        if run.rng.bool() {
            run.favored = run.rng.u64(..) & run.rng.u64(..) & run.rng.u64(..);
        }
    }
}

impl<'a> Run<'a> {
    fn new(seed: u64, commands: u64, coverage: &'a mut Coverage) -> Self {
        let state =
            State::new(Genesis { owner_token_hash: Some(OWNER_TOKEN), ..Genesis::default() });
        let mut run = Self {
            rng: Rng::with_seed(seed),
            sampler: Rng::with_seed(!seed),
            replica: state.clone(),
            state,
            level: 0,
            highest_level: 0,
            has_old_links: false,
            now_us: START_US,
            left: commands,
            skipped: 0,
            changed: BTreeMap::new(),
            known: Known::default(),
            favored: 0,
            lead: usize::from(seed.to_le_bytes()[0] % 4),
            readers: Readers::default(),
            model: Model::default(),
            destruction: Destruction::default(),
            privacy: Privacy::default(),
            compaction: Compaction::default(),
            probes: BTreeMap::new(),
            bodies: BTreeMap::new(),
            retry: None,
            coverage,
        };
        if run.rng.bool() {
            run.skip_entries();
        }
        if run.rng.u8(..8) == 0 {
            run.now_us = LATE_START_US;
        }
        run
    }

    /// Registers the owner and these members.
    fn register(&mut self, members: &[&str]) {
        self.apply(self.command(self.registration("owner".into(), Some(OWNER_TOKEN))), &[]);
        for &name in members {
            self.apply(self.command(self.registration(name.into(), None)), &[]);
        }
    }

    /// Jumps to shortly before an index from which ids take more space.
    fn skip_entries(&mut self) {
        let bits = INDEX_BITS[self.rng.usize(..INDEX_BITS.len())];
        let index = self.state.applied().max((1 << bits) - self.rng.u64(..200));
        self.skipped += index - self.state.applied();
        self.replace_state(checks::at_index(&self.state, index).at_level(self.level));
    }

    /// The number of entries so far, without the jumps.
    const fn entries(&self) -> u64 {
        self.state.applied() - self.skipped
    }

    fn check(&mut self) {
        self.check_content();
        self.state = checks::reloaded(&self.state, self.level, self.has_old_links);
        checks::bodies(&self.state, &self.bodies, usize::MAX);
        checks::queries(&self.state, &self.known, &self.readers, &mut self.rng);
        checks::expiry(self.state.clone(), self.entries());
        let (restored, level) =
            checks::restored(&self.state, self.level, self.has_old_links, &mut self.rng);
        match self.rng.u8(..24) {
            0 | 1 => self.restore(restored, level),
            2 => self.skip_entries(),
            _ => {}
        }
        self.pass(State::pass_checkpoint);
    }

    /// Continues as a cluster that was restored from a backup, and is at this level again.
    fn restore(&mut self, restored: State, level: u16) {
        self.has_old_links |= level < LEVEL_7 && restored.uptime().is_some();
        if restored.has_safe_defaults() {
            self.coverage.note(Coverage::SAFE_RESTORE);
        }
        self.replace_state(restored);
        self.level = level;
    }

    /// Prefers the levels at which releases have left clusters.
    fn raise_level(&mut self) {
        let any = self.rng.u16(1..=NEWEST_LEVEL);
        let levels =
            [1, LEVEL_6, LEVEL_13, LEVEL_14, LEVEL_15, LEVEL_18, NEWEST_LEVEL, NEWEST_LEVEL, any];
        let level = levels[self.rng.usize(..levels.len())];
        self.rise_to(level);
    }

    /// Applies an entry that raises the level to at least this one.
    fn rise_to(&mut self, level: u16) {
        let level = self.level.max(level);
        if level >= LEVEL_19 && self.highest_level < LEVEL_19 {
            self.destruction.begin_safe_defaults(&self.state);
            self.privacy.begin_safe_defaults(self.state.applied());
            if self.level == LEVEL_18 && self.state.has_content() {
                self.coverage.note(Coverage::RISE_WITH_CONTENT);
            }
        }
        (self.level, self.highest_level) = (level, self.highest_level.max(level));
        self.pass(|state, index| state.pass_level(index, level));
        assert_eq!(self.state.has_safe_defaults(), self.highest_level >= LEVEL_19);
    }

    fn pass_time(&mut self) {
        self.now_us = match self.rng.u32(..1_000) {
            0 => self.now_us + 366 * DAY_US,
            1 => self.now_us + 8 * DAY_US,
            2 => self.now_us - self.rng.u64(..2 * DAY_US),
            3..8 => self.now_us + DAY_US,
            8..40 => self.now_us + 1_800 * SECOND_US,
            _ => self.now_us + self.rng.u64(..SECOND_US),
        };
    }

    /// Applies a few commands with one focus, and sometimes repeats the last accepted ones. Further repetitions of the
    /// same length may follow, and change or delete what the first has created.
    fn episode(&mut self) {
        let mut focus = self.known.focus(&self.state, self.lead, &mut self.rng);
        if self.rng.u8(..8) == 0 {
            self.take_made_up_names(focus);
        }
        let rounds = REPETITIONS[self.rng.usize(..REPETITIONS.len())];
        let repetitions = if self.rng.usize(..rounds) < 12 { self.rng.u8(1..=4) } else { 0 };
        for repetition in 0..=repetitions {
            let mut recipes: Vec<u64> = (0..self.rng.u8(1..8)).map(|_| self.rng.u64(..)).collect();
            recipes.retain(|recipe| self.step(&mut focus, *recipe));
            if repetition < repetitions && (rounds as u64) < self.left {
                let first = recipes.len().saturating_sub(self.rng.usize(1..=3));
                self.repeat(focus, &recipes[first..], rounds);
                // Later commands can hide a fault again.
                checks::bodies(&self.state, &self.bodies, rounds);
            }
        }
        if let Some(command) = self.retry.take_if(|_| self.rng.u8(..4) == 0) {
            self.apply(command, &[]);
        }
    }

    fn repeat(&mut self, focus: Focus, recipes: &[u64], rounds: usize) {
        let (varied, mut last_accepted) = (Varied::ALL[self.rng.usize(..Varied::ALL.len())], 0);
        let interval_us = if self.rng.u8(..16) == 0 { 1_800 * SECOND_US } else { 1_000 };
        for round in 0..rounds {
            self.now_us += interval_us;
            let mut focus = self.known.vary(focus, varied, round);
            for recipe in recipes {
                if self.step(&mut focus, *recipe) {
                    last_accepted = round;
                }
            }
            if self.left == 0 || round - last_accepted >= REJECTED_ROUNDS_MAX {
                return;
            }
        }
    }

    /// Plans a command for a later index. Until then, it tries the command on a copy of the state, and gives each name
    /// that the fold chose there to something else.
    fn take_made_up_names(&mut self, focus: Focus) {
        let (recipe, rounds) = (self.rng.u64(..), [2, 2, 30, 110][self.rng.usize(..4)]);
        let mut draw = self.draw(focus, recipe);
        let (session, planned) = (draw.session(), self.command(draw.body()));
        if planned.level() > self.level {
            return;
        }
        let index = self.state.applied() + 1 + rounds;
        while self.state.applied() + 1 < index {
            let mut copy = self.state.clone();
            (copy.applied() + 1..index).for_each(|skipped| copy.skip(skipped));
            copy.apply(index, self.now_us, &planned);
            let label = copy.label(focus.actor, ConversationId(index)).unwrap_or_default();
            let body = if let Some(name) = label.strip_prefix('#') {
                let (name, topic) = (name.into(), String::new());
                let action = Action::CreateChannel { name, private: false, topic };
                Body::Act { account: focus.actor, session, action }
            } else if let Some(name) = copy.name(AccountId(index)) {
                self.registration(name, None)
            } else {
                break;
            };
            if !self.submit(body, &[]) {
                break;
            }
        }
        self.apply(planned, &[]);
    }

    fn registration(&self, name: String, invite: Option<chat::TokenHash>) -> Body {
        let token_hash = token(b's', self.state.applied());
        Body::Register(Register { name, password_hash: "$hash".into(), invite, token_hash })
    }

    fn draw(&self, focus: Focus, recipe: u64) -> Draw<'_> {
        let (state, known, now_us) = (&self.state, &self.known, self.now_us);
        let favored = self.favored;
        Draw {
            state,
            known,
            favored,
            focus,
            now_us,
            rng: Rng::with_seed(recipe),
            kinds: Vec::new(),
            path: Vec::new(),
        }
    }

    /// Applies the command that the seed `recipe` gives, and returns whether it was accepted.
    fn step(&mut self, focus: &mut Focus, recipe: u64) -> bool {
        let mut draw = self.draw(*focus, recipe);
        let (body, kinds) = (draw.body(), draw.kinds);
        let is_accepted = self.submit(body, &kinds);
        if is_accepted {
            focus.follow(&self.state);
        }
        is_accepted
    }

    fn submit(&mut self, body: Body, kinds: &[Kind]) -> bool {
        let odd_ms = [0, self.now_us / 1_000, u64::MAX].get(self.rng.usize(..512)).copied();
        let request = odd_ms.map_or_else(|| self.request(0), |ms| RequestId::new(ms, 0));
        self.apply(Command::new(request, body), kinds)
    }

    fn command(&self, body: Body) -> Command {
        Command::new(self.request(1), body)
    }

    /// One of the two request ids that belong to the next entry.
    fn request(&self, which: u64) -> RequestId {
        let floor_us = self.state.floor_us().unwrap_or_else(|| self.state.time_us());
        let unique = 2 * self.state.applied() + which;
        RequestId::new(self.now_us.max(floor_us + 1_000) / 1_000, unique.into())
    }

    fn apply(&mut self, command: Command, kinds: &[Kind]) -> bool {
        // No node proposes a command above the cluster's level.
        if command.level() > self.level {
            return false;
        }
        let index = self.state.applied() + 1;
        let applied = self.state.apply(index, self.now_us, &command);
        self.check_command(&command, kinds, applied);
        self.changed.extend(applied.event.and_then(|_| kinds.last()).map(|kind| (*kind, index)));
        self.left = self.left.saturating_sub(1);
        self.coverage.count(kinds, &applied.outcome);
        self.known.update(&self.state);
        if self.retry.is_none() {
            self.retry = Some(command.clone());
        }
        let is_executed = applied.outcome.is_ok_and(|it| !it.repeated);
        if is_executed && command.text().is_some() {
            self.bodies.insert(index, command);
        }
        is_executed
    }
}
