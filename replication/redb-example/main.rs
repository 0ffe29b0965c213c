//! A replicated key-value store that can be larger than memory. `store.rs` has its state machine.
//!
//! Run `cargo run -p redb-example --features redb -- create /tmp/store 127.0.0.1:7501 127.0.0.1:7502`, and then the
//! same with `serve /tmp/store/node-1` and `serve /tmp/store/node-2` in two terminals.
//!
//! Each line of the input is a request: `get KEY`, `put KEY VALUE`, `add KEY NUMBER` or `backup FILE`. To write exactly
//! once, get a `session`, prefix each write with `once SESSION NUMBER`, and repeat it on any node until it is `ok`.
#![expect(clippy::print_stdout, reason = "it is a program")]

mod store;

use std::{env, error::Error, fs::File, io::stdin, thread, time::Duration};

use replicated_log::{Consistency, Pace, ReplicatedLog, Stopped, create_cluster, restore_cluster};
use tokio::sync::mpsc;

use crate::store::Store;

const USAGE: &str = "usage: create DIR ADDRESS... | restore BACKUP DIR ADDRESS... | serve NODE_DIR";
const TIMEOUT: Duration = Duration::from_secs(10);

async fn respond(log: &ReplicatedLog<Store>, line: &str) -> Result<String, Box<dyn Error>> {
    Ok(match line.split_once(' ') {
        Some(("get", key)) => {
            format!("ok {}", log.read(Consistency::Linearizable).await?.get(key.as_bytes())?)
        }
        Some(("backup", path)) => {
            let file = File::create_new(path)?;
            let index = log.backup(file.try_clone()?).await?.index;
            file.sync_all().map(|()| format!("ok {index}"))?
        }
        _ => log.propose_within(line.into(), Pace::Now, TIMEOUT).await?.outcome,
    })
}

#[tokio::main]
async fn serve(directory: &str) -> Result<(), Box<dyn Error>> {
    let (sender, mut lines) = mpsc::channel(1);
    thread::spawn(move || stdin().lines().try_for_each(|line| sender.blocking_send(line)));
    let mut options = store::options(directory);
    // These are far below the defaults, so that a short demonstration compacts its log.
    (options.checkpoint_bytes, options.segment_bytes) = (32 << 10, 1 << 20);
    loop {
        let log = ReplicatedLog::open(options.clone(), Store::new()).await?;
        let stopped = loop {
            let line = tokio::select! {
                stopped = log.stopped() => break stopped,
                line = lines.recv() => line,
            };
            let Some(line) = line else { break log.leave(TIMEOUT).await };
            let response = respond(&log, &line?).await;
            println!("{}", response.unwrap_or_else(|error| format!("error {error}")));
        };
        match stopped {
            Stopped::Transferred => {}
            Stopped::Failed(error) => return Err(error.into()),
            Stopped::Closed | _ => return Ok(()),
        }
    }
}

fn main() -> Result<(), String> {
    let arguments = Vec::from_iter(env::args().skip(1));
    let words = Vec::from_iter(arguments.iter().map(String::as_str));
    let nodes = |first: usize| Vec::from_iter((1..).zip(words[first..].iter().copied()));
    let created = match *words {
        ["create", directory, ..] => create_cluster(directory, &nodes(2)),
        ["restore", backup, directory, ..] => {
            restore_cluster::<Store>(backup, directory, &nodes(3))
        }
        ["serve", directory] => return serve(directory).map_err(|error| error.to_string()),
        _ => return Err(USAGE.to_owned()),
    };
    created.map(drop).map_err(|error| error.to_string())
}
