//! Samples of the commands of feature level 13, whose encodings are frozen.

use std::{vec, vec::Vec};

use super::{ABANDON, begin, new_conversation, reactions};
use crate::{
    AccountId, Action, Body, ConversationId, FileAction, FileId, NewFile, SessionId,
    bots::cards::{Card, Span},
    import::{
        ConversationKind, ImportAction, ImportId, ImportStep, NewAccount, NewConversation,
        NewMessage, Step,
    },
};

pub(in crate::tests) fn bodies_of_level_13() -> Vec<(&'static str, Body)> {
    let (account, session) = (AccountId(5), SessionId(200));
    let links = vec![(AccountId(300), [5; 32])];
    let file = NewFile { name: "a".into(), kind: "b/c".into(), bytes: 3, size: None };
    let upload = FileAction::BeginWithMetadata { file, metadata: "a YQ==".into() };
    let actions = [
        ("begin_import", begin(3)),
        ("abandon_import", ABANDON),
        ("issue_claim_links", Action::Import(ImportAction::IssueClaimLinks { links })),
        ("record_export", Action::Import(ImportAction::RecordExport { private: true })),
        ("begin_file_with_metadata", Action::File(upload)),
    ];
    let actions = actions.map(|(name, action)| (name, Body::Act { account, session, action }));
    let steps = steps().map(|(name, step)| {
        let step = ImportStep { account, session, import: ImportId(250), number: 9, step };
        (name, Body::Import(step.into()))
    });
    actions.into_iter().chain(steps).collect()
}

fn steps() -> [(&'static str, Step); 10] {
    let (conversation, bob) = (ConversationId(400), AccountId(300));
    let (name, display_name) = ("bob".into(), "Bob".into());
    let account = NewAccount { name, display_name, merge: true, suspended: false, is_bot: true };
    let of_kind = |kind| {
        let new = new_conversation(kind, "ops", &[bob]);
        Step::Conversation(NewConversation { topic: "pages".into(), archived: true, ..new })
    };
    let message = NewMessage {
        conversation,
        seq: 7,
        author: bob,
        time_us: 70_000,
        text: "gr\u{fc}\u{df}e".into(),
        cards: vec![Card { title: Span { start: 0, end: 2 }, ..Card::default() }],
        reply_to: Some(6),
        thread_only: true,
        edited: false,
        pinned: true,
        mentions: vec![AccountId(301)],
        everyone: false,
        files: vec![FileId(302)],
    };
    [
        ("import_account", Step::Account(account)),
        ("import_public_channel", of_kind(ConversationKind::Public)),
        ("import_private_channel", of_kind(ConversationKind::Private)),
        ("import_group", of_kind(ConversationKind::Group)),
        ("import_direct", of_kind(ConversationKind::Direct)),
        ("import_members", Step::Members { conversation, accounts: vec![bob] }),
        ("import_message", Step::Message(message)),
        ("import_reactions", reactions(conversation, 7, "\u{1f44d}", &[bob])),
        ("import_unlock", Step::Unlock { conversation }),
        ("finish_import", Step::Finish),
    ]
}
