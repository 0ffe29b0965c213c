//! Splits a message into code blocks and groups of lines of one kind.
//!
//! In `CommonMark`, a plain line continues the quote, list or table above it, and a fence needs a line of its own.
//! People do not expect either in chat, so each group is parsed separately.

use chat::normalize::marks::ESCAPE;

use super::{Kind, NODES_MAX, Node, append, highlight::is_language, tree};

/// Minimum length of a code fence.
const FENCE_MIN: usize = 3;
/// Maximum digits of a list number, so that "2026. What a year" is not a list.
const DIGITS_MAX: usize = 3;

/// The kind of a group of lines.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Group {
    Plain,
    Heading,
    Quote,
    List,
    Table,
}

/// Returns the block nodes, or `None` if they are past a limit.
pub(super) fn parse(text: &str) -> Option<Vec<Node>> {
    let (mut nodes, mut rest) = (Vec::new(), text);
    while let Some((before, block, after)) = next_code_block(rest) {
        parse_prose(before, &mut nodes)?;
        let is_indented = block.children[0].text.starts_with(' ');
        nodes.push(block);
        rest = if is_indented { parse_nested_items(after, &mut nodes)? } else { after };
    }
    parse_prose(rest, &mut nodes)?;
    Some(nodes)
}

/// Parses the nested items after a code block in a list, and returns the rest. Without their parent, their indentation
/// would make them plain lines.
fn parse_nested_items<'a>(mut text: &'a str, nodes: &mut Vec<Node>) -> Option<&'a str> {
    while let Some(lines) = text.strip_prefix('\n').filter(|lines| lines.starts_with("    ")) {
        let (indentation, item) = text.split_at(1 + run_length(lines, ' '));
        // A fence is left to the caller.
        let (item, after) = item.split_at(item.find(['\n', '`', '~']).unwrap_or(item.len()));
        if item_marker(item).is_none() || after.starts_with(['`', '~']) {
            break;
        }
        (nodes.len() < NODES_MAX).then_some(())?;
        append(nodes, Kind::Markup, indentation);
        parse_group(item, Group::List, nodes)?;
        text = after;
    }
    Some(text)
}

/// Splits the text around its first fenced code block. A fence may open or close in the middle of a line.
fn next_code_block(text: &str) -> Option<(&str, Node, &str)> {
    let mut at = 0;
    loop {
        at += text.get(at..)?.find(['`', '~'])?;
        let (before, from_run) = text.split_at(at);
        let sign = if from_run.starts_with('`') { '`' } else { '~' };
        let (run, body) = from_run.split_at(run_length(from_run, sign));
        at += run.len();
        if before.ends_with(ESCAPE) || (sign == '~' && run.len() < FENCE_MIN) {
            continue;
        }
        let same_run = |length| length == run.len();
        if sign == '`'
            && let Some((_, end)) = find_run(body, [sign, '\n'], same_run)
        {
            // Inline code, in which a fence means nothing.
            at += end;
            continue;
        }
        if run.len() < FENCE_MIN {
            continue;
        }
        let begins_line = before.trim_end_matches([' ', '\t']).chars().next_back();
        let begins_line = begins_line.is_none_or(|c| c == '\n');
        // A line with another fence names no language. Reading past that fence would be quadratic.
        let (word, after) = body.split_at(body.find([sign, '\n']).unwrap_or(body.len()));
        let word = (!after.starts_with(sign)).then(|| word.trim());
        let language = word.filter(|word| is_language(word));
        let has_info_line = language.is_some() || word == Some("");
        if sign == '~' && !(begins_line && has_info_line) {
            continue;
        }
        let (code_end, end) = match find_run(body, [sign, sign], |length| length >= run.len()) {
            Some(closing) => closing,
            None if sign == '`' && begins_line && body.contains('\n') => (body.len(), body.len()),
            None => continue,
        };
        let (code, closing) = body.get(..end)?.split_at(code_end);
        // Any other word after the fence is the first line of the code, so it is not hidden.
        let (info, code) =
            code.split_at(if has_info_line { code.find('\n').map_or(0, |at| at + 1) } else { 0 });
        let margin = if info.is_empty() { "" } else { margin(before, code) };
        let mut children = vec![Node::leaf(Kind::Markup, &[margin, run, info].concat())];
        append_code(&mut children, code, margin);
        append(&mut children, Kind::Markup, closing);
        let block = Node::parent(Kind::CodeBlock, children).with_value(language);
        return Some((before.strip_suffix(margin)?, block, body.get(end..)?));
    }
}

/// Returns the indentation and the quote markers before a fence, if every line of its code begins with them too.
fn margin<'a>(before: &'a str, code: &str) -> &'a str {
    let (earlier, margin) = before.split_at(before.trim_end_matches([' ', '>']).len());
    let has_margin = |line: &str| line.starts_with(margin) || line.trim_end() == margin.trim_end();
    let begins_line = earlier.is_empty() || earlier.ends_with('\n');
    if begins_line && margin.ends_with(' ') && code.lines().all(has_margin) { margin } else { "" }
}

/// Appends the lines of a code block. Their margins are markup, and so is the last line break.
fn append_code(children: &mut Vec<Node>, code: &str, margin: &str) {
    let last_line = code.rfind('\n').map_or(0, |at| at + 1);
    let has_fence_line = code.get(last_line..).is_some_and(|line| margin.starts_with(line));
    let (code, end) =
        code.split_at(if has_fence_line { last_line.saturating_sub(1) } else { code.len() });
    for line in code.split_inclusive('\n') {
        let shared = line.bytes().zip(margin.bytes()).take_while(|(one, other)| one == other);
        let (start, text) = line.split_at(shared.count());
        append(children, Kind::Markup, start);
        append(children, Kind::Text, text);
    }
    append(children, Kind::Markup, end);
}

/// Returns the start and end of the first run of `sign` whose length fits. Another character as `stop` ends the search.
fn find_run(
    text: &str,
    [sign, stop]: [char; 2],
    fits: impl Fn(usize) -> bool,
) -> Option<(usize, usize)> {
    let mut end = 0;
    loop {
        let start = end + text.get(end..)?.find([sign, stop])?;
        end = start + run_length(text.get(start..)?, sign);
        (end > start).then_some(())?;
        if fits(end - start) {
            return Some((start, end));
        }
    }
}

pub(super) fn run_length(text: &str, sign: char) -> usize {
    text.len() - text.trim_start_matches(sign).len()
}

fn parse_prose(text: &str, nodes: &mut Vec<Node>) -> Option<()> {
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    let mut rest = lines.as_slice();
    while !rest.is_empty() {
        let (group, columns) = (group_at(rest), cells(rest[0]));
        let continues = |at: &usize| match group {
            Group::Plain | Group::Quote => group_at(&rest[*at..]) == group,
            Group::Heading => false,
            Group::List => is_in_list(rest[*at]),
            // The library would drop the surplus cells of a wider row.
            Group::Table => (1..=columns).contains(&cells(rest[*at])),
        };
        let (first, later) = rest.split_at(1 + (1..rest.len()).take_while(continues).count());
        // The library fills the short rows of a wide table with empty cells, far more than the text has bytes.
        let cell_count = if group == Group::Table { columns * (first.len() - 1) } else { 0 };
        (nodes.len() + cell_count <= NODES_MAX).then_some(())?;
        parse_group(&first.concat(), group, nodes)?;
        rest = later;
    }
    Some(())
}

/// Parses one group. The line breaks around it only separate blocks, so they are markup.
fn parse_group(text: &str, group: Group, nodes: &mut Vec<Node>) -> Option<()> {
    let (before, text) = text.split_at(run_length(text, '\n'));
    let (text, after) = text.split_at(text.trim_end_matches('\n').len());
    append(nodes, Kind::Markup, before);
    if text.trim().is_empty() {
        append(nodes, Kind::Markup, text);
    } else {
        nodes.extend(tree::build(text, group)?);
    }
    append(nodes, Kind::Markup, after);
    Some(())
}

/// Returns the kind of group that the first of these lines starts.
fn group_at(lines: &[&str]) -> Group {
    let line = lines[0].trim_end_matches('\n');
    if quote_marker(line).is_some() {
        Group::Quote
    } else if !line.starts_with("    ") && item_marker(line.trim_start_matches(' ')).is_some() {
        Group::List
    } else if heading_marker(line).is_some() {
        Group::Heading
    } else if lines.get(1).is_some_and(|next| is_table_rule(next) && cells(next) == cells(line)) {
        Group::Table
    } else {
        Group::Plain
    }
}

fn is_in_list(line: &str) -> bool {
    item_marker(line).is_some() || (line.starts_with([' ', '\t']) && !line.trim().is_empty())
}

/// Returns the length of a leading `> `. Without the space it is a smiley or a prompt.
pub(super) fn quote_marker(line: &str) -> Option<usize> {
    (line == ">" || line.starts_with("> ")).then(|| line.len().min(2))
}

/// Returns the length of a leading `- `, `* ` or `1. ` that is followed by content. `+` is no bullet, because it would
/// hide the difference between the lines of a pasted diff.
pub(super) fn item_marker(line: &str) -> Option<usize> {
    let digits = line.bytes().take_while(u8::is_ascii_digit).count();
    let signs = if digits == 0 { ['-', '*'] } else { ['.', ')'] };
    let content = line.get(digits..)?.strip_prefix(signs)?.strip_prefix(' ')?;
    let has_content = content.contains(|c: char| !c.is_whitespace() && !"-*_".contains(c));
    (digits <= DIGITS_MAX && has_content).then_some(digits + 2)
}

/// Returns the length of a leading `# ` to `###### ` that is followed by content.
pub(super) fn heading_marker(line: &str) -> Option<usize> {
    let level = run_length(line, '#');
    let content = line.get(level..)?.strip_prefix(' ')?;
    ((1..=6).contains(&level) && !content.trim().is_empty()).then_some(level + 1)
}

/// Whether this is the line under a table's header, such as `|---|:-:|`.
pub(super) fn is_table_rule(line: &str) -> bool {
    let is_rule_cell = |cell: &str| {
        let dashes = cell.strip_prefix(':').unwrap_or(cell);
        let dashes = dashes.strip_suffix(':').unwrap_or(dashes);
        !dashes.is_empty() && dashes.chars().all(|c| c == '-')
    };
    let row = line.trim_matches([' ', '\n']);
    let inner = row.strip_prefix('|').unwrap_or(row);
    let inner = inner.strip_suffix('|').unwrap_or(inner);
    row.contains('|') && inner.split('|').all(|cell| is_rule_cell(cell.trim_matches(' ')))
}

/// Returns the number of table cells in a line, or 0 if it is no table row.
fn cells(line: &str) -> usize {
    if !line.contains('|') {
        return 0;
    }
    let line = line.replace("\\|", "").replace(&format!("{ESCAPE}|"), ",");
    // Indentation is text, so before a `|` it is a cell.
    let row = line.trim_end();
    let inner = row.strip_prefix('|').unwrap_or(row);
    let inner = inner.strip_suffix('|').unwrap_or(inner);
    if row.contains('|') { inner.matches('|').count() + 1 } else { 0 }
}
