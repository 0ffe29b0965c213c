//! Runs the queries as each account. None may panic, skip an item, or show what the model of readers forbids.

use std::{collections::BTreeSet, hint::black_box};

use chat::{
    AccountId, ConversationId, MessageFilter, MessageMeta, SessionId, State, Target, ThreadFilter,
    ThreadPage, Window,
    export::{ExportFilter, ExportQuery, ExportScope},
    limits::PAGE_MAX,
    push::due::{IndexRange, NotifyLevel},
    undo::Subject,
};
use fastrand::Rng;

use super::Readers;
use crate::focus::{self, Known};

/// Of more accounts or conversations than this, one check takes a sample.
const SAMPLE_MAX: usize = 12;
const LIMIT: usize = 8;

pub(crate) fn queries(state: &State, known: &Known, readers: &Readers, rng: &mut Rng) {
    for id in &known.conversations {
        let may_read = |member| readers.may_read(member, *id);
        assert!(state.member_ids(*id).all(may_read), "conversation {id} has an uninvited member");
    }
    for reader in sample(&known.accounts, SAMPLE_MAX, rng) {
        let mut seen = across_conversations(state, reader).expect("the queries are valid");
        for id in sample(&known.conversations, SAMPLE_MAX, rng) {
            let seq = [0, 1, rng.u64(..40), u64::MAX][rng.usize(..4)];
            let windows =
                [Window::Newest, Window::Before(seq), Window::After(seq), Window::Around(seq)];
            let messages = in_conversation(state, reader, id, seq, windows[rng.usize(..4)]);
            seen.extend(messages.iter().map(|meta| meta.conversation));
        }
        for id in seen {
            assert!(readers.may_read(reader, id), "account {reader} reads conversation {id}");
        }
        for action in state.pending_actions(reader, 0, PAGE_MAX).expect("the limit is valid") {
            if let (Subject::Channel(id) | Subject::ChannelRetention(id), Some(name)) =
                (action.subject, action.channel)
            {
                assert!(readers.was_reader(reader, id), "account {reader} learns of #{name}");
            }
        }
        inbox(state, known, reader, rng);
        people(state, known, readers, reader);
        lists(state, reader);
    }
}

/// All of the ids, or `max` of them.
pub(crate) fn sample<T: Copy + Default>(all: &[T], max: usize, rng: &mut Rng) -> Vec<T> {
    if all.len() <= max {
        return all.to_vec();
    }
    (0..max).map(|_| focus::pick(rng, all, |_| true)).collect()
}

/// All pages of a conversation that the account can read.
pub(super) fn whole_history(
    state: &State,
    reader: AccountId,
    id: ConversationId,
) -> Vec<MessageMeta> {
    let page =
        |seq| state.history(reader, id, Window::After(seq), PAGE_MAX).expect("it is readable");
    let pages = std::iter::successors(Some(page(0)), |it| it.more_after.then(|| page(it.last)));
    pages.flat_map(|page| page.items).collect()
}

/// Returns the conversations of all results.
fn across_conversations(
    state: &State,
    reader: AccountId,
) -> Result<Vec<ConversationId>, chat::Rejection> {
    let (upto, after) = (state.applied(), state.applied() / 2);
    let mut messages = state.saved(reader, None, LIMIT)?;
    messages.extend(state.backlog(reader, after).page(state, LIMIT));
    messages.extend(state.reacted_messages(reader, LIMIT)?);
    messages.extend(state.mentions_of(reader, None, LIMIT)?.0.iter().map(|it| it.message));
    let threads = ThreadFilter { before: None, unread_only: false, limit: LIMIT };
    messages.extend(state.followed_threads(reader, threads)?.0.iter().map(|it| it.root));
    messages.extend(
        state.next_for_webhook(reader, after).and_then(|id| state.webhook_message(reader, id)),
    );
    for span in state.spans_of(reader, IndexRange { after, upto }).take(LIMIT) {
        let levels = [NotifyLevel::All, NotifyLevel::Mentions].into_iter();
        messages.extend(
            levels.filter_map(|level| state.newest_to_notify(reader, &span, level, Some(1))),
        );
    }
    messages.extend(state.missed_messages(reader, IndexRange { after, upto }));
    let mut seen: Vec<_> = messages.iter().map(|meta| meta.conversation).collect();
    let found = state.scan(reader, &MessageFilter::default(), None)?.step(500, |_| true);
    seen.extend(found.iter().flatten().map(|message| message.conversation));
    seen.extend(state.channels(reader, "*", None, LIMIT)?.items.iter().map(|channel| channel.id));
    let filter =
        &ExportFilter { by: reader, scope: ExportScope::Team, upto, query: ExportQuery::default() };
    seen.extend(state.exported_conversations(filter).take(LIMIT).map(|it| it.id));
    Ok(seen)
}

fn in_conversation(
    state: &State,
    reader: AccountId,
    id: ConversationId,
    seq: u64,
    window: Window,
) -> Vec<MessageMeta> {
    let label = state.label(reader, id).unwrap_or_default();
    let to = Target::parse_lenient(&label);
    let history = state.history(reader, id, window, LIMIT);
    assert!(history.is_ok() || !state.is_member(reader, id), "a member cannot read {label}");
    let collapsed = state.collapsed_history(reader, &to, window, LIMIT).map(|(page, _)| page);
    let thread = state.thread(reader, &to, seq, ThreadPage { window, limit: LIMIT });
    let pages = [history, collapsed, thread].into_iter().flatten();
    let mut messages: Vec<_> = pages.flat_map(|page| page.items).collect();
    messages.extend(state.pins(reader, &to).unwrap_or_default());
    messages
        .extend(state.message_at(reader, id, seq).and_then(|it| state.message(reader, it.id).ok()));
    let filter = &ExportFilter {
        by: reader,
        scope: ExportScope::Team,
        upto: u64::MAX,
        query: ExportQuery::default(),
    };
    for exported in state.exported_messages(filter, id, seq).take(2) {
        assert!(exported.files.iter().all(|file| state.exported_file(filter, file.id).is_some()));
        messages.push(exported.meta);
    }
    black_box(state.thread_status(reader, id, seq));
    if let Some(name) = label.strip_prefix('#') {
        assert_eq!(
            state.notices(reader, name).is_ok(),
            state.reads(reader, id),
            "notices of {label}"
        );
    }
    black_box(state.additions(reader));
    black_box(state.members(reader, label.trim_start_matches('#'), None, 1).ok());
    messages
}

/// Checks that a guest finds exactly the people in their conversations.
fn people(state: &State, known: &Known, readers: &Readers, reader: AccountId) {
    assert_eq!(state.is_guest(reader), readers.is_guest(reader), "the role of account {reader}");
    if !readers.is_guest(reader) {
        return;
    }
    let own = known
        .conversations
        .iter()
        .filter(|id| readers.may_read(reader, **id) && state.is_member(reader, **id));
    let mut expected: BTreeSet<_> =
        own.flat_map(|id| state.member_ids(*id)).chain([reader]).collect();
    expected.extend(known.accounts.iter().filter(|id| state.direct(reader, **id).is_some()));
    let page = |after: Option<String>| {
        state.accounts(reader, "*", after.as_deref(), PAGE_MAX).expect("the query is valid")
    };
    let pages =
        std::iter::successors(Some(page(None)), |last| last.next.clone().map(Some).map(page));
    let listed: BTreeSet<_> = pages.flat_map(|page| page.items).map(|it| it.id).collect();
    assert_eq!(listed, expected, "the people of guest {reader}");
    for id in known.accounts.iter().take(PAGE_MAX) {
        let found = state.resolve(reader, &Target::User(state.name(*id).unwrap_or_default()));
        // A restored cluster can have guests at a level without messages to oneself.
        let is_found = matches!(found, Ok(_) | Err(chat::Rejection::ToSelf));
        assert_eq!(is_found, expected.contains(id), "guest {reader} looks up account {id}");
    }
}

/// Checks that the pages of the conversation list are complete.
fn inbox(state: &State, known: &Known, reader: AccountId, rng: &mut Rng) {
    let joined = known.conversations.iter().filter(|id| state.is_member(reader, **id)).count();
    let limit = (rng.usize(1..4) + joined / 4).min(PAGE_MAX);
    let page = |before| state.inbox(reader, before, limit).expect("the limit is valid");
    let pages = std::iter::successors(Some(page(None)), |last| last.next.map(Some).map(page));
    let unread: Vec<u64> = pages.flat_map(|page| page.items).map(|item| item.unread).collect();
    assert_eq!(unread.len(), joined, "the conversation list is incomplete");
    assert_eq!(unread.iter().sum::<u64>(), state.unread(reader));
}

/// Runs the queries that show no messages. Most need a role.
fn lists(state: &State, reader: AccountId) {
    black_box((
        state.accounts(reader, "*", None, LIMIT).ok(),
        state.audit_log(reader, None, LIMIT).ok(),
    ));
    black_box((state.invites(reader, 0).ok(), state.largest_files(reader, LIMIT).ok()));
    black_box((state.bots(reader).ok(), state.hooks(reader, SessionId(0), LIMIT).ok()));
    black_box((state.api_tokens(reader, SessionId(0), LIMIT, 0), state.emoji(reader)));
    black_box(state.claimable_accounts(reader, AccountId(0), LIMIT).ok());
    black_box(state.earlier_imports(reader, 0, usize::MAX).ok());
    black_box(state.imported_accounts(reader, 0, LIMIT).ok());
    black_box(state.imported_conversations(reader, 0, LIMIT).ok());
}
