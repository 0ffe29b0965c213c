//! One round of `cargo chaos --obedient`: an operator who does exactly what the product says, after random faults.
//!
//! ```text
//! sentences  reads the advice
//! hosts      the machines, their service managers and the truth about them
//! faults     the failures
//! operator   looks at the status, `doctor` and the last errors, and follows one piece of advice at a time
//! team       the messages, and the checks of what is left of them
//! ```
//!
//! A round fails if:
//! - a step cannot be read, or its command has invalid usage;
//! - an unhealthy cluster gives no advice, or takes too many steps or too long;
//! - an acknowledged message is missing, unless a step has announced a loss and no intact disk had it;
//! - a removed host has a later message.

mod faults;
mod hosts;
mod operator;
mod sentences;
mod team;

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

pub use self::{faults::Fault, operator::ACTIONS};
use self::{hosts::Hosts, team::Team};
use crate::{cluster::Programs, sim::rng::Rng};

/// Longer than the cluster takes to give up a voter.
const DETECTION_TIME: Duration = Duration::from_secs(7);

/// The parameters of a round.
#[derive(Clone, Debug)]
pub struct Options {
    /// The test tool, which is `node` and `chatctl`.
    pub programs: Programs,
    /// The seed of everything that is not given.
    pub seed: u64,
    /// The number of nodes.
    pub nodes: Option<u64>,
    /// The faults, in order.
    pub faults: Vec<Fault>,
    /// Receives the transcript.
    pub progress: fn(&str),
}

/// The state of a round.
struct Round {
    hosts: Hosts,
    team: Team,
    rng: Rng,
    began: Instant,
    progress: fn(&str),
    /// The kinds of actions that the operator has taken.
    actions: BTreeSet<&'static str>,
    /// The steps since the last fault, and their limit.
    steps: (usize, usize),
}

impl Round {
    fn say(&self, text: &str) {
        (self.progress)(&format!("{:6.1} s  {text}", self.began.elapsed().as_secs_f64()));
    }
}

/// Runs one round in the namespaces of [`crate::chaos::enter`], and returns the kinds of actions that it has needed.
///
/// # Panics
/// When the round fails.
pub async fn run(options: Options) -> BTreeSet<&'static str> {
    let mut rng = Rng::new(options.seed);
    // Consecutive seeds cover all sizes.
    let nodes = options
        .nodes
        .unwrap_or_else(|| [1, 2, 3, 5, 3, 2][usize::try_from(options.seed % 6).unwrap()]);
    let faults =
        if options.faults.is_empty() { Fault::draw(nodes, &mut rng) } else { options.faults };
    let mut round = Round {
        hosts: Hosts::new(options.programs, nodes),
        team: Team::default(),
        rng,
        began: Instant::now(),
        progress: options.progress,
        actions: BTreeSet::new(),
        steps: (0, 0),
    };
    round.say(&format!("{nodes} nodes, faults {faults:?}"));
    round.found(nodes).await;
    let spared = round.rng.slot(usize::try_from(nodes).unwrap());
    for fault in &faults {
        round.inject(*fault, spared).await;
        let pause = Duration::from_millis(*round.rng.pick(&[0, 1_000, 7_000]));
        round.hosts.pause(pause).await;
    }
    round.hosts.pause(DETECTION_TIME).await;
    round.heal().await;
    if round.bring_back_lost_host() {
        round.hosts.pause(DETECTION_TIME).await;
        round.heal().await;
    }
    round.check_end().await;
    round.actions
}
