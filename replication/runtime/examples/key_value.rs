//! A replicated key-value store. `cargo run -p replicated-log --example key_value` starts three nodes.
//!
//! A client sends one request per line over TCP: `get KEY`, `put KEY VALUE`, `cas KEY EXPECTED VALUE`, `status`,
//! `add ID ADDRESS` or `backup`. The first three return `ok` and the previous value, which is `-` for a new key. A response
//! of `retry` means that nothing was done, and `unknown` that the request may still take effect.
//!
//! To write exactly once, get a `session`, prefix each write with `once SESSION NUMBER`, and repeat it until it is `ok`.
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "it is a program")]

use std::{collections::BTreeMap, env, error::Error, io::stdout, path::Path, time::Duration};

use replicated_log::{
    Applied, Change, ChangeError, CheckpointError, Chunks, Consistency, LEVEL_MIN, LogError,
    Options, Pace, ProposeFailure, ReplicatedLog, Sessions, Sink, StateMachine, Stopped,
    Unsupported, backup_directory, create_cluster, create_node, member, restore_cluster,
};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::{TcpListener, TcpStream},
    process::Command,
    task::JoinSet,
};

const USAGE: &str = "usage: key_value [serve NODE_DIR CLIENT_ADDRESS | create DIR ID PEER_ADDRESS | \
                     backup STOPPED_NODE_DIR | restore BACKUP DIR PEER_ADDRESS...]";
const LINE_BYTES_MAX: u64 = 4_096;
/// Earlier versions of this program did not share entries, and their clusters can be upgraded one node at a time.
const SHARING_LEVEL: u16 = LEVEL_MIN + 1;
const TIMEOUT: Duration = Duration::from_secs(10);

/// The state. A large one would use a persistent map, whose clones share their memory.
#[derive(Clone, Debug, Default, PartialEq, serde::Deserialize, serde::Serialize)]
struct Store {
    map: BTreeMap<String, String>,
    sessions: Sessions<String>,
}

fn write(map: &mut BTreeMap<String, String>, words: &[&str]) -> String {
    let previous = match *words {
        ["cas", key, old, _] if map.get(key).map_or("-", |it| it) != old => map.get(key).cloned(),
        ["cas", key, _, value] | ["put", key, value] => map.insert(key.into(), value.into()),
        _ => return "error expected put or cas".to_owned(),
    };
    format!("ok {}", previous.as_deref().unwrap_or("-"))
}

impl StateMachine for Store {
    type Outcome = String;
    type Event = ();

    fn apply(&mut self, _: u64, time_us: u64, line: &[u8]) -> Result<Applied<Self>, Unsupported> {
        let line = String::from_utf8_lossy(line);
        Ok(Applied::new(match &*Vec::from_iter(line.split_whitespace()) {
            ["session"] => format!("ok {}", self.sessions.open(time_us)),
            ["once", id, n, words @ ..] if let (Ok(id), Ok(n)) = (id.parse(), n.parse()) => {
                let outcome = self.sessions.apply(id, n, time_us, || write(&mut self.map, words));
                outcome.unwrap_or_else(|error| format!("error {error}"))
            }
            words => write(&mut self.map, words),
        }))
    }

    fn write_checkpoint(&self, out: &mut Sink<'_>) -> Result<(), LogError> {
        out.write(&postcard::to_vec(self).map_err(Sink::error)?)
    }

    fn read_checkpoint(chunks: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> {
        postcard::from_bytes(&chunks.concat()?).map_err(CheckpointError::malformed)
    }

    fn shares_entries(level: u16) -> bool {
        level >= SHARING_LEVEL
    }

    fn is_canonical(&self, _level: u16) -> bool {
        true
    }

    fn difference(&self, loaded: &Self) -> Option<String> {
        (self != loaded).then(|| "the store".to_owned())
    }
}

async fn respond(log: &ReplicatedLog<Store>, line: &str) -> String {
    match *line.split_whitespace().collect::<Vec<_>>() {
        ["put", _, _] | ["cas", _, _, _] | ["session"] | ["once", ..] => {
            match log.propose_within(line.into(), Pace::Now, TIMEOUT).await {
                Ok(submitted) => submitted.outcome,
                Err(error @ ProposeFailure::NotAccepted(_)) => format!("retry {error}"),
                Err(ProposeFailure::Unknown) => "unknown".to_owned(),
            }
        }
        ["get", key] => match log.read(Consistency::Linearizable).await {
            Ok(store) => format!("ok {}", store.map.get(key).map_or("-", String::as_str)),
            Err(error) => format!("retry {error}"),
        },
        ["status"] => format!("ok {:?}", log.status()),
        ["add", id, address] if let Ok(id) = id.parse() => {
            match log.change(Change::Add(member(id, address)), TIMEOUT).await {
                Ok(index) => format!("ok {index}"),
                Err(ChangeError::OutcomeUnknown) => "unknown".to_owned(),
                Err(error) => format!("retry {error}"),
            }
        }
        _ => "error expected get, put, cas, session, once, status, add or backup".to_owned(),
    }
}

async fn serve_client(log: ReplicatedLog<Store>, stream: TcpStream) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    loop {
        let mut line = String::new();
        (&mut stream).take(LINE_BYTES_MAX).read_line(&mut line).await?;
        if !line.ends_with('\n') {
            return Ok(());
        } else if line.trim() == "backup" {
            let stream = stream.into_inner().into_std()?;
            stream.set_nonblocking(false)?;
            return log.backup(stream).await.map(drop).map_err(std::io::Error::other);
        }
        stream.write_all(format!("{}\n", respond(&log, &line).await).as_bytes()).await?;
    }
}

async fn serve(directory: &str, address: &str) -> Result<(), Box<dyn Error>> {
    let listener = TcpListener::bind(address).await?;
    let mut options = Options::new(directory);
    options.level = SHARING_LEVEL;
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
            Stopped::Transferred => {
                println!("{directory} opens again, with a copied or rebuilt state");
            }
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
        ["backup", directory] => backup_directory(directory, Store::default(), stdout())
            .map(|info| eprintln!("{info:?}"))
            .map_err(Into::into),
        ["restore", backup, directory, ref addresses @ ..] => {
            let nodes = Vec::from_iter((1..).zip(addresses.iter().copied()));
            restore_cluster::<Store>(backup, directory, &nodes).map(drop).map_err(Into::into)
        }
        _ => Err(USAGE.into()),
    };
    result.map_err(|error| error.to_string())
}
