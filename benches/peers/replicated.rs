//! Compares the replicated log with raft-rs over raft-engine. All sync on a majority. Ours runs as an `App`,
//! and with and without shared entries, and raft-rs with and without TLS and the same packing.

use std::{env, path::Path, time::Duration};

use anyhow::Result;
use benches::{
    Threshold::{AtLeast, AtMost},
    filled_log::options,
    interleave, median_of, median_ratio,
    replicated::{At, COMMAND_BYTES, Cluster, Entries, Load, loopback_hosts, start_on},
    report_line, report_target,
    wal::Figures,
};

use crate::{
    namespaces::Network,
    raft_rs::{self, Variant},
    report_figures, report_heading, slow_disk,
};

const ROUNDS: usize = 5;
/// On the capped volume without sharing: the lowest ratio of the rate, the highest of the p99, and the most bytes written
/// per byte.
const CAPPED_TARGETS: [f64; 3] = [0.95, 2.0, 1.1];
/// The lowest ratio to a variant of our own log that should be as fast.
const SAME_TARGET: f64 = 0.97;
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
    /// The numbers of proposals in flight, and for each the target with shared entries, relative to the faster plain raft-rs.
    cases: &'static [(usize, Option<f64>)],
}

const LOOPBACK: Setting = Setting {
    name: "loopback",
    rtt_ms: 0,
    loss: 0.0,
    sync_ms: 0,
    mb_per_s: 0,
    command_bytes: COMMAND_BYTES,
    cases: &[(1, None), (64, Some(1.35)), (512, Some(1.15)), (4_096, Some(1.2))],
};
const REGION: Setting = Setting {
    name: "one region",
    rtt_ms: 1,
    sync_ms: 1,
    mb_per_s: VOLUME_MB_PER_S,
    cases: &[(1, None), (64, Some(1.05)), (512, Some(1.1)), (4_096, Some(1.15))],
    ..LOOPBACK
};
const CAPPED: Setting = Setting {
    name: "capped volume",
    rtt_ms: 0,
    command_bytes: 4 << 10,
    cases: &[(256, None)],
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
        cases: &[(64, None), (512, None)],
        ..REGION
    },
    Setting {
        name: "two regions",
        rtt_ms: 30,
        cases: &[(512, None), (4_096, None)],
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

/// The clusters of one setting: ours through `Replicated` and with and without sharing, the four variants of raft-rs, and any baselines.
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
        highest = highest.max(report_ratios(setting, in_flight, target, &figures));
    }
    let name = format!("replicated, {}, half of the highest rate of raft-rs", setting.name);
    if setting.command_bytes == COMMAND_BYTES && is_selected(&name) {
        systems.measure(&name, Load::Paced(highest / 2.0))?;
    }
    Ok(())
}

/// Returns the rate of the faster plain raft-rs.
fn report_ratios(setting: &Setting, in_flight: usize, target: Option<f64>, figures: &[Vec<Figures>]) -> f64 {
    let [calls, shared, single, inline, thread, tls, packing, baselines @ ..] = figures else { return 0.0 };
    let rate = |rounds: &[Figures]| median_of(rounds, |it| it.per_second);
    let plain = if rate(inline) > rate(thread) { inline } else { thread };
    let report = |name: &str, ours: &[Figures], other: &[Figures], target: Option<f64>| {
        let ratio = median_ratio(ours, other, |it| it.per_second);
        match target {
            Some(target) => report_target(name, ratio, AtLeast(target), ""),
            None => report_line(&format!("{name:<26} {ratio:>10.2}")),
        }
    };
    let ([rate_target, p99_target, written_target], is_capped) = (CAPPED_TARGETS, setting.name == CAPPED.name);
    report("call / TLS and packing", calls, packing, None);
    report("shared / plain raft-rs", shared, plain, target);
    report("shared / TLS and packing", shared, packing, target.map(|_| 1.0));
    report("shared / single", shared, single, (in_flight == 1).then_some(SAME_TARGET));
    report("single / plain raft-rs", single, plain, is_capped.then_some(rate_target));
    report("single / TLS", single, tls, None);
    baselines.iter().for_each(|baseline| report("single / baseline", single, baseline, Some(SAME_TARGET)));
    if is_capped {
        report_target("its p99 / plain raft-rs", median_ratio(single, plain, |it| it.p99_us), AtMost(p99_target), "");
        let written = median_of(single, |it| it.amplification.unwrap_or(f64::NAN));
        report_target("bytes written per byte", written, AtMost(written_target), "");
    }
    rate(plain)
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
            ("ours, exactly-once calls", start_on(hosts(&this)?, dir, segment_bytes, Entries::Calls)?),
            ("ours, shared entries", start_on(hosts(&this)?, dir, segment_bytes, Entries::Shared)?),
            ("ours, single entries", start_on(hosts(&this)?, dir, segment_bytes, Entries::Single)?),
            ("raft-rs, inline syncs", raft_rs::start(hosts(&this)?, dir, Variant::InlineSyncs)?),
            ("raft-rs, a thread for syncs", raft_rs::start(hosts(&this)?, dir, Variant::SyncThread)?),
            ("raft-rs, TLS", raft_rs::start(hosts(&this)?, dir, Variant::Tls)?),
            ("raft-rs, TLS and packing", raft_rs::start(hosts(&this)?, dir, Variant::TlsAndPacking)?),
        ];
        for program in values_of("--baseline=") {
            clusters.push(("baseline", start_on(hosts(program.as_ref())?, dir, segment_bytes, Entries::Single)?));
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
