//! Contract of the keys of `node.toml`, from the example file. A test in `node` checks the example against the
//! code.

use crate::fact::{Facts, Meaning};

/// Extracts every key with its default and range.
pub(crate) fn facts(example: &str) -> Facts {
    let mut facts = Facts::new();
    let (mut table, mut comment) = ("", String::new());
    for line in example.lines() {
        if let Some((key, value)) = commented_out(line) {
            facts.insert(format!("takes node.toml {table}.{key}"), Meaning::of(kind(value)));
            comment.clear();
        } else if let Some(name) = table_name(line) {
            table = name;
            facts.insert(format!("takes node.toml {table}"), Meaning::of("table"));
            comment.clear();
        } else if let Some(text) = line.strip_prefix('#') {
            comment.push_str(text);
        } else if let Some((key, value)) = line.split_once(" = ") {
            let mut meaning = Meaning::of(kind(value));
            match comment.split_once("default ") {
                Some((_, annotation)) => {
                    meaning.default = Some(value.to_owned());
                    (meaning.least, meaning.most) = bounds(annotation);
                }
                None => meaning.is_required = true,
            }
            facts.insert(format!("takes node.toml {table}.{key}"), meaning);
            comment.clear();
        }
    }
    facts
}

/// Parses a table's header, which is commented out if the whole table is optional.
fn table_name(line: &str) -> Option<&str> {
    let header = line.trim_start_matches("# ").strip_circumfix('[', ']')?;
    Some(header.trim_matches(['[', ']']))
}

/// Parses an optional key without a default, which the example shows as `# key = value`.
fn commented_out(line: &str) -> Option<(&str, &str)> {
    let (key, value) = line.strip_prefix("# ")?.split_once(" = ")?;
    key.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_').then_some((key, value))
}

fn kind(value: &str) -> &'static str {
    match value.chars().next() {
        Some('"') => "string",
        Some('[') => "array",
        Some(_) | None => "number",
    }
}

/// Parses the range in `50, 5 to 5000`.
fn bounds(annotation: &str) -> (Option<f64>, Option<f64>) {
    let bounds = annotation.split_once(", ").and_then(|(_, bounds)| bounds.split_once(" to "));
    let Some((least, most)) = bounds else { return (None, None) };
    (least.parse().ok(), most.split(' ').next().and_then(|most| most.parse().ok()))
}

#[test]
fn parses_an_example_configuration() {
    let example = "\
# A node.

[timing]
# A leader speaks so often. Less
# costs packets.
# milliseconds, default 50, 5 to 5000
heartbeat_ms = 50
[log]
id = 1
# \"a\" or \"b\"; default \"a\".
level = \"a\"
# [sso]
# label = \"b\"
";
    assert_eq!(
        crate::fact::written(&facts(example)),
        "\
takes node.toml log: table
takes node.toml log.id: number, needed
takes node.toml log.level: string, default \"a\"
takes node.toml sso: table
takes node.toml sso.label: string
takes node.toml timing: table
takes node.toml timing.heartbeat_ms: number, least 5, most 5000, default 50
"
    );
}
