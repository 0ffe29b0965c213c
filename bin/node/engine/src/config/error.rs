//! Configuration errors, which name the file, line, key and allowed values.

use std::{
    fmt,
    path::{Path, PathBuf},
};

use toml::Spanned;

use crate::program_name::PROGRAM;

/// An invalid configuration: the location, the problem and the allowed values.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ConfigError {
    file: PathBuf,
    line: Option<usize>,
    key: Option<String>,
    problem: String,
    allowed: Option<String>,
}

/// A file's name and text, for turning byte offsets into errors.
#[derive(Debug)]
pub(super) struct Source<'a> {
    pub(super) file: &'a Path,
    text: &'a str,
}

impl<'a> Source<'a> {
    pub(super) fn new(file: &'a Path, text: &'a str) -> Self {
        Self { file, text }
    }

    /// Converts a TOML parser error.
    pub(super) fn parse_error(&self, error: &toml::de::Error) -> ConfigError {
        let message = error.message();
        let (problem, allowed) = match message.split_once(", expected ") {
            Some((problem, allowed)) if message.starts_with("unknown field") => {
                (problem.replacen("unknown field", "unknown key", 1), Some(allowed))
            }
            Some((problem, allowed)) => (problem.to_owned(), Some(allowed)),
            None => match message.strip_prefix("expected ") {
                Some(allowed) => ("invalid value".to_owned(), Some(allowed)),
                None => (message.replacen("missing field", "missing key", 1), None),
            },
        };
        let allowed = allowed.map(|allowed| match allowed.trim_start_matches("one of ") {
            "u64" => "a whole number, without quotes".to_owned(),
            other => other.to_owned(),
        });
        let span = error.span();
        let line =
            span.as_ref().and_then(|span| self.text.lines().nth(self.line_of(span.start) - 1));
        let (problem, allowed) = match line.and_then(chat::normalize::typographic_character) {
            Some(sign) => (sign, None),
            None => (problem, allowed),
        };
        ConfigError {
            file: self.file.to_path_buf(),
            line: span.as_ref().map(|span| self.line_of(span.start)),
            key: span.and_then(|span| self.key_at(span.start)),
            problem,
            allowed,
        }
    }

    pub(super) fn at<T>(
        &self,
        raw_value: &Spanned<T>,
        key: &str,
        problem: impl Into<String>,
        allowed: &str,
    ) -> ConfigError {
        self.error_at(Some(raw_value.span()), key, problem, allowed)
    }

    pub(super) fn error_at(
        &self,
        span: Option<std::ops::Range<usize>>,
        key: &str,
        problem: impl Into<String>,
        allowed: &str,
    ) -> ConfigError {
        ConfigError {
            file: self.file.to_path_buf(),
            line: span.map(|span| self.line_of(span.start)),
            key: Some(key.to_owned()),
            problem: problem.into(),
            allowed: Some(allowed.to_owned()),
        }
    }

    fn line_of(&self, offset: usize) -> usize {
        let before = self.text.as_bytes().get(..offset).unwrap_or(self.text.as_bytes());
        1 + before.iter().filter(|byte| **byte == b'\n').count()
    }

    /// Guesses the `section.key` at this offset from the text.
    fn key_at(&self, offset: usize) -> Option<String> {
        let mut section = "";
        for line in self.text.lines().take(self.line_of(offset)) {
            if let Some(header) = line.trim_start().strip_prefix('[') {
                section = header.trim_start_matches('[').split(']').next().unwrap_or("").trim();
            }
        }
        let line = self.text.lines().nth(self.line_of(offset) - 1)?.trim();
        let key = match line.split_once('=') {
            Some((key, _)) if !line.starts_with('[') => key.trim(),
            Some(_) | None => "",
        };
        match (section, key) {
            ("", "") => None,
            ("", only) | (only, "") => Some(only.to_owned()),
            (section, key) => Some(format!("{section}.{key}")),
        }
    }
}

impl ConfigError {
    pub(super) fn unreadable(file: &Path, problem: String) -> Self {
        Self {
            file: file.to_path_buf(),
            line: None,
            key: None,
            problem: format!("cannot read it: {problem}"),
            allowed: Some(format!("a node.toml as written by `{PROGRAM} init`")),
        }
    }
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.file.display())?;
        if let Some(line) = self.line {
            write!(f, ":{line}")?;
        }
        if let Some(key) = &self.key {
            write!(f, ": {key}")?;
        }
        write!(f, ": {}", self.problem)?;
        match &self.allowed {
            Some(allowed) => write!(f, "; allowed: {allowed}"),
            None => Ok(()),
        }
    }
}

impl std::error::Error for ConfigError {}
