//! `chatctl delete` sends its request whatever the user sees, and reports what the node did.

use serde_json::Value;
use tests::cluster::Cluster;

use super::Profiles;
use crate::PROGRAMS;

const LEAK: &str = "my password is hunter2";

#[tokio::test(flavor = "multi_thread")]
async fn a_hidden_message_can_be_deleted_for_everyone() {
    let cluster = Cluster::start(PROGRAMS, 1).await;
    cluster.owner().await;
    let cli = Profiles { cluster: &cluster, home: tempfile::tempdir().unwrap() };
    cli.stdout("owner", &["login", "owner"]);
    cli.stdout("owner", &["channel", "create", "ops"]);
    for user in ["bob", "carol"] {
        cli.stdout(user, &["register", user]);
        cli.stdout(user, &["channel", "join", "ops"]);
    }
    let leak = || cli.json("bob", &["send", "#ops", LEAK])[0]["id"].as_str().unwrap().to_owned();
    let newest = ["read", "#ops", "--limit", "1"];
    let text_for = |user| cli.json(user, &newest)[0]["text"].clone();

    let id = &leak();
    for _ in 0..2 {
        let hidden = cli.run("owner", &["delete", id]);
        assert_eq!(
            String::from_utf8(hidden.stdout).unwrap(),
            format!("{id} #ops hidden for you\n")
        );
        let note = String::from_utf8(hidden.stderr).unwrap();
        assert!(note.contains(&format!("chatctl delete {id} --everyone")), "{note}");
    }
    assert!(cli.stdout("owner", &newest).ends_with("bob (hidden for you)\n"));
    assert!(cli.stdout("owner", &["inbox"]).contains("bob (hidden for you)"));
    assert_eq!(cli.json("owner", &newest)[0]["hidden"], true);

    // Hiding gives a member no false success either.
    cli.stdout("carol", &["delete", id]);
    assert_eq!(cli.failure("carol", &["delete", id, "--everyone"]), (1, "not_runner".to_owned()));
    assert_eq!(text_for("bob"), LEAK);

    let gone = format!("{id} #ops deleted for everyone\n");
    for _ in 0..2 {
        assert_eq!(cli.stdout("owner", &["delete", id, "--everyone"]), gone);
        assert_eq!(text_for("bob"), Value::Null);
    }
    assert_eq!(cli.stdout("carol", &["delete", id]), gone);
    assert!(cli.stdout("owner", &newest).ends_with("bob (deleted)\n"));

    // An author needs no moderator's permission.
    assert_eq!(cli.json("bob", &["delete", &leak(), "--everyone"])[0]["deleted_for"], "everyone");
    assert_eq!(text_for("carol"), Value::Null);

    // Outside its channel, nobody is told that the message does not exist.
    cli.stdout("bob", &["channel", "create", "side"]);
    let sent = cli.json("bob", &["send", "#side", LEAK]);
    let removal = ["delete", sent[0]["id"].as_str().unwrap(), "--everyone"];
    for arguments in [&removal[..2], &removal[..]] {
        assert_eq!(cli.failure("owner", arguments), (1, "not_a_member".to_owned()));
    }
    // Joining would not help a member.
    assert_eq!(cli.failure("carol", &removal), (1, "not_runner".to_owned()));

    // The hint names steps that work, also in an archived channel.
    let error_of =
        |arguments: &[&str]| String::from_utf8(cli.run("owner", arguments).stderr).unwrap();
    cli.stdout("bob", &["channel", "archive", "side"]);
    let error = error_of(&removal);
    let steps: Vec<_> = error.split('`').filter_map(|it| it.strip_prefix("chatctl ")).collect();
    assert_eq!(steps, ["channel archive side --undo", "channel join side"], "{error}");
    for step in steps {
        cli.stdout("owner", &step.split(' ').collect::<Vec<_>>());
    }
    assert_eq!(cli.json("owner", &removal)[0]["deleted_for"], "everyone");

    let direct = cli.json("bob", &["send", "@owner", LEAK]);
    let error = error_of(&["delete", direct[0]["id"].as_str().unwrap(), "--everyone"]);
    assert!(error.contains("only its author") && !error.contains("ask an owner"), "{error}");
}
