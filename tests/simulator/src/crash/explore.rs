//! Opens and checks every crash state of a history.
//!
//! Invariants:
//! - every acknowledged operation is present, followed by a prefix of the unacknowledged ones;
//! - term, vote and bindings never regress;
//! - a second open finds the same contents;
//! - nothing panics, and no allocation is larger than the largest file;
//! - if every sector holds either its old or its new contents, the log never reports corruption. If a sector holds
//!   garbage or synced data was corrupted, the log may report corruption, but must then modify nothing.

use std::{
    collections::{BTreeMap, HashSet},
    fmt,
};

use wal::{Entry, Error, TailVerdict};

use super::{
    allocations::Allocations,
    contents::Contents,
    corruption::{self, InjectedFault},
    damaged_log::DamagedLog,
    history::{CrashPoint, History, Kind},
    model::{Model, Random, open},
    repair::repair,
    replay_path::{Path, Step},
};
use crate::sim::{
    disk::{SimDisk, UnsyncedItem},
    panics::caught,
};

/// Limits for a crash during the history. 4,096 combinations are twelve sectors, each old or new.
const CRASH_LIMITS: SampleLimits = SampleLimits { exhaustive_max: 4096, samples: 512 };
/// Limits for a crash during recovery.
const RECOVERY_LIMITS: SampleLimits = SampleLimits { exhaustive_max: 64, samples: 16 };
/// In one of this many states, recovery itself is interrupted at every I/O call.
const RECOVERY_SAMPLE: u64 = 200;
/// Maximum number of consecutive interrupted recoveries.
const RECOVERIES_MAX: usize = 2;
/// Number of random corruptions for each sampled crash state.
const FAULTS: u64 = 24;
/// The amount by which an allocation during recovery may exceed the size of the largest file.
const SLACK_BYTES: u64 = 64 * 1024;

/// Limits on the number of crash states that are checked for one power failure.
#[derive(Clone, Copy, Debug)]
pub struct SampleLimits {
    /// All combinations are checked if there are at most this many.
    pub exhaustive_max: usize,
    /// The number of random combinations that are checked otherwise.
    pub samples: usize,
}

/// Explores all crash states of one history.
#[derive(Debug)]
pub struct Explorer<'a> {
    history: &'a History,
    random: Random,
    seen: HashSet<(u64, u64)>,
    /// Number of distinct states checked.
    pub states: u64,
    /// Number of states skipped as duplicates.
    pub repeated: u64,
    /// Number of states for each recovery result, such as "torn tail truncated".
    pub verdicts: BTreeMap<&'static str, u64>,
}

/// An invariant violation.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Violation {
    /// The seed of the history.
    pub seed: u64,
    /// The steps that produced the disk state.
    pub path: Path,
    /// Description of the violation.
    pub what: String,
}

/// The contents that a log may have after a crash.
struct AllowedStates<'a> {
    model: &'a Model,
    kind: Kind,
    candidates: Vec<Contents>,
    /// Additional contents that are allowed if synced data was corrupted.
    undetectable_losses: Vec<Contents>,
    /// Whether two sectors are corrupt. Recovery may then lose any entry, so the check only requires that each
    /// returned entry was written at some time. Term, vote and bindings must still survive, because they are stored
    /// more than twice.
    has_two_corrupt_sectors: bool,
}

/// The result of opening a log.
enum OpenResult {
    Log {
        tail: TailVerdict,
        contents: Contents,
    },
    /// A log that reports lost entries.
    Faulty(TailVerdict, DamagedLog),
    Refused(Error),
}

impl<'a> Explorer<'a> {
    /// Creates an explorer for `history`.
    #[must_use]
    pub fn new(history: &'a History) -> Self {
        Self {
            history,
            random: Random(history.seed().rotate_left(32)),
            seen: HashSet::new(),
            states: 0,
            repeated: 0,
            verdicts: BTreeMap::new(),
        }
    }

    /// Cuts the power at every I/O call.
    ///
    /// # Errors
    /// The first violation.
    pub fn run(&mut self) -> Result<(), Violation> {
        let to_violation = |what| violation(self.history, &Path::default(), what);
        let calls = caught(|| self.history.calls()).map_err(to_violation)?;
        (0..=calls).try_for_each(|call| self.crash_at(call))
    }

    fn crash_at(&mut self, call: u64) -> Result<(), Violation> {
        let CrashPoint { disk, model } = run_until_crash(self.history, call)?;
        let mut allowed = AllowedStates::of(&model, self.history, None);
        let limits = match allowed.kind {
            Kind::Crash | Kind::Garbage => CRASH_LIMITS,
            Kind::Fault => SampleLimits { exhaustive_max: 2, samples: 2 },
        };
        for choices in choices(&disk.unsynced_items(), limits, &mut self.random) {
            let crashed = disk.fork(self.history.seed());
            crashed.crash_with(&choices);
            let path = Path(vec![Step::Crash { call, choices }]);
            if allowed.kind == Kind::Fault {
                for number in 0..FAULTS {
                    let draw = number << 32 | self.random.below(1 << 32);
                    let damaged = crashed.fork(draw);
                    allowed.allow_for(&corruption::inject(&damaged, draw));
                    self.check_state(&damaged, &allowed, &path.then(Step::Fault(draw)))?;
                }
                for draw in corruption::LOSSES {
                    let damaged = crashed.fork(draw);
                    allowed.allow_for(&corruption::inject(&damaged, draw));
                    self.check_state(&damaged, &allowed, &path.then(Step::Fault(draw)))?;
                }
            } else {
                self.check_state(&crashed, &allowed, &path)?;
            }
        }
        Ok(())
    }

    /// Checks a crashed disk, unless the same state was checked before.
    fn check_state(
        &mut self,
        disk: &SimDisk,
        allowed: &AllowedStates<'_>,
        path: &Path,
    ) -> Result<(), Violation> {
        if !self.seen.insert((disk.image(), allowed.model.version())) {
            self.repeated += 1;
            return Ok(());
        }
        self.states += 1;
        let (found, recovered) = check_recovery(self.history, disk, allowed, path)?;
        *self.verdicts.entry(found.verdict()).or_insert(0) += 1;
        if found.contents().is_some_and(|contents| contents.base.0 > 0) {
            *self.verdicts.entry("... with a purged prefix").or_insert(0) += 1;
        }
        if disk.allocated_segments().1 > 0 {
            *self.verdicts.entry("... with an allocated segment").or_insert(0) += 1;
        }
        if found.repair(self.history, disk, allowed, path)? {
            *self.verdicts.entry("... and repaired").or_insert(0) += 1;
        }
        let Some(contents) = found.contents() else { return Ok(()) };
        if path.0.len() <= RECOVERIES_MAX
            && allowed.kind != Kind::Fault
            && self.random.below(RECOVERY_SAMPLE) == 0
        {
            let allowed = AllowedStates::of(allowed.model, self.history, Some(contents.clone()));
            for call in 0..recovered.calls() - disk.calls() {
                self.crash_recovery(disk, &allowed, path, call)?;
            }
        }
        Ok(())
    }

    /// Cuts the power during I/O call `call` of a recovery. The next recovery must find the same contents.
    fn crash_recovery(
        &mut self,
        disk: &SimDisk,
        allowed: &AllowedStates<'_>,
        path: &Path,
        call: u64,
    ) -> Result<(), Violation> {
        let cut = recover_until(self.history, disk, call, path)?;
        for choices in choices(&cut.unsynced_items(), RECOVERY_LIMITS, &mut self.random) {
            let crashed = cut.fork(self.history.seed());
            crashed.crash_with(&choices);
            self.check_state(&crashed, allowed, &path.then(Step::Crash { call, choices }))?;
        }
        Ok(())
    }
}

/// Replays a path, checks the resulting state and returns a description of it.
///
/// # Errors
/// The violation, if there is one.
///
/// # Panics
/// When the path does not belong to the history.
pub fn replay(history: &History, path: &Path) -> Result<String, Violation> {
    let mut followed = Path::default();
    let mut description = Vec::new();
    let mut at: Option<(SimDisk, Model)> = None;
    let (mut expected, mut injected) = (None, None);
    for step in &path.0 {
        let disk = match step {
            Step::Crash { call, choices } => {
                let (cut, model) = match at.take() {
                    None => {
                        let CrashPoint { disk, model } = run_until_crash(history, *call)?;
                        (disk, model)
                    }
                    Some((disk, model)) => {
                        let allowed = AllowedStates::of(&model, history, expected.take());
                        let (found, _) = check_recovery(history, &disk, &allowed, &followed)?;
                        expected = found.contents().cloned();
                        (recover_until(history, &disk, *call, &followed)?, model)
                    }
                };
                for (item, choice) in cut.unsynced_items().iter().zip(choices) {
                    description.push(format!("{:?}: state {choice} of {}", item.what, item.states));
                }
                cut.crash_with(choices);
                (cut.fork(history.seed()), model)
            }
            Step::Fault(draw) => {
                let (disk, model) = at.take().expect("a fault follows a crash");
                injected = Some(corruption::inject(&disk, *draw));
                (disk, model)
            }
        };
        followed = followed.then(step.clone());
        at = Some(disk);
    }
    let (disk, model) = at.expect("a path has a step");
    let mut allowed = AllowedStates::of(&model, history, expected);
    if let Some(injected) = injected {
        allowed.allow_for(&injected);
        description.push(injected.what);
    }
    let checked = check_recovery(history, &disk, &allowed, path);
    let repaired = checked.and_then(|(found, _)| {
        let repaired = found.repair(history, &disk, &allowed, path)?;
        Ok(if repaired { format!("{found}\n... and repaired") } else { found.to_string() })
    });
    match repaired {
        Ok(found) => description.push(found),
        Err(Violation { seed, path, what }) => {
            let what = format!("{}\n{what}", description.join("\n"));
            return Err(Violation { seed, path, what });
        }
    }
    Ok(description.join("\n"))
}

impl<'a> AllowedStates<'a> {
    fn of(model: &'a Model, history: &History, expected: Option<Contents>) -> Self {
        let candidates = expected.map_or_else(|| model.candidates(), |contents| vec![contents]);
        let kind = history.kind();
        // If a crash left garbage while recovery was truncating a torn tail, the next recovery has less evidence,
        // and may find any state that the model allows.
        let undetectable_losses =
            if kind == Kind::Garbage { model.candidates() } else { Vec::new() };
        Self { model, kind, candidates, undetectable_losses, has_two_corrupt_sectors: false }
    }

    /// Accounts for corruption of synced data. If a segment is affected, the last acknowledged batch may be lost
    /// undetectably.
    fn allow_for(&mut self, injected: &InjectedFault) {
        self.undetectable_losses = if injected.corrupt_sectors == 0 {
            Vec::new()
        } else {
            self.model.undetectable_losses()
        };
        self.has_two_corrupt_sectors = injected.corrupt_sectors > 1;
    }

    /// Returns the reason why `found` is not allowed, if any.
    fn violation_in(&self, found: &OpenResult) -> Option<String> {
        let may_report = self.kind != Kind::Crash;
        let (is_allowed, what): (bool, &dyn fmt::Display) = match found {
            OpenResult::Log { contents, .. } if !may_report => {
                (self.candidates.iter().any(|candidate| contents.is_suffix_of(candidate)), contents)
            }
            OpenResult::Log { contents, .. } => {
                (self.allows(contents, |candidate| contents.is_suffix_of(candidate)), contents)
            }
            OpenResult::Faulty(_, damaged_log) if may_report => {
                let recovered = damaged_log.as_contents();
                let is_allowed = match damaged_log.is_tail_uncertain() {
                    true => self.allows_uncertain_tail(&recovered, damaged_log),
                    false => self
                        .allows(&recovered, |candidate| damaged_log.is_damaged_copy_of(candidate)),
                };
                (is_allowed, damaged_log)
            }
            OpenResult::Refused(Error::Damaged { .. }) if may_report => return None,
            OpenResult::Refused(_) if self.kind == Kind::Fault => return None,
            OpenResult::Faulty(..) | OpenResult::Refused(_) => {
                return Some(format!("a plain crash is reported as corruption: {found}"));
            }
        };
        let wrong = || {
            let expected: Vec<_> = self.candidates.iter().map(ToString::to_string).collect();
            format!("{}: {what}\nand not one of\n{}", found.verdict(), expected.join("\n"))
        };
        (!is_allowed).then(wrong)
    }

    /// Whether two sectors are corrupt and each of `entries` was written at its index at some time. Nothing
    /// stricter can be required in that case.
    fn were_all_written<'b>(&self, entries: impl IntoIterator<Item = &'b Entry>) -> bool {
        let written = |entry: &Entry| {
            let all = self.candidates.iter().chain(self.model.past());
            let mut all = all.filter_map(|candidate| candidate.at(entry.index));
            all.any(|other| other == entry)
        };
        self.has_two_corrupt_sectors && entries.into_iter().all(written)
    }

    /// Whether the recovered contents are allowed after corruption. Term, vote and bindings are checked separately
    /// from the entries. They may be newer, because the vote file also stores them. They may be older, if the newer
    /// values were never acknowledged and were lost with their batch.
    fn allows(&self, recovered: &Contents, matches: impl Fn(&Contents) -> bool) -> bool {
        let all = || self.candidates.iter().chain(&self.undetectable_losses);
        let is_known = all().any(|candidate| candidate.hard_state == recovered.hard_state)
            && all().any(|candidate| candidate.bindings == recovered.bindings)
            && all().any(|candidate| recovered.base.0 <= candidate.purge_max);
        is_known
            && (self.were_all_written(&recovered.entries)
                || all().any(|candidate| matches(&recovered.with_entries_of(candidate))))
    }

    /// Like `allows`, for a log whose tail is uncertain. The lost tail may have truncated and replaced the
    /// surviving entries, so earlier contents of the log are allowed too.
    fn allows_uncertain_tail(&self, recovered: &Contents, damaged_log: &DamagedLog) -> bool {
        let all = self.candidates.iter().chain(&self.undetectable_losses).chain(self.model.past());
        let mut all = all.map(|candidate| recovered.with_entries_of(candidate));
        let is_known = self
            .candidates
            .iter()
            .any(|candidate| candidate.bindings == recovered.bindings)
            && self.candidates.iter().any(|candidate| candidate.hard_state == recovered.hard_state)
            && self.candidates.iter().any(|candidate| recovered.base.0 <= candidate.purge_max);
        is_known
            && (self.were_all_written(&recovered.entries)
                || all.any(|candidate| damaged_log.is_damaged_copy_of(&candidate)))
    }
}

/// Opens the log twice and checks both results. Also returns the disk as the first open left it.
fn check_recovery(
    history: &History,
    disk: &SimDisk,
    allowed: &AllowedStates<'_>,
    path: &Path,
) -> Result<(OpenResult, SimDisk), Violation> {
    let to_violation = |what| violation(history, path, what);
    let first = disk.fork(history.seed());
    let (opened, largest_bytes) =
        Allocations::largest(|| caught(|| open_and_read(history, &first)));
    let found = opened.map_err(to_violation)?;
    if let Some(violation_in) = allowed.violation_in(&found) {
        return Err(to_violation(violation_in));
    }
    let bound = first.largest_file() + SLACK_BYTES;
    if largest_bytes as u64 > bound {
        return Err(to_violation(format!(
            "opening allocated {largest_bytes} bytes at once, above {bound}"
        )));
    }
    let again = first.fork(history.seed());
    again.crash();
    let image = again.image();
    let second = caught(|| open_and_read(history, &again)).map_err(to_violation)?;
    match (&found, &second) {
        (OpenResult::Log { contents, .. }, OpenResult::Log { contents: second, .. })
            if contents == second => {}
        (OpenResult::Faulty(_, damaged_log), OpenResult::Faulty(_, second))
            if damaged_log == second => {}
        (OpenResult::Refused(Error::Damaged { .. }), OpenResult::Refused(_))
            if image == disk.image() => {}
        (OpenResult::Refused(Error::Io { .. }), OpenResult::Refused(Error::Io { .. })) => {}
        // After a clean shutdown, the first open trusts the last segment's footer, while the second one scans the
        // segment. The scan may report more damage: it rejects a whole batch of which the first open could read
        // single entries, and it cannot rule out that more data followed.
        (
            OpenResult::Log { tail: TailVerdict::Stopped, .. }
            | OpenResult::Faulty(TailVerdict::Stopped, _),
            second @ (OpenResult::Refused(_) | OpenResult::Faulty(..)),
        ) if allowed.kind == Kind::Fault && allowed.violation_in(second).is_none() => {}
        (_, second) => {
            return Err(to_violation(format!("first {found}\nand then {second}")));
        }
    }
    Ok((found, first))
}

/// Opens the log and reads all its entries.
fn open_and_read(history: &History, disk: &SimDisk) -> OpenResult {
    let opened = open(disk, history.options()).and_then(|(log, recovery)| {
        // Entry bodies covered by a footer are verified only when read.
        let is_crash = history.kind() == Kind::Crash;
        assert!(
            !is_crash || recovery.rebuilt.is_empty(),
            "a plain crash lost a metadata file: {recovery:?}"
        );
        let damaged_log = DamagedLog::read(&log, &recovery)?;
        if !damaged_log.is_intact() {
            return Ok(OpenResult::Faulty(recovery.tail, damaged_log));
        }
        let contents = Contents::try_of(&log, &recovery)?;
        Ok(OpenResult::Log { tail: recovery.tail, contents })
    });
    opened.unwrap_or_else(OpenResult::Refused)
}

fn run_until_crash(history: &History, call: u64) -> Result<CrashPoint, Violation> {
    let path = Path(vec![Step::Crash { call, choices: Vec::new() }]);
    caught(|| history.run_until_crash(Some(call))).map_err(|what| violation(history, &path, what))
}

/// Runs recovery on a copy of `disk`, cuts the power during I/O call `call`, and returns the copy.
fn recover_until(
    history: &History,
    disk: &SimDisk,
    call: u64,
    path: &Path,
) -> Result<SimDisk, Violation> {
    let cut = disk.fork(history.seed());
    cut.cut_power_after(call);
    cut.set_garbage(history.kind() == Kind::Garbage);
    let opened = caught(|| drop(open_and_read(history, &cut)));
    opened.map_err(|what| {
        violation(history, &path.then(Step::Crash { call, choices: vec![] }), what)
    })?;
    Ok(cut)
}

/// Returns all combinations of sector states that a crash can leave, or a sample if there are too many.
#[must_use]
pub fn choices(
    unsynced_items: &[UnsyncedItem],
    SampleLimits { exhaustive_max, samples }: SampleLimits,
    random: &mut Random,
) -> Vec<Vec<usize>> {
    let states = || unsynced_items.iter().map(|item| item.states);
    let product = states().try_fold(1_usize, usize::checked_mul);
    if product.is_some_and(|product| product <= exhaustive_max) {
        return states().fold(vec![vec![]], |all, states| {
            let longer = |choices: Vec<usize>| {
                (0..states).map(move |state| choices.iter().copied().chain([state]).collect())
            };
            all.into_iter().flat_map(longer).collect()
        });
    }
    let old = states().map(|_| 0).collect();
    let new = states().map(|states| states - 1).collect();
    let draws = (0..samples).map(|_| {
        // Real crashes often keep almost all or almost nothing, which a fair coin per sector would rarely produce.
        let keep_percent = [10, 50, 90][random.index_below(3)];
        let state = |states: usize| match random.below(100) < keep_percent {
            true => random.index_below(states),
            false => 0,
        };
        states().map(state).collect()
    });
    let draws: Vec<_> = draws.collect();
    [old, new].into_iter().chain(draws).collect()
}

fn violation(history: &History, path: &Path, what: String) -> Violation {
    Violation { seed: history.seed(), path: path.clone(), what }
}

impl OpenResult {
    /// Repairs the lost entries, if their true contents are known. Returns false if there is nothing to repair.
    fn repair(
        &self,
        history: &History,
        disk: &SimDisk,
        allowed: &AllowedStates<'_>,
        path: &Path,
    ) -> Result<bool, Violation> {
        let Self::Faulty(_, damaged_log) = self else { return Ok(false) };
        // With two corrupt sectors, the true contents may be unrecoverable.
        if allowed.has_two_corrupt_sectors {
            return Ok(false);
        }
        let recovered = damaged_log.as_contents();
        let past = if damaged_log.is_tail_uncertain() { allowed.model.past() } else { &[] };
        let all = allowed.candidates.iter().chain(&allowed.undetectable_losses).chain(past);
        let mut all = all.map(|candidate| recovered.with_entries_of(candidate));
        let candidate = all.find(|candidate| damaged_log.is_damaged_copy_of(candidate));
        let truth = candidate.expect("the recovered contents passed the check");
        let disk = disk.fork(history.seed());
        let repaired = caught(|| repair(history, &disk, &truth)).and_then(|repaired| repaired);
        repaired.map_err(|what| violation(history, path, format!("{damaged_log}\n{what}")))?;
        Ok(true)
    }

    const fn contents(&self) -> Option<&Contents> {
        match self {
            Self::Log { contents, .. } => Some(contents),
            Self::Faulty(..) | Self::Refused(_) => None,
        }
    }

    fn verdict(&self) -> &'static str {
        match self {
            Self::Log { tail: TailVerdict::Stopped, .. } => "clean shutdown",
            Self::Log { tail: TailVerdict::CleanEnd, .. } => "clean end",
            Self::Log { tail: TailVerdict::Torn { .. }, .. } => "torn tail truncated",
            Self::Log { tail: TailVerdict::Unknown, .. } => "end unknown",
            Self::Faulty(_, damaged_log) => damaged_log.verdict(),
            Self::Refused(Error::Damaged { .. }) => "refused: damaged",
            Self::Refused(_) => "refused: unreadable",
        }
    }
}

impl fmt::Display for OpenResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Log { contents, .. } => write!(f, "{}: {contents}", self.verdict()),
            Self::Faulty(_, damaged_log) => write!(f, "{}: {damaged_log}", self.verdict()),
            Self::Refused(error) => write!(f, "{}: {error}", self.verdict()),
        }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, path, what } = self;
        write!(f, "seed {seed}, state {path}: {what}\n  replay: cargo crash-states --seed {seed}")?;
        write!(f, " --state {path}")
    }
}
