//! Checks each node's public certificate and its last certificate reload. The probes cannot see the public
//! certificate: chatctl connects by the node's host name, and so gets the certificate issued by the cluster CA.

use jiff::Timestamp;
use serde_json::Value;

use super::{CheckResult, NodeView, SECONDS_PER_DAY, Verdict};
use crate::ClusterStatus;

/// A public certificate with fewer days left is reported. ACME clients renew before that.
const EXPIRY_DAYS_WARN: i64 = 14;

struct PublicCertificate {
    expires: Timestamp,
    chain_complete: bool,
}

impl PublicCertificate {
    fn parse(value: &Value) -> Option<Self> {
        let expires = value["expires"].as_str()?.parse().ok()?;
        Some(Self { expires, chain_complete: value["chain_complete"].as_bool()? })
    }
}

pub(super) fn check(views: &[NodeView], now: Timestamp) -> Vec<CheckResult> {
    views.iter().flat_map(|view| lines(&view.subject, &view.status, now)).collect()
}

fn lines(subject: &str, status: &ClusterStatus, now: Timestamp) -> Vec<CheckResult> {
    let line =
        |check, verdict, detail: &str| CheckResult::new(check, subject, verdict, detail.to_owned());
    let mut lines = Vec::new();
    let public = status.more.get("public_certificate");
    if let Some(public) = public.and_then(PublicCertificate::parse) {
        let days = public.expires.duration_since(now).as_secs().div_euclid(SECONDS_PER_DAY);
        // An ACME certificate may be short-lived. The `acme` check reports a renewal that fails.
        let is_acme = status.acme().is_some();
        let renew = if is_acme {
            "see `acme` below"
        } else {
            "renew it and replace the files in tls.client; the node reloads them"
        };
        let expiry = format!("the public certificate expires in {days} days");
        lines.push(if days < 0 {
            let detail = format!("the public certificate expired at {}", public.expires);
            line("public", Verdict::Fail, &detail).fix(renew)
        } else if days < EXPIRY_DAYS_WARN && !is_acme {
            line("public", Verdict::Warn, &expiry).fix(renew)
        } else {
            line("public", Verdict::Pass, &expiry)
        });
        if !public.chain_complete {
            let detail =
                "the public certificate is served without its chain, so some clients reject it";
            let fix = "use fullchain.pem, or append the issuer's certificate to the file";
            lines.push(line("chain", Verdict::Warn, detail).fix(fix));
        }
    }
    // Under the public name, a probe sees the public certificate or a proxy's instead of the node's own.
    let own =
        status.more.get("node_certificate_expires").filter(|_| status.more.contains_key("public"));
    if let Some(expires) = own.and_then(|expires| expires.as_str()?.parse().ok()) {
        let own = super::certificate(subject, expires, now);
        lines.extend(Some(own).filter(|own| own.verdict != Verdict::Pass));
    }
    if let Some(error) = status.more.get("certificate_fault").and_then(Value::as_str) {
        let fix = "correct the file; the node retries every 5 s";
        lines.push(line("reload", Verdict::Warn, error).fix(fix));
    }
    lines
}

#[cfg(test)]
mod tests {
    use jiff::SignedDuration;
    use serde_json::json;

    use super::*;

    #[test]
    fn expiry_warns_below_fourteen_days_and_fails_once_expired() {
        let now = Timestamp::UNIX_EPOCH;
        let verdict = |seconds| {
            let expires = now + SignedDuration::from_secs(seconds);
            let public = json!({"expires": expires.to_string(), "chain_complete": true});
            let status = json!({"cluster": "x", "public_certificate": public});
            let lines = lines("node 1", &serde_json::from_value(status).unwrap(), now);
            assert_eq!(lines.len(), 1);
            lines[0].verdict
        };
        let limit = EXPIRY_DAYS_WARN * SECONDS_PER_DAY;
        let expected = [Verdict::Pass, Verdict::Warn, Verdict::Warn, Verdict::Fail];
        assert_eq!([limit, limit - 1, 0, -1].map(verdict), expected);
    }

    #[test]
    fn an_acme_certificate_passes_until_it_expires() {
        let status = json!({
            "cluster": "x",
            "public_certificate": {"expires": "1970-01-02T00:00:00Z", "chain_complete": true},
            "acme": {"name": "a", "directory": "d", "issued": true, "ordering": false, "failures": 0},
        });
        let status = serde_json::from_value(status).unwrap();
        let verdict =
            |now| lines("node 1", &status, Timestamp::from_second(now).unwrap())[0].verdict;
        assert_eq!([0, SECONDS_PER_DAY + 1].map(verdict), [Verdict::Pass, Verdict::Fail]);
    }

    #[test]
    fn a_node_certificate_behind_the_public_name_warns_below_thirty_days() {
        let status = json!({
            "cluster": "x",
            "public": "https://chat.test",
            "node_certificate_expires": "1970-01-31T00:00:00Z",
        });
        let status = serde_json::from_value(status).unwrap();
        let at = |now| lines("node 1", &status, Timestamp::from_second(now).unwrap());
        assert!(at(0).is_empty());
        assert_eq!((at(1)[0].check, at(1)[0].verdict), ("tls", Verdict::Warn));
    }

    #[test]
    fn a_node_without_a_public_certificate_adds_no_line() {
        let status = serde_json::from_value(json!({"cluster": "x"})).unwrap();
        assert!(lines("node 1", &status, Timestamp::UNIX_EPOCH).is_empty());
    }
}
