//! Imports: the fixture, and the rules for beginning, resuming and ending one.

mod accounts;
mod claims;
mod conversations;
mod messages;
pub(super) mod profiles;
pub(super) mod samples;

use std::{assert_matches, format, string::String, vec, vec::Vec};

use crate::{
    Accepted, AccountId, Action, Applied, AuditAction, Body, Command, CommandResponse,
    ConversationId, Event, FileAction, FileId, MessageId, Rejection, Role, Setting, State,
    audit::ImportChange,
    import::{
        ConversationKind, FINISHED_IMPORTS_MAX, ImportAction, ImportId, ImportStatus, ImportStep,
        NewAccount, NewConversation, NewMessage, Origin, SOURCES_MAX, SourceId, Step, UPLOAD_MARK,
        sources,
    },
    limits::{DAY_US, LEVEL_13},
    state::SECTIONS,
    tests::{
        access_kit::{assert_round_trip, must, raise, restore},
        api_tokens::{create_token, issue, with_token},
        checkpoint::{load, written},
        files::upload_file,
        kit::{START_US, World, check_bytes},
        second_factor::{enroll, set},
        team::{set_role, team},
    },
};

/// The original time of the first imported message.
const PAST_US: u64 = START_US - 400 * DAY_US;
const ABANDON: Action = Action::Import(ImportAction::Abandon);

const fn begin(digest: u8) -> Action {
    Action::Import(ImportAction::Begin { digest: [digest; 32] })
}

/// The usual team, whose owner olga has begun an import.
pub(super) fn importing() -> World {
    let mut world = team();
    raise(&mut world.state, LEVEL_13);
    must(&mut world, "olga", begin(1));
    world
}

/// Checks that the state and both kinds of backup survive a checkpoint.
fn assert_round_trips(state: &State) {
    assert_round_trip(state);
    assert_round_trip(&state.clone().without_sessions());
    assert_round_trip(&state.clone().without_files());
}

/// Checks that a step left no trace but its entry, and the erasure of its text.
fn assert_no_effect(
    mut before: State,
    after: &State,
    (stamp_us, command): (u64, &Command),
    applied: &Applied,
) {
    let entry = before.begin(after.applied(), stamp_us);
    if command.has_content() {
        before.erasure.record_deletion(entry.time_us);
    }
    before.sweep_next(entry);
    before.end(entry, &applied.outcome);
    assert!(before == *after && applied.event.is_none(), "{applied:?} changed the state");
}

pub(super) fn new_account(name: &str) -> NewAccount {
    NewAccount { name: name.into(), ..NewAccount::default() }
}

fn new_conversation(kind: ConversationKind, name: &str, members: &[AccountId]) -> NewConversation {
    NewConversation {
        kind,
        name: name.into(),
        topic: String::new(),
        created_us: PAST_US,
        archived: false,
        replace: false,
        members: members.into(),
    }
}

fn reactions(conversation: ConversationId, seq: u64, emoji: &str, accounts: &[AccountId]) -> Step {
    Step::Reactions { conversation, seq, emoji: emoji.into(), accounts: accounts.into() }
}

impl World {
    fn import_status(&self) -> ImportStatus {
        self.state.import_status(self.id("otto")).unwrap()
    }

    /// The import's next step, from olga.
    fn next_step(&self, step: Step) -> ImportStep {
        let ((account, session), status) = (self.people["olga"], self.import_status());
        ImportStep { account, session, import: status.id, number: status.next_step, step }
    }

    /// Applies a step, and checks the state after it.
    fn submit(&mut self, step: ImportStep) -> Applied {
        let (before, request) = (self.state.clone(), self.request());
        let applied = self.apply(request, Body::Import(step.into()));
        if !applied.outcome.is_ok_and(|accepted| !accepted.repeated) {
            let stamped = (self.clock_us, self.log.last().unwrap());
            assert_no_effect(before, &self.state, stamped, &applied);
        }
        assert_round_trips(&self.state);
        applied
    }

    pub(super) fn step(&mut self, step: Step) -> Result<(), Rejection> {
        self.submit(self.next_step(step)).outcome.map(drop)
    }

    /// Like [`step`](Self::step), without the checks, which are slow for a large state.
    fn unchecked_step(&mut self, step: Step) -> Result<(), Rejection> {
        let (step, request) = (self.next_step(step), self.request());
        self.apply(request, Body::Import(step.into())).outcome.map(drop)
    }

    /// Applies one of many valid steps, and returns its index.
    fn bulk_step(&mut self, step: Step) -> u64 {
        self.unchecked_step(step).unwrap();
        self.state.applied()
    }

    /// Returns the account's id and final name.
    pub(super) fn import_account(&mut self, new: NewAccount) -> (AccountId, String) {
        self.step(Step::Account(new)).unwrap();
        self.state.imported_accounts(self.id("otto"), 0, 200).unwrap().pop().unwrap()
    }

    /// Returns the conversation's id and final name.
    fn import_conversation(&mut self, new: NewConversation) -> (ConversationId, Option<String>) {
        self.step(Step::Conversation(new)).unwrap();
        self.state.imported_conversations(self.id("otto"), 0, 200).unwrap().pop().unwrap()
    }

    /// Imports a conversation of existing people.
    fn import_with(
        &mut self,
        kind: ConversationKind,
        name: &str,
        members: &[&str],
    ) -> ConversationId {
        let members: Vec<_> = members.iter().map(|name| self.id(name)).collect();
        self.import_conversation(new_conversation(kind, name, &members)).0
    }

    /// A valid next message of the conversation.
    fn next_message(&self, conversation: ConversationId, author: AccountId) -> NewMessage {
        let seq =
            self.state.conversations.get(&conversation).map_or(0, |it| it.posts.last_seq()) + 1;
        let (time_us, text) = (PAST_US + seq, format!("message {seq}"));
        NewMessage { conversation, seq, author, time_us, text, ..NewMessage::default() }
    }

    #[track_caller]
    fn import_message(&mut self, new: NewMessage) -> MessageId {
        self.step(Step::Message(new)).unwrap();
        MessageId(self.state.applied())
    }

    fn import_plain(&mut self, conversation: ConversationId, author: &str) -> MessageId {
        self.import_message(self.next_message(conversation, self.id(author)))
    }

    /// Whether the last entries left something to erase. Passes the checkpoints that would erase it.
    fn take_erasure(&mut self) -> bool {
        let is_due = self.state.checkpoint_due_us().is_some();
        for _ in 0..2 {
            self.state.erasure.pass_checkpoint();
        }
        is_due
    }
}

fn changes(world: &World) -> Vec<ImportChange> {
    let changes = world.state.audit.values().filter_map(|audited| {
        if let AuditAction::Import { change } = audited.action { Some(change) } else { None }
    });
    changes.collect()
}

#[test]
fn one_import_runs_at_a_time_and_its_digest_resumes_it() {
    let mut world = importing();
    world.import_account(new_account("zoe"));
    let status = world.import_status();
    assert_eq!((status.by, status.next_step), (world.id("olga"), 1));
    assert_eq!(world.act("olga", begin(2)).outcome, Err(Rejection::ImportRunning));

    // Another owner can resume it, long after every request id is forgotten.
    world.clock_us += 90 * DAY_US;
    world.login("otto");
    let resumed = must(&mut world, "otto", begin(1));
    assert_eq!(resumed, CommandResponse::ImportBegun { import: status.id });
    assert_eq!(world.import_status(), status);
    assert_eq!(world.step(Step::Finish), Err(Rejection::SessionEnded));
    let (account, session) = world.people["otto"];
    let finished = world.submit(ImportStep { account, session, ..world.next_step(Step::Finish) });
    assert_eq!(finished.event, Some(Event::ImportEnded { index: world.state.applied() }));
    assert_eq!(world.state.import_status(account), Err(Rejection::NoSuchImport));
    assert_eq!(
        changes(&world),
        [ImportChange::Begun, ImportChange::Resumed, ImportChange::Finished]
    );
}

#[test]
fn only_the_next_step_is_applied() {
    let mut world = importing();
    let first = world.next_step(Step::Account(new_account("zoe")));
    for (step, rejection) in [
        (ImportStep { number: 1, ..first.clone() }, Rejection::OutOfOrder),
        (ImportStep { number: u64::MAX, ..first.clone() }, Rejection::OutOfOrder),
        (ImportStep { import: ImportId(1), ..first.clone() }, Rejection::NoSuchImport),
    ] {
        assert_eq!(world.submit(step).outcome, Err(rejection));
    }
    let response = CommandResponse::StepApplied { has_body: false };
    let finish = ImportStep { number: 1, step: Step::Finish, ..first.clone() };
    for step in [&first, &finish] {
        for repeated in [false, true] {
            assert_eq!(world.submit(step.clone()).outcome, Ok(Accepted { response, repeated }));
        }
    }
    // A step that arrives late does not enter the next import.
    must(&mut world, "olga", begin(2));
    assert_eq!(world.submit(first).outcome, Ok(Accepted { response, repeated: true }));
    assert_eq!(world.state.account_named("zoe-2"), None);
}

#[test]
fn a_finished_archive_is_refused_until_it_is_forgotten() {
    let mut world = importing();
    world.step(Step::Finish).unwrap();
    for digest in (2..).take(FINISHED_IMPORTS_MAX) {
        assert_eq!(world.act("olga", begin(1)).outcome, Err(Rejection::AlreadyImported));
        must(&mut world, "olga", begin(digest));
        world.bulk_step(Step::Finish);
    }
    assert_round_trips(&world.state);
    assert_eq!(world.act("olga", begin(2)).outcome, Err(Rejection::AlreadyImported));
    must(&mut world, "olga", begin(1));
}

#[test]
fn abandoning_keeps_the_history_and_unlocks_it() {
    let mut world = importing();
    let ops = world.import_with(ConversationKind::Public, "ops", &["mia", "max"]);
    let message = world.import_plain(ops, "max");
    let late = world.next_step(Step::Message(world.next_message(ops, world.id("max"))));
    assert_eq!(world.act("adam", ABANDON).outcome, Err(Rejection::NotAllowed));
    assert_matches!(world.act("otto", ABANDON).event, Some(Event::ImportEnded { .. }));
    assert_eq!(world.act("otto", ABANDON).outcome, Err(Rejection::NoSuchImport));
    assert_eq!(changes(&world), [ImportChange::Begun, ImportChange::Abandoned]);

    world.state.message(world.id("mia"), message).unwrap();
    assert_eq!(world.state.unread(world.id("mia")), 0);
    world.send("mia", "#ops", "hello").unwrap();
    // The same archive starts afresh, under a new id.
    must(&mut world, "olga", begin(1));
    assert_eq!(world.import_status().next_step, 0);
    assert_eq!(world.submit(late).outcome, Err(Rejection::NoSuchImport));
}

#[test]
fn every_step_needs_an_owners_login_session() {
    let mut world = importing();
    let step = world.next_step(Step::Account(new_account("zoe")));
    let token = issue(&mut world, "olga", |hash| create_token(None, true, None, hash));
    for ((account, session), rejection) in [
        (token, Rejection::SessionRequired),
        (world.people["adam"], Rejection::NotAllowed),
        ((world.id("olga"), world.people["otto"].1), Rejection::SessionEnded),
        ((AccountId(999), token.1), Rejection::SessionEnded),
    ] {
        let applied = world.submit(ImportStep { account, session, ..step.clone() });
        assert_eq!(applied.outcome, Err(rejection));
    }
    let links = ImportAction::IssueClaimLinks { links: Vec::new() };
    let export = ImportAction::RecordExport { private: false };
    for action in [begin(1), ABANDON, Action::Import(links), Action::Import(export)] {
        assert_eq!(with_token(&mut world, token, action), Err(Rejection::SessionRequired));
    }

    must(&mut world, "otto", set_role("olga", Role::Admin));
    assert_eq!(world.submit(step.clone()).outcome, Err(Rejection::NotAllowed));
    let olga = world.id("olga");
    assert_eq!(world.state.import_status(olga), Err(Rejection::NotAllowed));
    assert_eq!(world.state.imported_accounts(olga, 0, 1), Err(Rejection::NotAllowed));
    assert_eq!(world.state.imported_conversations(olga, 0, 1), Err(Rejection::NotAllowed));
    must(&mut world, "otto", set_role("olga", Role::Owner));
    world.submit(step).outcome.unwrap();
}

#[test]
fn an_owner_who_must_enroll_cannot_import() {
    let mut world = importing();
    enroll(&mut world, "otto");
    must(&mut world, "otto", set(Setting::RequireSecondFactor(true)));
    world.login("olga").outcome.unwrap();
    assert_eq!(world.step(Step::Finish), Err(Rejection::EnrollmentRequired));
    enroll(&mut world, "olga");
    world.step(Step::Finish).unwrap();
}

#[test]
fn an_import_goes_on_after_a_backup_is_restored() {
    let mut world = importing();
    let ops = world.import_with(ConversationKind::Private, "ops", &["mia"]);
    world.import_plain(ops, "mia");
    let status = world.import_status();
    restore(&mut world);
    raise(&mut world.state, LEVEL_13);
    assert_eq!(world.import_status(), status);
    assert_eq!(world.send("mia", "#ops", "hello"), Err(Rejection::ConversationLocked));
    world.import_plain(ops, "mia");
    world.step(Step::Finish).unwrap();
    world.send("mia", "#ops", "hello").unwrap();
}

fn marked_upload(world: &mut World, actor: &str) -> FileId {
    let file = upload_file(world, actor, 3);
    let metadata = UPLOAD_MARK.into();
    must(world, actor, Action::File(FileAction::SetMetadata { file, metadata }));
    file
}

#[test]
fn an_upload_of_which_only_the_first_entry_was_committed_is_removed_too() {
    let mut world = importing();
    let file = crate::NewFile { name: "a".into(), kind: "b/c".into(), bytes: 3, size: None };
    let upload = |metadata: &str| {
        Action::File(FileAction::BeginWithMetadata {
            file: file.clone(),
            metadata: metadata.into(),
        })
    };
    assert_eq!(world.act("olga", upload("a\nb")).outcome, Err(Rejection::FileInvalid));
    must(&mut world, "olga", upload(UPLOAD_MARK));
    assert_eq!(world.state.files.len(), 1);
    must(&mut world, "olga", begin(1));
    assert_eq!(world.state.files.len(), 0);
    // A retry may follow a first attempt at a lower feature level.
    assert_eq!(upload(UPLOAD_MARK).hash(), Action::File(FileAction::Begin(file.clone())).hash());
}

#[test]
fn the_importers_unsent_uploads_are_removed_when_it_resumes_or_ends() {
    for action in [Some(begin(1)), Some(ABANDON), None] {
        let mut world = importing();
        marked_upload(&mut world, "olga");
        let kept = [upload_file(&mut world, "olga", 3), marked_upload(&mut world, "mia")];
        match action {
            Some(action) => drop(must(&mut world, "olga", action)),
            None => world.step(Step::Finish).unwrap(),
        }
        assert!(world.state.files.iter().map(|(id, _)| id).eq(kept));
        assert!(world.take_erasure());
    }
}

#[test]
fn an_export_is_audited() {
    let mut world = importing();
    must(&mut world, "olga", Action::Import(ImportAction::RecordExport { private: true }));
    let newest = world.state.audit.values().next_back().unwrap();
    assert_eq!(newest.action, AuditAction::Exported { private: true });
    assert_round_trips(&world.state);
}

/// A state that uses every section of feature level 13.
fn populated_world() -> World {
    let mut world = importing();
    world.step(Step::Finish).unwrap();
    must(&mut world, "olga", begin(2));
    let [zoe, _] = ["zoe", "yan"].map(|name| world.import_account(new_account(name)).0);
    let ops = world.import_with(ConversationKind::Public, "ops", &["mia"]);
    let direct = world.import_with(ConversationKind::Direct, "dm", &["mia", "max"]);
    world.import_message(world.next_message(ops, zoe));
    world.import_plain(direct, "max");
    world.step(Step::Unlock { conversation: direct }).unwrap();
    let links = vec![(zoe, [9; 32])];
    must(&mut world, "olga", Action::Import(ImportAction::IssueClaimLinks { links }));
    must(&mut world, "olga", Action::Import(ImportAction::RecordExport { private: true }));
    world
}

#[test]
fn level_13_sections_are_frozen() {
    let state = populated_world().state;
    let used = SECTIONS.iter().filter(|section| (section.items)(&state).next().is_some());
    assert!(used.map(|section| section.tag).filter(|tag| *tag >= 52).eq(52..=57));
    let bytes = written(&state);
    check_bytes("checkpoint_imports.txt", &bytes);
    assert_round_trips(&state);
}

#[test]
fn a_corrupt_section_is_rejected_or_valid() {
    let world = populated_world();
    let bytes = written(&world.state);
    let mut earlier = world.state.clone();
    (earlier.imports, earlier.claims) = Default::default();
    let offsets = written(&earlier).len() - 16..bytes.len();
    for (at, change) in offsets.flat_map(|at| [1, 2, 0x10, 0x80].map(|change| (at, change))) {
        let mut bytes = bytes.clone();
        bytes[at] ^= change;
        let Ok(state) = load(&bytes, 999) else { continue };
        assert_eq!(written(&state), bytes);
        let mut world = world.clone();
        world.state = state.at_level(LEVEL_13);
        world.act("olga", ABANDON);
        world.send("mia", "#ops", "hello").unwrap();
        assert_eq!(load(&written(&world.state), 999).unwrap().at_level(LEVEL_13), world.state);
    }
}

#[test]
fn source_ids_are_limited() {
    let mut world = importing();
    let source = |number: usize| SourceId { workspace: ImportId(number as u64), key: [0; 32] };
    let (mia, mut buffer) = (world.id("mia"), [0; 64]);
    for number in 1..SOURCES_MAX {
        (sources::ACCOUNTS.load)(
            &mut world.state,
            postcard::to_slice(&(source(number), mia), &mut buffer).unwrap(),
        )
        .unwrap();
    }
    for (number, rejection) in [(0, None), (SOURCES_MAX, Some(Rejection::TooManyAccounts))] {
        let (step, request) = (world.next_step(Step::Account(new_account("new"))), world.request());
        let origin = Origin { source: Some(source(number)), ..Origin::default() };
        assert_eq!(
            world.apply(request, Body::SourcedImport(step.into(), origin.into())).outcome.err(),
            rejection
        );
    }
}

#[test]
fn a_scheduled_message_waits_for_the_end_of_its_channels_import() {
    let mut world = importing();
    raise(&mut world.state, crate::limits::LEVEL_15);
    let ops = world.import_with(ConversationKind::Public, "ops", &["mia", "max"]);
    let set_locked = |world: &mut World, is_locked| {
        world.state.conversation_known_mut(ops).annotations.imported.is_locked = is_locked;
    };
    // A later import locks the channel again.
    set_locked(&mut world, false);
    for to in ["#ops", "@mia"] {
        world.schedule("max", Some(to), DAY_US).unwrap();
    }
    set_locked(&mut world, true);
    assert_eq!(
        world.next_day().into_iter().map(Result::unwrap).count(),
        1,
        "other messages do not wait"
    );
    assert_eq!(world.endings(), [None]);
    must(&mut world, "olga", ABANDON);
    world.next_day();
    assert_eq!((world.endings(), world.state.texts().count()), (Vec::new(), 2));
}
