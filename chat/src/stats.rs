//! State statistics, for metrics and for admins.

use alloc::vec::Vec;

use crate::{
    accounts::ACCOUNTS_MAX,
    id::AccountId,
    invites::INVITES_MAX,
    limits::{ALL_MEMBERS_MAX, CHANNELS_MAX, GROUP_DMS_MAX, MEMBERS_MAX},
    permissions::Permission,
    rejection::Rejection,
    state::State,
};

/// The messages that a cluster is sized and measured for. Nothing refuses more.
const MESSAGES_SUPPORTED: usize = 100_000_000;

/// Object counts.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct StateStats {
    /// Accounts, deleted ones included: their names stay taken.
    pub accounts: usize,
    /// Session tokens, including expired ones that have not been swept yet.
    pub sessions: usize,
    /// Channels and direct conversations.
    pub conversations: usize,
}

/// The usage of a limited resource.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Usage {
    /// The resource's name.
    pub what: &'static str,
    /// The amount in use.
    pub used: usize,
    /// The limit.
    pub limit: usize,
}

impl State {
    /// The usage of the limits that a team is likely to reach.
    ///
    /// # Errors
    /// [`Rejection::NotAllowed`].
    pub fn usage(&self, reader: AccountId) -> Result<Vec<Usage>, Rejection> {
        self.check_permission(reader, Permission::ViewAuditLog)?;
        let of = |what, used, limit| Usage { what, used, limit };
        Ok(Vec::from([
            of("accounts", self.accounts.names().len(), ACCOUNTS_MAX),
            of("channels", self.counted_channels(), CHANNELS_MAX),
            of("invites", self.invites.len(), INVITES_MAX),
        ]))
    }

    /// The usage of the limits that years of ordinary use can reach, each named in English. This visits every
    /// conversation.
    #[must_use]
    pub fn fixed_limits(&self) -> [Usage; 7] {
        let of = |what, used, limit| Usage { what, used, limit };
        let all = || self.conversations.iter();
        let messages: u64 = all().map(|(_, it)| it.posts.last_seq()).sum();
        let members = all().map(|(_, it)| it.members.len()).max();
        // Only a large channel is worth counting.
        let large = all().filter(|(_, it)| it.members.len() > MEMBERS_MAX / 2);
        let active = large.map(|(id, _)| self.counted_members(*id)).max();
        [
            of("accounts", self.accounts.names().len(), ACCOUNTS_MAX),
            of("channels", self.counted_channels(), CHANNELS_MAX),
            of("group DMs", self.quotas.group_dms, GROUP_DMS_MAX),
            of("members of one channel", active.unwrap_or(0), MEMBERS_MAX),
            of(
                "active and suspended members of one channel",
                members.unwrap_or(0),
                ALL_MEMBERS_MAX,
            ),
            of("files", self.counted_files(None).files, self.files_max()),
            of("messages", usize::try_from(messages).unwrap_or(usize::MAX), MESSAGES_SUPPORTED),
        ]
    }

    /// Returns object counts, in constant time.
    #[must_use]
    pub fn stats(&self) -> StateStats {
        StateStats {
            accounts: self.accounts.names().len(),
            sessions: self.tokens.len(),
            conversations: self.conversations.len(),
        }
    }
}
