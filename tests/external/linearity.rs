//! Our parsers take linear time. Short patterns are repeated, and Valgrind counts the instructions at two lengths.
//!
//! Unlike a time, that count is the same on a busy machine. Unlike a step counter, it includes the libraries.

use std::{env, fs, hint::black_box, os::unix::process::parent_id, process::Command, thread};

use engine::{markdown, service::link_previews::page};
use proptest::{prelude::*, sample::select, strategy::ValueTree as _, test_runner::TestRunner};
use serde_json::json;
use tests::prerequisites::{program, require};

/// The sizes of the two texts of a pattern.
const BYTES: [usize; 2] = [500, 2_000];
/// The most that the longer text may cost per byte, relative to the shorter one.
const GROWTH_PERCENT_MAX: usize = 112;
/// Random patterns per parser, besides the listed ones.
const RANDOM_PATTERNS: usize = 40;
/// Set in the process that Valgrind runs.
const IS_MEASURED: &str = "HOLDFAST_COUNT_INSTRUCTIONS";

/// A head, a repeated part, a middle and another repeated part.
type Pattern = [String; 4];

/// The tokens of Markdown and `mrkdwn`, with commas between them.
const MARKUP: &str = "a, ,\n,- ,* ,1. ,> ,# ,*,**,_,~,~~,`,``,```,~~~,[,],(,),](,|,-,:,.,/,@,#,<,>,&,\\,@a,:a:,\
    www.,http://,http://a.org,\t,会,🎉";

fn text([head, first, middle, second]: &Pattern, bytes: usize) -> String {
    let count = bytes / (first.len() + second.len());
    format!("{head}{}{middle}{}", first.repeat(count), second.repeat(count))
}

/// Returns the listed patterns, and random ones that are the same in every run.
fn patterns(listed: &[[&str; 4]], tokens: &'static str) -> Vec<Pattern> {
    let tokens: Vec<_> = tokens.split(',').collect();
    let part =
        |count| prop::collection::vec(select(tokens.clone()), count).prop_map(|it| it.concat());
    let (random, mut runner) =
        ([part(0..2), part(1..4), part(0..2), part(0..3)], TestRunner::deterministic());
    let random = (0..RANDOM_PATTERNS).map(|_| random.new_tree(&mut runner).unwrap().current());
    listed.iter().map(|it| it.map(str::to_owned)).chain(random).collect()
}

/// Runs the calling test again under Valgrind. Returns the patterns whose cost grows faster than their length, each
/// with that growth. In the measured process, it returns `None`.
fn superlinear<T>(
    patterns: &[Pattern],
    parse: impl Fn(&str) -> T,
) -> Option<Vec<(&Pattern, usize)>> {
    let texts: Vec<_> = patterns.iter().map(|it| BYTES.map(|bytes| text(it, bytes))).collect();
    if env::var_os(IS_MEASURED).is_some() {
        // Fills the tables that are built on first use. Then each call of `getppid` ends a count.
        texts.iter().for_each(|[short, _]| drop(parse(short)));
        black_box(parent_id());
        for text in texts.as_flattened() {
            black_box(parse(text));
            black_box(parent_id());
        }
        return None;
    }
    let counts = tempfile::NamedTempFile::new().unwrap();
    let output = Command::new(require(program("valgrind", "valgrind")))
        .args(["--tool=callgrind", "--dump-before=getppid", "--combine-dumps=yes"])
        .arg(format!("--callgrind-out-file={}", counts.path().display()))
        .arg(env::current_exe().unwrap())
        .args(["--exact", thread::current().name().unwrap()])
        .env(IS_MEASURED, "1")
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    let counts = fs::read_to_string(counts).unwrap();
    let counts: Vec<usize> =
        counts.lines().filter_map(|line| line.strip_prefix("totals: ")?.parse().ok()).collect();
    assert_eq!(counts.len(), 1 + 2 * texts.len() + 1, "startup, each text, and the exit");
    let growth = texts
        .iter()
        .zip(counts[1..].as_chunks().0)
        .map(|([short, long], [low, high])| 100 * high * short.len() / (low * long.len()));
    Some(patterns.iter().zip(growth).filter(|(_, growth)| *growth > GROWTH_PERCENT_MAX).collect())
}

fn assert_linear<T>(patterns: &[Pattern], parse: impl Fn(&str) -> T) {
    assert_eq!(superlinear(patterns, parse).unwrap_or_default(), []);
}

#[test]
fn a_quadratic_parser_is_found() {
    let patterns = [["", "a", "", ""], ["", "a ", "", ""]].map(|it| it.map(str::to_owned));
    let parse = |text: &str| text.matches(' ').map(|_| text.split(' ').count()).sum::<usize>();
    if let Some(found) = superlinear(&patterns, parse) {
        assert_eq!(Vec::from_iter(found.iter().map(|it| it.0)), [&patterns[1]]);
    }
}

#[test]
fn markdown_is_linear() {
    let listed = [
        ["", "- ", "x", ""],
        ["> ", "- ", "x", "\n>"],
        ["", "`a` ", "", ""],
        ["", "```a```` ", "", ""],
        ["", "~~~a", "", " "],
        ["", "|a", "\n", "|-"],
        ["", "[", "a", "](http://a.org)"],
        ["", "*a ", "", " b_"],
        ["http://a.org/", "(", "", ")"],
        ["", "a.", "", ""],
        ["", "www.", "", ""],
        ["", "www.:", "-", ""],
        ["www.", "a.b[1]", "-", ""],
        ["", "a://", "", ""],
        ["", "@a", "", "."],
    ];
    assert_linear(&patterns(&listed, MARKUP), |text| markdown::parse(text, &mut |_| true));
}

#[test]
fn slack_payloads_are_linear() {
    let listed = [
        ["", "<", "", ">"],
        ["", "*a ", "", "b* "],
        ["", "`` ` ", "", ""],
        ["", "a:", "", ""],
        ["", "a@", "", ""],
        ["<!date^1^", "{date}", ">", ""],
        ["<http://a.org|", "`a", ">", ""],
    ];
    assert_linear(&patterns(&listed, MARKUP), |text| {
        // Together, the blocks could be too long for a message, and truncation has a cost of its own.
        let blocks = ["mrkdwn", "markdown", "header"].map(|it| json!({"type": it, "text": text}));
        (
            blocks.map(|block| slack_format::api::message(json!({"blocks": [block]}), &())),
            slack_format::webhook(json!({"text": text}).to_string().as_bytes()),
        )
    });
}

#[test]
fn words_and_emoji_are_linear() {
    let keywords = words::Keywords::from_list("a,a a,a a a,c++,会");
    let patterns =
        patterns(&[["a", "\u{301}", "", "\u{316}"]], "a, ,+,c,ä,\u{301},ﬁ,会,🎉,\u{200d},:");
    assert_linear(&patterns, |text| {
        (keywords.owners_in(text), slack_format::emoji::to_shortcodes(text))
    });
}

#[test]
fn pages_of_link_previews_are_linear() {
    let tokens =
        "a, ,<,>,</,=,\",&,&amp;,<!--,<title>,</title>,<svg>,<script>,<meta ,name=,content=";
    let listed = [["<meta name=\"", "a ", "\" content=\"", "&"], ["<title>", " ", "", "</a>"]];
    assert_linear(&patterns(&listed, tokens), |text| page::read(text.as_bytes(), "text/html"));
}
