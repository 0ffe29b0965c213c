//! `node invite`: prints a token, calls the new host, admits it, and waits until it votes.
//!
//! The call goes to the new host, and needs a node's keys instead of an account. Running nodes therefore accept no
//! strangers, no failover revives a token, and an owner cannot obtain the seal key through the API.

use std::time::{Duration, SystemTime};

use advice::On;
use clap::Args;
use engine::{
    config::{ClusterNode, Config, HostPort},
    durable_fs::Access,
    genesis::VOTERS_MAX,
    joining::{
        message::{NodeFiles, Request, Requirements},
        token::Token,
    },
    program_name::PROGRAM,
};
use futures_util::future::join_all;
use quinn::{Connection, Endpoint};
use tokio::time::{Instant, sleep, timeout};

use super::{
    channel::{self, DialError},
    host::Host,
    local_node::{LocalNode, Member, POLL_INTERVAL, Status},
    new_node,
};
use crate::{
    NodeError,
    certs::{ca_key_path, unix_seconds},
    cli::{
        args::parse_node_address,
        certs::load_authority,
        init::PlannedNode,
        node_files::{self, Owner},
        output::{note, print},
    },
};

/// The time for which a token is valid, and within which the new node must then start.
const HOST_TIMEOUT: Duration = Duration::from_hours(1);
/// Longer than the status lists a node that has stopped.
const STOP_TIMEOUT: Duration = Duration::from_secs(7);

/// `node invite`
#[derive(Args, Clone, Debug)]
#[command(after_help = format!("Run this on any host of the cluster, and leave it running. Only the token goes to standard output. \
    It admits one host within an hour, and gives that host the cluster's keys.\n\nExamples:\n  sudo {PROGRAM} invite \
    chat2.example.org\n  ssh chat1 sudo {PROGRAM} invite chat2.example.org | ssh chat2 sudo {PROGRAM} join\n\n\
    Exit codes: 0 the host votes, 1 failure, 2 invalid usage or an unsuitable host, 3 the cluster or the host is unreachable."))]
pub(crate) struct InviteArgs {
    /// The new host's name or IP address, with an optional peer port (default 7410).
    #[arg(value_name = "HOST[:PORT]", value_parser = parse_node_address)]
    at: HostPort,
    #[command(flatten)]
    host: Host,
    /// Give up the data of the stopped or lost member at this address, and admit the host in its place.
    #[arg(long)]
    replace: bool,
}

struct Invitation<'a> {
    args: &'a InviteArgs,
    config: &'a Config,
    node: LocalNode<'a>,
    /// The member to replace, with the disk that it had when this command began.
    lost: Option<Member>,
}

/// Runs the command.
pub(crate) fn command(args: &InviteArgs) -> Result<(), NodeError> {
    let Some(config) = args.host.node()? else {
        return Err(NodeError::Usage(format!(
            "{} has no node: run this command on a host of the cluster, or create one with `{PROGRAM} setup`",
            args.host.etc().display()
        )));
    };
    let config = Config::load(&config.file)?;
    new_node::check_address(&args.at, config.cluster.public.as_ref())?;
    if new_node::check_address(&config.own().peer, config.cluster.public.as_ref()).is_err() {
        return Err(NodeError::Usage(
            "this node's address is the team's public name, which must resolve to every host: first give the node its \
             own, as /help/operations/moving#new-addresses on this node describes"
                .to_owned(),
        ));
    }
    let authority = load_authority(&config.tls.ca, &ca_key_path(&config))?;
    let token = Token::generate(args.at.clone(), authority.fingerprint());
    channel::block_on(async {
        let node = LocalNode::new(&config)?;
        let lost = lost_member(args, &settled_status(args, &node).await?)?;
        let invitation = Invitation { args, config: &config, node, lost };
        timeout(HOST_TIMEOUT, invitation.wait_for_start(&token)).await.map_err(|_elapsed| {
            NodeError::NotReady(format!(
                "no node has started at {} within an hour, and the token has expired: check that this UDP port is \
                 open, and repeat this command",
                args.at
            ))
        })??;
        invitation.wait_for_vote().await
    })
}

/// Returns the status, once it can show that the operator has just stopped the node to replace.
async fn settled_status(args: &InviteArgs, node: &LocalNode<'_>) -> Result<Status, NodeError> {
    let deadline = Instant::now() + STOP_TIMEOUT;
    loop {
        let status = node.status().await?;
        let may_change = status.member_at(&args.at).is_some_and(|member| {
            (args.replace || member.is_unfinished(status.level))
                && (member.reachable || status.joiners.contains(&member.id))
        });
        if !may_change || Instant::now() >= deadline {
            return Ok(status);
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Checks `--replace` against the member at the address, and returns the one to replace.
fn lost_member(args: &InviteArgs, status: &Status) -> Result<Option<Member>, NodeError> {
    let refuse = |problem: String| Err(NodeError::Usage(format!("{problem}; nothing was changed")));
    let at = &args.at;
    let may_replace = |member: &Member| args.replace || member.is_unfinished(status.level);
    match status.member_at(at) {
        None if args.replace => {
            let mut absent =
                status.nodes.iter().filter(|it| !it.reachable).filter_map(Member::listed);
            if let Some(ClusterNode { id, peer, .. }) = absent.find(|it| it.peer.host == at.host) {
                return refuse(format!("no member has the address {at}, but node {id} has {peer}"));
            }
            let absent =
                status.nodes.iter().filter(|member| !member.reachable).map(|member| member.id);
            let advice = args.host.site().replace_elsewhere(absent, &at.to_string());
            Err(NodeError::Usage(
                advice.after(format_args!("no member has the address {at}; nothing was changed")),
            ))
        }
        None if status.nodes.len() >= VOTERS_MAX => refuse(format!(
            "a cluster has at most {VOTERS_MAX} nodes: first remove one with `chatctl cluster remove`"
        )),
        Some(member) if member.reachable && args.replace => refuse(format!(
            "node {} at {at} is running: if its data must be replaced, stop it first",
            member.id
        )),
        // Its links would compete with the invited node's. Below feature level 19, it would even be admitted.
        Some(member) if may_replace(member) && status.joiners.contains(&member.id) => {
            refuse(format!(
                "a node with id {} is waiting to be admitted, and is in the way of the invited one. It runs at \
             {at}, or on a former host of that node: stop it, and repeat this command",
                member.id
            ))
        }
        Some(member) if member.is_unfinished(status.level) => Ok(Some(member.clone())),
        Some(member) if member.reachable || member.disk.is_none() => Ok(None),
        Some(member) if !args.replace => refuse(format!(
            "node {} at {at} is a member, but is not running with its data: start it, or add --replace if that is lost",
            member.id
        )),
        member => Ok(member.cloned()),
    }
}

impl Invitation<'_> {
    /// Offers the files until they are stored, and returns when a member runs at the address.
    async fn wait_for_start(&self, token: &Token) -> Result<(), NodeError> {
        let endpoint = channel::open(token, None)?;
        let (mut is_announced, mut is_delivered, mut last_notice) = (false, false, String::new());
        loop {
            let status = self.node.status().await?;
            if let Some(member) = status.member_at(&self.args.at).filter(|member| member.reachable)
            {
                // The member to replace may have started again with its old data.
                return if self.is_lost(member) {
                    lost_member(self.args, &status).map(drop)
                } else {
                    Ok(())
                };
            }
            if !is_delivered {
                if !std::mem::replace(&mut is_announced, true) {
                    self.announce(token)?;
                }
                is_delivered = self.offer(&endpoint, &mut last_notice).await?;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Whether this is the member to replace, and has the same disk as when this command began.
    fn is_lost(&self, member: &Member) -> bool {
        self.lost.as_ref().is_some_and(|lost| (lost.id, &lost.disk) == (member.id, &member.disk))
    }

    fn announce(&self, token: &Token) -> Result<(), NodeError> {
        if let Some(Member { id, disk: Some(_), .. }) = &self.lost {
            note(&format!(
                "When the token is used, the cluster gives up the present data of node {id}."
            ));
        }
        note(&format!(
            "On {}, run `{}` and enter this token. Keep it secret.\nLeave this command running: the token ends with it, \
             or after an hour.\n",
            self.args.at.host,
            self.args.host.site().command("join", &On::New)
        ));
        print(&format!("{}\n", token.encode()))
    }

    /// Calls the host once. Returns whether it has stored its files.
    async fn offer(
        &self,
        endpoint: &Endpoint,
        last_notice: &mut String,
    ) -> Result<bool, NodeError> {
        match channel::dial(endpoint, &self.args.at).await {
            Ok(connection) => {
                let result = self.deliver(endpoint, &connection).await;
                connection.close(0_u32.into(), b"");
                if result.is_err() {
                    timeout(channel::CLOSE_TIMEOUT, endpoint.wait_idle()).await.unwrap_or_default();
                }
                result
            }
            Err(error) => {
                let hint = if matches!(error, DialError::Silent) {
                    " yet. If `join` is running, open that port"
                } else {
                    ""
                };
                let notice = format!("\nWaiting for {}: {error}{hint}.", self.args.at);
                if notice != *last_notice {
                    note(&notice);
                    *last_notice = notice;
                }
                Ok(false)
            }
        }
    }

    /// Returns false if the connection breaks.
    async fn deliver(
        &self,
        endpoint: &Endpoint,
        connection: &Connection,
    ) -> Result<bool, NodeError> {
        let send = async |request: Result<Request, NodeError>| match request {
            Ok(request) => match channel::call(connection, &request).await {
                Some(Err(failure)) => {
                    Err(channel::remote_error(&format!("{} cannot join", self.args.at), &failure))
                }
                response => Ok(response.and_then(Result::ok)),
            },
            Err(error) => {
                channel::call(connection, &Request::Abort(channel::failure(&error))).await;
                Err(error)
            }
        };
        let Some(store) = send(self.requirements(endpoint).await.map(Request::Check)).await? else {
            return Ok(false);
        };
        let disk = store.map(|store| format!("{store:032x}"));
        Ok(send(self.admit(disk.as_deref()).await.map(Request::Install)).await?.is_some())
    }

    async fn requirements(&self, endpoint: &Endpoint) -> Result<Requirements, NodeError> {
        let status = self.node.status().await?;
        // The status lags a failure, and a member that this host cannot reach either is not the new host's fault.
        let members =
            status.nodes.iter().filter(|member| member.reachable).filter_map(Member::listed);
        let probes = members.map(async |ClusterNode { id, peer, .. }| {
            (id == self.config.node.id || channel::probe(endpoint, &peer).await.is_ok())
                .then_some(id.0)
        });
        let running = join_all(probes).await.into_iter().flatten().collect();
        Ok(Requirements {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            level: status.level,
            time_s: unix_seconds(SystemTime::now()),
            config: self.files(&status, &self.new_node(&status))?.config,
            running,
        })
    }

    /// Makes the host a learner, and returns its files. Without `disk`, the first that connects is admitted.
    async fn admit(&self, disk: Option<&str>) -> Result<NodeFiles, NodeError> {
        let (status, node) = loop {
            // Up to an hour has passed since the first check.
            let status = settled_status(self.args, &self.node).await?;
            let node = self.new_node(&status);
            let is_admitted = match (lost_member(self.args, &status)?, status.member_at(&node.peer))
            {
                (Some(lost), _) if self.is_lost(&lost) || lost.is_unfinished(status.level) => {
                    self.node.replace(&lost, disk).await?
                }
                (None, None) => self.node.add(&node, disk).await?,
                (None, Some(_)) if disk.is_none() => true,
                (Some(_), _) | (None, Some(_)) => {
                    return Err(NodeError::Usage(format!(
                        "node {} at {} has another disk than when `invite` began: check `chatctl cluster status`; \
                         nothing was changed",
                        node.id, self.args.at
                    )));
                }
            };
            // Another invitation may come first. The next status then shows its node.
            if is_admitted {
                break (status, node);
            }
            sleep(POLL_INTERVAL).await;
        };
        note(&format!(
            "\nAdmitted {} as node {id}. If it does not start, repeat both commands, or run `chatctl cluster remove {id}`.",
            node.peer,
            id = node.id
        ));
        list_second_node(&Config::read(&self.config.file)?, &node)?;
        self.files(&status, &node)
    }

    /// The member at the address, or else a node with the next id.
    fn new_node(&self, status: &Status) -> ClusterNode {
        status.member_at(&self.args.at).and_then(Member::listed).unwrap_or_else(|| {
            PlannedNode::beside(self.config, status.next_id(), self.args.at.clone()).listed()
        })
    }

    fn files(&self, status: &Status, node: &ClusterNode) -> Result<NodeFiles, NodeError> {
        new_node::derive(
            self.config,
            node,
            status.nodes.iter().filter_map(Member::listed).collect(),
        )
    }

    /// Has no timeout, because a large team's data can take hours to copy.
    async fn wait_for_vote(&self) -> Result<(), NodeError> {
        let at = &self.args.at;
        note(&format!(
            "The node at {at} is running. It votes when it has copied the data, even if you stop this command."
        ));
        let (id, count) = loop {
            let status = self.node.status().await?;
            let removed =
                || NodeError::Failed(format!("the node at {at} was removed from the cluster"));
            let member = status.member_at(at).ok_or_else(removed)?;
            if member.part == "voter" && member.reachable {
                break (member.id, status.nodes.len());
            }
            sleep(POLL_INTERVAL).await;
        };
        note(&format!("Node {id} votes. Nodes in the cluster: {count}."));
        if count == 2 {
            note(
                "Two nodes survive the loss of only one of them, which `chatctl cluster status` names. Invite a third host.",
            );
        }
        if !self.config.listen.trusted_proxies.is_empty() {
            note(&format!("Add {} to the reverse proxy.", at.host));
        } else if let Some(public) = &self.config.cluster.public {
            note(&format!(
                "Give {} an A or AAAA record with the address of {}.",
                public.at.host, at.host
            ));
        }
        if self.config.cluster.fence.is_some() {
            note(
                "The fence command is not copied. Set cluster.fence on the new host, and add its node to every host's script.",
            );
        }
        Ok(())
    }
}

/// Adds a node to a `node.toml` that lists no other. Without one, the founder would not refetch a lost history.
pub(super) fn list_second_node(config: &Config, node: &ClusterNode) -> Result<(), NodeError> {
    if config.cluster.nodes.len() > 1 {
        return Ok(());
    }
    let old = node_files::read(&config.file)?;
    let mut text = format!(
        "{}\n[[cluster.nodes]]\n{}",
        String::from_utf8_lossy(&old),
        node_files::listed(node)
    );
    // Appending keeps the operator's comments, but cannot extend an inline array.
    if Config::parse(&config.file, &text).is_err() {
        let mut table = config.table()?;
        node_files::set_key(
            &mut table,
            "cluster.nodes",
            [config.own(), node].map(node_files::listed).to_vec(),
        );
        text = table.to_string();
        Config::parse(&config.file, &text)?;
    }
    Owner::of(&config.file)?.write(&config.file, text.as_bytes(), Access::Public)
}
