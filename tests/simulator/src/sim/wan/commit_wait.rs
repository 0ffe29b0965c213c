//! Counts the round trips for which a commit waits, in virtual time.

use election::Micros;
use replicated_log::{Pace, node::Request};
use tokio::sync::oneshot;

use super::{Event, Options, Violation, WanWorld};
use crate::sim::runtime::Timer;

const FSYNC_US: u64 = 200;
/// The interval between proposals, which makes a high load.
const INTERVAL_US: u64 = 100;

/// The longest wait for a commit at the leader, in percent of a round trip.
///
/// # Panics
/// A proposal fails.
pub fn longest_commit_wait(rtt_us: u64, has_idle_cpu: bool) -> Result<u64, Violation> {
    let mut world = WanWorld::new(1, &Options::default());
    world.links.borrow_mut().set_clean(rtt_us);
    world.fsync_us = FSYNC_US;
    for id in world.ids() {
        world.nodes.get_mut(&id).expect("a node").node.host.has_idle_cpu = has_idle_cpu;
        world.connect(id)?;
    }
    world.run_until("the cluster starts", WanWorld::is_whole)?;
    let (leader, start) = (world.leader(), world.queue.now());
    let (mut waiting, mut longest_us, mut proposed) = (Vec::new(), 0, 0);
    while proposed < 3_000 || !waiting.is_empty() {
        let now = world.queue.now();
        while proposed < 3_000.min(now.since(start).0 / INTERVAL_US) {
            let (responder, response) = oneshot::channel();
            let request = Request::Propose { body: "a".into(), responder, pace: Pace::Now };
            world.request(leader, request)?;
            waiting.push((now, response));
            proposed += 1;
        }
        for (since, mut response) in waiting.extract_if(.., |(_, response)| !response.is_empty()) {
            response.try_recv().expect("a response").expect("a commit");
            longest_us = longest_us.max(now.since(since).0);
        }
        // Time advances only to an event, and the node ignores this one.
        world
            .queue
            .at(now.plus(Micros(INTERVAL_US)), (leader, Event::Timer(Timer::Node(u64::MAX))));
        world.run_for(INTERVAL_US)?;
        assert!(now.since(start) < Micros::from_millis(10_000), "a proposal has no outcome");
    }
    Ok(100 * longest_us / rtt_us)
}
