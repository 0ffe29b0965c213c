//! Collects the users and conversations, including those that only a post names.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use chat::import::ConversationKind;

use super::{
    record::{self, Channel, DirectChannel, Line, Post},
    text,
};
use crate::{
    error::ImportError,
    model::{ClosedTeam, Conversation, Directory, Guest, Skipped, User},
    slack::{CONVERSATIONS_MAX, USERS_MAX},
};

/// Maximum number of bots that are created for the names of webhooks. Posts under further names are attributed to the
/// webhook's creator.
pub(super) const WEBHOOK_BOTS_MAX: usize = 200;

/// The users and conversations seen so far, by key.
#[derive(Debug, Default)]
pub(super) struct Builder {
    users: BTreeMap<String, User>,
    teams: BTreeMap<String, Team>,
    channels: BTreeMap<(String, String), Draft>,
    /// Direct and group conversations.
    direct: BTreeMap<String, Draft>,
    /// Users with a post that is marked as a bot's.
    posted_as_bot: BTreeSet<String>,
    webhook_bots: usize,
}

/// A team. One that only memberships name may have been invite-only, so it does not count as open.
#[derive(Debug, Default)]
struct Team {
    is_open: bool,
    members: BTreeSet<String>,
}

/// A conversation whose members are still usernames.
#[derive(Debug, Default)]
struct Draft {
    declared: Option<Channel>,
    header: String,
    members: BTreeSet<String>,
    authors: BTreeSet<String>,
    first_post_us: Option<u64>,
}

pub(super) fn channel_key(team: &str, name: &str) -> String {
    format!("{team}/{name}")
}

pub(super) fn webhook_key(name: &str) -> String {
    format!("webhook:{}", name.to_lowercase())
}

pub(super) fn direct_key(members: &BTreeSet<String>) -> String {
    format!("direct:{}", members.iter().map(String::as_str).collect::<Vec<_>>().join(","))
}

/// Returns the members of a direct post's conversation, or `None` if the export omits them.
///
/// An author who is not listed is added for this thread only, and so cannot read the other threads of those listed.
pub(super) fn direct_members(post: &Post) -> Option<BTreeSet<String>> {
    let mut members = usernames(&post.channel_members)?;
    members.extend(post.kept().map(|post| post.user.clone()));
    Some(members)
}

fn usernames<'a>(names: impl IntoIterator<Item = &'a String>) -> Option<BTreeSet<String>> {
    let names = names.into_iter().filter(|name| !name.is_empty()).map(|name| name.to_lowercase());
    Some(names.collect::<BTreeSet<_>>()).filter(|names| !names.is_empty())
}

impl Builder {
    /// Adds a line, and counts it if it is left out. Posts are counted when they are converted.
    pub(super) fn add(&mut self, line: Line, skipped: &mut Skipped) {
        let Line { kind, team, channel, user, direct_channel, post, lost_posts, .. } = line;
        let added = match kind.as_str() {
            "version" => Some(()),
            "team" => team.map(|team| self.add_team(&team)),
            "channel" => channel.and_then(|channel| self.add_channel(channel)),
            "user" | "bot" => user.and_then(|user| self.add_user(user, kind == "bot")),
            "post" => post.map(|post| self.add_post(&post)),
            "direct_post" => post.map(|post| self.add_direct_post(&post)),
            "direct_channel" => direct_channel.map(|direct| self.add_direct(direct, skipped)),
            "emoji" => return skipped.add("custom_emoji", 1),
            "role" | "scheme" => return skipped.add("role", 1),
            "" => None,
            _ => return skipped.add("unknown_record", 1),
        };
        skipped.add_costing("invalid_record", added.is_none().into(), lost_posts);
    }

    /// Applies the same limits as for a Slack export.
    pub(super) fn check_limits(&self, path: &str) -> Result<(), ImportError> {
        let counts = [
            ("users", self.users.len(), USERS_MAX),
            ("teams", self.teams.len(), CONVERSATIONS_MAX),
            ("conversations", self.channels.len() + self.direct.len(), CONVERSATIONS_MAX),
        ];
        counts.into_iter().try_for_each(|(what, count, limit)| {
            (count <= limit).ok_or_else(|| ImportError::TooMany {
                path: path.to_owned(),
                what,
                limit,
            })
        })
    }

    fn add_team(&mut self, team: &record::Team) {
        self.teams.entry(team.name.clone()).or_default().is_open = team.is_open();
    }

    fn add_channel(&mut self, channel: Channel) -> Option<()> {
        (!channel.name.is_empty()).then_some(())?;
        let draft = self.channels.entry((channel.team.clone(), channel.name.clone())).or_default();
        draft.declared = Some(channel);
        Some(())
    }

    fn add_user(&mut self, record: record::User, is_bot: bool) -> Option<()> {
        let record::User { username, email, first_name, last_name, nickname, .. } = record;
        (!username.is_empty()).then_some(())?;
        for team in record.teams {
            self.teams.entry(team.name.clone()).or_default().members.insert(username.clone());
            for channel in team.channels {
                let draft = self.channels.entry((team.name.clone(), channel.name)).or_default();
                draft.members.insert(username.clone());
            }
        }
        let full_name = format!("{} {}", first_name.trim(), last_name.trim());
        let display_name = if full_name == " " { nickname } else { full_name };
        let is_guest = record.roles.split_whitespace().any(|role| role == "system_guest");
        // A bot can have a `user` line too.
        let is_bot = is_bot || self.users.get(&username).is_some_and(|user| user.is_bot);
        let user = User {
            key: username.clone(),
            name: username.clone(),
            display_name: display_name.trim().to_owned(),
            job_title: record.position,
            time_zone: String::new(),
            email,
            is_bot,
            suspended: is_guest || record.delete_at > 0,
            guest: is_guest.then_some(Guest::new(record.delete_at > 0)),
        };
        self.users.insert(username, user);
        Some(())
    }

    fn add_direct(&mut self, direct: DirectChannel, skipped: &mut Skipped) {
        let participants = direct.participants.iter().map(|user| &user.username);
        let Some(members) = usernames(direct.members.iter().chain(participants)) else {
            return skipped.add("direct_without_members", 1);
        };
        let draft = self.direct_draft(members);
        if !direct.header.is_empty() {
            draft.header = direct.header;
        }
    }

    fn add_post(&mut self, post: &Post) {
        if post.channel.is_empty() {
            return;
        }
        for kept in post.kept() {
            self.add_people(kept);
            if let Some(name) = kept.webhook_name() {
                self.add_webhook_bot(name);
            }
            let draft = self.channels.entry((post.team.clone(), post.channel.clone())).or_default();
            draft.record_post(kept);
        }
    }

    fn add_direct_post(&mut self, post: &Post) {
        let Some(members) = direct_members(post) else { return };
        for kept in post.kept() {
            self.add_people(kept);
            self.direct_draft(members.clone()).record_post(kept);
        }
    }

    fn direct_draft(&mut self, members: BTreeSet<String>) -> &mut Draft {
        members.iter().for_each(|member| self.add_placeholder(member));
        let key = direct_key(&members);
        self.direct.entry(key).or_insert_with(|| Draft { members, ..Draft::default() })
    }

    /// Adds the author of a post and the people who reacted to it.
    fn add_people(&mut self, post: &Post) {
        self.add_placeholder(&post.user);
        post.reactions.iter().for_each(|reaction| self.add_placeholder(&reaction.user));
        if post.has_flag("from_bot") {
            self.posted_as_bot.insert(post.user.clone());
        }
    }

    /// Adds a suspended user, unless the name is known. A later `user` line replaces it.
    fn add_placeholder(&mut self, name: &str) {
        if !name.is_empty() && !self.users.contains_key(name) {
            let (key, name) = (name.to_owned(), name.to_owned());
            self.users.insert(key.clone(), User { key, name, suspended: true, ..User::default() });
        }
    }

    fn add_webhook_bot(&mut self, name: &str) {
        let key = webhook_key(name);
        if self.webhook_bots < WEBHOOK_BOTS_MAX && !self.users.contains_key(&key) {
            let (name, display_name) = (name.to_owned(), name.to_owned());
            let bot = User { key, name, display_name, is_bot: true, ..User::default() };
            self.users.insert(bot.key.clone(), bot);
            self.webhook_bots += 1;
        }
    }

    /// Returns the directory, sorted by key, with people before bots and channels before direct conversations. On a
    /// collision, the earlier one keeps its name.
    pub(super) fn finish(mut self, skipped: &mut Skipped) -> Directory {
        let mut users: Vec<User> = self.users.into_values().collect();
        for user in &mut users {
            let has_no_address = user.email.is_empty() || has_bot_address(user);
            user.is_bot |= has_no_address && self.posted_as_bot.contains(&user.key);
        }
        users.sort_by_key(|user| user.is_bot);
        let indexes: BTreeMap<&str, usize> = users.iter().map(|user| &*user.key).zip(0..).collect();

        let closed_teams = closed_teams(&self.teams, &users, &indexes);
        let named = self.channels.len();
        self.channels.retain(|_, draft| draft.declared.is_some() || draft.first_post_us.is_some());
        skipped.add("channel_missing", (named - self.channels.len()) as u64);
        let teams: BTreeSet<&String> = self.channels.keys().map(|(team, _)| team).collect();
        let channels = self.channels.iter().map(|((team, name), draft)| Conversation {
            name: if teams.len() > 1 {
                format!("{team}-{}", draft.readable(name))
            } else {
                draft.readable(name).to_owned()
            },
            ..draft.channel(channel_key(team, name), closed_teams.get(team.as_str()), &indexes)
        });
        let direct = self.direct.iter().map(|(key, draft)| draft.direct(key.clone(), &indexes));
        let conversations = channels.chain(direct).collect();
        Directory { users, conversations, keys_are_names: true }
    }
}

/// Older exports list bots as users, with a placeholder address.
fn has_bot_address(user: &User) -> bool {
    user.email.ends_with("@localhost")
}

/// Finds the invite-only teams whose public channels would gain readers in Holdfast. Guests, bots and suspended
/// accounts do not count as such readers.
fn closed_teams<'a>(
    teams: &'a BTreeMap<String, Team>,
    users: &[User],
    indexes: &BTreeMap<&str, usize>,
) -> BTreeMap<&'a str, Arc<ClosedTeam>> {
    let in_a_team: BTreeSet<_> = teams.values().flat_map(|team| &team.members).collect();
    // The server's own bots are in no team, and only a post would mark them as bots.
    let is_system_bot = |user: &User| has_bot_address(user) && !in_a_team.contains(&user.key);
    let readers: Vec<_> = (users.iter().enumerate())
        .filter(|(_, user)| !user.is_bot && !user.suspended && !is_system_bot(user))
        .collect();
    let closed = teams.iter().filter(|(_, team)| !team.is_open).filter_map(|(name, team)| {
        let &(outsider, _) = readers.iter().find(|(_, user)| !team.members.contains(&user.key))?;
        let mut people = positions(&team.members, indexes);
        people.retain(|at| !users[*at].is_bot && users[*at].guest.is_none());
        Some((name.as_str(), Arc::new(ClosedTeam { people, outsider })))
    });
    closed.collect()
}

impl Draft {
    /// Mattermost gives a random id as the name to a channel whose display name has no Latin letters.
    fn readable<'a>(&'a self, name: &'a str) -> &'a str {
        let is_id =
            matches!(name.len(), 26 | 32) && name.bytes().all(|it| it.is_ascii_alphanumeric());
        self.declared
            .as_ref()
            .map(|it| &*it.display_name)
            .filter(|it| is_id && !it.is_ascii())
            .unwrap_or(name)
    }

    fn record_post(&mut self, post: &Post) {
        self.first_post_us = self.first_post_us.into_iter().chain(post.time_us()).min();
        if self.declared.is_none() && !self.authors.contains(&post.user) {
            self.authors.insert(post.user.clone());
        }
    }

    /// A channel without a `channel` line may have been private, so only its members and authors get access.
    fn channel(
        &self,
        key: String,
        closed_team: Option<&Arc<ClosedTeam>>,
        indexes: &BTreeMap<&str, usize>,
    ) -> Conversation {
        let Some(channel) = &self.declared else {
            let members = positions(self.members.union(&self.authors), indexes);
            let kind = ConversationKind::Private;
            return Conversation { kind, archived: true, members, ..self.direct(key, indexes) };
        };
        let is_public = channel.kind == "O";
        Conversation {
            kind: if is_public { ConversationKind::Public } else { ConversationKind::Private },
            topic: topic(channel),
            title: channel.display_name.clone(),
            archived: channel.deleted_at > 0,
            closed_team: closed_team.filter(|_| is_public).cloned(),
            ..self.direct(key, indexes)
        }
    }

    fn direct(&self, key: String, indexes: &BTreeMap<&str, usize>) -> Conversation {
        let is_group = self.members.len() > 2;
        Conversation {
            key,
            kind: if is_group { ConversationKind::Group } else { ConversationKind::Direct },
            name: String::new(),
            fingerprint: String::new(),
            title: String::new(),
            topic: text::clean(&self.header),
            created_us: self.first_post_us.unwrap_or(0),
            archived: false,
            members: positions(&self.members, indexes),
            closed_team: None,
        }
    }
}

fn positions<'a>(
    names: impl IntoIterator<Item = &'a String>,
    indexes: &BTreeMap<&str, usize>,
) -> Vec<usize> {
    let found = names.into_iter().filter_map(|name| indexes.get(name.as_str()).copied());
    found.collect::<BTreeSet<_>>().into_iter().collect()
}

/// Joins a channel's header and purpose.
fn topic(channel: &Channel) -> String {
    let mut parts = [&channel.header, &channel.purpose].map(|it| text::clean(it)).to_vec();
    parts.retain(|part| !part.is_empty());
    parts.dedup();
    parts.join(" · ")
}
