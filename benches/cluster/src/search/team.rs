//! Search in a million messages, by a user who can read all channels. Measures rare words, common words and phrases
//! without an index, while it builds and with it, and the index's size. All three must return the same messages.
//!
//! The messages are in a synthetic language with Zipf-distributed words. With a file, each of its lines is used once
//! instead, because the index's size depends on the language.

use std::{fs, sync::Arc, time::Instant};

use anyhow::{Result, ensure};
use benches::{
    Threshold, files_bytes, is_full_run, median, millis, percentile, report_line, report_target,
};
use chat::{Action, Body, Command};
use harness::cluster::Cluster;
use holdfast_client::{Client, SearchQuery, Target};
use tokio::sync::mpsc;

use super::{Index, SPACING_BYTES, index_dir, reset_index, restart, settled};
use crate::kit::{
    build::Build,
    large_node, synthetic_log,
    zipf_text::{team_ranks, text, word},
};

/// The size of the first result page.
const PAGE: u64 = 20;
/// Number of searches of each kind.
const ROUNDS: usize = 100;
const ROUNDS_WITHOUT: usize = 5;
/// Interleaved rounds of appends without an index and while it builds.
const ROUNDS_APPENDS: usize = 7;

/// The rank from which a word is rare: at most about 200 in a million messages contain it.
const RARE: usize = 1 << 12;

/// The source of message bodies.
#[derive(Clone)]
enum Language {
    /// Synthetic words, identified by frequency rank.
    Synthetic,
    /// The lines of a file.
    Lines(Arc<Vec<String>>),
}

impl Language {
    /// Whether the language separates words with spaces. If it does not, every letter is indexed as a term, and the
    /// index is larger.
    fn has_spaces(&self) -> bool {
        let Self::Lines(lines) = self else { return true };
        2 * lines.iter().filter(|line| line.is_ascii()).count() > lines.len()
    }

    fn text(&self, index: u64) -> String {
        match self {
            Self::Synthetic => text(team_ranks(index)),
            Self::Lines(lines) => lines[usize::try_from(index).unwrap_or(0) % lines.len()].clone(),
        }
    }
}

pub(super) async fn run(build: &Build, file: Option<String>) -> Result<()> {
    let (language, messages) = match file {
        Some(path) => {
            let lines: Vec<String> = fs::read_to_string(path)?.lines().map(str::to_owned).collect();
            let count = lines.len() as u64;
            (Language::Lines(Arc::new(lines)), count)
        }
        None => (Language::Synthetic, if is_full_run() { 1_000_000 } else { 2_000 }),
    };
    let mut cluster = Cluster::start(build.programs, 1).await;
    let owner = cluster.owner().await;
    large_node::stop(&mut cluster).await?;
    let data = large_node::data_dir(&cluster);
    let mut text_bytes = 0;
    let last = synthetic_log::write(
        &data,
        SPACING_BYTES,
        |written, _| written < messages,
        |index, command| {
            let (command, bytes) = with_body(command, &language.text(index));
            text_bytes += bytes;
            command
        },
    )?;
    report_line(&format!("{messages} messages with {} MiB of text", text_bytes >> 20));
    let (directory, kinds) = (index_dir(&cluster), kinds(&language, last));

    reset_index(&directory, Index::Missing)?;
    large_node::start(&mut cluster).await?;
    let scanned = run_unindexed_searches(&owner, &kinds, "no index").await?;
    // Restart before measuring memory, so that the one-time work of the first start is not counted.
    restart(&mut cluster, Index::Missing).await?;
    let without = settled(&cluster).await?.1;
    restart(&mut cluster, Index::Rebuild).await?;
    let more = (settled(&cluster).await?.1 - without) / f64::from(1 << 20);
    report_target(
        "memory while it builds, MiB",
        more,
        Threshold::AtMost(50.0),
        "more than without",
    );
    let share = files_bytes(&directory, &[""])? as f64 / text_bytes as f64;
    let share_max = if language.has_spaces() { 0.2 } else { 0.4 };
    report_target("index, share of the text", share, Threshold::AtMost(share_max), "");
    for ((name, query), scanned) in kinds.iter().zip(&scanned) {
        let bound = if *name == "phrase of common words" { 2_000.0 } else { 50.0 };
        let found = run_searches(&owner, name, query, rounds(ROUNDS), bound).await?;
        ensure!(found.starts_with(scanned), "{name}: the index and a scan find different messages");
    }
    restart(&mut cluster, Index::Rebuild).await?;
    let building = run_unindexed_searches(&owner, &kinds, "building").await?;
    ensure!(building == scanned, "a partial index and a scan find different messages");

    owner.create_channel("appends", false, None).await?;
    let mut ratios = Vec::new();
    for _ in 0..rounds(ROUNDS_APPENDS) {
        restart(&mut cluster, Index::Missing).await?;
        let without = appends_per_s(&owner).await?;
        restart(&mut cluster, Index::Rebuild).await?;
        ratios.push(appends_per_s(&owner).await? / without);
    }
    let is_building = (files_bytes(&directory, &[""])? as f64) < share * text_bytes as f64;
    let more =
        if is_building { "of without" } else { "but the index was complete before they ended" };
    report_target("appends while it builds", median(&ratios), Threshold::AtLeast(0.95), more);
    Ok(())
}

/// A smoke run has one round.
fn rounds(full: usize) -> usize {
    if is_full_run() { full } else { 1 }
}

/// Runs a few searches of each kind without a complete index.
async fn run_unindexed_searches(
    reader: &Client,
    kinds: &[(&str, QueryGenerator)],
    when: &str,
) -> Result<Vec<ResultIds>> {
    let mut found = Vec::new();
    for (name, query) in kinds {
        let name = format!("{name}, {when}");
        found.push(run_searches(reader, &name, query, rounds(ROUNDS_WITHOUT), 2_000.0).await?);
    }
    Ok(found)
}

/// Returns the median throughput of one pipelined client over a few runs.
async fn appends_per_s(sender: &Client) -> Result<f64> {
    let count = if is_full_run() { 10_000 } else { 100 };
    let (to, mut rates) = ("#appends".parse::<Target>()?, Vec::new());
    for _ in 0..5 {
        let (lines, rest) = mpsc::channel(count);
        for number in 0..count {
            lines.try_send(format!("line {number} {}", "x".repeat(200)))?;
        }
        drop(lines);
        let started = Instant::now();
        let sent = sender.stream_send(&to, rest, |_| {}).await;
        ensure!(sent.acknowledged == count as u64, "{sent:?}");
        rates.push(count as f64 / started.elapsed().as_secs_f64());
    }
    Ok(median(&rates))
}

/// Generates a different query for each round.
type QueryGenerator = Box<dyn Fn(usize) -> String>;

/// The ids of the first results of each round.
type ResultIds = Vec<Vec<u64>>;

/// The kinds of searches, each with its name.
fn kinds(language: &Language, last: u64) -> Vec<(&'static str, QueryGenerator)> {
    let at = move |round: usize| last / 2 + 7_919 * round as u64 % (last / 2);
    if let Language::Lines(_) = language {
        let has_spaces = language.has_spaces();
        let is_typed =
            move |letter: &char| letter.is_alphabetic() && letter.is_ascii() == has_spaces;
        let substring = |length: usize| {
            let language = language.clone();
            let substring = move |round| {
                // A plausible query: consecutive letters from the middle of a message.
                let texts = (at(round)..last).map(|index| language.text(index).chars().collect());
                let mut substrings = texts.filter_map(|letters: Vec<char>| {
                    let substrings =
                        letters.windows(length).filter(|substring| substring.iter().all(is_typed));
                    let substrings: Vec<_> = substrings.collect();
                    substrings.get(substrings.len() / 2).map(|substring| substring.iter().collect())
                });
                substrings.next().unwrap_or_default()
            };
            Box::new(substring) as QueryGenerator
        };
        return vec![("two letters", substring(2)), ("four letters", substring(4))];
    }
    let some = move |round: usize| {
        let texts = (at(round)..).map(|index| team_ranks(index).collect::<Vec<_>>());
        let pairs = texts.flat_map(|word_ranks| {
            word_ranks.windows(2).map(<[_; 2]>::try_from).collect::<Vec<_>>()
        });
        let mut pairs = pairs.filter_map(Result::ok);
        pairs.find(|pair: &[usize; 2]| pair[1] >= RARE).unwrap_or_default().map(word)
    };
    let common = |round: usize| word(1 + round % 20);
    let phrase = move |round| {
        format!("\"{}\"", [common(round), common(round + 3), common(round + 11)].join(" "))
    };
    vec![
        ("rare word", Box::new(move |round| some(round)[1].clone())),
        ("common word", Box::new(common)),
        (
            "phrase with a rare word",
            Box::new(move |round| format!("\"{}\"", some(round).join(" "))),
        ),
        ("phrase of common words", Box::new(phrase)),
    ]
}

/// Runs `rounds` searches, each until the first page is full or the results end.
async fn run_searches(
    reader: &Client,
    name: &str,
    query: &dyn Fn(usize) -> String,
    rounds: usize,
    bound: f64,
) -> Result<ResultIds> {
    let (mut waits, mut results) = (Vec::new(), ResultIds::new());
    for round in 0..rounds {
        let text = query(round);
        let mut search = SearchQuery { text, limit: Some(PAGE), ..SearchQuery::default() };
        let (started, mut found) = (Instant::now(), Vec::new());
        loop {
            let page = reader.search(&search).await?;
            found.extend(page.items.iter().map(|item| item.message.id));
            search.next = page.next;
            if found.len() as u64 >= PAGE || search.next.is_none() {
                break;
            }
        }
        waits.push(millis(started.elapsed()));
        results.push(found);
    }
    let each = results.iter().map(Vec::len).sum::<usize>() / rounds;
    let more = format!("ms; p50 {:.1}, {each} results each", percentile(&waits, 500));
    report_target(
        &format!("{name}, p99"),
        percentile(&waits, 990),
        Threshold::AtMost(bound),
        &more,
    );
    Ok(results)
}

/// Replaces a command's message body, if it has one, and returns the body's size.
fn with_body(command: Command, new_text: &str) -> (Command, u64) {
    let Body::Act { account, session, action } = command.body().clone() else {
        return (command, 0);
    };
    let text = new_text.to_owned();
    let action = if let Action::Send { to, reply_to, after_request, .. } = action {
        Action::Send { to, text, reply_to, after_request }
    } else if let Action::Edit { message, .. } = action {
        Action::Edit { message, text }
    } else {
        return (command, 0);
    };
    let body = Body::Act { account, session, action };
    (Command::new(command.request(), body), new_text.len() as u64)
}
