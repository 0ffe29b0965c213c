//! A real SMTP server on loopback, `mailpit`, which requires TLS and a login, and keeps the mails that it receives.

use std::{
    fs::{self, File},
    path::PathBuf,
    process::{Child, Command},
};

use serde_json::Value;
use tempfile::TempDir;

use crate::{
    cluster::{eventually, free_ports},
    kill_on_exit,
    prerequisites::{Missing, program, require},
};

const CREDENTIALS: &str = "holdfast:relay-password";

/// The server. It is killed when this is dropped, and when the test process dies.
#[derive(Debug)]
pub struct Mailpit {
    child: Option<Child>,
    smtp_port: u16,
    api_port: u16,
    security: &'static str,
    arguments: Vec<String>,
    http: reqwest::Client,
    directory: TempDir,
}

impl Mailpit {
    /// Starts it with STARTTLS.
    pub async fn start() -> Self {
        Self::start_with("starttls", &[]).await
    }

    /// Starts it with this `email.security`, and further arguments such as `--smtp-allowed-recipients`.
    ///
    /// # Panics
    /// When it does not start.
    pub async fn start_with(security: &'static str, arguments: &[&str]) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let identity =
            rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
        for (name, text) in [
            ("cert.pem", identity.cert.pem()),
            ("key.pem", identity.signing_key.serialize_pem()),
            ("credentials", CREDENTIALS.to_owned()),
        ] {
            fs::write(directory.path().join(name), text).expect("the file can be written");
        }
        let provider = std::sync::Arc::new(tls_common::crypto_provider());
        let tls = rustls::ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .expect("TLS");
        let tls = tls.with_root_certificates(rustls::RootCertStore::empty()).with_no_client_auth();
        let http = reqwest::Client::builder()
            .tls_backend_preconfigured(tls)
            .no_proxy()
            .build()
            .expect("a client");
        let ports = free_ports(2);
        let arguments = arguments.iter().map(|it| (*it).to_owned()).collect();
        let mut server = Self {
            child: None,
            smtp_port: ports[0] + 1,
            api_port: ports[1] + 1,
            security,
            arguments,
            http,
            directory,
        };
        server.restart().await;
        server
    }

    /// Starts it again, with the same ports and mails.
    ///
    /// # Panics
    /// When it does not start.
    pub async fn restart(&mut self) {
        self.stop();
        let fix = "micromamba create -y -p DIR -c conda-forge mailpit, and put DIR/bin on PATH"
            .to_owned();
        let mailpit = require(program("mailpit", "").map_err(|missing| Missing { fix, ..missing }));
        let mut command = Command::new(require(program("setpriv", "util-linux")));
        command.args(["--pdeathsig", "KILL"]).arg(mailpit).current_dir(self.directory.path());
        command.args([
            "--smtp",
            &format!("127.0.0.1:{}", self.smtp_port),
            "--listen",
            &format!("127.0.0.1:{}", self.api_port),
        ]);
        command.args([
            "--disable-version-check",
            "--smtp-disable-rdns",
            "--enable-chaos",
            "--database",
            "mails.db",
        ]);
        command.args([
            "--smtp-tls-cert",
            "cert.pem",
            "--smtp-tls-key",
            "key.pem",
            "--smtp-auth-file",
            "credentials",
        ]);
        command.arg(format!("--smtp-require-{}", self.security)).args(&self.arguments);
        command.stdout(File::create(self.file("log")).expect("a log file"));
        self.child = Some(kill_on_exit::start(command).expect("mailpit can be started"));
        eventually("mailpit is ready", async || {
            self.http
                .get(self.api_url("/readyz"))
                .send()
                .await
                .is_ok_and(|it| it.status().is_success())
                && tokio::net::TcpStream::connect(("127.0.0.1", self.smtp_port)).await.is_ok()
        })
        .await;
    }

    /// Kills it.
    pub fn stop(&mut self) {
        if let Some(mut child) = self.child.take() {
            // It may have exited already.
            drop(child.kill());
            drop(child.wait());
        }
    }

    /// The path of `cert.pem` or `credentials`.
    #[must_use]
    pub fn file(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// The section `[email]` of a node that uses it, and announces unread messages after `delay`.
    #[must_use]
    pub fn config(&self, delay: &str) -> String {
        format!(
            "[email]\nhost = \"127.0.0.1\"\nport = {}\nsecurity = \"{}\"\nfrom = \"Acme Chat <chat@example.org>\"\n\
             credentials_file = \"{}\"\nca = \"{}\"\ndelay = \"{delay}\"\n",
            self.smtp_port,
            self.security,
            self.file("credentials").display(),
            self.file("cert.pem").display()
        )
    }

    /// The URL of a path of its HTTP API.
    #[must_use]
    pub fn api_url(&self, path: &str) -> String {
        format!("http://127.0.0.1:{}{path}", self.api_port)
    }

    /// Gets JSON from its HTTP API.
    ///
    /// # Panics
    /// When the request fails.
    pub async fn get(&self, path: &str) -> Value {
        self.http
            .get(self.api_url(path))
            .send()
            .await
            .expect("mailpit responds")
            .json()
            .await
            .expect("JSON")
    }

    /// The mails to an address, oldest first, with `ID`, `MessageID`, `Subject` and `Text`.
    pub async fn mails_to(&self, address: &str) -> Vec<Value> {
        let (list, mut mails) = (self.get("/api/v1/messages?limit=1000").await, Vec::new());
        for item in list["messages"]
            .as_array()
            .into_iter()
            .flatten()
            .rev()
            .filter(|it| it["To"][0]["Address"] == address)
        {
            mails.push(
                self.get(&format!("/api/v1/message/{}", item["ID"].as_str().unwrap_or_default()))
                    .await,
            );
        }
        mails
    }

    /// Waits for a mail to an address whose text contains `part`, and returns the newest.
    pub async fn wait_for(&self, address: &str, part: &str) -> Value {
        let mut found = None;
        eventually(&format!("{address} has a mail with {part:?}"), async || {
            found = self
                .mails_to(address)
                .await
                .into_iter()
                .rfind(|it| it["Text"].as_str().is_some_and(|text| text.contains(part)));
            found.is_some()
        })
        .await;
        found.unwrap_or_default()
    }
}

impl Drop for Mailpit {
    fn drop(&mut self) {
        self.stop();
    }
}
