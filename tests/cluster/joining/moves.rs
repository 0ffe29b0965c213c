//! `setup --move`, and the lists of nodes that a move or a removal leaves behind.

use super::*;

/// Runs `chatctl` with a session and the configuration of this laptop. Returns its output, if it succeeds.
fn as_owner(laptop: &Laptop, arguments: &str) -> Result<String, String> {
    let mut command = Command::new(PROGRAMS.chatctl());
    command.env_clear().env("HOME", laptop.home.path()).env("HOLDFAST_PASSWORD", PASSWORD);
    let output = command
        .arg("--config")
        .arg(laptop.file("chatctl.toml"))
        .args(arguments.split(' '))
        .output()
        .unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    if output.status.success() { Ok(text) } else { Err(text) }
}

async fn assert_no_address_is_missed(laptop: &Laptop) {
    let is_quiet = |text: String| !text.contains("stored as") && !text.contains("FAIL");
    eventually("doctor passes", async || as_owner(laptop, "doctor").is_ok_and(is_quiet)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_command_moves_a_node_and_no_advice_undoes_that_or_a_removal() {
    let ([a, mut b, c], owner) = three_laptops(NEWEST_LEVEL).await;
    as_owner(&c, "login owner").unwrap();
    let (old_url, settings) = (b.url(), fs::read_to_string(b.file("node.toml")).unwrap());
    b.port = free_ports(1)[0];
    let setup = format!("setup 127.0.0.1:{}", b.port);
    b.run(&format!("{setup} --move"), "").expect(2, "in use").await;
    b.node = None;
    b.run(&setup, "").expect(2, "`node setup HOST --move --dir team`").await;
    assert_eq!(fs::read_to_string(b.file("node.toml")).unwrap(), settings);

    b.set_up("--move").await;
    let has_moved = |status: &holdfast_client::ClusterStatus| {
        status.nodes.iter().any(|it| it.id == 2 && it.reachable && it.client == Some(b.url()))
    };
    status_where(&owner, "the address is stored", has_moved).await;
    eventually("the move is done", async || !b.file("data/MOVE").exists()).await;
    assert!(
        fs::read_to_string(b.file("node.toml")).unwrap().starts_with("# Node 2 of"),
        "comments stay"
    );
    assert!(fs::read_to_string(c.file("node.toml")).unwrap().contains(&old_url));
    assert_no_address_is_missed(&c).await;

    drop(a);
    as_owner(&c, "cluster remove 1").unwrap();
    assert_no_address_is_missed(&c).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_record_of_an_earlier_move_moves_nothing() {
    let mut a = Laptop::new();
    a.set_up("").await;
    let owner = a.owner().await;
    a.node = None;
    let stale = "from = ['127.0.0.1:1']\npeer = '127.0.0.1:3'\nclient = 'https://127.0.0.1:4'\n";
    fs::write(a.file("data/MOVE"), stale).unwrap();
    a.set_up("").await;
    eventually("the record is dropped", async || !a.file("data/MOVE").exists()).await;
    assert_eq!(owner.cluster().await.unwrap().nodes[0].client, Some(a.url()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_has_just_died_blocks_no_join_and_a_good_one_gives_no_advice() {
    let ([a, b, _c], _owner) = three_laptops(NEWEST_LEVEL).await;
    let mut d = Laptop::new();
    let invite = b.invite(&d, "");
    d.join(&invite.token().await);
    drop(a);
    invite.expect(0, "Node 4 votes").await;
    let log = d.node.as_ref().unwrap().read("err");
    // The warning about a disk that does not sync is right wherever the test's directory is in memory.
    for line in log.lines().filter(|line| !line.contains("threads::fsync_check")) {
        let alarming = [" disk", " cluster add", " admitted", " invite"];
        assert!(!alarming.iter().any(|word| line.contains(word)), "{line}\n\n{log}");
    }
}
