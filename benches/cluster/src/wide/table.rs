//! The parser of `operations.txt`, whose header describes the format.
//!
//! `tests/tidy` includes this file, so it uses nothing else of this crate.

use serde_json::Value;

const TABLE: &str = include_str!("operations.txt");

/// The limit on an operation's growth from the usual to the tenfold team.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Class {
    /// Returns a page or changes one object.
    Page,
    /// Works on the whole team.
    Team,
    /// Must read every message or rebuild the state.
    Exempt,
    /// Interrupts the service on purpose, so neither waits nor elections count.
    Outage,
    /// Prepares or cleans up, and is not reported.
    Untimed,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Section {
    SetUp,
    OneNode,
    OneNodeOnce,
    ThreeNodes,
    ThreeNodesOnce,
}

/// One call.
#[derive(Clone, Debug)]
pub(crate) struct Row {
    pub(crate) class: Class,
    pub(crate) actor: &'static str,
    pub(crate) verb: &'static str,
    /// Everything between the verb and the captures.
    pub(crate) arguments: &'static str,
    /// Variables, and the JSON pointers of their values in the response.
    pub(crate) captures: Vec<(&'static str, &'static str)>,
    pub(crate) note: &'static str,
}

/// Rows that run in order, and are repeated together.
#[derive(Clone, Debug)]
pub(crate) struct Block {
    pub(crate) section: Section,
    pub(crate) rows: Vec<Row>,
}

impl Row {
    /// Parses a line without its leading `+`.
    ///
    /// # Panics
    /// The line is malformed.
    pub(crate) fn parse(line: &'static str) -> Self {
        let (rest, note) = line.split_once(" -- ").unwrap_or((line, ""));
        let (rest, captures) = rest.split_once(" -> ").unwrap_or((rest, ""));
        let (class, rest) = first_word(rest);
        let (actor, rest) = first_word(rest);
        let (verb, arguments) = first_word(rest);
        let class = match class {
            "page" => Class::Page,
            "team" => Class::Team,
            "exempt" => Class::Exempt,
            "outage" => Class::Outage,
            "-" => Class::Untimed,
            _ => panic!("unknown class: {line}"),
        };
        let capture = |text: &'static str| text.split_once('=').expect("a capture is NAME=POINTER");
        let captures = captures.split_whitespace().map(capture).collect();
        Self { class, actor, verb, arguments, captures, note }
    }

    /// The name in the report, which the filter is applied to.
    pub(crate) fn name(&self) -> String {
        let Self { actor, verb, arguments, note, .. } = self;
        let call = arguments.split(['{', '<']).next().unwrap_or_default().trim_end();
        let name = format!("{verb} {call}").trim_end().to_owned();
        let remarks: Vec<&str> =
            [*actor, *note].into_iter().filter(|it| !["", "-"].contains(it)).collect();
        if remarks.is_empty() { name } else { format!("{name} ({})", remarks.join(", ")) }
    }

    /// The method and the path with its query, if this is an HTTP request.
    pub(crate) fn http(&self) -> Option<(&'static str, &'static str)> {
        let is_method = ["GET", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"].contains(&self.verb);
        is_method.then(|| (self.verb, first_word(self.arguments).0))
    }
}

/// Returns the blocks in the order in which they run.
///
/// # Panics
/// The table is malformed.
pub(crate) fn blocks() -> Vec<Block> {
    let (mut blocks, mut section) = (Vec::<Block>::new(), Section::SetUp);
    for line in lines().take_while(|line| *line != "[excused]") {
        match line {
            "[set up]" => section = Section::SetUp,
            "[one node]" => section = Section::OneNode,
            "[one node, once]" => section = Section::OneNodeOnce,
            "[three nodes]" => section = Section::ThreeNodes,
            "[three nodes, once]" => section = Section::ThreeNodesOnce,
            _ => match line.strip_prefix('+') {
                Some(line) => blocks.last_mut().expect("a block").rows.push(Row::parse(line)),
                None => blocks.push(Block { section, rows: vec![Row::parse(line)] }),
            },
        }
    }
    blocks
}

/// Returns the operations that are not timed, each with the reason.
///
/// # Panics
/// A reason is missing.
pub(crate) fn excused() -> Vec<(&'static str, &'static str)> {
    let rows = lines().skip_while(|line| *line != "[excused]").skip(1);
    rows.map(|line| line.split_once(" -- ").unwrap_or_else(|| panic!("no reason: {line}")))
        .collect()
}

/// Returns the routes of an OpenAPI document, such as `GET /v1/files/{id}`.
pub(crate) fn routes_in(document: &Value) -> Vec<String> {
    let paths = document["paths"].as_object().into_iter().flatten();
    let routes = paths.flat_map(|(path, methods)| {
        let methods = methods.as_object().into_iter().flatten();
        methods.map(move |(method, _)| format!("{} {path}", method.to_uppercase()))
    });
    routes.collect()
}

/// Finds a request's route. A literal segment wins over a parameter.
pub(crate) fn route_of<'a>(routes: &'a [String], method: &str, path: &str) -> Option<&'a String> {
    let request = format!("{method} {}", path.split('?').next().unwrap_or_default());
    let fits = |route: &&String| {
        let mut segments = route.split('/').zip(request.split('/'));
        route.split('/').count() == request.split('/').count()
            && segments.all(|(expected, actual)| expected == actual || expected.starts_with('{'))
    };
    routes.iter().filter(fits).min_by_key(|route| route.matches('{').count())
}

/// Splits a text after its first word.
pub(crate) fn first_word(text: &str) -> (&str, &str) {
    let (word, rest) = text.trim().split_once(' ').unwrap_or_else(|| (text.trim(), ""));
    (word, rest.trim_start())
}

fn lines() -> impl Iterator<Item = &'static str> {
    TABLE.lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
}
