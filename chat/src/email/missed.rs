//! The messages that an e-mail notification announces: unread mentions and direct messages.

use alloc::vec::Vec;
use core::iter;

use crate::{
    id::AccountId,
    messages::MessageMeta,
    push::due::{IndexRange, NotifyLevel},
    state::State,
};

impl State {
    /// Whether an account may be told about messages. Someone who depends on the single sign-on provider needs a
    /// session or a recent sign-in there.
    #[must_use]
    pub fn may_be_mailed(&self, account: AccountId, now_us: u64) -> bool {
        self.notification_contact(account).is_some_and(|it| it.wants_notifications)
            && self.is_active(account)
            && !self.has_guest_ended(account, now_us)
            && (!self.has_stale_sso(account, now_us) || !self.sessions(account, now_us).is_empty())
    }

    /// The newest unread mention or direct message in `range` of each conversation whose level is not `none`,
    /// newest first. A message that was marked as unread has been read.
    #[must_use]
    pub fn missed_messages(&self, account: AccountId, range: IndexRange) -> Vec<MessageMeta> {
        let newest = self.spans_of(account, range).filter_map(|span| {
            let id = span.conversation;
            (self.notify_level(account, id) != NotifyLevel::None).then_some(())?;
            let conversation = self.conversation_known(id);
            let after = range.after.max(conversation.members.get(&account)?.marked_unread);
            let direct = self
                .is_direct_or_group(id)
                .then(|| self.newest_to_notify(account, &span, NotifyLevel::All, None));
            let (ordinal, after_cleared) =
                (self.account_known(account).ordinal, after.max(self.activity_read_upto(account)));
            let end = conversation.posts.first_after(range.upto).map_or(u64::MAX, |post| post.seq);
            let mention = iter::successors(self.mention_before(account, id, end), |it| {
                self.mention_before(account, id, it.seq)
            })
            .take_while(|it| it.id.0 > after_cleared)
            // `@here` is for the people who were present.
            .find(|it| {
                self.is_unread(account, it)
                    && !conversation.annotations.mentions.is_only_here(it.seq, ordinal)
            });
            direct
                .flatten()
                .filter(|it| it.id.0 > after)
                .into_iter()
                .chain(mention)
                .max_by_key(|it| it.id)
        });
        let mut missed: Vec<_> = newest.collect();
        missed.sort_unstable_by_key(|it| core::cmp::Reverse(it.id));
        missed
    }
}
