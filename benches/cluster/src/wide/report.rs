//! Prints the operations, worst first, and the figures that have a target.

use anyhow::{Result, ensure};
use benches::{Threshold::AtMost, is_full_run, report_line, report_target};

use super::{
    ABSENT_WORD,
    measure::{Measurement, Measurements, Problem},
    table::Class,
};

const WAIT_MS_MAX: f64 = 50.0;
const PAGE_GROWTH_MAX: f64 = 2.0;
const TEAM_GROWTH_MAX: f64 = 12.0;
/// A shorter CPU time is within the error of the baseline, so ratios use this one.
const CPU_MS_MIN: f64 = 0.05;
/// The length at which the report truncates an error.
const ERROR_CHARS_MAX: usize = 300;

/// One row of the table, in both teams.
#[derive(Clone, Copy)]
struct Operation<'a> {
    usual: &'a Measurement,
    tenfold: &'a Measurement,
}

/// Prints the report. A smoke run fails if any call has.
pub(super) fn print(
    usual: &Measurements,
    tenfold: &Measurements,
    one_channel: &Measurements,
) -> Result<()> {
    let both =
        usual.rows.iter().zip(&tenfold.rows).map(|(usual, tenfold)| Operation { usual, tenfold });
    let mut operations: Vec<Operation<'_>> =
        both.filter(|it| it.class() != Class::Untimed || it.problem().is_some()).collect();
    operations.sort_by(|one, other| other.severity().total_cmp(&one.severity()));
    report_line("\nclass    usual ms  tenfold ms  growth   wait ms  operation");
    for operation in &operations {
        report_line(&operation.line());
    }

    report_line("");
    if let Some(elections) = usual.elections.zip(tenfold.elections).map(|(one, other)| one + other)
    {
        report_target("elections", elections as f64, AtMost(0.0), "on three nodes, in both teams");
    }
    let worst = |name, limit, value: &dyn Fn(Operation<'_>) -> Option<f64>| {
        let values = operations.iter().filter_map(|it| Some((value(*it)?, it)));
        if let Some((value, operation)) = values.max_by(|one, other| one.0.total_cmp(&other.0)) {
            report_target(name, value, AtMost(limit), &operation.tenfold.row.name());
        }
    };
    worst("longest extra wait, ms", WAIT_MS_MAX, &|it| it.wait_ms());
    worst("growth of a page or object", PAGE_GROWTH_MAX, &|it| {
        it.growth().filter(|_| it.class() == Class::Page)
    });
    worst("growth of a whole team", TEAM_GROWTH_MAX, &|it| {
        it.growth().filter(|_| it.class() == Class::Team)
    });
    print_ratios(tenfold, one_channel);

    let failures = operations
        .iter()
        .filter(|it| !matches!(it.problem(), None | Some(Problem::NotInBuild)))
        .count();
    report_line(&format!(
        "{} operations, of which {failures} failed or timed out",
        operations.len()
    ));
    ensure!(is_full_run() || failures == 0, "every call of a smoke run must succeed");
    Ok(())
}

/// Compares operations of the tenfold team, which are identified by their notes.
fn print_ratios(tenfold: &Measurements, one_channel: &Measurements) {
    fn find<'a>(team: &'a Measurements, note: &str) -> Option<&'a Measurement> {
        team.rows.iter().find(|it| it.row.note == note && it.cpu_ms.is_some())
    }
    let cpu = |team, note| Some(find(team, note)?.cpu_ms?.max(CPU_MS_MIN));
    let peak = |note| Some(find(tenfold, note)?.peak_bytes / 1e6);
    for (name, values, unit, limit) in [
        (
            "search to one channel",
            cpu(tenfold, ABSENT_WORD).zip(cpu(one_channel, ABSENT_WORD)),
            "ms",
            2.0,
        ),
        (
            "has:link to an absent word",
            cpu(tenfold, "no link").zip(cpu(tenfold, ABSENT_WORD)),
            "ms",
            3.0,
        ),
        ("export to backup", cpu(tenfold, "export").zip(cpu(tenfold, "backup")), "ms", 4.0),
        ("verify to checkpoint, peak", peak("verify").zip(peak("checkpoint")), "MB", 1.1),
        ("export to checkpoint, peak", peak("export").zip(peak("checkpoint")), "MB", 1.1),
    ] {
        if let Some((one, other)) = values {
            report_target(
                name,
                one / other,
                AtMost(limit),
                &format!("{one:.1} and {other:.1} {unit}"),
            );
        }
    }
}

impl<'a> Operation<'a> {
    const fn class(self) -> Class {
        self.tenfold.row.class
    }

    fn problem(self) -> Option<&'a Problem> {
        self.tenfold.problem.as_ref().or(self.usual.problem.as_ref())
    }

    fn growth(self) -> Option<f64> {
        Some(self.tenfold.cpu_ms?.max(CPU_MS_MIN) / self.usual.cpu_ms?.max(CPU_MS_MIN))
    }

    fn wait_ms(self) -> Option<f64> {
        self.tenfold.cpu_ms.filter(|_| self.class() != Class::Outage).map(|_| self.tenfold.wait_ms)
    }

    /// The factor by which the operation misses its targets.
    fn severity(self) -> f64 {
        let growth_max = match self.class() {
            Class::Page => PAGE_GROWTH_MAX,
            Class::Team => TEAM_GROWTH_MAX,
            Class::Exempt | Class::Outage | Class::Untimed => f64::INFINITY,
        };
        let missed = f64::max(
            self.growth().unwrap_or(0.0) / growth_max,
            self.wait_ms().unwrap_or(0.0) / WAIT_MS_MAX,
        );
        if self.problem().is_some() { f64::INFINITY } else { missed }
    }

    fn line(self) -> String {
        let cell = |value: Option<f64>, digits: usize| {
            value.map_or_else(|| "-".to_owned(), |it| format!("{it:.digits$}"))
        };
        let problem = match self.problem() {
            None if self.growth().is_none() => {
                ": NOT RUN, because an earlier call of its block has a problem".to_owned()
            }
            None => String::new(),
            Some(Problem::TimedOut(after)) => format!(": TIMED OUT after {after:?}"),
            Some(Problem::NotInBuild) => ": NOT IN THIS BUILD".to_owned(),
            Some(Problem::Failed(error)) => {
                format!(": FAILED: {:.ERROR_CHARS_MAX$}", error.replace('\n', " "))
            }
        };
        format!(
            "{:<7} {:>9} {:>11} {:>7} {:>9}  {}{problem}",
            format!("{:?}", self.class()).to_lowercase(),
            cell(self.usual.cpu_ms, 2),
            cell(self.tenfold.cpu_ms, 2),
            cell(self.growth(), 1),
            cell(self.wait_ms(), 0),
            self.tenfold.row.name(),
        )
    }
}
