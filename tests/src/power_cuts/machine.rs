//! The virtual machine of one node. Its network reaches nothing; QEMU forwards one loopback port into it.

use std::{
    fs,
    os::unix::net::UnixListener,
    process::{Child, Command, Stdio},
    sync::{Arc, Mutex, MutexGuard},
    thread,
    time::{Duration, Instant},
};

use super::{
    ALLOCATED_VAR,
    disk::{self, Disk, SEGMENT_BYTES},
};
use crate::{
    cluster::{Cluster, Programs},
    kill_on_exit,
    prerequisites::{program, require},
};

/// Emulation is slow.
const PATIENCE: Duration = Duration::from_mins(3);
/// Frequent checkpoints, so that a short run has many of them, and many segments.
const STORAGE: &str = "[storage]\ncheckpoint_bytes = 262144\nreserve_bytes = 8388608";

#[derive(Debug)]
pub(super) struct Machine {
    /// The node's files and addresses. No process of it runs on the host.
    pub(super) cluster: Cluster,
    pub(super) is_allocated: bool,
    disk: Arc<Mutex<Disk>>,
    running: Option<(Child, thread::JoinHandle<()>)>,
}

impl Machine {
    pub(super) fn new(programs: Programs, file_system: &str, is_allocated: bool) -> Self {
        let cluster = Cluster::init(programs, 1);
        cluster.configure(&format!("{STORAGE}\nsegment_bytes = {SEGMENT_BYTES}"));
        let mut build =
            Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/src/power_cuts/build-image"));
        build
            .arg(std::env::current_exe().unwrap().with_file_name("debian-kernel"))
            .arg(programs.node);
        build.arg(cluster.node_dir(1)).arg(file_system).arg(cluster.dir());
        assert!(
            build.status().unwrap().success(),
            "see `cargo power-cuts --help` for the prerequisites"
        );
        let disk = Disk::new(fs::read(cluster.dir().join("disk")).unwrap());
        Self { cluster, is_allocated, disk: Arc::new(Mutex::new(disk)), running: None }
    }

    pub(super) fn disk(&self) -> MutexGuard<'_, Disk> {
        self.disk.lock().unwrap()
    }

    pub(super) fn power_on(&mut self) {
        let (dir, disk) = (self.cluster.dir(), Arc::clone(&self.disk));
        // The socket does not exist at the first boot.
        drop(fs::remove_file(dir.join("nbd")));
        let listener = UnixListener::bind(dir.join("nbd")).unwrap();
        let server = thread::spawn(move || drop(disk::serve(&disk, listener.accept().unwrap().0)));
        let port = self.cluster.url(1).rsplit(':').next().unwrap();
        fs::write(self.cluster.node_dir(1).join("node.log"), "").unwrap();
        let mut qemu = Command::new(require(program("qemu-system-x86_64", "qemu-system-x86")));
        qemu.current_dir(dir).stdin(Stdio::null());
        qemu.args(
            "-accel tcg -cpu Westmere -m 1024 -nodefaults -display none -no-reboot".split(' '),
        );
        qemu.args(["-kernel", "kernel", "-initrd", "initrd", "-serial", "file:node-1/node.log"]);
        // The kernel passes unknown settings on as environment variables.
        let mode = if self.is_allocated { format!("{ALLOCATED_VAR}=1") } else { String::new() };
        qemu.arg("-append")
            .arg(format!("console=ttyS0 quiet mitigations=off no_timer_check {mode}"));
        qemu.args(["-drive", "if=none,id=disk,format=raw,cache=writeback,file=nbd:unix:nbd"]);
        qemu.args(["-device", "virtio-blk-pci,drive=disk"]);
        qemu.args(["-device", "virtio-net-pci,netdev=net,romfile=", "-netdev"]);
        qemu.arg(format!("user,id=net,restrict=on,hostfwd=tcp:127.0.0.1:{port}-:{port}"));
        self.running = Some((kill_on_exit::start(qemu).unwrap(), server));
    }

    /// Ends the machine, and checks that its node has logged no damage.
    pub(super) fn power_off(&mut self) {
        let (mut qemu, server) = self.running.take().expect("the machine is on");
        qemu.kill().and_then(|()| qemu.wait()).unwrap();
        server.join().unwrap();
        let log = self.cluster.log(1);
        let alarm = log
            .lines()
            .skip_while(|line| !line.contains("the disk is mounted"))
            .find(|line| ["ERROR", "damage", "corrupt"].iter().any(|it| line.contains(it)));
        assert_eq!(alarm, None, "an ordinary power cut is not damage");
    }

    pub(super) async fn wait_until(&self, what: &str, condition: impl Fn(&Self) -> bool) {
        let began = Instant::now();
        while !condition(self) {
            let log = self.cluster.log(1);
            for failure in ["the disk cannot be mounted", "the node has exited"] {
                assert!(!log.contains(failure), "{failure}");
            }
            assert!(began.elapsed() < PATIENCE, "timed out waiting until {what}");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    pub(super) async fn wait_until_ready(&self) {
        self.wait_until("the node leads", |it| it.cluster.log(1).contains("role=Leader")).await;
        self.cluster.ready(1).await;
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        if let Some((qemu, _)) = &mut self.running {
            // It may have exited already.
            drop(qemu.kill().and_then(|()| qemu.wait()));
        }
    }
}
