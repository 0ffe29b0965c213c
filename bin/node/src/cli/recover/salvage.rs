//! `node salvage` and `node clear-fork`: the operator's tools for a node that stopped because its history forked.
//!
//! Invariant: `salvage` changes only the fork marker. It errs towards writing a message that the other
//! history has too, never towards omitting one. Deleted messages stay deleted.

use std::{
    collections::BTreeMap,
    io::{BufWriter, Write},
    path::{Path, PathBuf},
};

use chat::{Body, FileView, MessageMeta};
use engine::{
    clock::utc::rfc3339, config::Config, datadir::old_data, durable_fs, durable_fs::Access,
    file_error::chain, fold::command_of, genesis::Genesis, program_name::PROGRAM,
};
use replicated_log::datadir::{fork_marker, fork_marker::ForkMarker};
use serde::Serialize;
use wal::Entry;

use super::survey::Survey;
use crate::{
    NodeError,
    cli::{
        args::{ClearForkArgs, SalvageArgs},
        node_files::{self, Owner},
    },
};

/// One line of the output.
#[derive(Serialize)]
struct SalvagedMessage {
    /// The id in the forked history. The serving history uses it for something else.
    id: String,
    /// `#channel`, or `@recipient` for a direct message.
    conversation: String,
    author: String,
    time: String,
    /// Null if the disk cannot read the text.
    text: Option<String>,
    edited: bool,
    reply_to: Option<String>,
    /// The node had recorded the message as committed. Otherwise it may never have been acknowledged.
    committed: bool,
    files: Vec<SalvagedFile>,
}

#[derive(Serialize)]
struct SalvagedFile {
    name: String,
    bytes: u64,
    /// Where the contents were written; null if they cannot be read.
    path: Option<PathBuf>,
}

/// Runs `node salvage`, and returns its report.
pub(crate) fn command(args: &SalvageArgs) -> Result<String, NodeError> {
    let mut config = Config::load(
        &args.dir.as_ref().map_or_else(|| args.config.clone(), |dir| dir.join("node.toml")),
    )?;
    if let Some(data) = &args.data {
        // A host that was removed has returned with another id.
        config.node.id = Genesis::load(data)?.map_or(config.node.id, |it| it.node);
        config.node.data_dir.clone_from(data);
    }
    let marker = marker(&config)?;
    let mut files_dir = args.out.clone().into_os_string();
    files_dir.push(".files");
    let files_dir = PathBuf::from(files_dir);
    if let Some(existing) = [&args.out, &files_dir].into_iter().find(|path| path.exists()) {
        return Err(NodeError::Usage(format!(
            "{} already exists: choose another --out",
            existing.display()
        )));
    }
    let salvage = Salvage { survey: Survey::of(&config, &[])?, files_dir };
    let count = salvage.write(marker.common, &args.out)?;
    let mut report = format!("messages written to {}: {count}\n", args.out.display());
    if salvage.files_dir.exists() {
        report += &format!("their attachments are in {}\n", salvage.files_dir.display());
    }
    if marker.common == 0 {
        report += "The start of the fork is unknown, so the file has every message of this node. Those sent after \
                   the snapshot was taken, or after the fence command ran, are missing from the cluster.\n";
    }
    for (first, last) in &salvage.survey.findings.lost {
        report += &format!(
            "Entries {first} to {last} are damaged; messages in them are missing from the file.\n"
        );
    }
    // The directory may be a read-only copy, or on a full disk.
    if let Err(error) = mark_salvaged(&config.node.data_dir) {
        report += &format!(
            "The directory is not marked as salvaged, so delete it yourself: {}\n",
            chain(&error)
        );
    }
    Ok(report)
}

/// Lets the node delete this directory after a readmission.
fn mark_salvaged(dir: &Path) -> Result<(), NodeError> {
    if !old_data::is_unsalvaged(dir) {
        return Ok(());
    }
    let path = fork_marker::path(dir);
    let mut text = node_files::read(&path)?;
    text.extend(format!("\n{}\n", old_data::SALVAGED).bytes());
    Owner::of(&path)?.write(&path, &text, Access::Private)
}

/// Runs `node clear-fork`, and returns its report.
pub(crate) fn clear_fork(args: &ClearForkArgs) -> Result<String, NodeError> {
    let config = Config::load(&args.config)?;
    let ForkMarker { peer, rolled_back, .. } = marker(&config)?;
    durable_fs::remove_file(&fork_marker::path(&config.node.data_dir))?;
    let loss = if rolled_back {
        format!(
            "This directory is an older copy, and node {peer} has newer messages. Starting it alone gives those up; \
             to keep them, run `{PROGRAM} recover` on that node instead.\n"
        )
    } else {
        String::new()
    };
    Ok(format!(
        "{loss}node {} can start again. Stop the nodes of the other history first, or it will stop again.\n",
        config.node.id
    ))
}

fn marker(config: &Config) -> Result<ForkMarker, NodeError> {
    fork_marker::read(&config.node.data_dir)?.ok_or_else(|| {
        NodeError::Usage(format!(
            "{} has no fork marker: this command is for a node that stopped with \"forked history\". If two \
             histories are being served, stop all nodes of the one that you give up, and start them one at a time. After \
             a `join`, the old data is in another directory, which `salvage --data` reads",
            config.node.data_dir.display()
        ))
    })
}

struct Salvage {
    survey: Survey,
    files_dir: PathBuf,
}

impl Salvage {
    /// Writes the messages whose body comes after the entry `common`, and returns their number.
    fn write(&self, common: u64, out: &Path) -> Result<usize, NodeError> {
        let bodies = self.survey.state.bodies(common, u64::MAX);
        let messages: BTreeMap<u64, MessageMeta> =
            bodies.filter_map(|meta| Some((meta.body?, meta))).collect();
        durable_fs::write_file(out, Access::Private, |file| {
            let mut file = BufWriter::new(file);
            self.survey.each_entry(messages.keys().copied(), |index, entry| {
                let message = self.message(&messages[&index], entry.as_ref())?;
                let line = serde_json::to_writer(&mut file, &message).map_err(Into::into);
                line.and_then(|()| file.write_all(b"\n")).map_err(NodeError::io("write", out))
            })?;
            file.flush().map_err(NodeError::io("write", out))
        })?;
        Ok(messages.len())
    }

    fn message(
        &self,
        meta: &MessageMeta,
        entry: Option<&Entry>,
    ) -> Result<SalvagedMessage, NodeError> {
        let state = &self.survey.state;
        let command = entry.and_then(|entry| command_of(entry).ok()).map(|(_, command)| command);
        let view = state.view(meta.author, meta, command.as_ref());
        let (text, files) = view.map(|view| (view.content, view.details.files)).unwrap_or_default();
        let files = files.into_iter().map(|file| {
            let path = self.save_file(meta, &file)?;
            Ok(SalvagedFile { name: file.name, bytes: file.bytes, path })
        });
        Ok(SalvagedMessage {
            id: meta.id.0.to_string(),
            conversation: state.label(meta.author, meta.conversation).unwrap_or_default(),
            author: state.name(meta.author).unwrap_or_default(),
            time: rfc3339(meta.time_us),
            edited: meta.body != Some(meta.id.0) || text.as_ref().is_some_and(|it| it.edited),
            text: text.map(|content| content.text),
            reply_to: meta.reply_to.map(|id| id.0.to_string()),
            committed: meta
                .body
                .is_some_and(|index| index <= self.survey.findings.watermarks.committed.index.0),
            files: files.collect::<Result<_, NodeError>>()?,
        })
    }

    /// Writes an attachment under its id, because its name is the user's text.
    fn save_file(&self, meta: &MessageMeta, file: &FileView) -> Result<Option<PathBuf>, NodeError> {
        let Ok(source) = self.survey.state.file(meta.author, file.id) else { return Ok(None) };
        if !self.files_dir.exists() {
            durable_fs::create_dir(&self.files_dir)?;
        }
        let path = self.files_dir.join(file.id.0.to_string());
        let mut is_complete = true;
        durable_fs::write_file(&path, Access::Private, |out| {
            self.survey.each_entry(source.chunks.iter(), |_, entry| {
                let command = entry.and_then(|entry| command_of(&entry).ok());
                let Some(Body::FileChunk(chunk)) =
                    command.as_ref().map(|(_, command)| command.body())
                else {
                    is_complete = false;
                    return Ok(());
                };
                out.write_all(&chunk.bytes.0).map_err(NodeError::io("write", &path))
            })
        })?;
        if !is_complete {
            durable_fs::remove_file(&path)?;
        }
        Ok(is_complete.then_some(path))
    }
}
