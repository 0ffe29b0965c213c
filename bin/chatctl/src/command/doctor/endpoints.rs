//! Chooses the endpoints to probe, and says what a silent one means. The stored membership is the only list of nodes, so
//! the address of a removed or moved node is no failure.

use std::path::Path;

use advice::{Action, Advice, On, PACKAGED_DIR, Site, When};

use super::{CheckResult, Verdict, endpoint_checks};
use crate::{ClusterStatus, Endpoint, NodeStatus, Probe, app::App, command::cluster::health};

/// The cluster's nodes, as far as this account can see them.
pub(super) struct Members {
    status: Option<ClusterStatus>,
    site: Site,
}

impl Members {
    pub(super) async fn fetch(app: &App) -> Self {
        let dir = app.config.node_dir.as_deref().unwrap_or_else(|| Path::new(PACKAGED_DIR));
        let status = match app.client() {
            Ok(client) => health::peek(client).await,
            Err(_not_logged_in) => None,
        };
        Self { status, site: Site::new("holdfast", dir) }
    }

    pub(super) fn endpoints(&self, app: &App) -> Vec<Endpoint> {
        let mut endpoints = app.anonymous().endpoints();
        if app.config.is_default && app.user().is_ok() {
            // The session knows which of the default endpoints belong to the cluster.
            endpoints.retain(|endpoint| app.knows(endpoint));
        }
        let members = self.nodes().filter(|_| !app.config.is_explicit && !app.uses_api_token);
        for url in members.filter_map(url_of) {
            if !endpoints.contains(&url) {
                endpoints.push(url);
            }
        }
        endpoints
    }

    fn nodes(&self) -> impl Iterator<Item = &NodeStatus> {
        self.status.iter().flat_map(|status| &status.nodes)
    }

    pub(super) fn checks(
        &self,
        endpoint: &Endpoint,
        probe: &Probe,
        acme_name: Option<&str>,
    ) -> Vec<CheckResult> {
        let mut lines = endpoint_checks(endpoint, probe, acme_name);
        if !lines.iter().any(|line| line.verdict == Verdict::Fail) {
            return lines;
        }
        let member = self.nodes().find(|node| url_of(node).as_ref() == Some(endpoint));
        let public = self.status.as_ref().and_then(|it| it.public.as_deref());
        let is_public = public.and_then(|url| url.parse().ok()).as_ref() == Some(endpoint);
        // A proxy that responds with an error is not the remains of a node.
        let is_silent = !matches!(probe.connected, Some(Ok(_)));
        let knows_members = self.status.as_ref().is_some_and(|it| it.leader.is_some());
        if is_silent && knows_members && member.is_none() && !is_public {
            let detail = "not checked: it does not respond, and no member has this URL".to_owned();
            return vec![CheckResult::new("member", &endpoint.to_string(), Verdict::Pass, detail)];
        }
        if let Some(port) =
            lines.iter_mut().find(|it| it.check == "port" && it.verdict == Verdict::Fail)
        {
            port.fix = Some(self.silence_fix(member));
        }
        lines
    }

    fn silence_fix(&self, member: Option<&NodeStatus>) -> String {
        let open = |on| Action::RepairNetwork("open this port in the firewall".to_owned()).on(on);
        let if_moved =
            |advice: Advice, on: On| advice.or(When::Moved(on.clone()), self.site.move_node(on));
        let advice = match member {
            Some(node) if node.reachable => if_moved(Advice::default(), node.id.into())
                .or(When::Otherwise, open(node.id.into())),
            Some(node) => return format!("see the finding about node {} below", node.id),
            None => if_moved(Action::Start.on(On::All), On::That).or(When::Lasts, open(On::All)),
        };
        advice.to_string()
    }
}

fn url_of(node: &NodeStatus) -> Option<Endpoint> {
    node.client.as_deref()?.parse().ok()
}
