//! What earlier imports have brought for an account, by which an importer recognizes a user who has no stable id.
//!
//! It covers only ended imports, so it does not change while an import runs.

use alloc::{collections::BTreeMap, string::String, vec::Vec};

use crate::{
    id::{AccountId, ConversationId},
    import::{Earlier, Progress},
    state::State,
};

/// The facts about an imported account that an export can confirm or contradict.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
#[non_exhaustive]
pub struct AccountEvidence {
    /// The display name, or empty.
    pub display_name: String,
    /// The times of its first and its last imported message that are not deleted.
    pub period_us: Option<(u64, u64)>,
    /// The private conversations that it joined in an import, and has not left.
    pub private_conversations: Vec<ConversationId>,
}

impl State {
    /// Fills in the evidence of the accounts in `page`. `unlinked` has the items of imports without source ids.
    pub(super) fn add_evidence(&self, page: &mut [Earlier], unlinked: &[(u64, Option<Progress>)]) {
        let ordinal = |id| self.account_known(AccountId(id)).ordinal;
        let mut found = BTreeMap::new();
        for item in page.iter().filter(|it| it.progress.is_none()) {
            let profile = self.profiles.get(&AccountId(item.id));
            let display_name = profile.map(|it| it.display_name.clone()).unwrap_or_default();
            found.insert(ordinal(item.id), AccountEvidence { display_name, ..Default::default() });
        }
        if found.is_empty() {
            return;
        }
        for link in self.imports.sources.conversations.values().filter(|link| !link.is_new) {
            let Progress { seq, since_us, .. } = link.progress;
            // A separate channel has notes for older roots, which carry the time of a root but not its author.
            self.add_authors(&mut found, link.conversation, seq, since_us);
            self.add_members(&mut found, link.conversation, seq);
            if link.original != link.conversation {
                self.add_authors(&mut found, link.original, u64::MAX, 0);
            }
        }
        for (id, progress) in unlinked {
            if let Some(progress) = progress {
                self.add_authors(&mut found, ConversationId(*id), progress.seq, 0);
                self.add_members(&mut found, ConversationId(*id), progress.seq);
            }
        }
        for item in page.iter_mut().filter(|it| it.progress.is_none()) {
            item.evidence = found.get(&ordinal(item.id)).cloned();
        }
    }

    /// Adds the imported messages up to `seq` that are newer than `since_us`.
    fn add_authors(
        &self,
        found: &mut BTreeMap<u32, AccountEvidence>,
        id: ConversationId,
        seq: u64,
        since_us: u64,
    ) {
        let Some(conversation) = self.conversations.get(&id) else { return };
        let upto = seq.min(conversation.annotations.imported.upto);
        let posts = conversation.posts.after(0).take_while(|post| post.seq <= upto);
        for post in posts.filter(|post| post.text.is_some() && post.time_us > since_us) {
            if let Some(AccountEvidence { period_us, .. }) = found.get_mut(&post.author) {
                let (first, last) = period_us.unwrap_or((u64::MAX, 0));
                *period_us = Some((first.min(post.time_us), last.max(post.time_us)));
            }
        }
    }

    /// Adds the members of a private conversation who joined before its message `seq` was imported. An owner must not
    /// learn who was invited afterwards.
    fn add_members(
        &self,
        found: &mut BTreeMap<u32, AccountEvidence>,
        id: ConversationId,
        seq: u64,
    ) {
        let Some(conversation) = self.conversations.get(&id) else { return };
        if self.channel_at(id).is_some_and(|channel| !channel.private) {
            return;
        }
        let imported = conversation.posts.get(seq).map_or(id.0, |post| post.index);
        for (account, _) in conversation.members.iter().filter(|(_, it)| it.joined <= imported) {
            if let Some(evidence) = found.get_mut(&self.account_known(*account).ordinal) {
                evidence.private_conversations.push(id);
            }
        }
    }
}
