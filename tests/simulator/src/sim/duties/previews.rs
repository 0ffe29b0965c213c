//! The owner posts links to a slow site in a private channel, first while only public channels get previews.
//!
//! Invariants:
//! - that first link is never fetched;
//! - a message leaves the queue only with its own preview, and an image is complete;
//! - the queue is empty after the faults have healed.

use chat::{
    Action, Body, CommandResponse, ImageFormat, Setting, State, Target, TeamAction,
    link_previews::{LinkPreview, PreviewScope, QueuedLinks},
};
use election::NodeId;
use machine::duties::previews::{Fetched, Previewer};

use super::{Checker, Session, Tasks, act, create_channel, runner::Simulated};
use crate::sim::{
    event_loop::World,
    invariants::{Checked, Violation, violated},
    rng::Rng,
    trace::Trace,
};

const CHANNEL: &str = "linked";
const URL: &str = "https://site.test/";
const PRIVATE_STEP: usize = 2;
/// The owner stays below the hourly limit.
const STEPS: usize = 16;
const SEND_PAUSE_US: u64 = 1_500_000;

#[derive(Debug, Default)]
pub(super) struct Site {
    private: Option<u64>,
    expected: Vec<QueuedLinks>,
    send_at_us: u64,
}

impl Simulated for Previewer {
    fn new(_: &Tasks) -> Self {
        Self::default()
    }

    fn serve(world: &mut World, _: NodeId, queued: &QueuedLinks) -> Result<Fetched, Violation> {
        if world.duties().checkers.site.private == Some(queued.body) {
            return Err(Violation(format!(
                "previews: the private link in {} is fetched",
                queued.body
            )));
        }
        let preview = LinkPreview {
            url: URL.into(),
            title: queued.body.to_string(),
            ..LinkPreview::default()
        };
        let image = world.duties().rng.chance(500).then(|| (0, ImageFormat::Png, vec![7; 100]));
        Ok(Fetched { previews: vec![preview], image })
    }
}

impl Checker for Site {
    fn command(&mut self, step: usize, owner: Session, _: &mut Rng, now_us: u64) -> Option<Body> {
        let set = |scope| Action::Team(TeamAction::Set(Setting::LinkPreviews(scope)));
        let action = match step {
            0 => create_channel(CHANNEL),
            1 => set(PreviewScope::Public),
            3 => set(PreviewScope::All),
            _ => Action::Send {
                to: Target::channel(CHANNEL),
                text: URL.into(),
                reply_to: None,
                after_request: None,
            },
        };
        (step < STEPS && self.send_at_us <= now_us).then(|| act(owner, action))
    }

    fn on_accepted(&mut self, step: usize, response: CommandResponse, state: &State, sent_us: u64) {
        let CommandResponse::Sent { id, .. } = response else { return };
        if step == PRIVATE_STEP {
            self.private = Some(id.0);
        }
        self.expected.extend(state.queued_links().find(|it| it.body == id.0));
        self.send_at_us = sent_us + SEND_PAUSE_US;
    }

    fn check(&mut self, state: &State, _: u64, trace: &mut Trace) -> Checked {
        let has_left =
            |it: &mut QueuedLinks| !state.queued_links().any(|queued| queued.body == it.body);
        for QueuedLinks { at, body, author, .. } in self.expected.extract_if(.., has_left) {
            let Some(message) = state.message_at(author, at.0, at.1).filter(|it| it.body.is_some())
            else {
                continue;
            };
            let is_complete =
                |file| state.file(author, file).is_ok_and(|it| it.received == it.view.bytes);
            match &state.previews_of(&message)[..] {
                [it] if it.title == body.to_string() && it.image.is_none_or(is_complete) => {
                    trace.count("a link got its preview");
                }
                other => return violated(format!("previews: {body} has {other:?}")),
            }
        }
        Ok(())
    }

    fn owed(&self, state: &State) -> Option<String> {
        state.queued_links().next().map(|it| format!("the links in {} stay queued", it.body))
    }
}
