//! E-mail against Postfix: a certificate of an authority, a refused sender, an unknown recipient, a rate limit and a
//! recipient that cannot be verified. `run` starts it.

use std::{
    env,
    fs::{self, Permissions},
    os::unix::fs::{PermissionsExt as _, chown},
    path::Path,
    process::{Child, Command},
};

use tests::{
    cluster::{Cluster, Programs, eventually, free_ports},
    operator_cli::{Cli, status_where},
};

const PROGRAMS: Programs = Programs { node: env!("CARGO_BIN_EXE_test_tool") };
/// Debian's users `daemon` and `nobody`.
const MAIL_OWNER: u32 = 1;
const MAILBOX_OWNER: u32 = 65_534;
const RATE_LIMIT: &str = "smtpd_client_message_rate_limit = 20\nanvil_rate_time_unit = 5s\n";
/// The response of `reject_unverified_recipient` for a recipient whose mail server is down.
const UNVERIFIED: &str = "smtpd_recipient_restrictions = check_recipient_access inline:{ {p99@team.test = 450 4.1.1 unverified address} }\n";

/// The master process, which stops its daemons when it is terminated.
struct Postfix(Child);

impl Postfix {
    /// `users` is a regular expression for the mailboxes. They share one directory.
    async fn start(dir: &Path, port: u16, users: &str, settings: &str) -> Self {
        let root = env::var("POSTFIX_ROOT").unwrap();
        let main = include_str!("main.cf")
            .replace("@DIR@", dir.to_str().unwrap())
            .replace("@ROOT@", &root);
        fs::write(dir.join("main.cf"), main + settings).unwrap();
        fs::write(
            dir.join("master.cf"),
            include_str!("master.cf").replace("@PORT@", &port.to_string()),
        )
        .unwrap();
        fs::write(dir.join("mailboxes"), format!("/^({users})@team\\.test$/ all/\n")).unwrap();
        let mut master = Command::new(format!("{root}/usr/lib/postfix/sbin/master"));
        // It ends by itself after this many seconds, even if the test is killed.
        master.args(["-e", "300", "-c"]).arg(dir);
        master.env(
            "LD_LIBRARY_PATH",
            format!("{root}/usr/lib/postfix:{root}/usr/lib/{}-linux-gnu", env::consts::ARCH),
        );
        let postfix = Self(master.spawn().unwrap());
        eventually("Postfix listens", async || {
            tokio::net::TcpStream::connect(("127.0.0.1", port)).await.is_ok()
        })
        .await;
        postfix
    }
}

impl Drop for Postfix {
    fn drop(&mut self) {
        Command::new("kill").arg(self.0.id().to_string()).status().unwrap();
        self.0.wait().unwrap();
    }
}

fn create_directories(dir: &Path) {
    fs::set_permissions(dir, Permissions::from_mode(0o755)).unwrap();
    let queues = "active bounce corrupt defer deferred incoming pid private public".split(' ');
    for name in queues.map(|it| format!("queue/{it}")).chain(["data", "mail"].map(String::from)) {
        fs::create_dir_all(dir.join(&name)).unwrap();
        chown(dir.join(&name), Some(if name == "mail" { MAILBOX_OWNER } else { MAIL_OWNER }), None)
            .unwrap();
    }
}

fn issue_certificate(dir: &Path, is_authority: bool) {
    let arguments = "req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -subj /CN=relay -addext subjectAltName=IP:127.0.0.1";
    let mut openssl = Command::new("openssl");
    openssl
        .current_dir(dir)
        .args(arguments.split(' '))
        .args(["-addext", &format!("basicConstraints=CA:{is_authority}")]);
    assert!(openssl.output().unwrap().status.success());
}

#[tokio::main]
async fn main() {
    let (directory, port) = (tempfile::tempdir().unwrap(), free_ports(1)[0] + 1);
    let dir = directory.path();
    create_directories(dir);
    issue_certificate(dir, true);
    let config = format!(
        "[email]\nhost = '127.0.0.1'\nport = {port}\nfrom = 'chat@team.test'\nca = '{}/cert.pem'\n",
        dir.display()
    );
    let mut cluster = Cluster::start_with(PROGRAMS, 1, &config).await;
    let owner = cluster.owner().await;
    status_where(&owner, "the newest level", |it| it.level == Some(chat::limits::NEWEST_LEVEL))
        .await;
    let cli = Cli::logged_in(&cluster, "owner");
    let shows = async |line: &str, part: &str| {
        let output = || cli.run(&Vec::from_iter(line.split(' '))).1;
        eventually(&format!("`{line}` shows {part:?}"), async || output().contains(part)).await;
        println!("$ chatctl {line}\n{}", output());
    };
    let delivered = || fs::read_dir(dir.join("mail/all/new")).map_or(0, Iterator::count);

    let postfix = Postfix::start(dir, port, "p[0-9]+", "").await;
    shows("doctor", "CA:FALSE").await;
    drop(postfix);
    issue_certificate(dir, false);
    cluster.terminate(1).await;
    cluster.spawn_all().await;

    // The sender has no mailbox yet.
    let postfix = Postfix::start(dir, port, "p[0-9]+", "").await;
    shows("doctor", "check email.from").await;
    shows("admin email --test p0@team.test", "Sender address rejected").await;
    cli.expect(0, &["admin", "invite", "--email", "p0@team.test, sender@team.test"]);
    shows("admin invites", "Sender address rejected").await;
    assert_eq!((owner.email_status().await.unwrap().waiting, delivered()), (2, 0));
    drop(postfix);

    let _postfix =
        Postfix::start(dir, port, "p[0-9]+|chat", &[RATE_LIMIT, UNVERIFIED].concat()).await;
    eventually("the waiting mail arrives", async || delivered() == 1).await;
    shows("doctor", "sender@team.test was not sent: the recipient was refused").await;
    let logged = |part| fs::read_to_string(dir.join("log")).unwrap().matches(part).count();
    let before = logged(": connect from");
    cli.expect(
        0,
        &[
            "admin",
            "invite",
            "--email",
            &(1..=50).map(|it| format!("p{it}@team.test,")).collect::<String>(),
        ],
    );
    eventually("no mail waits", async || owner.email_status().await.unwrap().waiting == 0).await;
    eventually("each arrives once", async || delivered() == 51).await;
    let (connections, limited) = (logged(": connect from") - before, logged("rate limit exceeded"));
    println!("50 mails took {connections} connections, and {limited} attempts were over the limit");
    // A connection ends after ten mails, and at each attempt over the limit.
    assert!((5..=8 + limited).contains(&connections) && (1..25).contains(&limited));

    cli.expect(0, &["admin", "invite", "--email", "p99@team.test"]);
    shows("admin email", "a mail was deferred by").await;
    cli.expect(0, &["admin", "invite", "--email", "p51@team.test"]);
    eventually("a later mail passes the deferred one", async || delivered() == 52).await;
}
