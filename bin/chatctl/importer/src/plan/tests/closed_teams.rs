//! An import does not open the channels of an invite-only Mattermost team to people outside it.

use serde_json::{Value, json};

use super::{identity::parse, *};

fn team_line(name: &str, kind: &str, allow_open_invite: Option<bool>) -> Value {
    json!({"type": "team", "team": {"name": name, "type": kind, "allow_open_invite": allow_open_invite}})
}

fn user_line(name: &str, team: &str, channels: &[&str]) -> Value {
    let channels: Vec<_> = channels.iter().map(|name| json!({"name": name})).collect();
    let teams = (!team.is_empty()).then(|| json!([{"name": team, "channels": channels}]));
    json!({"type": "user", "user": {"username": name, "email": format!("{name}@example.org"), "teams": teams}})
}

fn with(mut user: Value, field: &str, value: impl Into<Value>) -> Value {
    user["user"][field] = value.into();
    user
}

fn channel_line(name: &str) -> Value {
    json!({"type": "channel", "channel": {"team": "hr", "name": name, "type": "O"}})
}

fn post_line(channel: &str, time: u64) -> Value {
    json!({"type": "post", "post": {"team": "hr", "channel": channel, "user": "hanna", "message": "hi", "create_at": 1_700_000_000_000 + time}})
}

/// The team `hr` has Hanna, who is in `#pay`, and Hugo. Nobody is in `#left`.
fn export(lines: &[Value]) -> Sample {
    let common = [
        json!({"type": "version", "version": 1}),
        channel_line("pay"),
        channel_line("left"),
        user_line("hanna", "hr", &["pay"]),
        user_line("hugo", "hr", &[]),
        post_line("pay", 1),
        post_line("left", 2),
    ];
    parse(&[&common, lines].concat())
}

fn closed() -> Value {
    team_line("hr", "I", Some(false))
}

fn sam() -> Value {
    user_line("sam", "sales", &[])
}

/// Each imported channel with its privacy, its members and its number of messages.
fn channels(team: &Team) -> Vec<String> {
    let describe = |it: Earlier| {
        let members = team.state.member_ids(ConversationId(it.id));
        let members: Vec<_> = members.filter_map(|id| team.state.name(id)).collect();
        let privacy = if it.private { "private" } else { "public" };
        Some(format!("{} {privacy} [{}] {}", it.name, members.join(" "), it.progress?.messages))
    };
    let mut lines: Vec<_> = team.earlier().into_iter().filter_map(describe).collect();
    lines.sort();
    lines
}

fn imported(lines: &[Value], map: &str) -> Team {
    let mut team = Team::new("owner");
    team.bring(&export(lines), map);
    team
}

const PRIVATE: [&str; 2] = ["#left private [hanna hugo] 1", "#pay private [hanna] 1"];
const PUBLIC: [&str; 2] = ["#left public [] 1", "#pay public [hanna] 1"];

#[test]
fn only_an_open_team_stays_public_beside_an_outsider() {
    for (line, expected) in [
        (closed(), PRIVATE),
        (team_line("hr", "O", Some(false)), PRIVATE),
        (team_line("hr", "I", Some(true)), PRIVATE),
        (team_line("hr", "", None), PRIVATE),
        (team_line("sales", "O", Some(true)), PRIVATE),
        (team_line("hr", "O", Some(true)), PUBLIC),
        (team_line("HR", "O", None), PUBLIC),
    ] {
        assert_eq!(channels(&imported(&[line.clone(), sam()], "")), expected, "{line}");
    }
}

#[test]
fn only_an_active_person_is_an_outsider() {
    let without_team = || user_line("sam", "", &[]);
    for (line, expected) in [
        (without_team(), PRIVATE),
        (with(sam(), "email", "sam@localhost"), PRIVATE),
        (user_line("sam", "hr", &[]), PUBLIC),
        (with(sam(), "roles", "system_guest"), PUBLIC),
        (with(sam(), "delete_at", 5), PUBLIC),
        (with(without_team(), "email", "surveybot@localhost"), PUBLIC),
        (json!({"type": "bot", "bot": {"username": "ci"}}), PUBLIC),
    ] {
        assert_eq!(channels(&imported(&[closed(), line.clone()], "")), expected, "{line}");
    }
}

#[test]
fn a_channel_without_active_members_gets_the_team_but_not_its_guests() {
    let guest = with(user_line("gus", "hr", &[]), "roles", "system_guest");
    let former = with(user_line("old", "hr", &["left"]), "delete_at", 5);
    let team = imported(&[closed(), sam(), guest, former], "");
    assert_eq!(channels(&team), ["#left private [hanna hugo old] 1", PRIVATE[1]]);
}

#[test]
fn the_mapping_can_keep_a_channel_public() {
    let team = imported(&[closed(), sam()], "conversations.'hr/left'.keep_public = true");
    assert_eq!(channels(&team), [PUBLIC[0], PRIVATE[1]]);
}

#[test]
fn a_continued_import_keeps_its_channels_as_they_are() {
    let posts = [closed(), post_line("pay", 3), post_line("left", 4)];
    let newcomers = [sam(), user_line("hal", "hr", &["new"]), channel_line("new")];
    let later = export(&[&posts[..], &newcomers].concat());
    for end in 0..13 {
        let mut team = imported(&[closed()], "");
        team.bring_until(&later, "", end);
        team.bring(&later, "");
        let expected = ["#left public [] 2", "#new private [hal] 0", "#pay public [hanna] 2"];
        assert_eq!(channels(&team), expected, "interrupted at step {end}");
    }

    let mut team = imported(&[closed(), sam()], "");
    team.bring(&export(&posts), "");
    assert_eq!(channels(&team), ["#left private [hanna hugo] 2", "#pay private [hanna] 2"]);
}
