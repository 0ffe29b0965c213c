//! A node of raft-rs over a synced raft-engine, connected by TCP, with or without TLS.
//!
//! It is tuned as their documentation advises. Proposals, appends and writes are batched. The leader sends an append
//! before its own sync, so that all syncs run in parallel. Log files are prefilled and recycled, and commit indexes
//! travel with the next append. Recent entries are read from memory, and nothing is compressed.

mod network;
mod tls;

use std::{
    collections::VecDeque,
    env, fs,
    net::SocketAddr,
    path::Path,
    process,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
        mpsc::{Receiver, SyncSender, sync_channel},
    },
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result};
use benches::replicated::{Cluster, Host, NODES, Node, serve};
use raft::{
    RawNode, StateRole,
    eraftpb::{Entry, HardState, Message, MessageType},
    storage::MemStorage,
};
use raft_engine::{Engine, LogBatch, ReadableSize};
use replicated_log::{COMMAND_BYTES_MAX, shared_entry::{self, Commands}};
use tokio::sync::oneshot;

use self::network::Network;
use crate::{raft_engine_adapter::Entries, sync_files};

/// The first argument of a node's process.
const ROLE: &str = "raft-rs-node";
const GROUP: u64 = 1;
const TICK: Duration = Duration::from_millis(50);
/// The log is compacted after about as many bytes as Holdfast has between two checkpoints.
const COMPACT_BYTES: u64 = 40 << 20;
/// The capacity of each queue, which the proposals in flight never reach.
const QUEUE_MAX: usize = 16_384;

/// A way to run raft-rs.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Variant {
    /// The Raft thread syncs, which saves two wake-ups.
    InlineSyncs,
    /// Another thread syncs, so that the Raft thread goes on meanwhile.
    SyncThread,
    /// The same, over mutual TLS.
    Tls,
    /// That, and the commands of one step share entries, packed by Holdfast's code.
    TlsAndPacking,
}

const VARIANTS: [Variant; 4] = [Variant::InlineSyncs, Variant::SyncThread, Variant::Tls, Variant::TlsAndPacking];

enum Input {
    Propose(Vec<u8>, oneshot::Sender<u64>),
    Message(Message),
    /// The `Ready` with this number is durable, so these messages may be sent.
    Persisted(u64, Vec<Message>),
}

/// What one `Ready` has to persist.
struct Write {
    number: u64,
    entries: Vec<Entry>,
    hard_state: Option<HardState>,
    must_sync: bool,
    messages: Vec<Message>,
}

struct Handle {
    inputs: SyncSender<Input>,
    is_leader: Arc<AtomicBool>,
}

impl Node for Handle {
    fn is_leader(&self) -> bool {
        self.is_leader.load(Ordering::Relaxed)
    }

    async fn propose(&self, command: Vec<u8>) -> Result<()> {
        let (responder, response) = oneshot::channel();
        self.inputs.send(Input::Propose(command, responder)).ok().context("the node has ended")?;
        response.await?;
        Ok(())
    }
}

/// Starts three nodes below `dir`.
pub fn start(hosts: Vec<Host>, dir: &Path, variant: Variant) -> Result<Cluster> {
    let addresses: Vec<String> = hosts.iter().map(|host| host.address.to_string()).collect();
    let dir = tempfile::tempdir_in(dir)?;
    tls::create_identity(dir.path())?;
    Cluster::start(dir, hosts, &[ROLE, &format!("{variant:?}"), &addresses.join(",")])
}

/// In a process that [`start`] has started, runs the node and exits.
pub fn serve_if_requested() -> Result<()> {
    if let [_, role, variant, addresses, id, dir] = &env::args().collect::<Vec<_>>()[..]
        && role == ROLE
    {
        let addresses = addresses.split(',').map(str::parse).collect::<Result<Vec<_>, _>>()?;
        let variant = VARIANTS.into_iter().find(|it| format!("{it:?}") == *variant).context("no such variant")?;
        let handle = open(id.parse()?, &addresses, dir.as_ref(), variant)?;
        serve(async { Ok(handle) })?;
        process::exit(0);
    }
    Ok(())
}

fn open(id: u64, addresses: &[SocketAddr], dir: &Path, variant: Variant) -> Result<Handle> {
    fs::create_dir_all(dir)?;
    let engine = Arc::new(Engine::open(raft_engine::Config {
        dir: dir.display().to_string(),
        target_file_size: ReadableSize::mb(64),
        prefill_for_recycle: true,
        prefill_limit: Some(ReadableSize::mb(256)),
        // Files are reused only beyond this size. The default of 10 GB is slower, and fills a disk.
        purge_threshold: ReadableSize::mb(512),
        batch_compression_threshold: ReadableSize(0),
        ..raft_engine::Config::default()
    })?);
    // Rotate to a prefilled file.
    engine.purge_manager().must_rewrite_append_queue(None, Some(1));
    sync_files(dir)?;
    let config = raft::Config {
        // Node 1 stays the leader, also if the machine stalls.
        election_tick: if id == 1 { 10 } else { 1_000 },
        heartbeat_tick: 1,
        max_size_per_msg: 1 << 20,
        batch_append: true,
        skip_bcast_commit: true,
        ..raft::Config::new(id)
    };
    let storage = MemStorage::new_with_conf_state((1..=NODES as u64, []));
    let raft = RawNode::new(&config, storage, &slog::Logger::root(slog::Discard, slog::o!()))?;
    let (inputs, queue) = sync_channel(QUEUE_MAX);
    let encrypts = matches!(variant, Variant::Tls | Variant::TlsAndPacking);
    let tls = encrypts.then(|| tls::Configs::read(&dir.join("../.."))).transpose()?;
    let network = Network::start(id, addresses, &inputs, tls)?;
    let writes = (variant != Variant::InlineSyncs).then(|| {
        let (writes, queue) = sync_channel(QUEUE_MAX);
        let (engine, inputs) = (Arc::clone(&engine), inputs.clone());
        spawn(move || {
            loop {
                let writes = [queue.recv()?].into_iter().chain(queue.try_iter()).collect();
                let (number, messages) = persist(&engine, writes)?;
                inputs.send(Input::Persisted(number, messages)).ok().context("no Raft thread")?;
            }
        });
        writes
    });
    let is_leader = Arc::<AtomicBool>::default();
    let handle = Handle { inputs, is_leader: Arc::clone(&is_leader) };
    let (waiting, sum, compacted, packs) = (VecDeque::new(), 0, 0, variant == Variant::TlsAndPacking);
    let mut driver = Driver { raft, engine, network, writes, packs, waiting, is_leader, sum, compacted };
    spawn(move || driver.run(&queue));
    Ok(handle)
}

/// Starts a thread whose failure ends the process, and so the benchmark.
fn spawn(work: impl FnOnce() -> Result<()> + Send + 'static) {
    thread::spawn(move || {
        if let Err(error) = work() {
            eprintln!("raft-rs: {error:#}");
            process::exit(1);
        }
    });
}

/// Writes one batch with one sync. Returns the last number, and the messages that waited for it.
fn persist(engine: &Engine, writes: Vec<Write>) -> Result<(u64, Vec<Message>)> {
    let (mut batch, mut must_sync) = (LogBatch::default(), false);
    let (mut number, mut messages) = (0, Vec::new());
    for mut write in writes {
        batch.add_entries::<Entries>(GROUP, &write.entries)?;
        if let Some(hard_state) = &write.hard_state {
            batch.put_message(GROUP, b"state".to_vec(), hard_state)?;
        }
        (number, must_sync) = (write.number, must_sync || write.must_sync);
        messages.append(&mut write.messages);
    }
    if must_sync {
        engine.write(&mut batch, true)?;
    }
    Ok((number, messages))
}

fn pack(mut entries: &[Entry]) -> Vec<Entry> {
    let mut packed = Vec::new();
    while let Some(first) = entries.first() {
        let shared = shared_entry::pack(entries.iter().map(|it| &it.data[..]), COMMAND_BYTES_MAX);
        let (count, data) = shared.unwrap_or_else(|| (1, first.data.clone()));
        packed.push(Entry { data, ..Entry::default() });
        entries = &entries[count..];
    }
    packed
}

struct Driver {
    raft: RawNode<MemStorage>,
    engine: Arc<Engine>,
    network: Network,
    /// The queue of the thread for syncs, if there is one.
    writes: Option<SyncSender<Write>>,
    packs: bool,
    /// The proposers, in the order of their commands.
    waiting: VecDeque<oneshot::Sender<u64>>,
    is_leader: Arc<AtomicBool>,
    sum: u64,
    /// The sum at the last compaction.
    compacted: u64,
}

impl Driver {
    fn run(&mut self, queue: &Receiver<Input>) -> Result<()> {
        let mut tick_at = Instant::now() + TICK;
        loop {
            let first = queue.recv_timeout(tick_at.saturating_duration_since(Instant::now()));
            let mut proposal = Message { from: self.raft.raft.id, ..Message::default() };
            proposal.set_msg_type(MessageType::MsgPropose);
            for input in first.into_iter().chain(queue.try_iter()) {
                match input {
                    Input::Propose(command, responder) => {
                        proposal.entries.push(Entry { data: command.into(), ..Entry::default() });
                        self.waiting.push_back(responder);
                    }
                    Input::Message(message) => self.raft.step(message)?,
                    Input::Persisted(number, messages) => self.persisted(number, messages)?,
                }
            }
            if self.packs {
                proposal.entries = pack(&proposal.entries).into();
            }
            if !proposal.entries.is_empty() {
                self.raft.step(proposal)?;
            }
            if Instant::now() >= tick_at {
                tick_at = Instant::now() + TICK;
                self.raft.tick();
                self.compact()?;
                self.is_leader.store(self.raft.raft.state == StateRole::Leader, Ordering::Relaxed);
            }
            while self.raft.has_ready() {
                self.handle_ready()?;
            }
        }
    }

    fn handle_ready(&mut self) -> Result<()> {
        let mut ready = self.raft.ready();
        self.network.send(ready.take_messages())?;
        for entry in ready.take_committed_entries().iter().filter(|entry| !entry.data.is_empty()) {
            match Commands::of(&entry.data).filter(|_| self.packs) {
                Some(mut commands) => commands.try_for_each(|command| self.apply(command))?,
                None => self.apply(&entry.data)?,
            }
        }
        self.raft.store().wl().append(ready.entries())?;
        let write = Write {
            number: ready.number(),
            hard_state: ready.hs().cloned(),
            must_sync: ready.must_sync(),
            entries: ready.take_entries(),
            messages: ready.take_persisted_messages(),
        };
        self.raft.advance_append_async(ready);
        self.raft.advance_apply();
        match &self.writes {
            // A `Ready` that needs no sync and releases no message need not be reported.
            Some(_) if !write.must_sync && write.messages.is_empty() => Ok(()),
            Some(writes) => writes.send(write).ok().context("no thread for syncs"),
            None => {
                let (number, messages) = persist(&self.engine, vec![write])?;
                self.persisted(number, messages)
            }
        }
    }

    fn apply(&mut self, command: &[u8]) -> Result<()> {
        self.sum += command.len() as u64;
        let Some(responder) = self.waiting.pop_front() else { return Ok(()) };
        responder.send(self.sum).ok().context("a proposer has left")
    }

    fn persisted(&mut self, number: u64, messages: Vec<Message>) -> Result<()> {
        self.raft.on_persist_ready(number);
        self.network.send(messages)
    }

    /// Drops the entries that every node has. There are no snapshots, so this costs less than a checkpoint.
    fn compact(&mut self) -> Result<()> {
        let raft = &self.raft.raft;
        let peers = raft.prs().iter().filter(|_| raft.state == StateRole::Leader);
        let upto = peers.map(|(_, peer)| peer.matched).fold(raft.raft_log.applied, u64::min);
        if self.sum >= self.compacted + COMPACT_BYTES && upto > 0 {
            self.compacted = self.sum;
            self.raft.store().wl().compact(upto - 1)?;
            let engine = Arc::clone(&self.engine);
            spawn(move || {
                engine.compact_to(GROUP, upto - 1);
                Ok(engine.purge_expired_files().map(drop)?)
            });
        }
        Ok(())
    }
}
