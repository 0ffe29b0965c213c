//! Compares the replicated log with raft-rs over raft-engine. Both sync on a majority, but only ours encrypts.

use std::{env, path::Path, time::Duration};

use anyhow::Result;
use benches::{
    Threshold::{AtLeast, AtMost},
    filled_log::options,
    interleave, median_of, median_ratio,
    replicated::{At, COMMAND_BYTES, Cluster, Load, loopback_hosts, start_on},
    report_line, report_target,
    wal::Figures,
};

use crate::{
    namespaces::Network,
    raft_rs::{self, Syncs},
    report_figures, report_heading, slow_disk,
};

const ROUNDS: usize = 5;
/// The highest ratio of CPU time per entry, on loopback with 4,096 in flight.
const CPU_TARGET: f64 = 1.15;
/// The highest ratio of the p99, and the most bytes written per byte, on the capped volume.
const P99_TARGET: f64 = 1.5;
const AMPLIFICATION_TARGET: f64 = 1.1;
/// A common limit of cloud volumes.
const VOLUME_MB_PER_S: u64 = 125;
/// At that limit, a round writes three times as much as the spare segments hold.
const ROUND: Duration = Duration::from_secs(3);

/// A network, a disk and a size of commands, which are the same for all systems.
struct Setting {
    name: &'static str,
    /// The round-trip time, or 0 for loopback.
    rtt_ms: u64,
    loss: f64,
    /// The time that is added to each sync.
    sync_ms: u64,
    /// The limit of each node's writes, or 0 for none.
    mb_per_s: u64,
    command_bytes: usize,
    /// The numbers of proposals in flight, and the target for each.
    cases: &'static [(usize, Option<f64>)],
}

const LOOPBACK: Setting = Setting {
    name: "loopback",
    rtt_ms: 0,
    loss: 0.0,
    sync_ms: 0,
    mb_per_s: 0,
    command_bytes: COMMAND_BYTES,
    cases: &[(1, Some(0.85)), (64, Some(0.95)), (512, Some(0.95)), (4_096, Some(0.95))],
};
const REGION: Setting = Setting {
    name: "one region",
    rtt_ms: 1,
    sync_ms: 1,
    mb_per_s: VOLUME_MB_PER_S,
    cases: &[(1, Some(0.98)), (64, Some(1.0)), (512, Some(1.0)), (4_096, Some(0.9))],
    ..LOOPBACK
};
const CAPPED: Setting = Setting {
    name: "capped volume",
    rtt_ms: 0,
    command_bytes: 4 << 10,
    cases: &[(256, Some(1.1))],
    ..REGION
};
const SETTINGS: [Setting; 7] = [
    LOOPBACK,
    Setting {
        name: "loopback with 16 KiB",
        command_bytes: 16 << 10,
        cases: &[(16, None), (256, None)],
        ..LOOPBACK
    },
    CAPPED,
    REGION,
    Setting {
        name: "slow volume",
        sync_ms: 4,
        cases: &[(64, Some(1.0)), (512, Some(1.0))],
        ..REGION
    },
    Setting {
        name: "two regions",
        rtt_ms: 30,
        cases: &[(512, Some(1.0)), (4_096, Some(1.0))],
        ..REGION
    },
    Setting {
        name: "lossy link",
        rtt_ms: 100,
        loss: 0.001,
        cases: &[(512, None), (4_096, None)],
        ..REGION
    },
];

/// The clusters of one setting: ours, the two variants of raft-rs, and any baselines.
struct Systems {
    clusters: Vec<(&'static str, Cluster)>,
    _network: Option<Network>,
}

pub fn compare(dir: &Path, is_selected: impl Fn(&str) -> bool) -> Result<()> {
    SETTINGS.iter().try_for_each(|setting| compare_in(setting, dir, &is_selected))
}

fn compare_in(setting: &Setting, dir: &Path, is_selected: impl Fn(&str) -> bool) -> Result<()> {
    let name = |in_flight: usize| format!("replicated, {}, {in_flight} in flight", setting.name);
    let cases: Vec<_> = setting.cases.iter().filter(|case| is_selected(&name(case.0))).collect();
    if cases.is_empty() {
        return Ok(());
    }
    let (mut systems, mut highest) = (Systems::start(setting, dir)?, 0.0_f64);
    for &(in_flight, target) in cases {
        let figures =
            systems.measure(&name(in_flight), Load::Proposals(in_flight, setting.command_bytes))?;
        let rate = |at: usize| median_of(&figures[at], |it| it.per_second);
        let faster = if rate(1) > rate(2) { 1 } else { 2 };
        highest = highest.max(rate(faster));
        let ratio = median_ratio(&figures[0], &figures[faster], |it| it.per_second);
        match target {
            Some(target) => report_target("ours / the faster raft-rs", ratio, AtLeast(target), ""),
            None => report_line(&format!("ours / the faster raft-rs  {ratio:>10.2}")),
        }
        if (setting.name, in_flight) == (LOOPBACK.name, 4_096) {
            let ratio = median_ratio(&figures[0], &figures[faster], |it| it.cpu_us);
            report_target("the same for CPU time", ratio, AtMost(CPU_TARGET), "");
        } else if setting.name == CAPPED.name {
            let ratio = median_ratio(&figures[0], &figures[faster], |it| it.p99_us);
            report_target("the same for the p99", ratio, AtMost(P99_TARGET), "");
            let written = median_of(&figures[0], |it| it.amplification.unwrap_or(f64::NAN));
            report_target("bytes written per byte", written, AtMost(AMPLIFICATION_TARGET), "");
        }
    }
    let name = format!("replicated, {}, half of the highest rate of raft-rs", setting.name);
    if setting.command_bytes == COMMAND_BYTES && is_selected(&name) {
        systems.measure(&name, Load::Paced(highest / 2.0))?;
    }
    Ok(())
}

impl Systems {
    fn start(setting: &Setting, dir: &Path) -> Result<Self> {
        let rtt = Duration::from_millis(setting.rtt_ms);
        let mut network =
            (!rtt.is_zero()).then(|| Network::start(rtt, setting.loss)).transpose()?;
        let mut hosts = |program: &Path| {
            let mut hosts = match &mut network {
                Some(network) => network.hosts(program),
                None => loopback_hosts(program)?,
            };
            for host in &mut hosts {
                host.command.env(slow_disk::DELAY_VARIABLE, setting.sync_ms.to_string());
                host.command.env(slow_disk::RATE_VARIABLE, setting.mb_per_s.to_string());
            }
            anyhow::Ok(hosts)
        };
        let (this, segment_bytes) = (env::current_exe()?, options().segment_bytes);
        let mut clusters = vec![
            ("ours", start_on(hosts(&this)?, dir, segment_bytes)?),
            ("raft-rs, inline syncs", raft_rs::start(hosts(&this)?, dir, Syncs::Inline)?),
            ("raft-rs, a thread for syncs", raft_rs::start(hosts(&this)?, dir, Syncs::OnThread)?),
        ];
        for program in values_of("--baseline=") {
            clusters.push(("baseline", start_on(hosts(program.as_ref())?, dir, segment_bytes)?));
        }
        clusters.iter().for_each(|(_, cluster)| cluster.settle());
        Ok(Self { clusters, _network: network })
    }

    /// Runs interleaved rounds, prints their medians, and returns the rounds of each system.
    fn measure(&mut self, name: &str, load: Load) -> Result<Vec<Vec<Figures>>> {
        let rounds = values_of("--rounds=").next().map_or(Ok(ROUNDS), |rounds| rounds.parse())?;
        let figures = interleave(rounds, self.clusters.len(), |at| {
            let figures = self.clusters[at].1.run(At::Leader, load, ROUND);
            self.clusters[at].1.settle();
            figures
        })?;
        report_heading(name);
        for ((name, _), rounds) in self.clusters.iter().zip(&figures) {
            report_figures(name, rounds);
        }
        Ok(figures)
    }
}

fn values_of(prefix: &str) -> impl Iterator<Item = String> {
    env::args().filter_map(move |argument| argument.strip_prefix(prefix).map(str::to_owned))
}
