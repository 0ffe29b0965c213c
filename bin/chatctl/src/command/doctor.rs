//! `doctor`: diagnostics, with one line per check and a suggested fix.
//!
//! Every endpoint is probed first, which needs no login. Then the findings of the nodes are listed.

mod email;
mod endpoints;
mod findings;
mod ldap;
mod passed;
mod sso;
mod views;

use std::fmt::Display;

use advice::{Advice, On};
use futures_util::future::join_all;
use jiff::{SignedDuration, Timestamp};
use serde::Serialize;

use self::{endpoints::Members, views::NodeView};
use super::cluster::{self, health::Health, membership::is_voter, status::with_fix};
use crate::{
    ClientError, ClusterStatus, Endpoint, Finding, Me, Probe, app::App, connect_error_hint,
    output::visible_line,
};

const RENEW: &str = "run `holdfast certs renew --dir /etc/holdfast` on each host, with ca.key \
    beside node.toml, or pass the directory of `holdfast init`";

/// Warn if a certificate has fewer days left.
const EXPIRY_DAYS_WARN: i64 = 30;
/// Warn if the clock skew is larger.
const SKEW_WARN: SignedDuration = SignedDuration::from_secs(2);
const SECONDS_PER_DAY: i64 = 86_400;

/// The result of one check.
#[derive(Clone, Copy, Debug, Eq, PartialEq, Serialize)]
#[serde(rename_all = "UPPERCASE")]
enum Verdict {
    Pass,
    Warn,
    Fail,
}

/// One line of the report.
#[derive(Debug, Serialize)]
struct CheckResult {
    check: String,
    verdict: Verdict,
    /// The endpoint or node checked, or the cluster.
    subject: String,
    detail: String,
    /// The suggested fix. The JSON key is frozen.
    #[serde(rename = "mend")]
    fix: Option<String>,
    /// Only a node's finding has a code and a severity.
    #[serde(skip_serializing_if = "Option::is_none")]
    code: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    severity: Option<String>,
    /// The URL of the manual's page for that code.
    #[serde(skip_serializing_if = "Option::is_none")]
    help: Option<String>,
}

impl CheckResult {
    fn new(check: &str, subject: &str, verdict: Verdict, detail: String) -> Self {
        let (check, subject) = (check.to_owned(), subject.to_owned());
        Self { check, verdict, subject, detail, fix: None, code: None, severity: None, help: None }
    }

    fn fix(mut self, fix: impl Display) -> Self {
        self.fix = Some(fix.to_string());
        self
    }
}

pub(super) async fn doctor(app: &App) -> Result<(), ClientError> {
    let client = app.anonymous();
    let members = Members::fetch(app).await;
    let endpoints = members.endpoints(app);
    let mut report = DoctorReport { app, failed: 0, width: 0 };
    report.width = endpoints.iter().map(|endpoint| endpoint.to_string().len()).max().unwrap_or(0);
    let probes = join_all(endpoints.iter().map(|endpoint| client.probe(endpoint))).await;
    let is_up = |probe: &Probe| matches!(probe.answer, Some(Ok(_)));
    let reached = probes.iter().filter(|probe| is_up(probe)).count();
    let acme_name = acme_name(app, &probes).await;
    for (endpoint, probe) in endpoints.iter().zip(&probes) {
        // With default endpoints, one that responds is enough.
        let is_guess = app.config.is_default && app.user().is_err() && reached > 0;
        if is_up(probe) || !is_guess {
            for line in members.checks(endpoint, probe, acme_name.as_deref()) {
                report.add(&line)?;
            }
        }
    }
    if reached == 0 {
        let none = format!("none of the {} endpoints is reachable", endpoints.len());
        let fault = probes.iter().find_map(permanent_error);
        let detail = fault.map_or_else(|| none.clone(), |fault| format!("{none}: {fault}"));
        return Err(ClientError::Unavailable { detail });
    }
    let is_ready = |probe: &Probe| matches!(&probe.answer, Some(Ok(answer)) if answer.is_ready);
    let ready = endpoints
        .iter()
        .zip(&probes)
        .filter_map(|(endpoint, probe)| is_ready(probe).then_some(endpoint));
    sso::check(client, ready.collect()).await.iter().try_for_each(|line| report.add(line))?;
    cluster_checks(&mut report).await?;
    report.conclude()
}

/// The name that the cluster has an ACME certificate for. It is requested only if a probe saw a certificate that
/// would cause a warning.
async fn acme_name(app: &App, probes: &[Probe]) -> Option<String> {
    let mut expiries = probes.iter().filter_map(|probe| probe.expires.as_ref()?.as_ref().ok());
    expiries
        .find(|expires| certificate("", **expires, Timestamp::now()).verdict != Verdict::Pass)?;
    let acme = app.client().ok()?.cluster().await.ok()?.acme?;
    acme.issued.then_some(acme.name)
}

/// The permanent connection error that the probe hit, if any.
fn permanent_error(probe: &Probe) -> Option<&str> {
    let tls = probe.expires.as_ref().and_then(|expires| expires.as_ref().err());
    let answer = probe.answer.as_ref().and_then(|answer| answer.as_ref().err());
    tls.or(answer).map(String::as_str).filter(|reason| connect_error_hint(reason).is_some())
}

/// Prints check results and counts failures.
struct DoctorReport<'a> {
    app: &'a App,
    failed: usize,
    width: usize,
}

impl DoctorReport<'_> {
    fn add(&mut self, line: &CheckResult) -> Result<(), ClientError> {
        self.failed += usize::from(line.verdict == Verdict::Fail);
        if line.verdict == Verdict::Pass && !self.app.output.confirms() {
            return Ok(());
        }
        let verdict = match line.verdict {
            Verdict::Pass => "PASS",
            Verdict::Warn => "WARN",
            Verdict::Fail => "FAIL",
        };
        let subject = visible_line(&line.subject);
        let mut text = format!(
            "{}  {:<8}  {subject:<width$}  {}",
            self.app.output.bold(verdict),
            visible_line(&line.check),
            visible_line(&line.detail),
            width = self.width,
        );
        if let Some(fix) = &line.fix {
            text = with_fix(&text, &visible_line(fix));
        }
        if let Some(url) = &line.help {
            text.push_str(&format!("{} {url}", if text.ends_with('.') { " See" } else { "; see" }));
        }
        self.app.output.item(line, &text)
    }

    fn conclude(self) -> Result<(), ClientError> {
        match self.failed {
            0 => Ok(()),
            failed => Err(ClientError::Found {
                finding: Finding::Unhealthy,
                message: match failed {
                    1 => "1 check failed".to_owned(),
                    many => format!("{many} checks failed"),
                },
                hint: Some("fix the checks marked FAIL, starting with the first".to_owned()),
            }),
        }
    }
}

/// Converts an endpoint's probe into check results. The certificate for `acme_name` renews itself.
fn endpoint_checks(
    endpoint: &Endpoint,
    probe: &Probe,
    acme_name: Option<&str>,
) -> Vec<CheckResult> {
    let subject = endpoint.to_string();
    let line = |check, verdict, detail: String| CheckResult::new(check, &subject, verdict, detail);
    let mut lines = vec![match &probe.addresses {
        Ok(addresses) => {
            let all: Vec<_> = addresses.iter().map(|address| address.ip().to_string()).collect();
            line("name", Verdict::Pass, all.join(", "))
        }
        Err(reason) => line("name", Verdict::Fail, reason.clone())
            .fix("correct the host name in --endpoint or the configuration, or its DNS record"),
    }];
    lines.extend(probe.connected.as_ref().map(|connected| {
        match connected {
            Ok(address) => line("port", Verdict::Pass, format!("{} is open", address.port())),
            Err(reason) => line("port", Verdict::Fail, reason.clone())
                .fix("start the node, or open the port in the firewall"),
        }
    }));
    lines.extend(probe.expires.as_ref().map(|expires| match expires {
        Ok(expires) if acme_name.is_some_and(|name| name.eq_ignore_ascii_case(endpoint.host())) => {
            line("tls", Verdict::Pass, format!("the certificate chain is valid until {expires}"))
        }
        Ok(expires) => certificate(&subject, *expires, Timestamp::now()),
        Err(reason) => line("tls", Verdict::Fail, reason.clone()).fix(tls_fix(reason)),
    }));
    match &probe.answer {
        None => {}
        Some(Err(reason)) => lines.push(line("answer", Verdict::Fail, reason.clone()).fix(
            connect_error_hint(reason).unwrap_or(
                "check that this is a node's client port, and that the scheme (http or https) matches",
            ),
        )),
        Some(Ok(answer)) => {
            lines.push(if answer.is_ready {
                line("answer", Verdict::Pass, "ready".to_owned())
            } else {
                let detail = "the node is running, but has no leader or has not caught up";
                line("answer", Verdict::Fail, detail.to_owned())
                    .fix("see the checks of the cluster below, and this node's log")
            });
            lines.extend(answer.ahead.map(|ahead| clock(&subject, ahead)));
            // A node that waits to join has no time of the cluster.
            if answer.ahead.is_none() && answer.is_ready {
                let line = line("clock", Verdict::Warn, "the node does not report its time".to_owned());
                lines.push(line.fix("check that the node runs the same version as chatctl"));
            }
        }
    }
    lines
}

fn certificate(subject: &str, expires: Timestamp, now: Timestamp) -> CheckResult {
    let days = expires.duration_since(now).as_secs().div_euclid(SECONDS_PER_DAY);
    let detail = format!("the certificate chain is valid for {days} more days");
    if days < EXPIRY_DAYS_WARN {
        CheckResult::new("tls", subject, Verdict::Warn, detail)
            .fix(format!("{RENEW}; if a proxy serves this address, renew the proxy's certificate"))
    } else {
        CheckResult::new("tls", subject, Verdict::Pass, detail)
    }
}

fn tls_fix(reason: &str) -> &'static str {
    connect_error_hint(reason)
        .unwrap_or("check that this port uses https, then check the node's log")
}

fn clock(subject: &str, ahead: SignedDuration) -> CheckResult {
    let seconds = ahead.abs().as_secs_f64();
    let direction = if ahead.is_negative() { "behind" } else { "ahead of" };
    if ahead.abs() > SKEW_WARN {
        let detail = format!("the node's clock is {seconds:.1} s {direction} this machine's");
        CheckResult::new("clock", subject, Verdict::Warn, detail)
            .fix(Advice::clocks_differ([On::That, On::Here]))
    } else {
        let detail = format!("within {:.1} s of this machine's", (seconds * 10.0).ceil() / 10.0);
        CheckResult::new("clock", subject, Verdict::Pass, detail)
    }
}

/// Checks that need an account.
async fn cluster_checks(report: &mut DoctorReport<'_>) -> Result<(), ClientError> {
    let app = report.app;
    let Ok(client) = app.client() else {
        let detail = "not logged in: cannot check versions, disks or quorum";
        let line = CheckResult::new("login", "cluster", Verdict::Warn, detail.to_owned());
        return report.add(&line.fix("chatctl login NAME"));
    };
    match cluster::health::fetch(client).await {
        Ok(state) => {
            // Checking the session needs a quorum, so it would only time out during an outage.
            let me = if state.outage().is_none() { Some(client.me().await) } else { None };
            let role = me.iter().flatten().next().map(|me| me.role.clone()).unwrap_or_default();
            report.add(&login(app.user().unwrap_or("API token"), me))?;
            if role == "guest" {
                // A guest's cluster status has only what failover needs.
                return Ok(());
            }
            report.add(&versions(&state.status))?;
            let (views, unchecked) = views::collect(client, &state.status).await;
            let is_admin = matches!(&*role, "owner" | "admin");
            let nodes = if is_admin { views::connect(client, &views).await } else { Vec::new() };
            let mut findings = findings::collect(&state.status, &views, &nodes).await;
            for line in &mut findings {
                line.help = line.code.as_deref().map(|code| cluster::help_url(client, code));
            }
            let lines = [
                Vec::from_iter(unchecked),
                passed::lines(&state.status, &views, &findings),
                email::check(&nodes).await,
                ldap::check(&nodes).await,
                sso::check_offboarding(&nodes).await,
                Vec::from_iter(unscheduled_backups(&state.status, &views)),
                findings,
                vec![quorum(&state)],
            ];
            lines.iter().flatten().try_for_each(|line| report.add(line))?;
            if !is_admin {
                return Ok(());
            }
            let notice = client.team_settings().await.ok().and_then(|reported| reported.notice);
            notice.map_or(Ok(()), |notice| report.add(&settings_notice(notice)))
        }
        Err(error) => {
            report.add(&login(app.user().unwrap_or("API token"), Some(client.me().await)))?;
            let line = CheckResult::new("quorum", "cluster", Verdict::Fail, error.to_string());
            report.add(&line.fix("see the lines above"))
        }
    }
}

fn login(name: &str, me: Option<Result<Me, ClientError>>) -> CheckResult {
    let line = |verdict, detail| CheckResult::new("login", "cluster", verdict, detail);
    match me {
        None => line(Verdict::Warn, format!("{name}; cannot verify the session without a leader"))
            .fix("see `quorum` below"),
        Some(Ok(me)) => line(Verdict::Pass, format!("{} ({})", me.name, me.role)),
        Some(Err(error @ ClientError::Refused { .. })) => {
            line(Verdict::Fail, error.to_string()).fix("log in again: chatctl login NAME")
        }
        Some(Err(error)) => line(Verdict::Fail, error.to_string())
            .fix("see the lines above: a majority of the nodes must be running"),
    }
}

/// Converts a node's warning about open registration into a check result.
fn settings_notice(notice: String) -> CheckResult {
    CheckResult::new("settings", "cluster", Verdict::Warn, notice)
        .fix("to require invites: chatctl admin settings --registration invite")
}

/// This is advice and no finding, because the team may take its backups with `chatctl backup`.
fn unscheduled_backups(status: &ClusterStatus, views: &[NodeView]) -> Option<CheckResult> {
    let nodes = if views.len() < status.nodes.len() { "no node that responded" } else { "no node" };
    let mut statuses = views.iter().map(|view| &view.status).chain([status]);
    statuses.all(|it| it.backup.is_none()).then(|| {
        let detail = format!("{nodes} takes scheduled backups");
        CheckResult::new("backup", "cluster", Verdict::Warn, detail)
            .fix("set backup.dir in node.toml, unless you run `chatctl backup` regularly")
    })
}

fn versions(status: &ClusterStatus) -> CheckResult {
    let reported = |text: &String| !text.is_empty();
    let mut all: Vec<&str> = status
        .nodes
        .iter()
        .filter_map(|node| node.version.as_ref().filter(|v| reported(v)))
        .map(String::as_str)
        .collect();
    all.sort_unstable();
    all.dedup();
    let own = env!("CARGO_PKG_VERSION");
    let line = |verdict, detail| CheckResult::new("version", "cluster", verdict, detail);
    match all.as_slice() {
        [one] if *one == own => line(Verdict::Pass, format!("every node and chatctl: {one}")),
        [one] => line(Verdict::Warn, format!("every node: {one}, chatctl: {own}"))
            .fix("use the same chatctl version as the nodes, or some warnings may be missing"),
        many => {
            line(Verdict::Warn, format!("the nodes run different versions: {}", many.join(", ")))
                .fix("upgrade the nodes to the newest version, one at a time")
        }
    }
}

fn quorum(state: &Health) -> CheckResult {
    let line = |verdict, detail| CheckResult::new("quorum", "cluster", verdict, detail);
    if let Some(outage) = state.outage() {
        return line(Verdict::Fail, outage.what).fix(outage.fix);
    }
    let status = &state.status;
    let leader = status.leader.map_or_else(String::new, |leader| format!("leader node {leader}, "));
    let detail = format!("{leader}{}", cluster::status::survives(status));
    let fix = if !status.forks.is_empty() {
        "see `history` above"
    } else if status.problems.iter().any(|problem| problem.cause != "process") {
        "see `network` or `disk` above"
    } else if status.nodes.iter().any(|node| !node.reachable) {
        "see the nodes that are down above"
    } else if !status.nodes.iter().all(is_voter) {
        "see `chatctl cluster status`: not every node is a voter yet"
    } else {
        return line(Verdict::Pass, detail);
    };
    line(Verdict::Warn, detail).fix(fix)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ProbeAnswer;

    fn probe() -> Probe {
        let answer = ProbeAnswer { is_ready: true, ahead: Some(SignedDuration::from_millis(-12)) };
        Probe {
            addresses: Ok(vec!["10.0.0.1:7411".parse().unwrap()]),
            connected: Some(Ok("10.0.0.1:7411".parse().unwrap())),
            expires: None,
            answer: Some(Ok(answer)),
        }
    }

    fn verdicts(probe: &Probe) -> Vec<(&'static str, Verdict)> {
        let endpoint = "https://chat1.example.org:7411".parse().unwrap();
        let lines = endpoint_checks(&endpoint, probe, None);
        for line in &lines {
            assert_eq!(line.fix.is_some(), line.verdict != Verdict::Pass, "{line:?}");
        }
        lines.into_iter().map(|line| (&*line.check.leak(), line.verdict)).collect()
    }

    #[test]
    fn a_failed_step_skips_the_remaining_checks_of_its_endpoint() {
        use Verdict::{Fail, Pass, Warn};
        let down = Some(Err("Connection refused (os error 111)".to_owned()));
        let closed = Probe { connected: down, answer: None, ..probe() };
        assert_eq!(verdicts(&closed), [("name", Pass), ("port", Fail)]);
        let unknown = Probe {
            addresses: Err("no such name".to_owned()),
            connected: None,
            answer: None,
            ..probe()
        };
        assert_eq!(verdicts(&unknown), [("name", Fail)]);
        let all = [("name", Pass), ("port", Pass), ("answer", Pass), ("clock", Pass)];
        assert_eq!(verdicts(&probe()), all);
        let skewed = ProbeAnswer { is_ready: false, ahead: Some(SignedDuration::from_secs(-3)) };
        let skewed = Probe { answer: Some(Ok(skewed)), ..probe() };
        assert_eq!(verdicts(&skewed)[2..], [("answer", Fail), ("clock", Warn)]);
    }

    #[test]
    fn a_certificate_warns_thirty_days_before_expiry() {
        let now = Timestamp::now();
        let line =
            |days: i64| certificate("x", now + SignedDuration::from_hours(24 * days), now).verdict;
        assert_eq!((line(365), line(30), line(29)), (Verdict::Pass, Verdict::Pass, Verdict::Warn));
        assert!(tls_fix("not known").contains("log"));
    }

    #[test]
    fn a_short_lived_certificate_passes_only_under_the_acme_name() {
        let expires = Some(Ok(Timestamp::now() + SignedDuration::from_hours(72)));
        let probe = Probe { expires, ..probe() };
        let verdict = |url: &str| {
            endpoint_checks(&url.parse().unwrap(), &probe, Some("chat.example.org"))[2].verdict
        };
        assert_eq!(verdict("https://chat.example.org"), Verdict::Pass);
        assert_eq!(verdict("https://chat1.example.org"), Verdict::Warn);
    }

    #[test]
    fn versions_and_quorum_are_checked_cluster_wide() {
        let status = |versions: [&str; 2], leader: &str, reachable: bool| -> ClusterStatus {
            let text = format!(
                r#"{{"cluster":"x","leader":{leader},"serves":{},"summary":"the summary","nodes":[
                    {{"id":1,"role":"leader","part":"voter","reachable":true,"version":"{}"}},
                    {{"id":2,"role":"follower","part":"voter","reachable":{reachable},"version":"{}"}}]}}"#,
                leader != "null",
                versions[0],
                versions[1]
            );
            serde_json::from_str(&text).unwrap()
        };
        let own = env!("CARGO_PKG_VERSION");
        assert_eq!(versions(&status([own, own], "1", true)).verdict, Verdict::Pass);
        assert_eq!(versions(&status([own, "9.9.9"], "1", true)).verdict, Verdict::Warn);
        assert_eq!(versions(&status([own, ""], "1", false)).verdict, Verdict::Pass);
        let checked = |status| quorum(&Health::from_status(status));
        assert_eq!(checked(status([own, own], "1", true)).verdict, Verdict::Pass);
        assert_eq!(checked(status([own, ""], "1", false)).verdict, Verdict::Warn);
        let down = checked(status([own, own], "null", false));
        assert_eq!(down.verdict, Verdict::Fail);
        assert_eq!(down.detail, "the summary");
        assert_eq!(down.fix.unwrap(), "see the status again in a moment");
    }

    #[test]
    fn a_running_node_that_does_not_vote_is_a_warning() {
        let fix = |part| {
            let nodes = serde_json::json!([{"id": 2, "reachable": true, "part": part}]);
            let status =
                serde_json::json!({"cluster": "x", "leader": 1, "serves": true, "nodes": nodes});
            quorum(&Health::from_status(serde_json::from_value(status).unwrap())).fix
        };
        assert!(fix("known").unwrap().contains("not every node is a voter"));
        assert_eq!(fix("voter"), None);
    }

    #[test]
    fn a_cluster_without_a_schedule_gets_a_hint() {
        let status = serde_json::from_str(r#"{"cluster":"x"}"#).unwrap();
        assert!(unscheduled_backups(&status, &[]).unwrap().fix.unwrap().contains("backup.dir"));
    }
}
