//! The accounts and conversations of an import, with valid and distinct names.

use std::collections::BTreeMap;

use chat::{
    channels::titles::TITLE_BYTES_MAX,
    import::ConversationKind,
    limits::DISPLAY_NAME_BYTES_MAX,
    profiles::about::{ABOUT_BYTES_MAX, SetAbout},
};
use serde::Serialize;

use crate::{
    mapping::{Decision, Mapping},
    model::{Conversation, Directory, Guest, Names, Skipped, User, UserIndex},
    names::{self, Namespace},
    source_key::{self, Part},
};

/// The accounts and conversations, by position in the [`Directory`]. Until earlier imports are matched, they depend
/// only on the archive and the mapping.
///
/// Its serialization is part of the digest. The fields for matching are not, so that an unfinished import of an earlier
/// version resumes, and so that an owner can add a decision to the mapping of an unfinished one.
#[derive(Clone, Debug, Serialize)]
pub struct Roster {
    /// The accounts.
    pub accounts: Vec<PlannedAccount>,
    /// The conversations, including those that are left out.
    pub conversations: Vec<PlannedConversation>,
    #[serde(skip)]
    pub(crate) keys_are_names: bool,
    /// The values of `same_as` in the mapping.
    #[serde(skip)]
    pub(crate) chosen: Vec<String>,
}

/// An account to create or to merge.
#[derive(Clone, Debug, Serialize)]
pub struct PlannedAccount {
    /// The hash of its id at the source.
    pub(crate) key: [u8; 32],
    /// The username in the archive.
    pub original: String,
    /// The username. The cluster adds a suffix if it is taken.
    pub name: String,
    pub(crate) display_name: String,
    /// The mapping's choice, if it makes one.
    pub(super) merge: Option<bool>,
    pub(crate) suspended: bool,
    pub(crate) is_bot: bool,
    /// Set for a guest. Its step creates a suspended member, whose role is changed afterwards.
    #[serde(skip)]
    pub guest: Option<Guest>,
    /// The job title and the time zone, which are set after the account steps.
    #[serde(skip)]
    pub(crate) about: SetAbout,
    /// The hash of its email address, unless other users of the export have it too.
    #[serde(skip)]
    pub(crate) address: Option<Part>,
    #[serde(skip)]
    pub(crate) decision: Decision,
}

/// A conversation to create.
#[derive(Clone, Debug, Serialize)]
pub struct PlannedConversation {
    /// The hash of its id at the source.
    pub(crate) key: [u8; 32],
    /// Whether the mapping imports it as a new one.
    pub(crate) again: bool,
    /// Its name or key in the archive, which is also the name of Slack's directory.
    pub place: String,
    pub(crate) title: String,
    /// The kind.
    pub kind: ConversationKind,
    /// The name in the archive.
    pub original: String,
    /// The name. The cluster adds a suffix if it is taken. Direct messages use it only if they become a channel.
    pub name: String,
    /// Whether it is archived.
    pub archived: bool,
    /// The reason why it is not imported.
    pub left_out: Option<LeftOut>,
    pub(crate) topic: String,
    pub(crate) created_us: u64,
    /// People come before bots, because a bot can join a private channel only after the owner who manages it.
    pub(crate) members: Vec<UserIndex>,
    /// For a public channel of an invite-only team, a person outside that team. Such a channel becomes private, unless
    /// it continues a public one.
    #[serde(skip)]
    pub outsider: Option<UserIndex>,
    #[serde(skip)]
    pub(crate) decision: Decision,
}

/// The reason why a conversation is not imported.
#[derive(Clone, Copy, Debug, Eq, PartialEq, Serialize)]
pub enum LeftOut {
    /// The mapping skips it.
    ByMapping,
    /// It is private and has no person as a member, so nobody could read it.
    NoMembers,
    /// It is a direct or group conversation without messages.
    Empty,
}

impl PlannedAccount {
    /// Whether this user becomes the existing account of the same name, when `owner` runs the import.
    #[must_use]
    pub fn is_merged(&self, owner: &str) -> bool {
        self.merge.unwrap_or(!self.is_bot && self.name == owner)
    }
}

impl PlannedConversation {
    /// Names one of its messages.
    pub(crate) fn place_of(&self, time_us: u64) -> String {
        format!("{}, {}", self.place, names::time(time_us))
    }

    /// Whether it is a public or private channel.
    #[must_use]
    pub const fn is_channel(&self) -> bool {
        is_channel(self.kind)
    }
}

pub(crate) const fn is_channel(kind: ConversationKind) -> bool {
    matches!(kind, ConversationKind::Public | ConversationKind::Private)
}

impl Roster {
    /// Names everything. The mapping must be [valid](Mapping::validate).
    pub(crate) fn new(directory: &Directory, mapping: &Mapping) -> Self {
        let usernames = directory.users.iter().zip(usernames(&directory.users, mapping));
        let mut accounts: Vec<_> =
            usernames.map(|(user, name)| account(user, name, mapping)).collect();
        let mut uses = BTreeMap::<_, usize>::new();
        for account in &accounts {
            *uses.entry(account.address).or_default() += 1;
        }
        for account in &mut accounts {
            account.address = account.address.filter(|it| uses[&Some(*it)] == 1);
        }
        let names = channel_names(&directory.conversations, mapping);
        let conversations: Vec<_> = (directory.conversations.iter().zip(names))
            .map(|(source, name)| conversation(source, name, &accounts, mapping))
            .collect();
        let decisions = accounts
            .iter()
            .map(|it| &it.decision)
            .chain(conversations.iter().map(|it| &it.decision));
        let chosen = decisions.filter_map(|it| it.same_as.clone()).collect();
        Self { accounts, conversations, keys_are_names: directory.keys_are_names, chosen }
    }

    /// The conversations that are imported, in step order.
    pub fn imported(&self) -> impl Iterator<Item = &PlannedConversation> {
        self.conversations.iter().filter(|conversation| conversation.left_out.is_none())
    }

    /// Counts the topics, display names and job titles of `directory` that are shortened or left out.
    pub(super) fn count_losses(&self, directory: &Directory, skipped: &mut Skipped) {
        let is_shortened =
            |kept: &str, original: &str| !kept.starts_with(&names::one_line(original, usize::MAX));
        for (account, user) in self.accounts.iter().zip(&directory.users) {
            let is_name_shortened = is_shortened(&account.display_name, &user.display_name);
            skipped.add_at("display_name_end", is_name_shortened.into(), &user.name);
            if let Some(kept) = &account.about.job_title {
                let is_title_shortened = is_shortened(kept, &user.job_title);
                skipped.add_at("job_title_end", is_title_shortened.into(), &user.name);
            }
        }
        let conversations = self.conversations.iter().zip(&directory.conversations);
        for (planned, source) in conversations.filter(|(it, _)| it.left_out.is_none()) {
            if planned.kind == ConversationKind::Direct {
                skipped.add_at(
                    "direct_topic",
                    is_shortened("", &source.topic).into(),
                    &planned.place,
                );
            } else {
                skipped.add_at(
                    "topic_end",
                    is_shortened(&planned.topic, &source.topic).into(),
                    &planned.place,
                );
            }
        }
    }

    /// The names in a cluster in which none of them is taken.
    pub(crate) fn names(&self) -> Names {
        let channel = |it: &PlannedConversation| {
            (it.is_channel() && it.left_out.is_none()).then(|| it.name.clone())
        };
        Names {
            users: self.accounts.iter().map(|account| account.name.clone()).collect(),
            conversations: self.conversations.iter().map(channel).collect(),
        }
    }
}

/// A request for a name.
struct Candidate<'a> {
    key: &'a str,
    original: &'a str,
    mapped: Option<&'a str>,
    /// Lower ranks choose first.
    rank: u8,
}

/// Gives each candidate a distinct name. Mapped names go first, then names that need no conversion, and suffixes last,
/// so that a suffix never takes somebody's real name.
fn assign(
    candidates: &[Candidate<'_>],
    mut taken: Namespace,
    prefix: &str,
    convert: fn(&str) -> Option<String>,
) -> Vec<String> {
    let mut order: Vec<_> = candidates.iter().enumerate().collect();
    order
        .sort_by_key(|(_, it)| (it.mapped.is_none(), it.rank, !chat::limits::is_name(it.original)));
    let mut assigned = vec![String::new(); candidates.len()];
    let mut colliding = Vec::new();
    for (at, candidate) in order {
        let name = candidate.mapped.map(str::to_owned).or_else(|| convert(candidate.original));
        assigned[at] = name.unwrap_or_else(|| names::from_key(prefix, candidate.key));
        if !taken.take(&assigned[at]) {
            colliding.push(at);
        }
    }
    for at in colliding {
        assigned[at] = taken.take_similar(&assigned[at], prefix, candidates[at].key);
    }
    assigned
}

fn usernames(users: &[User], mapping: &Mapping) -> Vec<String> {
    let candidates = users.iter().map(|user| Candidate {
        key: &user.key,
        original: &user.name,
        mapped: mapping.users.get(&user.key).and_then(|entry| entry.name.as_deref()),
        rank: 2 * u8::from(user.is_bot) + u8::from(user.suspended),
    });
    assign(&candidates.collect::<Vec<_>>(), Namespace::of_users(), "user", words::closest_name)
}

fn is_skipped(conversation: &Conversation, mapping: &Mapping) -> bool {
    mapping.conversations.get(&conversation.key).is_some_and(|entry| entry.skip == Some(true))
}

/// The name of each channel that the mapping does not skip.
fn channel_names(conversations: &[Conversation], mapping: &Mapping) -> Vec<Option<String>> {
    let is_named = |it: &Conversation| is_channel(it.kind) && !is_skipped(it, mapping);
    let candidates = conversations.iter().filter(|it| is_named(it)).map(|channel| Candidate {
        key: &channel.key,
        original: &channel.name,
        mapped: mapping.conversations.get(&channel.key).and_then(|entry| entry.name.as_deref()),
        rank: u8::from(channel.archived),
    });
    let mut assigned = assign(
        &candidates.collect::<Vec<_>>(),
        Namespace::default(),
        "channel",
        words::transliterated,
    )
    .into_iter();
    conversations.iter().map(|it| if is_named(it) { assigned.next() } else { None }).collect()
}

fn account(user: &User, name: String, mapping: &Mapping) -> PlannedAccount {
    let mut display_name = names::one_line(&user.display_name, DISPLAY_NAME_BYTES_MAX);
    if display_name.is_empty() && user.name != name {
        display_name = names::one_line(&user.name, DISPLAY_NAME_BYTES_MAX);
    }
    PlannedAccount {
        key: source_key::plain(&user.key),
        original: user.name.clone(),
        name,
        display_name,
        merge: mapping.users.get(&user.key).and_then(|entry| entry.merge),
        suspended: user.suspended,
        is_bot: user.is_bot,
        guest: user.guest.filter(|_| !user.is_bot),
        about: if user.is_bot { SetAbout::default() } else { about(user) },
        address: source_key::hash_address(&user.email),
        decision: mapping.user_decision(&user.key),
    }
}

/// The time zone, and as much of the job title as is valid.
fn about(user: &User) -> SetAbout {
    let line = |text: &str, bytes| Some(names::one_line(text, bytes)).filter(|it| !it.is_empty());
    let title = names::one_line(&user.job_title, ABOUT_BYTES_MAX * size_of::<char>());
    let shortened = |bytes| SetAbout {
        job_title: line(&title, bytes),
        time_zone: line(&user.time_zone, ABOUT_BYTES_MAX),
    };
    (0..=title.len()).rev().map(shortened).find(SetAbout::is_valid).unwrap_or_default()
}

fn conversation(
    source: &Conversation,
    name: Option<String>,
    accounts: &[PlannedAccount],
    mapping: &Mapping,
) -> PlannedConversation {
    let entry = mapping.conversations.get(&source.key);
    let stays_public = entry.is_some_and(|it| it.keep_public == Some(true));
    let closed_team = source.closed_team.as_deref().filter(|_| !stays_public);
    let mut members = source.members.clone();
    let is_active = |at: &UserIndex| !accounts[*at].is_bot && !accounts[*at].suspended;
    // Its whole team can read it at the source, and nobody could here.
    if let Some(team) = closed_team.filter(|_| !members.iter().any(is_active)) {
        members.extend(&team.people);
        members.sort_unstable();
        members.dedup();
    }
    members.sort_by_key(|member| accounts[*member].is_bot);
    let kind = match source.kind {
        ConversationKind::Direct if members.len() > 2 => ConversationKind::Group,
        ConversationKind::Public if closed_team.is_some() => ConversationKind::Private,
        ConversationKind::Direct
        | ConversationKind::Group
        | ConversationKind::Private
        | ConversationKind::Public => source.kind,
    };
    let name = name.unwrap_or_else(|| {
        if kind == ConversationKind::Direct {
            let usernames: Vec<_> = members.iter().map(|it| accounts[*it].name.as_str()).collect();
            names::from_key("dm", &usernames.join("-"))
        } else {
            names::from_hash("group", &source.key)
        }
    });
    let has_person = members.first().is_some_and(|member| !accounts[*member].is_bot);
    let left_out = if is_skipped(source, mapping) {
        Some(LeftOut::ByMapping)
    } else {
        (kind != ConversationKind::Public && !has_person).then_some(LeftOut::NoMembers)
    };
    let needs_title = source.title.is_empty() && chat::limits::name(&source.name).is_err();
    let title =
        names::one_line(if needs_title { &source.name } else { &source.title }, TITLE_BYTES_MAX);
    PlannedConversation {
        key: source_key::plain(&format!("{} {}", source.key, source.fingerprint)),
        again: entry.is_some_and(|it| it.again == Some(true)),
        kind,
        topic: names::topic(
            &source.topic,
            if title == source.name && title != name { "" } else { &source.name },
            &name,
        ),
        title: if title == name { String::new() } else { title },
        original: source.name.clone(),
        place: if source.name.is_empty() { &source.key } else { &source.name }.clone(),
        name,
        archived: source.archived,
        left_out,
        created_us: source.created_us,
        members,
        outsider: closed_team.map(|team| team.outsider),
        decision: mapping.conversation_decision(&source.key),
    }
}
