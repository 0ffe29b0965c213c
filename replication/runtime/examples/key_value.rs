//! A replicated key-value store. `cargo run -p replicated-log --example key_value` starts three nodes.
//!
//! A client sends one request per line over TCP: `get KEY`, `put KEY VALUE`, `cas KEY EXPECTED VALUE`, `status`,
//! `add ID ADDRESS` or `backup`. The first three return `ok` and the previous value, which is `-` for a new key. A response
//! of `retry` means that nothing was done, and `unknown` that the request may still take effect.
//!
//! A client that repeats a write prefixes it with `once ID`, where the id is unique to that write.
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "it is a program")]

use std::{collections::BTreeMap, env, error::Error, io::stdout, path::Path};

use replicated_log::{
    App, CallError, Change, Context, Options, Replicated, create_cluster, create_node, member,
};
use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::{TcpListener, TcpStream},
    process::Command,
    task::JoinSet,
};

const USAGE: &str = "usage: key_value [serve NODE_DIR CLIENT_ADDRESS | create DIR ID PEER_ADDRESS | \
                     backup STOPPED_NODE_DIR | restore BACKUP DIR PEER_ADDRESS...]";
const LINE_BYTES_MAX: u64 = 4_096;

#[derive(Clone, Default, Deserialize, Hash, PartialEq, Serialize)]
struct Store(BTreeMap<String, String>);

#[derive(Clone, Deserialize, Hash, PartialEq, Serialize)]
enum Write {
    Put { key: String, value: String },
    CompareAndSwap { key: String, expected: Option<String>, value: String },
}

impl App for Store {
    type Command = Write;
    /// The previous value.
    type Reply = Option<String>;

    fn apply(&mut self, write: Write, _context: Context) -> Option<String> {
        match write {
            Write::CompareAndSwap { key, expected, .. }
                if self.0.get(&key) != expected.as_ref() =>
            {
                self.0.get(&key).cloned()
            }
            Write::Put { key, value } | Write::CompareAndSwap { key, value, .. } => {
                self.0.insert(key, value)
            }
        }
    }
}

fn parse(words: &[&str]) -> Option<Write> {
    match *words {
        ["put", key, value] => Some(Write::Put { key: key.into(), value: value.into() }),
        ["cas", key, expected, value] => {
            let expected = (expected != "-").then(|| expected.into());
            Some(Write::CompareAndSwap { key: key.into(), expected, value: value.into() })
        }
        _ => None,
    }
}

async fn respond(node: &Replicated<Store>, line: &str) -> String {
    let result = match &*Vec::from_iter(line.split_whitespace()) {
        ["get", key] => node.read(|store| store.0.get(*key).cloned()).await,
        ["once", id, words @ ..] if let Some(write) = parse(words) => {
            node.call_once(id, &write).await
        }
        words if let Some(write) = parse(words) => node.call(&write).await,
        ["status"] => return format!("ok {:?} {:?}", node.status(), node.metrics()),
        ["add", id, address] if let Ok(id) = id.parse() => {
            node.change(Change::Add(member(id, address))).await.map(|()| None)
        }
        _ => return "error expected get, put, cas, once, status, add or backup".to_owned(),
    };
    match result {
        Ok(value) => format!("ok {}", value.as_deref().unwrap_or("-")),
        Err(CallError::Unknown(_)) => "unknown".to_owned(),
        Err(error) => format!("retry {error}"),
    }
}

async fn serve_client(node: Replicated<Store>, stream: TcpStream) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    loop {
        let mut line = String::new();
        (&mut stream).take(LINE_BYTES_MAX).read_line(&mut line).await?;
        if !line.ends_with('\n') {
            return Ok(());
        } else if line.trim() == "backup" {
            let stream = stream.into_inner().into_std()?;
            stream.set_nonblocking(false)?;
            return node.backup(stream).await.map(drop).map_err(std::io::Error::other);
        }
        stream.write_all(format!("{}\n", respond(&node, &line).await).as_bytes()).await?;
    }
}

async fn serve(directory: &str, address: &str) -> Result<(), Box<dyn Error>> {
    let listener = TcpListener::bind(address).await?;
    let mut options = Options::new(directory);
    // These are far below the defaults, so that a short demonstration compacts its log.
    (options.checkpoint_bytes, options.segment_bytes) = (32 << 10, 1 << 20);
    let node = Replicated::<Store>::open(options).await?;
    println!("{directory} serves clients on {address}");
    loop {
        tokio::select! {
            stopped = node.stopped() => return Ok(stopped?),
            client = listener.accept() => drop(tokio::spawn(serve_client(node.clone(), client?.0))),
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
        ["backup", directory] => Replicated::<Store>::backup_directory(directory, stdout())
            .map(|info| eprintln!("{info:?}"))
            .map_err(Into::into),
        ["restore", backup, directory, ref addresses @ ..] => {
            let nodes = Vec::from_iter((1..).zip(addresses.iter().copied()));
            Replicated::<Store>::restore(backup, directory, &nodes).map(drop).map_err(Into::into)
        }
        _ => Err(USAGE.into()),
    };
    result.map_err(|error| error.to_string())
}
