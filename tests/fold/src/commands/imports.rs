//! Imports and claim links.

use chat::{
    ConversationId, MessageMeta, Window,
    bots::cards::CARDS_MAX,
    export::{ExportQuery, FILTER_NAMES_MAX},
    import::{
        CLAIM_LINKS_PER_COMMAND_MAX, ConversationKind, IMPORTED_PROFILES_MAX, ImportAction,
        ImportId, ImportStep, NewAccount, NewConversation, NewMessage, Origin, STEP_ACCOUNTS_MAX,
        SourceId, Step,
    },
    limits::{DISPLAY_NAME_BYTES_MAX, MENTIONS_MAX, TEXT_BYTES_MAX, TOPIC_BYTES_MAX},
    profiles::about::{ABOUT_BYTES_MAX, SetAbout},
};

use crate::{
    draw::{Draw, token},
    focus,
};

recipes!(ACTIONS: ImportAction, |d|
    3 => Begin { digest: d.identity() },
    1 => Abandon {},
    3 => IssueClaimLinks {
        links: d.list(CLAIM_LINKS_PER_COMMAND_MAX, |d| {
            let account = d.account();
            (account, token(b'l', account.0))
        }),
    },
    1 => RecordExport { private: d.one_in(2) },
    1 => RecordQueriedExport {
        private: d.one_in(2),
        query: ExportQuery {
            from: d.list(FILTER_NAMES_MAX, Draw::account),
            channels: d.list(FILTER_NAMES_MAX, |d| d.focus.conversation),
            after_us: d.maybe(Draw::future_us),
            before_us: d.maybe(Draw::future_us),
            includes_deleted: d.one_in(2),
        },
    },
    2 => SetProfiles {
        profiles: d.list(IMPORTED_PROFILES_MAX, |d| {
            let job_title = d.maybe(|d| d.text(ABOUT_BYTES_MAX));
            (d.account(), SetAbout { job_title, time_zone: d.maybe(|_| "UTC".into()) })
        }),
    },
);

recipes!(STEPS: Step, |d|
    4 => Account(NewAccount {
        name: d.name(),
        display_name: d.text(DISPLAY_NAME_BYTES_MAX),
        merge: d.one_in(4),
        suspended: d.one_in(6),
        is_bot: d.one_in(4),
    }),
    6 => Conversation(NewConversation {
        kind: d.one_of([
            ConversationKind::Public,
            ConversationKind::Private,
            ConversationKind::Group,
            ConversationKind::Direct,
        ]),
        name: if d.one_in(3) { d.channel() } else { d.name() },
        topic: d.text(TOPIC_BYTES_MAX),
        created_us: d.about(1),
        archived: d.one_in(8),
        replace: d.one_in(2),
        members: d.list(STEP_ACCOUNTS_MAX, Draw::account),
    }),
    2 => Members { conversation: d.locked(), accounts: d.list(STEP_ACCOUNTS_MAX, Draw::account) },
    20 => Message(d.imported_message()),
    3 => Reactions {
        conversation: d.locked(),
        seq: d.about(1),
        emoji: d.emoji(),
        accounts: d.list(STEP_ACCOUNTS_MAX, Draw::account),
    },
    1 => Unlock { conversation: d.locked() },
    1 => Finish {},
);

impl Draw<'_> {
    pub(super) fn import_step(&mut self) -> Box<ImportStep> {
        let account = self.focus.actor;
        let status = self.state.import_status(account);
        let (import, next) = status.map_or((ImportId(0), 0), |it| (it.id, it.next_step));
        let (session, number) = (self.session(), self.about(next));
        Box::new(ImportStep { account, session, import, number, step: self.variant(STEPS) })
    }

    pub(super) fn origin(&mut self) -> Box<Origin> {
        let mut origin = Origin::default();
        origin.source = Some(SourceId {
            workspace: ImportId(self.about(1)),
            key: [self.one_of([0, 1, 2, 3]); 32],
        });
        origin.label = self.text(DISPLAY_NAME_BYTES_MAX);
        origin.adopt = self.one_in(4).then_some(self.focus.conversation);
        (origin.again, origin.unchanged) = (self.one_in(8), self.one_in(6));
        origin.root_us = self.maybe(|d| d.about(1));
        Box::new(origin)
    }

    /// Usually a conversation that is being imported.
    fn locked(&mut self) -> ConversationId {
        let all = &self.known.conversations;
        let newest = &all[all.len().saturating_sub(8)..];
        focus::pick(&mut self.rng.fork(), newest, |id| self.state.is_locked(id))
    }

    fn newest_message(&self, id: ConversationId) -> Option<MessageMeta> {
        let reader = self.state.member_ids(id).next().unwrap_or_default();
        self.state.history(reader, id, Window::Newest, 1).ok()?.items.pop()
    }

    fn imported_message(&mut self) -> NewMessage {
        let conversation = self.locked();
        let (seq, time_us) =
            self.newest_message(conversation).map_or((0, 0), |it| (it.seq, it.time_us));
        let (reply_to, is_deleted) = (self.maybe(|d| d.about(seq)), self.one_in(6));
        let time_us = if self.one_in(16) { self.now_us } else { time_us + 1 };
        NewMessage {
            conversation,
            seq: self.about(seq + 1),
            author: self.account(),
            time_us: self.about(time_us),
            text: if is_deleted { String::new() } else { self.text(TEXT_BYTES_MAX) },
            cards: if is_deleted { Vec::new() } else { self.list(CARDS_MAX, Self::card) },
            reply_to,
            thread_only: self.one_in(if reply_to.is_some() { 2 } else { 24 }),
            edited: self.one_in(4),
            pinned: self.one_in(4),
            mentions: self.list(MENTIONS_MAX, Self::account),
            everyone: self.one_in(8),
            files: self.files(),
        }
    }
}
