//! The table at the end of a run.

use benches::{
    Threshold, median_of, median_ratio, report_line, report_target,
    wal::{Figures, format_amplification},
};

#[derive(Default)]
pub(crate) struct Table {
    lines: Vec<String>,
    /// The name, the ratio and the lowest ratio that meets the target.
    targets: Vec<(String, f64, f64)>,
}

impl Table {
    /// Starts a section, and names the baseline of its ratios.
    pub(crate) fn section(&mut self, title: &str, baseline: &str) {
        self.lines.push(format!("\n{title}. Baseline: {baseline}."));
    }

    /// Adds the medians of interleaved rounds of appends.
    pub(crate) fn appends(
        &mut self,
        name: &str,
        ours: &[Figures],
        raw: &[Figures],
        target: Option<f64>,
    ) {
        self.requests(name, "entries", [ours, raw], target);
    }

    /// Adds the medians of interleaved rounds of any requests, and of their baseline.
    pub(crate) fn requests(
        &mut self,
        name: &str,
        unit: &str,
        [ours, raw]: [&[Figures]; 2],
        target: Option<f64>,
    ) {
        let rate = format!("{} {unit}/s", thousands(median_of(ours, |it| it.per_second)));
        let latencies = [median_of(ours, |it| it.p50_us), median_of(ours, |it| it.p99_us)];
        let [p50, p99] = latencies.map(|us| format!("{:.2} ms", us / 1e3));
        let costs = [p50, p99, format_amplification(ours)];
        self.row(name, &rate, &costs, median_ratio(ours, raw, |it| it.per_second), target);
    }

    /// Adds a rate of reading.
    pub(crate) fn reads(&mut self, name: &str, mb_per_s: f64, ratio: f64, target: Option<f64>) {
        self.row(
            name,
            &format!("{} MB/s", thousands(mb_per_s)),
            &Default::default(),
            ratio,
            target,
        );
    }

    fn row(
        &mut self,
        name: &str,
        rate: &str,
        [p50, p99, written]: &[String; 3],
        ratio: f64,
        target: Option<f64>,
    ) {
        self.lines.push(line(name, rate, p50, p99, written, &format!("{ratio:.2}")));
        self.targets.extend(target.map(|target| (name.to_owned(), ratio, target)));
    }

    pub(crate) fn print(&self) {
        if !self.lines.is_empty() {
            report_line(&format!(
                "\n{}",
                line("", "rate", "p50", "p99", "written/byte", "/ baseline")
            ));
            report_line(self.lines.join("\n").trim_start());
        }
    }

    pub(crate) fn check(&self) {
        report_line("");
        for (name, ratio, target) in &self.targets {
            report_target(name, *ratio, Threshold::AtLeast(*target), "");
        }
    }
}

fn line(name: &str, rate: &str, p50: &str, p99: &str, written: &str, ratio: &str) -> String {
    format!("  {name:<28} {rate:>19} {p50:>9} {p99:>9} {written:>12} {ratio:>11}")
}

/// Rounds to three digits, since rounds differ by more, and separates the thousands.
fn thousands(value: f64) -> String {
    let unit = 10_f64.powf((value.log10().floor() - 2.0).max(0.0));
    let mut digits = format!("{:.0}", (value / unit).round() * unit);
    for at in (1..digits.len()).rev().skip(2).step_by(3) {
        digits.insert(at, ',');
    }
    digits
}
