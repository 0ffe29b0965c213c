//! The real state and archive at their limits. The numbers of files and entries are real. A chunk is stored as 8 bytes,
//! history files shrink in proportion, and nothing is synced.

use std::{
    fs, io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Instant,
};

use anyhow::{Context as _, Result, ensure};
use benches::{
    Threshold::AtMost, filled_log, is_full_run, median, memory_bytes, millis, report_line,
    report_target, time,
};
use chat::{
    AccountId, Action, Body, Bytes, ChunkPosition, Command, FileAction, FileChunk, FileId, Genesis,
    NewFile, Posting, RequestId, SessionId, SetFileLimits, State, Target,
    limits::{ALL_FILES_BYTES_MAX, CHUNK_BYTES_MAX, FILE_BYTES_MAX, NEWEST_LEVEL},
};
use wal::{
    Archive, CheckpointId, Entry, EntryKind, File, FileLayer, Identity, IndexSet, Io, IoLayer, Log,
    Options, RealIo, RetainFilter,
};

use crate::kit::synthetic_chat::{ChatGenerator, START_US, TeamShape};

const MB: f64 = 1e6;
/// More than four, because one account may use a quarter of the storage.
const ACCOUNTS: u64 = 6;
const LARGE_FILE_CHUNKS: u64 = (100 << 20) / CHUNK_BYTES_MAX as u64;
/// A history file of this size has as many entries of 8 bytes as one of 48 MiB has chunks.
const FILE_BYTES: u64 = 4096 + 40 * ((48 << 20) / CHUNK_BYTES_MAX as u64);
const IDENTITY: Identity = Identity { cluster: 1, node: 1, store: 1 };

/// A state, and the users who send files to it.
struct Team {
    state: State,
    logins: Vec<(AccountId, SessionId)>,
    clock_us: u64,
}

impl Team {
    fn new() -> Result<Self> {
        let mut generator =
            ChatGenerator::after(1, TeamShape { accounts: ACCOUNTS, channels: 1, interval_us: 1 });
        let mut state =
            State::new(Genesis { owner_token_hash: Some([1; 32]), ..Genesis::default() });
        state.pass_level(1, NEWEST_LEVEL);
        for (index, (stamp_us, mut command)) in (2..2 * ACCOUNTS + 3).zip(&mut generator) {
            if let (2, Command::V1(chat::CommandV1 { body: Body::Register(first), .. })) =
                (index, &mut command)
            {
                first.invite = Some([1; 32]);
            }
            state.apply(index, stamp_us, &command).outcome?;
        }
        let logins = (0..ACCOUNTS).map(|who| generator.login(who)).collect();
        let mut team = Self { state, logins, clock_us: START_US };
        let (file_bytes, all_bytes) = (Some(FILE_BYTES_MAX), Some(ALL_FILES_BYTES_MAX));
        team.act(0, FileAction::SetLimits(SetFileLimits { file_bytes, all_bytes, keep: None }))?;
        Ok(team)
    }

    fn apply(&mut self, command: &Command) -> Result<u64> {
        let index = self.state.applied() + 1;
        self.state.apply(index, self.clock_us, command).outcome?;
        Ok(index)
    }

    fn command(&mut self, body: Body) -> Command {
        self.clock_us += 100_000;
        Command::new(RequestId::new(self.clock_us / 1_000, self.state.applied().into()), body)
    }

    fn act(&mut self, who: usize, action: FileAction) -> Result<u64> {
        let (account, session) = self.logins[who % self.logins.len()];
        let command = self.command(Body::Act { account, session, action: Action::File(action) });
        self.apply(&command)
    }

    /// Two users each send a file at the same time. Their chunks alternate, so that none form a run.
    fn send_two(&mut self, first: usize, chunks: u64, chunk_bytes: usize) -> Result<()> {
        let mut uploads = Vec::new();
        for who in [first, first + 1] {
            let (name, kind) = ("Screenshot 2026-01-01 093015.png".into(), "image/png".into());
            let about = NewFile { name, kind, bytes: chunks * chunk_bytes as u64, size: None };
            let file = FileId(self.act(who, FileAction::Begin(about))?);
            let (account, session) = self.logins[who % self.logins.len()];
            let (position, bytes) = (ChunkPosition::At(0), Bytes(vec![0; chunk_bytes]));
            let chunk = Body::FileChunk(FileChunk { account, session, file, position, bytes });
            uploads.push((who, file, self.command(chunk)));
        }
        for number in 0..chunks {
            for (.., command) in &mut uploads {
                if let Command::V1(chat::CommandV1 { body: Body::FileChunk(chunk), .. }) = command {
                    chunk.position = ChunkPosition::At(number * CHUNK_BYTES_MAX as u64);
                }
                self.apply(command)?;
            }
        }
        for (who, file, _) in uploads {
            let posting = Posting {
                to: Target::channel("channel0"),
                text: String::new(),
                reply_to: None,
                after_request: None,
                mentions: Vec::new(),
                everyone: false,
            };
            self.act(who, FileAction::Post { posting, files: vec![file] })?;
        }
        Ok(())
    }

    /// Returns the size of the checkpoint, and reports the time to write it and to read it.
    fn checkpoint_bytes(&self) -> Result<f64> {
        let mut bytes = Vec::new();
        let (written, result) = time(|| {
            self.state.write_checkpoint(&mut |chunk: &[u8]| {
                bytes.extend_from_slice(chunk);
                Ok::<_, !>(())
            })
        });
        result?;
        let (read, again) = time(|| State::read_checkpoint(bytes.chunks(1 << 20).map(Ok::<_, !>)));
        ensure!(again?.at_level(NEWEST_LEVEL) == self.state, "the checkpoint does not round-trip");
        let (listed, _) = time(|| self.live());
        let megabytes = bytes.len() as f64 / MB;
        report_line(&format!(
            "checkpoint of {megabytes:.0} MB: written in {written:.1?}, read at a restart in {read:.1?}; live \
             entries listed in {listed:.1?}"
        ));
        Ok(bytes.len() as f64)
    }

    fn live(&self) -> IndexSet {
        let files = self.state.live_files().collect();
        IndexSet::with_bulk(self.state.live_without_files().collect(), files)
    }
}

fn memory() -> Result<f64> {
    memory_bytes("self", "RssAnon")
}

pub(super) fn attachments() -> Result<()> {
    let (mut team, before) = (Team::new()?, memory()?);
    let count = if is_full_run() { 4_000_000 } else { 100 };
    for first in (0..count).step_by(2) {
        team.send_two(first, 1, 100)?;
    }
    let bytes = memory()? - before;
    let more = format!("with its message; {:.0} MB for {count}", bytes / MB);
    report_target("attachment: memory, B", bytes / count as f64, AtMost(400.0), &more);
    let each = team.checkpoint_bytes()? / count as f64;
    report_target("attachment: checkpoint, B", each, AtMost(400.0), "");
    Ok(())
}

pub(super) fn terabytes() -> Result<()> {
    let (mut team, before) = (Team::new()?, memory()?);
    let (count, chunks) = if is_full_run() { (40_000, LARGE_FILE_CHUNKS) } else { (20, 200) };
    for first in (0..count).step_by(2) {
        team.send_two(first, chunks, CHUNK_BYTES_MAX)?;
    }
    let terabytes = team.state.file_usage().bytes as f64 / 1e12;
    let more = format!("{terabytes:.1} TB in {count} files");
    report_target("state per TB, MB", (memory()? - before) / MB / terabytes, AtMost(30.0), &more);
    let per_terabyte = team.checkpoint_bytes()? / MB / terabytes;
    report_target("checkpoint per TB, MB", per_terabyte, AtMost(30.0), "");

    let (dir, mut live, last) = (tempfile::tempdir()?, team.live(), team.state.applied());
    let disk = Arc::new(Unsynced(RealIo::new(dir.path())?, Arc::default()));
    let mut opens = Vec::new();
    for upto in [last / 10, last] {
        transfer(&open(&disk)?, &live, upto)?;
        opens.push(measure_archive(&disk, &mut live, upto)?);
    }
    let (ratio, more) = (opens[1] / opens[0], "after reading from every file");
    report_target("ten times: open files", ratio, AtMost(1.5), more);
    Ok(())
}

fn open(disk: &Arc<Unsynced>) -> Result<Archive> {
    let options = Options { segment_bytes: FILE_BYTES * 4 / 3, ..Options::default() };
    Ok(Archive::open(Arc::<Unsynced>::clone(disk), IDENTITY, &options)?)
}

/// Extends the history as a state transfer does, which needs no log.
fn transfer(archive: &Archive, live: &IndexSet, upto: u64) -> Result<()> {
    const STEP: u64 = 4096;
    let mut staging =
        archive.stage(CheckpointId { index: upto, term: 1, bytes: 0, checksum: 0 })?;
    let payload = bytes::Bytes::from_static(b"8 bytes.");
    while staging.history_upto() < upto {
        let (after, last) = (staging.history_upto(), upto.min(staging.history_upto() + STEP));
        let entry = |index| Entry::new(index, 1, EntryKind::Command, payload.clone());
        staging.add(live, live.range(after + 1, last).map(entry).collect(), last)?;
    }
    ensure!(staging.adopt()?, "the transfer is complete");
    Ok(())
}

/// Reports the costs of opening the archive and of erasing one chunk. Returns the number of open descriptors.
fn measure_archive(disk: &Arc<Unsynced>, live: &mut IndexSet, upto: u64) -> Result<f64> {
    let log_dir = tempfile::tempdir()?;
    Log::create(
        &(Arc::new(RealIo::new(log_dir.path())?) as Arc<dyn Io>),
        IDENTITY,
        &filled_log::options(),
    )?;
    let reader = filled_log::open(log_dir.path())?.0.reader();
    let compact = |archive: &Archive, live: IndexSet| -> Result<f64> {
        let filter = RetainFilter { live: Arc::new(live), live_at: upto, upto: 0, erases: true };
        let (mut compaction, started) = (archive.compact(&reader, filter), Instant::now());
        while compaction.step(1 << 20)? {}
        ensure!(compaction.lost().next(0).is_none(), "no entry is lost");
        Ok(millis(started.elapsed()))
    };
    // This merges the small files of the transfer.
    compact(&open(disk)?, live.clone())?;
    let spans: Vec<f64> = (0..5).map(|_| millis(time(|| open(disk)).0)).collect();
    let archive = open(disk)?;
    for index in (1..upto).step_by(500).filter_map(|from| live.next(from)).filter(|it| *it <= upto)
    {
        archive.entry(index)?.context("a live entry is stored")?;
    }
    let descriptors = fs::read_dir("/proc/self/fd")?.count();
    let dead = live.range(upto / 2, upto).find(|index| live.is_bulk(*index)).context("a chunk")?;
    let without = |is_bulk| {
        live.range(0, u64::MAX).filter(|it| *it != dead && live.is_bulk(*it) == is_bulk).collect()
    };
    *live = IndexSet::with_bulk(without(false), without(true));
    let before = disk.1.load(Ordering::Relaxed);
    let erased = compact(&archive, live.clone())?;
    let written = disk.1.load(Ordering::Relaxed) - before;
    report_line(&format!(
        "{} files: opened in {:.0} ms, {descriptors} descriptors; erasing a chunk takes {erased:.0} ms, and writes one \
         history file and {} kB",
        disk.0.list()?.len(),
        median(&spans),
        written.saturating_sub(FILE_BYTES) / 1_000,
    ));
    Ok(descriptors as f64)
}

/// A directory that skips syncs, and counts the bytes written.
#[derive(Debug)]
struct Unsynced(RealIo, Arc<AtomicU64>);
#[derive(Debug)]
struct UnsyncedFile(Box<dyn File>, Arc<AtomicU64>);

impl IoLayer for Unsynced {
    fn below(&self) -> &dyn Io {
        &self.0
    }

    fn file(&self, _name: &str, below: Box<dyn File>) -> Box<dyn File> {
        Box::new(UnsyncedFile(below, Arc::clone(&self.1)))
    }

    fn sync_dir(&self) -> io::Result<()> {
        Ok(())
    }
}

impl FileLayer for UnsyncedFile {
    fn below(&self) -> &dyn File {
        &*self.0
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.1.fetch_add(bytes.len() as u64, Ordering::Relaxed);
        self.0.write_at(bytes, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }
}
