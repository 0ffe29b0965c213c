//! The complete member lists of exhaustive types.
//!
//! A program may construct a struct whose fields are all public, and match an enum without a wildcard. A new field or
//! variant breaks it. New data therefore goes into a new `#[non_exhaustive]` type, returned by a new method.

use std::collections::BTreeSet;

use crate::fact::{Facts, Meaning};

/// Adds a fact for each exported struct, enum and variant with named fields that is exhaustive.
pub(super) fn describe(
    library: &str,
    source: &str,
    exported: &BTreeSet<String>,
    facts: &mut Facts,
) {
    let lines: Vec<&str> = source.lines().collect();
    let mut record = |name: &str, members: BTreeSet<&str>| {
        let members = Vec::from_iter(members).join(" ");
        facts.insert(format!("is {library} {name}, exhaustive"), Meaning::of(members));
    };
    for item in items(&lines, 0) {
        let Some((kind, rest)) = item.head.strip_prefix("pub ").and_then(|it| it.split_once(' '))
        else {
            continue;
        };
        let name = first_word(rest);
        if !exported.contains(name) {
            continue;
        }
        let members = items(item.body, 1);
        if kind == "struct" && item.is_exhaustive {
            let is_public = |field: &str| field.trim().starts_with("pub ");
            if !members.is_empty() && members.iter().all(|field| is_public(field.head)) {
                record(name, names(&members));
            } else if members.is_empty() && rest.split(['(', ',']).skip(1).all(is_public) {
                // A tuple or unit struct is one line.
                record(name, [rest].into());
            }
        } else if kind == "enum" {
            if item.is_exhaustive {
                record(name, names(&members));
            }
            for variant in members.iter().filter(|it| it.is_exhaustive && it.head.ends_with('{')) {
                record(
                    &format!("{name}::{}", first_word(variant.head)),
                    names(&items(variant.body, 2)),
                );
            }
        }
    }
}

/// A declaration with the lines that are indented below it.
struct Item<'a> {
    head: &'a str,
    body: &'a [&'a str],
    is_exhaustive: bool,
}

/// Returns the declarations at this level of indentation.
fn items<'a>(lines: &'a [&'a str], level: usize) -> Vec<Item<'a>> {
    let (indent, deeper) = ("    ".repeat(level), "    ".repeat(level + 1));
    let (mut items, mut is_exhaustive) = (Vec::new(), true);
    for (at, line) in lines.iter().enumerate() {
        let Some(head) = line.strip_prefix(&indent) else { continue };
        is_exhaustive &= head != "#[non_exhaustive]";
        if head.starts_with(is_word_character) {
            let below = &lines[at + 1..];
            let length = below
                .iter()
                .take_while(|line| line.is_empty() || line.starts_with(&deeper))
                .count();
            items.push(Item { head, body: &below[..length], is_exhaustive });
            is_exhaustive = true;
        }
    }
    items
}

fn names<'a>(items: &[Item<'a>]) -> BTreeSet<&'a str> {
    items.iter().map(|item| first_word(item.head.trim_start_matches("pub "))).collect()
}

fn first_word(text: &str) -> &str {
    text.split(|next| !is_word_character(next)).next().unwrap_or_default()
}

fn is_word_character(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

#[test]
fn only_non_exhaustive_and_private_types_may_grow() {
    const SOURCE: &str = "\
pub struct Plain {
    pub id: u64,
}
pub struct Tuple(pub u64);
pub struct Private {
    inner: u8,
}
#[non_exhaustive]
#[derive(Debug)]
pub struct Open {
    pub seq: u64,
}
pub enum Kind {
    /// A comment.
    Named {
        entry: u64,
    },
}
";
    let facts = |source: &str| {
        let exported = ["Plain", "Tuple", "Private", "Open", "Kind"].map(str::to_owned).into();
        let mut facts = Facts::new();
        describe("wal", source, &exported, &mut facts);
        facts
    };
    for (before, addition, is_breaking) in [
        ("    pub id", "    pub more: u8,\n", true),
        ("    pub id", "    _hidden: u8,\n", true),
        ("pub struct Plain", "#[non_exhaustive]\n", true),
        ("pub u64", "pub u8, ", true),
        ("    Named", "    More,\n", true),
        ("        entry", "        more: u8,\n", true),
        ("    inner", "    pub more: u8,\n", false),
        ("    pub seq", "    pub more: u8,\n", false),
    ] {
        let changed = SOURCE.replace(before, &format!("{addition}{before}"));
        let broken = crate::fact::broken(&facts(SOURCE), &facts(&changed));
        assert_eq!(!broken.is_empty(), is_breaking, "{changed}");
    }
}
