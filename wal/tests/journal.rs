//! The log's front on a real disk, as another program uses it. `cargo test-portable` runs this on the fallback.

#[expect(dead_code, reason = "the test calls `serve` instead of `main`")]
#[path = "../examples/journal_store.rs"]
mod journal_store;

use std::{
    assert_matches,
    collections::BTreeMap,
    env, fs,
    io::{BufRead as _, BufReader, Write as _},
    path::Path,
    pin::Pin,
    process::{Command, Stdio},
    sync::Arc,
    task::{Context, Poll, Waker},
    thread,
};

use wal::{Identity, Io, Journal, JournalError, Log, Options, RealIo};

const RECORD_BYTES_MAX: usize = 4 << 10;

/// Opens with limits at which segments fill, the queue overflows and reads go to the disk.
fn open(dir: &Path) -> Result<Journal, JournalError> {
    Journal::open_with(
        dir,
        Options {
            segment_bytes: 128 << 10,
            entry_bytes_max: RECORD_BYTES_MAX,
            queue_bytes_max: 4 << 10,
            tail_cache_bytes: 0,
            ..Options::default()
        },
    )
}

#[test]
fn records_of_many_threads_are_recovered_at_their_indexes() {
    let dir = tempfile::tempdir().unwrap();
    let journal = open(dir.path()).unwrap();
    let append = |number| {
        let record = format!("{number:2000}");
        (journal.append(&record).unwrap(), record.into())
    };
    let mut written: BTreeMap<u64, bytes::Bytes> = thread::scope(|scope| {
        let threads: [_; 16] = std::array::from_fn(|at| {
            scope.spawn(move || Vec::from_iter((at * 50..at * 50 + 50).map(append)))
        });
        threads.into_iter().flat_map(|it| it.join().unwrap()).collect()
    });
    let first = journal.drop_before(200).unwrap();
    assert!((2..=200).contains(&first), "{first}");
    drop(journal);
    let journal = open(dir.path()).unwrap();
    assert_eq!(journal.indexes(), first..801);
    assert!(journal.read_from(first).map(Result::unwrap).eq(written.split_off(&first)));
    assert_matches!(journal.read_from(1).next(), Some(Err(JournalError::OutOfRange { .. })));
}

#[test]
fn pushed_records_are_kept_whether_or_not_they_are_waited_for() {
    let dir = tempfile::tempdir().unwrap();
    let journal = open(dir.path()).unwrap();
    let record = |index: u64| format!("{index:300}");
    // These overflow the queue many times.
    let mut tickets: Vec<_> = (1..=900).map(|it| journal.push(record(it)).unwrap()).collect();
    let mut last = tickets.pop().unwrap();
    assert_eq!((last.index(), tickets.pop().unwrap().wait().unwrap()), (900, 899));
    let awaited = loop {
        match Pin::new(&mut last).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(index) => break index.unwrap(),
            Poll::Pending => thread::yield_now(),
        }
    };
    assert_eq!((awaited, journal.indexes()), (900, 1..901));
    let too_large = journal.push([0; RECORD_BYTES_MAX + 1]);
    assert_matches!(too_large, Err(JournalError::TooLarge { .. }));
    journal.push(record(901)).unwrap();
    drop(journal);

    let (journal, mut next) = (open(dir.path()).unwrap(), 5);
    let mut visit = |index, bytes: &[u8]| {
        assert_eq!((index, bytes), (next, record(next).as_bytes()));
        next += 1;
        Ok::<_, JournalError>(())
    };
    journal.scan(5, &mut visit).unwrap();
    journal.scan(902, &mut visit).unwrap();
    journal.drop_before(900).unwrap();
    for index in [0, 1, 903] {
        assert_matches!(journal.scan(index, &mut visit), Err(JournalError::OutOfRange { .. }));
    }
    assert_eq!(next, 902);
    let refused = journal.scan(900, |_, _| Err(Box::<dyn std::error::Error>::from("refused")));
    assert_eq!(refused.unwrap_err().to_string(), "refused");
}

#[test]
fn mistakes_are_errors_and_change_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let journal = open(dir.path()).unwrap();
    let large = [0; RECORD_BYTES_MAX + 1];
    assert_matches!(journal.append_all([&b"a"[..], &large]), Err(JournalError::TooLarge { .. }));
    assert_eq!(journal.append_all([""; 0]).unwrap(), 1..1);
    assert_eq!(journal.append_all([&large[1..], b""]).unwrap(), 1..3);
    assert_eq!(journal.read_from(3).count(), 0);
    for index in [0, 4, u64::MAX] {
        assert_matches!(
            Vec::from_iter(journal.read_from(index))[..],
            [Err(JournalError::OutOfRange { .. })]
        );
    }
    assert_matches!(journal.drop_before(4), Err(JournalError::OutOfRange { .. }));
    assert_matches!(open(dir.path()), Err(JournalError::Locked(_)));
    assert_matches!(open(&dir.path().join("no/parent")), Err(JournalError::Storage(_)));

    let other = tempfile::tempdir().unwrap();
    let io: Arc<dyn Io> = Arc::new(RealIo::new(other.path()).unwrap());
    Log::create(&io, Identity { cluster: 1, node: 1, store: 1 }, &Options::default()).unwrap();
    assert_matches!(open(other.path()), Err(JournalError::NotAJournal(_)));
}

#[test]
fn unrelated_files_with_the_names_of_a_journal_are_kept() {
    let after_zeros = [&[0; 200_000][..], b"data"].concat();
    let cases: [(&str, &[u8]); 4] = [
        ("MANIFEST", b"include README.md\n"),
        ("MANIFEST", &after_zeros),
        ("VOTE", b"yes"),
        ("seg-00000000000000000007.wal", b"of another program"),
    ];
    for (name, contents) in cases {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(name);
        fs::write(&path, contents).unwrap();
        let error = open(dir.path()).unwrap_err();
        assert_matches!(&error, JournalError::ForeignFile(found) if *found == path);
        assert_eq!(fs::read(&path).unwrap(), contents);
        assert_eq!(fs::read_dir(&dir).unwrap().count(), 1);
    }
}

#[test]
fn an_interrupted_creation_is_repeated() {
    for manifest_bytes in [0, 4096, 128 << 10] {
        let dir = tempfile::tempdir().unwrap();
        let io: Arc<dyn Io> = Arc::new(RealIo::new(dir.path()).unwrap());
        Log::create(&io, Identity { cluster: 0, node: 0, store: 1 }, &Options::default()).unwrap();
        fs::write(dir.path().join("MANIFEST"), vec![0; manifest_bytes]).unwrap();
        fs::write(dir.path().join("notes.txt"), "unrelated").unwrap();
        assert_eq!(open(dir.path()).unwrap().append("first").unwrap(), 1);
        assert!(dir.path().join("notes.txt").exists());
    }
}

#[test]
fn a_corrupt_record_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    let journal = open(dir.path()).unwrap();
    journal.append_all(["first", "second"]).unwrap();
    journal.close().unwrap();
    for path in fs::read_dir(&dir).unwrap().map(|file| file.unwrap().path()) {
        let mut bytes = fs::read(&path).unwrap();
        if let Some(at) = bytes.windows(5).position(|it| it == b"first") {
            bytes[at] ^= 1;
            fs::write(path, bytes).unwrap();
        }
    }
    let read = open(dir.path()).and_then(|it| it.read_from(1).collect::<Result<Vec<_>, _>>());
    assert_matches!(read, Err(JournalError::Corrupt { .. }));
}

#[test]
fn the_example_loses_nothing_when_it_is_killed() {
    // The test starts its own program again, to run the example in a process that it can kill.
    if let Some(dir) = env::var_os("KEY_VALUE_DIR") {
        return journal_store::serve(dir.as_ref()).unwrap();
    }
    let (dir, mut acknowledged) = (tempfile::tempdir().unwrap(), 0);
    let pair = |number: usize| format!("key{number}={number:500}");
    for round in 0..20 {
        let mut command = Command::new(env::current_exe().unwrap());
        command.args(["--quiet", "the_example_loses_nothing"]).env("KEY_VALUE_DIR", dir.path());
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines().map(Result::unwrap);
        let mut replies = lines.filter(|line| line.starts_with("key"));
        let reads = (0..acknowledged).map(|number| format!("key{number}"));
        // The surplus keeps the example busy until it is killed.
        let input: Vec<_> = reads.chain((acknowledged..acknowledged + 80).map(pair)).collect();
        let mut stdin = child.stdin.take().unwrap();
        let feeder = thread::spawn(move || (writeln!(stdin, "{}", input.join("\n")), stdin));
        acknowledged += 20 + round;
        (0..acknowledged).for_each(|number| assert_eq!(replies.next(), Some(pair(number))));
        child.kill().unwrap();
        child.wait().unwrap();
        drop(feeder.join().unwrap());
    }
    assert!(open(dir.path()).unwrap().indexes().start > 1, "checkpoints have dropped records");
}
