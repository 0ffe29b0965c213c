//! The encoding of reports, and queries over them.

use replication::Settings;

use super::{
    checksums::{Agreement, Tally},
    storage::{HistoryActivity, SPARE_BYTES},
    *,
};
use crate::{datadir::free_space::FreeSpace, testkit};

/// The empty fields that follow those of release 0.6.0.
const SINCE_0_6: [u8; 8] = [0; 8];

fn report() -> Report {
    Report {
        role: ReportedRole::Leader,
        term: 7,
        leader: Some(1),
        commit: 300,
        applied: 299,
        durable: 300,
        hash: 5,
        version: "0.1.0".to_owned(),
        draining: false,
        level: 1,
        faulty: 0,
        hash_sample: (256, 9),
        extension: ReportExtension::default(),
    }
}

#[test]
fn reports_are_compatible_across_versions() {
    let low = Report {
        extension: ReportExtension {
            disk_space: Some(ReportedDiskSpace::Low),
            ..ReportExtension::default()
        },
        ..report()
    };
    let volatile = VolatileStats {
        clock_us: Some(7),
        disk: Some(Watermark::default()),
        ..VolatileStats::default()
    };
    let low = low.with_spare(40 * SPARE_BYTES + 7);
    let newer = [&low.encode(volatile)[..], &[1, 2, 3]].concat();
    assert_eq!(Report::decode(&low.encode(volatile)), Some((low.clone(), volatile)));
    assert_eq!(
        Report::decode(&newer),
        Some((low.clone(), volatile)),
        "unknown trailing fields are ignored"
    );
    // Release 0.4.0 ends before the three bytes of the storage report, the six of 0.6.0, and those of 0.7.0.
    let of_0_4 = |report: &Report| {
        let bytes = report.encode(volatile);
        bytes.slice(..bytes.len() - 9 - SINCE_0_6.len())
    };
    let before = of_0_4(&low);
    assert_eq!(Report::decode(&before), Some((low.clone(), volatile)), "0.4.0");
    let older = Report {
        extension: ReportExtension { spare: None, ..low.extension.clone() },
        ..low.clone()
    };
    // Two bytes for the free space, and one for each of the six absent fields after it.
    assert_eq!(Report::decode(&before[..before.len() - 8]), Some((older, volatile)));
    assert_eq!(Report::decode(&before[..before.len() - 6]), Some((low.clone(), volatile)), "0.2.0");
    let with_failover = low.clone().with_failover(FailoverReport::default(), None);
    let level_9 = of_0_4(&with_failover);
    assert_eq!(
        Report::decode(&level_9[..level_9.len() - 3]),
        Some((with_failover.clone(), volatile))
    );
    let sealed = with_failover.with_key_id(Some([7; 8]));
    let level_13 = of_0_4(&sealed);
    let level_13 = &level_13[..level_13.len() - 2];
    assert_eq!(Report::decode(level_13), Some((sealed.clone(), volatile)), "0.3.0");
    let newest = sealed.with_links(LinksReport { fsync_us: Some(3), ..LinksReport::default() });
    let newest = newest.with_setup(&testkit::reports());
    let space =
        FreeSpace { free_bytes: 40 * SPARE_BYTES + 1, total_bytes: 1 << 40, reserve_bytes: 1 };
    let newest =
        newest.with_storage(space, HistoryActivity { is_busy: true, copied_bytes: Some(7) });
    assert!(newest.encode(volatile).starts_with(level_13));
    let timed = VolatileStats {
        own_clock_us: Some(9),
        unverified: Some((1, 2)),
        host_us: Some(8),
        ..volatile
    };
    assert!(newest.encode(timed).starts_with(&before[..before.len() - 6]));
    assert_eq!(Report::decode(&newest.encode(timed)), Some((newest, timed)));
    // This is what the first release sends, and how it reads today's report.
    let first = report().encode(VolatileStats::default()).slice(..23);
    assert_eq!(
        Report::decode(&first),
        Some((report(), VolatileStats::default())),
        "missing trailing fields get defaults"
    );
    assert!(low.encode(volatile).starts_with(&first));
    assert_eq!(Report::decode(&first[..first.len() - 1]), None);
}

/// Released nodes decode these bytes, so they never change. New fields are appended.
#[test]
fn a_report_has_its_released_bytes() {
    let config = ClusterConfig::genesis(vec![testkit::member(1)], Settings::default());
    let settings = config.settings;
    let fence = failover::FenceStatus { timeout_ms: Some(9), failures: Vec::new(), drill: None };
    let links = vec![
        (2, links::LinkState::Up { rtt_us: 4, loss_per_mille: 5 }),
        (3, links::LinkState::Down(Some(Cause::Dns))),
    ];
    let space = FreeSpace { free_bytes: 40 * SPARE_BYTES, total_bytes: 1 << 40, reserve_bytes: 0 };
    let mut report = report()
        .with_storage(space, HistoryActivity { is_busy: true, copied_bytes: Some(7) })
        .with_failover(
            FailoverReport {
                heartbeat_ms: 50,
                fence: Some(fence),
                locks: vec![2],
                clock_gap: None,
            },
            None,
        )
        .with_forks([(VoterId { node: NodeId(3), store: StoreId(4) }, Index(5))].into_iter())
        .with_key_id(Some([7; 8]))
        .with_links(LinksReport { links, fsync_us: Some(3), is_disk_stalled: true })
        .with_setup(&testkit::reports().with_setup(HoldFile::default(), [1, 2, 3]));
    report.extension.disk_space = Some(ReportedDiskSpace::Low);
    report.extension.unreachable = vec![3];
    let volatile = VolatileStats {
        clock_us: Some(8),
        disk: Some(Watermark { run: 6, ..Watermark::default() }),
        own_clock_us: Some(9),
        unverified: None,
        host_us: None,
    };
    let expected: [&[u8]; 14] = [
        b"\x02\x07\x01\x01\xac\x02\xab\x02\xac\x02\x05\x050.1.0\x00\x01\x00\x80\x02\x09",
        &[1, 1],                                  // Disk space.
        &[0],                                     // Votes.
        &[1, 8],                                  // The median clock.
        &[6, 0, 0, 0],                            // The watermark.
        &[1, 3],                                  // Unreachable voters.
        &[1, 40],                                 // Spare space.
        &[1, 50, 1, 1, 9, 0, 0, 1, 2, 0],         // Failover.
        &[1, 9],                                  // The sender's clock.
        &[1, 3, 4, 5],                            // Forks.
        &[1, 7, 7, 7, 7, 7, 7, 7, 7],             // The key id.
        &[1, 2, 2, 0, 4, 5, 3, 1, 1, 2, 1, 3, 1], // Links.
        &[1, 0, 0, 0, 1, 2, 3],                   // Setup.
        &[0, 1, 1, 7],                            // Storage.
    ];
    // Release 0.5.0 ends here, before the checkpoint check, the clock doubt, the runtime level and two more times.
    let of_0_6 = [expected.concat(), vec![0, 0, 0, 1, 0, 0]].concat();
    assert_eq!(report.encode(volatile), [&of_0_6[..], &SINCE_0_6].concat());
    assert_eq!(Report::decode(&of_0_6), Some((report.clone(), volatile)));
    report.extension.runtime_level = 0;
    assert_eq!(Report::decode(&expected.concat()), Some((report, volatile)));

    let settings = Settings {
        auto_shrink: true,
        dead_after: Micros(5_000),
        solo_after: Micros(6_000),
        ..settings
    };
    let voting = health::Voting::new(&ClusterConfig { settings, ..config }, (2, 3));
    assert_eq!(postcard::to_vec(&voting).unwrap(), [2, 3, 4, 1, 1, 1, 5, 6, 1]);
}

#[test]
fn node_without_space_for_a_file_is_found_while_reachable() {
    let reports = testkit::reports();
    let member = |node| Member {
        node: NodeId(node),
        store: None,
        peer: String::new(),
        client: String::new(),
    };
    let voters = vec![member(1), member(2)];
    let config = ClusterConfig::genesis(voters, Settings::default());
    reports.set_own(report().with_spare(1 << 30));
    assert_eq!(
        reports.lacks_space_for(1 << 20, &config),
        None,
        "unknown free space does not block uploads"
    );
    reports
        .on_report(NodeId(2), &report().with_spare(SPARE_BYTES).encode(VolatileStats::default()));
    assert_eq!(reports.lacks_space_for(1 << 20, &config), None);
    assert_eq!(reports.lacks_space_for(SPARE_BYTES, &config), Some(NodeId(2)));
    reports.lost(NodeId(2));
    assert_eq!(reports.lacks_space_for(SPARE_BYTES, &config), None);
}

#[test]
fn checkpoints_are_compared_at_a_common_index_and_release_0_6_casts_no_vote() {
    let (reports, voters) = (testkit::reports(), [1, 2, 3].map(NodeId));
    let member = |node| Member { node, store: None, peer: String::new(), client: String::new() };
    let mut config = ClusterConfig::genesis(voters.map(member).into(), Settings::default());
    let with = |checksums: &[(u64, u32)]| {
        let comparison = ComparisonReport { checksums: checksums.to_vec(), warning: None };
        report().with_check(CheckReport::default(), comparison)
    };
    let old = report().encode(VolatileStats::default());
    for node in &voters[1..] {
        reports.on_report(*node, &old[..old.len() - SINCE_0_6.len()]).unwrap();
    }
    assert_eq!(reports.tally(10, 1, &config).agreement, Agreement::Unknown);
    for (node, checksum, agreement, awaits_majority) in [
        (2, (30, 2), Agreement::Unknown, true),
        (4, (10, 2), Agreement::Unknown, true),
        (2, (10, 2), Agreement::Split, true),
        (3, (20, 1), Agreement::Split, false),
        (3, (10, 2), Agreement::Outvoted, false),
        (3, (10, 1), Agreement::Confirmed, false),
    ] {
        reports.connected(VoterId { node: NodeId(3), store: StoreId(1) });
        reports.on_report(NodeId(node), &with(&[checksum]).encode(VolatileStats::default()));
        assert_eq!(reports.tally(10, 1, &config), Tally { agreement, awaits_majority });
    }
    // The other members judge a sole voter.
    config.learners = config.voters.split_off(1);
    let agreements = [1, 2, 3].map(|own| reports.tally(10, own, &config).agreement);
    assert_eq!(agreements, [Agreement::Confirmed, Agreement::Confirmed, Agreement::Split]);
    reports.on_report(NodeId(3), &with(&[(10, 2)]).encode(VolatileStats::default()));
    assert_eq!(reports.tally(10, 1, &config).agreement, Agreement::Outvoted);
    config.learners.clear();
    assert_eq!(reports.tally(10, 1, &config).agreement, Agreement::SingleNode);
}

impl Report {
    fn with_spare(self, free_bytes: u64) -> Self {
        let space = FreeSpace { free_bytes, total_bytes: 1 << 40, reserve_bytes: 0 };
        self.with_storage(space, HistoryActivity::default())
    }
}

#[test]
fn a_rollback_is_remembered_until_the_lost_entry_is_back() {
    let reports = testkit::reports();
    reports.rolled_back(NodeId(2), Index(300));
    for (durable, is_remembered) in [(299, true), (300, false)] {
        let bytes = Report { durable, ..report() }.encode(VolatileStats::default());
        reports.on_report(NodeId(2), &bytes).unwrap();
        reports.lost(NodeId(2));
        assert_eq!(reports.nodes()[&NodeId(2)].rolled_back.is_some(), is_remembered);
    }
}
