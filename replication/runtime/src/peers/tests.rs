//! The encoding of reports, and queries over them.

use super::{
    storage::{HistoryActivity, SPARE_BYTES},
    *,
};
use crate::datadir::free_space::FreeSpace;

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
    let volatile =
        VolatileStats { clock_us: Some(7), disk: Some(Watermark::default()), own_clock_us: None };
    let low = low.with_spare(40 * SPARE_BYTES + 7);
    let newer = [&low.encode(volatile)[..], &[1, 2, 3]].concat();
    assert_eq!(Report::decode(&low.encode(volatile)), Some((low.clone(), volatile)));
    assert_eq!(
        Report::decode(&newer),
        Some((low.clone(), volatile)),
        "unknown trailing fields are ignored"
    );
    // Release 0.4.0 ends before the three bytes of the storage report.
    let of_0_4 = |report: &Report| {
        let bytes = report.encode(volatile);
        bytes.slice(..bytes.len() - 3)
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
    let sealed = with_failover.with_seal_key(Some([7; 8]));
    let level_13 = of_0_4(&sealed);
    let level_13 = &level_13[..level_13.len() - 2];
    assert_eq!(Report::decode(level_13), Some((sealed.clone(), volatile)), "0.3.0");
    let newest = sealed.with_links(LinksReport { fsync_us: Some(3), ..LinksReport::default() });
    let newest = newest.with_setup(&Reports::new(NodeId(1)));
    let space =
        FreeSpace { free_bytes: 40 * SPARE_BYTES + 1, total_bytes: 1 << 40, reserve_bytes: 1 };
    let newest =
        newest.with_storage(space, HistoryActivity { is_busy: true, copied_bytes: Some(7) });
    assert!(newest.encode(volatile).starts_with(level_13));
    let timed = VolatileStats { own_clock_us: Some(9), ..volatile };
    assert!(newest.encode(timed).starts_with(&before[..before.len() - 6]));
    assert_eq!(Report::decode(&newest.encode(timed)), Some((newest, timed)));
    // This is what the first release sends, and how it reads today's report.
    let first = postcard::to_allocvec(&report()).unwrap();
    assert_eq!(
        Report::decode(&first),
        Some((report(), VolatileStats::default())),
        "missing trailing fields get defaults"
    );
    assert!(low.encode(volatile).starts_with(&first));
    assert_eq!(Report::decode(&first[..first.len() - 1]), None);
}

#[test]
fn node_without_space_for_a_file_is_found_while_reachable() {
    let reports = Reports::new(NodeId(1));
    let member = |node| Member {
        node: NodeId(node),
        store: None,
        peer: String::new(),
        client: String::new(),
    };
    let voters = vec![member(1), member(2)];
    let config = ClusterConfig::genesis(voters, replication::Settings::default());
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

impl Report {
    fn with_spare(self, free_bytes: u64) -> Self {
        let space = FreeSpace { free_bytes, total_bytes: 1 << 40, reserve_bytes: 0 };
        self.with_storage(space, HistoryActivity::default())
    }
}
