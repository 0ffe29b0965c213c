//! Syntax highlighting of code blocks, with the grammars of `syntect`.
//!
//! Highlighting costs far more than parsing, so clients request it separately, for the blocks that they show.
//!
//! Invariant: the tokens of a block, concatenated, are exactly its code.

use std::{sync::LazyLock, time::Instant};

use serde::Serialize;
use syntect::{
    easy::ScopeRegionIterator,
    parsing::{ParseState, Scope, ScopeStack, SyntaxSet},
};

/// Highlighting stops at a longer line, such as minified code, on which the grammars' regular expressions are slow.
pub(super) const LINE_BYTES_MAX: usize = 1_000;

/// The words that name a language after a fence, each with the file extension of its grammar.
const LANGUAGES: [(&str, &str); 28] = [
    ("bash sh shell zsh", "sh"),
    ("c h", "c"),
    ("c# cs csharp", "cs"),
    ("c++ cpp", "cpp"),
    ("clojure", "clj"),
    ("css scss", "css"),
    ("diff patch", "diff"),
    ("erlang", "erl"),
    ("go golang", "go"),
    ("groovy", "groovy"),
    ("haskell hs", "hs"),
    ("html", "html"),
    ("java", "java"),
    ("javascript js jsx ts tsx typescript", "js"),
    ("json jsonc", "json"),
    ("latex tex", "tex"),
    ("lua", "lua"),
    ("makefile", "make"),
    ("perl", "pl"),
    ("php", "php"),
    ("py python", "py"),
    ("r", "r"),
    ("rb ruby", "rb"),
    ("rs rust", "rs"),
    ("scala", "scala"),
    ("sql", "sql"),
    ("svg xml", "xml"),
    ("yaml yml", "yaml"),
];
/// Languages that are recognized after a fence, but have no grammar.
const PLAIN_LANGUAGES: &str = "console csv dart dockerfile elixir graphql hcl http ini kotlin log markdown md nginx \
    nix plain plaintext powershell proto swift terraform text toml txt zig";

/// The prefixes of grammar scopes, each with its class. The first match applies.
const CLASSES: [(&str, &str); 14] = [
    ("comment", "comment"),
    ("string", "string"),
    ("constant", "constant"),
    ("keyword.operator", ""),
    ("keyword", "keyword"),
    ("storage", "keyword"),
    ("entity", "name"),
    ("support", "name"),
    ("variable.function", "name"),
    ("markup.inserted", "inserted"),
    ("markup.deleted", "deleted"),
    ("meta.diff.range", "comment"),
    ("meta.diff.header", "comment"),
    ("source", ""),
];

static GRAMMARS: LazyLock<SyntaxSet> = LazyLock::new(SyntaxSet::load_defaults_newlines);
static SCOPES: LazyLock<Vec<(Scope, &str)>> = LazyLock::new(|| {
    CLASSES.iter().filter_map(|(prefix, class)| Some((Scope::new(prefix).ok()?, *class))).collect()
});

/// A stretch of code with one colour.
#[derive(Clone, Debug, Eq, PartialEq, Serialize, utoipa::ToSchema)]
#[schema(as = CodeToken)]
pub struct Token {
    /// The code.
    pub text: String,
    /// `comment`, `string`, `constant`, `keyword`, `name`, `inserted` or `deleted`; absent for other code.
    #[serde(skip_serializing_if = "str::is_empty")]
    pub class: &'static str,
}

/// Whether a word after a fence names a language.
pub(super) fn is_language(word: &str) -> bool {
    is_among(word, PLAIN_LANGUAGES) || extension(word).is_some()
}

fn extension(language: &str) -> Option<&'static str> {
    LANGUAGES.iter().find(|(names, _)| is_among(language, names)).map(|(_, extension)| *extension)
}

fn is_among(word: &str, names: &str) -> bool {
    names.split(' ').any(|name| name.eq_ignore_ascii_case(word))
}

/// Splits code into tokens. The code that is left at the deadline has no class. Blocks the thread.
pub(crate) fn highlight(code: &str, language: &str, deadline: Instant) -> Vec<Token> {
    let mut tokens = Vec::new();
    // Without a grammar, or after an error, the rest of the code is left without a class.
    let _is_complete: Option<()> = classify(code, language, deadline, &mut tokens);
    let done = tokens.iter().map(|token: &Token| token.text.len()).sum();
    push(&mut tokens, code.split_at(done).1, "");
    tokens
}

fn classify(code: &str, language: &str, deadline: Instant, tokens: &mut Vec<Token>) -> Option<()> {
    let extension = extension(language)?;
    let grammar = match extension {
        // The usual PHP grammar expects HTML around the code.
        "php" if !code.contains("<?") => GRAMMARS.find_syntax_by_name("PHP Source"),
        extension => GRAMMARS.find_syntax_by_extension(extension),
    };
    let (mut state, mut stack) = (ParseState::new(grammar?), ScopeStack::new());
    for line in code.split_inclusive('\n') {
        (line.len() <= LINE_BYTES_MAX && Instant::now() < deadline).then_some(())?;
        let changes = state.parse_line(line, &GRAMMARS).ok()?;
        for (text, change) in ScopeRegionIterator::new(&changes, line) {
            stack.apply(change).ok()?;
            let class =
                |scope: &Scope| SCOPES.iter().find(|(prefix, _)| prefix.is_prefix_of(*scope));
            push(
                tokens,
                text,
                stack.as_slice().iter().rev().find_map(class).map_or("", |found| found.1),
            );
        }
    }
    Some(())
}

fn push(tokens: &mut Vec<Token>, text: &str, class: &'static str) {
    match tokens.last_mut() {
        Some(last) if last.class == class => last.text.push_str(text),
        Some(_) | None if text.is_empty() => {}
        Some(_) | None => tokens.push(Token { text: text.to_owned(), class }),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn classes(code: &str, language: &str, time: Duration) -> Vec<(&'static str, String)> {
        let tokens = highlight(code, language, Instant::now() + time);
        assert_eq!(tokens.iter().map(|token| token.text.as_str()).collect::<String>(), code);
        let classified = tokens.into_iter().filter(|token| !token.class.is_empty());
        classified.map(|token| (token.class, token.text)).collect()
    }

    #[test]
    fn keywords_strings_and_comments_have_classes() {
        let found = classes("let größe = \"x\"; // why", "Rust", Duration::from_secs(600));
        let expected = [("keyword", "let"), ("string", "\"x\""), ("comment", "// why")];
        assert_eq!(found, expected.map(|(class, text)| (class, text.to_owned())));
    }

    #[test]
    fn every_listed_grammar_exists() {
        for (_, extension) in LANGUAGES {
            assert!(GRAMMARS.find_syntax_by_extension(extension).is_some(), "{extension}");
        }
    }

    #[test]
    fn code_stays_whole_past_the_limits() {
        let long = Duration::from_secs(600);
        assert_eq!(classes("let a;", "rust", Duration::ZERO), []);
        assert_eq!(classes("let a;", "toml", long), []);
        let line = |bytes: usize| format!("let {};", "a".repeat(bytes - 5));
        assert_eq!(classes(&line(LINE_BYTES_MAX), "rust", long).len(), 1);
        assert_eq!(classes(&line(LINE_BYTES_MAX + 1), "rust", long), []);
    }
}
