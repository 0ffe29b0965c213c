//! The scenario of wrong clocks: the faults of the main scenario, while every wall clock is set by up to 50 years,
//! together or apart. Only the duty of expiry runs, and an owner gives it work.
//!
//! Invariants, by the true time and without any tolerance for clocks:
//! - no message or deleted channel is destroyed before its period has passed, except a message that has expired by a
//!   date which was confirmed after it was sent;
//! - each of them, and each API token, has ended once one leader has run undisturbed for its period and a few polls.

use chat::{
    Action, Body, BotAction, Command, CommandResponse, Login, Outcome, RequestId, Setting,
    SettingChange, State, SystemAction, Target, TeamAction,
    api_tokens::NewToken,
    batch::Part,
    limits::{DAY_US, NEWEST_LEVEL, SECOND_US},
    uptime::Uptime,
};
use election::{NodeId, Term};

use super::{Duties, Session, act, create_channel, expiry::Item, register};
use crate::sim::{
    Options, Report,
    clock::WALL_EPOCH_US,
    event_loop::{World, run_world},
    invariants::{Checked, Violation, violated},
    rng::Rng,
    trace::Trace,
    workload::{OWNER_TOKEN, token_hash},
};

/// The scenario runs for one seed in this many.
pub(crate) const EVERY: u64 = 4;
/// Long enough for running nodes to accept a jump.
const STORM_US: u64 = 45 * SECOND_US;
const ERROR_US_MAX: u64 = 50 * 365 * DAY_US;
/// The timeout of a proposal from the storm, and the polls that cover an item and delete it.
const LATE_US_MAX: u64 = 9 * SECOND_US;

#[derive(Debug)]
pub(crate) struct WrongClocks {
    rng: Rng,
    period_us: u64,
    confirms: bool,
    owner: Option<Session>,
    /// A channel that is still to be deleted.
    channel: Option<String>,
    act_at_us: u64,
    items: Vec<Tracked>,
    /// The leader of the healed cluster, and the true time since which it has led.
    steady: Option<(NodeId, Term, u64)>,
}

#[derive(Debug)]
struct Tracked {
    item: Item,
    /// The true time and the log time at which it was logged.
    logged_us: u64,
    date_us: u64,
    /// The true time from which it may end.
    due_us: u64,
}

impl WrongClocks {
    fn next_command(&mut self, state: &State, date_us: u64) -> Body {
        let (rng, within_us) = (&mut self.rng, self.period_us);
        let Some(owner @ (account, session)) = self.owner else {
            return register("owner", Some(OWNER_TOKEN), rng);
        };
        let token_hash = token_hash(rng);
        let password_generation = state.password_hash("owner").map_or(0, |it| it.generation);
        let action = if !state.is_session(account, session, date_us) {
            return Body::Login(Login { account, password_generation, token_hash });
        } else if !state.has_retention() {
            // The retention begins at once, and a late copy of this batch changes nothing.
            let settings = [
                Setting::UndoWithin { within_us: 0 },
                Setting::KeepFor { within_us },
                Setting::UndoWithin { within_us },
            ];
            Action::Batch(settings.map(|it| Part::Setting(SettingChange::Set(it))).into())
        } else if let Some(channel) = self.channel.take() {
            Action::Team(TeamAction::DeleteChannel { channel })
        } else if rng.chance(200) {
            create_channel(&format!("c{}", state.applied()))
        } else if rng.chance(100) {
            let (label, can_write, lifetime_us) = ("brief".into(), false, Some(within_us));
            Action::Bot(BotAction::CreateToken(NewToken {
                bot: None,
                label,
                can_write,
                lifetime_us,
                token_hash,
            }))
        } else {
            let (to, text) = (Target::user("owner"), "hello".into());
            Action::Send { to, text, reply_to: None, after_request: None }
        };
        act(owner, action)
    }

    /// Checks a command that was applied for the first time at the true time `now_us`.
    pub(super) fn check(
        &mut self,
        state: &State,
        (body, outcome): (&Body, Outcome),
        now_us: u64,
        trace: &mut Trace,
    ) -> Checked {
        if let Some(accepted) = outcome.ok().filter(|it| !it.repeated) {
            self.track(state, body, accepted.response, now_us);
        }
        let Some((owner, _)) = self.owner else { return Ok(()) };
        for it in self.items.extract_if(.., |it| it.item.has_ended(state, owner)) {
            if now_us < it.due_us {
                return violated(format!("expiry: {it:?} ended early, at {now_us} us"));
            }
            trace.count(if now_us < it.logged_us + self.period_us {
                "a date ended something under wrong clocks"
            } else {
                "the uptime ended something under wrong clocks"
            });
        }
        Ok(())
    }

    fn track(&mut self, state: &State, body: &Body, response: CommandResponse, now_us: u64) {
        if let Body::System(SystemAction::Uptime(Uptime { confirms: Some(date_us), .. })) = body
            && self.confirms
        {
            for it in self.items.iter_mut().filter(|it| matches!(it.item, Item::Message(..))) {
                let rest_us = (it.date_us + self.period_us).saturating_sub(*date_us);
                it.due_us = it.due_us.min(now_us + rest_us);
            }
        }
        let (item, kept_us) = match (body.action().map(|(_, action)| action), response) {
            (
                _,
                CommandResponse::Registered { account, session, .. }
                | CommandResponse::LoggedIn { account, session, .. },
            ) => {
                return self.owner = Some((account, session));
            }
            (Some(Action::CreateChannel { name, .. }), _) => {
                return self.channel = Some(name.clone());
            }
            (_, CommandResponse::Sent { conversation, seq, .. }) => {
                (Item::Message(conversation, seq), self.period_us)
            }
            (Some(Action::Team(TeamAction::DeleteChannel { .. })), _) => {
                (Item::UndoPeriod(state.applied()), self.period_us)
            }
            // Access also ends by its date, which destroys nothing.
            (Some(Action::Bot(_)), _) => (Item::Token(state.applied()), 0),
            _ => return,
        };
        self.items.push(Tracked {
            item,
            logged_us: now_us,
            date_us: state.time_us(),
            due_us: now_us + kept_us,
        });
    }
}

impl World {
    /// Sets every wall clock, or this node's, to a wrong or the right time. Returns false in other scenarios.
    pub(crate) fn set_any_clocks(&mut self, id: NodeId, per_mille: u64) -> bool {
        let Some(WrongClocks { rng, .. }) = &mut self.wrong_clocks else { return false };
        if !rng.chance(per_mille) {
            return true;
        }
        let draw = |rng: &mut Rng| {
            let error_us = rng.log_uniform(SECOND_US, ERROR_US_MAX);
            *rng.pick(&[WALL_EPOCH_US - error_us, WALL_EPOCH_US, WALL_EPOCH_US + error_us])
        };
        let (common_us, sets_all, agree) = (draw(rng), rng.chance(700), rng.chance(700));
        for node in self.nodes.values_mut().filter(|node| sets_all || node.id == id) {
            node.clocks.set_start(if agree { common_us } else { draw(rng) });
        }
        if sets_all && common_us != WALL_EPOCH_US {
            self.trace.count("every clock was set wrong");
        }
        true
    }

    /// Lets the owner act through this node, with the time that it gives its clients.
    pub(super) fn act_under_wrong_clocks(&mut self, id: NodeId) -> Checked {
        let (now_us, state) = (self.queue.now().0, &self.reference);
        let (Some(it), Some(process)) = (&mut self.wrong_clocks, &self.nodes[&id].process) else {
            return Ok(());
        };
        if self.is_healed || now_us < it.act_at_us || state.uptime().is_none() {
            return Ok(());
        }
        it.act_at_us = now_us + it.rng.log_uniform(50_000, 3 * SECOND_US);
        let clock = &process.runtime.shared.clock;
        let confirmed = (it.confirms && it.rng.chance(100)).then(|| clock.confirm().ok()).flatten();
        let uptime = confirmed
            .and_then(|_| process.duties.uptime.command(&process.runtime.state(), confirmed));
        let date_us = clock.aging_us().max(state.time_us());
        let body = uptime
            .map(SystemAction::Uptime)
            .map_or_else(|| it.next_command(state, date_us), Body::System);
        let request = RequestId::new(date_us.div_ceil(1_000), it.rng.next_u128());
        self.duties().requests.insert(request);
        self.propose_unawaited(id, &Command::new(request, body))
    }

    /// Whether this is the scenario of wrong clocks, and everything has ended in the healed cluster.
    pub(crate) fn has_outlived_wrong_clocks(&mut self) -> Result<bool, Violation> {
        let now = self.queue.now();
        let leader = self.leader().filter(|_| self.network.is_calm(now));
        let Some(it) = &mut self.wrong_clocks else { return Ok(false) };
        it.steady = leader.and_then(|id| {
            let term = self.nodes[&id].leads()?;
            it.steady.filter(|old| (old.0, old.1) == (id, term)).or(Some((id, term, now.0)))
        });
        let Some((id, _, since_us)) = it.steady else { return Ok(false) };
        self.calm_since = now;
        // A token that ends by its date needs no entry.
        let process = self.nodes[&id].process.as_ref();
        let date_us = process.map_or(0, |it| it.runtime.shared.clock.aging_us());
        it.items.retain(|one| {
            !matches!(one.item, Item::Token(_)) || date_us < one.date_us + it.period_us
        });
        let is_late =
            |one: &&Tracked| now.0 > since_us.max(one.logged_us) + it.period_us + LATE_US_MAX;
        match it.items.iter().find(is_late) {
            Some(late) => Err(Violation(format!("expiry: {late:?} has not ended at {} us", now.0))),
            None => Ok(it.items.is_empty()),
        }
    }
}

/// Runs the scenario for one seed.
pub(crate) fn run(seed: u64, options: &Options) -> Report {
    let (mut world, mut rng) =
        (World::new(seed, options, NEWEST_LEVEL), Rng::new(seed.rotate_left(24)));
    world.storm_us.get_or_insert(STORM_US);
    world.duties = Some(Duties::new(seed));
    world.wrong_clocks = Some(WrongClocks {
        period_us: rng.within(5 * SECOND_US, 20 * SECOND_US),
        confirms: rng.chance(400),
        owner: None,
        channel: None,
        act_at_us: 0,
        items: Vec::new(),
        steady: None,
        rng,
    });
    let mut report = run_world(world, seed, options);
    report.flags.push_str(" --clocks");
    report
}
