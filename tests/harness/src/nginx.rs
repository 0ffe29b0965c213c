//! A real nginx on loopback, as a reverse proxy in front of a test cluster.

use std::{
    fs::{self, File},
    process::{Child, Command},
    time::{Duration, Instant},
};

use tempfile::TempDir;
use tokio::time::sleep;

use crate::{
    cluster::{Cluster, free_ports},
    kill_on_exit,
    prerequisites::{program, require},
};

/// The time that nginx may take to start.
const START_TIME_MAX: Duration = Duration::from_secs(30);

/// A running nginx. It is killed when this is dropped, and when the test process dies.
#[derive(Debug)]
pub struct Nginx {
    child: Child,
    url: String,
    _directory: TempDir,
}

impl Nginx {
    /// Starts nginx in front of node 1 with the headers that `docs/operations/proxies.md` requires, these extra
    /// `directives`, and its defaults for everything else.
    ///
    /// # Panics
    /// When nginx does not start.
    pub async fn start(cluster: &Cluster, directives: &str) -> Self {
        let port = free_ports(1)[0] + 1;
        let (keys, upstream) = (cluster.node_dir(1), cluster.url(1));
        let keys = keys.display();
        let site = format!(
            "server {{
                listen 127.0.0.1:{port} ssl;
                ssl_certificate {keys}/node.pem;
                ssl_certificate_key {keys}/node.key;
                {directives}
                location / {{
                    proxy_pass {upstream};
                    proxy_http_version 1.1;
                    proxy_set_header Host $http_host;
                    proxy_set_header Upgrade $http_upgrade;
                    proxy_set_header Connection $http_connection;
                }}
            }}"
        );
        Self::serve(&site, port).await
    }

    /// Starts nginx with `site` in its `http` block, which must serve HTTPS on this port of 127.0.0.1.
    ///
    /// # Panics
    /// When nginx does not start.
    pub async fn serve(site: &str, port: u16) -> Self {
        let nginx = require(program("nginx", "nginx"));
        let setpriv = require(program("setpriv", "util-linux"));
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = |name: &str| directory.path().join(name);
        let config = format!(
            "daemon off; master_process off; pid nginx.pid;
            events {{}}
            http {{
                access_log off;
                client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi;
                uwsgi_temp_path uwsgi; scgi_temp_path scgi;
                {site}
            }}"
        );
        fs::write(path("nginx.conf"), config).expect("the configuration can be written");
        let mut command = Command::new(setpriv);
        command.args(["--pdeathsig", "KILL"]).arg(nginx);
        command.args(["-e", "stderr", "-c", "nginx.conf", "-p"]).arg(directory.path());
        command.stderr(File::create(path("stderr")).expect("a log file"));
        let mut child = kill_on_exit::start(command).expect("nginx can be started");
        let deadline = Instant::now() + START_TIME_MAX;
        // nginx writes its pid file after it has bound its port.
        while !path("nginx.pid").exists() {
            let is_running = child.try_wait().is_ok_and(|status| status.is_none());
            let log = fs::read_to_string(path("stderr")).unwrap_or_default();
            assert!(is_running && Instant::now() < deadline, "nginx did not start: {log}");
            sleep(Duration::from_millis(10)).await;
        }
        Self { child, url: format!("https://127.0.0.1:{port}"), _directory: directory }
    }

    /// The URL at which clients reach the proxy.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.url
    }
}

impl Drop for Nginx {
    fn drop(&mut self) {
        // It may have exited already.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}
