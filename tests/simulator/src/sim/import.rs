//! An import that runs during the scenario of duties. Every node acts as an importer that resumes from its own, possibly
//! stale, state, so steps are repeated, reordered and lost with leaders.
//!
//! Invariants:
//! - each step takes effect once, in order, and none is rejected for its content;
//! - once the faults have healed, the import finishes;
//! - every node then holds exactly the planned history, with readable bodies.

use std::collections::BTreeSet;

use chat::{
    Accepted, AccountId, Action, Body, Command, CommandResponse, ConversationId, Outcome,
    Rejection, RequestId, Role, SessionId, State, Target,
    import::{
        ConversationKind, ImportAction, ImportStep, NewAccount, NewConversation, NewMessage, Step,
    },
    limits::{DAY_US, LEVEL_13, PAGE_MAX},
};
use election::NodeId;

use super::{
    Options, Report,
    clock::WALL_EPOCH_US,
    duties,
    event_loop::{World, run_world},
    invariants::{Checked, Violation},
    message_check::command_at,
    node::{Failure, Process},
    rng::Rng,
    workload::request_id,
};

/// The archive's people. The owner takes part too, as the last author.
const PEOPLE: [&str; 2] = ["old-ann", "old-bob"];
/// The archive's conversations. The direct one is between the owner and the first person.
const CONVERSATIONS: [(ConversationKind, &str); 3] = [
    (ConversationKind::Public, "old-news"),
    (ConversationKind::Private, "old-plans"),
    (ConversationKind::Direct, "old-direct"),
];
const MESSAGES: u64 = 60;
/// Steps that an importer proposes at once.
const WINDOW: usize = 4;
/// Mean pause between two windows during the storm, so that the import lasts for most of it.
const PAUSE_US: u64 = 1_000_000;

/// A message of the archive, as readers must see it.
#[derive(Clone, Debug, Eq, PartialEq)]
struct Planned {
    seq: u64,
    /// A position in [`PEOPLE`], or the one after for the owner.
    author: usize,
    time_us: u64,
    /// Empty for a deleted message.
    text: String,
    reply_to: Option<u64>,
    pinned: bool,
}

/// The plan, the importers and the checker.
#[derive(Debug)]
pub(super) struct Importer {
    rng: Rng,
    /// The messages in order of time, each with its position in [`CONVERSATIONS`].
    plan: Vec<(usize, Planned)>,
    /// The requests of this module, which the clients' ledger does not track.
    requests: BTreeSet<RequestId>,
    next_window_us: u64,
    /// The number of steps that have taken effect.
    applied: u64,
    /// The owner, once the import has finished.
    finished_by: Option<AccountId>,
    /// A mutant: the steps differ from the plan.
    drops_pins: bool,
}

impl Importer {
    pub(super) fn new(seed: u64) -> Self {
        let mut rng = Rng::new(seed.rotate_left(32));
        let mut last_seqs = [0; CONVERSATIONS.len()];
        let message = |number| {
            let at = rng.slot(CONVERSATIONS.len());
            last_seqs[at] += 1;
            let (seq, is_deleted) = (last_seqs[at], rng.chance(100));
            let planned = Planned {
                seq,
                author: *rng.pick(&members(CONVERSATIONS[at].0)),
                time_us: WALL_EPOCH_US - 100 * DAY_US + number,
                text: if is_deleted { String::new() } else { format!("old message {number}") },
                reply_to: (!is_deleted && seq > 1 && rng.chance(300))
                    .then(|| 1 + rng.below(seq - 1)),
                pinned: !is_deleted && rng.chance(200),
            };
            (at, planned)
        };
        let plan = (0..MESSAGES).map(message).collect();
        Self {
            rng,
            plan,
            requests: BTreeSet::new(),
            next_window_us: 0,
            applied: 0,
            finished_by: None,
            drops_pins: false,
        }
    }

    /// The steps as far as `state` determines them: later ones need the ids that earlier ones create.
    fn steps(&self, state: &State, owner: AccountId) -> Option<Vec<Step>> {
        let account =
            |name: &str| Step::Account(NewAccount { name: name.into(), ..NewAccount::default() });
        let mut steps = Vec::from(PEOPLE.map(account));
        let people = state.imported_accounts(owner, 0, PAGE_MAX).ok()?;
        if people.len() < PEOPLE.len() {
            return Some(steps);
        }
        let people: Vec<_> = people.into_iter().map(|(id, _)| id).chain([owner]).collect();
        steps.extend(CONVERSATIONS.map(|(kind, name)| {
            Step::Conversation(NewConversation {
                kind,
                name: name.into(),
                topic: String::new(),
                created_us: 1,
                archived: false,
                replace: false,
                members: members(kind).into_iter().map(|at| people[at]).collect(),
            })
        }));
        let conversations = state.imported_conversations(owner, 0, PAGE_MAX).ok()?;
        if conversations.len() < CONVERSATIONS.len() {
            return Some(steps);
        }
        steps.extend(self.plan.iter().map(|(at, planned)| {
            Step::Message(NewMessage {
                conversation: conversations[*at].0,
                seq: planned.seq,
                author: people[planned.author],
                time_us: planned.time_us,
                text: planned.text.clone(),
                reply_to: planned.reply_to,
                pinned: planned.pinned && !self.drops_pins,
                mentions: vec![owner],
                ..NewMessage::default()
            })
        }));
        steps.extend(conversations.iter().map(|&(conversation, _)| Step::Unlock { conversation }));
        steps.push(Step::Finish);
        Some(steps)
    }

    /// The commands that an importer sends after it has read `state`.
    fn window(&self, state: &State, (account, session): (AccountId, SessionId)) -> Vec<Body> {
        let (Ok(status), Some(steps)) = (state.import_status(account), self.steps(state, account))
        else {
            let action = Action::Import(ImportAction::Begin { digest: [1; 32] });
            return vec![Body::Act { account, session, action }];
        };
        let next = (0..).zip(steps).skip_while(|(number, _)| *number < status.next_step);
        let body = |(number, step)| {
            Body::Import(ImportStep { account, session, import: status.id, number, step }.into())
        };
        next.take(WINDOW).map(body).collect()
    }

    /// Checks a command's first outcome, and returns its coverage counter.
    fn record(&mut self, command: &Command, outcome: Outcome) -> Result<&'static str, Violation> {
        let Body::Import(step) = command.body() else {
            return Ok("an import was begun or resumed");
        };
        match outcome {
            Ok(Accepted { response: CommandResponse::StepApplied { .. }, repeated: false })
                if step.number == self.applied =>
            {
                self.applied += 1;
                if step.step != Step::Finish {
                    return Ok("an import step took effect");
                }
                self.finished_by = Some(step.account);
                Ok("an import finished")
            }
            Ok(Accepted { repeated: true, .. }) if step.number < self.applied => {
                Ok("an import step was repeated")
            }
            Err(Rejection::OutOfOrder) if step.number > self.applied => {
                Ok("an import step came too early")
            }
            Ok(_) | Err(_) => Err(Violation(format!(
                "import: after {} steps, {step:?} has the outcome {outcome:?}",
                self.applied
            ))),
        }
    }

    /// Compares a node's history with the plan, if the import has finished.
    pub(super) fn check(&self, process: &Process) -> Result<(), Failure> {
        let (Some(owner), state) = (self.finished_by, &process.runtime.state()) else {
            return Ok(());
        };
        for (at, (kind, name)) in CONVERSATIONS.into_iter().enumerate() {
            let is_direct = kind == ConversationKind::Direct;
            let target = if is_direct { Target::user(PEOPLE[0]) } else { Target::channel(name) };
            let id = state.resolve(owner, &target).ok().flatten();
            let id = id.ok_or_else(|| Violation(format!("import: {name} is missing")))?;
            let found = read_history(process, owner, id)?;
            let planned = self.plan.iter().filter(|(of, _)| *of == at).map(|(_, planned)| planned);
            let unread = state.inbox_item(owner, id).map(|item| (item.unread, item.mentions));
            if !found.iter().eq(planned) || unread != Some((0, 0)) || state.is_locked(id) {
                let reason =
                    format!("import: {name} differs from the plan: {found:?}, unread {unread:?}");
                return Err(Violation(reason).into());
            }
        }
        Ok(())
    }
}

/// The members of a conversation, as values of [`Planned::author`].
fn members(kind: ConversationKind) -> Vec<usize> {
    let owner = PEOPLE.len();
    if kind == ConversationKind::Direct { vec![0, owner] } else { (0..=owner).collect() }
}

fn read_history(
    process: &Process,
    owner: AccountId,
    id: ConversationId,
) -> Result<Vec<Planned>, Failure> {
    let (state, mut found) = (process.runtime.state(), Vec::new());
    for meta in (1..).map_while(|seq| state.message_at(owner, id, seq)) {
        let body = meta.body.map(|index| command_at(process, index)).transpose()?.flatten();
        let view = state.view(owner, &meta, body.as_ref()).filter(|view| view.details.imported);
        let view =
            view.ok_or_else(|| Violation(format!("import: {meta:?} is not an imported message")))?;
        let parent = meta.reply_to.and_then(|parent| state.message(owner, parent).ok());
        found.push(Planned {
            seq: view.seq,
            author: PEOPLE.iter().position(|name| *name == view.author).unwrap_or(PEOPLE.len()),
            time_us: view.time_us,
            text: view.content.map(|content| content.text).unwrap_or_default(),
            reply_to: parent.map(|parent| parent.seq),
            pinned: view.details.pinned,
        });
    }
    Ok(found)
}

impl World {
    /// Lets a node's importer send its next window, if one is due.
    pub(super) fn import_tick(&mut self, id: NodeId) -> Checked {
        let (Some(importer), Some(process)) = (&mut self.importer, &self.nodes[&id].process) else {
            return Ok(());
        };
        let (state, now) = (process.runtime.state(), self.queue.now());
        let is_due = importer.finished_by.is_none()
            && (self.is_healed || importer.next_window_us <= now.0)
            && process.runtime.replica().status().config.level >= LEVEL_13;
        let is_owner = |account| state.account(account).is_some_and(|it| it.role == Role::Owner);
        let owner =
            self.workload.sessions().filter(|_| is_due).find(|(account, _)| is_owner(*account));
        let Some(owner) = owner else { return Ok(()) };
        // Sometimes another importer follows at once, and the two windows overlap.
        let pause_us = if importer.rng.chance(300) { 0 } else { importer.rng.below(3 * PAUSE_US) };
        importer.next_window_us = now.0 + pause_us;
        let mut commands = Vec::new();
        for body in importer.window(&state, owner) {
            let request = request_id(now, &mut importer.rng);
            importer.requests.insert(request);
            commands.push(Command::new(request, body));
        }
        drop(state);
        commands.iter().try_for_each(|command| self.propose_unawaited(id, command))
    }

    pub(super) fn is_import_request(&self, request: RequestId) -> bool {
        self.importer.as_ref().is_some_and(|importer| importer.requests.contains(&request))
    }

    /// Checks a command when the first node has folded it.
    pub(super) fn check_import_step(&mut self, command: &Command, outcome: Outcome) -> Checked {
        let is_own = self.is_import_request(command.request());
        if let Some(importer) = self.importer.as_mut().filter(|_| is_own) {
            self.trace.count(importer.record(command, outcome)?);
        }
        Ok(())
    }

    /// Whether no import is left to finish.
    pub(super) fn is_imported(&self) -> bool {
        self.importer.as_ref().is_none_or(|importer| importer.finished_by.is_some())
    }
}

/// Runs an import whose steps differ from its plan, which the checker must notice.
#[must_use]
pub fn run_import_without_pins(options: &Options) -> Report {
    let mut world = duties::world(0, options);
    world.importer = Some(Importer { drops_pins: true, ..Importer::new(0) });
    run_world(world, 0, options)
}
