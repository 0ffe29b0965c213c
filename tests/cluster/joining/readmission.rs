//! Hosts that return: by the one procedure that readmits them, and never without its token.

use std::{collections::BTreeMap, fs, path::Path};

use chat::limits::NEWEST_LEVEL;
use engine::feature_level::FLOOR_LEVEL;
use holdfast_client::{Client, ClusterStatus};
use tests::{
    cluster::eventually,
    delivery::full_history,
    operator_cli::{send, status_where},
    workload::general,
};

use super::{Laptop, client, three_laptops, wait_until_absent};

/// The files directly in a directory, with their contents, but without the marker of `join`, which the node may be
/// replacing.
fn contents(dir: &Path) -> BTreeMap<String, Vec<u8>> {
    let entries = fs::read_dir(dir).unwrap().map(Result::unwrap);
    entries
        .filter(|it| !it.file_name().to_string_lossy().starts_with("READMITTED"))
        .filter_map(|it| Some((it.file_name().into_string().ok()?, fs::read(it.path()).ok()?)))
        .collect()
}

fn disk(status: &ClusterStatus, id: u64) -> String {
    let node = status.nodes.iter().find(|node| node.id == id).unwrap();
    node.disk.clone().unwrap()
}

async fn wait_for_joiner(owner: &Client, id: u64) -> ClusterStatus {
    status_where(owner, "the node is waiting", |status| status.joiners == [id]).await
}

fn fix(status: &ClusterStatus, code: &str) -> String {
    status.findings.iter().find(|it| it.code == code).unwrap().fix.clone()
}

async fn assert_has_only(laptop: &Laptop, owner: &Client, text: &str) {
    let history = full_history(&client(&[laptop], owner.token()), &general()).await;
    assert_eq!(Vec::from_iter(history.iter().map(|it| it.text.as_deref())), [Some(text)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_hosts_id_is_not_used_again_and_it_returns_only_with_a_token() {
    let ([_a, b, mut old], owner) = three_laptops(NEWEST_LEVEL).await;
    let owner = client(&[&b], owner.token());
    send(&owner, "before").await;
    old.node = None;
    b.chatctl(&owner, "cluster remove 3");
    let invite =
        format!("`node invite 127.0.0.1:{} --dir DIR` on the host of a running node", old.port);
    old.run("join", "").expect(1, &invite).await;
    let data = contents(&old.file("data"));
    b.add(&mut old, "", "Node 4 votes").await;
    assert!(contents(&old.file("data.old-1")) == data, "the old data is kept");
    assert_has_only(&old, &owner, "before").await;

    old.wipe();
    b.chatctl(&owner, "cluster remove 4");
    let mut new = Laptop::new();
    b.add(&mut new, "", "Node 5 votes").await;
    old.join("");
    let status = wait_for_joiner(&owner, 4).await;
    assert!(
        fix(&status, "node_waiting").contains("should not be in the cluster, stop node"),
        "{status:?}"
    );
    assert!(!old.node.as_ref().unwrap().read("err").contains("cluster add"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_host_does_not_take_the_place_of_one_that_got_its_id_below_the_floor() {
    let ([_a, b, mut old], owner) = three_laptops(FLOOR_LEVEL - 1).await;
    let owner = client(&[&b], owner.token());
    old.wipe();
    b.chatctl(&owner, "cluster remove 3");
    status_where(&owner, "it is forgotten", |status| status.joiners.is_empty()).await;
    let mut new = Laptop::at(FLOOR_LEVEL - 1);
    b.add(&mut new, "", "Node 3 votes").await;
    send(&owner, "private").await;
    let before = disk(&owner.cluster().await.unwrap(), 3);

    // It starts while one invitation is open, and before another.
    new.node = None;
    let invite = b.invite(&new, "--replace");
    let token = invite.token().await;
    old.join("");
    wait_for_joiner(&owner, 3).await;
    let refusal = "a node with id 3 is waiting";
    tokio::join!(
        new.run("join", &token).expect(2, refusal),
        invite.expect(2, refusal),
        b.invite(&new, "--replace").expect(2, refusal)
    );
    assert_eq!(disk(&owner.cluster().await.unwrap(), 3), before);
    assert!(!new.file("data.old-1").exists());

    old.node = None;
    b.add(&mut new, "--replace", "Node 3 votes").await;
    assert_has_only(&new, &owner, "private").await;
    b.add(&mut old, "", "Node 4 votes").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_keeps_its_settings_and_its_old_data_when_it_is_readmitted() {
    let ([mut a, b, _c], owner) = three_laptops(NEWEST_LEVEL).await;
    let owner = client(&[&b], owner.token());
    send(&owner, "before").await;
    let first_disk = disk(&owner.cluster().await.unwrap(), 1);

    // A node that starts again is not replaced.
    a.node = None;
    let invite = b.invite(&a, "--replace");
    let unused = invite.token().await;
    a.join("");
    invite.expect(2, "is running").await;
    a.run("join", &unused).expect(2, "stop that one first").await;

    a.node = None;
    fs::write(a.file("data/genesis"), "damaged").unwrap();
    let (data, settings) = (contents(&a.file("data")), fs::read(a.file("node.toml")).unwrap());
    let token = b.add(&mut a, "--replace", "Node 1 votes").await;
    assert!(contents(&a.file("data.old-1")) == data, "the old data is kept");
    assert_eq!(fs::read(a.file("node.toml")).unwrap(), settings);
    assert_has_only(&a, &owner, "before").await;
    let stale = owner.remove_node(1, Some(&first_disk)).await.unwrap_err();
    assert!(stale.to_string().contains("has another disk"), "{stale}");

    // The used token only starts the node.
    a.node = None;
    wait_until_absent(&owner, 1).await;
    a.join(&token);
    status_where(&owner, "it runs", |status| status.nodes.iter().all(|node| node.reachable)).await;
    assert!(!a.file("data.old-2").exists());

    // A wiped node and the status both name the procedure.
    a.wipe();
    a.join("");
    let steps = " --replace --dir DIR` on the host of a running node";
    assert!(fix(&wait_for_joiner(&owner, 1).await, "disk_lost").contains(steps));
    eventually("it logs the steps", async || a.node.as_ref().unwrap().read("err").contains(steps))
        .await;
    a.node = None;
    b.add(&mut a, "--replace", "Node 1 votes").await;
    assert!(contents(&a.file("data.old-1")) == data && a.file("data.old-2").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_former_host_does_not_take_the_place_of_one_whose_join_was_interrupted() {
    let ([_a, b, mut old], owner) = three_laptops(NEWEST_LEVEL).await;
    let owner = client(&[&b], owner.token());
    let first_disk = disk(&owner.cluster().await.unwrap(), 3);
    old.wipe();
    wait_until_absent(&owner, 3).await;

    // This file makes `join` fail after the admission.
    let mut new = Laptop { port: old.port, ..Laptop::new() };
    fs::create_dir_all(new.file("ca.pem/occupied")).unwrap();
    let invite = b.invite(&new, "--replace");
    let join = new.run("join", &invite.token().await);
    tokio::join!(join.expect(1, "ca.pem"), invite.expect(1, "Admitted"));
    fs::remove_dir_all(new.file("ca.pem")).unwrap();
    let admitted = disk(&owner.cluster().await.unwrap(), 3);
    assert_ne!(admitted, first_disk);

    // The request of the first disk is listed for a few seconds, and must not pass for that of the empty one.
    status_where(&owner, "no node is waiting", |status| status.joiners.is_empty()).await;
    old.join("");
    wait_for_joiner(&owner, 3).await;
    send(&owner, "a private message").await;
    b.invite(&new, "").expect(2, "a node with id 3 is waiting").await;
    let status = owner.cluster().await.unwrap();
    assert!(disk(&status, 3) == admitted && fix(&status, "disk_lost").contains("a former host"));
    let has_message = |bytes: &Vec<u8>| bytes.windows(17).any(|it| it == b"a private message");
    assert!(!contents(&old.file("data")).values().any(has_message));

    old.node = None;
    b.add(&mut new, "", "Node 3 votes").await;
    assert_has_only(&new, &owner, "a private message").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_readmitted_host_erases_its_old_data_but_no_retired_node_and_no_unsalvaged_fork() {
    let ([a, b, mut c], owner) = three_laptops(NEWEST_LEVEL).await;
    let owner = client(&[&b], owner.token());
    send(&owner, "before").await;
    assert_has_only(&c, &owner, "before").await;
    b.chatctl(&owner, "admin settings --erase-within 5s");
    c.node = None;
    fs::write(c.file("data/FORKED"), "peer = 1\ndiffers_at = 1\ncommon = 0\n").unwrap();
    a.add(&mut c, "--replace", "Node 3 votes").await;
    assert!(c.node.as_ref().unwrap().read("err").contains("and you have salvaged"));
    c.node = None;
    c.run("retire", "").expect(0, "").await;
    a.add(&mut c, "--replace", "Node 3 votes").await;
    c.node = None;
    a.add(&mut c, "--replace", "Node 3 votes").await;
    assert!(c.node.as_ref().unwrap().read("err").contains("data.old-3. The node deletes it"));

    eventually("the old data is erased", async || !c.file("data.old-3").exists()).await;
    let status = owner.cluster().await.unwrap();
    assert!(fix(&status, "old_data_kept").contains("team/data.old-2`"), "{status:?}");
    let steps = fix(&status, "fork_unsalvaged");
    let (_, command) = steps.split_once("`node ").unwrap();
    c.run(command.split_once(" --dir").unwrap().0, "").expect(0, "").await;
    let salvaged = fs::read_to_string(c.home.path().join("salvaged-3-old-1.jsonl")).unwrap();
    assert!(salvaged.contains("before"), "{salvaged}");
    eventually("the fork is erased", async || !c.file("data.old-1").exists()).await;
    assert!(c.file("data.old-2/genesis").exists());
}
