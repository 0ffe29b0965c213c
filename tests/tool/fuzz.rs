//! `cargo fuzz-all`: builds the fuzz targets with coverage instrumentation and runs each for a while.
//!
//! Invariants:
//! - it needs only stable Rust and a C++ compiler;
//! - the committed corpus is never modified;
//! - a crashing input is saved and reported, and ends the run;
//! - the run also fails if libFuzzer's statistics show that a target was not really fuzzed.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, ExitCode},
    thread,
};

/// Compiler flags that add the coverage instrumentation libFuzzer needs. The stable compiler passes them to LLVM.
const FLAGS: &str = "-Cpasses=sancov-module -Cllvm-args=-sanitizer-coverage-level=4 \
    -Cllvm-args=-sanitizer-coverage-inline-8bit-counters -Cllvm-args=-sanitizer-coverage-pc-table \
    -Cllvm-args=-sanitizer-coverage-trace-compares -Ccodegen-units=1";
const INPUT_BYTES_MAX: usize = 4096;
const MEMORY_MAX_MIB: usize = 1024;
/// Even the smallest parser has more coverage points. Fewer means that instrumentation is missing.
const COVERAGE_MIN: u64 = 50;

/// Run coverage-guided fuzzing on every parser
#[derive(clap::Args, Debug)]
#[command(
    after_help = "To keep a failing input as a regression test, copy it to tests/fuzz/corpus/NAME; `cargo test` runs it."
)]
pub(crate) struct Args {
    /// The time for each target [default: 5]
    #[arg(long)]
    seconds: Option<u64>,
    /// Run reproducibly, from the seeds and the committed corpus only. 0 picks a new seed for each run
    #[arg(long, default_value_t = 0)]
    seed: u32,
    /// List the targets
    #[arg(long)]
    list: bool,
    /// Regenerate the seeds in the corpus
    #[arg(long)]
    seeds: bool,
    /// The targets to fuzz [default: all]
    names: Vec<String>,
}

/// The fuzzer binary and its output directory.
struct Fuzzer {
    program: PathBuf,
    dir: PathBuf,
}

/// Statistics reported by libFuzzer.
#[derive(Debug, Default, Eq, PartialEq)]
struct FuzzStats {
    /// Number of corpus inputs that ran before mutation started.
    read: u64,
    /// Total number of inputs that ran.
    runs: u64,
    /// Coverage points reached.
    coverage: u64,
}

pub(crate) fn main(args: &Args) -> ExitCode {
    match run(args) {
        Ok(()) => ExitCode::SUCCESS,
        Err(problem) => {
            eprintln!("fuzz-all: {problem}");
            ExitCode::FAILURE
        }
    }
}

fn run(args: &Args) -> Result<(), String> {
    let fuzzer = Fuzzer::build()?;
    if args.seeds {
        return fuzzer.run_mode("FUZZ_SEEDS", &corpus()).map(drop);
    }
    let listing = fuzzer.run_mode("FUZZ_LIST", Path::new(""))?;
    let known: Vec<&str> = listing.lines().collect();
    if args.list {
        println!("{listing}");
        return Ok(());
    }
    if let Some(unknown) = args.names.iter().find(|name| !known.contains(&name.as_str())) {
        return Err(format!("unknown target `{unknown}`; use --list to list the targets"));
    }
    let chosen = |name: &&&str| args.names.is_empty() || args.names.iter().any(|n| n == *name);
    let chosen: Vec<&&str> = known.iter().filter(chosen).collect();
    if chosen.is_empty() {
        return Err("there is nothing to fuzz".to_owned());
    }
    // Not every target has a committed corpus, and few parsers are reached from an empty one.
    fuzzer.run_mode("FUZZ_SEEDS", &fuzzer.dir.join("seeds"))?;
    // Each target uses one CPU.
    let fuzzer = &fuzzer;
    let jobs = crate::flags::cpus();
    chosen.chunks(jobs).try_for_each(|names| {
        thread::scope(|scope| {
            let fuzzing: Vec<_> =
                names.iter().map(|name| scope.spawn(move || fuzzer.fuzz(name, args))).collect();
            fuzzing.into_iter().try_for_each(|one| one.join().expect("it does not panic"))
        })
    })
}

fn dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz")
}

fn corpus() -> PathBuf {
    dir().join("corpus")
}

impl Fuzzer {
    fn build() -> Result<Self, String> {
        let host = host()?;
        let target_dir = std::env::var_os("CARGO_TARGET_DIR")
            .map_or_else(|| dir().join("../../target"), PathBuf::from)
            .join("fuzz");
        // Start from the workspace's lock file to get the same dependency versions. Cargo adds the fuzzer's own
        // dependencies.
        fs::copy(dir().join("../../Cargo.lock"), dir().join("Cargo.lock"))
            .map_err(|error| format!("cannot copy Cargo.lock: {error}"))?;
        // With an explicit `--target`, cargo does not apply `RUSTFLAGS` to build scripts, which must not be
        // instrumented.
        let built = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
            .args(["build", "--quiet", "--target", &host, "--target-dir"])
            .arg(&target_dir)
            .current_dir(dir())
            .env("RUSTFLAGS", FLAGS)
            .status()
            .map_err(|error| format!("cannot run cargo: {error}"))?;
        if !built.success() {
            return Err("the fuzzer does not build".to_owned());
        }
        Ok(Self { program: target_dir.join(&host).join("debug/fuzzer"), dir: target_dir })
    }

    /// Runs the fuzzer in a non-fuzzing mode and returns its output.
    fn run_mode(&self, variable: &str, value: &Path) -> Result<String, String> {
        let output = Command::new(&self.program).env(variable, value).output();
        let output = output.map_err(|error| format!("cannot run the fuzzer: {error}"))?;
        if !output.status.success() {
            return Err(String::from_utf8_lossy(&output.stderr).into_owned());
        }
        Ok(String::from_utf8_lossy(&output.stdout).trim_end().to_owned())
    }

    fn fuzz(&self, name: &str, args: &Args) -> Result<(), String> {
        let seconds = args.seconds.unwrap_or(5);
        // libFuzzer adds new inputs to the first directory. With a fixed seed it must start empty, or earlier finds
        // would change the run.
        let new_inputs = self.dir.join(if args.seed == 0 { "corpus" } else { "fresh" }).join(name);
        if args.seed != 0 && new_inputs.exists() {
            fs::remove_dir_all(&new_inputs).map_err(|error| error.to_string())?;
        }
        let crashes = self.dir.join("broken").join(name);
        for dir in [&new_inputs, &crashes] {
            fs::create_dir_all(dir).map_err(|error| error.to_string())?;
        }
        let committed = Some(corpus().join(name)).filter(|dir| dir.exists());
        let output = Command::new(&self.program)
            .env("FUZZ_TARGET", name)
            .arg(format!("-max_total_time={seconds}"))
            .arg(format!("-seed={}", args.seed))
            .arg(format!("-max_len={INPUT_BYTES_MAX}"))
            .arg(format!("-rss_limit_mb={MEMORY_MAX_MIB}"))
            .arg("-timeout=20")
            .arg("-print_final_stats=1")
            .arg(format!("-artifact_prefix={}/", crashes.display()))
            .arg(new_inputs)
            .arg(self.dir.join("seeds").join(name))
            .args(committed)
            .output()
            .map_err(|error| format!("cannot run {}: {error}", self.program.display()))?;
        let stderr = String::from_utf8_lossy(&output.stderr);
        if !output.status.success() {
            let tail: Vec<&str> = stderr.lines().rev().take(60).collect();
            let tail: Vec<&str> = tail.into_iter().rev().collect();
            return Err(format!("{name}: the fuzzer found a crash\n{}", tail.join("\n")));
        }
        let stats = FuzzStats::of(&stderr)
            .ok_or_else(|| format!("{name}: no statistics in the output\n{stderr}"))?;
        stats.check().map_err(|problem| format!("{name}: {problem}: {stats:?}\n{stderr}"))?;
        let FuzzStats { runs, coverage, .. } = stats;
        println!("{name:<18} {runs:>9} inputs in {seconds} s, {coverage} coverage points");
        Ok(())
    }
}

impl FuzzStats {
    /// Parses libFuzzer's output.
    fn of(stderr: &str) -> Option<Self> {
        let (mut stats, mut is_initialized) = (Self::default(), false);
        for line in stderr.lines() {
            if let Some(runs) = line.strip_prefix("stat::number_of_executed_units:") {
                stats.runs = runs.trim().parse().ok()?;
            }
            // `#31	INITED cov: 352 ft: 901 corp: 29/8Kb exec/s: 0 rss: 45Mb`
            let Some((number, rest)) =
                line.strip_prefix('#').and_then(|line| line.split_once('\t'))
            else {
                continue;
            };
            if rest.starts_with("INITED") {
                stats.read = number.parse().ok()?;
                is_initialized = true;
            }
            if let Some(coverage) = rest.split("cov: ").nth(1) {
                stats.coverage = coverage.split(' ').next()?.parse().ok()?;
            }
        }
        (is_initialized && stats.runs > 0).then_some(stats)
    }

    /// Checks that inputs beyond the corpus were tried, and that coverage was recorded.
    fn check(&self) -> Result<(), &'static str> {
        if self.runs <= self.read {
            return Err("only the corpus inputs were run");
        }
        if self.coverage < COVERAGE_MIN {
            return Err("no coverage was recorded");
        }
        Ok(())
    }
}

/// Returns this machine's target triple.
fn host() -> Result<String, String> {
    let output = Command::new("rustc").arg("-vV").output();
    let output = output.map_err(|error| format!("cannot run rustc: {error}"))?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let host = text.lines().find_map(|line| line.strip_prefix("host: "));
    host.map(str::to_owned).ok_or_else(|| "rustc names no host".to_owned())
}

#[cfg(test)]
mod tests {
    use super::FuzzStats;

    const OUTPUT: &str = "\
INFO: Running with entropic power schedule (0xFF, 100).
INFO: Loaded 1 modules   (81234 inline 8-bit counters): 81234 [0x1, 0x2),
#32\tINITED cov: 352 ft: 901 corp: 29/8Kb exec/s: 0 rss: 45Mb
#64\tNEW    cov: 360 ft: 950 corp: 30/8Kb lim: 4096 exec/s: 0 rss: 45Mb L: 9/9 MS: 1 CopyPart-
#5120\tDONE   cov: 361 ft: 960 corp: 31/8Kb lim: 4096 exec/s: 1706 rss: 46Mb
Done 5120 runs in 3 second(s)
stat::number_of_executed_units: 5120
";

    #[test]
    fn libfuzzer_statistics_are_parsed() {
        let stats = FuzzStats::of(OUTPUT).unwrap();
        assert_eq!(stats, FuzzStats { read: 32, runs: 5120, coverage: 361 });
        assert_eq!(stats.check(), Ok(()));
    }

    #[test]
    fn run_without_new_inputs_or_coverage_fails() {
        assert_eq!(FuzzStats::of("Done 5120 runs in 3 second(s)\n"), None);
        assert_eq!(FuzzStats::of(&OUTPUT.replace("5120", "0")), None);
        let idle = FuzzStats::of(&OUTPUT.replace("units: 5120", "units: 32")).unwrap();
        idle.check().unwrap_err();
        let without_coverage = FuzzStats::of(&OUTPUT.replace("cov: 36", "cov: ")).unwrap();
        without_coverage.check().unwrap_err();
    }
}
