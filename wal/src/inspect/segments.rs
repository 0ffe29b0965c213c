//! Inspection of segments, from the footer if recovery used it and otherwise from the batch headers.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use crate::{
    Damage, Error, FooterState, Found, Io, Log,
    error::is_media_error,
    format::{
        batch::{BatchKind, Header, SECTOR_BYTES},
        cursor::{len_u64, to_usize},
        footer_check,
        manifest::{DROPPED, Listed, Manifest},
        seal_footer::Summary,
        segment,
        segment::{DATA_OFFSET, Segment},
    },
    scrub,
};

/// Read size when scanning for headers.
const WINDOW_BYTES: u64 = 64 * 1024;

/// One segment.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct SegmentView {
    /// The segment's number, as in its file name.
    pub id: u64,
    /// The segment's file name.
    pub name: String,
    /// Whether the manifest lists it.
    pub is_listed: bool,
    /// The segment's role.
    pub state: SegmentState,
    /// Size of the file in bytes.
    pub capacity: u64,
    /// End of the data area and start of the footer area.
    pub data_end: u64,
    /// Bytes in use, header included.
    pub used_bytes: u64,
    /// The segment's footer, when it is sealed.
    pub footer: Option<FooterState>,
    /// The epoch in which the segment was created.
    pub epoch: u32,
    /// The segment's first and last batch.
    pub batches: Option<(u64, u64)>,
    /// Number of batches.
    pub batch_count: u64,
    /// The first index that the segment writes or truncates, and the index and term of the log's last entry at its
    /// end.
    pub entries: Option<(u64, u64, u64)>,
}

/// The role of a segment.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum SegmentState {
    /// Its file is missing.
    Missing,
    /// Its header is unreadable or belongs to another segment.
    Unreadable,
    /// Purged or replaced; its file awaits removal.
    Dropped,
    /// Preallocated and not yet used.
    Spare,
    /// The segment being appended to.
    Active,
    /// In use, and never written again.
    Sealed,
}

/// The footers that recovery rejected or contradicted.
#[derive(Debug, Default)]
pub(super) struct FooterChecks {
    /// The segments whose footers were rejected; `None` if the log could not be opened.
    refused: Option<BTreeSet<u64>>,
    /// The expected footer contents, if every batch was read.
    expected: BTreeMap<u64, Summary>,
}

impl FooterChecks {
    /// Collects the results of a recovery that used the footers.
    pub(super) fn of(opened: Option<&Log>) -> Self {
        let refused = opened.map(|log| log.unsealed().map(|job| job.segment.id).collect());
        Self { refused, expected: BTreeMap::new() }
    }

    /// Adds the results of a recovery that read every batch.
    pub(super) fn compare(&mut self, scanned: &Log) {
        let jobs = scanned.unsealed();
        self.expected = jobs.map(|job| (job.segment.id, job.summary.clone())).collect();
    }

    /// Whether recovery or the batches contradict this footer.
    fn contradicts(&self, id: u64, summary: Option<&Summary>) -> bool {
        let is_refused = self.refused.as_ref().is_some_and(|refused| refused.contains(&id));
        let expected = self.expected.get(&id);
        is_refused || expected.is_some_and(|expected| summary != Some(expected))
    }
}

/// Maximum number of corrupt locations reported.
const LOCATIONS_MAX: usize = 64;

/// All segments, and the corruption found in them.
#[derive(Debug, Default)]
pub(super) struct Views {
    pub(super) views: Vec<SegmentView>,
    pub(super) places: Vec<Found>,
}

/// Inspects all listed or existing segments: those in use in batch order, then the others. With `locate_damage`,
/// reads those in use completely to locate corruption.
pub(super) fn view_all(
    io: &dyn Io,
    manifest: Option<&Manifest>,
    checks: &FooterChecks,
    locate_damage: bool,
) -> Result<Views, Error> {
    let names = io.list().map_err(Error::io("list", &io.path("")))?;
    let there: BTreeSet<u64> = names.iter().filter_map(|name| segment::id_of(name)).collect();
    let listed = manifest.map_or(&[][..], |manifest| manifest.segments.as_slice());
    let listed: BTreeMap<u64, Listed> = listed.iter().map(|one| (one.id, *one)).collect();
    let ids: BTreeSet<u64> = there.iter().chain(listed.keys()).copied().collect();
    let mut all = Views::default();
    let (mut used, mut others) = (BTreeMap::new(), Vec::new());
    for id in ids {
        let listed = listed.get(&id);
        if listed.is_some_and(|listed| listed.first_seq == DROPPED) {
            others.extend(there.contains(&id).then(|| blank(id, listed, SegmentState::Dropped)));
            continue;
        }
        if !there.contains(&id) {
            others.push(blank(id, listed, SegmentState::Missing));
            continue;
        }
        let opened = match segment::open_unlisted(io, id) {
            Err(Error::Io { path, source, .. }) if is_media_error(&source) => {
                all.places.push(Found { path, offset: 0, damage: Damage::Unreadable });
                None
            }
            opened => opened?,
        };
        let Some(segment) = opened else {
            others.push(blank(id, listed, SegmentState::Unreadable));
            continue;
        };
        let capacity = segment.capacity;
        let (data_end, used_bytes) = (segment.data_end, DATA_OFFSET);
        let view = blank(id, listed, SegmentState::Spare);
        let view = SegmentView { capacity, data_end, used_bytes, ..view };
        match Headers::of(&segment).at(DATA_OFFSET) {
            Some(start) if start.kind == BatchKind::SegmentStart => {
                used.insert((start.seq, id), (view, Arc::new(segment)));
            }
            Some(_) | None => others.push(view),
        }
    }
    let mut nexts: Vec<Option<u64>> = used.keys().skip(1).map(|(seq, _)| Some(*seq)).collect();
    nexts.push(None);
    for (next, (view, segment)) in nexts.into_iter().zip(used.into_values()) {
        if locate_damage {
            let found = scrub::walk(&segment, next).into_iter();
            let path = &segment.path;
            all.places.extend(found.map(|(offset, damage)| Found {
                path: path.clone(),
                offset,
                damage,
            }));
        }
        all.views.push(match next {
            Some(_) => sealed(view, &segment, checks),
            None => walk(SegmentView { state: SegmentState::Active, ..view }, &segment),
        });
    }
    all.views.extend(others);
    all.places.truncate(LOCATIONS_MAX);
    Ok(all)
}

fn blank(id: u64, listed: Option<&Listed>, state: SegmentState) -> SegmentView {
    SegmentView {
        id,
        name: segment::name_of(id),
        is_listed: listed.is_some(),
        state,
        capacity: listed.map_or(0, |listed| listed.capacity),
        data_end: 0,
        used_bytes: 0,
        footer: None,
        epoch: listed.map_or(0, |listed| listed.epoch),
        batches: None,
        batch_count: 0,
        entries: None,
    }
}

fn sealed(view: SegmentView, segment: &Segment, checks: &FooterChecks) -> SegmentView {
    let (mut footer, summary) =
        footer_check::validate(segment, |at, len| segment.read(at, len).ok());
    if footer == FooterState::Good && checks.contradicts(view.id, summary.as_ref()) {
        footer = FooterState::Bad;
    }
    let view = SegmentView { state: SegmentState::Sealed, footer: Some(footer), ..view };
    match summary {
        Some(summary) if footer == FooterState::Good && checks.refused.is_some() => {
            from_summary(view, &summary)
        }
        Some(_) | None => walk(view, segment),
    }
}

/// Describes a segment from its footer.
fn from_summary(view: SegmentView, summary: &Summary) -> SegmentView {
    let (first, (last, term)) = (summary.first_index, summary.last);
    SegmentView {
        used_bytes: summary.end,
        batches: Some((summary.first_seq, summary.last_seq)),
        batch_count: summary.last_seq.saturating_sub(summary.first_seq).saturating_add(1),
        entries: (first <= last).then_some((first, last, term)),
        ..view
    }
}

/// Describes a segment from its batch headers, up to the first invalid one.
fn walk(mut view: SegmentView, segment: &Segment) -> SegmentView {
    let mut headers = Headers::of(segment);
    let mut offset = DATA_OFFSET;
    let (mut first_index, mut last) = (u64::MAX, (0, 0));
    while let Some(header) = headers.at(offset) {
        let size = header.batch_bytes();
        let follows = view.batches.is_none_or(|batches| header.seq > batches.1);
        if !follows || size > segment.data_end.saturating_sub(offset) {
            break;
        }
        first_index = first_index.min(header.first_index);
        last = (header.last_index, header.last_term);
        view.batch_count = view.batch_count.saturating_add(1);
        view.batches = Some((view.batches.map_or(header.seq, |batches| batches.0), header.seq));
        offset = offset.saturating_add(size);
        view.used_bytes = offset;
    }
    view.entries = (first_index <= last.0).then_some((first_index, last.0, last.1));
    view
}

/// Reads a segment's batch headers from front to back.
#[derive(Debug)]
struct Headers<'a> {
    segment: &'a Segment,
    start: u64,
    bytes: Vec<u8>,
}

impl<'a> Headers<'a> {
    const fn of(segment: &'a Segment) -> Self {
        Self { segment, start: 0, bytes: Vec::new() }
    }

    /// The header at `offset`, if it is readable and valid.
    fn at(&mut self, offset: u64) -> Option<Header> {
        let sector = len_u64(SECTOR_BYTES);
        let left = self.segment.data_end.checked_sub(offset).filter(|left| *left >= sector)?;
        let end = self.start.saturating_add(len_u64(self.bytes.len()));
        if offset < self.start || offset.saturating_add(sector) > end {
            // One bad sector must not hide its neighbours.
            let read = self.segment.read(offset, to_usize(left.min(WINDOW_BYTES)));
            self.bytes = read.or_else(|_error| self.segment.read(offset, SECTOR_BYTES)).ok()?;
            self.start = offset;
        }
        let from = to_usize(offset.saturating_sub(self.start));
        let bytes = self.bytes.get(from..).unwrap_or_default();
        Header::decode(bytes, self.segment.seed, offset).ok()
    }
}
