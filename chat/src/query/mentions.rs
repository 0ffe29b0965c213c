//! Resolves mentioned usernames, and counts unread mentions.

use crate::{id::AccountId, mentions::EVERYONE, query::inbox::Membership, state::State};

impl State {
    /// Counts the unread messages that mention `account`.
    pub(crate) fn mentions_in(
        &self,
        account: AccountId,
        (id, conversation, member): Membership<'_>,
    ) -> u64 {
        let reader = self.account_known(account);
        let mut before = 0;
        let unread = conversation.annotations.mentions.from(member.read_upto + 1);
        let for_it = unread.filter(|(_, who)| [reader.ordinal, EVERYONE].contains(who));
        // Count a message once, even if it mentions both the reader and everyone.
        let each = for_it.filter(|(seq, _)| core::mem::replace(&mut before, *seq) != *seq);
        let is_by_others =
            |seq| conversation.posts.get(seq).is_some_and(|post| post.author != reader.ordinal);
        let count = each
            .filter(|(seq, _)| !reader.hidden.contains_key(&(id, *seq)) && is_by_others(*seq))
            .count();
        u64::try_from(count).unwrap_or(u64::MAX)
    }

    /// The account of this name, unless it is deleted.
    #[must_use]
    pub fn undeleted_account(&self, name: &str) -> Option<AccountId> {
        let id = self.accounts.id_of(name)?;
        self.accounts.get(id).filter(|account| !account.deleted).map(|_| id)
    }
}
