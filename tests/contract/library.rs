//! Contract of the public API of `wal`, the replicated log and the client library: function signatures, fields and variants. Parsed
//! from the sources, as formatted by `cargo xfmt`.
//!
//! Parameter names and file locations are not part of the contract. `pub use module::*;` exports that module's public
//! items.

mod exhaustive;

use std::{collections::BTreeSet, fs, path::Path};

use crate::fact::{Facts, Meaning};

/// Extracts the public API of the crate in this directory.
pub(crate) fn facts(name: &str, dir: &Path) -> Facts {
    let root = fs::read_to_string(dir.join("lib.rs")).unwrap();
    let mut exported = exported(&root);
    let modules =
        globs(&root).filter_map(|module| fs::read_to_string(dir.join(format!("{module}.rs"))).ok());
    exported.extend(modules.flat_map(|source| public_names(&source)));
    let (mut facts, mut dirs) = (Facts::new(), vec![dir.to_owned()]);
    while let Some(dir) = dirs.pop() {
        for entry in fs::read_dir(dir).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                dirs.push(path);
            } else if path.extension().is_some_and(|kind| kind == "rs") {
                let source = fs::read_to_string(path).unwrap();
                exhaustive::describe(name, &source, &exported, &mut facts);
                describe(name, &source, &exported, &mut facts);
            }
        }
    }
    facts
}

/// The names after `pub use`.
fn exported(text: &str) -> BTreeSet<String> {
    let uses = text.split("pub use ").skip(1).filter_map(|rest| rest.split(';').next());
    let names = uses.flat_map(|list| list.split(|c: char| !c.is_alphanumeric() && c != '_'));
    names.map(str::to_owned).collect()
}

/// The modules that are exported with `pub use module::*;`.
fn globs(text: &str) -> impl Iterator<Item = &str> {
    let uses = text.split("pub use ").skip(1).filter_map(|rest| rest.split(';').next());
    let items = uses.flat_map(|list| list.split([',', '{', '}']));
    items.filter_map(|item| Some(item.trim().strip_suffix("::*")?.trim_start_matches("self::")))
}

/// The names that a glob export of this module exports: its public items and its own re-exports.
fn public_names(source: &str) -> BTreeSet<String> {
    let items = source.lines().filter_map(|line| {
        let (_kind, rest) = line.strip_prefix("pub ")?.split_once(' ')?;
        rest.split(|c: char| !c.is_alphanumeric() && c != '_').next()
    });
    items.map(str::to_owned).chain(exported(source)).collect()
}

fn describe(name: &str, text: &str, exported: &BTreeSet<String>, facts: &mut Facts) {
    let mut lines = text.lines().peekable();
    // The type that owns the following lines, and whether all its members are public (a trait or enum).
    let mut of: Option<(String, bool)> = None;
    let mut variant: Option<String> = None;
    while let Some(line) = lines.next() {
        if !line.starts_with([' ', '}', ')', '#', '/']) && !line.is_empty() {
            variant = None;
            of = owner(line).filter(|(owner, _)| exported.contains(owner));
            if let Some(function) = line.strip_prefix("pub fn ").filter(|_| of.is_none()) {
                let item = item(function, &mut lines);
                let called = function.split(['(', '<']).next().unwrap_or_default();
                if exported.contains(called) {
                    facts.insert(format!("is {name} {called}"), Meaning::of(signature(&item)));
                }
            }
            continue;
        }
        let Some((owner, all)) = &of else { continue };
        if let (Some(variant), Some(field)) = (&variant, line.strip_prefix("        "))
            && field.starts_with(char::is_alphanumeric)
            && let Some((field, kind)) = field.split_once(": ")
        {
            let meaning = Meaning::of(kind.trim_end_matches(','));
            facts.insert(format!("is {name} {owner}::{variant}.{field}"), meaning);
        }
        let Some(member) =
            line.strip_prefix("    ").filter(|rest| !rest.starts_with([' ', '}', ')', '#', '/']))
        else {
            continue;
        };
        let Some(member) = member.strip_prefix("pub ").or_else(|| all.then_some(member)) else {
            continue;
        };
        let words = member.trim_start_matches("const ").trim_start_matches("async ");
        let is_async = if member.contains("async fn ") { "async " } else { "" };
        if let Some(function) = words.strip_prefix("fn ") {
            let called = function.split(['(', '<']).next().unwrap_or_default();
            let item = item(function, &mut lines);
            let meaning = Meaning::of(format!("{is_async}{}", signature(&item)));
            facts.insert(format!("is {name} {owner}::{called}"), meaning);
        } else if let Some((field, kind)) = member.split_once(": ") {
            let meaning = Meaning::of(kind.trim_end_matches(','));
            facts.insert(format!("is {name} {owner}.{field}"), meaning);
        } else if *all && member.starts_with(char::is_uppercase) {
            let called = member.split(|c: char| !c.is_alphanumeric()).next().unwrap_or_default();
            let holds = member.trim_start_matches(called).trim_end_matches([',', '{', ' ']);
            let meaning = Meaning::of(format!("variant{holds}"));
            facts.insert(format!("is {name} {owner}::{called}"), meaning);
            variant = Some(called.to_owned());
        }
    }
}

/// The type or trait whose members follow this line, and whether they are public without a `pub`.
fn owner(line: &str) -> Option<(String, bool)> {
    let first = |rest: &str| {
        let name = rest.split(|c: char| !c.is_alphanumeric()).next();
        name.map(str::to_owned)
    };
    if let Some(rest) = line.strip_prefix("impl") {
        // Skip the generic parameters. Trait implementations add no API of their own.
        let rest = if rest.starts_with('<') { rest.split_once("> ")?.1 } else { rest.trim_start() };
        return first(rest).filter(|_| !rest.contains(" for ")).map(|name| (name, false));
    }
    let line = line.strip_prefix("pub ")?;
    let (kind, rest) = line.split_once(' ')?;
    match kind {
        "struct" => first(rest).map(|name| (name, false)),
        "enum" | "trait" => first(rest).map(|name| (name, true)),
        _ => None,
    }
}

/// Joins a declaration that may span several lines, up to its body.
fn item<'a>(first: &str, lines: &mut impl Iterator<Item = &'a str>) -> String {
    let mut item = first.to_owned();
    while !item.ends_with(['{', ';', '}']) {
        let Some(line) = lines.next() else { break };
        item.push(' ');
        item.push_str(line.trim());
    }
    item
}

/// `(&Self, u64) -> Result<(), Error>` of `name(&self, upto: u64) -> Result<(), Error> {`.
fn signature(item: &str) -> String {
    let item = item.split(" {").next().unwrap_or_default().trim_end_matches(';');
    let start = item.find('(').expect("a function has parentheses");
    let (generic, rest) = item.split_at(start);
    let generic = generic.split_once('<').map_or(String::new(), |(_, all)| format!("<{all}"));
    let (mut depth, mut end, mut commas) = (0, rest.len(), vec![0]);
    let mut before = ' ';
    for (at, letter) in rest.char_indices() {
        match letter {
            '(' | '<' | '[' => depth += 1,
            '>' if before == '-' => {}
            ')' | '>' | ']' => depth -= 1,
            ',' if depth == 1 => commas.push(at),
            _ => {}
        }
        before = letter;
        if depth == 0 {
            end = at;
            break;
        }
    }
    commas.push(end);
    let parameters = commas.windows(2).filter_map(|pair| {
        let one = rest.get(pair[0] + 1..pair[1])?.trim().trim_start_matches("mut ");
        let kind = one.split_once(": ").map_or(one, |(_, kind)| kind);
        (!kind.is_empty()).then(|| kind.to_owned())
    });
    let parameters: Vec<String> = parameters.collect();
    format!("{generic}({}){}", parameters.join(", "), rest.get(end + 1..).unwrap_or_default())
}

#[test]
fn parses_public_items_from_source() {
    const SOURCE: &str = "\
/// A log.
pub struct Log {
    /// How much.
    pub bytes: u64,
    inner: u8,
}

impl Log {
    pub fn open(io: Arc<dyn Io>, mut on: Box<dyn Fn(u64) -> bool>) -> Result<(Self, u8), Error> {
        pub_lic(here: there);
    }

    pub async fn read<T: Into<u64>>(
        &self,
        from: T,
    ) -> u64 {
    }

    fn hidden(&self) {}
}

impl Drop for Log {
    fn drop(&mut self) {}
}

pub enum Kind {
    Plain,
    Full(u64),
    Named {
        entry: u64,
    },
}

pub trait Io {
    fn sync(&self) -> io::Result<()>;
}

pub struct Unseen {
    pub bytes: u64,
}

pub fn verify(dir: &Path) -> bool {
";
    let exported = exported("pub use log::{Kind, Log};\npub use io::Io;\npub use this::verify;");
    let mut facts = Facts::new();
    describe("wal", SOURCE, &exported, &mut facts);
    assert_eq!(
        crate::fact::written(&facts),
        "\
is wal Io::sync: (&self) -> io::Result<()>
is wal Kind::Full: variant(u64)
is wal Kind::Named: variant
is wal Kind::Named.entry: u64
is wal Kind::Plain: variant
is wal Log.bytes: u64
is wal Log::open: (Arc<dyn Io>, Box<dyn Fn(u64) -> bool>) -> Result<(Self, u8), Error>
is wal Log::read: async <T: Into<u64>>(&self, T) -> u64
is wal verify: (&Path) -> bool
"
    );
}

#[test]
fn a_glob_exports_only_the_public_items_of_its_module() {
    let root = "mod hidden;\npub use self::{\n    pins::*, saved::*,\n};\npub use hidden::One;\n";
    assert_eq!(globs(root).collect::<Vec<_>>(), ["pins", "saved"]);
    let names = public_names(
        "pub use self::inner::Reexported;\npub struct Pin<T> {\npub fn parse_pin(text: &str) {\n\
         pub(crate) struct Internal;\nstruct Private;\n",
    );
    assert!(["Reexported", "Pin", "parse_pin"].iter().all(|name| names.contains(*name)));
    assert!(!names.contains("Internal") && !names.contains("Private"));
}
