//! A later export continues an earlier one.

use chat::{Action, MessageId, Target, Window, import::ImportAction};

use super::*;

/// The trial export: a thread whose root shares its time with another message, and a direct message.
fn trial() -> Sample {
    let mut export = sample(vec![
        message(1, 100, "a"),
        message(2, 100, "root"),
        reply(3, 300, "b", (2, 100)),
        Message { conversation: 2, ..message(4, 400, "dm") },
    ]);
    export.directory.conversations.push(conversation("D1", ConversationKind::Direct, "", &[0, 1]));
    export
}

/// The final export, in which Cy has joined.
fn later() -> Sample {
    let mut export = trial();
    export.messages.extend([
        reply(5, 500, "late", (2, 100)),
        message(6, 600, "new"),
        Message { conversation: 2, ..message(7, 700, "dm") },
    ]);
    export.directory.users.push(user("U3", "cy"));
    export.directory.conversations[0].members.push(2);
    export
}

const CONTINUED: [(u64, Option<u64>); 5] =
    [(100, None), (101, None), (300, Some(2)), (500, Some(2)), (600, None)];

impl Team {
    fn after_trial(has_sources: bool) -> Self {
        let mut team = Self::new("alice");
        team.has_sources = has_sources;
        team.run(trial(), u64::MAX);
        team.has_sources = true;
        team
    }

    fn run(&mut self, mut export: Sample, end: u64) -> Plan {
        let mut plan = Plan::new(&mut export, &Mapping::default(), OPTIONS).unwrap();
        self.import_until(&mut plan, &mut export, end);
        plan
    }

    fn id(&self, label: &str) -> Option<ConversationId> {
        self.state.resolve(self.account, &Target::parse(label).unwrap()).ok()?
    }

    fn history(&self, label: &str) -> Vec<chat::MessageMeta> {
        self.state.history(self.account, self.id(label).unwrap(), Window::Newest, 50).unwrap().items
    }

    /// The time of each message, and the `seq` of its parent.
    fn outline(&self, label: &str) -> Vec<(u64, Option<u64>)> {
        let history = self.history(label);
        let seq = |id: MessageId| history.iter().find(|it| it.id == id).unwrap().seq;
        history.iter().map(|it| (it.time_us, it.reply_to.map(seq))).collect()
    }

    fn members(&self, label: &str) -> Vec<String> {
        self.state
            .member_ids(self.id(label).unwrap())
            .filter_map(|id| self.state.name(id))
            .collect()
    }

    fn write(&mut self, label: &str) {
        let to = Target::parse(label).unwrap();
        self.act(Action::Send { to, text: "here".into(), reply_to: None, after_request: None });
    }

    fn assert_continued(&self) {
        assert_eq!(self.outline("#general"), CONTINUED);
        assert_eq!(self.outline("@bob"), [(400, None), (700, None)]);
        assert_eq!(
            (self.state.undeleted_account("bob-2"), self.id("#general-old"), self.id("#random-2")),
            (None, None, None)
        );
    }
}

#[test]
fn only_new_messages_are_added_wherever_the_import_is_interrupted() {
    for has_sources in [true, false] {
        for end in 0..12 {
            let mut team = Team::after_trial(has_sources);
            let plan = team.run(later(), end);
            assert_eq!(skipped(&plan), [("already_imported".into(), 4)]);
            team.run(later(), u64::MAX);
            team.assert_continued();
            assert_eq!(team.members("#general"), ["alice", "bob", "cy"]);
        }
    }
}

#[test]
fn an_export_of_only_the_later_days_finds_renamed_users_and_old_threads() {
    let (mut team, mut export) = (Team::after_trial(true), later());
    export.messages = vec![Message { author: 1, ..reply(5, 500, "late", (1, 100)) }];
    export.directory.users[1].name = "robert".into();
    export.directory.conversations[0].name = "lobby".into();
    team.run(export, u64::MAX);
    assert_eq!(team.outline("#general")[3..], [(500, Some(1))]);
    assert_eq!((team.state.undeleted_account("robert"), team.id("#lobby")), (None, None));
}

#[test]
fn an_abandoned_import_is_continued() {
    for (has_sources, end) in [(true, 2), (true, 4), (true, 8), (false, 7), (false, 9)] {
        let mut team = Team::new("alice");
        team.has_sources = has_sources;
        team.run(trial(), end);
        team.act(Action::Import(ImportAction::Abandon));
        team.has_sources = true;
        team.run(later(), u64::MAX);
        team.assert_continued();
    }
}

#[test]
fn deleted_messages_and_removed_members_stay_away() {
    let mut team = Team::after_trial(true);
    let root = team.history("#general")[1].id;
    team.act(Action::Delete { message: root });
    team.act(Action::Leave { channel: "general".into() });
    team.run(later(), u64::MAX);
    team.assert_continued();
    assert_eq!(team.history("#general")[1].body, None);
    assert_eq!(team.members("#general"), ["bob", "cy"]);
}

#[test]
fn where_somebody_has_written_new_messages_get_a_channel_with_the_same_readers() {
    for end in 0..13 {
        let mut team = Team::after_trial(true);
        for label in ["#general", "#random", "@bob"] {
            team.write(label);
        }
        team.run(later(), end);
        team.run(later(), u64::MAX);
        let mut last = later();
        last.messages.push(reply(8, 800, "third export", (6, 600)));
        team.run(last, u64::MAX);
        assert_eq!(
            team.outline("#general-imported"),
            [(100, None), (500, Some(1)), (600, None), (800, Some(3))]
        );
        assert_eq!(team.members("#general-imported"), team.members("#general"));
        assert_eq!((team.history("#general").len(), team.id("#random-imported")), (4, None));
        assert_eq!(team.members("#dm-alice-bob-imported"), ["alice", "bob"]);
        assert!(team.state.channel(team.account, "dm-alice-bob-imported").unwrap().private);
    }
}

#[test]
fn a_channel_that_has_become_private_is_not_continued_in_public() {
    let (mut team, mut export) = (Team::after_trial(true), later());
    export.directory.conversations[0] =
        conversation("C1", ConversationKind::Private, "general", &[0]);
    team.run(export, u64::MAX);
    assert_eq!(
        (team.history("#general").len(), team.members("#general-imported")),
        (3, vec!["alice".into()])
    );
    assert!(team.state.channel(team.account, "general-imported").unwrap().private);
}

#[test]
fn older_messages_are_reported_and_the_mapping_can_import_them() {
    let (mut team, mut export) = (Team::after_trial(true), later());
    export.messages.extend([message(8, 50, "before the trial"), message(9, 200, "missed")]);
    let counts = team.run(export.clone(), u64::MAX).counts(0);
    let loss = &counts.skipped.losses("older_than_last_import")[0];
    assert_eq!((&*loss.place, loss.messages), ("general", 2));
    let mut plan =
        Plan::new(&mut export, &mapping("conversations.C1.again = true").unwrap(), OPTIONS)
            .unwrap();
    team.import(&mut plan, &mut export);
    assert_eq!((team.history("#general").len(), team.state.undeleted_account("bob-2")), (7, None));
}

#[test]
fn another_workspace_with_the_same_user_ids_gets_its_own_accounts() {
    for separate in [false, true] {
        let (mut team, mut export) = (Team::after_trial(true), later());
        for conversation in export.directory.conversations[..2].iter_mut().filter(|_| !separate) {
            conversation.fingerprint = "other".into();
        }
        let mut plan =
            Plan::new(&mut export, &Mapping::default(), Options { separate, ..OPTIONS }).unwrap();
        team.import(&mut plan, &mut export);
        assert_eq!((team.history("@bob").len(), team.history("@bob-2").len()), (1, 2));
    }
}

#[test]
fn a_channel_that_is_deleted_before_or_during_the_import_stays_deleted() {
    for end in 0..12 {
        let mut team = Team::after_trial(true);
        team.run(later(), end);
        team.act(Action::Team(chat::TeamAction::DeleteChannel { channel: "general".into() }));
        team.run(later(), u64::MAX);
        assert_eq!((team.id("#general"), team.history("@bob").len()), (None, 2));
    }
}
