//! Runs the servers of other projects, for comparisons.

use std::{
    env, fs,
    io::{Read as _, Write as _},
    net::{SocketAddr, TcpStream},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread::park_timeout,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};

use super::build::scratch_dir;

/// The startup timeout.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The polling interval during startup.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A process that is killed on drop, or when the thread that started it exits.
#[derive(Debug)]
pub(crate) struct Server(Child);

impl Server {
    pub(crate) fn start(program: &Path, arguments: &[String], log: &Path) -> Result<Self> {
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL"]).arg(program).args(arguments);
        let log = fs::File::create(log)?;
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        Ok(Self(command.spawn().context("setpriv, of util-linux, starts it")?))
    }

    pub(crate) fn signal(&self, signal: Signal) -> Result<()> {
        Ok(kill_process(Pid::from_child(&self.0), signal)?)
    }

    pub(crate) fn pid(&self) -> u32 {
        self.0.id()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // Errors are ignored, because the process may have exited already.
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

/// Finds a binary on the `PATH`, or downloads and unpacks its Debian package.
pub(crate) fn program(package: &str, name: &str) -> Result<PathBuf> {
    let installed = env::var_os("PATH").into_iter().flat_map(|path| {
        env::split_paths(&path).map(|directory| directory.join(name)).collect::<Vec<_>>()
    });
    if let Some(found) = installed.into_iter().find(|path| path.is_file()) {
        return Ok(found);
    }
    let directory = scratch_dir()?.join("peers").join(package);
    let inside = ["usr/bin", "usr/sbin"].map(|bin| directory.join(bin).join(name));
    if !inside.iter().any(|path| path.is_file()) {
        fs::create_dir_all(&directory)?;
        let script = format!("apt-get download {package} && dpkg-deb -x {package}_*.deb .");
        let output = Command::new("sh").args(["-c", &script]).current_dir(&directory).output()?;
        let stderr = String::from_utf8_lossy(&output.stderr);
        ensure!(
            output.status.success(),
            "cannot download the package {package}: {}",
            stderr.trim()
        );
    }
    let found = inside.into_iter().find(|path| path.is_file());
    found.with_context(|| format!("the package {package} has no {name}"))
}

/// Retries until success or timeout.
pub(crate) fn retry<T>(what: &str, mut attempt: impl FnMut() -> Result<T>) -> Result<T> {
    let started = Instant::now();
    loop {
        match attempt() {
            Ok(response) => return Ok(response),
            Err(error) if started.elapsed() > TIMEOUT => return Err(error.context(what.to_owned())),
            Err(_) => park_timeout(POLL_INTERVAL),
        }
    }
}

/// Sends a small HTTP POST request and returns the response.
pub(crate) fn post(node: SocketAddr, path: &str, body: &str) -> Result<String> {
    let mut stream = TcpStream::connect(node)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    let length = body.len();
    write!(
        stream,
        "POST {path} HTTP/1.1\r\nHost: {node}\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{body}"
    )?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    if !response.starts_with("HTTP/1.1 200") {
        bail!("{path}: {response}");
    }
    Ok(response)
}
