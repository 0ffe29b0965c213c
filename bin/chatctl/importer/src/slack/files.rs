//! Converts a message's files.

use std::collections::BTreeMap;

use serde_json::Value;
use slack_format::history;

use super::{record::first_of, tokens};
use crate::{
    model::{File, FileContent},
    source::{Source, normalize},
};

/// The path and the size of the contents in the archive, by file id.
pub(super) struct Uploads(BTreeMap<String, Vec<(String, u64)>>);

/// Returns the file id in `__uploads/ID/NAME`, or in `attachments/ID-NAME` at any depth.
pub(super) fn id_in(path: &str) -> Option<&str> {
    if let Some(rest) = path.strip_prefix("__uploads/") {
        return rest.split('/').next();
    }
    let mut parts = path.rsplit('/');
    let (id, _) = parts.next()?.split_once('-')?;
    (parts.next()? == "attachments" && id.starts_with('F')).then_some(id)
}

impl Uploads {
    pub(super) fn of(source: &Source) -> Self {
        let mut files = BTreeMap::<_, Vec<_>>::new();
        for (id, path) in source.paths().filter_map(|path| Some((id_in(path)?, path))) {
            files
                .entry(id.to_owned())
                .or_default()
                .extend(source.size(path).map(|size| (path.to_owned(), size)));
        }
        Self(files)
    }

    /// Finds the file of this name, or else the first one for the id, because exporters sanitize names.
    fn find(&self, id: &str, name: &str) -> Option<&(String, u64)> {
        let (files, exact) = (self.0.get(id)?, normalize(&format!("__uploads/{id}/{name}")));
        files.iter().find(|(path, _)| Some(path) == exact.as_ref()).or_else(|| files.first())
    }

    /// Converts a file. If the export lacks its content, also returns Markdown that stands in for it: the link to an
    /// external file, or the beginning of a snippet.
    pub(super) fn convert(&self, file: &Value) -> (File, Option<String>) {
        let field = |name| file[name].as_str().unwrap_or_default();
        let name = first_of([field("name"), field("title"), field("id")]);
        let url = first_of([field("url_private_download"), field("url_private")]);
        let mut bytes = file["size"].as_u64();
        let (content, substitute) = if let Some((path, size)) = self.find(field("id"), name) {
            bytes = Some(*size);
            (FileContent::Archive(path.clone()), None)
        } else if file["is_external"] == true || field("mode") == "external" {
            let url = first_of([field("external_url"), field("url_private")]);
            (FileContent::Missing, history::link(first_of([field("title"), name]), url))
        } else if url.is_empty() || matches!(field("mode"), "tombstone" | "hidden_by_limit") {
            (FileContent::Missing, snippet_preview(file))
        } else {
            (FileContent::Download(url.to_owned()), snippet_preview(file))
        };
        let name = tokens::remove(name).into_owned();
        (File { name, media_type: field("mimetype").to_owned(), bytes, content }, substitute)
    }
}

fn snippet_preview(file: &Value) -> Option<String> {
    let preview =
        file["preview"].as_str().filter(|it| file["mode"] == "snippet" && !it.is_empty())?;
    let is_truncated = file["preview_is_truncated"] == true
        || file["lines_more"].as_u64().is_some_and(|it| it > 0);
    Some(history::code_block(&format!("{preview}{}", if is_truncated { "\n…" } else { "" })))
}
