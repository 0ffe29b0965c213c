//! The messages that the team must be able to read, and those that must be gone. It shares no code with the fold.

use std::{
    collections::{BTreeMap, BTreeSet},
    error::Error,
    fmt,
    path::PathBuf,
    process::Command,
    time::{Duration, Instant},
};

use holdfast_client::{Client, Message};

use super::site::patiently;
use crate::delivery::full_history;

/// It ends by uptime alone, so it is in real time. It outlasts most procedures, and the month without power.
pub(super) const UNDO_PERIOD: Duration = Duration::from_secs(45);

#[derive(Clone, Debug, Default)]
pub(super) struct Model {
    pub(super) channels: BTreeMap<String, Channel>,
    /// The numbers of the messages whose text and file must have left the disks.
    gone: BTreeSet<u64>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Channel {
    /// By number, which is the order of sending.
    pub(super) messages: BTreeMap<u64, Sent>,
    /// The retention in force, in days.
    pub(super) retention: Option<u64>,
    /// An action whose undo period was not yet seen to end, and the time of its request.
    pub(super) pending: Option<(Pending, Instant)>,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Pending {
    Deletion,
    Retention(u64),
}

impl Channel {
    pub(super) const fn is_open(&self) -> bool {
        !matches!(self.pending, Some((Pending::Deletion, _)))
    }

    /// The first day whose messages outlast the pending action.
    pub(super) const fn first_safe_day(&self, today: u64) -> u64 {
        match self.pending {
            Some((Pending::Retention(days), _)) => (today + 1).saturating_sub(days),
            Some((Pending::Deletion, _)) | None => 0,
        }
    }

    fn may_have_expired(&self, sent: &Sent, today: u64) -> bool {
        sent.day < self.first_safe_day(today)
            && self.pending.is_some_and(|(_, requested)| requested.elapsed() >= UNDO_PERIOD)
    }
}

#[derive(Clone, Debug)]
pub(super) struct Sent {
    pub(super) day: u64,
    pub(super) author: &'static str,
    pub(super) has_file: bool,
    /// Its id and position, unless its sender got no response.
    pub(super) acknowledged: Option<(u64, u64)>,
    /// Whether its deletion was requested without a response.
    pub(super) may_be_deleted: bool,
}

pub(super) fn text(number: u64) -> String {
    format!("<life {number}>")
}

pub(super) fn file_contents(number: u64) -> String {
    text(number) + &"contents ".repeat(2_000)
}

impl Model {
    pub(super) fn delete(&mut self, channel: &str, number: u64) {
        self.channels.get_mut(channel).unwrap().messages.remove(&number);
        self.gone.insert(number);
    }

    /// Whether a message of this day was acknowledged.
    pub(super) fn has_message_of(&self, day: u64) -> bool {
        let mut messages = self.channels.values().flat_map(|it| it.messages.values());
        messages.any(|sent| sent.day == day && sent.acknowledged.is_some())
    }

    /// Applies a channel's pending action.
    pub(super) fn end_undo_period(&mut self, name: &str) {
        let channel = self.channels.get_mut(name).unwrap();
        match channel.pending.take().unwrap().0 {
            Pending::Retention(days) => channel.retention = Some(days),
            Pending::Deletion => {
                self.gone.extend(self.channels.remove(name).unwrap().messages.into_keys());
            }
        }
    }

    fn expire(&mut self, today: u64) {
        for Channel { messages, retention, .. } in self.channels.values_mut() {
            let is_over = |sent: &Sent| retention.is_some_and(|days| today >= sent.day + days);
            self.gone
                .extend(messages.extract_if(.., |_, sent| is_over(sent)).map(|(number, _)| number));
        }
    }

    /// Compares every channel with what `owner` reads, once the cluster has deleted what is due.
    pub(super) async fn compare(&mut self, owner: &Client, today: u64) {
        self.expire(today);
        for (name, channel) in self.channels.iter_mut().filter(|(_, it)| it.is_open()) {
            let mut stored = patiently(async || {
                let stored = read(owner, name).await;
                let extra =
                    stored.iter().find(|(number, _)| !channel.messages.contains_key(number));
                extra
                    .map_or(Ok(()), |(_, message)| Err(format!("#{name} still has {message:?}")))?;
                Ok(stored)
            })
            .await;
            let mut previous = 0;
            for (number, sent) in channel.messages.clone() {
                let Some(found) = stored.remove(&number) else {
                    assert!(
                        sent.acknowledged.is_none()
                            || sent.may_be_deleted
                            || channel.may_have_expired(&sent, today),
                        "#{name} has lost {number}: {sent:?}"
                    );
                    continue;
                };
                let place = (found.id, found.seq);
                assert_eq!(
                    (sent.acknowledged.unwrap_or(place), sent.author),
                    (place, &*found.author)
                );
                if sent.acknowledged.is_some() {
                    assert!(
                        std::mem::replace(&mut previous, found.seq) < found.seq,
                        "#{name} has reordered {number}"
                    );
                }
                assert_eq!(found.files.len(), usize::from(sent.has_file), "{found:?}");
                for file in &found.files {
                    match download(owner, file.id).await {
                        Ok(bytes) => assert!(
                            bytes == file_contents(number).as_bytes(),
                            "the file of {found:?} has changed"
                        ),
                        Err(error) => assert!(channel.may_have_expired(&sent, today), "{error}"),
                    }
                }
            }
        }
    }

    /// Waits until this data directory has no deleted text. It must have the other texts, or the search is blind.
    pub(super) async fn check_erased(&self, data: PathBuf) {
        patiently(async || {
            let mut grep = Command::new("grep");
            let found = grep
                .env("LC_ALL", "C")
                .args(["-rahos", "<life [0-9]*>"])
                .arg(&data)
                .output()
                .unwrap();
            let found: BTreeSet<_> =
                String::from_utf8_lossy(&found.stdout).lines().map(number_in).collect();
            let mut kept = self
                .channels
                .values()
                .flat_map(|it| &it.messages)
                .filter(|(_, it)| it.acknowledged.is_some() && !it.may_be_deleted);
            match (found.intersection(&self.gone).next(), kept.next().filter(|_| found.is_empty()))
            {
                (None, None) => Ok(()),
                (deleted, missing) => Err(format!(
                    "{} has the deleted {deleted:?}, or lacks {missing:?}",
                    data.display()
                )),
            }
        })
        .await;
    }
}

async fn download(client: &Client, file: u64) -> Result<Vec<u8>, Box<dyn Error>> {
    let (mut download, mut bytes) = (client.file(file, 0).await?, Vec::new());
    while let Some(chunk) = download.next().await? {
        bytes.extend_from_slice(chunk.as_ref());
    }
    Ok(bytes)
}

fn number_in(text: &str) -> u64 {
    text.trim_matches(|char: char| !char.is_ascii_digit()).parse().unwrap()
}

/// Returns a channel's messages that are not deleted, by number.
async fn read(client: &Client, channel: &str) -> BTreeMap<u64, Message> {
    let mut stored = BTreeMap::new();
    for message in full_history(client, &format!("#{channel}").parse().unwrap()).await {
        if let Some(number) = message.text.as_deref().map(number_in) {
            assert_eq!(stored.insert(number, message), None, "#{channel} has a duplicate");
        }
    }
    stored
}

impl fmt::Display for Model {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kept: usize = self.channels.values().map(|channel| channel.messages.len()).sum();
        write!(out, "{kept} kept, {} deleted", self.gone.len())
    }
}
