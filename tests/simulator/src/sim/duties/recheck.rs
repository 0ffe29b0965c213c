//! People are linked to a single sign-on provider that has outages, and accepts each refresh token once. Some leave.
//!
//! Invariants:
//! - access ends only if the provider has refused the account's token, never for an outage;
//! - a leader never redeems a used token in the term in which it has received the successor;
//! - the access of everybody who has left ends after the faults have healed.
//!
//! A leader that fails between redeeming a token and recording its successor leaves a used token in the state, which
//! this provider refuses. So does a lost response. That is counted, not prevented: the person signs in again.

use std::{collections::BTreeMap, time::Duration};

use chat::{AccountAction, AccountId, Action, Body, CommandResponse, State, sealed::Sealed};
use election::{NodeId, Term};
use machine::duties::recheck::{Recheck, Verdict};

use super::{Checker, Duties, Session, Tasks, act, register, runner::Simulated, sealed};
use crate::sim::{
    event_loop::World,
    invariants::{Checked, Violation, violated},
    rng::Rng,
    trace::Trace,
    workload::token_hash,
};

const PEOPLE: usize = 3;
const OUTAGE_PER_MILLE: u64 = 300;
const LOST_RESPONSE_PER_MILLE: u64 = 20;
const LEAVING_PER_MILLE: u64 = 80;

#[derive(Debug, Default)]
pub(super) struct Provider {
    newest: Option<Session>,
    /// The accounts whose access has not ended.
    people: BTreeMap<AccountId, Person>,
}

#[derive(Debug, Default)]
struct Person {
    /// The nonce of the one valid token.
    token: [u8; 12],
    /// The term of the leader that has received that token. A leader that loses its quorum ends its term.
    received_in: Option<Term>,
    has_left: bool,
    was_refused: bool,
}

impl Simulated for Recheck {
    fn new(_: &Tasks) -> Self {
        Self::new(Duration::from_secs(4))
    }

    fn serve(
        world: &mut World,
        id: NodeId,
        (account, token): &Self::Request,
    ) -> Result<Self::Response, Violation> {
        let term = world.nodes[&id].leads();
        let (is_healed, Duties { rng, checkers, .. }) = (world.is_healed, world.duties());
        let Some(person) = checkers.provider.people.get_mut(account) else {
            return Ok((Verdict::Accepted, None));
        };
        if person.token != token.nonce && term.is_some() && term == person.received_in {
            return Err(Violation(format!(
                "recheck: node {id} has lost the token of {account} while it led"
            )));
        }
        let (verdict, successor, counter) = if !is_healed && rng.chance(OUTAGE_PER_MILLE) {
            (Verdict::Failed("an outage".into()), None, "a recheck failed")
        } else if person.has_left || person.token != token.nonce {
            person.was_refused = true;
            (Verdict::Refused, None, "a recheck was refused")
        } else if is_healed {
            // The cluster could otherwise never become idle.
            (Verdict::Accepted, None, "a recheck changed nothing")
        } else {
            person.token[..8].copy_from_slice(&rng.next_u64().to_le_bytes());
            person.has_left = rng.chance(LEAVING_PER_MILLE);
            let is_lost = rng.chance(LOST_RESPONSE_PER_MILLE);
            person.received_in = term.filter(|_| !is_lost);
            if is_lost {
                (
                    Verdict::Lost("a timeout".into()),
                    None,
                    "a rotated token was lost with its response",
                )
            } else {
                (
                    Verdict::Accepted,
                    Some(Sealed { nonce: person.token, ..sealed() }),
                    "a recheck rotated a token",
                )
            }
        };
        world.trace.count(counter);
        Ok((verdict, successor))
    }
}

impl Checker for Provider {
    fn command(&mut self, step: usize, _: Session, rng: &mut Rng, _: u64) -> Option<Body> {
        let Some(session) = self.newest else {
            return (step < 2 * PEOPLE).then(|| register(&format!("linked-{step}"), None, rng));
        };
        let link = AccountAction::LinkRecheckedIdentity {
            password_generation: 0,
            identity: token_hash(rng),
            refresh_token: sealed(),
        };
        Some(act(session, Action::Account(link)))
    }

    fn on_accepted(&mut self, _: usize, response: CommandResponse, _: &State, _: u64) {
        self.people.extend(self.newest.take().map(|(account, _)| (account, Person::default())));
        if let CommandResponse::Registered { account, session, .. } = response {
            self.newest = Some((account, session));
        }
    }

    fn check(&mut self, state: &State, _: u64, trace: &mut Trace) -> Checked {
        for (account, person) in
            self.people.extract_if(.., |id, _| state.check_not_refused(*id).is_err())
        {
            if !person.was_refused {
                return violated(format!(
                    "recheck: the access of {account} ended without a refusal"
                ));
            }
            trace.count(if person.has_left {
                "a recheck ended the access of somebody who had left"
            } else {
                "a recheck ended an access for a lost rotation"
            });
        }
        Ok(())
    }

    fn owed(&self, _: &State) -> Option<String> {
        let left = self.people.iter().find(|(_, person)| person.has_left);
        left.map(|(account, _)| format!("{account} has left, but keeps its access"))
    }
}
