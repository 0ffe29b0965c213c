//! A cluster's lifetime on real processes, whose clocks libfaketime advances together: `cargo chaos --years N`.
//!
//! ```text
//! site        the nodes, and the operator's commands
//! procedures  the manual's procedures
//! unattended  the run without an operator
//! team        members, a guest, a bot and their admin
//! model       what must be readable, and what must be gone
//! ```

mod model;
mod procedures;
mod site;
mod team;
mod unattended;

use std::{path::PathBuf, time::Duration};

use self::{procedures::Procedure, site::Site, team::Team};
use crate::{cluster::Programs, sim::rng::Rng};

/// The days that pass at once, three times a year. The short period is the month without power.
const PERIODS: [u64; 3] = [180, 30, 155];
const PROCEDURES_PER_PERIOD: usize = 2;

/// The parameters of a run.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The node under test.
    pub programs: Programs,
    /// An older node, with which the cluster begins.
    pub old: Option<Programs>,
    /// The test tool, which is `chatctl`.
    pub tool: Programs,
    /// Whether the cluster is made by `setup` and `join`, and then has no operator.
    pub is_unattended: bool,
    /// Shortens the node certificates of an unattended cluster, as a control that must fail.
    pub certificate_days: Option<u64>,
    /// The length of the run.
    pub years: u64,
    /// The seed of the procedures, the kills and the team's actions.
    pub seed: u64,
    /// Receives a line for each step.
    pub progress: fn(&str),
}

/// Runs the test. This process and its children must take their time from the libfaketime file `clock`.
///
/// # Panics
/// When a check or a step of the manual fails. The nodes' files are then kept.
pub async fn run(options: Options, clock: PathBuf) {
    if options.is_unattended {
        return Box::pin(unattended::run(options, clock)).await;
    }
    let mut rng = Rng::new(options.seed);
    let mut site = Site::found(options, clock, rng.fork()).await;
    let mut team = Team::set_up(&site, rng.fork()).await;
    let (mut deck, mut upgrade) = (Vec::new(), options.old.map(|_| Procedure::Upgrade));
    for year in 1..=options.years {
        for days in PERIODS {
            for _ in 0..PROCEDURES_PER_PERIOD {
                let procedure =
                    upgrade.take().unwrap_or_else(|| Procedure::draw(&mut deck, &site, &mut rng));
                site.report(&team, &format!("{procedure:?}"));
                team.administer(&site).await;
                team.sign_in(&site).await;
                let traffic = procedure.keeps_sessions().then(|| team.start_traffic(&site));
                site.follow(procedure).await;
                if let Some(traffic) = traffic {
                    traffic.stop(&mut team).await;
                }
                team.check(&site).await;
            }
            let off = if days > 31 { Vec::new() } else { site.members.clone() };
            site.report(&team, &format!("{days} days pass with hosts {off:?} off"));
            site.pass_time(days, &off).await;
            team.await_undo_periods(&site, Duration::ZERO).await;
            team.check(&site).await;
        }
        site.report(&team, &format!("the checks of year {year}"));
        site.restart_all().await;
        team.check(&site).await;
        site.chatctl(&["doctor"]).await;
        site.chatctl(&["cluster", "verify"]).await;
        let (copy, owner) = site.restore_backup(1).await;
        team.model.clone().compare(&owner, site.day).await;
        drop(copy);
    }
}
