//! Power cuts under a real kernel and real file systems: `cargo power-cuts`.
//!
//! After every cut, the node must start by itself and log no damage. Every acknowledged message must be at its
//! position, once, and every acknowledged deletion must hold.

mod disk;
mod machine;

use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures_util::future::join_all;
use holdfast_client::{Client, Target};
use serde_json::json;
use tokio::time::sleep;

use self::{disk::Trigger, machine::Machine};
use crate::{cluster::Programs, delivery::full_history, sim::rng::Rng, workload::outgoing};

/// With this environment variable, the test build of the node treats every load as a burst.
pub const ALLOCATED_VAR: &str = "HOLDFAST_TEST_ALLOCATED";

const WRITERS: usize = 4;
const PADDING_BYTES_MAX: usize = 6_000;
/// The time for acknowledgements that were on their way at a cut.
const LAST_RESPONSES: Duration = Duration::from_millis(300);

/// The work that a cut interrupts, the bytes whose write shows that it has begun, and the most flushes until the cut.
/// Messages are deleted all the time, so history files are written to erase them.
const PHASES: [(&str, Option<&[u8; 8]>, u64); 5] = [
    ("appends", None, 200),
    ("a checkpoint", Some(b"HFWALCHK"), 5),
    (RECOVERY, Some(b"HFWALMAN"), 3),
    ("erasure", Some(b"HFWALHIS"), 8),
    ("a footer", Some(b"HFWALSEL"), 1),
];
const RECOVERY: &str = "recovery";

/// The parameters of a run.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The node under test.
    pub programs: Programs,
    /// The number of cuts, without the controls.
    pub cuts: u64,
    /// Whether each cut waits until the log appends to an allocated segment.
    pub is_allocated: bool,
    /// The seed of the moments and the dropped sectors.
    pub seed: u64,
    /// Receives a line for each cut.
    pub progress: fn(&str),
}

/// Runs the test.
///
/// # Panics
/// When a guarantee is violated, or a control loses nothing.
pub async fn run(Options { programs, cuts, is_allocated, seed, progress }: Options) {
    let mut rng = Rng::new(seed);
    for (file_system, cuts) in [("ext4", cuts / 2), ("xfs", cuts.div_ceil(2))] {
        let mut machine = Machine::new(programs, file_system, is_allocated);
        machine.power_on();
        let chat = Chat::set_up(&machine).await;
        for (number, (phase, after, flushes_max)) in (1..=cuts).zip(PHASES.into_iter().cycle()) {
            let trigger = Trigger { after, flushes: rng.below(flushes_max) };
            if phase == RECOVERY {
                machine.disk().trigger = Some(trigger);
                machine.wait_until("the power is cut", |it| it.disk().is_cut).await;
            } else {
                assert_eq!(chat.missing(&machine).await, 0, "acknowledged writes are lost");
                chat.write_until_cut(&machine, trigger).await;
            }
            machine.power_off();
            let kept_per_mille = *rng.pick(&[0, 100, 500, 500, 900]);
            let (dropped, all) = machine.disk().restore_power(kept_per_mille, &mut rng);
            let count = chat.acknowledged.borrow().len();
            let kind = if machine.disk().is_in_allocated { "an allocated" } else { "a zeroed" };
            progress(&format!(
                "{file_system}: cut {number} during {phase}, in {kind} segment, dropped {dropped} of {all} sectors; \
                 {count} messages so far"
            ));
            machine.power_on();
        }
        assert_eq!(chat.missing(&machine).await, 0, "acknowledged writes are lost");

        machine.disk().ignores_flushes = true;
        chat.write_until_cut(&machine, Trigger { after: None, flushes: 100 }).await;
        machine.power_off();
        machine.disk().restore_power(0, &mut rng);
        machine.power_on();
        let lost = chat.missing(&machine).await;
        assert!(lost > 0, "the control must lose messages, or the test could not see a loss");
        progress(&format!(
            "{file_system}: nothing was lost in {cuts} cuts; a disk that ignores flushes lost {lost} writes"
        ));
    }
}

/// The writers, and what the node has promised them.
struct Chat {
    token: Option<String>,
    channel: Target,
    sent: Cell<u64>,
    /// By position, the texts that a message may have. `None` is that of a deleted one.
    acknowledged: RefCell<BTreeMap<u64, Vec<Option<String>>>>,
}

impl Chat {
    async fn set_up(machine: &Machine) -> Self {
        machine.wait_until_ready().await;
        let owner = machine.cluster.owner().await;
        owner.change_team_settings(json!({"erase_within": 5})).await.unwrap();
        let channel = "@owner".parse().unwrap();
        Self { token: owner.token(), channel, sent: Cell::new(0), acknowledged: RefCell::default() }
    }

    fn client(&self, machine: &Machine) -> Client {
        machine.cluster.client_with(&[1], self.token.clone())
    }

    async fn write_until_cut(&self, machine: &Machine, trigger: Trigger) {
        let (client, before) = (self.client(machine), self.acknowledged.borrow().len());
        let cut = async {
            machine
                .wait_until("messages are acknowledged", |_| {
                    self.acknowledged.borrow().len() > before + 20
                })
                .await;
            if machine.is_allocated {
                machine.wait_until("a segment is allocated", |it| it.disk().is_in_allocated).await;
            }
            machine.disk().trigger = Some(trigger);
            machine.wait_until("the power is cut", |it| it.disk().is_cut).await;
            sleep(LAST_RESPONSES).await;
        };
        tokio::select! {
            () = cut => {}
            _ = join_all((0..WRITERS).map(|_| self.write(&client))) => {}
        }
    }

    /// Sends messages of many sizes, and deletes every third one a little later.
    async fn write(&self, client: &Client) {
        let mut doomed = None;
        loop {
            let number = self.sent.replace(self.sent.get() + 1);
            let text =
                format!("{number} {}.", "x".repeat(Rng::new(number).slot(PADDING_BYTES_MAX)));
            let (to, expected) = (self.channel.clone(), vec![Some(text.clone())]);
            let message = outgoing(to, text);
            let sent = client.send(&message).await.unwrap();
            let earlier = self.acknowledged.borrow_mut().insert(sent.seq, expected);
            assert_eq!(earlier, None, "position {} was acknowledged twice", sent.seq);
            if number.is_multiple_of(3)
                && let Some(old) = doomed.replace(sent)
            {
                self.acknowledged.borrow_mut().entry(old.seq).or_default().push(None);
                client.delete(old.id).await.unwrap();
                self.acknowledged.borrow_mut().insert(old.seq, vec![None]);
            }
        }
    }

    /// Waits for the node, and counts the acknowledged messages and deletions that it lacks.
    async fn missing(&self, machine: &Machine) -> usize {
        machine.wait_until_ready().await;
        let history = full_history(&self.client(machine), &self.channel).await;
        let mut texts = BTreeSet::new();
        assert!(history.iter().flat_map(|it| &it.text).all(|it| texts.insert(it)), "a duplicate");
        let stored: BTreeMap<_, _> = history.iter().map(|it| (it.seq, &it.text)).collect();
        let acknowledged = self.acknowledged.borrow();
        acknowledged
            .iter()
            .filter(|(seq, may)| !stored.get(seq).is_some_and(|it| may.contains(it)))
            .count()
    }
}
