//! Checkpoint sections for team administration (feature level 4).

use alloc::string::String;

use crate::{
    account::Role,
    checkpoint::section::{Section, all, item},
    command::Keep,
    conversation::{Channel, Conversation, Kind},
    id::{AccountId, ConversationId, SessionId, TokenHash},
    limits::{
        self, AUDIT_MAX, DEFAULT_CHANNELS_MAX, INVITE_CHANNELS_MAX, INVITE_USES_MAX, INVITES_MAX,
        RESETS_MAX,
    },
    session::Session,
    state::State,
    team::{AuditEntry, ChannelRetention, Invite, Profile, ResetLink},
};

pub(super) const INVITES: Section = Section {
    tag: 1,
    items: |state| all(state.team.invites.iter()),
    take: |state, bytes| {
        let (token, invite) = item::<(TokenHash, Invite)>(bytes)?;
        let is_valid = state.accounts.get(invite.by).is_some()
            && invite.id.0 <= state.applied()
            && invite.used <= invite.uses
            && invite.uses <= INVITE_USES_MAX
            && invite.channels.len() <= INVITE_CHANNELS_MAX
            && invite.channels.iter().all(|id| state.channel_at(*id).is_some())
            && state.team.invites.len() < INVITES_MAX;
        is_valid.then_some(())?;
        state.team.invites.push(token, invite).ok()
    },
};

pub(super) const RESETS: Section = Section {
    tag: 2,
    items: |state| all(state.team.resets.iter()),
    take: |state, bytes| {
        let (token, link) = item::<(TokenHash, ResetLink)>(bytes)?;
        let is_valid = state.is_living(link.account) && state.team.resets.len() < RESETS_MAX;
        is_valid.then_some(())?;
        state.team.resets.push(token, link).ok()
    },
};

pub(super) const PROFILES: Section = Section {
    tag: 3,
    items: |state| all(state.team.profiles.iter()),
    take: |state, bytes| {
        let (account, profile) = item::<(AccountId, Profile)>(bytes)?;
        limits::display_name(&profile.display_name).ok()?;
        limits::status(&profile.status).ok()?;
        (state.is_living(account) && !profile.is_empty()).then_some(())?;
        state.team.profiles.push(account, profile).ok()
    },
};

pub(super) const AUDIT: Section = Section {
    tag: 4,
    items: |state| all(state.team.audit.iter()),
    take: |state, bytes| {
        let (index, audited) = item::<(u64, AuditEntry)>(bytes)?;
        let is_valid = index <= state.applied() && state.team.audit.len() < AUDIT_MAX;
        is_valid.then_some(())?;
        state.team.audit.push(index, audited).ok()
    },
};

pub(super) const DEFAULT_CHANNELS: Section = Section {
    tag: 5,
    items: |state| all(state.team.for_newcomers.keys()),
    take: |state, bytes| {
        let id = item::<ConversationId>(bytes)?;
        let is_valid = state.channel_at(id).is_some_and(|channel| !channel.private)
            && state.team.for_newcomers.len() < DEFAULT_CHANNELS_MAX;
        is_valid.then_some(())?;
        state.team.for_newcomers.push(id, ()).ok()
    },
};

pub(super) const ARCHIVED: Section = Section {
    tag: 6,
    items: |state| {
        let archived = |(id, conversation): (_, &alloc::sync::Arc<Conversation>)| {
            conversation.is_archived().then_some(id)
        };
        all(state.conversations.iter().filter_map(archived))
    },
    take: |state, bytes| {
        let id = item::<ConversationId>(bytes)?;
        state.channel_at(id)?;
        state.channel_known_mut(id)?.archived = true;
        Some(())
    },
};

pub(super) const MODERATORS: Section = Section {
    tag: 7,
    items: |state| {
        all(state.conversations.iter().flat_map(|(id, conversation)| {
            let moderators = match &conversation.kind {
                Kind::Channel(channel) => Some(channel.moderators.keys()),
                Kind::Direct(..) => None,
            };
            moderators.into_iter().flatten().map(move |account| (*id, *account))
        }))
    },
    take: |state, bytes| {
        let (id, account) = item::<(ConversationId, AccountId)>(bytes)?;
        (state.channel_at(id).is_some() && state.is_member(account, id)).then_some(())?;
        state.channel_known_mut(id)?.moderators.push(account, ()).ok()
    },
};

pub(super) const SUSPENDED: Section = Section {
    tag: 8,
    items: |state| {
        let suspended = state.accounts.iter().filter(|(_, account)| account.suspended);
        all(suspended.map(|(id, _)| id))
    },
    take: |state, bytes| {
        let id = item::<AccountId>(bytes)?;
        let account = state.accounts.get(id)?;
        let is_valid = !account.deleted && account.sessions.len() == 0;
        (is_valid && !(account.role == Role::Owner && state.accounts.is_last_owner(id)))
            .then_some(())?;
        state.accounts.update_role_or_suspension(id, |account| account.suspended = true);
        Some(())
    },
};

/// Sessions that were renewed after they were opened.
pub(super) const RENEWED_SESSIONS: Section = Section {
    tag: 9,
    items: |state| {
        all(state.accounts.iter().flat_map(|(account, known)| {
            let kept = |(_, session): &(&SessionId, &Session)| session.used_us > session.opened_us;
            let kept = known.sessions.iter().filter(kept);
            kept.map(move |(id, session)| (account, *id, session.used_us))
        }))
    },
    take: |state, bytes| {
        let (account, id, used_us) = item::<(AccountId, SessionId, u64)>(bytes)?;
        (used_us <= state.time_us()).then_some(())?;
        let session = state.accounts.get_mut(account)?.sessions.get_mut(&id)?;
        (used_us > session.used_us).then_some(())?;
        session.used_us = used_us;
        Some(())
    },
};

pub(super) const PREFERENCES: Section = Section {
    tag: 10,
    items: |state| all(state.team.preferences.iter()),
    take: |state, bytes| {
        let ((account, key), value) = item::<((AccountId, String), String)>(bytes)?;
        limits::preference(&key, &value).ok()?;
        (state.is_living(account) && !value.is_empty()).then_some(())?;
        state.team.preferences.push((account, key), value).ok()
    },
};

pub(super) const GROUPS: Section = Section {
    tag: 11,
    items: |state| {
        let groups = |(id, conversation): (_, &alloc::sync::Arc<Conversation>)| {
            conversation.is_group().then_some(id)
        };
        all(state.conversations.iter().filter_map(groups))
    },
    take: |state, bytes| {
        let id = item::<ConversationId>(bytes)?;
        state.channel_at(id).filter(|channel| channel.private)?;
        state.channel_known_mut(id)?.is_group = true;
        Some(())
    },
};

pub(super) const CHANNEL_RETENTION: Section = Section {
    tag: 13,
    items: |state| all(state.team.retention.iter()),
    take: |state, bytes| {
        let (id, kept) = item::<(ConversationId, ChannelRetention)>(bytes)?;
        if let Keep::For { within_us } = kept.keep {
            limits::retention(within_us).ok()?;
        }
        let last = state.conversations.get(&id)?.posts.last_seq();
        let says_something = kept.keep != Keep::AsAll || kept.deleted_upto > 0;
        (kept.deleted_upto <= last && says_something).then_some(())?;
        state.team.retention.push(id, kept).ok()
    },
};

impl State {
    fn channel_at(&self, id: ConversationId) -> Option<&Channel> {
        match &self.conversations.get(&id)?.kind {
            Kind::Channel(channel) => Some(channel),
            Kind::Direct(..) => None,
        }
    }

    fn is_living(&self, account: AccountId) -> bool {
        self.accounts.get(account).is_some_and(|account| !account.deleted)
    }
}
