//! A repeating reminder keeps its local time when the clocks of its zone change.

use jiff::{SignedDuration, Timestamp, tz::TimeZone};
use tests::{cluster::eventually, workload::set_up_channel};

use crate::clock_team::{Team, nodes};

const ZONE: &str = "Europe/Berlin";

#[tokio::test(flavor = "multi_thread")]
async fn a_weekly_reminder_comes_at_its_local_time_after_the_change() {
    let zone = TimeZone::get(ZONE).unwrap();
    let week = SignedDuration::from_hours(7 * 24);
    let change = zone.following(Timestamp::now() + week).next().unwrap().timestamp();
    let clock = |time: Timestamp| format!("+{}", time.duration_since(Timestamp::now()).as_secs());
    let first = change - SignedDuration::from_hours(60);
    let second =
        first.to_zoned_datetime(zone).checked_add(jiff::Span::new().weeks(1)).unwrap().timestamp();
    assert_ne!(second, first + week);

    let mut cluster = nodes(1, &clock(first - SignedDuration::from_mins(10)));
    cluster.spawn_all().await;
    set_up_channel(&cluster).await;
    let mut team = Team::of(cluster).await;
    let id =
        team.owner.remind_every("tea", &first.to_string(), None, ("week", ZONE)).await.unwrap();
    for (now, next) in [(first, second), (second, second + week)] {
        team.restart_all(&clock(now)).await;
        eventually(&format!("it has come at {now}, and is next due at {next}"), async || {
            let items = team.owner.scheduled().await.unwrap_or_default();
            items.iter().any(|it| it.id == id && it.at.parse::<Timestamp>().unwrap() == next)
        })
        .await;
    }
}
