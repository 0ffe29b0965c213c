//! The state of the simulated disk: names, files and pending faults.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, ErrorKind},
    sync::Arc,
};

use super::{
    Call, Fault, ItemKind, UnsyncedItem, eio,
    inode::{CrashVersion, Inode, Unsynced},
    random::{Random, hash, mix},
};

#[derive(Clone, Debug)]
pub(super) struct Volume {
    pub(super) random: Random,
    /// The generation of the process that may use the disk.
    pub(super) process: u64,
    /// The files by inode number. Copies of the disk share a file until one of them writes to it.
    pub(super) files: BTreeMap<u64, Arc<Inode>>,
    next_inode: u64,
    /// The directory as a process sees it. `durable_names` is the directory as of its last sync.
    pub(super) names: BTreeMap<Arc<str>, u64>,
    durable_names: BTreeMap<Arc<str>, u64>,
    /// Each inode that a name has referred to since the last directory sync. `None` means that it was removed.
    unsynced_names: BTreeMap<Arc<str>, Vec<Option<u64>>>,
    pub(super) locks: BTreeSet<String>,
    pub(super) calls: u64,
    pub(super) garbage: bool,
    /// The size of a logical sector, in sectors of 512 bytes.
    pub(super) sector_span: u64,
    pub(super) capacity: Option<u64>,
    pub(super) power_cut: Option<u64>,
    /// For each kind of call, the pending fault and the number of calls that succeed before it.
    pub(super) pending_faults: BTreeMap<Call, (u64, Fault)>,
}

/// The outcome of a call.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum CallOutcome {
    Succeeds,
    /// The power fails during the call. The crash decides which of its effects survive.
    PowerCut,
    Fails(Fault),
}

impl Volume {
    pub(super) const fn new(seed: u64) -> Self {
        Self {
            random: Random(seed),
            process: 0,
            files: BTreeMap::new(),
            next_inode: 0,
            names: BTreeMap::new(),
            durable_names: BTreeMap::new(),
            unsynced_names: BTreeMap::new(),
            locks: BTreeSet::new(),
            calls: 0,
            garbage: false,
            sector_span: 1,
            capacity: None,
            power_cut: None,
            pending_faults: BTreeMap::new(),
        }
    }

    pub(super) fn end_process(&mut self) {
        self.process += 1;
        self.locks.clear();
        self.clear_faults();
    }

    pub(super) fn clear_faults(&mut self) {
        self.power_cut = None;
        self.pending_faults.clear();
    }

    /// Simulates a power failure, choosing randomly which unsynced data survives.
    pub(super) fn crash(&mut self) {
        let mut random = self.random;
        // Real crashes often keep almost all or almost nothing, which a fair coin per sector would rarely produce.
        let keep_percent = [0, 10, 50, 90, 100][random.below(5)];
        let garbage = self.garbage;
        let mut draw = |what, versions| {
            if what == Some(Unsynced::Sector) && garbage && random.below(4) == 0 {
                return CrashVersion::Garbage(random.next());
            }
            if random.below(100) >= keep_percent {
                return CrashVersion::Old;
            }
            let last = versions - 1;
            CrashVersion::Version(if random.below(4) == 0 { random.below(versions) } else { last })
        };
        self.crash_names(&mut |versions| draw(None, versions));
        self.drop_unreachable();
        self.crash_files(&mut |what, versions| draw(Some(what), versions));
        self.random = random;
    }

    /// Simulates a power failure with the given outcome for each item of [`Volume::unsynced_items`].
    pub(super) fn crash_with(&mut self, choices: &[usize]) {
        let mut random = self.random;
        let mut choices = choices.iter().copied();
        let mut choose = |versions| match choices.next().expect("one choice per unsynced item") {
            0 => CrashVersion::Old,
            n if n <= versions => CrashVersion::Version(n - 1),
            _ => CrashVersion::Garbage(random.next()),
        };
        self.crash_names(&mut choose);
        self.crash_files(&mut |_, versions| choose(versions));
        assert!(choices.next().is_none(), "more choices than unsynced items");
        self.drop_unreachable();
        self.random = random;
    }

    /// Returns every unsynced item, with the number of states that a crash may leave it in.
    pub(super) fn unsynced_items(&self) -> Vec<UnsyncedItem> {
        let named = self.unsynced_names.iter().map(|(name, states)| UnsyncedItem {
            what: ItemKind::Name(name.to_string()),
            states: 1 + states.len(),
        });
        let mut all: Vec<_> = named.collect();
        let garbage = usize::from(self.garbage);
        for (&file, inode) in &self.files {
            let (sectors, lens) = inode.unsynced_items(self.sector_span);
            all.extend(sectors.into_iter().map(|(number, versions)| UnsyncedItem {
                what: ItemKind::Sector { file, number },
                states: 1 + versions + garbage,
            }));
            if lens > 0 {
                all.push(UnsyncedItem { what: ItemKind::Length { file }, states: 1 + lens });
            }
        }
        all
    }

    fn crash_names(&mut self, keep: &mut impl FnMut(usize) -> CrashVersion) {
        self.end_process();
        for (name, states) in std::mem::take(&mut self.unsynced_names) {
            if let CrashVersion::Version(number) = keep(states.len()) {
                match states[number] {
                    Some(inode) => self.durable_names.insert(name, inode),
                    None => self.durable_names.remove(&name),
                };
            }
        }
        self.names.clone_from(&self.durable_names);
    }

    fn crash_files(&mut self, keep: &mut impl FnMut(Unsynced, usize) -> CrashVersion) {
        for file in
            self.files.values_mut().filter(|file| !(file.is_synced() && file.has_no_lost_writes()))
        {
            Arc::make_mut(file).crash(self.sector_span, keep);
        }
    }

    fn drop_unreachable(&mut self) {
        let reachable: BTreeSet<u64> = self.names.values().copied().collect();
        self.files.retain(|inode, _| reachable.contains(inode));
    }

    /// Returns a hash of the durable contents. Valid only while everything is synced.
    pub(super) fn image(&self) -> u64 {
        let files =
            self.names.iter().filter_map(|(name, inode)| Some((name, self.files.get(inode)?)));
        let images = files.map(|(name, file)| mix(hash(name.as_bytes()) ^ mix(file.image())));
        images.fold(0, |all, image| all ^ image)
    }

    /// Counts a call and decides its outcome. Every I/O call starts here.
    pub(super) fn enter(&mut self, process: u64, call: Call) -> io::Result<CallOutcome> {
        if process != self.process {
            return Err(io::Error::other("this process is dead"));
        }
        let number = self.calls;
        self.calls += 1;
        if let Some(cut) = self.power_cut
            && number >= cut
        {
            // The interrupted call may still take effect; later calls do not.
            return if number == cut { Ok(CallOutcome::PowerCut) } else { Err(power_is_off()) };
        }
        match self.pending_faults.get_mut(&call) {
            Some((0, fault)) => {
                let fault = *fault;
                self.pending_faults.remove(&call);
                Ok(CallOutcome::Fails(fault))
            }
            Some((left, _)) => {
                *left -= 1;
                Ok(CallOutcome::Succeeds)
            }
            None => Ok(CallOutcome::Succeeds),
        }
    }

    pub(super) fn create(&mut self, name: &str) -> u64 {
        let inode = self.next_inode;
        self.next_inode += 1;
        self.files.insert(inode, Arc::default());
        self.set_name(name, Some(inode));
        inode
    }

    pub(super) fn set_name(&mut self, name: &str, inode: Option<u64>) {
        let name = Arc::<str>::from(name);
        self.unsynced_names.entry(Arc::clone(&name)).or_default().push(inode);
        match inode {
            Some(inode) => self.names.insert(name, inode),
            None => self.names.remove(&name),
        };
    }

    pub(super) fn sync_names(&mut self) {
        self.durable_names.clone_from(&self.names);
        self.unsynced_names.clear();
    }

    pub(super) fn lose(&mut self, name: &str) {
        self.names.remove(name);
        self.durable_names.remove(name);
        self.unsynced_names.remove(name);
    }

    /// Whether this file, or a new one, fits with `allocated` bytes.
    pub(super) fn has_space(&self, inode: Option<u64>, allocated: u64) -> bool {
        self.capacity.is_none_or(|capacity| self.allocated_bytes(inode) + allocated <= capacity)
    }

    /// Returns the bytes allocated by all files except `without`.
    pub(super) fn allocated_bytes(&self, without: Option<u64>) -> u64 {
        let others = self.names.values().filter(|&&other| Some(other) != without);
        others.filter_map(|other| self.files.get(other)).map(|file| file.allocated).sum()
    }

    pub(super) fn file(&self, inode: u64) -> io::Result<&Inode> {
        self.files.get(&inode).map(|file| &**file).ok_or_else(|| ErrorKind::NotFound.into())
    }

    pub(super) fn file_mut(&mut self, inode: u64) -> io::Result<&mut Inode> {
        self.files.get_mut(&inode).map(Arc::make_mut).ok_or_else(|| ErrorKind::NotFound.into())
    }

    pub(super) fn named(&self, name: &str) -> Option<&Inode> {
        self.files.get(self.names.get(name)?).map(|file| &**file)
    }

    pub(super) fn named_mut(&mut self, name: &str) -> Option<&mut Inode> {
        self.files.get_mut(self.names.get(name)?).map(Arc::make_mut)
    }
}

impl CallOutcome {
    /// Converts the outcome to the result that the caller sees.
    pub(super) fn into_result(self) -> io::Result<()> {
        match self {
            Self::Succeeds => Ok(()),
            Self::PowerCut => Err(power_is_off()),
            Self::Fails(fault) => Err(fault.error()),
        }
    }
}

fn power_is_off() -> io::Error {
    io::Error::other("the power is off")
}

impl Fault {
    fn error(self) -> io::Error {
        match self {
            Self::Full => ErrorKind::StorageFull.into(),
            // A silent fault that does not apply to this kind of call becomes a plain I/O error.
            Self::Eio | Self::Lost | Self::Misdirected { .. } | Self::Stale => eio(),
        }
    }
}
