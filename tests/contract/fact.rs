//! The text format of contract facts, and the compatibility rules.
//!
//! ```text
//! takes POST /v1/messages body.text: string, needed     an input, optional or required
//! gives POST /v1/messages 201.seq: number, always       an output
//! is exit chatctl whoami, logged out: 1 unauthenticated a value that must match exactly
//! ```
//!
//! Outputs may gain fields and inputs may accept more. A new input must not be required, since existing clients
//! cannot know about it.

use std::collections::{BTreeMap, BTreeSet};

/// Facts by key, such as `takes POST /v1/messages body.text`.
pub(crate) type Facts = BTreeMap<String, Meaning>;

/// The value of a fact.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Meaning {
    /// `string`, `number`, `null`, or an exact value.
    pub(crate) kinds: BTreeSet<String>,
    /// Whether an input is required, or an output always present.
    pub(crate) is_required: bool,
    pub(crate) default: Option<String>,
    /// Limits of a number, or of a string's length.
    pub(crate) least: Option<f64>,
    pub(crate) most: Option<f64>,
}

impl Meaning {
    pub(crate) fn of(kind: impl Into<String>) -> Self {
        Self { kinds: BTreeSet::from([kind.into()]), ..Self::default() }
    }
}

/// Serializes a contract.
pub(crate) fn written(facts: &Facts) -> String {
    let line = |(place, meaning): (&String, &Meaning)| {
        let kinds: Vec<&str> = meaning.kinds.iter().map(String::as_str).collect();
        let mut line = format!("{place}: {}", kinds.join(" or "));
        if meaning.is_required {
            line.push_str(if place.starts_with("takes") { ", needed" } else { ", always" });
        }
        let bounds = [("least", meaning.least), ("most", meaning.most)];
        for (name, bound) in bounds.into_iter().filter_map(|(name, bound)| Some((name, bound?))) {
            line.push_str(&format!(", {name} {bound}"));
        }
        if let Some(default) = &meaning.default {
            line.push_str(&format!(", default {default}"));
        }
        line + "\n"
    };
    facts.iter().map(line).collect()
}

/// Parses a contract.
pub(crate) fn read(text: &str) -> Facts {
    text.lines().filter(|line| !line.starts_with('#')).map(fact).collect()
}

fn fact(line: &str) -> (String, Meaning) {
    let (place, rest) = line.split_once(": ").unwrap_or_else(|| panic!("invalid fact: {line}"));
    if place.starts_with("is ") {
        return (place.to_owned(), Meaning::of(rest));
    }
    let mut meaning = Meaning::default();
    let (rest, default) = match rest.split_once(", default ") {
        Some((rest, default)) => (rest, Some(default.to_owned())),
        None => (rest, None),
    };
    meaning.default = default;
    let mut kinds = rest;
    while let Some((before, word)) = kinds.rsplit_once(", ") {
        match word.split_once(' ') {
            None if matches!(word, "needed" | "always") => meaning.is_required = true,
            Some(("least", bound)) => meaning.least = Some(bound.parse().unwrap()),
            Some(("most", bound)) => meaning.most = Some(bound.parse().unwrap()),
            None | Some(_) => break,
        }
        kinds = before;
    }
    meaning.kinds = kinds.split(" or ").map(str::to_owned).collect();
    (place.to_owned(), meaning)
}

/// Lists the changes that would break clients written against `old`.
pub(crate) fn broken(old: &Facts, new: &Facts) -> Vec<String> {
    let mut broken = Vec::new();
    for (place, was) in old {
        let problem = match new.get(place) {
            None => Some("was removed".to_owned()),
            Some(is) if place.starts_with("takes") => takes_less(was, is),
            Some(is) if place.starts_with("gives") => gives_else(was, is),
            Some(is) => (is != was).then(|| format!("was {:?} and is {:?}", was.kinds, is.kinds)),
        };
        broken.extend(problem.map(|problem| format!("{place}: {problem}")));
    }
    // Finds new required inputs. Those inside a new parent are harmless, and existing ones were checked above.
    let asked = new.iter().filter(|(place, is)| place.starts_with("takes") && is.is_required);
    let asked =
        asked.filter(|(place, _)| !old.contains_key(*place) && old.contains_key(whole(place)));
    broken.extend(asked.map(|(place, _)| format!("{place}: is new and required")));
    broken
}

/// Keeps the results of [`broken`] that have no upgrade step. The steps are the rows of the unreleased version's table
/// "Removed interfaces". A row covers each result that has, as whole words, a code span of its first cell.
pub(crate) fn unannounced(mut broken: Vec<String>, changelog: &str) -> Vec<String> {
    let newest = changelog
        .split("\n## ")
        .nth(1)
        .filter(|it| it.lines().next().is_some_and(|it| it.contains("unreleased")));
    let table =
        newest.and_then(|it| it.split_once("### Removed interfaces\n")?.1.split("\n#").next());
    let cells = table
        .unwrap_or_default()
        .lines()
        .filter_map(|row| row.strip_prefix('|')?.split('|').next());
    let names = Vec::from_iter(cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)));
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let has = |line: &str, name: &str| {
        let parts = Vec::from_iter(line.split(name));
        parts.windows(2).any(|pair| !pair[0].ends_with(is_word) && !pair[1].starts_with(is_word))
    };
    broken.retain(|line| !names.iter().any(|name| has(line, name)));
    broken
}

/// The parent key: `takes POST /v1/messages body` for `takes POST /v1/messages body.text`.
fn whole(place: &str) -> &str {
    place.rsplit_once(['.', ' ']).map_or("", |(whole, _)| whole)
}

fn takes_less(was: &Meaning, is: &Meaning) -> Option<String> {
    // Every integer is a number.
    let takes =
        |kind: &String| is.kinds.contains(kind) || kind == "integer" && is.kinds.contains("number");
    if let Some(kind) = was.kinds.iter().find(|kind| !takes(kind)) {
        return Some(format!("no longer accepts {kind}"));
    }
    if is.is_required && !was.is_required {
        return Some("is now required".to_owned());
    }
    if was.default.is_some() && is.default != was.default {
        return Some(format!("default changed from {:?} to {:?}", was.default, is.default));
    }
    let is_narrower = is.least.is_some_and(|least| was.least.is_none_or(|was| least > was))
        || is.most.is_some_and(|most| was.most.is_none_or(|was| most < was));
    is_narrower.then(|| format!("range narrowed from {:?} to {:?}", was.least, was.most))
}

fn gives_else(was: &Meaning, is: &Meaning) -> Option<String> {
    // It was always null, so any type is an addition.
    if was.kinds.iter().eq(["null"]) {
        return None;
    }
    let known = |kind: &String| {
        was.kinds.contains(kind) || kind == "integer" && was.kinds.contains("number")
    };
    if let Some(kind) = is.kinds.iter().find(|kind| !known(kind)) {
        return Some(format!("may be {kind} now"));
    }
    (was.is_required && !is.is_required).then(|| "may be missing now".to_owned())
}

#[test]
fn a_contract_round_trips() {
    let text = "\
gives POST /v1/messages 201.seq: integer, always
is wal Log::open: (Arc<dyn Io>, Options) -> Result<(Self, Recovery), Error>
takes POST /v1/messages body.text: null or string, needed, least 1, most 65536
takes chatctl send --timeout: value, default 10s
";
    assert_eq!(written(&read(text)), text);
}

#[test]
fn only_breaking_changes_are_reported() {
    let old = "\
gives a.seq: integer, always
gives a.note: string
is exit: 1 refused
takes a body: object
takes a body.to: string, needed
takes a body.limit: integer, least 1, most 200, default 50";
    let after = |from: &str, to: &str| {
        assert!(old.contains(from), "{from}");
        broken(&read(old), &read(&old.replace(from, to)))
    };
    for (from, to, problem) in [
        ("gives a.note: string\n", "", "gives a.note: was removed"),
        ("takes a body.to: string, needed\n", "", "takes a body.to: was removed"),
        ("integer, always", "integer", "gives a.seq: may be missing now"),
        ("integer, always", "string, always", "gives a.seq: may be string now"),
        ("note: string", "note: null or string", "gives a.note: may be null now"),
        ("1 refused", "2 refused", "is exit: was {\"1 refused\"} and is {\"2 refused\"}"),
        ("to: string", "to: integer", "takes a body.to: no longer accepts string"),
        ("limit: integer", "limit: integer, needed", "takes a body.limit: is now required"),
        (
            "most 200",
            "most 100",
            "takes a body.limit: range narrowed from Some(1.0) to Some(200.0)",
        ),
        (
            "default 50",
            "default 20",
            "takes a body.limit: default changed from Some(\"50\") to Some(\"20\")",
        ),
        (
            "takes a body: object",
            "takes a body: object\ntakes a body.key: string, needed",
            "takes a body.key: is new and required",
        ),
    ] {
        assert_eq!(after(from, to), [problem], "{from} -> {to}");
    }
    for (from, to) in [
        ("gives a.seq", "gives a.more: string\ntakes a body.more: string\nis more: 1\ngives a.seq"),
        (
            "gives a.seq",
            "takes a body.more: object\ntakes a body.more.key: string, needed\ngives a.seq",
        ),
        ("to: string, needed", "to: integer or string"),
        ("limit: integer, least 1, most 200", "limit: number, most 500"),
        ("note: string", "note: string, always"),
    ] {
        assert_eq!(after(from, to), [""; 0], "{from} -> {to}");
    }
}

#[test]
fn only_the_unreleased_table_of_removals_excuses_a_change() {
    let changelog = "# Changelog\n\n## 2 (unreleased)\n\n`a`\n\n### Removed interfaces\n\n| `Client::b` | `c` |\n\n\
                     ### Added\n\n| `d` | x |\n\n## 1\n\n### Removed interfaces\n\n| `e` | x |\n";
    let broken = ["a", "is Client::b: gone", "is Client::bb: gone", "c", "d", "e"]
        .map(String::from)
        .to_vec();
    assert_eq!(unannounced(broken.clone(), changelog), ["a", "is Client::bb: gone", "c", "d", "e"]);
    assert_eq!(unannounced(broken.clone(), &changelog.replace(" (unreleased)", "")), broken);
}
