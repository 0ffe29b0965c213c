//! The team's recent activity, and the space that its files take. It is derived on request, and has no stored data.

use alloc::{collections::BTreeSet, string::String, vec::Vec};
use core::cmp::Reverse;

use crate::{
    conversations::Kind, id::AccountId, limits::DAY_US, permissions::Permission,
    rejection::Rejection, state::State,
};

/// The lengths of the periods whose activity is counted, ascending.
const PERIOD_DAYS: [u64; 2] = [7, 30];

/// The activity of the last days.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct PeriodActivity {
    /// The length of the period.
    pub days: u64,
    /// The messages that were posted in it and are not deleted.
    pub messages: u64,
    /// The people who have posted them. Bots do not count.
    pub people: usize,
}

/// A number of files, and their size with thumbnails.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Space {
    /// The number.
    pub files: usize,
    /// The size in bytes.
    pub bytes: u64,
}

/// The team's activity and storage use.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct UsageDetails {
    /// The last 7 and 30 days.
    pub periods: [PeriodActivity; 2],
    /// The public channels that have attachments, largest first.
    pub channels: Vec<(String, Space)>,
    /// The accounts whose files count toward their quota, largest first.
    pub people: Vec<(String, Space)>,
    /// The attachments of all private conversations.
    pub private: Space,
    /// Unsent uploads, images of link previews, deleted channels, and files that a legal hold keeps.
    pub other: Space,
}

impl Space {
    const fn plus(self, other: Self) -> Self {
        Self { files: self.files + other.files, bytes: self.bytes + other.bytes }
    }
}

impl State {
    /// The team's activity up to `now_us`, and its storage use. Scans all attachments and a month of messages.
    ///
    /// # Errors
    /// [`Rejection::NotAllowed`].
    pub fn usage_details(&self, reader: AccountId, now_us: u64) -> Result<UsageDetails, Rejection> {
        self.check_permission(reader, Permission::ViewAuditLog)?;
        let (mut channels, mut private, mut attached) =
            (Vec::new(), Space::default(), Space::default());
        for conversation in self.conversations.values().filter(|it| it.is_readable()) {
            let files =
                conversation.annotations.files.values().filter_map(|id| self.files.get(*id));
            let space = files
                .map(|file| Space { files: 1, bytes: file.stored_bytes() })
                .fold(Space::default(), Space::plus);
            attached = attached.plus(space);
            match &conversation.kind {
                Kind::Channel(channel) if !channel.private => channels.push((&channel.name, space)),
                Kind::Channel(_) | Kind::Direct(..) => private = private.plus(space),
            }
        }
        let people = self.files.uploaders().filter_map(|id| {
            let used = self.counted_files(Some(id));
            let account = self.accounts.get(id).filter(|it| !it.deleted)?;
            Some((&account.name, Space { files: used.files, bytes: used.bytes }))
        });
        Ok(UsageDetails {
            periods: self.recent_activity(now_us),
            channels: largest_first(channels.into_iter()),
            people: largest_first(people),
            private,
            other: Space {
                files: self.files.len().saturating_sub(attached.files),
                bytes: self.files.bytes().saturating_sub(attached.bytes),
            },
        })
    }

    fn recent_activity(&self, now_us: u64) -> [PeriodActivity; 2] {
        let starts_us = PERIOD_DAYS.map(|days| now_us.saturating_sub(days * DAY_US));
        let [_, earliest_us] = starts_us;
        let mut counts = [const { (0, BTreeSet::new()) }; 2];
        for conversation in self.conversations.values().filter(|it| it.is_readable()) {
            let posts = &conversation.posts;
            for post in posts.after(posts.count_before(earliest_us)).filter(|it| it.text.is_some())
            {
                for ((messages, authors), start_us) in counts.iter_mut().zip(starts_us) {
                    if post.time_us >= start_us {
                        *messages += 1;
                        authors.insert(post.author);
                    }
                }
            }
        }
        core::array::from_fn(|at| {
            let (messages, authors) = &counts[at];
            let accounts = authors.iter().filter_map(|ordinal| self.accounts.author(*ordinal));
            let people = accounts.filter(|id| !self.is_bot(*id)).count();
            PeriodActivity { days: PERIOD_DAYS[at], messages: *messages, people }
        })
    }
}

fn largest_first<'a>(all: impl Iterator<Item = (&'a String, Space)>) -> Vec<(String, Space)> {
    let mut used: Vec<_> = all.filter(|(_, space)| space.files > 0).collect();
    used.sort_unstable_by_key(|(name, space)| (Reverse(space.bytes), *name));
    used.into_iter().map(|(name, space)| (name.clone(), space)).collect()
}
