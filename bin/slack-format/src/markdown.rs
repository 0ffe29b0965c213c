//! Resolves Slack's mentions in `markdown` blocks, which are otherwise taken as they are.

use chat::normalize::marks::BOUNDARY;
use serde_json::Value;
use words::is_word;

use crate::{history::Workspace, json, text::code_length};

pub(crate) fn resolve_blocks(payload: &mut Value, workspace: &impl Workspace) {
    for block in json::blocks_mut(payload).into_iter().filter(|it| it["type"] == "markdown") {
        block["text"] = resolve(&json::string(&block["text"]), workspace).into();
    }
}

fn resolve(mut rest: &str, workspace: &impl Workspace) -> String {
    let mut resolved = String::with_capacity(rest.len());
    while let Some((before, token)) = rest.find(['`', '<']).map(|at| rest.split_at(at)) {
        resolved.push_str(before);
        if let Some((name, after)) = mention(token, workspace) {
            // The parser accepts a name only between words.
            resolved.extend(
                resolved.ends_with(|c| is_word(c) || "/=&+".contains(c)).then_some(BOUNDARY),
            );
            resolved.push_str(&name);
            resolved.extend(
                after.trim_start_matches(['.', '-']).starts_with(is_word).then_some(BOUNDARY),
            );
            rest = after;
        } else {
            let (kept, after) =
                token.split_at(if token.starts_with('`') { code_length(token) } else { 1 });
            resolved.push_str(kept);
            rest = after;
        }
    }
    resolved + rest
}

/// Reads the `<@U…>`, `<#C…>` or `<!here>` that begins a text. Returns its name and the rest.
fn mention<'a>(text: &'a str, workspace: &impl Workspace) -> Option<(String, &'a str)> {
    let text = text.strip_prefix('<')?;
    let (inside, after) = text.split_at(text.find(['<', '>', '\n'])?);
    let name = match inside.split('|').next()?.split_at_checked(1)? {
        ("@", id) => format!("@{}", workspace.user(id)?),
        ("#", id) => format!("#{}", workspace.channel(id)?),
        ("!", "here") => "@here".to_owned(),
        ("!", "channel" | "everyone") => "@all".to_owned(),
        _ => return None,
    };
    Some((name, after.strip_prefix('>')?))
}
