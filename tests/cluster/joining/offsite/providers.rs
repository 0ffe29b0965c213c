//! The responses of particular providers, and a team that starts over beside its old backups.

use std::{
    fs::{self, File},
    path::PathBuf,
    sync::atomic::{AtomicUsize, Ordering::SeqCst},
    time::{Duration, SystemTime},
};

use ::offsite::{Bucket, Credentials, Store as _, Target};
use tests::{
    backups::{backups, incremental_schedule},
    cluster::{Cluster, eventually},
    operator_cli::send,
    s3::{CREDENTIALS, Reply, S3},
    workload::set_up_channel,
};

use super::{Laptop, data_keys, finds};
use crate::PROGRAMS;

fn bucket(s3: &S3) -> Bucket<'static> {
    let target = Target {
        location: s3.url("chat").parse().unwrap(),
        region: "auto".to_owned(),
        virtual_host: false,
        credentials: Credentials::parse(CREDENTIALS.as_bytes()).unwrap().0,
    };
    Bucket::new(&target, &Default::default()).unwrap()
}

#[test]
fn a_list_may_have_any_namespace_and_is_repeated_if_it_fails_after_its_status() {
    let s3 = S3::start(1_000);
    for attribute in [" xmlns='http://doc.s3.amazonaws.com/2006-03-01'", ""] {
        let list = format!(
            "<?xml version='1.0' encoding='UTF-8'?><ListBucketResult{attribute}><Name>bucket</Name>\
             <KeyCount>2</KeyCount><IsTruncated>false</IsTruncated><Contents><Key>chat/a</Key>\
             <Generation>1360887759327000</Generation><MetaGeneration>1</MetaGeneration>\
             <LastModified>2027-01-01T22:11:12.487Z</LastModified><Size>7</Size></Contents>\
             <CommonPrefixes><Prefix>chat/b/</Prefix></CommonPrefixes></ListBucketResult>"
        );
        let requests = AtomicUsize::new(0);
        s3.set_fault(move |_| {
            let page = |body: &[u8]| Reply { status: 200, body: body.to_vec(), ..Reply::default() };
            Some(match requests.fetch_add(1, SeqCst) {
                0 => Reply::error(200, "InternalError", ""),
                1 => page(&list.as_bytes()[..200]),
                _ => page(list.as_bytes()),
            })
        });
        let listing = bucket(&s3).list("").unwrap();
        let objects = Vec::from_iter(listing.objects.iter().map(|it| (it.name.as_str(), it.bytes)));
        assert_eq!((objects, listing.folders), (vec![("a", 7)], vec!["b".to_owned()]));
    }
}

#[test]
fn a_trial_times_no_retry_and_deletes_what_a_lock_has_kept() {
    let s3 = S3::start(1_000);
    s3.set_fault(|it| {
        (it.verb == "DELETE").then(|| Reply::error(403, "ObjectLockedByBucketPolicy", ""))
    });
    let refusal = bucket(&s3).trial(false).unwrap().not_deleted.unwrap().to_string();
    assert!(refusal.contains("retention lock") && !refusal.contains("credentials"), "{refusal}");
    let leftover = File::open(s3.dir().join(&s3.keys()[0])).unwrap();
    leftover.set_modified(SystemTime::now() - Duration::from_hours(2)).unwrap();

    // Both uploads of 64 KiB that follow those for the latency are refused three times, which takes 1.75 s.
    let puts = AtomicUsize::new(0);
    s3.set_fault(move |it| {
        (it.verb == "PUT" && matches!(puts.fetch_add(1, SeqCst), 3..=5 | 7..=9))
            .then(|| Reply::error(503, "SlowDown", ""))
    });
    assert!(bucket(&s3).trial(true).unwrap().bytes_per_s > Some(200_000));
    assert_eq!(s3.keys(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn backups_and_restores_continue_past_an_archived_object_but_not_past_a_cap() {
    let (s3, mut a) = (S3::start(1_000), Laptop::new().with_secrets(None));
    a.set_up("").await;
    let (owner, url) = (a.owner().await, s3.url("chat"));
    // With this interval, each backup verifies all pieces.
    a.turn_on(&s3, "--every 30d").await;
    let first = data_keys(&s3);
    send(&owner, "archived").await;
    a.turn_on(&s3, "").await;
    let second = Vec::from_iter(data_keys(&s3).into_iter().filter(|it| !first.contains(it)));

    let cap = "<Message>Cannot download file, download bandwidth or transaction (Class B) cap exceeded.</Message>";
    s3.set_fault(move |it| {
        (it.verb == "GET" && it.key.contains("/data/"))
            .then(|| Reply::error(403, "AccessDenied", cap))
    });
    let (code, text) = a.fetch(&format!("{url} capped"));
    assert!(code == 1 && text.contains("cap on downloads") && !text.contains("Skipping"), "{text}");

    s3.set_fault(move |it| {
        (it.verb == "GET" && second.contains(&it.key))
            .then(|| Reply::error(403, "InvalidObjectState", ""))
    });
    let (code, text) = a.fetch(&format!("{url} older"));
    assert!(
        code == 0 && text.contains("has archived it") && text.contains("1.point is complete"),
        "{text}"
    );
    a.run("offsite on --rate 200kbit", "").expect(0, "Waiting for a backup").await;
    finds(&owner, &["offsite_damaged"]).await;
    assert!(a.fetch(&format!("{url} newest")).1.contains("3.point is complete, with 1 "));

    a.run("offsite on", "").expect(0, "uploads stay limited to 200 kbit/s").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_team_that_starts_over_from_its_genesis_deletes_no_old_backup() {
    let (s3, local, mut cluster) =
        (S3::start(1_000), tempfile::tempdir().unwrap(), Cluster::init(PROGRAMS, 1));
    let (local, path) = (local.path(), cluster.node_dir(1).join("data/genesis"));
    let genesis = fs::read(&path).unwrap();
    cluster.configure(&incremental_schedule(local));
    let mut old = None;
    let laptops = [(); 2].map(|()| Laptop::new().with_secrets(None));
    for laptop in &laptops {
        cluster.spawn_all().await;
        send(&set_up_channel(&cluster).await, "a message").await;
        std::os::unix::fs::symlink(cluster.node_dir(1), laptop.home.path().join("team")).unwrap();
        for _ in 0..3 {
            laptop.turn_on(&s3, "--keep 2 --replace-oldest").await;
        }
        let is_own = |path: &PathBuf| {
            old.as_ref().is_none_or(|(files, _): &(Vec<_>, _)| !files.contains(path))
        };
        eventually("the local backups are rotated", async || {
            let names =
                backups(local, 1).into_iter().filter(is_own).map(|it| it.display().to_string());
            names.min().is_some_and(|oldest| !oldest.contains("-000001-"))
        })
        .await;
        cluster.kill(1);
        old.get_or_insert_with(|| (backups(local, 1), s3.keys()));
        cluster.wipe(1);
        fs::write(&path, &genesis).unwrap();
    }
    let (files, objects) = old.unwrap();
    assert!(
        files.iter().all(|it| it.exists()) && objects.iter().all(|it| s3.dir().join(it).exists())
    );

    // A copy has no times, and only the older key makes it ask.
    let copy = format!("{} drill", s3.dir().join("chat").display());
    let (code, text) = laptops[0].fetch(&copy);
    assert!(code == 2 && text.contains("another recovery key"), "{text}");
    assert_eq!(laptops[0].fetch(&format!("{copy} --point 3")).0, 0);
    assert_eq!(laptops[1].fetch(&copy).0, 0);
}
