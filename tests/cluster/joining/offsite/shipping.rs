//! Log shipping on real nodes, and restores to the end of the log or to a chosen time.

use std::{
    fs,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering::SeqCst},
        mpsc::sync_channel,
    },
    time::Duration,
};

use chat::limits::NEWEST_LEVEL;
use engine::feature_level::FLOOR_LEVEL;
use holdfast_client::{Client, FileContents, Upload};
use serde_json::json;
use tests::{
    cluster::{PASSWORD, eventually},
    delivery::{BackgroundSender, Pace, full_history},
    operator_cli::{send, status_where},
    s3::{Reply, S3},
    uploader::random_bytes,
    workload::{general, to_general},
};

use super::{Laptop, SECRETS, assert_absent, client, finds, three_laptops};

fn keys_in(s3: &S3, folder: &str) -> Vec<String> {
    s3.keys().into_iter().filter(|it| it.contains(folder)).collect()
}

/// Waits until a tail has this entry, and the leader knows of nothing else to upload.
async fn shipped(s3: &S3, owner: &Client, entry: u64) {
    let last = |key: &String| key.split('-').nth(1).unwrap().parse::<u64>().unwrap();
    let is_there = async || keys_in(s3, "/tail/").iter().any(|it| last(it) >= entry);
    eventually("a tail has the entry", is_there).await;
    status_where(owner, "the copy is up to date", |status| {
        status.offsite.as_ref().is_some_and(|it| (it.lag_s, it.age_s) == (Some(1), Some(0)))
    })
    .await;
}

async fn restore(s3: &S3, key_of: &Laptop, flags: &str) -> (Laptop, Client) {
    let mut new = Laptop::new().with_secrets(Some(key_of));
    new.set_up(&format!("--from {} {SECRETS} {flags}", s3.url("chat"))).await;
    let owner = client(&[&new], None);
    owner.login("owner", PASSWORD).await.unwrap();
    (new, owner)
}

async fn texts(owner: &Client) -> Vec<String> {
    full_history(owner, &general()).await.into_iter().filter_map(|it| it.text).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_survives_a_failover_an_outage_and_the_loss_of_every_host() {
    let (s3, (laptops, owner)) = (S3::start(1_000), three_laptops(NEWEST_LEVEL).await);
    let mut laptops = laptops.map(|it| it.with_secrets(None));
    let regretted = send(&owner, "regretted").await;
    laptops[0].turn_on(&s3, "--lag 1s").await;
    let keeper = Laptop::new().with_secrets(Some(&laptops[0]));
    let pace = Pace::every(Duration::from_millis(50));
    let writer = BackgroundSender::paced(owner.clone(), general(), "confidential", pace);
    let bytes = random_bytes("file", 600_000);
    let contents = FileContents::Complete(bytes.clone());
    let upload =
        Upload { name: "plan", media_type: "application/octet-stream", contents: &contents };
    let file = owner.upload_contents(upload, owner.request_id(), drop).await.unwrap().id;
    owner.send_files(&to_general("the plan"), &[file]).await.unwrap();

    // The bucket hangs, so the next leader gets no error, and learns nothing from it.
    let (outage, hang) = sync_channel::<()>(0);
    let hang = Mutex::new(hang);
    s3.set_fault(move |_| hang.lock().unwrap().recv().ok().map(|()| Reply::default()));
    finds(&owner, &["offsite_behind"]).await;
    let leader = owner.cluster().await.unwrap().leader;
    laptops[usize::try_from(leader.unwrap()).unwrap() - 1].node = None;
    writer.wait_for_acks(20).await;
    status_where(&owner, "the next leader reports the outage", |status| {
        status.findings.iter().any(|it| it.code == "offsite_behind" && it.node != leader)
            && status.offsite.as_ref().is_some_and(|it| it.age_s >= Some(5))
    })
    .await;
    drop(outage);
    writer.stop().await;
    let before = full_history(&owner, &general()).await;
    let time = before.last().unwrap().time.clone();
    owner.delete(regretted.id).await.unwrap();
    shipped(&s3, &owner, send(&owner, "the last word").await.id).await;
    finds(&owner, &[]).await;
    let (after, old_token) = (full_history(&owner, &general()).await, owner.token());
    assert_eq!(keys_in(&s3, "/index/").len(), 1, "neither has caused a full backup");
    assert_absent(&["confidential"], s3.dir());
    drop(laptops);

    let (new, owner) = restore(&s3, &keeper, "").await;
    assert_eq!(full_history(&owner, &general()).await, after);
    let mut download = owner.file(file, 0).await.unwrap();
    assert!(download.next().await.unwrap().is_some_and(|it| bytes.starts_with(it.as_ref())));
    assert!(client(&[&new], old_token).me().await.is_err(), "no session comes back");
    assert_absent(&["regretted"], &new.file(""));
    let (_new, owner) = restore(&s3, &keeper, &format!("--until {time}")).await;
    assert_eq!(full_history(&owner, &general()).await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_that_cannot_reach_the_end_names_a_time_that_works() {
    let (s3, mut a) = (S3::start(1_000), Laptop::new().with_secrets(None));
    a.set_up("").await;
    let (owner, url) = (a.owner().await, s3.url("chat"));
    a.turn_on(&s3, "--lag 1s").await;
    for text in ["one", "two", "three"] {
        shipped(&s3, &owner, send(&owner, text).await.id).await;
    }
    a.node = None;
    assert!(
        a.fetch(&format!("{url} --list")).1.contains("--until can restore any time\n  from 20")
    );
    for (flags, code, text) in [
        ("--until 2020-01-01T00:00Z", 2, "no backup covers"),
        ("--until 2999-01-01T00:00Z", 2, "the bucket has no later entry"),
        ("--until 2020-01-01T00:00", 2, "its zone"),
        ("--until entry:1", 2, "no backup covers entry:1"),
        ("--until entry:999", 2, "the bucket has no later entry"),
        ("--point 1", 0, "leaves out all changes after the backup"),
    ] {
        let found = a.fetch(&format!("{url} drill {flags}"));
        assert!(found.0 == code && found.1.contains(text), "{flags}: {found:?}");
    }

    let tail = s3.dir().join(keys_in(&s3, "/tail/").iter().nth_back(1).unwrap());
    let damage: [(&dyn Fn(), _); 2] = [
        (&|| fs::write(&tail, vec![0; 17 << 20]).unwrap(), "is damaged or forged"),
        (&|| fs::remove_file(&tail).unwrap(), "are missing"),
    ];
    for (number, (damage, cause)) in damage.into_iter().enumerate() {
        damage();
        let (code, text) = a.fetch(&format!("{url} broken{number}"));
        assert!(code == 2 && text.contains(cause), "{text}");
        let flags = text.split_once("this command with ").unwrap().1.lines().next().unwrap();
        assert_eq!(texts(&restore(&s3, &a, flags).await.1).await, ["one"]);
    }

    // The next leader finds the hole, and closes it.
    a.set_up("").await;
    eventually("a full backup follows", async || keys_in(&s3, "/index/").len() == 2).await;
    shipped(&s3, &owner, send(&owner, "four").await.id).await;
    assert_eq!(texts(&restore(&s3, &a, "").await.1).await, ["one", "two", "three", "four"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn purges_make_a_gap_only_across_a_restart_and_new_settings_start_a_backup() {
    let (s3, mut a) = (S3::start(1_000), Laptop::new().with_secrets(None));
    a.set_up("").await;
    let owner = a.owner().await;
    owner.change_team_settings(json!({"erase_within": 5})).await.unwrap();
    a.turn_on(&s3, "--lag 1s --keep 2").await;
    let erase_during_outage = async |a: &Laptop, text: &str| {
        s3.set_fault(|_| Some(Reply::error(403, "QuotaExceeded", "")));
        owner.delete(send(&owner, text).await.id).await.unwrap();
        eventually("the bucket does not hold up the erasure", async || {
            let files = crate::secret_search::files_in(&a.file("data")).into_iter();
            !files
                .filter_map(|it| fs::read(it).ok())
                .any(|it| String::from_utf8_lossy(&it).contains(text))
        })
        .await;
    };
    erase_during_outage(&a, "first secret").await;
    s3.set_fault(|_| None);
    shipped(&s3, &owner, send(&owner, "one").await.id).await;
    assert_eq!(keys_in(&s3, "/index/").len(), 1);

    erase_during_outage(&a, "second secret").await;
    a.node = None;
    s3.set_fault(|_| None);
    a.set_up("").await;
    eventually("a full backup follows", async || keys_in(&s3, "/index/").len() == 2).await;
    shipped(&s3, &owner, send(&owner, "two").await.id).await;
    assert_eq!(texts(&restore(&s3, &a, "").await.1).await, ["one", "two"]);

    a.turn_on(&s3, "--replace-oldest").await;
    a.node = None;
    let config = fs::read_to_string(a.file("node.toml")).unwrap();
    fs::write(a.file("node.toml"), config + "\n[limits]\nqueued_requests = 2000\n").unwrap();
    a.set_up("").await;
    eventually("a backup has the new settings", async || {
        let (_, text) = a.fetch(&format!("{} drill", s3.url("chat")));
        text.contains("4.point is complete")
    })
    .await;
    assert!(
        fs::read_to_string(a.home.path().join("drill/4.config/node.toml"))
            .unwrap()
            .contains("= 2000")
    );
    a.turn_on(&s3, "").await;
    assert_eq!(keys_in(&s3, "/index/").len(), 5, "extra backups push out no scheduled one");
}

#[tokio::test(flavor = "multi_thread")]
async fn shipping_begins_when_the_level_rises_and_an_idle_cluster_sends_nothing() {
    let (s3, mut a) = (S3::start(1_000), Laptop::at(FLOOR_LEVEL).with_secrets(None));
    a.set_up("").await;
    let owner = a.owner().await;
    a.turn_on(&s3, "--lag 1s").await;
    send(&owner, "one").await;
    let status = owner.cluster().await.unwrap().offsite.unwrap();
    assert_eq!((status.every_s, status.keep, status.lag_s), (3_600, 48, None));

    a.node = None;
    assert!(keys_in(&s3, "/tail/").is_empty());
    let config = fs::read_to_string(a.file("node.toml")).unwrap();
    assert!(config.contains("every = \"1h\""));
    fs::write(a.file("node.toml"), config.replace("every = \"1h\"", "every = \"1s\"")).unwrap();
    a.level = NEWEST_LEVEL;
    a.set_up("").await;
    eventually("an exact backup follows", async || keys_in(&s3, "/index/").len() == 2).await;
    shipped(&s3, &owner, send(&owner, "two").await.id).await;

    let requests = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&requests);
    let backups =
        || a.node.as_ref().unwrap().read("err").matches("scheduled backup completed").count();
    let wait_for_backups = async |count| {
        let goal = backups() + count;
        eventually("local backups add entries", async || backups() >= goal).await;
    };
    wait_for_backups(1).await;
    s3.set_fault(move |_| {
        counter.fetch_add(1, SeqCst);
        None
    });
    wait_for_backups(3).await;
    assert_eq!(requests.load(SeqCst), 0);
    assert_eq!(texts(&restore(&s3, &a, "").await.1).await, ["one", "two"]);
}
