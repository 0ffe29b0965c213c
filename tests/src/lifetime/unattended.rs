//! A lifetime without an operator: `setup` and `join` create the cluster, and then only members and crashes act on it.

use std::{fs, path::PathBuf, time::Duration};

use tokio::time::sleep;

use super::{
    Options,
    site::{Site, patiently},
    team::Team,
};
use crate::{
    certificates::shorten_certificate,
    cluster::{Cluster, PASSWORD},
    sim::rng::Rng,
};

/// The days that pass at once, and the number of hosts that are off meanwhile. The first period outlasts the
/// certificate that a running node has signed for its client port.
const PERIODS: [(u64, usize); 3] = [(400, 0), (300, 1), (30, 3)];
/// The members chat for this long before a crash, and again before the restart.
const CHAT_TIME: Duration = Duration::from_secs(1);

pub(super) async fn run(options: Options, clock: PathBuf) {
    let mut rng = Rng::new(options.seed);
    let cluster = Cluster::set_up(options.programs, 3).await;
    let mut site = Site::new(options, cluster, clock, rng.fork()).await;
    if let Some(days) = options.certificate_days {
        let expires_s = jiff::Timestamp::now().as_second().unsigned_abs() + days * 86_400;
        site.members.iter().for_each(|id| shorten_certificate(&site.cluster, *id, expires_s));
        site.restart_all().await;
    }
    let mut team = Team::set_up(&site, rng.fork()).await;
    let last_day = options.years * 365;
    for (days, off) in PERIODS.into_iter().cycle() {
        chat_through_crash(&mut site, &mut team).await;
        // After the last chat, one more day makes a backup due.
        let is_over = site.day == last_day;
        let (days, off) = if is_over { (1, 3) } else { (days.min(last_day - site.day), off) };
        let mut hosts = site.members.clone();
        hosts.rotate_left(rng.slot(site.members.len()));
        site.report(&team, &format!("{days} days pass with hosts {:?} off", &hosts[..off]));
        site.pass_time(days, &hosts[..off]).await;
        team.check(&site).await;
        if is_over {
            break;
        }
    }
    site.report(&team, "the final checks");
    for id in &site.members {
        check_scheduled_backup(&site, &team, *id).await;
    }
    site.chatctl(&["doctor"]).await;
    site.chatctl(&["cluster", "verify"]).await;
}

async fn chat_through_crash(site: &mut Site, team: &mut Team) {
    let id = site.any_member();
    site.report(team, &format!("host {id} crashes"));
    team.sign_in(site).await;
    let traffic = team.start_traffic(site);
    sleep(CHAT_TIME).await;
    site.cluster.kill(id);
    site.cluster.reboot(id);
    sleep(CHAT_TIME).await;
    site.start(id);
    site.settle().await;
    traffic.stop(team).await;
    // The traffic tolerates an unavailable cluster.
    assert!(team.model.has_message_of(site.day), "no message was acknowledged");
}

/// Restores the backup that a node has written since the last message, and compares it with the model.
async fn check_scheduled_backup(site: &Site, team: &Team, id: u64) {
    let dir = site.cluster.node_dir(id);
    let recently = jiff::Timestamp::now() - Duration::from_hours(1);
    let oldest = recently.strftime("%Y%m%dT%H%M%SZ").to_string();
    let is_recent = |path: &PathBuf| {
        let stem = path.to_str().unwrap().strip_suffix(".point");
        stem.and_then(|stem| stem.rsplit('-').next()).is_some_and(|time| *time > *oldest)
    };
    let point = patiently(async || {
        let mut files = fs::read_dir(dir.join("backups")).unwrap().map(|it| it.unwrap().path());
        files.find(is_recent).ok_or_else(|| format!("node {id} has no backup after {oldest}"))
    })
    .await;
    let mut copy = Cluster::restore_sealed(site.options.programs, 1, &point, &dir.join("seal.key"));
    copy.spawn_all().await;
    let owner = copy.client(&[1]);
    owner.login("owner", PASSWORD).await.unwrap();
    team.model.clone().compare(&owner, site.day).await;
}
