//! The findings that follow from a cluster status, and their exchange.

use std::{fs, time::Instant};

use chat::limits::{DAY_US, SECOND_US};
use replicated_log::peers::{
    links::{Cause, LinkView},
    problems::NodeProblem,
};

use super::{
    drift::SettingHashes,
    exchange::{FINDINGS_MAX, HostReport, HostReports, VALID_FOR},
    *,
};
use crate::{
    clock::{FrozenTimestamps, utc::rfc3339},
    config::Config,
    feature_level::FLOOR_LEVEL,
    peers::{
        ClusterView, NodeView, acme::AcmeStatus, backup::BackupStatus,
        certificate::PublicCertificate,
    },
    seal::SealKey,
};

fn healthy() -> ClusterView {
    let node = |id| NodeView {
        id,
        part: "voter",
        reachable: true,
        level: FLOOR_LEVEL,
        ..NodeView::default()
    };
    let nodes = [1, 2, 3].map(node).into();
    ClusterView {
        node: 1,
        level: FLOOR_LEVEL,
        leader: Some(1),
        serves: true,
        nodes,
        ..ClusterView::default()
    }
}

fn find(view: &ClusterView, now_us: u64) -> Vec<NodeFinding> {
    let of_host = host::find(view, now_us, now_us);
    [cluster::find(view), of_host, drift::find(view)].concat()
}

/// Lists each code with its node, and with `!` if `doctor` fails.
fn codes(view: &ClusterView, now_us: u64) -> String {
    let all = find(view, now_us).into_iter().map(|it| {
        let node = it.node.map(|id| format!(":{id}")).unwrap_or_default();
        format!("{}{node}{}", it.code, if it.failed { "!" } else { "" })
    });
    Vec::from_iter(all).join(" ")
}

fn commands(view: &ClusterView) -> Vec<String> {
    find(view, 0).into_iter().filter_map(|it| it.command).collect()
}

#[test]
fn every_code_is_in_the_manual_and_the_web_client() {
    let manual = include_str!("../../../../../../docs/operations/monitoring.md");
    let web = catalogs::Language::default().source();
    for (code, severity, _) in CODES {
        let row = manual.lines().find(|it| it.starts_with(&format!("| `{}`", severity.name())));
        assert!(row.unwrap().contains(&format!("[`{code}`](")), "{code}");
        assert!(
            code.ends_with("_problem") || web.contains(&format!("\"finding.{code}\"")),
            "{code}"
        );
    }
}

#[test]
fn an_absent_node_has_one_finding_whose_steps_can_work() {
    let fixes = |view: &ClusterView| Vec::from_iter(find(view, 0).into_iter().map(|it| it.fix));
    let mut view = healthy();
    assert_eq!(codes(&view, 0), "");
    // The report of node 2 is late.
    (view.serves, view.nodes[2].reachable) = (false, false);
    view.nodes[2].part = "learner";
    assert!(fixes(&view)[0].contains("chatctl cluster remove 3"), "it has never joined");
    view.nodes[2].disk = Some("07".to_owned());
    assert!(
        fixes(&view)[0].starts_with("Start node 3")
            && fixes(&view)[0].contains("invite HOST --replace")
            && fixes(&view)[0].contains("as absent, run `chatctl cluster remove 3`")
    );
    for (cause, code) in [(Cause::Host, "node_down:3"), (Cause::Udp, "link_down:3")] {
        let problem = NodeProblem { node: 3, seen_by: 1, cause, detail: String::new(), fix: "" };
        assert_eq!(codes(&ClusterView { problems: vec![problem], ..view.clone() }, 0), code);
    }
    (view.joiners, view.highest_node_id) = (vec![3, 7], Some(7));
    assert!(fixes(&view)[0].contains("invite HOST --replace"));
    assert!(
        fixes(&view)[1]
            .starts_with("If the host of node 7 should not be in the cluster, run `sudo")
    );
    assert!(commands(&view).is_empty(), "none is harmless on its own");
    (view.needs, view.nodes[1].reachable) = (vec![vec![2]], false);
    assert_eq!(codes(&view, 0), "disk_lost:3 node_waiting:7 node_down:2");
    assert!(
        fixes(&view).iter().all(|fix| fix.starts_with("Start node 2") && !fix.contains("invite"))
    );
}

#[test]
fn two_clocks_that_differ_are_both_named_and_not_called_corrected() {
    let mut view = healthy();
    view.nodes.pop();
    view.times_stand = Some(FrozenTimestamps { since: "Monday".into(), until: "Friday".into() });
    let mut first_after = |slow_s: u64| {
        (view.nodes[0].host_us, view.nodes[1].host_us) =
            (Some(DAY_US), Some(DAY_US - slow_s * SECOND_US));
        find(&view, 0).remove(0)
    };
    assert_eq!(first_after(300).code, "timestamps_frozen");
    assert_eq!(first_after(301).code, "clocks_differ");
    assert_eq!(
        first_after(20 * 3_600 - 1).detail,
        "the clock of node 2 is 20 hours behind that of node 1"
    );
    assert_eq!(codes(&view, 0), "clocks_differ two_nodes");
}

#[test]
fn running_nodes_report_their_conditions() {
    let mut view = healthy();
    view.nodes.pop();
    (view.nodes[0].draining, view.nodes[1].faulty) = (true, 1);
    for (node, rtt_ms) in view.nodes.iter_mut().zip([Some(300.0), Some(400.0)]) {
        node.links.push(LinkView { node: 3, up: true, rtt_ms, loss_percent: None, cause: None });
    }
    view.times_stand = Some(FrozenTimestamps { since: "Monday".into(), until: "Friday".into() });
    assert_eq!(
        codes(&view, 0),
        "node_drained:1 node_slow:2 log_damaged:2 timestamps_frozen two_nodes"
    );
    assert_eq!(commands(&view), ["chatctl cluster drain 1 --undo", "sudo node invite HOST"]);
    assert!(
        find(&view, 0)[3].detail.ends_with("Monday; new messages get that timestamp until Friday")
    );
}

#[test]
fn full_disks_fail_when_nothing_can_be_sent() {
    let full = |levels: [&'static str; 3]| {
        let mut view = healthy();
        view.nodes.iter_mut().zip(levels).for_each(|(node, level)| node.room = Some(level));
        let found = find(&view, 0).pop()?;
        assert_eq!(found.failed, found.detail.starts_with("nothing can be sent"));
        Some(found.detail)
    };
    assert_eq!(full(["enough"; 3]), None);
    for level in ["low", "none"] {
        assert_eq!(full(["enough", level, "enough"]).unwrap(), "the disk of node 2 is full");
        let most = full(["enough", level, level]).unwrap();
        assert_eq!(most, "nothing can be sent: the disks of nodes 2 and 3 are full");
        let leader = full([level, "enough", "enough"]).unwrap();
        assert_eq!(leader, "nothing can be sent: the disk of node 1 is full");
    }
}

#[test]
fn the_node_certificate_and_the_ca_name_their_renewal_for_thirty_days() {
    for (days, what) in [([30, 99], "the certificate"), ([99, 30], "the cluster CA")] {
        let [node_certificate_expires, ca_expires] = days.map(|it| Some(rfc3339(it * DAY_US)));
        let view = ClusterView { node_certificate_expires, ca_expires, ..healthy() };
        assert_eq!(codes(&view, 0), "");
        let [found] = find(&view, 1).try_into().unwrap();
        assert!(found.detail.starts_with(what), "{found:?}");
        assert_eq!(found.command.unwrap(), "sudo node certs renew --dir /etc/holdfast");
    }
}

fn acme(issued: bool, failures: u32, error: Option<&str>) -> Option<AcmeStatus> {
    let [name, directory] = ["chat.test", "https://ca.test/dir"].map(str::to_owned);
    let (error, next_attempt) = (error.map(str::to_owned), Some("noon".to_owned()));
    Some(AcmeStatus { name, directory, issued, ordering: false, failures, error, next_attempt })
}

#[test]
fn a_public_certificate_fails_once_expired_and_warns_only_without_acme() {
    let public = PublicCertificate { expires: rfc3339(30 * DAY_US), chain_complete: true };
    let mut view = ClusterView { public_certificate: Some(public), ..healthy() };
    let over_time = |view: &ClusterView| {
        [0, 1, 16, 17, 31].map(|day| codes(view, day * DAY_US).replace("public_certificate_", ""))
    };
    assert_eq!(over_time(&view), ["", "due:1", "due:1", "expiring:1", "expiring:1!"]);
    view.acme = acme(true, 0, None);
    assert_eq!(over_time(&view), ["", "", "", "", "expiring:1!"]);
}

#[test]
fn an_acme_failure_shows_its_reason_the_next_attempt_and_a_node_that_is_down() {
    let mut view = healthy();
    for (status, expected) in [
        (acme(false, 0, None), "acme_pending"),
        (acme(true, 0, Some("no seal key")), "acme_failed:1"),
        (acme(true, 2, Some("timeout")), "acme_failed"),
        (acme(false, 2, Some("timeout")), "acme_failed!"),
    ] {
        view.acme = status;
        assert_eq!(codes(&view, 0), expected);
    }
    let found = find(&view, 0).remove(0);
    assert!(found.detail.ends_with("attempt 2 failed: timeout; the next attempt is at noon"));
    assert!(found.fix.contains("port 443"));
    view.nodes[1].reachable = false;
    assert!(find(&view, 0)[1].fix.contains("start node 2"));
}

#[test]
fn backup_failures_warn_until_the_last_good_backup_is_overdue() {
    let over_time = |backup: &BackupStatus| {
        let view = ClusterView { backup: Some(backup.clone()), ..healthy() };
        [5_700, 5_701].map(|now_s| codes(&view, now_s * SECOND_US))
    };
    let mut backup = BackupStatus::new(3_600, 7);
    assert_eq!(over_time(&backup), ["backup_pending:1"; 2]);
    backup.error = Some("disk full".into());
    assert_eq!(over_time(&backup), ["backup_failed:1!"; 2]);
    backup.last_success = Some(rfc3339(0));
    assert_eq!(over_time(&backup), ["backup_failed:1", "backup_failed:1!"]);
    backup.error = None;
    assert_eq!(over_time(&backup), ["", "backup_overdue:1"]);
    (backup.repaired_pieces, backup.broken_points) = (2, vec!["a.point".into()]);
    assert_eq!(over_time(&backup)[0], "backup_repaired:1 backup_broken:1");
}

#[test]
fn a_copy_of_the_state_must_fit_into_memory_and_below_memory_high() {
    let code = |gib: [u64; 2]| {
        host::memory(1, gib.map(|it| Some(it << 30)), 1 << 30)
            .map_or_else(String::new, |it| it.code)
    };
    assert_eq!([[3, 3], [5, 3], [5, 5]].map(code), ["memory_low", "memory_throttled", ""]);
    assert_eq!(host::memory(1, [None; 2], 1 << 30), None);
}

#[test]
fn a_node_with_another_seal_key_or_none_is_named() {
    let found = |needed: Option<&str>, keys: [Option<&str>; 3]| {
        let mut view = healthy();
        view.seal_keys.extend(needed.map(str::to_owned));
        view.nodes.iter_mut().zip(keys).for_each(|(it, key)| it.seal_key = key.map(str::to_owned));
        codes(&view, 0).replace("seal_key_", "")
    };
    let (a, b) = (Some("aa"), Some("bb"));
    assert_eq!(found(a, [a; 3]), "");
    assert_eq!(found(None, [b, a, a]), "differs:1");
    assert_eq!(found(None, [None, a, None]), "differs:1 differs:3");
    assert_eq!(found(b, [b, a, a]), "differs:2! differs:3!");
    assert_eq!(found(a, [None; 3]), "differs:1! differs:2! differs:3! missing!");
}

#[test]
fn drift_depends_on_contents_and_the_seal_key_but_not_on_paths() {
    const NODE_TOML: &str = r#"
        node = {id = 1, data_dir = "data"}
        cluster = {name = "team", public = "https://chat.test", nodes = [{id = 1, peer = "a.test:7410", client = "https://a.test"}]}
        tls = {ca = "ca.pem", cert = "node.pem", key = "node.key", client = "acme"}
        acme = {contact = "ops@chat.test"}
        previews = {allow = ["wiki.test", "git.test"]}
        email = {host = "relay.test", from = "chat@chat.test", credentials_file = "login"}
    "#;
    let checksums = |key: &SealKey, from: &str, to: &str| {
        let dir = tempfile::tempdir().unwrap();
        let [name, secret, text] =
            ["login", "ann:secret", NODE_TOML].map(|it| it.replace(from, to));
        fs::write(dir.path().join(name), secret).unwrap();
        let config = Config::parse(&dir.path().join("node.toml"), &text).unwrap();
        Some(SettingHashes::read(&config).checksums(key))
    };
    let (key, mut view) = (SealKey::generate(), healthy());
    // Node 3 runs an older release, and sends none.
    view.nodes[0].config = checksums(&key, "", "");
    assert_ne!(view.nodes[0].config, checksums(&SealKey::generate(), "", ""));
    for (from, to, expected) in [
        ("login", "email.credentials", None),
        ("secret", "secret\n", None),
        (r#""wiki.test", "git.test""#, r#""git.test", "wiki.test""#, None),
        ("secret", "other", Some("the file in email.credentials_file")),
        ("relay", "other", Some("[email]")),
        ("wiki", "other", Some("[previews]")),
        ("ops@", "other@", Some("[acme]")),
    ] {
        view.nodes[1].config = checksums(&key, from, to);
        let expected = expected.map(|it| format!("{it} differs on node 2 from node 1"));
        assert!(find(&view, 0).into_iter().map(|it| it.detail).eq(expected), "{from}");
    }
}

#[test]
fn reports_are_limited_and_expire() {
    let (mut reports, now) = (HostReports::default(), Instant::now());
    let last = replication::MEMBERS_MAX as u64;
    for node in 0..=last {
        let findings = vec![Code::BackupBroken.finding("", ""); FINDINGS_MAX + 1];
        let packet = HostReport { node, findings, ..HostReport::default() }.encode();
        reports.receive(&packet[..packet.len() / 2], now);
        assert!(reports.get(node, now).is_none());
        reports.receive(&packet, now);
    }
    assert_eq!(reports.get(last - 1, now).unwrap().findings.len(), FINDINGS_MAX);
    assert!(reports.get(last, now).is_none() && reports.get(0, now + VALID_FOR).is_none());
}

#[test]
fn below_the_floor_the_members_to_upgrade_and_to_start_are_named() {
    let mut view = ClusterView { level: 1, level_held: true, ..healthy() };
    assert_eq!(codes(&view, 0), "", "the level is about to rise");
    view.nodes[1].level = FLOOR_LEVEL - 1;
    (view.nodes[2].level, view.nodes[2].reachable) = (0, false);
    let found = cluster::below_floor(&view).unwrap();
    assert!(found.detail.ends_with("is upgraded on node 2 and started on node 3"), "{found:?}");
    assert!(found.failed && found.fix.contains("chatctl cluster remove 3"), "{found:?}");
    view.nodes[2].part = "known";
    assert!(cluster::below_floor(&view).unwrap().detail.ends_with("is upgraded on node 2"));
}
