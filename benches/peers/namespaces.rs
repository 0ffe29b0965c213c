//! A network with delay and loss: a namespace for each node, and a relay of IP packets between their TUN devices.
//!
//! The relay treats TCP and UDP alike, and needs no netem. A namespace has no other device, so no packet can leave the
//! network. It has no name either, and ends with the benchmark.

use std::{
    collections::VecDeque,
    fs::File,
    io::{ErrorKind, Read as _, Write as _},
    net::Ipv4Addr,
    os::fd::{AsFd as _, AsRawFd as _, FromRawFd as _, IntoRawFd as _},
    path::Path,
    process::{self, Command},
    sync::{Arc, Weak},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use benches::replicated::{Host, NODES};
use nix::{
    poll::{PollFd, PollFlags, ppoll},
    sched::{CloneFlags, unshare},
    sys::prctl::set_timerslack,
};

const MTU: u16 = 1_500;
const DEVICE: &str = "peers";
/// The packets that a device holds while the relay waits for a CPU, and that the relay delays. More are dropped.
const QUEUED_MAX: usize = 16_384;
/// The packets that are read from one device before the due ones are delivered.
const READS_MAX: usize = 64;
/// The interval at which an idle relay checks whether its network was dropped.
const IDLE_WAIT: Duration = Duration::from_millis(100);
/// The offset of the destination address's last byte in an IPv4 header.
const DESTINATION_AT: usize = 19;

pub struct Network {
    namespaces: Arc<Vec<File>>,
    last_port: u16,
}

impl Network {
    /// Starts a network that loses this share of the packets.
    pub fn start(rtt: Duration, loss: f64) -> Result<Self> {
        // A new namespace applies only to the thread that creates it.
        let create = |node| thread::spawn(move || create_host(node)).join().expect("no panic");
        let (namespaces, devices): (Vec<_>, Vec<_>) =
            (0..NODES).map(create).collect::<Result<_>>()?;
        let namespaces = Arc::new(namespaces);
        let network = Arc::downgrade(&namespaces);
        thread::spawn(move || relay(&devices, rtt / 2, loss, &network).expect("the relay works"));
        Ok(Self { namespaces, last_port: 7_000 })
    }

    /// Returns the hosts for one more cluster.
    pub fn hosts(&mut self, program: &Path) -> Vec<Host> {
        self.last_port += 1;
        let host = |(node, namespace): (usize, &File)| {
            let mut command = Command::new("nsenter");
            let path = format!("/proc/{}/fd/{}", process::id(), namespace.as_raw_fd());
            command.arg(format!("--net={path}")).arg(program);
            Host { address: (address(node), self.last_port).into(), command }
        };
        self.namespaces.iter().enumerate().map(host).collect()
    }
}

fn address(node: usize) -> Ipv4Addr {
    Ipv4Addr::new(10, 83, 0, node as u8 + 1)
}

/// Moves this thread to a new namespace, and returns that with its device.
fn create_host(node: usize) -> Result<(File, File)> {
    unshare(CloneFlags::CLONE_NEWNET)
        .context("cannot create a network namespace; run as root, or select `loopback`")?;
    let mut config = tun::Configuration::default();
    config.tun_name(DEVICE).address(address(node)).netmask((255, 255, 255, 0)).mtu(MTU).up();
    let device = tun::create(&config).context("cannot create a TUN device")?;
    device.set_nonblock()?;
    let mut ip = Command::new("ip");
    ip.args(["link", "set", DEVICE, "txqueuelen", &QUEUED_MAX.to_string()]);
    ensure!(ip.status().context("cannot run `ip`; install iproute2")?.success(), "{ip:?} failed");
    // SAFETY: `into_raw_fd` passes on the ownership of an open descriptor.
    let device = unsafe { File::from_raw_fd(device.into_raw_fd()) };
    Ok((File::open("/proc/thread-self/ns/net")?, device))
}

fn relay(devices: &[File], delay: Duration, loss: f64, network: &Weak<Vec<File>>) -> Result<()> {
    set_timerslack(1)?;
    let mut polled: Vec<_> =
        devices.iter().map(|device| PollFd::new(device.as_fd(), PollFlags::POLLIN)).collect();
    let mut delayed = VecDeque::<(Instant, &File, Vec<u8>)>::new();
    let (mut random, mut packet) = (fastrand::Rng::with_seed(1), [0; MTU as usize]);
    while network.strong_count() > 0 {
        let wait = delayed.front().map(|(due, ..)| due.saturating_duration_since(Instant::now()));
        ppoll(&mut polled, Some(wait.unwrap_or(IDLE_WAIT).into()), None)?;
        let now = Instant::now();
        for (mut device, _) in devices.iter().zip(&polled).filter(|(_, it)| it.any() == Some(true))
        {
            for _ in 0..READS_MAX {
                let size = match device.read(&mut packet) {
                    Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                    size => size?,
                };
                let is_ipv4 = packet[0] >> 4 == 4;
                let to = devices.get(usize::from(packet[DESTINATION_AT].wrapping_sub(1)));
                if let Some(to) = to
                    && is_ipv4
                    && random.f64() >= loss
                    && delayed.len() < QUEUED_MAX
                {
                    delayed.push_back((now + delay, to, packet[..size].to_vec()));
                }
            }
        }
        while let Some((_, mut to, packet)) = delayed.pop_front_if(|(due, ..)| *due <= now) {
            to.write_all(&packet)?;
        }
    }
    Ok(())
}
