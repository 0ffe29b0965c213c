//! A later Mattermost export continues the right accounts and conversations, although it has only names.

use std::assert_matches;

use serde_json::{Value, json};

use super::*;
use crate::{
    archive::{Archive, Format},
    mapping::Addresses,
};

/// The version that made the first import.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Version {
    /// It recorded no keys.
    V3,
    /// It recorded the hashes of names.
    V4,
    Current,
}

const VERSIONS: [Version; 3] = [Version::V3, Version::V4, Version::Current];
const START_MS: u64 = 1_700_000_000_000;

fn person(name: &str, email: &str, channels: &[&str]) -> Value {
    let channels: Vec<_> = channels.iter().map(|name| json!({"name": name})).collect();
    json!({"type": "user", "user": {"username": name, "email": email, "teams": [{"name": "t", "channels": channels}]}})
}

fn private(name: &str) -> Value {
    json!({"type": "channel", "channel": {"team": "t", "name": name, "type": "P"}})
}

fn post(channel: &str, user: &str, time: u64) -> Value {
    json!({"type": "post", "post": {"team": "t", "channel": channel, "user": user, "message": "hi", "create_at": START_MS + time}})
}

fn direct(members: &[&str], time: u64) -> Value {
    json!({"type": "direct_post", "direct_post": {"channel_members": members, "user": members[0], "message": "hi", "create_at": START_MS + time}})
}

/// Parses an export that also has Ann, who has written in `#town`.
fn export(lines: &[Value]) -> Sample {
    let common = [
        json!({"type": "version", "version": 1}),
        json!({"type": "channel", "channel": {"team": "t", "name": "town", "type": "O"}}),
        person("ann", "ann@example.org", &["town"]),
        post("town", "ann", 1),
    ];
    parse(&[&common, lines].concat())
}

pub(super) fn parse(lines: &[Value]) -> Sample {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("import.jsonl");
    fs::write(&path, lines.iter().map(Value::to_string).collect::<Vec<_>>().join("\n")).unwrap();
    let mut archive = Archive::open(Format::Mattermost, &path).unwrap();
    let (directory, mut messages) = (archive.directory().clone(), Vec::new());
    let names = Roster::new(&directory, &Mapping::default()).names();
    let mut collect = |message| {
        messages.push(message);
        Ok(())
    };
    archive.messages(&names, &mut collect).unwrap();
    Sample { directory, messages, reads: 0 }
}

impl Team {
    fn after(version: Version, mut export: Sample) -> Self {
        let mut team = Self::new("owner");
        team.has_sources = version != Version::V3;
        export.directory.keys_are_names = version == Version::Current;
        team.bring(&export, "");
        team.has_sources = true;
        team
    }

    pub(super) fn bring_until(&mut self, export: &Sample, map: &str, end: u64) {
        let mut export = export.clone();
        let mut plan = Plan::new(&mut export, &mapping(map).unwrap(), OPTIONS).unwrap();
        self.import_until(&mut plan, &mut export, end);
    }

    pub(super) fn bring(&mut self, export: &Sample, map: &str) {
        self.bring_until(export, map, u64::MAX);
    }

    /// The text with which the import stops.
    fn questions(&self, export: &Sample, map: &str) -> String {
        let mut export = export.clone();
        let mut plan = Plan::new(&mut export, &mapping(map).unwrap(), OPTIONS).unwrap();
        let error = self.continue_with(&mut plan, &export).unwrap_err();
        assert_matches!(error, ImportError::Ambiguous { .. });
        error.to_string()
    }

    /// Each imported conversation except `#town`, with its members and its number of messages.
    fn overview(&self) -> Vec<String> {
        let conversations = self.earlier().into_iter().filter(|it| it.name != "#town");
        let mut lines: Vec<_> = conversations
            .filter_map(|it| {
                let members = self.state.member_ids(ConversationId(it.id));
                let mut members: Vec<_> = members.filter_map(|id| self.state.name(id)).collect();
                members.sort();
                let name = if it.name.starts_with('@') { "dm" } else { &it.name };
                Some(format!("{name} {} {}", members.join(","), it.progress?.messages))
            })
            .collect();
        lines.sort();
        lines
    }

    fn has_account(&self, name: &str) -> bool {
        self.state.undeleted_account(name).is_some()
    }

    /// The address that `claim-links --map` shows with the default mapping of `export`.
    fn address(&self, export: &Sample, username: &str) -> Option<(String, bool)> {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("mapping.toml");
        Mapping::write_default(&export.directory, &path).unwrap();
        let (mapping, earlier) = (Mapping::read(&path).unwrap(), self.earlier());
        let address = Addresses::new(&mapping, &earlier).get(username, None)?;
        Some((address.email.to_owned(), address.is_confirmed))
    }
}

/// Sam, under this name, is the only member of `#secret`, and has written there and to Ann.
fn sam(name: &str, email: &str) -> Vec<Value> {
    vec![
        private("secret"),
        person(name, email, &["secret"]),
        post("secret", name, 10),
        direct(&[name, "ann"], 20),
    ]
}

fn silent_sam(name: &str, email: &str) -> Vec<Value> {
    vec![private("secret"), person(name, email, &["secret"])]
}

fn with(mut lines: Vec<Value>, more: &[Value]) -> Sample {
    lines.extend_from_slice(more);
    export(&lines)
}

#[test]
fn a_newcomer_with_an_old_name_gets_a_new_account_wherever_the_import_is_interrupted() {
    for [first, second] in [["first@example.org", "second@example.org"], ["", ""]] {
        let trial = export(&sam("sam", first));
        let news = [
            person("sam", second, &[]),
            direct(&["sam", "ann"], 30),
            direct(&["sam.old", "ann"], 40),
        ];
        let later = with(sam("sam.old", first), &news);
        let last =
            with(sam("sam.old", first), &[&news[..], &[direct(&["sam", "ann"], 50)]].concat());
        for (version, end) in VERSIONS.into_iter().flat_map(|it| (0..10).map(move |end| (it, end)))
        {
            let mut team = Team::after(version, trial.clone());
            team.bring_until(&later, "", end);
            team.bring(&later, "");
            assert_eq!(
                team.overview(),
                ["#secret sam 1", "dm ann,sam 2", "dm ann,sam-2 1"],
                "{version:?} {end}"
            );
            team.bring(&last, "");
            assert_eq!(
                team.overview(),
                ["#secret sam 1", "dm ann,sam 2", "dm ann,sam-2 2"],
                "{version:?} {end}"
            );
            assert!(!team.has_account("sam.old") && !team.has_account("sam-3"));
        }
    }
}

#[test]
fn claim_links_get_the_address_of_the_person_and_not_of_the_name() {
    let trial = export(&sam("sam", "first@example.org"));
    let later =
        with(sam("sam.old", "first@example.org"), &[person("sam", "second@example.org", &[])]);
    let confirmed = |email: &str| Some((email.to_owned(), true));
    for version in VERSIONS {
        let mut team = Team::after(version, trial.clone());
        let is_current = version == Version::Current;
        assert_eq!(team.address(&trial, "sam"), Some(("first@example.org".into(), is_current)));
        assert!(version == Version::V3 || team.address(&later, "sam").is_none());
        team.bring(&later, "");
        assert_eq!(team.address(&later, "sam"), confirmed("first@example.org"));
        assert_eq!(team.address(&later, "sam-2"), confirmed("second@example.org"));
        assert_eq!(team.address(&trial, "sam-2"), None);
    }
}

#[test]
fn a_changed_name_or_address_continues_the_account() {
    for (name, email) in [
        ("samuel", "a@example.org"),
        ("sam", "b@example.org"),
        ("samuel", "b@example.org"),
        ("sam", ""),
    ] {
        for version in VERSIONS {
            let mut team = Team::after(version, export(&sam("sam", "a@example.org")));
            team.bring(&with(sam(name, email), &[direct(&[name, "ann"], 30)]), "");
            assert_eq!(
                team.overview(),
                ["#secret sam 1", "dm ann,sam 2"],
                "{version:?} {name} {email}"
            );
            assert!(!team.has_account("samuel") && !team.has_account("sam-2"));
        }
    }
}

#[test]
fn swapped_names_keep_their_accounts_and_groups() {
    let lines = |[one, two]: [&str; 2]| {
        let group = direct(&[one, "ann", "cy"], 25);
        [
            sam(one, "a@example.org"),
            vec![person(two, "b@example.org", &[]), direct(&[two, "ann"], 21), group],
        ]
        .concat()
    };
    for version in VERSIONS {
        let mut team = Team::after(version, export(&lines(["sam", "bob"])));
        team.bring(
            &with(
                lines(["bob", "sam"]),
                &[direct(&["bob", "ann"], 30), direct(&["bob", "ann", "cy"], 31)],
            ),
            "",
        );
        let overview = team.overview();
        assert!(overview[0].ends_with(" ann,cy,sam 2"), "{version:?} {overview:?}");
        assert_eq!(overview[1..], ["#secret sam 1", "dm ann,bob 1", "dm ann,sam 2"], "{version:?}");
    }
}

#[test]
fn a_user_without_messages_is_found_by_the_address_or_else_by_the_mapping() {
    let trial = export(&silent_sam("sam", "first@example.org"));
    let news = [person("sam", "second@example.org", &[]), post("secret", "sam.old", 30)];
    let later = with(silent_sam("sam.old", "first@example.org"), &news);
    for version in VERSIONS {
        let (mut team, mut map) = (Team::after(version, trial.clone()), "");
        if version != Version::Current {
            let questions = team.questions(&later, "");
            assert!(questions.contains(r#"[users.sam] may be "@sam""#), "{questions}");
            assert!(questions.contains(r#"[users."sam.old"] may be "@sam""#), "{questions}");
            map = "users.'sam.old'.same_as = '@sam'";
        }
        team.bring(&later, map);
        assert_eq!(team.overview(), ["#secret sam 1"], "{version:?}");
        assert!(team.has_account("sam-2") && !team.has_account("sam.old"));
    }
}

#[test]
fn the_same_name_with_another_address_needs_a_decision_that_stays_valid() {
    let trial = export(&[person("sam", "first@example.org", &[])]);
    let later =
        |time| export(&[person("sam", "second@example.org", &[]), post("town", "ann", time)]);
    for (map, is_new) in
        [("users.sam.same_as = '@sam'", false), ("users.sam.not_same_as = ['@sam']", true)]
    {
        let mut team = Team::after(Version::Current, trial.clone());
        assert!(team.questions(&later(5), "").contains("the email address is not"));
        team.bring(&later(5), map);
        team.bring(&later(6), map);
        team.bring(&later(7), "");
        assert_eq!((team.has_account("sam-2"), team.has_account("sam-3")), (is_new, false));
    }
}

#[test]
fn a_name_and_an_address_that_pass_to_a_newcomer_need_a_decision() {
    let mut team = Team::after(Version::Current, export(&sam("sam", "sam@example.org")));
    let later = with(sam("sam.old", "old@example.org"), &[person("sam", "sam@example.org", &[])]);
    assert!(team.questions(&later, "").contains("another user wrote its messages"));
    let both = "users.'sam.old'.same_as = '@sam'\nusers.sam.same_as = '@sam'";
    assert!(team.questions(&later, both).contains("another entry continues it"));
    assert!(team.questions(&later, "users.sam.same_as = '@bo'").contains("no earlier import"));
    team.bring(&later, "users.'sam.old'.same_as = '@sam'");
    assert_eq!(team.address(&later, "sam"), Some(("old@example.org".into(), true)));
    assert_eq!(team.address(&later, "sam-2"), Some(("sam@example.org".into(), true)));
}

#[test]
fn an_account_that_an_earlier_version_gave_to_two_people_needs_a_decision() {
    let team = Team::after(Version::V4, with(sam("sam", ""), &[post("town", "sam", 30)]));
    let later = with(sam("sam.old", ""), &[person("sam", "", &[]), post("town", "sam", 30)]);
    assert!(team.questions(&later, "").contains("messages of this user and of another one"));
}

#[test]
fn a_newcomer_is_not_merged_by_the_owners_name_or_by_an_old_mapping() {
    let mut team = Team::after(Version::Current, export(&sam("owner", "first@example.org")));
    let news = [person("owner", "second@example.org", &[]), direct(&["owner", "ann"], 30)];
    let mut later = with(sam("founder", "first@example.org"), &news);
    let old = mapping("[users.owner]\nmerge = true\nemail = 'first@example.org'").unwrap();
    assert!(
        Plan::new(&mut later, &old, OPTIONS).unwrap_err().to_string().contains("another `email`")
    );
    assert!(team.questions(&later, "users.owner.merge = true").contains("remove `merge`"));
    team.bring(&later, "");
    assert_eq!(team.overview(), ["#secret owner 1", "dm ann,owner 1", "dm ann,owner-2 1"]);
}

/// A private channel with one member, who wrote at these times.
fn channel(name: &str, member: &str, times: &[u64]) -> Vec<Value> {
    let posts = times.iter().map(|time| post(name, member, *time));
    [private(name), person(member, "", &[name])].into_iter().chain(posts).collect()
}

#[test]
fn a_renamed_channel_is_continued_and_a_new_one_with_its_name_is_not() {
    let later = |times: &[u64]| {
        with(channel("plans", "sam", &[10, 11, 30]), &channel("secret", "eve", times))
    };
    for (version, end) in VERSIONS.into_iter().flat_map(|it| (0..9).map(move |end| (it, end))) {
        let mut team = Team::after(version, export(&channel("secret", "sam", &[10, 11])));
        team.bring_until(&later(&[40]), "", end);
        team.bring(&later(&[40]), "");
        team.bring(&later(&[40, 41]), "");
        assert_eq!(team.overview(), ["#secret sam 3", "#secret-2 eve 2"], "{version:?} {end}");
    }
}

#[test]
fn the_workspace_is_found_when_its_only_channel_is_renamed() {
    let only = |name, times: &[u64]| {
        parse(
            &[vec![json!({"type": "version", "version": 1})], channel(name, "sam", times)].concat(),
        )
    };
    for version in VERSIONS {
        let mut team = Team::after(version, only("secret", &[10]));
        team.bring(&only("plans", &[10, 20]), "");
        assert_eq!(team.overview(), ["#secret sam 2"], "{version:?}");
    }
}

#[test]
fn a_channel_that_shares_only_its_name_needs_a_decision() {
    let later =
        with(channel("secret", "eve", &[40]), &[person("sam", "", &[]), post("town", "sam", 2)]);
    for (times, reason) in
        [(&[10][..], "lacks its first and its last message"), (&[], "has members")]
    {
        let mut team = Team::after(
            Version::Current,
            with(channel("secret", "sam", times), &[post("town", "sam", 2)]),
        );
        let questions = team.questions(&later, "");
        assert!(
            questions.contains(r##"[conversations."t/secret"] may be "#secret""##),
            "{questions}"
        );
        assert!(questions.contains(reason), "{questions}");
        team.bring(&later, "conversations.'t/secret'.not_same_as = ['#secret']");
        assert_eq!(
            team.overview(),
            [format!("#secret sam {}", times.len()), "#secret-2 eve 1".into()]
        );
    }
}

#[test]
fn an_export_of_only_the_later_days_is_matched_by_addresses_and_members() {
    let mut team = Team::after(Version::Current, export(&sam("sam", "a@example.org")));
    let mut later = with(
        silent_sam("samuel", "a@example.org"),
        &[post("secret", "samuel", 30), direct(&["samuel", "ann"], 40)],
    );
    later.messages.retain(|it| it.time_us >= (START_MS + 30) * 1_000);
    team.bring(&later, "");
    assert_eq!(team.overview(), ["#secret sam 2", "dm ann,sam 2"]);
}

#[test]
fn a_slack_import_without_source_ids_follows_the_authors() {
    let mut trial =
        sample(vec![message(1, 100, "a"), Message { author: 1, ..message(2, 200, "b") }]);
    trial.directory.conversations[1] =
        conversation("C2", ConversationKind::Private, "secret", &[1]);
    let mut team = Team::after(Version::V3, trial.clone());
    trial.directory.users[1].name = "robert".into();
    trial.directory.users.push(user("U3", "bob"));
    trial.messages.push(Message { conversation: 1, author: 1, ..message(3, 300, "c") });
    team.bring(&trial, "");
    assert_eq!(team.overview(), ["#general alice,bob 2", "#secret bob 1"]);
    assert!(team.has_account("bob-2") && !team.has_account("robert"));
}
