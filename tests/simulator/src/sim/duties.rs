//! The scenario of duties: the main scenario at the newest feature level, in which every node runs the production
//! duties against slow and failing services. An import and generated commands run meanwhile.
//!
//! Each duty has a module with its service, the users who give it work, and its checker.

mod expiry;
mod mail;
mod previews;
pub(super) mod push;
mod recheck;
mod runner;
pub(super) mod scheduled;
mod webhooks;
pub(super) mod wrong_clocks;

use std::collections::BTreeSet;

use chat::{
    AccountId, Action, Body, Command, CommandResponse, ConversationId, MessageId, Outcome,
    Register, RequestId, Role, SessionId, State, Target, TokenHash,
    limits::{NEWEST_LEVEL, SECOND_US},
    sealed::Sealed,
};
use election::NodeId;
use replicated_log::{Pace, node::Request};
use tokio::sync::oneshot;

pub(super) use self::runner::Tasks;
use self::{push::Pushes, scheduled::Planner};
use super::{
    Options, Report,
    clock::{SLOW_US, WALL_EPOCH_US},
    event_loop::{World, run_world},
    generated::Generated,
    import::Importer,
    invariants::{Checked, Violation},
    node::Response,
    rng::Rng,
    trace::Trace,
    workload::{request_id, token_hash},
};

/// The scenario runs for one seed in this many, because it takes as long as the main one.
pub(super) const EVERY: u64 = 16;
/// The time after the faults within which all work must be done. It covers the periods and the back-off.
const FINISH_US_MAX: u64 = 90 * SECOND_US;
/// The pause before a user repeats a command that has no outcome yet.
const RETRY_US: u64 = 300_000;

type Session = (AccountId, SessionId);

/// The users and the invariants of one duty.
trait Checker {
    /// The command that follows `step` accepted ones, if it is due.
    fn command(&mut self, step: usize, owner: Session, rng: &mut Rng, now_us: u64) -> Option<Body>;
    /// Receives the response to that command, and the true time at which it was first sent.
    fn on_accepted(&mut self, step: usize, response: CommandResponse, state: &State, sent_us: u64);
    /// Checks the state after any command.
    fn check(&mut self, state: &State, now_us: u64, trace: &mut Trace) -> Checked;
    /// Describes work that the duty still owes.
    fn owed(&self, state: &State) -> Option<String>;
}

/// The progress of a checker's commands.
#[derive(Debug, Default)]
struct Script {
    step: usize,
    /// The command without an outcome, and the true time at which it was first sent.
    pending: Option<(Command, u64)>,
    send_at_us: u64,
}

#[derive(Debug)]
pub(super) struct Duties {
    rng: Rng,
    /// The requests of this scenario, which the clients' ledger does not track.
    requests: BTreeSet<RequestId>,
    scripts: [Script; 5],
    /// The messages of the scripts, with their conversations and positions.
    pub(super) sent: Vec<(ConversationId, u64, MessageId)>,
    checkers: Checkers,
}

impl Duties {
    fn new(seed: u64) -> Self {
        let (requests, scripts, sent, checkers) = Default::default();
        Self { rng: Rng::new(seed.rotate_left(40)), requests, scripts, sent, checkers }
    }
}

#[derive(Debug, Default)]
struct Checkers {
    deadlines: expiry::Deadlines,
    relay: mail::Relay,
    receiver: webhooks::Receiver,
    provider: recheck::Provider,
    site: previews::Site,
}

impl Checkers {
    fn all(&mut self) -> [&mut dyn Checker; 5] {
        [
            &mut self.deadlines,
            &mut self.relay,
            &mut self.receiver,
            &mut self.provider,
            &mut self.site,
        ]
    }
}

impl World {
    fn duties(&mut self) -> &mut Duties {
        self.duties.as_mut().expect("this is the scenario of duties")
    }

    /// Runs a node's duties, and lets the users act through it.
    pub(super) fn duties_tick(&mut self, id: NodeId) -> Checked {
        if self.duties.is_none() {
            return Ok(());
        }
        self.run_duties(id)?;
        if self.wrong_clocks.is_some() {
            return self.act_under_wrong_clocks(id);
        }
        self.subscribe_clients(id)?;
        if !self.workload.awaits_set_up {
            self.plan_messages(id)?;
        }
        self.script_commands().iter().try_for_each(|command| self.propose_unawaited(id, command))
    }

    fn script_commands(&mut self) -> Vec<Command> {
        let (state, now, mut commands) = (&self.reference, self.queue.now(), Vec::new());
        let is_owner = |account| state.account(account).is_some_and(|it| it.role == Role::Owner);
        let owner = self.workload.sessions().find(|(account, _)| is_owner(*account));
        let owner = owner.filter(|_| !self.is_healed && state.data_level() == NEWEST_LEVEL);
        let (Some(owner), Some(Duties { rng, requests, scripts, checkers, .. })) =
            (owner, &mut self.duties)
        else {
            return commands;
        };
        let now_us = WALL_EPOCH_US + now.0;
        for (script, checker) in scripts.iter_mut().zip(checkers.all()) {
            if script.pending.is_none()
                && let Some(body) = checker.command(script.step, owner, rng, now_us)
                // A client may have begun to register before it had the invite.
                && !(self.workload.is_registering() && matches!(body.action(), Some((_, Action::SetRegistration { .. }))))
            {
                // Real clients take the time from the cluster, so a slow clock does not get their requests refused.
                let request = RequestId::new((now_us - SLOW_US) / 1_000, rng.next_u128());
                script.pending = Some((Command::new(request, body), now_us));
            }
            if let Some((command, _)) =
                script.pending.as_ref().filter(|_| script.send_at_us <= now_us)
            {
                script.send_at_us = now_us + RETRY_US;
                requests.insert(command.request());
                commands.push(command.clone());
            }
        }
        commands
    }

    /// Checks a command that the reference state has just applied.
    pub(super) fn check_duties(&mut self, command: &Command, outcome: Outcome) -> Checked {
        if let Some(it) = &mut self.wrong_clocks {
            return it.check(
                &self.reference,
                (command.body(), outcome),
                self.queue.now().0,
                &mut self.trace,
            );
        }
        // The rise of the level restores the default, so an earlier setting does not count.
        self.workload.awaits_set_up &=
            self.reference.data_level() < NEWEST_LEVEL || self.reference.undo_within_us() > 0;
        let is_own = self.is_duty_request(command.request());
        let Some(Duties { scripts, checkers, sent, .. }) = &mut self.duties else { return Ok(()) };
        if outcome.is_ok() && expiry::deletes(command.body()) {
            // The search of the disks must wait for later checkpoints.
            self.quiet_since = None;
        }
        if let Ok(CommandResponse::Sent { conversation, seq, id, .. }) =
            outcome.map(|it| it.response)
            && is_own
            && matches!(command.body(), Body::Act { .. })
        {
            sent.push((conversation, seq, id));
        }
        for (script, checker) in scripts.iter_mut().zip(checkers.all()) {
            if let Some((_, sent_us)) =
                script.pending.take_if(|(it, _)| it.request() == command.request())
                && let Ok(accepted) = outcome
            {
                checker.on_accepted(script.step, accepted.response, &self.reference, sent_us);
                (script.step, script.send_at_us) = (script.step + 1, 0);
            }
            checker.check(&self.reference, WALL_EPOCH_US + self.queue.now().0, &mut self.trace)?;
        }
        self.workload.invite = checkers.deadlines.members_invite;
        Ok(())
    }

    /// Whether a cluster that has recovered owes no more work. The limit on its recovery does not run meanwhile.
    pub(super) fn has_done_its_duties(&mut self) -> Result<bool, Violation> {
        let mut checkers = self.duties.iter_mut().flat_map(|it| it.checkers.all());
        let Some(owed) = checkers.find_map(|it| it.owed(&self.reference)) else { return Ok(true) };
        self.calm_since = self.queue.now();
        if self.calm_since.since(self.healed_at).0 > FINISH_US_MAX {
            return Err(Violation(format!("a duty is not done: {owed}")));
        }
        Ok(false)
    }

    pub(super) fn is_duty_request(&self, request: RequestId) -> bool {
        self.duties.as_ref().is_some_and(|duties| duties.requests.contains(&request))
    }

    /// Proposes a command of this scenario under a new request id.
    fn propose_body(&mut self, id: NodeId, body: Body) -> Result<Response, Violation> {
        let request = request_id(self.queue.now(), &mut self.duties().rng);
        self.duties().requests.insert(request);
        self.propose(id, &Command::new(request, body))
    }

    /// Proposes a command whose outcome no client waits for, if the node is running.
    pub(super) fn propose_unawaited(&mut self, id: NodeId, command: &Command) -> Checked {
        self.propose(id, command).map(drop)
    }

    fn propose(&mut self, id: NodeId, command: &Command) -> Result<Response, Violation> {
        let (responder, response) = oneshot::channel();
        self.request(
            id,
            Request::Propose { body: command.encode().into(), responder, pace: Pace::Now },
        )?;
        Ok(response)
    }
}

const fn act((account, session): Session, action: Action) -> Body {
    Body::Act { account, session, action }
}

fn register(name: &str, invite: Option<TokenHash>, rng: &mut Rng) -> Body {
    let (name, password_hash) = (name.into(), "$hash".into());
    Body::Register(Register { name, password_hash, invite, token_hash: token_hash(rng) })
}

fn create_channel(name: &str) -> Action {
    Action::CreateChannel { name: name.into(), private: true, topic: String::new() }
}

fn send(channel: &str) -> Action {
    Action::Send {
        to: Target::channel(channel),
        text: "hello".into(),
        reply_to: None,
        after_request: None,
    }
}

const fn sealed() -> Sealed {
    Sealed { key: [0; 8], nonce: [0; 12], ciphertext: Vec::new() }
}

/// Runs the scenario for one seed.
pub(super) fn run(seed: u64, options: &Options) -> Report {
    let mut report = run_world(world(seed, options), seed, options);
    report.flags.push_str(" --duties");
    report
}

pub(super) fn world(seed: u64, options: &Options) -> World {
    let mut world = World::new(seed, options, NEWEST_LEVEL);
    world.workload.awaits_set_up = true;
    world.duties = Some(Duties::new(seed));
    world.generated = Some(Generated::new(seed));
    world.pushes = Some(Pushes::new(seed));
    world.planner = Some(Planner::new(seed));
    world.importer = Some(Importer::new(seed));
    world
}
