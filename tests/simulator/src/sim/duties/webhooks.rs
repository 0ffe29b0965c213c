//! The owner writes to a bot whose webhook has a slow and failing receiver.
//!
//! Invariants:
//! - first arrivals are in the order of the messages, without gaps;
//! - every message has arrived after the faults have healed, and the stored cursor says so.

use std::collections::VecDeque;

use chat::{
    Action, Body, BotAction, CommandResponse, State,
    bots::outgoing::{Attempt, Trigger},
    delivery::StreamId,
};
use election::NodeId;
use machine::duties::webhooks::{DeliveryId, Outcome, Webhooks};

use super::{
    Checker, Duties, Session, Tasks, act, create_channel, runner::Simulated, sealed, send,
};
use crate::sim::{
    event_loop::World,
    invariants::{Checked, Violation, violated},
    rng::Rng,
    trace::Trace,
};

const BOT: &str = "listener";
const CHANNEL: &str = "hooked";
const SEND_PAUSE_US: u64 = 700_000;
const FAILURE_PER_MILLE: u64 = 150;

#[derive(Debug, Default)]
pub(super) struct Receiver {
    stream: Option<StreamId>,
    /// The messages that have not arrived yet.
    expected: VecDeque<u64>,
    arrived_upto: u64,
    send_at_us: u64,
}

impl Simulated for Webhooks {
    fn new(_: &Tasks) -> Self {
        Self::default()
    }

    fn serve(world: &mut World, _: NodeId, id: &DeliveryId) -> Result<Outcome, Violation> {
        let own = world.duties.as_mut().filter(|it| it.checkers.receiver.stream == Some(id.stream));
        let Some(Duties { rng, checkers, .. }) = own else { return Ok(Outcome::Skipped) };
        let receiver = &mut checkers.receiver;
        if !world.is_healed && rng.chance(FAILURE_PER_MILLE) {
            world.trace.count("a webhook failed");
            return Ok(*rng.pick(&[Outcome::Attempted(Attempt::Status(503)), Outcome::Postponed]));
        }
        if id.index <= receiver.arrived_upto {
            world.trace.count("a webhook was repeated");
        } else if let Some(earlier) = receiver.expected.front().filter(|it| **it < id.index) {
            return Err(Violation(format!("webhooks: {} arrives before {earlier}", id.index)));
        } else if receiver.expected.pop_front_if(|it| *it == id.index).is_some() {
            receiver.arrived_upto = id.index;
            world.trace.count("a webhook arrived");
        }
        Ok(Outcome::Attempted(Attempt::Status(200)))
    }
}

impl Checker for Receiver {
    fn command(&mut self, step: usize, owner: Session, _: &mut Rng, now_us: u64) -> Option<Body> {
        let action = match step {
            0 => Action::Bot(BotAction::Create { name: BOT.into(), display_name: String::new() }),
            1 => Action::Bot(BotAction::SetWebhook {
                bot: BOT.into(),
                trigger: Trigger::All,
                endpoint: sealed(),
            }),
            2 => create_channel(CHANNEL),
            3 => Action::Invite { channel: CHANNEL.into(), user: BOT.into() },
            _ => (self.send_at_us <= now_us).then(|| send(CHANNEL))?,
        };
        Some(act(owner, action))
    }

    fn on_accepted(&mut self, _: usize, response: CommandResponse, state: &State, sent_us: u64) {
        let own = state.webhooks().find(|(bot, _)| state.name(*bot).as_deref() == Some(BOT));
        self.stream = own.map(|(_, webhook)| webhook.stream);
        if let CommandResponse::Sent { id, .. } = response {
            self.expected.push_back(id.0);
            self.send_at_us = sent_us + SEND_PAUSE_US;
        }
    }

    fn check(&mut self, state: &State, _: u64, _: &mut Trace) -> Checked {
        match self.stream.map(|it| state.delivery_cursor(it)).zip(self.expected.front()) {
            Some((cursor, &index)) if cursor >= index => violated(format!(
                "webhooks: the cursor {cursor} has passed {index}, which has not arrived"
            )),
            _ => Ok(()),
        }
    }

    fn owed(&self, state: &State) -> Option<String> {
        let newest = self.expected.back().copied().unwrap_or(self.arrived_upto);
        let cursor = state.delivery_cursor(self.stream?);
        (cursor < newest).then(|| format!("the webhook's cursor stays at {cursor} of {newest}"))
    }
}
