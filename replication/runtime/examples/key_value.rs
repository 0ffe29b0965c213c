//! A replicated key-value store. `cargo run -p replicated-log --example key_value` starts three nodes.
//!
//! A client sends one request per line over TCP: `get KEY`, `put KEY VALUE`, `cas KEY EXPECTED VALUE`, `status` or
//! `add ID ADDRESS`. The first three return `ok` and the previous value, which is `-` for a new key. A response of
//! `retry` means that nothing was done, and `unknown` that the request may still take effect.
#![expect(clippy::print_stdout, reason = "it is a program")]

use std::{collections::BTreeMap, env, error::Error, path::Path, time::Duration};

use replicated_log::{
    Applied, Change, ChangeError, CheckpointError, Chunks, Consistency, LogError, Options, Pace,
    ProposeFailure, ReplicatedLog, Sink, StateMachine, Stopped, Unsupported, create_cluster,
    create_node, member,
};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::{TcpListener, TcpStream},
    process::Command,
    task::JoinSet,
};

const USAGE: &str = "usage: key_value [serve NODE_DIR CLIENT_ADDRESS | create DIR ID PEER_ADDRESS]";
const LINE_BYTES_MAX: u64 = 4_096;

/// The state. A large one would use a persistent map, whose clones share their memory.
#[derive(Clone, Debug, Default)]
struct Store(BTreeMap<String, String>);

impl Store {
    fn get(&self, key: &str) -> String {
        self.0.get(key).map_or("-", String::as_str).to_owned()
    }
}

impl StateMachine for Store {
    /// The previous value.
    type Outcome = String;
    type Event = ();

    fn apply(&mut self, _: u64, _: u64, command: &[u8]) -> Result<Applied<Self>, Unsupported> {
        let (key, expected, value): (&str, Option<&str>, &str) =
            postcard::from_bytes(command).map_err(|error| Unsupported(error.to_string()))?;
        let previous = self.get(key);
        if expected.is_none_or(|expected| expected == previous) {
            self.0.insert(key.to_owned(), value.to_owned());
        }
        Ok(Applied::new(previous))
    }

    fn write_checkpoint(&self, out: &mut Sink<'_>) -> Result<(), LogError> {
        out.write(&postcard::to_allocvec(&self.0).expect("strings always encode"))
    }

    fn read_checkpoint(chunks: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> {
        let map = postcard::from_bytes(&chunks.concat()?);
        map.map(Self).map_err(|error| CheckpointError::Malformed(error.to_string()))
    }

    fn difference(&self, loaded: &Self) -> Option<String> {
        (self.0 != loaded.0).then(|| "the map".to_owned())
    }
}

async fn respond(log: &ReplicatedLog<Store>, line: &str) -> String {
    let command = match *line.split_whitespace().collect::<Vec<_>>() {
        ["put", key, value] => (key, None, value),
        ["cas", key, expected, value] => (key, Some(expected), value),
        ["get", key] => {
            return match log.read(Consistency::Linearizable).await {
                Ok(store) => format!("ok {}", store.get(key)),
                Err(error) => format!("retry {error}"),
            };
        }
        ["status"] => return format!("ok {:?}", log.status()),
        ["add", id, address] if let Ok(id) = id.parse() => {
            let add = Change::Add(member(id, address));
            return match log.change(add, Duration::from_secs(10)).await {
                Ok(index) => format!("ok {index}"),
                Err(ChangeError::OutcomeUnknown) => "unknown".to_owned(),
                Err(error) => format!("retry {error}"),
            };
        }
        _ => return "error expected get, put, cas, status or add".to_owned(),
    };
    let command = postcard::to_allocvec(&command).expect("strings always encode");
    match log.propose(command, Pace::Now).await {
        Ok(submitted) => format!("ok {}", submitted.outcome),
        Err(error @ ProposeFailure::NotAccepted(_)) => format!("retry {error}"),
        Err(ProposeFailure::Unknown) => "unknown".to_owned(),
    }
}

async fn serve_client(log: ReplicatedLog<Store>, stream: TcpStream) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    loop {
        let mut line = String::new();
        (&mut stream).take(LINE_BYTES_MAX).read_line(&mut line).await?;
        if !line.ends_with('\n') {
            return Ok(());
        }
        stream.write_all(format!("{}\n", respond(&log, &line).await).as_bytes()).await?;
    }
}

async fn serve(directory: &str, address: &str) -> Result<(), Box<dyn Error>> {
    let listener = TcpListener::bind(address).await?;
    let mut options = Options::new(directory);
    // These are far below the defaults, so that a short demonstration compacts its log.
    (options.checkpoint_bytes, options.segment_bytes) = (32 << 10, 1 << 20);
    loop {
        let (log, mut clients) =
            (ReplicatedLog::open(options.clone(), Store::default()).await?, JoinSet::new());
        println!("{directory} serves clients on {address}");
        let stopped = loop {
            tokio::select! {
                stopped = log.stopped() => break stopped,
                client = listener.accept() => drop(clients.spawn(serve_client(log.clone(), client?.0))),
                Some(_) = clients.join_next() => {}
            }
        };
        match stopped {
            Stopped::Transferred => println!("{directory} has copied the state of another node"),
            Stopped::Failed(error) => return Err(error.into()),
            Stopped::Closed | _ => return Ok(()),
        }
    }
}

/// Runs three nodes as processes on this machine, until all have ended.
async fn demonstrate(directory: &Path) -> Result<(), Box<dyn Error>> {
    if !directory.exists() {
        let nodes = [(1, "127.0.0.1:7501"), (2, "127.0.0.1:7502"), (3, "127.0.0.1:7503")];
        create_cluster(directory, &nodes)?;
    }
    let mut nodes = JoinSet::new();
    for id in 1..=3 {
        let mut node = Command::new(env::current_exe()?);
        node.arg("serve").arg(directory.join(format!("node-{id}")));
        let mut node = node.arg(format!("127.0.0.1:760{id}")).kill_on_drop(true).spawn()?;
        println!("node {id} is process {}", node.id().unwrap_or_default());
        nodes.spawn(async move { node.wait().await });
    }
    println!("try `nc 127.0.0.1 7601`, then `put color blue` and `get color`; Ctrl-C ends it");
    nodes.join_all().await;
    Ok(())
}

#[tokio::main]
async fn main() -> Result<(), String> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let result = match *arguments.iter().map(String::as_str).collect::<Vec<_>>() {
        [] => demonstrate(Path::new("key-value-data")).await,
        ["serve", directory, address] => serve(directory, address).await,
        ["create", directory, id, address] if let Ok(id) = id.parse() => {
            create_node(directory, id, address).map(drop).map_err(Into::into)
        }
        _ => Err(USAGE.into()),
    };
    result.map_err(|error| error.to_string())
}
