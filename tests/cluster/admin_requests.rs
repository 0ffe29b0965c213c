//! An admin's requests with `chatctl` on real nodes: a legal hold with its export, a leaver, and a repeating message.

use std::{fs::File, io::Read as _, path::Path};

use serde_json::{Value, json};
use tests::{
    cluster::{Cluster, PASSWORD, eventually},
    operator_cli::Cli,
    uploader::{Uploader, random_bytes},
    workload::{set_up_channel, to_general},
};

use crate::{PROGRAMS, undo::is_on_disk};

/// A checkpoint after every few chunks.
const SETTINGS: &str = "[storage]\nsegment_bytes = 1048576\ncheckpoint_bytes = 131072";
const BOBS: [&str; 5] =
    ["first-draft", "second-draft", "deleted-words", "expired-words", "KEPT-FILE"];

/// The names and contents of all entries of Bob's export.
fn export_of_bob(cli: &Cli, zip: &Path, more: &[&str]) -> String {
    let arguments =
        ["export", zip.to_str().unwrap(), "--force", "--from", "bob", "--include-private"];
    cli.expect(0, &[&arguments, more].concat());
    let mut zip = zip::ZipArchive::new(File::open(zip).unwrap()).unwrap();
    let mut bytes = Vec::new();
    for index in 0..zip.len() {
        let mut entry = zip.by_index(index).unwrap();
        bytes.extend_from_slice(entry.name_raw());
        entry.read_to_end(&mut bytes).unwrap();
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

fn json_of(cli: &Cli, arguments: &[&str]) -> Value {
    serde_json::from_str(&cli.expect(0, &[&["-o", "json"], arguments].concat())).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hold_keeps_every_version_through_a_failover_and_a_restore_and_then_erases_them() {
    let mut cluster = Cluster::start_with(PROGRAMS, 3, SETTINGS).await;
    let (owner, bob) = (set_up_channel(&cluster).await, cluster.client(&cluster.ids()));
    let cli = Cli::logged_in(&cluster, "owner");
    cli.expect(0, &["admin", "settings", "--undo-within", "2s", "--erase-within", "5s"]);
    bob.register("bob", PASSWORD, None).await.unwrap();
    bob.join("general").await.unwrap();
    assert!(cli.expect(0, &["admin", "legal-hold", "on"]).contains("is on"));

    let [first, second, deleted, expired, file] = BOBS;
    let edited = bob.send(&to_general(first)).await.unwrap().id.to_string();
    let uploader = Uploader::new(&cluster, &cluster.ids(), &bob.token().unwrap());
    let upload = uploader.send(&random_bytes(file, 100_000)).await;
    let message = uploader.post("#general", deleted, &[&upload]).await;
    bob.send(&to_general(expired)).await.unwrap();
    owner.send(&to_general("the owner's words")).await.unwrap();
    let bobs_cli = Cli::logged_in(&cluster, "bob");
    bobs_cli.expect(0, &["edit", &edited, second]);
    bobs_cli.expect(0, &["delete", message["id"].as_str().unwrap()]);
    assert!(!cli.expect(0, &["search", "first"]).contains(first));
    assert!(Cli::logged_in(&cluster, "bob").expect(0, &["admin", "legal-hold"]).contains("is on"));
    assert!(cli.expect(0, &["admin", "settings", "--retention", "5s"]).contains("legal hold"));
    // Moves the kept entries from the log to the history files.
    uploader.send(&random_bytes("other", 3 << 20)).await;
    let leader = cluster.leader(&owner).await;
    cluster.kill(leader);
    eventually("the retention applies", async || {
        owner.team_settings().await.is_ok_and(|it| it.retention.is_some())
    })
    .await;

    let home = tempfile::tempdir().unwrap();
    let (backup, zip) = (home.path().join("backup"), home.path().join("bob.zip"));
    cli.expect(0, &["backup", backup.to_str().unwrap()]);
    let mut restored = Cluster::restore(PROGRAMS, 1, &backup);
    restored.spawn_all().await;
    cluster.spawn(leader);
    cluster.ready(leader).await;
    for cluster in [&restored, &cluster] {
        let cli = Cli::logged_in(cluster, "owner");
        let all = export_of_bob(&cli, &zip, &["--include-deleted"]);
        assert_eq!(BOBS.map(|text| all.contains(text)), [true; 5]);
        assert!(all.contains("__deleted/versions/general/") && !all.contains("owner's words"));
        let map = zip.with_extension("toml");
        let paths = [&zip, &map].map(|path| path.to_str().unwrap());
        let plan = cli.expect(0, &["import", "slack", paths[0], "--dry-run", "--map", paths[1]]);
        std::fs::remove_file(map).unwrap();
        assert!(!plan.contains("__deleted"), "{plan}");
        let current = export_of_bob(&cli, &zip, &[]);
        assert_eq!(BOBS.map(|text| current.contains(text)), [false, true, false, true, false]);
    }

    cli.expect(0, &["admin", "legal-hold", "off"]);
    eventually("the bytes are gone", async || !BOBS.iter().any(|text| is_on_disk(&cluster, text)))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leavers_webhook_keeps_posting_and_their_messages_are_erased() {
    let cluster = Cluster::start_with(PROGRAMS, 1, SETTINGS).await;
    let (owner, bob) = (set_up_channel(&cluster).await, cluster.client(&cluster.ids()));
    let cli = Cli::logged_in(&cluster, "owner");
    cli.expect(0, &["admin", "settings", "--undo-within", "1s", "--erase-within", "5s"]);
    bob.register("bob", PASSWORD, None).await.unwrap();
    bob.join("general").await.unwrap();
    cli.expect(0, &["admin", "role", "bob", "admin"]);
    let hook = bob.create_hook("general", "deploy", None).await.unwrap().url.unwrap();
    let hook = hook.expose().rsplit('/').next().unwrap();
    let bobs_cli = Cli::logged_in(&cluster, "bob");
    bobs_cli.expect(
        0,
        &["token", "create", "--bot", "deploy", "--label", "Bob's $CI", "--expires", "30d"],
    );
    let repeating =
        json_of(&bobs_cli, &["send", "#general", "stand-up-words", "--in", "1s", "--every", "day"]);
    eventually("it has posted", async || {
        owner.repeating_messages("general", None, 9).await.is_ok_and(|it| it.items.len() == 1)
    })
    .await;
    assert_eq!(json_of(&cli, &["channel", "repeating", "general"])["id"], repeating["id"]);

    let plan = json_of(&cli, &["admin", "offboard", "bob", "--dry-run"]);
    assert_eq!(
        (&plan["repeating"], &plan["bots"][0]["hooks"]),
        (&json!([{"channel": "general", "every": "day"}]), &json!(1))
    );
    assert!(cli.expect(2, &["admin", "offboard", "bob"]).contains("--yes"));
    for (wrong, cause) in
        [(["bob", "--to", "nobody"], "`nobody`"), (["deploy", "--to", "owner"], "only people")]
    {
        let refusal = cli.expect(1, &[&["admin", "offboard", "--yes"], &wrong[..]].concat());
        assert!(refusal.contains(cause), "{refusal}");
    }
    cli.expect(0, &["admin", "offboard", "bob", "--yes"]);
    let replace = shlex::split(plan["bots"][0]["ending"][0]["replace"].as_str().unwrap()).unwrap();
    cli.expect(0, &Vec::from_iter(replace.iter().skip(1).map(String::as_str)));
    assert!(replace.ends_with(&["--expires".into(), "30d".into()]), "{replace:?}");
    assert_eq!(json_of(&cli, &["tokens"])["label"], "Bob's $CI");

    cli.expect(0, &["admin", "delete", "bob", "--erase-messages", "--yes"]);
    eventually("the bytes are gone", async || !is_on_disk(&cluster, "stand-up-words")).await;
    owner.post_to_hook(hook, json!({"text": "deployed"})).await.unwrap();
    assert!(cli.expect(0, &["admin", "usage"]).contains("messages in 7 days: 1"));
    let audit = cli.expect(0, &["admin", "audit"]);
    assert!(
        audit.contains("offboard count=1 manager=owner user=bob: transferred 1 bot"),
        "{audit}"
    );
}
