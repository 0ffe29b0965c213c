//! Steps with an [`Origin`], which continue the accounts, conversations and threads of earlier imports.

use alloc::{collections::BTreeSet, vec::Vec};

use crate::{
    apply::Entry,
    channels::titles::check_title,
    conversations::{Kind, pair},
    id::{AccountId, ConversationId},
    import::{
        ConversationKind, Effect, NewAccount, NewConversation, NewMessage, Origin, Progress,
        SOURCES_MAX, SourceId, Step, append, sources::Link, with_suffix,
    },
    limits,
    name::Name,
    rejection::Rejection,
    retention::{ChannelRetention, RetentionPolicy},
    state::State,
};

/// The suffix of the channel that takes the new messages of a conversation in which somebody has written.
pub const SEPARATE_SUFFIX: &str = "-imported";

impl Origin {
    /// Validates the label.
    ///
    /// # Errors
    /// It is not a valid title, or for a message not a valid display name.
    pub fn check(&self, step: &Step) -> Result<(), Rejection> {
        if matches!(step, Step::Message(_)) {
            limits::display_name(&self.label)
        } else {
            check_title(&self.label)
        }
    }
}

impl State {
    pub(super) fn execute_sourced_step(
        &mut self,
        entry: Entry,
        by: AccountId,
        step: &Step,
        origin: &Origin,
    ) -> Result<Effect, Rejection> {
        origin.check(step)?;
        match (step, origin.source, origin.root_us) {
            (Step::Account(new), Some(source), _) => self.link_account(entry, by, new, source),
            (Step::Conversation(new), Some(source), _) => {
                self.link_conversation(entry, by, new, (source, origin))
            }
            (Step::Message(new), _, Some(root_us)) => {
                let posts = self.locked_conversation(new.conversation)?.map(|it| &it.posts);
                let root = posts.and_then(|it| it.last_where(|post| post.time_us <= root_us));
                // Without its root, the reply is still worth having.
                let reply_to = root.filter(|it| it.time_us == root_us).map(|it| it.seq);
                let thread_only = new.thread_only && reply_to.is_some();
                let mut effect = self.import_message(
                    entry,
                    by,
                    &NewMessage { reply_to, thread_only, ..new.clone() },
                )?;
                effect.skipped_other += u64::from(effect.has_body && reply_to.is_none());
                Ok(effect)
            }
            _ => self.execute_step(entry, by, step),
        }
    }

    fn link_account(
        &mut self,
        entry: Entry,
        by: AccountId,
        new: &NewAccount,
        source: SourceId,
    ) -> Result<Effect, Rejection> {
        if let Some(id) = self.imports.sources.accounts.get(&source) {
            let name = self.account_known(*id).name.clone();
            return self.import_account(
                entry,
                by,
                &NewAccount { name, merge: true, ..NewAccount::default() },
            );
        }
        if self.imports.sources.accounts.len() >= SOURCES_MAX {
            return Err(Rejection::TooManyAccounts);
        }
        let effect = self.import_account(entry, by, new)?;
        if let Some((_, &id)) = self.running_import().accounts.last() {
            self.imports.sources.accounts.insert(source, id);
        }
        Ok(effect)
    }

    fn link_conversation(
        &mut self,
        entry: Entry,
        by: AccountId,
        new: &NewConversation,
        (source, origin): (SourceId, &Origin),
    ) -> Result<Effect, Rejection> {
        let links = &self.imports.sources.conversations;
        let known = links.get(&source).copied();
        if known.is_none() && links.len() >= SOURCES_MAX {
            return Err(Rejection::TooManyChannels);
        }
        let link_to = |conversation, progress, is_new| Link {
            conversation,
            original: conversation,
            progress,
            is_open: is_new,
            is_new,
        };
        let adopted = || {
            origin.adopt.map(|id| self.adoptable(id).map(|progress| link_to(id, progress, false)))
        };
        let (link, effect) = match known.map(Ok).or_else(adopted).transpose()? {
            Some(link) if link.is_open => return Err(Rejection::ImportStepInvalid),
            Some(link) if !origin.again => {
                self.continue_conversation(entry, by, new, (link, origin))?
            }
            Some(_) | None => {
                let effect = self.import_conversation(entry, by, new)?;
                let id = self
                    .running_import()
                    .conversations
                    .last()
                    .map(|(_, it)| it.0)
                    .unwrap_or_default();
                if self.channel_at(id).is_some_and(|it| it.title.is_empty() && !it.is_group) {
                    self.replace_title(id, &origin.label);
                }
                (link_to(id, Progress::default(), true), effect)
            }
        };
        self.imports.sources.conversations.insert(source, link);
        Ok(effect)
    }

    /// An owner must not get into a private conversation by claiming that it was imported.
    fn adoptable(&self, id: ConversationId) -> Result<Progress, Rejection> {
        let Some(conversation) = self.conversations.get(&id) else {
            return Ok(Progress::default());
        };
        let has_no_creator = self.channel_at(id).is_some() && !self.quotas.has_creator(id);
        if conversation.is_imported(1) || has_no_creator {
            Ok(Progress::default().advanced(conversation, u64::MAX))
        } else {
            Err(Rejection::ImportStepInvalid)
        }
    }

    fn continue_conversation(
        &mut self,
        entry: Entry,
        by: AccountId,
        new: &NewConversation,
        (mut link, origin): (Link, &Origin),
    ) -> Result<(Link, Effect), Rejection> {
        self.check_new_conversation(new)?;
        let import = self.running_import();
        let newcomers: Vec<_> =
            new.members.iter().copied().filter(|it| it.0 > import.status.id.0).collect();
        let (previous, mut effect) = (link.conversation, Effect::default());
        // Links lead to the channel in which people write.
        let name = self
            .channel_at(link.original)
            .filter(|it| !it.is_deleted)
            .map(|channel| Name::new(&channel.name));
        if let Some(conversation) = self.conversations.get(&previous).filter(|it| it.is_readable())
        {
            let is_public = new.kind == ConversationKind::Public;
            let (fits, takes_newcomers) = match (&conversation.kind, new.members.as_slice()) {
                (Kind::Channel(channel), _) => (
                    channel.private || is_public,
                    channel.private != is_public && !channel.is_group,
                ),
                (&Kind::Direct(one, other), &([first @ last] | [first, last])) => {
                    (pair(first, last) == (one, other), false)
                }
                (Kind::Direct(..), _) => (false, false),
            };
            let is_untouched =
                conversation.posts.last_seq() == link.progress.seq && !conversation.is_locked();
            if !(origin.unchanged || (fits && is_untouched)) {
                (link.conversation, effect) = self.separate_channel(entry, by, new, previous)?;
                link.progress = Progress {
                    since_us: link.progress.watermark_us,
                    seq: 0,
                    last_us: 0,
                    ..link.progress
                };
            }
            // What members have written here in private is not for people whom only the export names.
            if takes_newcomers && (is_public || is_untouched) {
                for id in BTreeSet::from([previous, link.conversation]) {
                    effect.skipped_other +=
                        self.add_imported_members(entry, id, &newcomers).skipped_other;
                }
            }
            link.is_open = !origin.unchanged && !self.delete_if_abandoned(link.conversation);
            if link.is_open {
                self.conversation_known_mut(link.conversation).annotations.imported.is_locked =
                    true;
            }
        }
        append(&mut self.running_import().conversations, (link.conversation, name));
        Ok((link, effect))
    }

    /// Creates a channel with the readers and the retention of `previous`. If that is public but its source has become
    /// private, only the members at the source remain.
    fn separate_channel(
        &mut self,
        entry: Entry,
        by: AccountId,
        new: &NewConversation,
        previous: ConversationId,
    ) -> Result<(ConversationId, Effect), Rejection> {
        let channel = self.channel_at(previous);
        let was_public = channel.is_some_and(|it| !it.private);
        let is_public = was_public && new.kind == ConversationKind::Public;
        let name = channel.map_or(&new.name, |it| &it.name);
        let stem = name.strip_suffix(SEPARATE_SUFFIX).unwrap_or(name);

        let members = self.conversation_known(previous).members.keys().copied();
        let separate = NewConversation {
            kind: match channel {
                _ if is_public => ConversationKind::Public,
                Some(it) if it.is_group => ConversationKind::Group,
                Some(_) | None => ConversationKind::Private,
            },
            name: with_suffix(stem, SEPARATE_SUFFIX),
            topic: channel.map(|it| it.topic.clone()).unwrap_or_default(),
            created_us: new.created_us,
            archived: false,
            replace: false,
            members: members
                .filter(|it| was_public == is_public || new.members.contains(it))
                .collect(),
        };
        let (id, _) = self.empty_channel(entry, by, &separate)?;
        if let Some(&own) =
            self.retention.get(&previous).filter(|it| it.keep != RetentionPolicy::TeamDefault)
        {
            self.retention.insert(id, ChannelRetention { deleted_upto: 0, ..own });
        }
        Ok((id, self.add_imported_members(entry, id, &separate.members)))
    }
}
