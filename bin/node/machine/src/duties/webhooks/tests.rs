//! Simulates leaders, failing receivers and lost reports.

use chat::{Body, Command, Genesis, RequestId, SystemAction};
use proptest::prelude::*;

use super::*;

const STREAMS: [StreamId; 2] = [StreamId(1), StreamId(2)];

/// The entries that each stream must deliver, and the revision of all streams.
#[derive(Clone, Debug)]
struct Listed(BTreeMap<StreamId, Vec<u64>>, Option<Revision>);

impl Streams for Listed {
    fn streams(&self, _: &State) -> Vec<(StreamId, Option<Revision>)> {
        self.0.keys().map(|stream| (*stream, self.1)).collect()
    }

    fn next(&self, state: &State, stream: StreamId, after: u64) -> Option<u64> {
        self.0[&stream].iter().copied().find(|index| (after + 1..=state.applied()).contains(index))
    }
}

struct World {
    state: State,
    listed: Listed,
    schedule: Webhooks,
    now: Duration,
    in_flight: Vec<DeliveryId>,
    proposed: Vec<Delivered>,
    arrived: Vec<DeliveryId>,
}

impl World {
    fn new() -> Self {
        let mut state = State::new(Genesis::default());
        STREAMS.iter().for_each(|stream| state.skip(stream.0));
        Self {
            state,
            listed: Listed(STREAMS.map(|stream| (stream, Vec::new())).into(), Some([0; 12])),
            schedule: Webhooks::default(),
            now: Duration::ZERO,
            in_flight: Vec::new(),
            proposed: Vec::new(),
            arrived: Vec::new(),
        }
    }

    fn append(&mut self, stream: StreamId) {
        self.state.skip(self.state.applied() + 1);
        self.listed.0.get_mut(&stream).unwrap().push(self.state.applied());
    }

    fn wait(&mut self, time: Duration) {
        self.now += time;
        self.in_flight.extend(self.schedule.start_due(&self.listed, &self.state, self.now));
        self.proposed.extend(self.schedule.report(self.now));
    }

    fn finish(&mut self, stream: StreamId, is_delivered: bool) {
        let Some(at) = self.in_flight.iter().position(|id| id.stream == stream) else { return };
        let id = self.in_flight.remove(at);
        self.arrived.extend(is_delivered.then_some(id));
        let status = if is_delivered { 200 } else { 503 };
        self.schedule.finish(id, Outcome::Attempted(Attempt::Status(status)), self.now);
    }

    /// Commits the newest proposal first, so that those of deposed leaders arrive late.
    fn commit(&mut self) {
        let Some(report) = self.proposed.pop() else { return };
        let body = Body::System(SystemAction::Delivered(report));
        self.state.apply(self.state.applied() + 1, 0, &Command::new(RequestId::new(1, 1), body));
    }

    fn fail_over(&mut self) {
        self.schedule = Webhooks::default();
        self.in_flight.clear();
    }

    fn first_arrivals(&self, stream: StreamId) -> Vec<u64> {
        let mut first = Vec::new();
        for id in self.arrived.iter().filter(|id| id.stream == stream) {
            if !first.contains(&id.index) {
                first.push(id.index);
            }
        }
        first
    }
}

proptest! {
    #[test]
    fn everything_arrives_in_order_through_failovers(
        steps in prop::collection::vec((0..14, 0..STREAMS.len()), 0..200),
    ) {
        let mut world = World::new();
        for (step, stream) in steps {
            match step {
                0 | 1 => world.append(STREAMS[stream]),
                2..=4 => world.wait(Duration::from_secs(2)),
                5 | 6 => world.finish(STREAMS[stream], true),
                7 => world.finish(STREAMS[stream], false),
                8 => world.commit(),
                9 => drop(world.proposed.pop()),
                10 => world.listed.1 = None,
                11 | 12 => world.listed.1 = Some([u8::from(step == 11); 12]),
                _ => world.fail_over(),
            }
        }
        world.listed.1 = Some([0; 12]);
        for _ in 0..=world.state.applied() {
            world.wait(RETRY_MAX);
            STREAMS.into_iter().for_each(|stream| world.finish(stream, true));
        }
        for stream in STREAMS {
            prop_assert_eq!(&world.first_arrivals(stream), &world.listed.0[&stream]);
        }
    }
}

#[test]
fn a_dead_receiver_is_retried_with_back_off_and_delays_no_other() {
    let (mut world, [dead, live]) = (World::new(), STREAMS);
    world.append(dead);
    let mut attempts = Vec::new();
    for second in 0..2_300 {
        world.append(live);
        world.wait(Duration::from_secs(1));
        attempts.extend(world.in_flight.iter().any(|id| id.stream == dead).then_some(second));
        world.finish(dead, false);
        world.finish(live, true);
    }
    let delays: Vec<u64> = attempts.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert_eq!(delays, [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 600, 600]);
    assert_eq!(world.arrived.len(), 2_300);
    assert_eq!(world.proposed.len(), 2_300 / 5, "one report per interval");
}

#[test]
fn a_new_leader_continues_from_the_cursor_and_an_idle_one_writes_nothing() {
    let (mut world, [stream, _]) = (World::new(), STREAMS);
    world.append(stream);
    world.wait(REPORT_INTERVAL);
    world.finish(stream, true);
    world.wait(REPORT_INTERVAL);
    world.commit();
    world.wait(REPORT_INTERVAL);
    world.fail_over();
    world.wait(REPORT_INTERVAL);
    assert_eq!((world.in_flight, world.proposed), (Vec::new(), Vec::new()));
}

#[test]
fn a_paused_stream_keeps_its_backlog_through_reports_and_failovers() {
    let (mut world, [stream, _]) = (World::new(), STREAMS);
    world.append(stream);
    world.wait(REPORT_INTERVAL);
    world.finish(stream, true);
    world.append(stream);
    world.listed.1 = None;
    world.wait(REPORT_INTERVAL);
    world.commit();
    world.fail_over();
    world.wait(REPORT_INTERVAL);
    assert_eq!(world.in_flight, []);
    world.listed.1 = Some([0; 12]);
    world.wait(Duration::ZERO);
    assert_eq!(world.in_flight, [DeliveryId { stream, index: world.listed.0[&stream][1] }]);
}

#[test]
fn a_new_receiver_or_resuming_ends_the_back_off() {
    for revisions in [[None, Some([0; 12])], [Some([0; 12]), Some([1; 12])]] {
        let (mut world, [stream, _]) = (World::new(), STREAMS);
        world.append(stream);
        for _ in 0..10 {
            world.wait(RETRY_MAX);
            world.finish(stream, false);
        }
        for revision in revisions {
            assert_eq!(world.in_flight, []);
            world.listed.1 = revision;
            world.wait(RETRY_MIN);
        }
        assert_eq!(world.in_flight.len(), 1);
    }
}

#[test]
fn results_are_batched_and_those_of_a_replaced_receiver_are_dropped() {
    let (mut world, [one, other]) = (World::new(), STREAMS);
    STREAMS.into_iter().for_each(|stream| world.append(stream));
    world.wait(Duration::ZERO);
    world.finish(one, false);
    world.finish(other, true);
    let both = vec![(one, Attempt::Status(503)), (other, Attempt::Status(200))];
    assert_eq!(world.schedule.report_attempts(world.now), Some(both));
    world.wait(RETRY_MIN);
    world.finish(one, false);
    assert_eq!(world.schedule.report_attempts(world.now), None);
    world.wait(REPORT_INTERVAL);
    assert_eq!(world.schedule.report_attempts(world.now), Some(vec![(one, Attempt::Status(503))]));

    world.listed.1 = Some([1; 12]);
    world.wait(REPORT_INTERVAL);
    world.finish(one, false);
    assert_eq!(world.schedule.report_attempts(world.now), None);
    world.wait(Duration::ZERO);
    assert_eq!(world.in_flight.len(), 1, "the old receiver's failure causes no back-off");
}
