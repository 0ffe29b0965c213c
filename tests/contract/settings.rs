//! The keys of `node.toml`, as the example tells them: a test of `node` holds it to the code.

use crate::fact::{Facts, Meaning};

/// Every key with its default and its bounds.
pub(crate) fn facts(example: &str) -> Facts {
    let mut facts = Facts::new();
    let (mut table, mut comment) = ("", String::new());
    for line in example.lines() {
        if let Some((key, value)) = commented_out(line) {
            facts.insert(format!("takes node.toml {table}.{key}"), Meaning::of(kind(value)));
            comment.clear();
        } else if let Some(text) = line.strip_prefix('#') {
            comment.push_str(text);
        } else if line.starts_with('[') {
            table = line.trim_matches(['[', ']']);
            facts.insert(format!("takes node.toml {table}"), Meaning::of("table"));
            comment.clear();
        } else if let Some((key, value)) = line.split_once(" = ") {
            let mut meaning = Meaning::of(kind(value));
            match comment.split_once("default ") {
                Some((_, told)) => {
                    meaning.default = Some(value.to_owned());
                    (meaning.least, meaning.most) = bounds(told);
                }
                None => meaning.is_sure = true,
            }
            facts.insert(format!("takes node.toml {table}.{key}"), meaning);
            comment.clear();
        }
    }
    facts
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

/// Of `50, 5 to 5000`.
fn bounds(told: &str) -> (Option<f64>, Option<f64>) {
    let bounds = told.split_once(", ").and_then(|(_, bounds)| bounds.split_once(" to "));
    let Some((least, most)) = bounds else { return (None, None) };
    (least.parse().ok(), most.split(' ').next().and_then(|most| most.parse().ok()))
}

#[test]
fn an_example_is_understood() {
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
";
    assert_eq!(
        crate::fact::written(&facts(example)),
        "\
takes node.toml log: table
takes node.toml log.id: number, needed
takes node.toml log.level: string, default \"a\"
takes node.toml timing: table
takes node.toml timing.heartbeat_ms: number, least 5, most 5000, default 50
"
    );
}
