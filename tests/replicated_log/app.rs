//! The typed front. Each test makes a usual mistake, or causes a failure.

mod determinism;
mod encoding;
mod exactly_once;
mod limits;
mod queue;
mod versions;

use std::path::Path;

use replicated_log::{
    App, CallError, Error, Marker, Replicated, StateMachine as _,
    app::{Call, Caller, Limits, Machine, Next, level_of},
};
use tokio::time::timeout;

use super::{
    PATIENCE,
    interface::{options, until},
};

async fn try_open<A: App>(directory: &Path) -> Result<Replicated<A>, Error> {
    let opened = timeout(PATIENCE, Replicated::open(options(directory))).await.unwrap();
    opened.map(|node| node.with_timeout(PATIENCE))
}

async fn open_all<A: App>(directories: &[impl AsRef<Path>]) -> Vec<Replicated<A>> {
    let mut nodes = Vec::new();
    for directory in directories {
        nodes.push(try_open(directory.as_ref()).await.unwrap());
    }
    nodes
}

/// Waits until every node has a checkpoint.
async fn checkpoint<A: App>(nodes: &[Replicated<A>]) {
    until("a checkpoint", async || {
        for node in nodes.iter().filter(|it| it.status().checkpoint == 0) {
            node.checkpoint().await;
        }
        nodes.iter().all(|it| it.status().checkpoint > 0).then_some(())
    })
    .await;
}

#[track_caller]
fn assert_contains(error: &impl ToString, parts: &[&str]) {
    let text = error.to_string();
    assert!(parts.iter().all(|part| text.contains(part)), "{text}");
}

/// A state machine and a caller without a cluster, which is much cheaper to compile.
struct Local<A: App> {
    machine: Machine<A>,
    caller: Caller,
    time_us: u64,
    /// The requests that were applied.
    log: Vec<Vec<u8>>,
}

impl<A: App> Local<A> {
    fn new() -> Self {
        let mut machine = Machine::default();
        machine.pass(1, Marker::Level(level_of(A::VERSION)));
        Self {
            machine,
            caller: Caller::new::<A>(Limits::default()),
            time_us: 1 << 50,
            log: Vec::new(),
        }
    }

    fn call(&mut self, command: &A::Command) -> Result<A::Reply, CallError> {
        self.run(Call::new::<A>(command, None)?)
    }

    fn call_once(&mut self, key: &str, command: &A::Command) -> Result<A::Reply, CallError> {
        self.run(Call::new::<A>(command, Some(key.as_bytes()))?)
    }

    fn run(&mut self, mut call: Call) -> Result<A::Reply, CallError> {
        loop {
            let request = self.caller.attempt(&mut call, self.machine.version()).unwrap();
            let outcome = self.machine.apply(2, self.time_us, &request).unwrap().outcome;
            self.log.push(request);
            if let Next::Done(result) = self.caller.on_response::<A>(&mut call, Ok(outcome)) {
                self.caller.end(&mut call);
                return result;
            }
        }
    }
}
