//! The findings about the responding node's certificates, backups and memory.

use advice::{Action, Advice, When, nodes};
use chat::limits::{DAY_US, SECOND_US};

use super::{Code, NodeFinding};
use crate::{
    clock::utc::from_rfc3339,
    peers::{
        ClusterView,
        acme::AcmeStatus,
        backup::{BackupFailure, BackupStatus},
    },
    site::site,
    units::format_size,
};

const EXPIRY_WARNING_US: u64 = 30 * DAY_US;
/// An ACME client on the host has usually renewed a public certificate before this.
const PUBLIC_EXPIRY_SERIOUS_US: u64 = 14 * DAY_US;
/// A backup is overdue after one and a half intervals and this long, as in the alert `HoldfastBackupOverdue`.
const BACKUP_GRACE_S: u64 = 300;
/// The free memory that a node should have per byte of its checkpoint: the copy of the state that checks it takes a
/// little over two, and the rest leaves time to add more.
const MEMORY_PER_CHECKPOINT_BYTE: u64 = 4;
const MEMORY_BYTES_MIN: u64 = 64 << 20;

/// `host_us` is the clock that has dated the backups.
pub(crate) fn find(view: &ClusterView, now_us: u64, host_us: u64) -> Vec<NodeFinding> {
    let (id, mut found) = (view.node, expiries(view, now_us));
    if view.public_certificate.as_ref().is_some_and(|it| !it.chain_complete) {
        found.push(Code::ChainMissing.finding(
            format!("node {id} serves the public certificate without its chain, so some clients reject it"),
            "use fullchain.pem, or append the issuer's certificate to the file",
        ));
    }
    found.extend(view.certificate_fault.as_ref().map(|fault| {
        let detail = format!("certificate problem on node {id}: {fault}");
        Code::CertificateUnusable.finding(detail, "correct the file; the node retries every 5 s")
    }));
    found.extend(view.backup.iter().flat_map(|it| backups(id, it, host_us)));
    let acme = view.acme.as_ref().and_then(|it| acme(view, it));
    found.into_iter().map(|it| it.on(id)).chain(acme).collect()
}

/// The certificates that expire within 30 days.
pub(crate) fn expiries(view: &ClusterView, now_us: u64) -> Vec<NodeFinding> {
    let id = view.node;
    let ends_within = |time: &str, us| from_rfc3339(time).is_some_and(|at| at < now_us + us);
    let expiry = |what: &str, time: &str| {
        let verb = if ends_within(time, 0) { "expired" } else { "expires" };
        ends_within(time, EXPIRY_WARNING_US).then(|| format!("{what} node {id} {verb} at {time}"))
    };
    // One command renews both, so only the earlier expiry is reported.
    let own = [
        (&view.ca_expires, "the cluster CA on"),
        (&view.node_certificate_expires, "the certificate of"),
    ];
    let own = own.into_iter().filter_map(|(time, what)| Some((time.as_ref()?, what))).min();
    let own = own.and_then(|(time, what)| expiry(what, time)).map(|detail| {
        let fix = site().renew(id.into());
        Code::CertificateExpiring.finding(detail, fix)
    });
    let public = view.public_certificate.as_ref().and_then(|it| {
        let (detail, has_expired) =
            (expiry("the public certificate of", &it.expires)?, ends_within(&it.expires, 0));
        let fix = match &view.acme {
            None => "renew it and replace the files in tls.client; the node reloads them",
            Some(_) if has_expired => "correct the cause of the ACME failure",
            // It may be short-lived, and a renewal that fails is a finding of its own.
            Some(_) => return None,
        };
        let is_late = ends_within(&it.expires, PUBLIC_EXPIRY_SERIOUS_US);
        let code =
            if is_late { Code::PublicCertificateExpiring } else { Code::PublicCertificateDue };
        Some(code.finding(detail, fix).failed_if(has_expired))
    });
    own.into_iter().chain(public).collect()
}

fn acme(view: &ClusterView, acme: &AcmeStatus) -> Option<NodeFinding> {
    let AcmeStatus { name, directory, failures, issued, .. } = acme;
    let next = match &acme.next_attempt {
        Some(time) => format!("the next attempt is at {time}"),
        None if acme.ordering => "an order is in progress".to_owned(),
        None => "the next attempt is due".to_owned(),
    };
    let Some(error) = &acme.error else {
        let detail = format!("{name} has no certificate yet; {next}");
        return (!issued).then(|| {
            Code::AcmePending.finding(detail, Advice::wait("it usually arrives within a minute"))
        });
    };
    let state =
        if *issued { "has a certificate, but there is a problem" } else { "has no certificate" };
    if *failures == 0 {
        // No attempt has reached the authority.
        let fix = format!("correct this on node {}; it retries automatically", view.node);
        let found = Code::AcmeFailed.finding(format!("{name} {state}: {error}"), fix);
        return Some(found.on(view.node).failed_if(!issued));
    }
    let down = Vec::from_iter(view.nodes.iter().filter(|it| !it.reachable).map(|it| it.id));
    let fix = if down.is_empty() {
        format!(
            "check that the nodes can reach {directory}, that {name} resolves only to them, and that their port \
             443 is open"
        )
    } else {
        format!(
            "the likely cause is that the authority tries only one address of {name}: start {}, or update the DNS \
             records",
            nodes(&down, "and")
        )
    };
    let detail = format!("{name} {state}: attempt {failures} failed: {error}; {next}");
    Some(Code::AcmeFailed.finding(detail, fix).failed_if(!issued))
}

pub(crate) const fn is_backup_current(age_s: u64, every_s: u64) -> bool {
    age_s <= every_s * 3 / 2 + BACKUP_GRACE_S
}

fn backups(id: u64, backup: &BackupStatus, now_us: u64) -> Vec<NodeFinding> {
    let last = backup.last_success.as_deref();
    let age_s = last.and_then(from_rfc3339).map(|at_us| now_us.saturating_sub(at_us) / SECOND_US);
    let is_current = age_s.is_some_and(|age_s| is_backup_current(age_s, backup.every_s));
    let (code, state) = match last {
        Some(time) => (Code::BackupOverdue, format!("node {id} has no good backup since {time}")),
        None => (Code::BackupPending, format!("node {id} has no good backup yet")),
    };
    let mut found = Vec::new();
    if let Some(error) = &backup.error {
        let detail = format!("{state}; the last attempt failed: {error}");
        let retry = Advice::wait("the node retries, at least once an hour");
        let fix = match backup.cause {
            Some(BackupFailure::Space) => {
                Action::FreeSpace("delete other files, or lower backup.keep".to_owned())
                    .on(id)
                    .then(retry)
            }
            Some(BackupFailure::Passing) => retry,
            None => Advice::from("correct that cause").then(retry),
        };
        found.push(Code::BackupFailed.finding(detail, fix).failed_if(!is_current));
    } else if !is_current {
        let fix = Advice::wait("one is in progress").or(When::Lasts, Action::RepairDisk.on(id));
        found.push(code.finding(state, fix));
    }
    if let count @ 1.. = backup.repaired_pieces {
        found.push(Code::BackupRepaired.finding(
            format!("missing or damaged pieces that node {id} has written again since it started: {count}"),
            "check the disk of backup.dir; the node's log names the pieces",
        ));
    }
    found.extend(backup.broken_points.iter().map(|name| {
        Code::BackupBroken.finding(
            format!("on node {id}, the restore point {name} can no longer be restored"),
            "get the files that the node's log names from a copy of backup.dir, or delete the restore point; while \
             its own file is damaged, no piece is deleted",
        )
    }));
    found
}

/// Compares the memory that a checkpoint's check needs with what is available, and with what is left below
/// `memory.high`.
pub(crate) fn memory(
    id: u64,
    [available, unthrottled]: [Option<u64>; 2],
    checkpoint_bytes: u64,
) -> Option<NodeFinding> {
    let wanted = checkpoint_bytes * MEMORY_PER_CHECKPOINT_BYTE + MEMORY_BYTES_MIN;
    let shortage = |bytes: Option<u64>, code: Code, what, fix| {
        let (has, needs) = (format_size(bytes.filter(|it| *it < wanted)?), format_size(wanted));
        let detail = format!(
            "node {id} has {has} of memory {what}, and a state of this size should have {needs}"
        );
        Some(code.finding(detail, fix).on(id))
    };
    let add = "add memory before checkpoints fail their check; on ZFS, lower zfs_arc_max";
    let raise = "the kernel throttles the node above that limit, so raise MemoryHigh= with `systemctl edit holdfast`";
    shortage(available, Code::MemoryLow, "available", add)
        .or_else(|| shortage(unthrottled, Code::MemoryThrottled, "left below memory.high", raise))
}
