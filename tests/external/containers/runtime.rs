//! The part of a container engine that the tests need: an image, volumes, a private network and runc.
//!
//! The build has no network, and the containers' network has no route to any other.

use std::{
    cell::Cell,
    fs::{self, File},
    path::{Path, PathBuf},
    process::{self, Child, Command, Stdio},
    thread,
};

use serde_json::{Value, json};
use tempfile::TempDir;
use tests::{
    cluster::PASSWORD,
    operator_cli::stdout_of,
    prerequisites::{Missing, program},
};

use super::strings;

const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const IMAGE_PROGRAM: &str = crate::PROGRAMS.node;
/// The network namespace that holds the bridge.
const SWITCH: &str = "switch";

/// The settings of one container, as in a Compose file.
pub(super) struct Service {
    pub(super) name: String,
    /// Replaces the image's command.
    pub(super) command: Option<Vec<String>>,
    /// Replaces the image's user: `UID:GID`.
    pub(super) user: Option<String>,
    /// `SOURCE:TARGET[:MODE]`, where the source is an absolute path or a volume's name.
    pub(super) volumes: Vec<String>,
}

/// A host with the image. Dropping it removes its network namespaces.
pub(super) struct Host {
    dir: TempDir,
    /// The image's configuration, in Docker's format.
    image: Value,
    addresses: Cell<u8>,
    runs: Cell<u32>,
}

/// A running container. Dropping it kills it.
pub(super) struct Container<'a> {
    host: &'a Host,
    id: String,
    runc: Child,
}

/// Runs a command and returns its exit code, with its stdout followed by its stderr.
pub(super) fn output(command: &mut Command) -> (Option<i32>, String) {
    let output = command.stdin(Stdio::null()).output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

/// Runs a command that must succeed, and returns its stdout.
pub(super) fn succeed(command: &mut Command) -> String {
    stdout_of(command.stdin(Stdio::null()))
}

fn ip(arguments: &str) {
    succeed(Command::new("ip").args(arguments.split(' ')));
}

/// A name for a network namespace or container that no other process uses.
fn unique(name: &str) -> String {
    format!("holdfast-image-{}-{name}", process::id())
}

impl Host {
    pub(super) fn prerequisites() -> Result<(), Missing> {
        for name in ["buildah", "umoci", "runc", "docker-compose"] {
            program(name, name)?;
        }
        program("ip", "iproute2")?;
        let (code, _) = output(Command::new("unshare").args(["--net", "--mount", "true"]));
        (code == Some(0)).ok_or_else(|| Missing::privilege("namespaces cannot be created"))
    }

    /// Builds the Containerfile's final stage from the test build of the programs, and unpacks it.
    pub(super) fn with_image() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let (root, repository) = (dir.path(), Path::new(REPOSITORY));
        fs::create_dir(root.join("builder")).unwrap();
        let mut rootfs = Command::new(repository.join("packaging/rootfs"));
        succeed(rootfs.args([IMAGE_PROGRAM, IMAGE_PROGRAM]).arg(root.join("builder/rootfs")));
        let buildah = |arguments: &str| {
            let mut command = Command::new("unshare");
            command.args(["--net", "--mount", "buildah", "--storage-driver", "vfs", "--root"]);
            command.arg(root.join("storage")).arg("--runroot").arg(root.join("run"));
            succeed(command.args(arguments.split(' ')).current_dir(root))
        };
        fs::copy(repository.join("Containerfile"), root.join("builder/Containerfile")).unwrap();
        buildah(&format!(
            "build --isolation chroot --pull-never --format docker --build-context builder={} -t holdfast builder",
            root.join("builder").display()
        ));
        let image: Value = serde_json::from_str(&buildah("inspect --type image holdfast")).unwrap();
        buildah("push --disable-compression holdfast oci:image:latest");
        succeed(
            Command::new("umoci")
                .args(["unpack", "--image", "image:latest", "bundle"])
                .current_dir(root),
        );
        fs::create_dir(root.join("volumes")).unwrap();
        let image = image["Docker"]["config"].clone();
        let host = Self { dir, image, addresses: Cell::new(0), runs: Cell::new(0) };
        let switch = host.add_namespace(SWITCH);
        ip(&format!("-n {switch} link add bridge0 up type bridge"));
        host
    }

    pub(super) fn dir(&self) -> &Path {
        self.dir.path()
    }

    pub(super) fn volume(&self, name: &str) -> PathBuf {
        self.dir().join("volumes").join(name)
    }

    /// The size of the image without the two programs.
    pub(super) fn base_bytes(&self) -> u64 {
        let mut du = Command::new("du");
        let size =
            succeed(du.args(["--summarize", "--bytes", "--exclude=usr/bin"]).arg(self.rootfs()));
        size.split_whitespace().next().unwrap().parse().unwrap()
    }

    /// Gives each service an address on the bridge, under its name.
    pub(super) fn connect(&self, services: &[Service]) {
        let mut hosts = "127.0.0.1 localhost\n".to_owned();
        for Service { name, .. } in services {
            let number = self.addresses.get() + 1;
            self.addresses.set(number);
            let (own, switch) = (self.add_namespace(name), unique(SWITCH));
            ip(&format!("-n {switch} link add port{number} type veth peer name eth0 netns {own}"));
            ip(&format!("-n {switch} link set port{number} master bridge0 up"));
            ip(&format!("-n {own} address add 10.89.0.{number}/24 dev eth0"));
            ip(&format!("-n {own} link set eth0 up"));
            ip(&format!("-n {own} link set lo up"));
            hosts.push_str(&format!("10.89.0.{number} {name}\n"));
        }
        fs::write(self.dir().join("hosts"), hosts).unwrap();
    }

    /// Starts a container without capabilities, on a read-only root.
    pub(super) fn run(&self, service: &Service) -> Container<'_> {
        self.runs.set(self.runs.get() + 1);
        let id = unique(&format!("{}-{}", service.name, self.runs.get()));
        let bundle = self.dir().join(&id);
        fs::create_dir(&bundle).unwrap();
        fs::write(bundle.join("config.json"), self.spec(service).to_string()).unwrap();
        let log = File::create(bundle.join("log")).unwrap();
        let mut runc = self.runc();
        runc.args(["run", "--bundle"]).arg(&bundle).arg(&id);
        let runc = runc.stdin(Stdio::null()).stdout(log.try_clone().unwrap()).stderr(log).spawn();
        Container { host: self, id, runc: runc.unwrap() }
    }

    fn spec(&self, service: &Service) -> Value {
        let user = service.user.as_deref().or_else(|| self.image["User"].as_str()).unwrap();
        let ids: Vec<u32> = user.split(':').map(|id| id.parse().unwrap()).collect();
        assert!(!ids.contains(&0), "the container runs as root");
        let mut args = strings(&self.image["Entrypoint"]);
        args.extend(service.command.clone().unwrap_or_else(|| strings(&self.image["Cmd"])));
        let hosts = format!("{}:/etc/hosts:ro", self.dir().join("hosts").display());
        let mut mounts = vec![
            json!({"destination": "/proc", "type": "proc", "source": "proc"}),
            json!({"destination": "/dev", "type": "tmpfs", "source": "tmpfs", "options": ["mode=755"]}),
        ];
        mounts.extend(service.volumes.iter().chain([&hosts]).map(|volume| self.mount(volume)));
        let network = format!("/run/netns/{}", unique(&service.name));
        json!({
            "ociVersion": "1.0.2",
            "root": {"path": self.rootfs(), "readonly": true},
            "process": {
                "user": {"uid": ids[0], "gid": ids[1]},
                "args": args,
                "env": self.image["Env"],
                "cwd": "/",
                "capabilities": {},
                "noNewPrivileges": true,
            },
            "mounts": mounts,
            "linux": {
                "namespaces": [{"type": "pid"}, {"type": "mount"}, {"type": "network", "path": network}],
            },
        })
    }

    fn mount(&self, volume: &str) -> Value {
        let parts: Vec<&str> = volume.split(':').collect();
        let source = self.volume(parts[0]);
        if !source.exists() {
            // As in Docker, a new volume is a copy of the image's directory, with its owner and mode.
            let original = self.rootfs().join(parts[1].trim_start_matches('/'));
            succeed(Command::new("cp").arg("--archive").arg(original).arg(&source));
        }
        let options = ["bind", parts.get(2).unwrap_or(&"rw")];
        json!({"destination": parts[1], "type": "bind", "source": source, "options": options})
    }

    fn rootfs(&self) -> PathBuf {
        self.dir().join("bundle/rootfs")
    }

    /// A runc that ends with the test. The program in the container ends with runc.
    fn runc(&self) -> Command {
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL", "runc", "--root"]).arg(self.dir().join("runc"));
        command
    }

    fn add_namespace(&self, name: &str) -> String {
        let (name, list) = (unique(name), self.dir().join("namespaces"));
        fs::create_dir_all(list.join(&name)).unwrap();
        ip(&format!("netns add {name}"));
        name
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        for entry in fs::read_dir(self.dir().join("namespaces")).into_iter().flatten().flatten() {
            drop(Command::new("ip").args(["netns", "delete"]).arg(entry.file_name()).output());
        }
    }
}

impl Container<'_> {
    pub(super) fn log(&self) -> String {
        fs::read_to_string(self.host.dir().join(&self.id).join("log")).unwrap()
    }

    /// Runs the image's health check.
    pub(super) fn health(&self) -> (Option<i32>, String) {
        let test = strings(&self.host.image["Healthcheck"]["Test"]);
        assert_eq!(test[0], "CMD", "the image has no shell");
        output(self.exec().args(&test[1..]))
    }

    pub(super) fn holdfast(&self, arguments: &[&str]) -> (Option<i32>, String) {
        output(self.exec().arg("holdfast").args(arguments))
    }

    pub(super) fn chatctl(&self, arguments: &[&str]) -> String {
        succeed(self.exec().arg("chatctl").args(arguments))
    }

    pub(super) fn chatctl_in_zone(&self, zone: &str, arguments: &[&str]) -> String {
        let mut command = self.host.runc();
        command.args(["exec", "--env", &format!("TZ={zone}"), &self.id, "chatctl"]);
        succeed(command.args(arguments))
    }

    /// Sends SIGTERM and returns the exit code.
    pub(super) fn stop(mut self) -> Option<i32> {
        succeed(self.host.runc().args(["kill", &self.id, "TERM"]));
        self.runc.wait().unwrap().code()
    }

    fn exec(&self) -> Command {
        let mut command = self.host.runc();
        command.args(["exec", "--env", &format!("HOLDFAST_PASSWORD={PASSWORD}"), &self.id]);
        command
    }
}

impl Drop for Container<'_> {
    fn drop(&mut self) {
        if thread::panicking() {
            eprintln!("--- {}\n{}", self.id, self.log());
        }
        drop(self.host.runc().args(["delete", "--force", &self.id]).output());
        drop(self.runc.kill());
        drop(self.runc.wait());
    }
}
