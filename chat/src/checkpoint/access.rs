//! Checkpoint sections of feature level 7. All of them are empty below that level.

use crate::{
    checkpoint::section::{Section, all, item},
    command::Keep,
    id::{AccountId, ConversationId, TokenHash},
    limits::{self, AUDIT_MAX, TOMBSTONE_MEMBERS_MAX},
    name::Name,
};

pub(super) const RESET_ISSUERS: Section = Section {
    tag: 26,
    items: |state| {
        all(state.team.resets.iter().filter_map(|(token, link)| Some((token, link.issuer?))))
    },
    take: |state, bytes| {
        let (token, issuer) = item::<(TokenHash, AccountId)>(bytes)?;
        state.accounts.get(issuer)?;
        state.team.resets.get_mut(&token)?.issuer = Some(issuer);
        Some(())
    },
};

pub(super) const CAPPED_RETENTION: Section = Section {
    tag: 27,
    items: |state| {
        all(state
            .team
            .retention
            .iter()
            .filter(|(_, retention)| retention.is_capped)
            .map(|(id, _)| id))
    },
    take: |state, bytes| {
        let retention = state.team.retention.get_mut(&item::<ConversationId>(bytes)?)?;
        retention.is_capped = true;
        (retention.keep != Keep::AsAll).then_some(())
    },
};

pub(super) const CHANNEL_CREATORS: Section = Section {
    tag: 28,
    items: |state| all(state.quotas.creators()),
    take: |state, bytes| {
        let (id, creator) = item::<(ConversationId, AccountId)>(bytes)?;
        state.accounts.get(creator)?;
        (state.is_channel(id) && state.quotas.charge_channel(id, creator)).then_some(())
    },
};

pub(super) const MEMBER_ADDERS: Section = Section {
    tag: 29,
    items: |state| all(state.quotas.adders.iter()),
    take: |state, bytes| {
        let ((member, id), adder) = item::<((AccountId, ConversationId), AccountId)>(bytes)?;
        state.accounts.get(adder)?;
        (adder != member && state.is_channel(id) && state.is_member(member, id)).then_some(())?;
        state.quotas.adders.push((member, id), adder).ok()
    },
};

pub(super) const TOMBSTONE_NAMES: Section = Section {
    tag: 30,
    items: |state| all(state.tombstones.names.iter().map(|(id, name)| (id, name.as_str()))),
    take: |state, bytes| {
        let (id, name) = item::<(ConversationId, &str)>(bytes)?;
        let is_valid = limits::is_name(name)
            && id.0 < state.applied()
            && !state.has_conversation(id)
            && state.tombstones.names.len() < AUDIT_MAX;
        is_valid.then_some(())?;
        state.tombstones.names.push(id, Name::new(name)).ok()
    },
};

pub(super) const TOMBSTONE_MEMBERS: Section = Section {
    tag: 31,
    items: |state| all(state.tombstones.members.keys()),
    take: |state, bytes| {
        let (index, account) = item::<(u64, AccountId)>(bytes)?;
        state.accounts.get(account)?;
        let has_capacity = state.tombstones.members.len() < TOMBSTONE_MEMBERS_MAX;
        (index <= state.applied() && has_capacity).then_some(())?;
        state.tombstones.members.push((index, account), ()).ok()
    },
};
