//! One account schedules, edits and cancels messages. Proposals are also repeated and made early, as by deposed leaders.
//!
//! Invariants:
//! - a message is posted at most once, with its last text, not before its time, and not after it was canceled;
//! - a repeating reminder fires at most once for each of its times, and never early;
//! - once the faults have healed, every other one is posted;
//! - one that falls due on a calm cluster with a leader is posted within [`LATE_US_MAX`].

use std::collections::{BTreeMap, BTreeSet};

use chat::{
    AccountId, Action, Body, Command, CommandResponse, Outcome, RequestId, SessionId, State,
    SystemAction, Target,
    limits::{LEVEL_14, LEVEL_15, SECOND_US},
    scheduled::{Due, Every, Repeat, RepeatDue, ScheduleAction},
};
use election::{NodeId, Term};
use machine::duties::scheduled::{POLL_INTERVAL, Poster};

use super::{Tasks, register, runner::Simulated};
use crate::sim::{
    clock::{SLOW_US, WALL_EPOCH_US, WALL_SPREAD_US_MAX, wall_max_us},
    event_loop::World,
    invariants::{Checked, Violation, violated},
    liveness::LivenessCheck,
    message_check::command_at,
    node::Process,
    rng::Rng,
    workload::request_id,
};

const AUTHOR: &str = "planner";
const LATE_US_MAX: u64 = 2 * SECOND_US;
const POLL_US: u64 = POLL_INTERVAL.subsec_micros() as u64;
const AHEAD_US_MAX: u64 = 4 * SECOND_US;
const PENDING_MAX: usize = 6;
/// A leader that proposes this many items in a row before their time is writing in vain. A few are early when its
/// timestamps have just stepped back.
const EARLY_PROPOSALS_MAX: usize = 2 * PENDING_MAX;
/// The simulated day of a repeating reminder, and the number of times that it comes again.
const REPEAT_US: u64 = SECOND_US;
const REPEATS_MAX: u64 = 3;

#[derive(Debug)]
pub(crate) struct Planner {
    rng: Rng,
    requests: BTreeSet<RequestId>,
    author: Option<(AccountId, SessionId)>,
    next_us: u64,
    /// The time and text of each message that is still to be posted.
    owed: BTreeMap<u64, (u64, String)>,
    /// The next time of each reminder that is still to fire.
    reminders: BTreeMap<u64, u64>,
    /// An old proposal, to be made again.
    delayed: Option<Body>,
    /// The term of a leader without faults, once it has committed and folded everything.
    calm: Option<Term>,
    /// The virtual time since which each message is due. The cluster's clock may step, so it cannot measure a delay.
    due_since: BTreeMap<u64, u64>,
    /// The virtual time at which each message first seemed due. A step of the clock does not reset this one.
    first_due: BTreeMap<u64, u64>,
}

impl Planner {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            rng: Rng::new(seed.rotate_left(24)),
            requests: BTreeSet::new(),
            author: None,
            next_us: 0,
            owed: BTreeMap::new(),
            reminders: BTreeMap::new(),
            delayed: None,
            calm: None,
            due_since: BTreeMap::new(),
            first_due: BTreeMap::new(),
        }
    }

    fn step(&mut self, state: &State, wall_us: u64) -> Option<Body> {
        let Some((account, session)) = self.author else {
            return Some(register(AUTHOR, None, &mut self.rng));
        };
        let (text, due_us) =
            (self.rng.next_u64().to_string(), wall_us + self.rng.below(AHEAD_US_MAX));
        let next = state
            .scheduled_by(account)
            .filter(|(_, it)| it.to.is_some())
            .min_by_key(|(_, it)| it.due_us);
        let action = match (self.rng.below(8), next) {
            (0, Some((id, _))) => ScheduleAction::Cancel(id),
            (1, Some((id, _))) => ScheduleAction::Update { id, text, due_us },
            (2..4, Some((id, item))) => ScheduleAction::Update { id, text, due_us: item.due_us },
            (4, _) if self.reminders.is_empty() && state.data_level() >= LEVEL_15 => {
                let repeat = Repeat { every: Every::Day, zone: "UTC".into() };
                ScheduleAction::CreateRepeating { message: None, text, due_us, repeat }
            }
            _ if self.owed.len() >= PENDING_MAX => return None,
            _ => create(text, due_us),
        };
        Some(Body::Act { account, session, action: Action::Schedule(action) })
    }

    /// A message that is due now may have been since the previous poll.
    fn start_timers(&mut self, wall_us: u64, stamp_us: u64, now_us: u64) {
        for (id, _) in self.owed.iter().filter(|(_, (due_us, _))| *due_us <= wall_us) {
            self.first_due.entry(*id).or_insert(now_us);
        }
        let due = self.owed.iter().filter(|(_, (due_us, _))| *due_us <= wall_us.min(stamp_us));
        let since =
            |id| self.due_since.get(id).copied().unwrap_or_else(|| now_us.saturating_sub(POLL_US));
        self.due_since = due.map(|(id, _)| (*id, since(id))).collect();
    }

    /// Returns the name of the counter for this post.
    fn check_post(
        &mut self,
        due: &Due,
        stamp_us: u64,
        now_us: u64,
        term: Term,
    ) -> Result<&'static str, &'static str> {
        let (due_us, text) = self.owed.remove(&due.id).ok_or("twice, or after it was canceled")?;
        let first_us = self.first_due.remove(&due.id).filter(|_| self.calm == Some(term));
        let waited_us = now_us - first_us.unwrap_or(now_us);
        match self.due_since.get(&due.id).filter(|_| self.calm == Some(term)) {
            _ if stamp_us < due_us => Err("early"),
            _ if text != due.text => Err("with an old text"),
            _ if waited_us > LATE_US_MAX + WALL_SPREAD_US_MAX => {
                Err("later than the clocks explain")
            }
            Some(since_us) if now_us - since_us > LATE_US_MAX => Err("late"),
            Some(_) => Ok("a scheduled message was on time"),
            None => Ok("a scheduled message was posted"),
        }
    }
}

/// Stands in for the time zone data. The reminder ends, so that the run can.
fn next_time(_: &Repeat, first_us: u64, after_us: u64) -> Option<u64> {
    (1..=REPEATS_MAX).map(|count| first_us + count * REPEAT_US).find(|time_us| *time_us > after_us)
}

fn create(text: String, due_us: u64) -> ScheduleAction {
    ScheduleAction::Create {
        to: Some(Target::user(AUTHOR)),
        message: None,
        thread_only: false,
        text,
        due_us,
    }
}

/// Reads the text of a scheduled message, unless the entry is damaged.
fn text_of(process: &Process, (account, revision): (AccountId, u64)) -> Option<String> {
    Some(command_at(process, revision).ok()??.scheduled_text(account)?.into())
}

/// Checks that a leader does not keep proposing what the fold refuses as early, whatever its own clock shows.
fn check_not_futile(
    id: NodeId,
    Process { runtime, duties, .. }: &mut Process,
    due: &Due,
) -> Checked {
    let stamp_us = runtime.replica().timestamp_us(runtime.shared.clock.now());
    let due_us = runtime.state().scheduled_item(due.account, due.id).map(|item| item.due_us);
    duties.early_proposals =
        if stamp_us.is_some() && stamp_us < due_us { duties.early_proposals + 1 } else { 0 };
    if duties.early_proposals > EARLY_PROPOSALS_MAX {
        return violated(format!("node {id} keeps proposing scheduled items that are not due"));
    }
    Ok(())
}

impl Simulated for Poster {
    const LATENCY_US_MAX: u64 = 0;

    fn new(_: &Tasks) -> Self {
        Self::new(next_time)
    }

    fn serve(
        world: &mut World,
        id: NodeId,
        revisions: &Self::Request,
    ) -> Result<Self::Response, Violation> {
        Ok(revisions.iter().map(|it| text_of(world.running(id), *it).map(Some)).collect())
    }

    fn check_proposal(world: &mut World, id: NodeId, body: &Body) -> Checked {
        let Body::Due(due) = body else { return Ok(()) };
        check_not_futile(id, world.running(id), due)
    }
}

impl World {
    /// Acts as the author through a leader, and as a deposed leader.
    pub(super) fn plan_messages(&mut self, id: NodeId) -> Checked {
        let (now, node) = (self.queue.now(), &self.nodes[&id]);
        let (Some(planner), Some(term), Some(process)) =
            (&mut self.planner, node.leads(), &node.process)
        else {
            return Ok(());
        };
        if now.0 < planner.next_us || process.runtime.replica().level() < LEVEL_14 {
            return Ok(());
        }
        planner.next_us = now.0 + POLL_US;
        let (state, wall_us) =
            (process.runtime.state(), process.runtime.shared.clock.cluster_time_us());
        let is_calm = self.is_healed
            && self.liveness == LivenessCheck::NotStarted
            && self.network.is_calm(now)
            && !node.may_find_corruption(true);
        let was_calm = planner.calm.is_some();
        if is_calm
            && state.applied() == process.runtime.store().reader.bounds().1
            && planner.calm != Some(term)
        {
            planner.calm = Some(term);
            planner.due_since.clear();
            planner.first_due.clear();
        }
        // While a voter is down, timestamps can lag the cluster's time by the difference between two correct clocks.
        let stamp_us = process.runtime.replica().timestamp_us(process.runtime.shared.clock.now());
        planner.start_timers(wall_us, stamp_us.unwrap_or(wall_us), now.0);
        // A wrong clock would schedule a message for long after the run.
        let (mut bodies, authors_us) = (Vec::new(), wall_us.min(wall_max_us(now)));
        if !self.is_healed {
            let with_text = |due: Due| {
                Some(Body::Due(Box::new(Due {
                    text: text_of(process, (due.account, due.revision))?,
                    ..due
                })))
            };
            if let Some(early) =
                state.due_scheduled(wall_us + SECOND_US).into_iter().find_map(with_text)
                && planner.rng.chance(300)
            {
                bodies.extend(planner.delayed.replace(early.clone()));
                bodies.push(early);
            }
            bodies.extend(planner.step(&state, authors_us));
        } else if !was_calm
            && planner.calm.is_some()
            && let Some((account, session)) = planner.author
        {
            // The other messages are usually due before this point, so they do not test the deadline.
            let action = Action::Schedule(create("timed".into(), authors_us + POLL_US));
            bodies.push(Body::Act { account, session, action });
        }
        drop(state);
        let commands: Vec<_> = bodies
            .into_iter()
            .map(|body| Command::new(request_id(now, &mut planner.rng), body))
            .collect();
        planner.requests.extend(commands.iter().map(Command::request));
        commands.iter().try_for_each(|command| self.propose_unawaited(id, command))
    }

    pub(crate) fn is_planned(&self, request: RequestId) -> bool {
        self.planner.as_ref().is_some_and(|it| it.requests.contains(&request))
    }

    pub(crate) fn is_all_posted(&self) -> bool {
        self.planner.as_ref().is_none_or(|it| it.owed.is_empty() && it.reminders.is_empty())
    }

    /// Whether scheduled items may still wait because the cluster's time is slow, as it is with half of its clocks.
    pub(crate) fn waits_for_slow_clocks(&self) -> bool {
        let now = self.queue.now();
        let leader = self.leader().and_then(|id| self.nodes[&id].process.as_ref());
        let is_slow = |it: &Process| {
            it.runtime.shared.clock.cluster_time_us() + SLOW_US / 2 < WALL_EPOCH_US + now.0
        };
        !self.is_all_posted()
            && now.since(self.healed_at).0 < SLOW_US
            && leader.is_some_and(is_slow)
    }

    /// Follows an entry that is folded for the first time.
    pub(crate) fn check_scheduled(
        &mut self,
        entry: &wal::Entry,
        command: &Command,
        outcome: Outcome,
    ) -> Checked {
        let is_posted = self.is_duty_request(command.request())
            && matches!(command.body(), Body::Due(_) | Body::System(_));
        let planner = self
            .planner
            .as_mut()
            .filter(|it| is_posted || it.requests.contains(&command.request()));
        let Some(planner) = planner else { return Ok(()) };
        let (stamp_us, _) =
            replication::split_stamp(&entry.payload).expect("a command has a timestamp");
        let Some(accepted) = outcome.ok().filter(|it| !it.repeated) else { return Ok(()) };
        match (command.body(), accepted.response) {
            (_, CommandResponse::Registered { account, session, .. }) => {
                planner.author = Some((account, session));
            }
            (
                Body::Act {
                    action: Action::Schedule(ScheduleAction::CreateRepeating { due_us, .. }),
                    ..
                },
                CommandResponse::Scheduled { id },
            ) => {
                planner.reminders.insert(id, *due_us);
            }
            (Body::System(SystemAction::Repeat(RepeatDue { account, id, next_us, .. })), _)
                if planner.author.is_some_and(|it| it.0 == *account) =>
            {
                if planner
                    .reminders
                    .insert(*id, *next_us)
                    .is_none_or(|due_us| stamp_us < due_us || *next_us <= due_us)
                {
                    return violated(format!("reminder {id} fired early or twice"));
                }
                self.trace.count("a scheduled reminder repeated");
            }
            (Body::Due(due), _) if due.to.is_none() => {
                planner.reminders.remove(&due.id);
            }
            (
                Body::Act { action: Action::Schedule(action), .. },
                CommandResponse::Scheduled { id },
            ) => {
                match action {
                    ScheduleAction::Create { text, due_us, .. }
                    | ScheduleAction::Update { text, due_us, .. } => {
                        planner.owed.insert(id, (*due_us, text.clone()))
                    }
                    ScheduleAction::Cancel(_) => planner.owed.remove(&id),
                    ScheduleAction::CreateRepeating { .. }
                    | ScheduleAction::CreateRepeatingMessage { .. }
                    | ScheduleAction::UpdateRepeating { .. }
                    | ScheduleAction::SendNow(_) => unreachable!("no client proposes this"),
                };
            }
            (Body::Due(due), CommandResponse::Sent { .. })
                if planner.author.is_some_and(|it| it.0 == due.account) =>
            {
                match planner.check_post(due, stamp_us, self.queue.now().0, Term(entry.term)) {
                    Ok(counter) => self.trace.count(counter),
                    Err(problem) => {
                        return violated(format!(
                            "scheduled message {} was posted {problem}",
                            due.id
                        ));
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }
}
