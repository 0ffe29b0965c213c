//! The owner invites people by mail, through a relay that is slow, fails and refuses recipients.
//!
//! Invariants:
//! - a mail's link is in the log before the mail is sent;
//! - a mail is recorded only as what has happened to it;
//! - every mail arrives or is refused after the faults have healed. None is revoked or expires within a run.
//!
//! The relay also rejects some mails without naming the recipient as the cause. The leader may give such a mail up, but
//! only after the relay has accepted another between two of its rejections.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use chat::{
    Action, Body, CommandResponse, State, TokenHash,
    email::{Address, Delivery, EmailAction, MailId},
    limits::{DAY_US, SECOND_US},
};
use election::NodeId;
use machine::duties::mail::{Mailer, Outcome, Request, Response};

use super::{Checker, Duties, Session, Tasks, act, runner::Simulated, sealed};
use crate::sim::{
    event_loop::World,
    invariants::{Checked, Violation, violated},
    rng::Rng,
    trace::Trace,
    workload::token_hash,
};

const INVITE_PAUSE_US: u64 = 2 * SECOND_US;
const FAILURE_PER_MILLE: u64 = 250;
/// The relay refuses the recipient of one mail in this many.
const REFUSED_EVERY: u64 = 7;

#[derive(Debug, Default)]
pub(super) struct Relay {
    /// The owner's mails that the state has not recorded yet.
    queued: BTreeSet<MailId>,
    results: BTreeMap<MailId, Delivery>,
    /// The number of mails that the relay has accepted.
    accepted: u64,
    /// That number at each mail's first rejection.
    rejected_at: BTreeMap<MailId, u64>,
    /// The mails that were rejected again after it had grown.
    may_be_refused: BTreeSet<MailId>,
    hashes: BTreeMap<String, TokenHash>,
    invite_at_us: u64,
}

impl Simulated for Mailer {
    fn new(_: &Tasks) -> Self {
        Self::new(Duration::from_secs(2))
    }

    fn serve(world: &mut World, _: NodeId, request: &Request) -> Result<Self::Response, Violation> {
        let (&Request::Queued(id, ref token), Some(Duties { rng, checkers, .. })) =
            (request, &mut world.duties)
        else {
            world.duties().checkers.relay.accepted += 1;
            return Ok((Response::Final(Delivery::Sent), None));
        };
        let relay = &mut checkers.relay;
        let Some(token) = token else {
            let (token, hash) = (relay.hashes.len().to_string(), token_hash(rng));
            relay.hashes.insert(token.clone(), hash);
            return Ok((Response::Token(token, hash), None));
        };
        let is_logged =
            world.reference.mail(id).is_some_and(|it| it.has_token(&relay.hashes[token]));
        if relay.queued.contains(&id) && !is_logged {
            return Err(Violation(format!("mail: {id:?} has a link that is not in the log")));
        }
        if !world.is_healed && rng.chance(FAILURE_PER_MILLE) {
            world.trace.count("a mail failed");
            let outcome = *rng.pick(&[Outcome::Failed, Outcome::Rejected, Outcome::RelayDown]);
            if outcome == Outcome::Rejected
                && *relay.rejected_at.entry(id).or_insert(relay.accepted) < relay.accepted
            {
                relay.may_be_refused.insert(id);
            }
            return Ok((Response::NotSent(outcome), Some("an error".into())));
        }
        let delivery =
            if id.0.is_multiple_of(REFUSED_EVERY) { Delivery::Refused } else { Delivery::Sent };
        relay.accepted += u64::from(delivery == Delivery::Sent);
        world.trace.count(match (relay.results.insert(id, delivery), delivery) {
            (_, Delivery::Refused) => "a mail was refused",
            (Some(_), _) => "a mail was repeated",
            (None, _) => "a mail arrived",
        });
        Ok((Response::Final(delivery), (delivery == Delivery::Refused).then(|| "550".into())))
    }
}

impl Checker for Relay {
    fn command(&mut self, step: usize, owner: Session, rng: &mut Rng, now_us: u64) -> Option<Body> {
        (self.invite_at_us <= now_us).then(|| {
            let to = Address {
                sealed: sealed(),
                hash: token_hash(rng),
                mailbox: (step as u64).to_le_bytes(),
            };
            let invite =
                EmailAction::Invite { to, lifetime_us: DAY_US, channels: Vec::new(), guest: None };
            act(owner, Action::Email(invite))
        })
    }

    fn on_accepted(&mut self, _: usize, _: CommandResponse, state: &State, sent_us: u64) {
        self.queued.insert(MailId(state.applied()));
        self.invite_at_us = sent_us + INVITE_PAUSE_US;
    }

    fn check(&mut self, state: &State, _: u64, _: &mut Trace) -> Checked {
        let recorded = |id: &MailId| state.mail(*id).map(|mail| mail.delivery);
        for id in self.queued.extract_if(.., |id| recorded(id) != Some(Delivery::Waiting)) {
            let (recorded, happened) = (recorded(&id), self.results.get(&id).copied());
            let is_given_up =
                recorded == Some(Delivery::Refused) && self.may_be_refused.contains(&id);
            if !is_given_up && (happened.is_none() || recorded != happened) {
                return violated(format!(
                    "mail: {id:?} is recorded as {recorded:?}, not {happened:?}"
                ));
            }
        }
        Ok(())
    }

    fn owed(&self, _: &State) -> Option<String> {
        self.queued.first().map(|id| format!("{id:?} is not sent"))
    }
}
