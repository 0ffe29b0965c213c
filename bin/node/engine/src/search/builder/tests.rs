//! Tests that the index rules out the right messages and keeps no deleted words.

mod scan;

use chat::{
    AccountId, Action, Body, ChunkPosition, Command, FileAction, FileChunk, FileId, ImageAction,
    MessageId, NewFile, Register, RequestId, SessionId, State, Target,
};
use proptest::prelude::*;
use tempfile::TempDir;
use wal::{Entry, EntryKind, Op};

use super::*;
use crate::{
    fold::fold_into,
    search::{Filters, Query, Words, postings::put_varint},
    test_log,
};

const SECRET: &str = "xylophone";

const ANN: (AccountId, SessionId) = (AccountId(2), SessionId(2));

fn as_ann(action: Action) -> Body {
    Body::Act { account: ANN.0, session: ANN.1, action }
}

fn send(text: &str) -> Body {
    let (to, text) = (Target::user("ann"), text.to_owned());
    as_ann(Action::Send { to, text, reply_to: None, after_request: None })
}

fn delete(id: u64) -> Body {
    as_ann(Action::Delete { message: MessageId(id) })
}

/// Builds a chat on a new log that contains `texts` and then deletes the messages in `deleted_ids`.
fn sources(dir: &TempDir, texts: &[String], deleted_ids: &[u64]) -> (Sources, wal::Log) {
    let sends = texts.iter().map(|text| send(text));
    sources_of(dir, sends.chain(deleted_ids.iter().copied().map(delete)))
}

/// Builds a chat in which Ann runs these commands, starting at entry 3.
fn sources_of(dir: &TempDir, commands: impl Iterator<Item = Body>) -> (Sources, wal::Log) {
    let log_dir = tempfile::tempdir_in(dir.path()).unwrap().keep();
    let mut log = test_log::create(&log_dir, test_log::options());
    let store = test_log::store(&log_dir, &log);
    let mut state = State::new(chat::Genesis::default());
    let register = Register {
        name: "ann".to_owned(),
        password_hash: "$argon2id$".to_owned(),
        invite: None,
        token_hash: [1; 32],
    };
    let bodies = std::iter::once(Body::Register(register)).chain(commands);
    state.pass_level(1, chat::limits::NEWEST_LEVEL);
    let first = Entry::new(1, 1, EntryKind::NoOp, bytes::Bytes::new());
    let now_us = 1_767_225_600_000_000_u64;
    let entries = (2..).zip(bodies).map(|(index, body)| {
        let command = Command::new(RequestId::new(now_us / 1_000, index.into()), body);
        let payload = [&(now_us + index).to_le_bytes()[..], &command.encode()].concat();
        Entry::new(index, 1, EntryKind::Command, payload.into())
    });
    let entries: Vec<Entry> = entries.collect();
    fold_into(&mut state, &entries).unwrap();
    let all = std::iter::once(first).chain(entries).collect();
    log.stage(1, Op::Append(all));
    log.write().unwrap();
    log.sync().unwrap();
    let fold = test_log::fold_at(state);
    let data_dir = dir.path().to_owned();
    let (has_space, is_ready) = (Box::new(|| true), Box::new(|| true));
    (Sources { data_dir, log: 5, fold: Arc::new(fold), store, has_space, is_ready }, log)
}

fn texts() -> Vec<String> {
    let text = |at: usize| match at {
        700 => format!("the {SECRET} is here"),
        _ => format!("line {at} {}", "of many words ".repeat(10)),
    };
    (0..2_000).map(text).collect()
}

/// Returns a builder that is never stopped.
fn opened(sources: Sources) -> Builder {
    let (stop, stopped) = sync_channel(0);
    mem::forget(stop);
    let mut builder = Builder::new(sources, TextIndex::default(), stopped);
    builder.open().unwrap();
    builder
}

/// Returns a builder with an up-to-date index.
fn built(sources: Sources) -> Builder {
    let mut builder = opened(sources);
    while builder.work().unwrap() {}
    builder
}

fn words(query: &str) -> Words {
    Query::parse(query, Filters::default()).unwrap().words
}

/// Returns the indexes of the candidate messages.
fn candidates(builder: &Builder, query: &str) -> Vec<u64> {
    let mut filter = builder.index.candidate_filter(&words(query));
    (3..2_003).filter(|index| filter.may_match(&(*index..=*index))).collect()
}

fn files(dir: &TempDir) -> Vec<PathBuf> {
    let found = fs::read_dir(dir.path().join(DIRECTORY)).unwrap();
    found.map(|entry| entry.unwrap().path()).collect()
}

fn has_secret(dir: &TempDir) -> bool {
    let has = |bytes: Vec<u8>| bytes.windows(SECRET.len()).any(|it| it == SECRET.as_bytes());
    files(dir).iter().any(|path| has(fs::read(path).unwrap()))
}

#[test]
fn range_is_a_candidate_if_any_of_its_messages_is() {
    let dir = tempfile::tempdir().unwrap();
    let (sources, _log) = sources(&dir, &texts(), &[]);
    let builder = built(sources);
    let mut filter = builder.index.candidate_filter(&words(SECRET));
    let candidates: Vec<u64> = (0..2_003).filter(|at| filter.may_match(&(*at..=*at))).collect();
    for first in (0..2_003).step_by(97) {
        for last in (0..2_003).step_by(61) {
            let has_one = candidates.iter().any(|at| (first..=last).contains(at));
            assert_eq!(filter.may_match(&(first..=last)), has_one, "{first} to {last}");
        }
    }
    assert!(filter.may_match(&(9..=100_000)), "unindexed entries are candidates");
}

#[test]
fn index_rules_out_most_messages() {
    let dir = tempfile::tempdir().unwrap();
    let (sources, _log) = sources(&dir, &texts(), &[]);
    let builder = built(sources);
    let found = candidates(&builder, SECRET);
    assert!(found.contains(&703) && found.len() < 300, "{} texts", found.len());
    assert_eq!(candidates(&builder, "words").len(), 2_000);
    assert_eq!(candidates(&builder, "nowhere").len(), 0);
}

#[test]
fn only_messages_with_a_link_are_candidates_for_that_filter() {
    let (dir, mut texts) = (tempfile::tempdir().unwrap(), texts());
    texts[5] = "`https://example.org` is code".to_owned();
    let (without, _log) = sources(&dir, &texts, &[]);
    assert_eq!(candidates(&built(without), "has:link").len(), 0);

    let links = [(100, "see WWW.example.org"), (900, "http://a.org"), (1_700, "[a](mailto:b@c.d)")];
    for (at, text) in links {
        assert!(words("has:link").all_match(text), "{text}");
        texts[at] = text.to_owned();
    }
    let dir = tempfile::tempdir().unwrap();
    let (with, _log) = sources(&dir, &texts, &[]);
    let builder = built(with);
    let found = candidates(&builder, "has:link");
    assert!(
        [103, 903, 1_703].iter().all(|it| found.contains(it)) && found.len() < 100,
        "{found:?}"
    );
    assert_eq!(candidates(&builder, "-has:link").len(), 2_000);
}

#[test]
fn no_segment_keeps_a_deleted_word() {
    let dir = tempfile::tempdir().unwrap();
    let (before, _log) = sources(&dir, &texts(), &[]);
    built(before);
    assert!(has_secret(&dir));
    let (after, _log) = sources(&dir, &texts(), &[703]);
    let builder = built(after);
    assert!(!has_secret(&dir));
    assert_eq!(candidates(&builder, SECRET).len(), 0);
    assert_eq!(
        candidates(&builder, "words").len(),
        2_000,
        "the remaining messages are indexed again"
    );
}

#[test]
fn new_avatar_does_not_mask_a_deleted_message() {
    let (name, kind) = ("ann.png".to_owned(), "image/png".to_owned());
    let begin =
        as_ann(Action::File(FileAction::Begin(NewFile { name, kind, bytes: 1, size: None })));
    let ((account, session), file, bytes) = (ANN, FileId(3), chat::Bytes(vec![7]));
    let chunk = Body::FileChunk(FileChunk {
        account,
        session,
        file,
        position: ChunkPosition::At(0),
        bytes,
    });
    let mut commands = vec![begin, chunk];
    commands.extend(texts().iter().map(|text| send(text)));
    let dir = tempfile::tempdir().unwrap();
    let (before, _log) = sources_of(&dir, commands.iter().cloned());
    built(before);
    assert!(has_secret(&dir));
    commands
        .extend([as_ann(Action::Image(ImageAction::SetAvatar { file: Some(file) })), delete(705)]);
    let (after, _log) = sources_of(&dir, commands.into_iter());
    assert_eq!(after.fold.state().live().count(), 2_000, "one message fewer, one avatar more");
    built(after);
    assert!(!has_secret(&dir));
}

#[cfg(target_os = "linux")] // Other systems have no `/dev/full`.
#[test]
fn failed_segment_write_leaves_no_file() {
    let dir = tempfile::tempdir().unwrap();
    let (sources, _log) = sources(&dir, &texts(), &[]);
    let mut builder = opened(sources);
    let first = dir.path().join(DIRECTORY).join(format!("1.{EXTENSION}"));
    std::os::unix::fs::symlink("/dev/full", first).unwrap();
    std::assert_matches!(builder.work(), Err(BuildError::Disk(_)));
    assert_eq!(files(&dir).len(), 0);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]

    /// Builds the index in steps with edits and deletions in between, and queries both the stale and the updated
    /// index after each.
    #[test]
    fn index_has_no_false_negatives(
        steps in prop::collection::vec(
            prop::collection::vec((0..20_u8, any::<u16>(), "([a-fäß]{2,6}|[会议室]{1,3}|⭐)( [a-f]{3,9}){0,9}"), 800..1_000),
            1..4,
        ),
        queries in prop::collection::vec("[a-fäß]{2,5}|[会议室⭐]{1,2}|\"[a-f]{3} [a-f]{3}\"|[a-f]{3} [a-f]{4}", 12),
    ) {
        let (dir, mut commands) = (tempfile::tempdir().unwrap(), Vec::new());
        let mut index = TextIndex::default();
        for step in steps {
            for (kind, choice, text) in step {
                let earlier = 3 + u64::from(choice) % (commands.len() as u64 + 1);
                commands.push(match kind {
                    0 => delete(earlier),
                    1 => as_ann(Action::Edit { message: MessageId(earlier), text }),
                    _ => send(&text),
                });
            }
            let (sources, _log) = sources_of(&dir, commands.iter().cloned());
            let live: Vec<u64> = sources.fold.state().texts().collect();
            let stale = mem::replace(&mut index, built(sources).index);
            prop_assert!(!index.segments().is_empty());
            for (query, words) in queries.iter().map(|query| (query, words(query))) {
                let mut filter = [stale.candidate_filter(&words), index.candidate_filter(&words)];
                for at in &live {
                    let body = commands[usize::try_from(*at).unwrap() - 3].clone();
                    let command = Command::new(RequestId::new(1, 1), body);
                    if words.all_match(command.text().unwrap()) {
                        let is_candidate = filter.iter_mut().all(|it| it.may_match(&(*at..=*at)));
                        prop_assert!(is_candidate, "{query} at {at}");
                    }
                }
            }
        }
    }
}

#[test]
fn checkpoint_after_a_deletion_skips_the_backoff() {
    let dir = tempfile::tempdir().unwrap();
    let (before, _log) = sources(&dir, &texts(), &[]);
    let mut builder = built(before);
    builder.backoff_until = Instant::now() + Duration::from_secs(3_600);
    let (after, _log) = sources(&dir, &texts(), &[703]);
    builder.sources = after;
    assert!(!builder.work().unwrap() && has_secret(&dir), "nothing triggers a validation");
    let archive = &builder.sources.store.archive;
    archive.begin_checkpoint(2_004, 1).unwrap().finish().unwrap();
    builder.work().unwrap();
    assert!(!has_secret(&dir));
}

#[test]
fn new_messages_neither_recount_nor_discard_a_full_segment() {
    let dir = tempfile::tempdir().unwrap();
    let (before, _log) = sources(&dir, &texts(), &[]);
    let mut builder = built(before);
    let mut full = SegmentFile::open(files(&dir).remove(0), builder.seed).unwrap().unwrap();
    full.range.bytes = SEGMENT_BYTES as u64;
    builder.index.set(vec![Arc::new(full)]);
    let (after, _log) = sources(&dir, &[texts(), texts()].concat(), &[5]);
    (builder.sources, builder.backoff_until) = (after, Instant::now());
    while builder.work().unwrap() {}
    assert!(builder.index.segments().iter().map(|it| it.range.bodies).eq([2_000, 2_000]));
    let counted = builder.snapshot_for_counting(builder.complete_upto).unwrap();
    assert_eq!(counted.count(1, u64::MAX), 2_000);
}

#[test]
fn segment_of_an_older_format_is_rebuilt() {
    let dir = tempfile::tempdir().unwrap();
    let (sources, _log) = sources(&dir, &texts(), &[]);
    // Version 4 of this log's index: its range, one block, and the single term `obsolete`.
    let mut body = Vec::new();
    let last = crc32fast::hash(&sources.store.pick(&[2_002]).unwrap()[0].payload);
    [0, 2_002, 2_000, 2_002, last.into(), 9].into_iter().for_each(|it| put_varint(&mut body, it));
    for section in [&3_u64.to_le_bytes()[..], b"\nobsolete\n", &1_u64.to_le_bytes(), &[1, 0]] {
        put_varint(&mut body, section.len() as u64);
        body.extend_from_slice(section);
    }
    let crc = crc32fast::hash(&[&sources.log.to_le_bytes()[..], &body].concat());
    let old = dir.path().join(DIRECTORY).join(format!("1.{EXTENSION}"));
    fs::create_dir(dir.path().join(DIRECTORY)).unwrap();
    fs::write(&old, [&b"HFsearch\x04\0\0\0"[..], &crc.to_le_bytes(), &body].concat()).unwrap();

    let mut builder = opened(sources);
    assert!(!old.exists(), "its words are erased");
    assert_eq!(candidates(&builder, SECRET).len(), 2_000, "searches scan meanwhile");
    while builder.work().unwrap() {}
    assert!(candidates(&builder, SECRET).contains(&703));
    assert_eq!(candidates(&builder, "obsolete").len(), 0);
}

#[test]
fn segment_that_is_corrupted_while_open_is_scanned_and_rebuilt() {
    let dir = tempfile::tempdir().unwrap();
    let (sources, _log) = sources(&dir, &texts(), &[]);
    let mut builder = built(sources);
    let path = files(&dir).remove(0);
    let mut bytes = fs::read(&path).unwrap();
    let at = memchr::memmem::find(&bytes, SECRET.as_bytes()).unwrap();
    bytes[at] ^= 1;
    fs::write(&path, bytes).unwrap();
    assert_eq!(candidates(&builder, SECRET).len(), 2_000);
    while builder.work().unwrap() {}
    let found = candidates(&builder, SECRET);
    assert!(found.contains(&703) && found.len() < 300, "{} texts", found.len());
}

#[test]
fn range_may_span_segments_and_gaps() {
    let (dir, index) = (tempfile::tempdir().unwrap(), TextIndex::default());
    let segments = [(0, "old"), (10, "hay"), (20, "hay"), (40, "new")].map(|(after, text)| {
        let mut builder = SegmentBuilder::after(after);
        builder.push(after + 1, 0, text);
        let path = dir.path().join(after.to_string());
        fs::write(&path, builder.finish(after + 10, 0).1).unwrap();
        Arc::new(SegmentFile::open(path, 0).unwrap().unwrap())
    });
    index.set(segments.into());
    let mut filter = index.candidate_filter(&words("old"));
    for (first, last) in (1..55).flat_map(|first| (first..55).map(move |last| (first, last))) {
        let expected = (first..=last).any(|at| !matches!(at, 11..=30 | 41..=50));
        assert_eq!(filter.may_match(&(first..=last)), expected, "{first} to {last}");
    }
}

#[test]
fn valid_segments_are_reused_and_invalid_ones_rebuilt() {
    let dir = tempfile::tempdir().unwrap();
    let start = || sources(&dir, &texts(), &[]);
    let (first, _log) = start();
    built(first);
    let before = files(&dir);
    let (again, _log) = start();
    built(again);
    assert_eq!(files(&dir), before, "nothing is rebuilt");
    let mut bytes = fs::read(&before[0]).unwrap();
    bytes[100] ^= 1;
    fs::write(&before[0], bytes).unwrap();
    let (corrupt, _log) = start();
    let builder = built(corrupt);
    assert!(!builder.index.segments().is_empty());
    assert_eq!(candidates(&builder, "nowhere").len(), 0);
    // A different chat with the same indexes.
    let others = texts().iter().map(|text| text.replace("many", "other")).collect::<Vec<_>>();
    let (other, _log) = sources(&dir, &others, &[]);
    assert_eq!(candidates(&built(other), "other").len(), 2_000);
}
