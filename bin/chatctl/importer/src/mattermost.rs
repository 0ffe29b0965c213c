//! Parses Mattermost's bulk export: a JSONL file, with attachments under `data/`.
//!
//! The file is read twice, one line at a time. The first pass collects the users and conversations, because a post can
//! name some that no line declares. The second pass converts the posts.

mod directory;
mod lines;
mod posts;
mod record;
#[cfg(test)]
mod tests;
mod text;

pub use self::lines::{LINE_BYTES_MAX, LINE_STRUCTURE_MAX};
use self::{directory::Builder, posts::Converter};
use crate::{
    error::ImportError,
    model::{Directory, Message, Names, Skipped},
    source::Source,
};

/// Reads the users and conversations.
///
/// # Errors
/// The source is not a Mattermost export, is truncated or corrupt, or has a line past a limit.
pub fn directory(source: &mut Source, skipped: &mut Skipped) -> Result<Directory, ImportError> {
    let mut builder = Builder::default();
    lines::read(source, |line, path, number| {
        skipped.move_to(path, number);
        builder.add(line, skipped);
        builder.check_limits(path)
    })?;
    skipped.move_to("", 0);
    skipped.add("unsafe_path", source.refused());
    Ok(builder.finish(skipped))
}

/// Passes every post to `sink` in the order of the file, each followed by its replies.
///
/// # Errors
/// As [`directory()`], or the error of `sink`.
pub fn messages(
    source: &mut Source,
    directory: &Directory,
    names: &Names,
    skipped: &mut Skipped,
    sink: &mut dyn FnMut(Message) -> Result<(), ImportError>,
) -> Result<(), ImportError> {
    let mut converter = Converter::new(source, directory, names, skipped);
    lines::read(source, |line, path, number| {
        converter.skipped.move_to(path, number);
        match (line.kind.as_str(), &line.post) {
            ("post", Some(post)) => converter.channel_thread(post, sink),
            ("direct_post", Some(post)) => converter.direct_thread(post, sink),
            _ => Ok(()),
        }
    })
}
