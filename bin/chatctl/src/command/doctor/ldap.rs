//! Tests each directory server from each node. It reports nothing unless a node has a directory.

use futures_util::future::join_all;

use super::{CheckResult, Verdict};
use crate::{Client, LdapServer};

pub(super) async fn check(nodes: &[(&str, Client)]) -> Vec<CheckResult> {
    let checks = join_all(nodes.iter().map(|(_, client)| client.check_ldap(None))).await;
    let mut lines = Vec::new();
    let mut configured = None;
    for ((subject, client), check) in nodes.iter().zip(checks) {
        match check {
            Ok(check) if check.servers.is_empty() => {}
            Ok(check) => {
                configured = Some(client);
                lines.extend(check.servers.iter().map(|it| server(subject, it)));
            }
            Err(error) if client.recheck_status().await.is_ok_and(|it| it.recheck.is_some()) => {
                let detail = format!("the directory was not tested: {error}");
                let line = CheckResult::new("ldap", subject, Verdict::Warn, detail);
                lines.push(line.fix("try again with a longer --timeout"));
            }
            Err(_) => {}
        }
    }
    if let Some(client) = configured
        && client.team_settings().await.is_ok_and(|it| it.password_login)
    {
        let detail = "password login is on, so accounts that are not linked to the directory are never checked";
        let line = CheckResult::new("ldap", "cluster", Verdict::Warn, detail.to_owned());
        lines.push(line.fix("as an owner, run `chatctl admin settings --password-login off`"));
    }
    lines
}

fn server(subject: &str, server: &LdapServer) -> CheckResult {
    let line = |verdict, detail: &str| {
        CheckResult::new("ldap", subject, verdict, format!("{}: {detail}", server.url))
    };
    match &server.error {
        Some(error) => {
            line(Verdict::Fail, error).fix("check that server, and [ldap] in this node's node.toml")
        }
        None if server.encrypted => {
            line(Verdict::Pass, "the bind works, and the filter finds people")
        }
        None => line(Verdict::Warn, "passwords are sent without encryption")
            .fix("remove ldap.plaintext, or use ldaps://"),
    }
}
