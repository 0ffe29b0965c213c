//! Real processes under every kind of fault at once with clients that talk and read: `cargo chaos`.
//!
//! A seed is a plan; the moments differ a little from run to run. Each kind of fault comes once, then
//! whatever the seed draws until time is up; after every round the cluster must be whole again by itself.
//! At the end everything that clients were told is compared with what every node has.

mod clients;
mod fence;
mod ledger;
mod losses;
mod machine;
mod network;
mod plan;
mod tally;
mod world;

use std::time::{Duration, Instant};

use tokio::time::{sleep, timeout};

pub use self::{fence::switch_off, ledger::Wrong, network::enter, plan::Kind};
use self::{
    network::Network,
    plan::{Fault, Plan, Round},
    world::{Held, World},
};
use crate::{
    cluster::{Cluster, Programs, eventually},
    conversation::whole_history,
    needs::{Missing, leave_out},
    trace::can_trace,
};

/// Hears what happens, line by line.
pub type Tell = fn(&str);

/// A round that takes longer hangs.
const ROUND_MAX: Duration = Duration::from_secs(180);

/// So many broken rounds are enough to look into.
const BROKEN_MAX: usize = 5;

/// What to do.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The program of the nodes.
    pub programs: Programs,
    /// How long faults come.
    pub time: Duration,
    /// How many nodes.
    pub nodes: u64,
    /// Which plan.
    pub seed: u64,
    /// The function that gets the lines of progress.
    pub tell: Tell,
}

/// What came of it.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// Messages acknowledged.
    pub acknowledged: u64,
    /// How the history differs from what was promised.
    pub wrong: Wrong,
    /// The longest wait for an acknowledgement after a loss that status called survived.
    pub longest_wait: Duration,
    /// Broken promises, in words.
    pub broken: Vec<String>,
    /// Faults that never came.
    pub missing: Vec<&'static str>,
}

/// Live through a plan.
///
/// # Panics
/// When a node does what none may do; its cluster's files are kept then.
pub async fn run(options: Options) -> Outcome {
    let Options { programs, time, nodes, seed, tell } = options;
    let mut plan = Plan::new(seed, nodes, &possible());
    let first: Vec<String> = plan.first().iter().map(ToString::to_string).collect();
    tell(&format!("{}\nplan: {}; then what the seed draws", plan.manner(), first.join("; ")));
    let mut world = World::start(programs, nodes, plan.manner(), tell).await;
    world.say(format_args!("{nodes} nodes serve from {}", world.cluster.dir().display()));
    let mut crowd = world.crowd();
    let (began, mut rounds) = (Instant::now(), 0);
    let mut broken = Vec::new();
    while rounds < first.len() || began.elapsed() < time {
        rounds += 1;
        let round = plan.next().expect("there is always one more");
        world.say(format_args!("{rounds}: {round}"));
        let lived = timeout(ROUND_MAX, Box::pin(live(&mut world, round))).await;
        if let Err(trouble) = lived.unwrap_or_else(|_| Err("the round hangs".to_owned())) {
            world.say(format_args!("BROKEN: {trouble}"));
            broken.push(trouble);
            if broken.len() >= BROKEN_MAX || heal(&mut world).await.is_err() {
                break;
            }
        }
    }
    crowd.falls_silent().await;
    judge(world, broken).await
}

/// The kinds of fault that this machine can make. What is left out is said.
fn possible() -> Vec<Kind> {
    let (has_clocks, can_trace, has_network) =
        (Cluster::has_clocks(), can_trace(), Network::is_there());
    if !has_network {
        leave_out(
            "partitions and lost packets",
            &Missing::right("this run has no network of its own"),
        );
    }
    let mut kinds = Kind::ALL.to_vec();
    kinds.retain(|kind| match kind {
        Kind::Kill | Kind::Restart | Kind::Pause | Kind::Wipe => true,
        Kind::Cut | Kind::Loss => has_network,
        Kind::FailedSync | Kind::SlowSync => can_trace,
        Kind::Clock => has_clocks,
    });
    kinds
}

/// After a round that ended in the middle.
async fn heal(world: &mut World) -> Held {
    for node in world.cluster.ids() {
        world.mend(node).await;
    }
    world.whole().await
}

async fn live(world: &mut World, round: Round) -> Held {
    let faults = match round {
        Round::Walk(walk) => return world.walk(walk).await,
        Round::Faults(faults) => faults,
    };
    let ranks = world.ranks().await;
    let node_of = |fault: &Fault| ranks[usize::try_from(fault.rank).expect("a few nodes")];
    let targets: Vec<(Fault, u64)> = faults.iter().map(|fault| (*fault, node_of(fault))).collect();
    let (kills, others): (Vec<_>, Vec<_>) =
        targets.iter().copied().partition(|(fault, _)| fault.kind == Kind::Kill);
    let victims: Vec<u64> = kills.iter().map(|(_, node)| *node).collect();
    let disturbed: Vec<u64> = others.iter().map(|(_, node)| *node).collect();
    for (fault, node) in others {
        world.strike(fault, node).await?;
    }
    if !victims.is_empty() {
        if !disturbed.is_empty() {
            sleep(losses::SETTLED).await;
        }
        world.lose(&victims, &disturbed, false).await?;
    }
    world.tally.doubles += u64::from(faults.len() > 1);
    sleep(faults.iter().map(|fault| fault.lasts).max().unwrap_or_default()).await;
    for (_, node) in targets {
        world.mend(node).await;
    }
    world.whole().await
}

/// Compare what clients were told with what every node has.
async fn judge(mut world: World, mut broken: Vec<String>) -> Outcome {
    let mut wrong = Wrong::default();
    if heal(&mut world).await.is_ok() {
        world.cluster.converged(&world.owner).await;
        world.say("all nodes hold the same state");
        for node in world.cluster.ids() {
            let reader = world.cluster.client_with(&[node], world.owner.token());
            let history = whole_history(&reader, &world.general).await;
            wrong = wrong.and(world.ledger.compare(&history));
            let count = history.len() as u64;
            eventually("listeners hear everything", async || world.ledger.have_heard(count)).await;
        }
    }
    broken.extend(world.ledger.check());
    if !wrong.is_nothing() {
        broken.push(format!("the history is not what was promised: {wrong:?}"));
    }
    if !broken.is_empty() {
        world.cluster.keep_files();
        world.say(format_args!("kept: {}", world.cluster.dir().display()));
    }
    for line in world.tally.table() {
        (world.tell)(&line);
    }
    (world.tell)(&format!(
        "{} sends acknowledged, {} reads; nobody was served for {} ms at the longest",
        world.ledger.acknowledged(),
        world.ledger.reads(),
        world.ledger.longest_gap().as_millis()
    ));
    Outcome {
        acknowledged: world.ledger.acknowledged(),
        wrong,
        longest_wait: world.tally.longest_wait(),
        broken,
        missing: world.tally.missing(),
    }
}
