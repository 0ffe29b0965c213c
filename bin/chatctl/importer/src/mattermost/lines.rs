//! Finds the JSONL file of an export, and reads it in bounded memory.

use std::io::{BufRead, BufReader, Read};

use serde::de::IgnoredAny;

use super::record::Line;
use crate::{error::ImportError, source::Source, structure::StructureLimits};

/// Bytes in one line, which holds a post with all its replies.
pub const LINE_BYTES_MAX: usize = 16 << 20;
/// The structure of one line. A real thread reaches [`LINE_BYTES_MAX`] first.
pub const LINE_STRUCTURE_MAX: StructureLimits =
    StructureLimits { objects: 250_000, values: 1_000_000 };

const CREATE_EXPORT: &str = "Create one with `mmctl export create`";

/// Passes every line to `visit`, with its file and number. JSON of an unexpected shape is a line without a type.
pub(super) fn read(
    source: &mut Source,
    mut visit: impl FnMut(Line, &str, u64) -> Result<(), ImportError>,
) -> Result<(), ImportError> {
    let (path, name) = (find(source)?, source.name().to_owned());
    let mut reader = BufReader::new(source.read(&path)?);
    let (mut buffer, mut has_version) = (Vec::new(), false);
    for number in 1_u64.. {
        buffer.clear();
        let mut limited = reader.by_ref().take((LINE_BYTES_MAX + "\r\n".len()) as u64);
        let count = limited.read_until(b'\n', &mut buffer);
        if count.map_err(|cause| ImportError::reading(&path, cause))? == 0 {
            break;
        }
        let content = buffer.strip_suffix(b"\n").unwrap_or(&buffer);
        if content.strip_suffix(b"\r").unwrap_or(content).len() > LINE_BYTES_MAX && has_version {
            let (path, limit) = (format!("line {number} of {path}"), LINE_BYTES_MAX as u64);
            return Err(ImportError::TooLarge { path, what: "one line", limit });
        }
        let text = String::from_utf8_lossy(&buffer);
        let text = text.trim_start_matches('\u{feff}').trim_ascii();
        if text.is_empty() {
            continue;
        }
        let structure =
            LINE_STRUCTURE_MAX.check(text.as_bytes(), || format!("line {number} of {path}"));
        if structure.is_err() && !has_version {
            return check_version(&name, None);
        }
        structure?;
        let line = parse(text);
        if !has_version {
            check_version(&name, line.as_ref().ok())?;
            has_version = true;
        }
        visit(
            line.map_err(|cause| ImportError::Invalid { path: path.clone(), line: number, cause })?,
            &path,
            number,
        )?;
    }
    if has_version { Ok(()) } else { check_version(&name, None) }
}

/// Returns the path of `import.jsonl`, or else of the only candidate for it.
fn find(source: &Source) -> Result<String, ImportError> {
    let top_level = || source.paths().filter(|path| !path.contains('/'));
    let jsonl: Vec<_> = top_level().filter(|path| path.ends_with(".jsonl")).collect();
    let path = match (jsonl.as_slice(), top_level().collect::<Vec<_>>().as_slice()) {
        _ if jsonl.contains(&"import.jsonl") => Ok("import.jsonl"),
        ([], all) if all.contains(&"users.json") || all.contains(&"channels.json") => {
            Err(("a Slack export", "Use `chatctl import slack`"))
        }
        ([only], _) | ([], [only]) => Ok(*only),
        ([], _) => Err(("not a Mattermost export: it has no import.jsonl", CREATE_EXPORT)),
        _ => Err(("ambiguous: it has several JSONL files", "Rename the export to import.jsonl")),
    };
    let wrong =
        |(found, fix)| ImportError::WrongKind { path: source.name().to_owned(), found, fix };
    path.map(str::to_owned).map_err(wrong)
}

/// Parses a line. The error does not quote it.
fn parse(text: &str) -> Result<Line, String> {
    // Serde would also read a struct from an array.
    if text.starts_with('{')
        && let Ok(line) = serde_json::from_str(text)
    {
        return Ok(line);
    }
    match serde_json::from_str(text) {
        Ok(IgnoredAny) => {
            let json: serde_json::Value = serde_json::from_str(text).unwrap_or_default();
            let post = json.get("post").or_else(|| json.get("direct_post"));
            let lost_posts =
                post.map_or(0, |post| 1 + post["replies"].as_array().map_or(0, Vec::len) as u64);
            Ok(Line { lost_posts, ..Line::default() })
        }
        Err(error) if error.is_eof() => Err("the line is truncated".to_owned()),
        Err(error) => Err(format!("invalid JSON in column {}", error.column())),
    }
}

/// Checks the first line of an export.
fn check_version(name: &str, line: Option<&Line>) -> Result<(), ImportError> {
    let (found, fix) = match line.filter(|line| line.kind == "version").map(|line| line.version) {
        Some(Some(1)) => return Ok(()),
        Some(_) => ("a Mattermost export in another format version than 1", "Upgrade chatctl"),
        None => ("not a Mattermost export: it does not begin with a version line", CREATE_EXPORT),
    };
    Err(ImportError::WrongKind { path: name.to_owned(), found, fix })
}
