//! The times at which two nodes send alerts, minute by minute.

use chat::{
    Action, Body, Command, Rejection, RequestId,
    email::{Address, EmailAction, MailId, MailStep},
    limits::SECOND_US,
    sealed::Sealed,
};

use super::*;
use crate::{
    duties::test_team::{ANN, BOB, Team},
    duty::Proposed,
};

const DAY: u32 = 24 * 60;
const NEVER: [u32; 0] = [];

struct Cluster {
    team: Team,
    nodes: [Alerter; 2],
    leader: usize,
    down: Option<u64>,
    is_relay_up: bool,
}

impl Cluster {
    /// Node 3 is down, and only this person has an address.
    fn new(person: usize) -> Self {
        let mut team = Team::new();
        let sealed = Sealed { key: [0; 8], nonce: [0; 12], ciphertext: Vec::new() };
        let to = Address { sealed, hash: [1; 32], mailbox: [1; 8] };
        team.act(person, Action::Email(EmailAction::Set { to, password_generation: 0 }));
        let token = MailStep::AddToken(MailId(team.state.applied()), [1; 32]);
        team.apply(Body::System(SystemAction::Mail(token)));
        team.act(person, Action::Email(EmailAction::Confirm { token_hash: [1; 32] }));
        let nodes = [DELAY; 2].map(Alerter::new);
        Self { team, nodes, leader: 0, down: Some(3), is_relay_up: true }
    }

    /// Returns the minutes at which a mail was attempted.
    fn run(&mut self, minutes: u32) -> Vec<u32> {
        let mut attempts = Vec::new();
        for minute in 0..minutes {
            attempts.extend((0..2).filter(|node| self.poll(*node)).map(|_| minute));
            self.team.now.monotonic += Duration::from_mins(1);
            self.team.now.wall_us += 60 * SECOND_US;
        }
        attempts
    }

    fn poll(&mut self, node: usize) -> bool {
        let (mut event, mut has_mailed) = (Event::Poll, false);
        loop {
            let Team { state, now, .. } = &self.team;
            event = match self.nodes[node].handle(state, *now, node == self.leader, event) {
                None | Some(Effect::Cancel) => return has_mailed,
                Some(Effect::Send(request @ Request::Findings)) => {
                    let down = self.down.map(|id| ("node_down".to_owned(), Some(id)));
                    Event::Sent(request, Response::Findings(Vec::from_iter(down)))
                }
                Some(Effect::Send(request @ Request::Mail(_))) => {
                    has_mailed = true;
                    Event::Sent(request, Response::Mailed(self.is_relay_up))
                }
                Some(Effect::Propose(body)) => self.commit(body),
                Some(Effect::Record(action)) => self.commit(Body::System(action)),
            };
        }
    }

    /// Every proposal times out, although it is committed.
    fn commit(&mut self, body: Body) -> Event<Alerter> {
        self.team.apply(body.clone());
        Event::Proposed(body, Proposed::Failed)
    }
}

#[test]
fn one_finding_must_last_for_the_whole_delay() {
    let mut cluster = Cluster::new(ANN);
    for down in [Some(3), Some(4), None, Some(4)] {
        cluster.down = down;
        assert_eq!(cluster.run(15), NEVER);
    }
    assert_eq!(cluster.run(DAY + 1), [0, DAY]);
}

#[test]
fn failovers_and_restarts_neither_delay_nor_repeat_the_mail() {
    let mut cluster = Cluster::new(ANN);
    assert_eq!(cluster.run(10), NEVER);
    cluster.leader = 1;
    assert_eq!(cluster.run(6), [5]);
    (cluster.leader, cluster.down, cluster.nodes) = (0, Some(4), [DELAY; 2].map(Alerter::new));
    assert_eq!(cluster.run(DAY), [DAY - 1]);
}

#[test]
fn only_the_first_of_two_leaders_sends() {
    let mut cluster = Cluster::new(ANN);
    cluster.run(15);
    let stale = cluster.nodes[1].claim_if_due(&cluster.team.state, cluster.team.now, true);
    let Some(Effect::Propose(body)) = stale else { panic!("no claim") };
    cluster.team.now.wall_us += 1;
    assert_eq!(cluster.run(60), [0]);
    let Team { state, now, .. } = &mut cluster.team;
    let command = Command::new(RequestId::new(now.wall_us / 1_000, 0), body);
    let applied = state.apply(state.applied() + 1, now.wall_us, &command);
    assert_eq!(applied.outcome.unwrap_err(), Rejection::TimeInvalid);
}

#[test]
fn any_leader_retries_a_mail_that_reached_nobody() {
    let mut cluster = Cluster::new(ANN);
    cluster.is_relay_up = false;
    assert_eq!(cluster.run(31), [15, 30]);
    (cluster.leader, cluster.is_relay_up) = (1, true);
    assert_eq!(cluster.run(DAY), [0]);
}

#[test]
fn a_clock_that_was_ahead_does_not_silence_alerts() {
    let mut cluster = Cluster::new(ANN);
    let to_us = cluster.team.now.wall_us + 300 * DAY_US;
    cluster.commit(Body::System(SystemAction::Alert(AlertTime { from_us: 0, to_us })));
    assert_eq!(cluster.run(16), [15]);
}

#[test]
fn members_and_restored_teams_get_no_alert() {
    assert_eq!(Cluster::new(BOB).run(60), NEVER);
    let mut restored = Cluster::new(ANN);
    restored.team.state = restored.team.state.without_sessions();
    assert_eq!(restored.run(60), NEVER);
}
