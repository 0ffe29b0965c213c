//! Local times, in known and unknown time zones.

use serde_json::json;

use crate::fixture::{Fixture, code, healthy, stderr, stdout};

fn logged_in() -> Fixture {
    let fixture = Fixture::new(|line, body| match line {
        "POST /v1/scheduled" => (201, json!({"id": "7"})),
        _ => healthy(line, body),
    });
    fixture.login();
    fixture
}

#[test]
fn a_local_time_in_an_unknown_zone_is_refused() {
    let fixture = logged_in();
    let requests = fixture.seen.lock().unwrap().len();
    for args in [
        &["send", "#general", "hi", "--at", "2027-01-05 09:00"][..],
        &["remind", "hi", "--at", "14:30"],
        &["scheduled", "edit", "7", "--at", "tomorrow"],
        &["account", "pause", "tomorrow"],
        &["search", "hi", "--before", "2027-01-05"],
        &["search", "hi", "on:2027-01-05"],
    ] {
        let output = fixture.command(args).env("TZ", "Europe/Nowhere").output().unwrap();
        assert_eq!(code(&output), 2, "{args:?}");
        assert!(stderr(&output).contains("Europe/Nowhere"), "{args:?}: {}", stderr(&output));
    }
    assert_eq!(fixture.seen.lock().unwrap().len(), requests);
}

#[test]
fn the_confirmation_shows_the_offset() {
    let fixture = logged_in();
    for (zone, at, shown) in [
        ("CET-1CEST,M3.5.0,M10.5.0/3", "2127-01-05 09:00", "2127-01-05 09:00:00 +01:00"),
        ("Europe/Nowhere", "2127-01-05T09:00+01:00", "2127-01-05 08:00:00 +00:00"),
    ] {
        let output =
            fixture.command(&["remind", "hi", "--at", at]).env("TZ", zone).output().unwrap();
        let printed = stdout(&output) + &stderr(&output);
        assert!(printed.contains(shown), "{printed}");
    }
}
