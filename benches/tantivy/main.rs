//! tantivy on the data and queries of `cargo bench-cluster search MESSAGES`.
//!
//! ```text
//! cargo run --release --manifest-path benches/tantivy/Cargo.toml -- MESSAGES [--keep DIR]
//! ```
//!
//! tantivy has its default merge policy, one indexing thread and the 50 MB that our indexer may use. It indexes words
//! with positions and stores only the message's number. Queries run in this process and return the newest 20 numbers,
//! so their times exclude everything else that a node does: HTTP, permissions, and reading the messages.
//!
//! Our search finds a word inside other words, which in tantivy is a regular expression over the terms. Whole-word
//! queries are measured too. `--keep` keeps the index, and a later run with the same directory only repeats the queries.

#[expect(dead_code, reason = "the other benchmarks use the rest")]
#[path = "../cluster/src/kit/zipf_text.rs"]
mod zipf_text;

use std::{
    cmp::Reverse,
    collections::BTreeSet,
    env, fs,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use rustix::time::{ClockId, clock_gettime};
use tantivy::{
    Index, IndexWriter, Searcher, Term, doc,
    query::{EnableScoring, PhraseQuery, Query, RegexQuery, TermQuery},
    schema::{FAST, Field, INDEXED, IndexRecordOption, Schema, TextFieldIndexing, TextOptions},
};

use crate::zipf_text::{ABSENT_PHRASE_RANKS, ABSENT_RANK, OLDEST_RANK, channel_text, word};

const WRITER_BYTES: usize = 50_000_000;
/// The size of the first result page.
const PAGE: usize = 20;
/// Interleaved rounds of all queries.
const ROUNDS: usize = 9;
const MIB: f64 = (1 << 20) as f64;
/// The two fields, in the order of the schema.
const NUMBER: Field = Field::from_field_id(0);
const TEXT: Field = Field::from_field_id(1);

fn main() -> Result<()> {
    let messages = env::args().find_map(|argument| argument.parse().ok()).unwrap_or(10_000_000);
    let temporary = tempfile::tempdir()?;
    let kept = env::args().skip_while(|argument| argument != "--keep").nth(1);
    let parent = kept.map_or_else(|| temporary.path().to_owned(), PathBuf::from);
    let dir = parent.join(format!("tantivy-{messages}"));
    if !dir.exists() {
        fs::create_dir(&dir)?;
        let index = build(&dir, messages)?;
        erase(&index, &dir, "one message", [messages / 2].into_iter())?;
        erase(&index, &dir, "one message in 10,000", (1..messages).step_by(10_000))?;
    }
    time_queries(&Index::open_in_dir(&dir)?.reader()?.searcher())
}

fn build(dir: &Path, messages: u64) -> Result<Index> {
    let mut schema = Schema::builder();
    schema.add_u64_field("number", INDEXED | FAST);
    let indexing = TextFieldIndexing::default()
        .set_index_option(IndexRecordOption::WithFreqsAndPositions)
        .set_fieldnorms(false);
    schema.add_text_field("text", TextOptions::default().set_indexing_options(indexing));
    let index = Index::create_in_dir(dir, schema.build())?;
    let (started, memory_before) = (Instant::now(), memory_mib("RssAnon")?);
    let mut writer: IndexWriter = index.writer_with_num_threads(1, WRITER_BYTES)?;
    let (mut text_bytes, mut memory) = (0, 0.0_f64);
    for number in 0..messages {
        let text = channel_text(number);
        text_bytes += text.len();
        writer.add_document(doc!(NUMBER => number, TEXT => text))?;
        if number % 10_000 == 0 {
            memory = memory.max(memory_mib("RssAnon")? - memory_before);
        }
    }
    writer.commit()?;
    writer.wait_merging_threads()?;
    // This thread only generates the texts.
    let cpu = cpu_time(ClockId::ProcessCPUTime)? - cpu_time(ClockId::ThreadCPUTime)?;
    let (took, bytes) = (started.elapsed(), total_bytes(&files(dir)?)?);
    let (share, segments) = (bytes / text_bytes as f64, index.searchable_segment_ids()?.len());
    println!("{messages} messages with {} MiB of text", text_bytes >> 20);
    println!("built {:.0} MiB in {took:.1?}, with {cpu:.1?} of CPU time", bytes / MIB);
    println!("{share:.2} of the text, in {segments} segments; {memory:.0} MiB of memory");
    Ok(index)
}

/// Deletes messages and rewrites their segments, because a deletion alone leaves the words on disk.
fn erase(index: &Index, dir: &Path, name: &str, numbers: impl Iterator<Item = u64>) -> Result<()> {
    let (before, cpu_before) = (files(dir)?, cpu_time(ClockId::ProcessCPUTime)?);
    let mut writer: IndexWriter = index.writer_with_num_threads(1, WRITER_BYTES)?;
    for number in numbers {
        writer.delete_term(Term::from_field_u64(NUMBER, number));
    }
    writer.commit()?;
    // A segment's files are kept while its metadata is held, so only the ids are collected.
    let segments = index.searchable_segment_metas()?.into_iter();
    let affected: Vec<_> = segments.filter(|it| it.has_deletes()).map(|it| it.id()).collect();
    for segment in affected {
        writer.merge(&[segment]).wait()?;
    }
    writer.garbage_collect_files().wait()?;
    writer.wait_merging_threads()?;
    let cpu = cpu_time(ClockId::ProcessCPUTime)? - cpu_before;
    let written = total_bytes(files(dir)?.difference(&before))? / MIB;
    println!("erased {name}: {cpu:.2?} of CPU time, {written:.1} MiB written");
    Ok(())
}

fn time_queries(searcher: &Searcher) -> Result<()> {
    type Parse = fn(&[usize]) -> Result<Box<dyn Query>>;
    let inside: Parse =
        |ranks| Ok(Box::new(RegexQuery::from_pattern(&format!(".*{}.*", word(ranks[0])), TEXT)?));
    let whole: Parse = |ranks| {
        let term = Term::from_field_text(TEXT, &word(ranks[0]));
        Ok(Box::new(TermQuery::new(term, IndexRecordOption::Basic)))
    };
    let phrase: Parse = |ranks| {
        let terms = ranks.iter().map(|rank| Term::from_field_text(TEXT, &word(*rank)));
        Ok(Box::new(PhraseQuery::new(terms.collect())))
    };
    let queries: [(&str, Parse, &[usize], usize); 7] = [
        ("word of the oldest message", inside, &[OLDEST_RANK], 1),
        ("word of no message", inside, &[ABSENT_RANK], 0),
        ("phrase of no message", phrase, &ABSENT_PHRASE_RANKS, 0),
        ("most common word", inside, &[1], PAGE),
        ("whole word of the oldest message", whole, &[OLDEST_RANK], 1),
        ("whole word of no message", whole, &[ABSENT_RANK], 0),
        ("most common whole word", whole, &[1], PAGE),
    ];
    let mut waits = vec![Vec::new(); queries.len()];
    for _ in 0..ROUNDS {
        for ((name, parse, ranks, expected), waits) in queries.iter().zip(&mut waits) {
            let started = Instant::now();
            let results = newest(searcher, &*parse(ranks)?)?.len();
            waits.push(started.elapsed());
            ensure!(results == *expected, "{name}: {results} results instead of {expected}");
        }
    }
    for ((name, ..), waits) in queries.iter().zip(&mut waits) {
        waits.sort();
        let (worst, p50) = (waits[ROUNDS - 1], waits[ROUNDS / 2]);
        println!("{name:<34} {worst:>10.2?}, the slowest of {ROUNDS}; p50 {p50:.2?}");
    }
    let (own, mapped) = (memory_mib("RssAnon")?, memory_mib("RssFile")?);
    println!("{own:.0} MiB of memory and {mapped:.0} MiB of mapped files after the queries");
    Ok(())
}

/// Returns the newest page of hits. Like our search, it skips the segments that are too old to contribute.
fn newest(searcher: &Searcher, query: &dyn Query) -> Result<BTreeSet<u64>> {
    let weight = query.weight(EnableScoring::disabled_from_searcher(searcher))?;
    let segments = searcher.segment_readers().iter();
    let segments = segments.map(|segment| Ok((segment, segment.fast_fields().u64("number")?)));
    let mut segments = segments.collect::<Result<Vec<_>>>()?;
    segments.sort_by_key(|(_, numbers)| Reverse(numbers.max_value()));
    let mut page = BTreeSet::new();
    for (segment, numbers) in segments {
        if page.len() == PAGE && page.first() > Some(&numbers.max_value()) {
            break;
        }
        let mut hits = Vec::new();
        weight.for_each_no_score(segment, &mut |documents| {
            let live = documents.iter().filter(|document| !segment.is_deleted(**document));
            hits.extend(live.filter_map(|document| numbers.first(*document)));
        })?;
        let older = hits.len().saturating_sub(PAGE);
        if older > 0 {
            hits.select_nth_unstable(older);
        }
        page.extend(&hits[older..]);
        page = page.into_iter().rev().take(PAGE).collect();
    }
    Ok(page)
}

fn files(dir: &Path) -> Result<BTreeSet<PathBuf>> {
    fs::read_dir(dir)?.map(|file| Ok(file?.path())).collect()
}

fn total_bytes<'a>(files: impl IntoIterator<Item = &'a PathBuf>) -> Result<f64> {
    files.into_iter().map(|path| Ok(fs::metadata(path)?.len() as f64)).sum()
}

fn cpu_time(clock: ClockId) -> Result<Duration> {
    Ok(clock_gettime(clock).try_into()?)
}

/// Reads a memory field from `/proc/self/status`.
fn memory_mib(field: &str) -> Result<f64> {
    let status = fs::read_to_string("/proc/self/status")?;
    let line = status.lines().find(|line| line.starts_with(field)).context("the field exists")?;
    Ok(line.split_whitespace().nth(1).context("the field has a value")?.parse::<f64>()? / 1_024.0)
}
