//! The texts of the dry run, the confirmation and the result. Everything from the archive is escaped here.

use chat::{
    import::{ConversationKind, SEPARATE_SUFFIX},
    limits::{FILE_BYTES_DEFAULT, FILE_BYTES_MAX},
};
use importer::plan::{Counts, LeftOut, Plan, Roster};

use super::{
    ArchiveArgs, guests,
    survey::{ExpectedNames, REPLACED_MESSAGES_MAX, Survey},
    transfer::Outcome,
};
use crate::output::{format_size, visible_line};

/// Entries of one list that are printed. The mapping has all names.
const LISTED_MAX: usize = 30;
/// Places that are printed for one reason.
const PLACES_MAX: usize = 3;

/// Descriptions of the keys of `skipped`. A key that is not listed is printed alone.
const REASONS: &[(&str, &str)] = &[
    ("already_imported", "messages that an earlier import has brought"),
    ("canvas", "canvases"),
    ("channel_deleted", "messages whose channel was deleted here"),
    ("channel_missing", "channels that only a membership names"),
    ("channel_purpose", "purposes of channels that also have a topic"),
    ("conversation_skipped", "conversations that the mapping skips"),
    ("conversation_without_members", "private conversations in which no person is a member"),
    ("custom_emoji", "custom emoji; reactions with them keep their names"),
    ("deleted_message", "deleted messages without replies"),
    ("direct_topic", "headers of direct conversations"),
    ("direct_without_members", "direct conversations and messages that name no members"),
    ("display_name_end", "ends of display names that are too long"),
    ("job_title_end", "ends of job titles that are too long"),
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
    (
        "older_than_last_import",
        "messages that an earlier import lacks, and that are too old to be appended",
    ),
    ("over_limit", "reactions, pins, memberships and thread links lost to a limit or a deletion"),
    ("pin_without_message", "pins of messages that are left out"),
    ("pinned_file", "pins of files"),
    ("reaction_without_message", "reactions to messages that are left out"),
    ("reaction_without_user", "reactions whose user the export omits"),
    ("role", "roles and permission schemes"),
    ("skipped_by_mapping", "messages of conversations that the mapping skips"),
    ("topic_end", "ends of topics that are longer than 1 KiB"),
    ("unknown_element", "elements of which at most the text and the link are kept"),
    ("unknown_member", "channel members who are not in the list of users"),
    ("unknown_record", "records of an unknown type"),
    ("unknown_subtype", "messages of an unknown type"),
    ("unlisted_directory", "directories of messages that belong to no listed conversation"),
    ("unsafe_path", "archive entries that point outside the archive"),
];

/// Lines of text, in sections.
#[derive(Default)]
struct Report {
    lines: Vec<String>,
    lists_all: bool,
}

impl Report {
    const fn new(args: &ArchiveArgs) -> Self {
        Self { lines: Vec::new(), lists_all: args.list_all }
    }

    /// Adds a section with its first entries.
    fn section(&mut self, title: &str, entries: impl IntoIterator<Item = String>) {
        self.whole_section(title, self.shortened(entries.into_iter().collect(), LISTED_MAX));
    }

    fn shortened(&self, mut entries: Vec<String>, count: usize) -> Vec<String> {
        if entries.len() > count && !self.lists_all {
            let more = entries.split_off(count).len();
            entries.push(format!("and {more} more"));
        }
        entries
    }

    /// Names the places of the losses, and the messages that each costs.
    fn places(&mut self, counts: &Counts) {
        let mut entries = Vec::new();
        for (reason, _) in counts.skipped.iter().filter(|(reason, _)| *reason != "file_too_large") {
            let places = counts.skipped.losses(reason).iter().map(|loss| match loss.messages {
                0 => loss.place.clone(),
                1 => format!("{} (1 message)", loss.place),
                messages => format!("{} ({messages} messages)", loss.place),
            });
            let places = self.shortened(places.collect(), PLACES_MAX);
            entries.extend(places.iter().map(|place| format!("{reason}: {place}")));
        }
        self.whole_section("Places in the archive (--list-all shows every one)", entries);
    }

    /// Lists the files above the limit, with the command that raises it.
    fn oversized(&mut self, plan: &Plan, limit: u64) {
        let files = || plan.files().filter(|(bytes, _)| *bytes > limit);
        let entries = files().map(|(bytes, place)| {
            let note = if bytes > FILE_BYTES_MAX { " (above the highest limit)" } else { "" };
            format!("{:>9}  {place}{note}", format_size(bytes))
        });
        self.section(
            &format!(
                "Files above the limit of {}, which cannot be added later",
                format_size(limit)
            ),
            entries,
        );
        if let Some(bytes) =
            files().map(|(bytes, _)| bytes).filter(|it| *it <= FILE_BYTES_MAX).max()
        {
            self.lines.push(format!(
                "  To import them, first run: chatctl admin files --each {}MB",
                bytes.div_ceil(1 << 20)
            ));
        }
    }

    /// Lists the public channels of invite-only teams that have outsiders.
    fn closed_teams(&mut self, roster: &Roster) {
        let entries = |kind| {
            let channels = roster.imported().filter(|it| it.kind == kind);
            Vec::from_iter(channels.filter_map(|it| {
                let outsider = &roster.accounts[it.outsider?].original;
                Some(format!("#{}: {outsider} is not in its team", it.name))
            }))
        };
        self.section(
            "Channels that become private because their team is invite-only, unless the mapping has `keep_public = true`",
            entries(ConversationKind::Private),
        );
        self.section(
            "Channels of invite-only teams that an earlier import made public; to change that, first run `chatctl channel private NAME`",
            entries(ConversationKind::Public),
        );
    }

    /// Describes how earlier imports are continued.
    fn continued(&mut self, plan: &Plan) {
        let (roster, matches) = (plan.roster(), plan.matches());
        let accounts = roster.accounts.iter().map(|it| &it.original).zip(&matches.accounts);
        let conversations =
            roster.conversations.iter().map(|it| &it.place).zip(&matches.conversations);
        let guessed = accounts.chain(conversations).filter_map(|(original, earlier)| {
            earlier
                .as_ref()
                .filter(|it| it.source.is_none())
                .map(|it| format!("{original} is {}", it.name))
        });
        self.whole_section(
            "Matched with an earlier import by names and times; check these, or add --separate",
            guessed.collect(),
        );
        let accounts =
            roster.accounts.iter().map(|it| (&it.original, &it.name)).zip(&matches.accounts);
        let channels = roster
            .conversations
            .iter()
            .map(|it| (&it.original, &it.name))
            .zip(&matches.conversations);
        let renamed = accounts.chain(channels).filter_map(|((original, name), earlier)| {
            let old = earlier.as_ref().filter(|it| it.source.is_some() && !original.is_empty())?;
            (old.name.strip_prefix(['@', '#'])? != name)
                .then(|| format!("{original} is {}", old.name))
        });
        self.section("Continued under another name", renamed);
        let counts = [(&matches.accounts, "accounts"), (&matches.conversations, "conversations")]
            .map(|(list, what)| (list.iter().flatten().count() as u64, what));
        self.section(
            "Continued from an earlier import",
            counts.iter().filter(|it| it.0 > 0).map(|(count, what)| row(*count, what)),
        );
        let separate = roster.conversations.iter().enumerate().filter_map(|(at, new)| {
            let old = matches.conversations[at]
                .as_ref()
                .filter(|it| !it.name.is_empty() && !plan.is_unchanged(at))?;
            let reason = if !old.private && new.kind != ConversationKind::Public {
                "it has become private at the source"
            } else if old.written {
                "somebody has written there"
            } else if old.name.starts_with('@') && new.kind != ConversationKind::Direct {
                "a third account has posted"
            } else {
                return None;
            };
            Some(format!("{}: {reason}", old.name))
        });
        self.section(&format!("New messages go to a separate channel with the same readers, #NAME{SEPARATE_SUFFIX}"), separate);
    }

    /// Adds a section, unless it has no entries.
    fn whole_section(&mut self, title: &str, entries: Vec<String>) {
        self.lines.extend((!entries.is_empty()).then(|| format!("{title}:")));
        self.lines.extend(entries.into_iter().map(|it| format!("  {}", visible_line(&it))));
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
            match REASONS.iter().find(|(known, _)| reason.split(':').next() == Some(known)) {
                Some((_, description)) => row(count, &format!("{reason}: {description}")),
                None => row(count, reason),
            }
        });
        self.whole_section("Left out", skipped.collect());
    }

    /// Adds everything that depends only on the plan.
    fn contents(&mut self, plan: &Plan, counts: &Counts) {
        let summary = plan.summary();
        self.counts("To import", counts, Some(summary.direct_conversations));
        self.places(counts);
        if counts.skipped.get("older_than_last_import") + counts.skipped.get("channel_deleted") > 0
        {
            self.lines.push("To import all of such a conversation as a new channel, set `again = true` in the mapping.".to_owned());
        }
        self.closed_teams(plan.roster());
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
        self.lines.join("\n")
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
pub(super) fn dry_run(plan: &Plan, counts: &Counts, args: &ArchiveArgs) -> String {
    let (mut report, roster) = (Report::new(args), plan.roster());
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
    report.oversized(plan, FILE_BYTES_DEFAULT);
    let space = (plan.file_sizes().next().is_some()).then(|| {
        format!(
            "{} needed, with the default limit of {} for one file",
            format_size(plan.file_sizes().filter(|bytes| *bytes <= FILE_BYTES_DEFAULT).sum()),
            format_size(FILE_BYTES_DEFAULT)
        )
    });
    report.section("Files", space.into_iter().chain(left_behind(plan, args.download_files)));
    let rules = [ "An earlier import of this workspace is continued with the new messages.".to_owned(),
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
pub(super) fn preview(plan: &Plan, survey: &Survey, args: &ArchiveArgs) -> String {
    let (mut report, roster) = (Report::new(args), plan.roster());
    report.contents(plan, &plan.counts(survey.quota.file_bytes));
    report.renamed(roster, &survey.expected_names(plan));
    report.merged(roster, Some(&survey.owner));
    let replaced = survey.replaced.iter().map(|(name, channel)| match channel.messages {
        0 => format!("#{name} is empty, and receives the imported messages"),
        messages => format!(
            "#{name} is renamed to #{name}-old with its messages ({messages}); its members join the imported one"
        ),
    });
    report.section("Replaced channels", replaced);
    report.continued(plan);
    report.oversized(plan, survey.quota.file_bytes);
    let space = (plan.file_sizes().next().is_some()).then(|| {
        format!(
            "{} needed, {} of {} free; the limit for one file is {}",
            format_size(survey.file_bytes(plan)),
            format_size(survey.free_file_bytes()),
            format_size(survey.quota.all_bytes),
            format_size(survey.quota.file_bytes)
        )
    });
    report.section("Files", space.into_iter().chain(left_behind(plan, args.download_files)));
    report.lines.extend(guests::warning(plan, survey));
    report.text()
}

/// Lists the files above the team's limit, if a higher limit would save one that the owner has not given up.
pub(super) fn importable_oversized(
    plan: &Plan,
    survey: &Survey,
    args: &ArchiveArgs,
) -> Option<String> {
    let limit = survey.quota.file_bytes;
    let is_importable = |bytes| limit < bytes && bytes <= FILE_BYTES_MAX;
    (!args.skip_failed_files && plan.file_sizes().any(is_importable)).then(|| {
        let mut report = Report::new(args);
        report.oversized(plan, limit);
        report.text()
    })
}

pub(super) fn retention_warning(expiring_messages: u64) -> Option<String> {
    (expiring_messages > 0).then(|| {
        format!(
            "warning: retention will delete {expiring_messages} of the imported messages, because they are older than \
             it allows (see `chatctl admin settings`, and `chatctl admin undo` for a pending change)"
        )
    })
}

/// `guest_steps` are the steps that let the team have guests.
pub(super) fn finished(outcome: &Outcome, guest_steps: &[&str]) -> String {
    let mut report = Report::default();
    report.counts("Imported", &outcome.counts, None);
    if !outcome.suspended_guests.is_empty() {
        report.whole_section("Guests who are still suspended", outcome.suspended_guests.clone());
        let first: String = guest_steps.iter().flat_map(|step| [step, ", then "]).collect();
        report.lines.push(format!(
            "To admit one, {first}run `chatctl admin role NAME guest` and `chatctl admin suspend NAME --undo`."
        ));
    }
    report.lines.push(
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
