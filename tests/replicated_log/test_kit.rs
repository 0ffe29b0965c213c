//! `testing::check` finds an application's mistakes, and names the command.

use std::{collections::HashMap, thread, time::UNIX_EPOCH};

use replicated_log::{
    Applied, CheckpointError, Chunks, IndexSet, LogError, Marker, Sink, StateMachine, Unsupported,
    testing,
};
use serde::{Deserialize, Serialize};

/// Most of its commands make a mistake.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
struct Sloppy {
    map: HashMap<u64, u64>,
    sum: u64,
    live: Vec<u64>,
    last_us: u64,
    counts_markers: bool,
    #[serde(skip)]
    forgotten: u64,
}

impl StateMachine for Sloppy {
    type Outcome = u64;
    type Event = ();

    fn apply(
        &mut self,
        index: u64,
        time_us: u64,
        command: &[u8],
    ) -> Result<Applied<Self>, Unsupported> {
        match command {
            b"right" => self.sum += time_us,
            b"keep" => self.live.push(index),
            b"map" => self.map.extend((0..50).zip(0..)),
            b"clock" => self.sum = UNIX_EPOCH.elapsed().unwrap().as_secs(),
            b"field" => self.forgotten += 1,
            b"revive" => self.live.push(index - 1),
            b"elapsed" => self.sum = time_us.checked_sub(self.last_us).unwrap(),
            b"rate" => self.sum /= time_us.abs_diff(self.last_us),
            b"markers" => self.counts_markers = true,
            b"panic" => panic!("a bug"),
            _ => return Err(Unsupported("a typo".to_owned())),
        }
        self.last_us = time_us;
        Ok(Applied::new(self.forgotten))
    }

    fn pass(&mut self, _: u64, _: Marker) {
        self.forgotten += u64::from(self.counts_markers);
    }

    fn write_checkpoint(&self, out: &mut Sink<'_>) -> Result<(), LogError> {
        out.write(&postcard::to_vec(self).map_err(Sink::error)?)
    }

    fn read_checkpoint(chunks: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> {
        postcard::from_bytes(&chunks.concat()?).map_err(CheckpointError::malformed)
    }

    fn live(&self) -> IndexSet {
        self.live.iter().copied().collect()
    }

    fn is_canonical(&self, _: u16) -> bool {
        false
    }

    /// The test kit must find the mistakes without this help.
    fn difference(&self, _: &Self) -> Option<String> {
        None
    }
}

#[test]
fn each_mistake_is_found_at_its_command() {
    let check = |command| testing::check(Sloppy::default(), ["right", command, "right"]);
    thread::scope(|scope| {
        for (command, position, text) in [
            ("map", 1, "`HashMap`"),
            ("clock", 1, "\"clock\"): two runs differ"),
            // Without `difference`, only the next outcome shows it.
            ("field", 2, "the outcome, 1 and 0: look for a missing field"),
            ("revive", 1, "`live` has gained the index 2"),
            ("panic", 1, "panicked"),
            ("elapsed", 1, "with falling times"),
            ("rate", 1, "with equal times"),
            ("markers", 2, "look for a missing field"),
            ("other", 1, "a typo"),
        ] {
            scope.spawn(move || {
                let mistake = check(command).unwrap_err();
                assert!(
                    mistake.command == Some(position) && mistake.to_string().contains(text),
                    "{mistake}"
                );
            });
        }
        let state = check("keep").unwrap();
        assert_eq!((state.live, state.sum), (vec![3], testing::time_us(0) + testing::time_us(2)));
    });
}
