//! Converts posts and their replies to messages.

use std::collections::{BTreeMap, HashMap};

use super::{
    directory::{channel_key, direct_key, direct_members, webhook_key},
    record::Post,
    text,
};
use crate::{
    emoji,
    error::ImportError,
    mentions,
    model::{
        ConversationIndex, Directory, File, FileContent, Message, Names, Reaction, Root, Skipped,
        UserIndex,
    },
    source::{self, Source},
};

type Sink<'a> = dyn FnMut(Message) -> Result<(), ImportError> + 'a;

/// The lookup tables of the second pass.
pub(super) struct Converter<'a> {
    users: HashMap<&'a str, UserIndex>,
    conversations: HashMap<&'a str, ConversationIndex>,
    /// Channels by their name within a team, or `None` for a name that several teams use.
    unique_channels: HashMap<&'a str, Option<ConversationIndex>>,
    names: &'a Names,
    /// The size of each file. The source itself is busy with the JSONL file.
    sizes: HashMap<String, u64>,
    pub(super) skipped: &'a mut Skipped,
    /// Posts have no ids in an export, so they are numbered.
    last_id: u64,
}

impl<'a> Converter<'a> {
    pub(super) fn new(
        source: &Source,
        directory: &'a Directory,
        names: &'a Names,
        skipped: &'a mut Skipped,
    ) -> Self {
        let sizes = source.paths().filter_map(|path| Some((path.to_owned(), source.size(path)?)));
        let mut unique_channels = HashMap::new();
        for (index, conversation) in directory.conversations.iter().enumerate() {
            if let Some((_, name)) = conversation.key.split_once('/') {
                unique_channels.entry(name).and_modify(|it| *it = None).or_insert(Some(index));
            }
        }
        Self {
            unique_channels,
            users: directory.users.iter().map(|user| &*user.key).zip(0..).collect(),
            conversations: directory.conversations.iter().map(|it| &*it.key).zip(0..).collect(),
            names,
            sizes: sizes.collect(),
            skipped,
            last_id: 0,
        }
    }

    pub(super) fn channel_thread(
        &mut self,
        post: &Post,
        sink: &mut Sink<'_>,
    ) -> Result<(), ImportError> {
        self.thread(post, &channel_key(&post.team, &post.channel), Some(&post.team), sink)
    }

    pub(super) fn direct_thread(
        &mut self,
        post: &Post,
        sink: &mut Sink<'_>,
    ) -> Result<(), ImportError> {
        let Some(members) = direct_members(post) else {
            for post in [post].into_iter().chain(&post.replies) {
                self.skip(post, "direct_without_members");
            }
            return Ok(());
        };
        self.thread(post, &direct_key(&members), None, sink)
    }

    /// Converts a post and its replies. Direct conversations have no `team`. The replies to an invalid post become
    /// ordinary messages.
    fn thread(
        &mut self,
        post: &Post,
        key: &str,
        team: Option<&str>,
        sink: &mut Sink<'_>,
    ) -> Result<(), ImportError> {
        let mut root = None;
        for (position, post) in [post].into_iter().chain(&post.replies).enumerate() {
            let converted = match post.skip_reason() {
                Some(reason) => Err(reason),
                None => self.message(post, key, team).ok_or("invalid_record"),
            };
            match converted {
                Ok(message) if position == 0 => {
                    root = Some(Root { id: message.id, time_us: message.time_us });
                    sink(message)?;
                }
                Ok(reply) => sink(Message { root, thread_only: root.is_some(), ..reply })?,
                Err(reason) => self.skip(post, reason),
            }
        }
        Ok(())
    }

    fn skip(&mut self, post: &Post, reason: &str) {
        self.skipped.add(reason, 1);
        self.skipped.add_annotations(post.reactions.len() as u64, post.is_pinned);
    }

    fn message(&mut self, post: &Post, key: &str, team: Option<&str>) -> Option<Message> {
        let conversation = *self.conversations.get(key)?;
        // Only members can be authors in a direct conversation.
        let webhook = post.webhook_name().filter(|_| team.is_some());
        let bot = webhook.and_then(|name| self.users.get(&*webhook_key(name)));
        let author = *bot.or_else(|| self.users.get(&*post.user))?;
        let (text, cards) = text::convert(post, &|markdown| self.rewrite(markdown, team));
        self.last_id += 1;
        Some(Message {
            conversation,
            id: self.last_id,
            author,
            sender: post
                .webhook_name()
                .filter(|_| bot.is_none())
                .map(slack_format::sender_name)
                .unwrap_or_default(),
            time_us: post.time_us()?,
            text,
            cards,
            edited: post.edit_at > 0,
            pinned: post.is_pinned,
            reactions: self.reactions(post),
            files: post.attachments.iter().filter_map(|it| self.file(&it.path)).collect(),
            ..Message::default()
        })
    }

    /// Converts mentions, `~channel` links and emoji. In Mattermost, `#name` is a hashtag.
    fn rewrite(&self, markdown: &str, team: Option<&str>) -> String {
        let user = |name: &str| self.names.users.get(*self.users.get(name)?).map(String::as_str);
        let channel = |sign, name: &str| {
            let index = (sign == '~').then(|| self.linked_channel(name, team))??;
            self.names.conversations.get(index)?.as_deref()
        };
        text::convert_escapes(&emoji::replace_shortcodes(&mentions::rewrite(
            markdown, user, channel,
        )))
    }

    /// Finds a channel of the post's team. In a direct conversation, the name must be unique among all teams.
    fn linked_channel(&self, name: &str, team: Option<&str>) -> Option<ConversationIndex> {
        match team {
            Some(team) => self.conversations.get(&*channel_key(team, name)).copied(),
            None => self.unique_channels.get(name).copied()?,
        }
    }

    /// Groups the reactions by emoji, in the order of their first use.
    fn reactions(&mut self, post: &Post) -> Vec<Reaction> {
        let (mut reactions, mut positions) = (Vec::<Reaction>::new(), BTreeMap::new());
        for reaction in &post.reactions {
            let user = self.users.get(&*reaction.user);
            let Some((user, emoji)) = user.zip(emoji::reaction(&reaction.emoji_name)) else {
                self.skipped.add("invalid_reaction", 1);
                continue;
            };
            let position = *positions.entry(emoji.clone()).or_insert_with(|| {
                reactions.push(Reaction { emoji, users: Vec::new() });
                reactions.len() - 1
            });
            if !reactions[position].users.contains(user) {
                reactions[position].users.push(*user);
            }
        }
        reactions
    }

    /// Finds an attachment under `data/`, where Mattermost puts it, or else relative to the JSONL file.
    fn file(&mut self, path: &str) -> Option<File> {
        let Some(path) = source::normalize(path) else {
            self.skipped.add("unsafe_path", 1);
            return None;
        };
        let name = path.rsplit('/').next().unwrap_or_default().to_owned();
        let mut candidates = [format!("data/{path}"), path].into_iter();
        let found = candidates.find_map(|path| Some((*self.sizes.get(&path)?, path)));
        let (bytes, path) = found.unzip();
        let content = path.map_or(FileContent::Missing, FileContent::Archive);
        Some(File { name, media_type: String::new(), bytes, content })
    }
}
