//! A team with far more messages and files than one entry may touch, and the commands that affect many of them.
//!
//! Only shrunk limits make that quick. The state is also checked while the cleanup is halfway.

use chat::{
    AccountId, Action, Body, MessageAction, MessageId, Posting, Setting, Target, TeamAction,
    limits::NEWEST_LEVEL,
};

use super::Run;
use crate::{Coverage, commands::Kind};

const CONTENT_COMMANDS: usize = 1_200;
const STEPS: usize = 5;

/// The commands whose effect grows with the state, and those that can meet what they leave.
const KINDS: [Kind; 16] = [
    "Action::Delete",
    "Action::DeleteAccount",
    "Action::Leave",
    "Action::Mark",
    "Body::Tick",
    "MessageAction::Follow",
    "MessageAction::MarkAll",
    "MessageAction::Pin",
    "MessageAction::PostInThread",
    "MessageAction::Unread",
    "SystemAction::CleanUp",
    "TeamAction::DeleteChannel",
    "TeamAction::RemoveMessage",
    "TeamAction::SetChannel",
    "TeamAction::Suspend",
    "TeamAction::Undo",
];

pub(super) fn run(seed: u64, coverage: &mut Coverage) {
    let mut run = Run::new(seed, 0, coverage);
    run.create_default_team();
    run.rise_to(NEWEST_LEVEL);
    let people = run.known.accounts[..4].to_vec();
    if run.rng.bool() {
        run.act(people[0], Action::Team(TeamAction::Set(Setting::UndoWithin { within_us: 0 })));
        run.wait(8 * chat::limits::DAY_US);
    }
    run.add_content(&people);
    let erased_at = run.rng.usize(..STEPS);
    for step in 0..STEPS {
        if step == erased_at {
            let erase = Action::DeleteAccount { password_generation: 0, erase_messages: true };
            let account = people[run.rng.usize(1..people.len())];
            run.act(account, erase);
        }
        run.lead = run.rng.usize(..people.len());
        let kind = KINDS[run.rng.usize(..KINDS.len())];
        run.burst(kind, |_| true);
        if run.state.cleanup_due().is_some() {
            run.coverage.note(Coverage::CHECK_WITH_GARBAGE);
            run.check();
        }
    }
    while let Some(action) = run.state.cleanup_due() {
        assert!(run.apply(run.command(Body::System(action)), &[]), "the cleanup is accepted");
    }
    run.check();
}

impl Run<'_> {
    fn add_content(&mut self, people: &[AccountId]) {
        let channel = ["open", "board", "pair"][self.rng.usize(..3)];
        let (to, mut sent) = (Target::channel(channel), Vec::new());
        let id = people.iter().find_map(|it| self.state.resolve(*it, &to).ok()?);
        let is_member = |it: &AccountId| id.is_some_and(|id| self.state.is_member(*it, id));
        let members: Vec<_> = people.iter().copied().filter(is_member).collect();
        for _ in 0..CONTENT_COMMANDS {
            let (author, index) =
                (members[self.rng.usize(..members.len())], self.state.applied() + 1);
            // The first messages get most replies, so that threads are long.
            let earlier = self.rng.choice(&sent[..sent.len().min(4)]).copied();
            let posting = Posting {
                to: to.clone(),
                text: "text".into(),
                reply_to: earlier.filter(|_| self.rng.bool()),
                after_request: None,
                mentions: Vec::from_iter(people.get(self.rng.usize(..12)).copied()),
                everyone: self.rng.u8(..16) == 0,
            };
            let action = match (self.rng.u8(..24), sent.last().copied()) {
                (0, _) => {
                    self.send_attachment(author, to.clone());
                    continue;
                }
                (1 | 2, Some(message)) => {
                    MessageAction::React { message, emoji: "👍".into(), added: true }
                }
                (3..9, _) if posting.reply_to.is_some() => {
                    MessageAction::PostInThread { posting, files: Vec::new() }
                }
                _ => {
                    sent.push(MessageId(index));
                    MessageAction::Post(posting)
                }
            };
            self.set_up(author, Action::Message(action));
        }
    }
}
