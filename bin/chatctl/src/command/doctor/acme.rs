//! Checks the issuance and renewal of the ACME certificate.

use jiff::Timestamp;

use super::{CheckResult, NodeView, Verdict, certificate};
use crate::{AcmeStatus, ClusterStatus, Probe, app::App};

/// The name that the cluster has an ACME certificate for. It is requested only if a probe saw a certificate that
/// would cause a warning.
pub(super) async fn name_if_needed(app: &App, probes: &[Probe]) -> Option<String> {
    let mut expiries = probes.iter().filter_map(|probe| probe.expires.as_ref()?.as_ref().ok());
    expiries
        .find(|expires| certificate("", **expires, Timestamp::now()).verdict != Verdict::Pass)?;
    let acme = app.client().ok()?.cluster().await.ok()?.acme()?;
    acme.issued.then_some(acme.name)
}

/// One line for the cluster, or one for each node if they report different problems.
pub(super) fn check(status: &ClusterStatus, views: &[NodeView]) -> Vec<CheckResult> {
    let nodes: Vec<_> =
        views.iter().filter_map(|view| Some((&view.subject, view.status.acme()?))).collect();
    let first = nodes.first().map(|(_, acme)| acme.clone()).or_else(|| status.acme());
    let Some(first) = first else { return Vec::new() };
    if nodes.iter().all(|(_, acme)| acme.error == first.error) {
        return vec![line("cluster", &first, status)];
    }
    nodes.iter().map(|(subject, acme)| line(subject, acme, status)).collect()
}

fn line(subject: &str, acme: &AcmeStatus, status: &ClusterStatus) -> CheckResult {
    let line = |verdict, detail| CheckResult::new("acme", subject, verdict, detail);
    let AcmeStatus { name, directory, .. } = acme;
    let next = match &acme.next_attempt {
        Some(time) => format!("the next attempt is at {time}"),
        None if acme.ordering => "an order is in progress".to_owned(),
        None => "the next attempt is due".to_owned(),
    };
    let Some(error) = &acme.error else {
        return match (acme.issued, &acme.next_attempt) {
            (true, Some(time)) => line(Verdict::Pass, format!("{name} will be renewed at {time}")),
            (true, None) => line(Verdict::Pass, format!("{name} is being renewed")),
            (false, _) => line(Verdict::Warn, format!("{name} has no certificate yet; {next}"))
                .fix("wait a minute and run `chatctl doctor` again"),
        };
    };
    let (verdict, state) = if acme.issued {
        (Verdict::Warn, "has a certificate, but there is a problem")
    } else {
        (Verdict::Fail, "has no certificate")
    };
    if acme.failures == 0 {
        // The problem is on the node, and no attempt has reached the authority.
        return line(verdict, format!("{name} {state}: {error}"))
            .fix("correct this on the node; it retries automatically");
    }
    let detail = format!("{name} {state}: attempt {} failed: {error}; {next}", acme.failures);
    let down = status.nodes.iter().filter(|node| !node.reachable);
    let down: Vec<_> = down.map(|node| format!("node {}", node.id)).collect();
    line(verdict, detail).fix(if down.is_empty() {
        format!(
            "check that the nodes can reach {directory}, that {name} resolves only to them, and that \
             their port 443 is open"
        )
    } else {
        format!(
            "the likely cause is that the authority tries only one address of {name}: start {}, or \
             update the DNS records",
            down.join(" and ")
        )
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn status(acme: Value, is_node_2_up: bool) -> ClusterStatus {
        let mut all = json!({
            "name": "chat.test", "directory": "https://ca.test/dir", "issued": false, "ordering": false,
            "failures": 0,
        });
        let Value::Object(fields) = acme else { panic!("not an object") };
        all.as_object_mut().unwrap().extend(fields);
        let nodes = json!([{"id": 1, "reachable": true}, {"id": 2, "reachable": is_node_2_up}]);
        serde_json::from_value(json!({"cluster": "x", "acme": all, "nodes": nodes})).unwrap()
    }

    #[test]
    fn a_failure_shows_its_reason_the_next_attempt_and_a_node_that_is_down() {
        let failed = |issued, is_node_2_up| {
            let next = "2027-01-01T00:30:00Z";
            let acme =
                json!({"issued": issued, "failures": 2, "error": "timeout", "next_attempt": next});
            check(&status(acme, is_node_2_up), &[]).remove(0)
        };
        let first = failed(false, true);
        assert_eq!(first.verdict, Verdict::Fail);
        let reason = "attempt 2 failed: timeout; the next attempt is at 2027-01-01T00:30:00Z";
        assert!(first.detail.ends_with(reason), "{first:?}");
        assert!(first.fix.unwrap().contains("port 443"));
        let renewal = failed(true, false);
        assert_eq!(renewal.verdict, Verdict::Warn);
        assert!(renewal.fix.unwrap().contains("start node 2"));
    }

    #[test]
    fn nodes_are_listed_separately_only_if_their_problems_differ() {
        let verdicts = |second: Value| -> Vec<_> {
            let views = [(1, json!({"issued": true})), (2, second)].map(|(id, acme)| NodeView {
                subject: format!("node {id}"),
                status: status(acme, true),
            });
            let lines = check(&views[0].status, &views).into_iter();
            lines.map(|line| format!("{} {:?}", line.subject, line.verdict)).collect()
        };
        assert_eq!(verdicts(json!({"issued": true})), ["cluster Pass"]);
        let no_key = json!({"issued": true, "error": "no seal key"});
        assert_eq!(verdicts(no_key), ["node 1 Pass", "node 2 Warn"]);
        assert_eq!(check(&status(json!({"ordering": true}), true), &[])[0].verdict, Verdict::Warn);
        let without = serde_json::from_value(json!({"cluster": "x"})).unwrap();
        assert!(check(&without, &[]).is_empty());
    }
}
