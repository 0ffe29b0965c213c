//! The import API and claim links, across a failover, log purges, restarts, a demotion, a restore and a recovery.

use std::fs;

use chat::{
    AccountId, ConversationId,
    import::{ConversationKind, ImportId, NewAccount, NewConversation, NewMessage, Step},
    limits::DAY_US,
    profiles::about::SetAbout,
};
use holdfast_client::{Client, ClientError, EventKind, SearchQuery, Target};
use memchr::memmem;
use serde_json::{Value, json};
use tests::{
    backups::signed_in,
    cluster::{Cluster, PASSWORD, eventually},
    delivery::full_history,
    oidc_provider::OidcProvider,
    operator_cli::Cli,
    workload::outgoing,
};

use crate::{PROGRAMS, secret_search::files_in};

const DIGEST: [u8; 32] = [7; 32];
/// 2020-01-01T00:00:00Z. Each message is sent a day after the previous one.
const START_US: u64 = 1_577_836_800_000_000;
/// The text of the first message.
const SECRET: &str = "the imported secret";
const FILE: &[u8] = b"the minutes of the meeting";
/// The accounts that an import creates. The first one writes every message.
const PEOPLE: [&str; 4] = ["ada", "ben", "cem", "dee"];
/// The accounts that an import merges with.
const EXISTING: [&str; 2] = ["owner", "member"];

/// An import whose accounts and channel exist.
struct Import {
    id: ImportId,
    author: AccountId,
    channel: ConversationId,
}

impl Import {
    /// The number of the step with the first message, after the accounts and the channel.
    const FIRST_MESSAGE: u64 = (PEOPLE.len() + EXISTING.len() + 1) as u64;

    /// Begins or resumes an import into `#history`, which has every account as a member.
    async fn begin(owner: &Client) -> Self {
        let id = owner.begin_import(DIGEST).await.unwrap().id;
        let accounts = PEOPLE.into_iter().chain(EXISTING).map(|name| {
            let merge = EXISTING.contains(&name);
            Step::Account(NewAccount { name: name.into(), merge, ..NewAccount::default() })
        });
        import_steps(owner, id, 0, &accounts.collect::<Vec<_>>()).await.unwrap();
        let members: Vec<_> =
            owner.imported_accounts().await.unwrap().into_iter().map(|(id, _)| id).collect();
        let author = members[0];
        let channel = Step::Conversation(NewConversation {
            kind: ConversationKind::Public,
            name: "history".into(),
            topic: String::new(),
            created_us: START_US,
            archived: false,
            replace: false,
            members,
        });
        import_steps(owner, id, Self::FIRST_MESSAGE - 1, &[channel]).await.unwrap();
        Self { id, author, channel: owner.imported_conversations().await.unwrap()[0].0 }
    }

    fn messages(&self, count: u64) -> Vec<NewMessage> {
        let message = |seq| NewMessage {
            conversation: self.channel,
            seq,
            author: self.author,
            time_us: START_US + (seq - 1) * DAY_US,
            text: if seq == 1 { SECRET.into() } else { format!("@member note {seq} {:x<600}", "") },
            ..NewMessage::default()
        };
        (1..=count).map(message).collect()
    }

    /// Sends the steps of consecutive messages.
    async fn send(&self, owner: &Client, messages: &[NewMessage]) -> Result<(), ClientError> {
        let steps: Vec<_> = messages.iter().cloned().map(Step::Message).collect();
        import_steps(owner, self.id, Self::FIRST_MESSAGE + messages[0].seq - 1, &steps).await
    }

    async fn finish(&self, owner: &Client, messages: u64) {
        import_steps(owner, self.id, Self::FIRST_MESSAGE + messages, &[Step::Finish])
            .await
            .unwrap();
    }
}

fn history() -> Target {
    "#history".parse().unwrap()
}

async fn say(client: &Client, to: Target) -> Result<holdfast_client::Message, ClientError> {
    client.send(&outgoing(to, "a live note")).await
}

#[track_caller]
fn code<T: std::fmt::Debug>(result: Result<T, ClientError>) -> String {
    result.unwrap_err().code().to_owned()
}

/// Returns the owner and a member.
async fn team(cluster: &Cluster) -> (Client, Client) {
    let (owner, member) = (cluster.owner().await, cluster.client(&cluster.ids()));
    owner.change_team_settings(json!({"registration": "open"})).await.unwrap();
    member.register("member", PASSWORD, None).await.unwrap();
    (owner, member)
}

/// Checks that every node finds imported messages by their original dates, and serves their file.
async fn check_reads(cluster: &Cluster, member: &Client, file: u64) {
    for id in cluster.ids() {
        let reader = cluster.client_with(&[id], member.token());
        let found = async |after: &str, before: Option<&str>| {
            let query = SearchQuery {
                text: "note".into(),
                after: Some(after.into()),
                before: before.map(Into::into),
                ..SearchQuery::default()
            };
            let items = reader.search(&query).await.unwrap().items;
            items.iter().map(|it| (it.message.seq, it.message.imported)).collect::<Vec<_>>()
        };
        let early = found("2020-01-02T00:00:00Z", Some("2020-01-05T00:00:00Z")).await;
        assert_eq!(early, [(4, true), (3, true), (2, true)], "node {id}");
        // The live message is older by id than the imported ones.
        assert_eq!(found("2025-01-01T00:00:00Z", None).await, [(1, false)], "node {id}");
        let mut download = reader.file(file, 0).await.unwrap();
        assert_eq!(download.next().await.unwrap().unwrap().as_ref(), FILE);
    }
}

async fn import_steps(
    owner: &Client,
    id: ImportId,
    first: u64,
    steps: &[Step],
) -> Result<(), ClientError> {
    let steps =
        Vec::from_iter(steps.iter().map(|step| (step.clone(), chat::import::Origin::default())));
    owner.import_sourced_steps(id, first, &steps).await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_survives_a_failover_and_notifies_nobody() {
    const MESSAGES: u64 = 900;
    let mut cluster = Cluster::start_with(PROGRAMS, 3, tests::purging::SETTINGS).await;
    let (owner, member) = team(&cluster).await;
    let cursor = say(&owner, "@member".parse().unwrap()).await.unwrap().id;
    let leader = cluster.leader(&owner).await;
    let mut events = cluster.client_with(&[leader % 3 + 1], member.token()).follow(Some(cursor));
    assert_eq!(events.next().await.unwrap().kind, EventKind::Ready);

    let import = Import::begin(&owner).await;
    let file = owner
        .upload_source_for_import(&Vec::from(FILE).into(), ("minutes.txt", "text/plain"))
        .await
        .unwrap();
    let unused = owner
        .upload_source_for_import(&Vec::from(FILE).into(), ("unused.txt", "text/plain"))
        .await
        .unwrap();
    let mut messages = import.messages(MESSAGES);
    messages[1].files.push(file);
    import.send(&owner, &messages[..2]).await.unwrap();
    assert_eq!(code(say(&member, history()).await), "conversation_locked");
    let first = full_history(&member, &history()).await[0].id;
    owner.delete_for_everyone(first).await.unwrap();
    owner.change_team_settings(serde_json::json!({"erase_within": 5})).await.unwrap();

    let kill = async {
        let progress = async || owner.import_status().await.unwrap().unwrap().next_step;
        while progress().await <= Import::FIRST_MESSAGE + 2 {}
        cluster.kill(leader);
        let about = SetAbout { job_title: Some("Historian".into()), time_zone: None };
        owner.import_profiles(&[(import.author, about)]).await.unwrap();
    };
    let (sent, ()) = tokio::join!(import.send(&owner, &messages), kill);
    sent.unwrap();
    import.finish(&owner, MESSAGES).await;
    import.finish(&owner, MESSAGES).await;
    assert_eq!(code(owner.file(unused.0, 0).await), "no_such_file", "the marked upload is removed");

    loop {
        let event = events.next().await.unwrap();
        assert!(!matches!(event.kind, EventKind::Message | EventKind::Member), "{event:?}");
        if event.kind == EventKind::Other {
            break;
        }
    }
    let inbox = member.conversations(None).await.unwrap().items;
    let item = inbox.iter().find(|it| it.conversation == "#history").unwrap();
    assert_eq!((item.unread, item.mentions), (0, 0));
    let imported = full_history(&member, &history()).await;
    assert!(imported.iter().map(|it| it.seq).eq(1..=MESSAGES));
    let second = &imported[1];
    assert_eq!((&*second.author, &*second.time), ("ada", "2020-01-02T00:00:00.000000Z"));
    assert_eq!(second.mentions, ["member"]);
    let people = Cli::logged_in(&cluster, "member").expect(0, &["-o", "json", "users", "ada"]);
    assert!(people.contains("Historian"), "{people}");

    cluster.spawn(leader);
    cluster.ready(leader).await;
    eventually("the deleted message is erased", async || {
        let mut files = cluster.ids().into_iter().flat_map(|id| files_in(&cluster.node_dir(id)));
        files.all(|path| {
            memmem::find(&fs::read(path).unwrap_or_default(), SECRET.as_bytes()).is_none()
        })
    })
    .await;
    // The erasure has purged the log, so the bodies now come from history files.
    check_reads(&cluster, &member, file.0).await;
    cluster.kill_all(&cluster.ids());
    cluster.spawn_all().await;
    check_reads(&cluster, &member, file.0).await;
    cluster.converged(&owner).await;
    Cli::logged_in(&cluster, "owner").expect(0, &["cluster", "verify"]);
}

async fn claim_link(owner: &Client, user: &str) -> String {
    owner.claim_links(&[user.into()]).await.unwrap().remove(0).url
}

async fn claim(cluster: &Cluster, link: &str) -> Result<Client, ClientError> {
    let client = cluster.client(&cluster.ids());
    client.reset_password(link, PASSWORD).await.map(|_| client)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_resumes_after_a_demotion_and_a_restore() {
    let cluster = Cluster::start(PROGRAMS, 1).await;
    let (owner, member) = team(&cluster).await;
    owner.change_user("member", json!({"role": "owner"})).await.unwrap();
    let import = Import::begin(&member).await;
    let messages = import.messages(30);
    import.send(&member, &messages[..10]).await.unwrap();
    let demoted_link = claim_link(&member, "ada").await;

    owner.change_user("member", json!({"role": "admin"})).await.unwrap();
    let index = owner.index();
    assert_eq!(code(import.send(&member, &messages).await), "not_allowed");
    assert_eq!(code(member.claim_links(&[]).await), "not_allowed");
    assert_eq!(code(member.abandon_import().await), "not_allowed");
    assert_eq!(member.index(), index, "nothing entered the log");
    assert_eq!(code(claim(&cluster, &demoted_link).await), "reset_unknown");

    import.send(&owner, &messages[..20]).await.unwrap();
    let restored_link = claim_link(&owner, "ada").await;
    let dir = tempfile::tempdir().unwrap();
    let backup = dir.path().join("backup");
    Cli::logged_in(&cluster, "owner").expect(0, &["backup", backup.to_str().unwrap()]);
    import.send(&owner, &messages).await.unwrap();
    let expected = full_history(&owner, &history()).await;
    owner.abandon_import().await.unwrap();
    assert_eq!(code(import.send(&owner, &messages).await), "no_such_import");
    assert_eq!(say(&member, history()).await.unwrap().seq, 31, "abandoning unlocks");
    drop(cluster);

    let provider = OidcProvider::start().await;
    let mut cluster = Cluster::restore(PROGRAMS, 1, &backup);
    cluster.configure(&provider.config());
    cluster.spawn_all().await;
    let owner = signed_in(&cluster, "owner").await;
    let import = Import::begin(&owner).await;
    assert_eq!(owner.import_status().await.unwrap().unwrap().next_step, Import::FIRST_MESSAGE + 20);
    import.send(&owner, &messages).await.unwrap();
    import.finish(&owner, 30).await;
    assert_eq!(code(owner.begin_import(DIGEST).await), "already_imported");
    assert_eq!(code(claim(&cluster, &restored_link).await), "reset_unknown");
    check_claim_links(&cluster, &owner, &provider).await;

    cluster.kill(1);
    let (mut cluster, _) = cluster.recover();
    cluster.spawn_all().await;
    let recovered = full_history(&signed_in(&cluster, "ada").await, &history()).await;
    let content =
        |it: &holdfast_client::Message| (it.author.clone(), it.time.clone(), it.text.clone());
    assert!(recovered.iter().map(content).eq(expected.iter().map(content)));
}

async fn check_claim_links(cluster: &Cluster, owner: &Client, provider: &OidcProvider) {
    let cli = Cli::logged_in(cluster, "owner");
    let output = cli.expect(0, &["--quiet", "-o", "json", "admin", "claim-links"]);
    let links: Vec<Value> = output.lines().map(|it| serde_json::from_str(it).unwrap()).collect();
    assert!(links.iter().map(|link| &link["user"]).eq(&PEOPLE));
    let url = |at: usize| links[at]["url"].as_str().unwrap();

    let ada = claim(cluster, url(0)).await.unwrap();
    assert_eq!(code(claim(cluster, url(0)).await), "reset_unknown", "a link works once");
    let reset = owner.open_reset("ben").await.unwrap().link;
    claim(cluster, &reset).await.unwrap();
    assert_eq!(code(claim(cluster, url(1)).await), "reset_unknown", "a sign-in voids the link");
    let (start, claims) = (json!({"token": url(2)}), json!({"sub": "subject-of-cem"}));
    assert_eq!(provider.sign_in(cluster, 1, None, start, claims).await["user"]["name"], "cem");
    assert_eq!(code(claim(cluster, url(2)).await), "reset_unknown");

    for (reader, expected) in [(owner, vec!["dee"]), (&ada, vec![])] {
        let people = reader.filter_people(&[], None, 50).await.unwrap().items;
        let unclaimed = people.iter().filter(|it| it.unclaimed);
        assert_eq!(unclaimed.map(|it| &it.name).collect::<Vec<_>>(), expected);
    }
    let map = cluster.dir().join("mapping.toml");
    let display_name =
        links[3]["display_name"].as_str().map_or(String::new(), |it| format!(" ({it})"));
    for (original, is_shown) in [(display_name.as_str(), true), (" (Somebody Else)", false)] {
        let entry = format!(
            "[users.U1]\nname = 'dee'\noriginal = 'dee{original}'\nemail = 'dee@example.org'"
        );
        fs::write(&map, entry).unwrap();
        let list =
            ["--quiet", "-o", "json", "admin", "claim-links", "--map", map.to_str().unwrap()];
        let output = cli.expect(0, &list);
        assert!(!output.contains("dee@example.org"), "only names match: {output}");
        let output = cli.expect(0, &[&list[..], &["--trust-names"]].concat());
        assert_eq!(output.contains("dee@example.org"), is_shown, "{output}");
    }
    let output = cli.expect(1, &["admin", "claim-links", "ada", "dee"]);
    assert!(output.contains("/#/claim/") && output.contains("no link for ada:"), "{output}");
    assert_eq!(code(claim(cluster, url(3)).await), "reset_unknown", "a new link replaces it");
    let audit = cli.expect(0, &["admin", "audit"]);
    for line in ["owner claim_links_issued count=4", "owner import_finished"] {
        assert!(audit.contains(line), "{audit}");
    }
    assert!(cli.expect(0, &["read", "#history"]).contains(" (imported) #history ada: "));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_alert_during_an_import_is_retried_and_arrives_afterwards() {
    let cluster = Cluster::start(PROGRAMS, 1).await;
    let (owner, _) = team(&cluster).await;
    let import = Import::begin(&owner).await;
    let hook =
        serde_json::to_value(owner.create_hook("history", "CI", None).await.unwrap()).unwrap();
    let request =
        cluster.http().post(hook["url"].as_str().unwrap()).json(&json!({"text": "disk full"}));
    let request = request.header("idempotency-key", uuid::Uuid::now_v7().to_string());
    assert_eq!(request.try_clone().unwrap().send().await.unwrap().status(), 503);
    import.finish(&owner, 0).await;
    assert_eq!(request.send().await.unwrap().status(), 200);
}
