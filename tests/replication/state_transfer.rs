//! State transfer between real logs, over a link that loses responses.

use std::{assert_matches, path::Path, sync::Arc};

use bytes::Bytes;
use election::{Index, Random};
use replication::{
    CheckpointHeader, Committed, EpochId, Fork, Transfer, TransferRequest, TransferResponse,
    TransferStep, serve_transfer,
};
use tempfile::{TempDir, tempdir};
use wal::{
    Archive, CheckpointId, Entry, EntryKind, Identity, IndexSet, Io, Log, Op, Options, RealIo,
    RetainFilter, Store,
};

const LAST: u64 = 3_000;
const STATE_BYTES: usize = 3 << 20;

struct Disk {
    _dir: TempDir,
    log: Log,
    archive: Archive,
}

fn options() -> Options {
    let segment_bytes = 1 << 20;
    Options {
        segment_bytes,
        small_segment_bytes: segment_bytes,
        spare_segments: 0,
        ..Options::default()
    }
}

fn entry(index: u64) -> Entry {
    Entry::new(index, 1, EntryKind::Command, Bytes::from(vec![index as u8; 700]))
}

fn open(dir: &Path, identity: Identity) -> (Log, Archive) {
    let io: Arc<dyn Io> = Arc::new(RealIo::new(dir).unwrap());
    if !Log::exists(&io).unwrap() {
        Log::create(&io, identity, &options()).unwrap();
    }
    let log = Log::open(Arc::clone(&io), options()).unwrap().0;
    (log, Archive::open(io, identity, &options()).unwrap())
}

/// A node whose log has `last` entries.
fn disk(node: u64, last: u64) -> Disk {
    disk_with(node, (1..=last).map(entry).collect())
}

fn disk_with(node: u64, entries: Vec<Entry>) -> Disk {
    let dir = tempdir().unwrap();
    let (mut log, archive) =
        open(dir.path(), Identity { cluster: 1, node, store: u128::from(node) });
    if !entries.is_empty() {
        log.stage(1, Op::Append(entries));
        log.write().unwrap();
        log.sync().unwrap();
    }
    Disk { _dir: dir, log, archive }
}

fn live() -> IndexSet {
    (1..=LAST - 100).filter(|index| index % 3 != 0).collect()
}

/// A node with a checkpoint shortly before the end of its log, and history up to the middle.
fn source() -> (Disk, CheckpointId) {
    let disk = disk(1, LAST);
    let mut writer = disk.archive.begin_checkpoint(LAST - 100, 1).unwrap();
    writer.write(&vec![7; STATE_BYTES]).unwrap();
    let id = writer.finish().unwrap();
    let filter =
        RetainFilter { live: Arc::new(live()), live_at: id.index, upto: LAST / 2, erases: false };
    let mut compaction = disk.archive.compact(&disk.log.reader(), filter);
    while compaction.step(1 << 20).unwrap() {}
    (disk, id)
}

/// The header of a checkpoint whose whole history is in this epoch.
fn head(epoch: EpochId) -> CheckpointHeader {
    let mut head = CheckpointHeader::default();
    if epoch != EpochId::GENESIS {
        head.record(&Entry::new(1, 1, EntryKind::NoOp, epoch.0.to_be_bytes().to_vec().into()));
    }
    head
}

impl Disk {
    /// A transfer to this node, which has committed up to `index` in this epoch.
    fn transfer(&self, index: u64, epoch: EpochId) -> Transfer {
        let index = Index(index);
        let epoch = head(epoch).lineage.span(index).map(|span| span.up_to(index));
        let store = Store { archive: self.archive.clone(), reader: self.log.reader() };
        Transfer::new(store, Committed { index, epoch, configs: Vec::new() })
    }
}

const EPOCH: EpochId = EpochId(7);

/// The transfer completes regardless of the receiver's own entries and of lost responses.
#[test]
fn transfer_completes_over_a_lossy_link() {
    let (source, id) = source();
    let mut random = Random::new(7);
    for own in [0, 400, LAST] {
        let here = disk(2, own);
        let archive = &here.archive;
        let begin = || here.transfer(own.min(LAST - 200), EPOCH);
        let mut transfer = begin();
        let (mut requested, mut response_entries) = (0, 0);
        loop {
            match transfer.next_step().unwrap() {
                TransferStep::Done => break,
                TransferStep::Forked(fork) => panic!("{fork:?}"),
                TransferStep::ScanState => {
                    assert_eq!(transfer.checkpoint(id.bytes - 3, 9).unwrap()[..], [7; 3]);
                    transfer.scanned(&head(EPOCH), live());
                }
                TransferStep::Request(request) => {
                    requested += 1;
                    assert!(requested < 200, "the transfer does not finish");
                    let response =
                        serve_transfer(&source.archive, &source.log.reader(), request).unwrap();
                    if let TransferResponse::History { entries, .. } = &response {
                        response_entries += entries.len();
                    }
                    match random.up_to(9) {
                        0 => {}
                        1 => transfer = begin(),
                        // A duplicate response.
                        2 => {
                            assert!(transfer.take(response.clone()).unwrap());
                            transfer.take(response).unwrap();
                        }
                        _ => assert!(transfer.take(response).unwrap(), "{request:?}"),
                    }
                }
            }
        }
        assert_eq!((archive.checkpoints(), archive.upto()), (vec![id], id.index));
        for index in 1..=id.index {
            let wanted = live().contains(index).then(|| entry(index));
            assert_eq!(archive.entry(index).unwrap(), wanted);
        }
        if own == LAST {
            assert!(
                response_entries < 1_000,
                "{response_entries} for 100 that are not known to be committed"
            );
        }
    }
}

#[test]
fn node_without_a_checkpoint_offers_none() {
    let (there, here) = (disk(1, 5), disk(2, 0));
    let mut transfer = here.transfer(0, EPOCH);
    let TransferStep::Request(request) = transfer.next_step().unwrap() else { panic!() };
    let response = serve_transfer(&there.archive, &there.log.reader(), request).unwrap();
    assert_eq!(
        (request, &response),
        (TransferRequest::Checkpoint, &TransferResponse::Checkpoint(None))
    );
    assert!(!transfer.take(response).unwrap());
    assert_eq!(transfer.next_step().unwrap(), TransferStep::Request(TransferRequest::Checkpoint));
}

/// Trap 38: a checkpoint older than the local commit index replaces nothing.
#[test]
fn checkpoint_below_the_local_commit_index_is_ignored() {
    let (there, id) = source();
    let here = disk(2, id.index + 10);
    let mut transfer = here.transfer(id.index + 10, EPOCH);
    let TransferStep::Request(request) = transfer.next_step().unwrap() else { panic!() };
    let response = serve_transfer(&there.archive, &there.log.reader(), request).unwrap();
    assert_matches!(response, TransferResponse::Checkpoint(Some(_)));
    assert!(!transfer.take(response).unwrap());
    assert_eq!(transfer.next_step().unwrap(), TransferStep::Request(TransferRequest::Checkpoint));
}

/// The staged files are deleted when the node writes an equally new checkpoint, and must not be read afterwards.
#[test]
fn transfer_is_abandoned_when_a_local_checkpoint_overtakes_it() {
    let (there, id) = source();
    let here = disk(2, LAST);
    let mut transfer = here.transfer(LAST - 200, EPOCH);
    while let TransferStep::Request(request) = transfer.next_step().unwrap() {
        assert!(
            transfer
                .take(serve_transfer(&there.archive, &there.log.reader(), request).unwrap())
                .unwrap()
        );
    }
    assert_eq!(transfer.next_step().unwrap(), TransferStep::ScanState);
    let own = here.archive.begin_checkpoint(id.index, 1).unwrap().finish().unwrap();
    assert_eq!(transfer.next_step().unwrap(), TransferStep::Request(TransferRequest::Checkpoint));
    assert_eq!(here.archive.checkpoints(), vec![own]);
}

/// An entry of a history that forks after the entry `common`, in the same term.
fn forked_entry(common: u64, index: u64) -> Entry {
    if index <= common {
        entry(index)
    } else {
        Entry::new(index, 1, EntryKind::Command, Bytes::from(vec![0xf0; 699]))
    }
}

/// Runs the transfer to its end, or until `stop` holds for a request.
fn run(
    transfer: &mut Transfer,
    from: &Disk,
    epoch: EpochId,
    stop: impl Fn(TransferRequest) -> bool,
) -> TransferStep {
    loop {
        match transfer.next_step().unwrap() {
            TransferStep::ScanState => transfer.scanned(&head(epoch), live()),
            TransferStep::Request(request) if !stop(request) => {
                let response = serve_transfer(&from.archive, &from.log.reader(), request).unwrap();
                assert!(transfer.take(response).unwrap(), "{request:?}");
            }
            end @ (TransferStep::Request(_) | TransferStep::Forked(_) | TransferStep::Done) => {
                return end;
            }
        }
    }
}

#[test]
fn without_a_lineage_local_entries_are_compared_before_they_are_reused() {
    let (there, id) = source();
    let same = disk(2, 400);
    let end = run(&mut same.transfer(400, EpochId::GENESIS), &there, EpochId::GENESIS, |_| false);
    assert_eq!((end, same.archive.checkpoints()), (TransferStep::Done, vec![id]));

    let forked = disk_with(2, (1..=400).map(|index| forked_entry(302, index)).collect());
    let end = run(&mut forked.transfer(400, EpochId::GENESIS), &there, EpochId::GENESIS, |_| false);
    // The source has erased entry 303, and a missing entry is not a difference.
    assert_eq!(end, TransferStep::Forked(Fork { differs_at: Index(304), common: Index(302) }));
    assert_eq!((forked.archive.checkpoints(), forked.archive.upto()), (vec![], 0));
}

#[test]
fn a_checkpoint_of_another_epoch_is_never_adopted() {
    let ((there, _), here) = (source(), disk(2, 400));
    let end = run(&mut here.transfer(400, EpochId(8)), &there, EPOCH, |_| false);
    assert_matches!(end, TransferStep::Forked(Fork { differs_at: Index(1), .. }));
    assert_eq!(here.archive.checkpoints(), vec![]);
}

/// An empty node agrees with both sides of a fork, so it may switch sources in the middle of a transfer.
#[test]
fn history_staged_from_another_history_is_discarded() {
    let other = disk_with(3, (1..=LAST).map(|index| forked_entry(0, index)).collect());
    let mut writer = other.archive.begin_checkpoint(LAST - 101, 1).unwrap();
    writer.write(b"another state").unwrap();
    writer.finish().unwrap();
    let ((there, id), here) = (source(), disk(2, 0));
    let mut transfer = here.transfer(0, EpochId::GENESIS);
    let is_halfway =
        |request| matches!(request, TransferRequest::History { after, .. } if after > Index(0));
    assert_matches!(run(&mut transfer, &other, EpochId(8), is_halfway), TransferStep::Request(_));
    transfer.leave().unwrap();
    assert_eq!(run(&mut transfer, &there, EPOCH, |_| false), TransferStep::Done);
    for index in 1..=id.index {
        let wanted = live().contains(index).then(|| entry(index));
        assert_eq!(here.archive.entry(index).unwrap(), wanted);
    }
}

#[test]
fn entries_after_the_checkpoint_are_not_served_as_history() {
    let (source, id) = source();
    let request = TransferRequest::History { after: Index(id.index - 1), upto: Index(LAST) };
    let response = serve_transfer(&source.archive, &source.log.reader(), request).unwrap();
    let TransferResponse::History { upto, entries, .. } = response else { panic!("{response:?}") };
    assert_eq!(
        (upto.0, entries),
        (id.index, vec![entry(id.index)]),
        "later ones may be uncommitted"
    );
}

#[test]
fn a_start_skips_a_checkpoint_that_the_log_does_not_continue() {
    let (source, id) = source();
    assert_eq!(source.archive.checkpoints_before(id.index + 1), [id]);
    assert_eq!(source.archive.checkpoints_before(id.index + 2), []);
}
