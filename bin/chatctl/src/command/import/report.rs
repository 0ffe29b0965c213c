//! The texts of the dry run, the confirmation and the result. Everything from the archive is escaped here.

use chat::limits::FILE_BYTES_DEFAULT;
use importer::plan::{Counts, LeftOut, Plan, Roster};

use super::survey::{ExpectedNames, REPLACED_MESSAGES_MAX, Survey};
use crate::output::{format_size, visible_line};

/// Entries of one list that are printed. The mapping has all names.
const LISTED_MAX: usize = 30;

/// Descriptions of the keys of `skipped`. A key that is not listed is printed alone.
const REASONS: &[(&str, &str)] = &[
    ("canvas", "canvases"),
    ("channel_deleted", "messages whose channel was deleted during the import"),
    ("channel_missing", "channels that only a membership names"),
    ("channel_purpose", "purposes of channels that also have a topic"),
    ("conversation_skipped", "conversations that the mapping skips"),
    ("conversation_without_members", "private conversations in which no person is a member"),
    ("custom_emoji", "custom emoji; reactions with them keep their names"),
    ("deleted_message", "deleted messages without replies"),
    ("direct_topic", "headers of direct conversations"),
    ("direct_without_members", "direct conversations and messages that name no members"),
    ("display_name_end", "ends of display names that are too long"),
    ("duplicate_message", "second copies of a message"),
    ("duplicate_record", "users and conversations that are listed twice"),
    ("edit_history", "records of edits and deletions"),
    ("empty_conversation", "direct and group conversations without messages"),
    ("empty_message", "messages without text or files"),
    ("file_missing", "files whose content is not available; the message names each"),
    ("file_too_large", "files above the team's size limit; the message names each"),
    ("invalid_reaction", "reactions whose emoji is not valid"),
    ("invalid_record", "malformed records"),
    ("link_preview", "previews of links; the links are imported"),
    ("no_members", "messages of private conversations without members"),
    ("notice", "notices such as joins and topic changes"),
    ("over_limit", "reactions, pins and memberships that the team's limits do not allow"),
    ("pin_without_message", "pins of messages that are left out"),
    ("pinned_file", "pins of files"),
    ("reaction_without_message", "reactions to messages that are left out"),
    ("reaction_without_user", "reactions whose user the export omits"),
    ("role", "roles and permission schemes"),
    ("skipped_by_mapping", "messages of conversations that the mapping skips"),
    ("topic_end", "ends of topics that are longer than 1 KiB"),
    ("unknown_member", "channel members who are not in the list of users"),
    ("unknown_record", "records of an unknown type"),
    ("unknown_subtype", "messages of an unknown type"),
    ("unlisted_directory", "directories of messages that belong to no listed conversation"),
    ("unsafe_path", "archive entries that point outside the archive"),
];

/// Lines of text, in sections.
#[derive(Default)]
struct Report(Vec<String>);

impl Report {
    /// Adds a section, unless it has no entries.
    fn section(&mut self, title: &str, entries: impl IntoIterator<Item = String>) {
        let entries: Vec<_> = entries.into_iter().collect();
        if entries.is_empty() {
            return;
        }
        self.0.push(format!("{title}:"));
        self.0.extend(entries.iter().take(LISTED_MAX).map(|it| format!("  {}", visible_line(it))));
        if entries.len() > LISTED_MAX {
            self.0.push(format!("  and {} more", entries.len() - LISTED_MAX));
        }
    }

    fn counts(&mut self, title: &str, counts: &Counts, direct_conversations: Option<u64>) {
        let rows = [
            (Some(counts.users), "users"),
            (Some(counts.channels), "channels"),
            (direct_conversations, "direct and group conversations"),
            (Some(counts.messages), "messages"),
            (Some(counts.threads), "threads"),
            (Some(counts.reactions), "reactions"),
            (Some(counts.files), "files"),
        ];
        self.section(title, rows.into_iter().filter_map(|(count, what)| Some(row(count?, what))));
        let skipped = counts.skipped.iter().map(|(reason, count)| {
            match REASONS.iter().find(|(known, _)| *known == reason) {
                Some((_, description)) => row(count, &format!("{reason}: {description}")),
                None => row(count, reason),
            }
        });
        self.section("Left out", skipped);
    }

    /// Adds everything that depends only on the archive and the mapping.
    fn contents(&mut self, plan: &Plan, counts: &Counts) {
        let summary = plan.summary();
        self.counts("To import", counts, Some(summary.direct_conversations));
        let unreadable = (plan.roster().conversations.iter())
            .filter(|it| it.left_out == Some(LeftOut::NoMembers) && it.is_channel());
        self.section(
            "Private channels that are left out because nobody could read them",
            unreadable.map(|channel| format!("#{}", channel.original)),
        );
        let adjusted = [
            (summary.split, "messages are split because of their length or number of files"),
            (
                summary.missing_roots,
                "threads lack their first message, and start with a deleted one",
            ),
            (summary.without_time, "messages have no time, and are dated 1 January 1970"),
            (summary.in_future, "messages are dated in the future, and get the time of the import"),
        ];
        let adjusted = adjusted.into_iter().filter(|(count, _)| *count > 0);
        self.section("Adjusted", adjusted.map(|(count, what)| row(count, what)));
    }

    fn renamed(&mut self, roster: &Roster, names: &ExpectedNames) {
        let renamed = |sigil: char, original: &str, name: &str| {
            (!original.eq_ignore_ascii_case(name))
                .then(|| format!("{original} becomes {sigil}{name}"))
        };
        let accounts = roster.accounts.iter().zip(&names.accounts);
        let accounts = accounts.filter_map(|(it, name)| renamed('@', &it.original, name));
        self.section("Renamed accounts", accounts);
        let channels = roster.imported().zip(&names.conversations);
        let channels = channels.filter_map(|(it, name)| renamed('#', &it.original, name.as_ref()?));
        self.section("Renamed channels", channels);
    }

    /// Lists the merged accounts. Without an `owner`, these are the ones that the mapping merges.
    fn merged(&mut self, roster: &Roster, owner: Option<&str>) {
        let merged = roster.accounts.iter().filter(|it| it.is_merged(owner.unwrap_or_default()));
        let merged = merged.map(|it| {
            let account = if Some(it.name.as_str()) == owner { "your" } else { "the existing" };
            format!("{} is merged with {account} account @{}", it.original, it.name)
        });
        self.section("Merged accounts", merged);
    }

    fn text(self) -> String {
        self.0.join("\n")
    }
}

fn row(count: u64, what: &str) -> String {
    format!("{count:>9}  {what}")
}

fn left_behind(plan: &Plan, download_files: bool) -> Option<String> {
    let linked = &plan.summary().linked_files;
    let size = format_size(linked.iter().fold(0, |sum: u64, bytes| sum.saturating_add(*bytes)));
    (!download_files && !linked.is_empty()).then(|| {
        format!(
            "linked files left behind: {} ({size}); add --download-files to import them, which is not possible later",
            linked.len()
        )
    })
}

/// The report of a dry run, which knows nothing about the team.
pub(super) fn dry_run(plan: &Plan, counts: &Counts, download_files: bool) -> String {
    let (mut report, roster) = (Report::default(), plan.roster());
    report.contents(plan, counts);
    let names = ExpectedNames {
        accounts: roster.accounts.iter().map(|account| account.name.clone()).collect(),
        conversations: roster
            .imported()
            .map(|it| it.is_channel().then(|| it.name.clone()))
            .collect(),
    };
    report.renamed(roster, &names);
    report.merged(roster, None);
    let space = (plan.file_sizes().next().is_some()).then(|| {
        format!(
            "{} needed, with the default limit of {} for one file",
            format_size(plan.file_sizes().filter(|bytes| *bytes <= FILE_BYTES_DEFAULT).sum()),
            format_size(FILE_BYTES_DEFAULT)
        )
    });
    report.section("Files", space.into_iter().chain(left_behind(plan, download_files)));
    let rules = [
        "The owner who imports is merged with the user of the same name, unless the mapping turns that off.".to_owned(),
        format!(
            "An existing public channel with at most {REPLACED_MESSAGES_MAX} messages, such as #general, is replaced \
             by the imported one of its name."
        ),
        "If it has messages, it is kept as #NAME-old.".to_owned(),
        "Any other name that is taken gets the suffix -2.".to_owned(),
    ];
    report.section("If the team already has accounts and channels", rules);
    report.text()
}

/// The text of the confirmation.
pub(super) fn preview(plan: &Plan, survey: &Survey, download_files: bool) -> String {
    let (mut report, roster) = (Report::default(), plan.roster());
    report.contents(plan, &plan.counts(survey.quota.file_bytes));
    report.renamed(roster, &survey.expected_names(roster));
    report.merged(roster, Some(&survey.owner));
    let replaced = survey.replaced.iter().map(|(name, channel)| match channel.messages {
        0 => format!("#{name} is empty, and receives the imported messages"),
        messages => format!(
            "#{name} is renamed to #{name}-old with its messages ({messages}); its members join the imported one"
        ),
    });
    report.section("Replaced channels", replaced);
    let space = (plan.file_sizes().next().is_some()).then(|| {
        format!(
            "{} needed, {} of {} free; the limit for one file is {}",
            format_size(survey.file_bytes(plan)),
            format_size(survey.free_file_bytes()),
            format_size(survey.quota.all_bytes),
            format_size(survey.quota.file_bytes)
        )
    });
    report.section("Files", space.into_iter().chain(left_behind(plan, download_files)));
    report.text()
}

pub(super) fn retention_warning(expiring_messages: u64) -> Option<String> {
    (expiring_messages > 0).then(|| {
        format!(
            "warning: retention will delete {expiring_messages} of the imported messages at once, because they are \
             older than it allows (see `chatctl admin settings`)"
        )
    })
}

pub(super) fn finished(counts: &Counts) -> String {
    let mut report = Report::default();
    report.counts("Imported", counts, None);
    report.0.push(
        "Next, `chatctl admin claim-links` creates a sign-in link for each person.".to_owned(),
    );
    report.text()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_section_is_escaped_and_limited() {
        let mut report = Report::default();
        report.section("Names", (0..=LISTED_MAX).map(|_| "a\u{1b}[2J\nb".to_owned()));
        let text = report.text();
        assert_eq!(text.lines().count(), LISTED_MAX + 2);
        assert!(text.ends_with("  and 1 more") && !text.contains('\u{1b}'), "{text}");
    }
}
