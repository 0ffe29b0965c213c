//! Runs Pebble, the test authority of Let's Encrypt, and its DNS server, both on loopback.

use std::{
    fs,
    net::{Ipv4Addr, SocketAddr},
    path::PathBuf,
    process::{Child, Command, Stdio},
};

use serde_json::json;
use tempfile::TempDir;
use tests::{
    cluster::{eventually, free_ports},
    kill_on_exit,
    prerequisites::{program, require},
};

pub(super) struct Pebble {
    dir: TempDir,
    programs: [PathBuf; 2],
    /// The address of the ACME API.
    pub(super) address: SocketAddr,
    management: SocketAddr,
    dns: SocketAddr,
    dns_management: SocketAddr,
    /// The port on which names are validated, and so the nodes' client port.
    pub(super) node_port: u16,
    children: Vec<Child>,
}

impl Pebble {
    /// Starts only the DNS server.
    pub(super) async fn prepare() -> Self {
        let programs =
            ["pebble", "pebble-challtestsrv"].map(|name| require(program(name, "pebble")));
        let dir = tempfile::tempdir().unwrap();
        let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        fs::write(dir.path().join("server.pem"), own.cert.pem()).unwrap();
        fs::write(dir.path().join("server.key"), own.signing_key.serialize_pem()).unwrap();
        let ports = free_ports(5);
        let [address, management, dns, dns_management] =
            [0, 1, 2, 3].map(|at| SocketAddr::from((Ipv4Addr::LOCALHOST, ports[at] + 1)));
        let (node_port, children) = (ports[4] + 1, Vec::new());
        let mut pebble =
            Self { dir, programs, address, management, dns, dns_management, node_port, children };
        let mut command = Command::new(&pebble.programs[1]);
        command.args(["-dns01", &dns.to_string(), "-management", &dns_management.to_string()]);
        command.args(["-http01", "", "-https01", "", "-tlsalpn01", "", "-defaultIPv6", ""]);
        pebble.spawn(command);
        pebble.resolve_to(1).await;
        pebble
    }

    /// Starts or restarts the authority, which then has a new root and knows no accounts.
    pub(super) async fn start(&mut self, lifetime_s: u64, blocked_names: &[&str]) {
        self.stop_from(1);
        let config = json!({"pebble": {
            "listenAddress": self.address.to_string(),
            "managementListenAddress": self.management.to_string(),
            "certificate": self.server_certificate(),
            "privateKey": self.server_key(),
            "tlsPort": self.node_port,
            "certificateValidityPeriod": lifetime_s,
            "domainBlocklist": blocked_names,
        }});
        let file = self.dir.path().join("pebble.json");
        fs::write(&file, config.to_string()).unwrap();
        let mut command = Command::new(&self.programs[0]);
        command.arg("-config").arg(file).args(["-strict", "-dnsserver", &self.dns.to_string()]);
        // Every order is validated. Pebble still rejects 5% of all nonces.
        command.env("PEBBLE_VA_NOSLEEP", "1").env("PEBBLE_AUTHZREUSE", "0");
        self.spawn(command);
        self.root().await;
    }

    /// Makes every name resolve to 127.0.0.`host`.
    pub(super) async fn resolve_to(&self, host: u64) {
        let url = format!("http://{}/set-default-ipv4", self.dns_management);
        let (http, body) = (self.http(), json!({"ip": format!("127.0.0.{host}")}));
        let is_set = async || http.post(&url).json(&body).send().await.is_ok();
        eventually("the DNS server responds", is_set).await;
    }

    /// The root of the certificates that it issues.
    pub(super) async fn root(&self) -> reqwest::Certificate {
        let (http, url) = (self.http(), format!("https://{}/roots/0", self.management));
        eventually("Pebble responds", async || http.get(&url).send().await.is_ok()).await;
        let pem = http.get(&url).send().await.unwrap().bytes().await.unwrap();
        reqwest::Certificate::from_pem(&pem).unwrap()
    }

    pub(super) fn server_certificate(&self) -> PathBuf {
        self.dir.path().join("server.pem")
    }

    pub(super) fn server_key(&self) -> PathBuf {
        self.dir.path().join("server.key")
    }

    pub(super) fn http(&self) -> reqwest::Client {
        let pem = fs::read(self.server_certificate()).unwrap();
        trusting(reqwest::Certificate::from_pem(&pem).unwrap()).build().unwrap()
    }

    fn spawn(&mut self, mut command: Command) {
        command.stdout(Stdio::null()).stderr(Stdio::null());
        self.children.push(kill_on_exit::start(command).unwrap());
    }

    fn stop_from(&mut self, first: usize) {
        for mut child in self.children.drain(first..) {
            drop(child.kill());
            drop(child.wait());
        }
    }
}

impl Drop for Pebble {
    fn drop(&mut self) {
        self.stop_from(0);
    }
}

/// An HTTP client that trusts only `root`.
pub(super) fn trusting(root: reqwest::Certificate) -> reqwest::ClientBuilder {
    drop(tls_common::crypto_provider().install_default());
    reqwest::Client::builder().no_proxy().http1_only().tls_certs_only([root])
}
