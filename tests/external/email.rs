//! E-mail against Mailpit, through `chatctl` and the API.

use std::{fs, io::Write as _, path::Path, process::Stdio};

use holdfast_client::Client;
use serde_json::{Value, json};
use tempfile::TempDir;
use tests::{
    authenticator::totp_code,
    backups::signed_in,
    cluster::{Cluster, PASSWORD, eventually},
    mailpit::Mailpit,
    operator_cli::{chatctl_of, send},
};

use crate::PROGRAMS;

/// The domain of every recipient, which must appear in no file of a node.
const DOMAIN: &str = "recipients.example";
/// The time after which an unread message is announced.
const DELAY: &str = "300ms";

fn address(name: &str) -> String {
    format!("{name}@{DOMAIN}")
}

fn text(mail: &Value) -> &str {
    mail["Text"].as_str().unwrap()
}

/// The line of a mail that is a link with this fragment.
fn link(mail: &Value, fragment: &str) -> String {
    let mut links =
        text(mail).lines().filter(|line| line.starts_with("https://") && line.contains(fragment));
    links.next().unwrap_or_else(|| panic!("no link with {fragment} in {mail}")).to_owned()
}

struct Team {
    cluster: Cluster,
    relay: Mailpit,
    owner: Client,
    home: TempDir,
}

impl Team {
    async fn start(mut cluster: Cluster, relay: Mailpit) -> Self {
        cluster.spawn_all().await;
        let owner = cluster.owner().await;
        let team = Self { cluster, relay, owner, home: tempfile::tempdir().unwrap() };
        team.ok("owner", &["login", "owner"]);
        team
    }

    /// Runs `chatctl` as `user`, and returns its exit code, stdout and stderr.
    fn run(
        &self,
        user: &str,
        arguments: &[&str],
        input: impl AsRef<[u8]>,
    ) -> (i32, String, String) {
        let mut command = chatctl_of(self.home.path(), &self.cluster, &self.cluster.ids());
        command.args(["--profile", user]).args(arguments).current_dir(self.home.path());
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        child.stdin.take().unwrap().write_all(input.as_ref()).unwrap();
        let output = child.wait_with_output().unwrap();
        let [stdout, stderr] =
            [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap());
        (output.status.code().unwrap(), stdout, stderr)
    }

    #[track_caller]
    fn ok(&self, user: &str, arguments: &[&str]) -> String {
        let (code, stdout, stderr) = self.run(user, arguments, "");
        assert_eq!(code, 0, "{arguments:?}: {stdout}{stderr}");
        stdout
    }

    #[track_caller]
    fn fails(&self, user: &str, arguments: &[&str], reason: &str) {
        let (code, stdout, stderr) = self.run(user, arguments, "");
        assert!(code == 1 && stderr.contains(reason), "{arguments:?}: {code} {stdout}{stderr}");
    }

    /// The lines of `doctor` about e-mail.
    fn doctor(&self, user: &str) -> Vec<String> {
        let (_, stdout, _) = self.run(user, &["doctor"], "");
        let lines = stdout.lines().filter(|line| line.split_whitespace().nth(1) == Some("email"));
        lines.map(|line| Vec::from_iter(line.split_whitespace()).join(" ")).collect()
    }

    async fn mailed_link(&self, name: &str, fragment: &str) -> String {
        link(&self.relay.wait_for(&address(name), fragment).await, fragment)
    }

    async fn count(&self, name: &str) -> usize {
        self.relay.mails_to(&address(name)).await.len()
    }

    async fn wait_until_sent(&self) {
        eventually("no mail waits", async || {
            self.owner.email_status().await.is_ok_and(|it| it.waiting == 0)
        })
        .await;
    }

    /// Makes the relay respond to every recipient with 451, or stop doing so.
    async fn set_chaos(&self, is_on: bool) {
        let triggers =
            json!({"Recipient": {"ErrorCode": 451, "Probability": if is_on { 100 } else { 0 }}});
        let request = self.cluster.http().put(self.relay.api_url("/api/v1/chaos")).json(&triggers);
        request.send().await.unwrap().error_for_status().unwrap();
    }

    async fn invite_a_list(&self) {
        self.ok("owner", &["channel", "create", "general"]);
        let list = format!(
            "\u{feff}{}\r\n\"Lee, Ann\" <{}>; nonsense@\t{}\r\n",
            address("refused"),
            address("ann"),
            address("Ann")
        );
        let invite =
            ["admin", "invite", "--channel", "general", "--email", "-", "--email", &address("bob")];
        let (code, stdout, stderr) = self.run("owner", &invite, &list);
        let lines: Vec<_> = stdout.lines().map(|line| line.split_once(": ").unwrap()).collect();
        let results: Vec<_> =
            lines.iter().map(|(to, result)| json!([to, result.starts_with("queued")])).collect();
        let expected = json!([
            [address("refused"), true],
            [address("ann"), true],
            ["nonsense@", false],
            [address("bob"), true]
        ]);
        assert_eq!((code, json!(results)), (1, expected), "{stdout}{stderr}");
        assert!(lines[2].1.contains("[email_invalid]") && !stdout.contains("#invite="), "{stdout}");
        // The relay's code does not show whose fault the refusal is, so it is final only once a later mail is accepted.
        eventually("the refusal is shown", async || {
            self.ok("owner", &["admin", "invites"]).contains("550")
        })
        .await;
        self.ok("owner", &["admin", "invite", "--email", &address("next")]);
        self.wait_until_sent().await;
        let invites = self.ok("owner", &["admin", "invites"]);
        for (name, delivery) in [("refused", " refused"), ("ann", " sent"), ("bob", " sent")] {
            assert!(
                invites.lines().any(|it| it.contains(&address(name)) && it.ends_with(delivery)),
                "{invites}"
            );
        }
        for name in ["ann", "bob"] {
            let link = self.mailed_link(name, "#invite=").await;
            self.ok(name, &["register", name, "--invite", &link]);
            self.fails("eve", &["register", "eve", "--invite", &link], "invite");
            assert_eq!(self.ok(name, &["account", "email"]), "no e-mail address\n");
            assert_eq!(
                self.ok(name, &["account", "email", &address(name)]),
                format!("{}, notifications on\n", address(name))
            );
            assert_eq!(self.count(name).await, 1);
        }
        assert_eq!(self.ok("owner", &["admin", "email", "--user", "ann"]).trim(), address("ann"));
        self.fails("bob", &["admin", "email", "--user", "ann"], "not_allowed");
        assert!(
            self.run("owner", &["admin", "invite", "--email", &address("ann")], "")
                .1
                .contains("[email_taken]")
        );
        assert!(self.doctor("bob").is_empty());
    }

    async fn claim_by_mail(&self) {
        let user = |id, name| json!({"id": id, "name": name, "profile": {"email": address(name)}});
        let users =
            json!([user("U1", "carol"), {"id": "U2", "name": "dave"}, {"id": "U3", "name": "fay"}]);
        let export = self.home.path().join("export");
        fs::create_dir(&export).unwrap();
        fs::write(export.join("users.json"), users.to_string()).unwrap();
        fs::write(export.join("channels.json"), r#"[{"id": "C1", "name": "old"}]"#).unwrap();
        self.ok("owner", &["import", "slack", "export", "--dry-run"]);
        self.ok("owner", &["import", "slack", "export", "--yes"]);
        let (code, stdout, stderr) = self.run(
            "owner",
            &["admin", "claim-links", "--map", "export.mapping.toml", "--send"],
            "",
        );
        assert_eq!(
            (code, stdout),
            (1, format!("{} (carol): queued\n", address("carol"))),
            "{stderr}"
        );
        assert!(stderr.contains("dave: not sent") && stderr.contains("2 of 3"), "{stderr}");
        self.ok("owner", &["admin", "claim-links", "dave", "--email", &address("dave")]);
        for name in ["carol", "dave"] {
            let link = self.mailed_link(name, "#/claim/").await;
            assert!(self.ok(name, &["reset-password", &link]).contains(name));
            assert!(self.ok(name, &["account", "email"]).starts_with(&address(name)));
        }
    }

    /// Mattermost has no ids, so nothing but the name connects an address that was added to the mapping.
    async fn claim_by_name_only(&self) {
        let lines = "{\"type\":\"version\",\"version\":1}\n{\"type\":\"user\",\"user\":{\"username\":\"mia\"}}\n";
        fs::write(self.home.path().join("other.jsonl"), lines).unwrap();
        self.ok("owner", &["import", "mattermost", "other.jsonl", "--yes"]);
        let mapping =
            format!("[users.mia]\nname = 'mia'\noriginal = 'mia'\nemail = '{}'\n", address("mia"));
        fs::write(self.home.path().join("names.toml"), mapping).unwrap();
        let send = [
            "admin",
            "claim-links",
            "mia",
            "--map",
            "names.toml",
            "--send",
            "--yes",
            "--trust-names",
        ];
        self.fails("owner", &send[..7], "matched by name only");
        self.wait_until_sent().await;
        assert_eq!(self.count("mia").await, 0);
        self.ok("owner", &send);
        self.mailed_link("mia", "#/claim/").await;
    }

    async fn reset_by_mail(&self) {
        let carol = signed_in(&self.cluster, "carol").await;
        let enrollment = carol.begin_totp(Some(PASSWORD), None).await.unwrap();
        let codes =
            json!(carol.confirm_totp(&totp_code(enrollment.secret.expose())).await.unwrap());
        let [unknown, known] = ["nobody", "carol"].map(|name| {
            self.ok("anybody", &["reset-password", "--email", &address(name)]).replace(name, "")
        });
        assert_eq!(unknown, known);
        let link = self.mailed_link("carol", "#reset=").await;
        let refusal = carol.reset_password(&link, "another long password").await.unwrap_err();
        assert_eq!(refusal.code(), "second_factor_required");
        let code = codes["recovery_codes"][0].as_str().unwrap();
        carol.reset_password_with_code(&link, "another long password", code).await.unwrap();
        assert!(carol.security().await.unwrap().totp);
        assert_eq!(carol.email().await.unwrap().email, Some(address("carol")));
        assert_eq!(self.count("nobody").await, 0);
    }

    async fn change_an_address(&self) {
        assert!(
            self.ok("dave", &["account", "email", &address("david")]).contains("not confirmed yet")
        );
        let link = self.mailed_link("david", "#confirm-email=").await;
        let confirm = ["account", "email", "--confirm"];
        assert_eq!(self.run("bob", &confirm, &link).0, 1);
        assert_eq!(
            self.run("dave", &confirm, &link).1,
            format!("{}, notifications on\n", address("david"))
        );
        self.relay.wait_for(&address("dave"), "no longer belongs").await;
        assert!(
            self.ok("dave", &["account", "email", "--notifications", "off"])
                .ends_with("notifications off\n")
        );
        assert_eq!(self.ok("dave", &["account", "email", "--remove"]), "no e-mail address\n");
        let dave = signed_in(&self.cluster, "dave").await;
        assert_eq!(dave.preferences().await.unwrap()["utc-offset"], "0");
    }

    async fn headers(&self, mail: &Value) -> Value {
        self.relay.get(&format!("/api/v1/message/{}/headers", mail["ID"].as_str().unwrap())).await
    }

    async fn notify_and_unsubscribe(&self) {
        send(&self.owner, "@ann the merger is off").await;
        let mail = self.relay.wait_for(&address("ann"), "#/m/").await;
        assert!(text(&mail).contains("#general") && !mail.to_string().contains("merger"), "{mail}");
        let headers = self.headers(&mail).await;
        assert_eq!(headers["List-Unsubscribe-Post"], json!(["List-Unsubscribe=One-Click"]));
        let url = headers["List-Unsubscribe"][0].as_str().unwrap().trim_matches(['<', '>']);
        self.cluster.http().get(url).send().await.unwrap().error_for_status().unwrap();
        assert!(self.ok("ann", &["account", "email"]).ends_with("notifications on\n"));
        let click = self
            .cluster
            .http()
            .post(url)
            .header("Content-Type", "application/x-www-form-urlencoded");
        assert_eq!(click.body("List-Unsubscribe=One-Click").send().await.unwrap().status(), 204);
        assert!(self.ok("ann", &["account", "email"]).ends_with("notifications off\n"));
    }

    async fn names_and_texts_stay_text(&self) {
        const TEAM: &str = "Größe <b>&</b> \"q\" =?utf-8?q?x?=";
        const AUTHOR: &str = "Zoë <i>\u{2028}Bcc: x@other.example";
        for line_break in ["a\r\nBcc: x@other.example", "a\nb"] {
            self.fails("owner", &["account", "name", line_break], "profile_invalid");
            self.fails("owner", &["admin", "settings", "--name", line_break], "team_name_invalid");
        }
        self.ok("owner", &["account", "name", AUTHOR]);
        self.ok("owner", &["channel", "title", "general", "<a href=x>障害</a>"]);
        assert!(
            self.ok("owner", &["admin", "settings", "--name", TEAM, "--email-text", "on"])
                .contains("email-text      on")
        );
        send(&self.owner, "@bob <script>größer</script>\r\n.\r\nRCPT TO:<x@other.example>\r\n\r\nSubject: last line").await;
        let mail = self.relay.wait_for(&address("bob"), "#/m/").await;
        // The node breaks up what a mail program would decode, with a zero-width space.
        let subject = mail["Subject"].as_str().unwrap().replace('\u{200b}', "");
        assert!(subject.contains(TEAM) && subject.contains("Zoë <i>"), "{subject}");
        let quote = text(&mail).lines().find(|line| line.starts_with("> ")).unwrap();
        assert!(
            quote.contains("<script>größer</script>") && quote.ends_with("last line"),
            "{mail}"
        );
        link(&mail, "#unsubscribe=");
        assert_eq!(mail["To"].as_array().unwrap().len(), 1);
        assert_eq!(mail["HTML"], "");
        let headers = self.headers(&mail).await;
        assert!(
            headers["Bcc"].is_null() && headers["Subject"].as_array().unwrap().len() == 1,
            "{headers}"
        );
        assert!(
            headers["Content-Type"][0].as_str().unwrap().starts_with("text/plain"),
            "{headers}"
        );
    }

    async fn survive_temporary_errors(&self) {
        self.set_chaos(true).await;
        self.ok("owner", &["admin", "invite", "--email", &address("later")]);
        let leader = self.cluster.leader(&self.owner).await;
        let leader = self.cluster.client_with(&[leader], self.owner.token());
        eventually("the leader reports the relay's response", async || {
            leader.email_status().await.unwrap().error.is_some_and(|it| it.contains("451"))
        })
        .await;
        self.fails("owner", &["admin", "email", "--test", &address("test")], "451");
        self.set_chaos(false).await;
        self.mailed_link("later", "#invite=").await;
        self.ok("owner", &["admin", "email", "--test", &address("test")]);
        assert_eq!(self.count("test").await, 1);
        self.wait_until_sent().await;
    }

    async fn survive_an_outage_and_a_failover(&mut self) {
        const NAMES: [&str; 4] = ["w1", "w2", "w3", "w4"];
        self.relay.stop();
        self.ok("owner", &["admin", "invite", "--email", &NAMES.map(address).join(", ")]);
        self.ok("owner", &["send", "@carol", "chat goes on"]);
        let (mails, lines): (Vec<_>, Vec<_>) = self
            .doctor("owner")
            .into_iter()
            .partition(|it| it.starts_with("WARN email cluster the invite mail"));
        assert!(mails.iter().any(|it| it.contains(&address("refused"))), "{mails:#?}");
        assert!(
            lines.len() == 3
                && lines.iter().all(|it| it.starts_with("FAIL") && it.contains("refused")),
            "{lines:#?}"
        );
        assert!(self.ok("owner", &["admin", "email"]).contains("waiting         4"));
        let leader = self.cluster.leader(&self.owner).await;
        self.cluster.kill(leader);
        self.relay.restart().await;
        for name in NAMES {
            let link = self.mailed_link(name, "#invite=").await;
            self.ok(name, &["register", name, "--invite", &link]);
        }
        self.relay.wait_for(&address("carol"), "chat goes on").await;
    }

    /// Replaces the cluster with one that is restored from its backup, and returns the old one.
    async fn restore(&mut self) -> Cluster {
        let backup = self.cluster.dir().join("team.backup");
        self.ok("owner", &["backup", backup.to_str().unwrap()]);
        let restored = Cluster::restore_sealed(
            PROGRAMS,
            1,
            &backup,
            &self.cluster.node_dir(1).join("seal.key"),
        );
        let mut old = std::mem::replace(&mut self.cluster, restored);
        let running: Vec<_> = old.ids().into_iter().filter(|id| old.is_started(*id)).collect();
        old.kill_all(&running);
        self.cluster.configure(&self.relay.config(DELAY));
        self.cluster.spawn_all().await;
        self.ok("owner", &["login", "owner"]);
        eventually("a mail can be queued", async || {
            self.run("owner", &["admin", "invite", "--email", &address("held")], "").0 == 0
        })
        .await;
        let lines = self.doctor("owner");
        assert!(
            lines[0].starts_with("PASS")
                && lines[1].contains("paused")
                && lines[1].contains("--email on"),
            "{lines:#?}"
        );
        // A test mail ignores the pause, and takes as long as the queued one would have.
        self.ok("owner", &["admin", "email", "--test", &address("test")]);
        assert!(self.ok("owner", &["admin", "email"]).contains("waiting         1"));
        assert_eq!(self.count("held").await, 0);
        self.ok("owner", &["admin", "settings", "--email", "on"]);
        self.mailed_link("held", "#invite=").await;
        assert_eq!(self.ok("owner", &["admin", "email", "--user", "ann"]).trim(), address("ann"));
        old
    }

    /// The recipients' domain, the relay's password, and the token of every link that was mailed.
    async fn secrets(&self) -> Vec<String> {
        let mut secrets = vec![DOMAIN.to_owned(), "relay-password".to_owned()];
        for item in
            self.relay.get("/api/v1/messages?limit=1000").await["messages"].as_array().unwrap()
        {
            let mail =
                self.relay.get(&format!("/api/v1/message/{}", item["ID"].as_str().unwrap())).await;
            let links = text(&mail).lines().filter(|line| line.starts_with("https://"));
            secrets.extend(
                links
                    .filter_map(|it| it.rsplit(['=', '/']).next())
                    .filter(|it| it.len() > 20)
                    .map(str::to_owned),
            );
        }
        assert!(secrets.len() > 15, "only {} secrets were found", secrets.len());
        secrets
    }
}

/// Searches every file below `path`, which includes the data directories, the logs and the backup.
fn assert_absent(path: &Path, secrets: &[String]) {
    if path.is_dir() {
        return fs::read_dir(path)
            .unwrap()
            .for_each(|entry| assert_absent(&entry.unwrap().path(), secrets));
    }
    let bytes = fs::read(path).unwrap_or_default();
    // Log segments are preallocated, so most of them is zeros.
    let used: usize =
        bytes.chunks(1 << 20).take_while(|it| **it != vec![0; it.len()]).map(<[u8]>::len).sum();
    for secret in secrets {
        assert!(
            memchr::memmem::find(&bytes[..used], secret.as_bytes()).is_none(),
            "{} has {secret}",
            path.display()
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn mails_arrive_through_outages_a_failover_and_a_restore() {
    // The relay refuses the recipients that begin with "r".
    let relay = Mailpit::start_with("starttls", &["--smtp-allowed-recipients", "^[^r]"]).await;
    let cluster = Cluster::init(PROGRAMS, 3);
    cluster.configure(&relay.config(DELAY));
    let mut team = Team::start(cluster, relay).await;
    team.invite_a_list().await;
    team.claim_by_mail().await;
    team.claim_by_name_only().await;
    team.reset_by_mail().await;
    team.change_an_address().await;
    team.notify_and_unsubscribe().await;
    team.names_and_texts_stay_text().await;
    team.survive_temporary_errors().await;
    team.survive_an_outage_and_a_failover().await;
    let old = team.restore().await;
    let secrets = team.secrets().await;
    for cluster in [&old, &team.cluster] {
        assert_absent(&cluster.dir(), &secrets);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invite_list_mails_only_the_people_who_are_meant() {
    let (relay, cluster) = (Mailpit::start_with("starttls", &[]).await, Cluster::init(PROGRAMS, 1));
    cluster.configure(&relay.config(DELAY));
    let team = Team::start(cluster, relay).await;
    let list = |text: &str| text.replace('@', &address(""));
    let utf8 = |text| list(text).into_bytes();
    let utf16 = |text| Vec::from_iter(list(text).encode_utf16().flat_map(u16::to_le_bytes));
    let latin1 = |text| Vec::from_iter(list(text).chars().map(|c| u8::try_from(c).unwrap()));
    for (input, code, expected) in [
        (utf8("a@، b@"), 0, "a@ b@"),
        (utf8("c@、\u{202a}d@\u{200f}"), 0, "c@ d@"),
        (utf8("Carol|carol@\n-carol@\n#carol@"), 1, ""),
        (utf8("Name,Email,Manager\nE,e@,carol@"), 0, "e@"),
        (utf8("Employee,Manager\nf@,carol@"), 1, ""),
        (utf8("username,email,status\nc,carol@,Deactivated\nd,deploy@,Bot\nf,f@,Member"), 0, "f@"),
        (utf16("\u{feff}Name\tEmail\tManager\r\nG\tg@\tcarol@\r\n"), 0, "g@"),
        (latin1("Name;E-Mail;Vertretung\r\nMüller, H;h@;carol@\r\n"), 0, "h@"),
    ] {
        let (actual, stdout, stderr) =
            team.run("owner", &["admin", "invite", "--email", "-"], input);
        let queued = stdout.lines().filter_map(|line| Some(line.split_once(": queued")?.0));
        assert_eq!((actual, Vec::from_iter(queued).join(" ")), (code, list(expected)), "{stderr}");
    }
    let both = ["admin", "invite", "--email", "-", "--email", &list("j@,k@")];
    assert_eq!(team.run("owner", &both, list("Name,Email\nI,i@")).0, 0);
    for (flags, name, report) in
        [(&[][..], "l", "skipped line 2 (bot) deploy@"), (&["-o", "json"], "m", r#"{"skipped":{"#)]
    {
        let args = [&["admin", "invite", "--email", "-"], flags].concat();
        let (code, stdout, stderr) =
            team.run("owner", &args, list(&format!("Email,Status\ndeploy@,Bot\n{name}@,Active")));
        assert_eq!((code, stdout.lines().count()), (0, 1), "{stdout}{stderr}");
        assert!(stderr.contains(&list(report)) && stderr.contains("deploy"), "{stderr}");
    }
    team.wait_until_sent().await;
    let meant = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l", "m"];
    for name in meant {
        assert_eq!(team.count(name).await, 1, "{name}");
    }
    assert_eq!(team.owner.invites().await.unwrap().len(), meant.len());
}

#[tokio::test(flavor = "multi_thread")]
async fn implicit_tls_works_and_doctor_names_each_wrong_setting() {
    let (relay, cluster) = (Mailpit::start_with("tls", &[]).await, Cluster::init(PROGRAMS, 4));
    let (config, wrong) = (relay.config(DELAY), relay.file("wrong"));
    fs::write(&wrong, "holdfast:another-password").unwrap();
    let replace = |old: &str, new: &Path| {
        config.replace(relay.file(old).to_str().unwrap(), new.to_str().unwrap())
    };
    for (id, section) in (1..).zip([
        config.clone(),
        replace("cert.pem", &cluster.ca()),
        replace("credentials", &wrong),
    ]) {
        let file = cluster.node_dir(id).join("node.toml");
        fs::write(&file, format!("{}\n{section}", fs::read_to_string(&file).unwrap())).unwrap();
    }
    let team = Team::start(cluster, relay).await;
    let lines = team.doctor("owner");
    let expected = [
        ("PASS email node 1", "connect"),
        ("FAIL email node 2", "certificate"),
        ("FAIL email node 3", "credentials_file"),
        ("WARN email node 4", "no relay"),
    ];
    assert_eq!(lines.len(), expected.len(), "{lines:#?}");
    for (line, (start, cause)) in lines.iter().zip(expected) {
        assert!(line.starts_with(start) && line.contains(cause), "{lines:#?}");
    }
    for id in team.cluster.ids() {
        let result = team
            .cluster
            .client_with(&[id], team.owner.token())
            .test_email(Some(&address("test")))
            .await;
        assert_eq!(result.is_ok(), id == 1, "{result:?}");
    }
    assert_eq!(team.count("test").await, 1);
}
