//! `compose.yaml`: one service and one volume per node.

use engine::{
    config::{HostPort, PEER_PORT_DEFAULT},
    genesis::Genesis,
};

use super::{CLIENT_PORT, Container, IMAGE_USER, NODES_DEFAULT, create};
use crate::{
    NodeError,
    cli::{
        container::{NODE_DIR, VOLUME, seed},
        init::{Layout, Plan, PlannedNode},
        node_files::Owner,
        public::Public,
    },
};

/// The distance between published ports, which are those of `node dev`.
const PORT_STEP: usize = 10;

pub(super) fn nodes(
    peers: &[HostPort],
    public: Option<&Public>,
) -> Result<Vec<PlannedNode>, NodeError> {
    if public.is_some_and(|public| !public.is_proxied()) {
        return Err(NodeError::Usage(
            "with --for compose, --public needs --proxy, because the nodes share one host and only one of them \
             could have the public port"
                .to_owned(),
        ));
    }
    if let Some(peer) = peers.iter().find(|at| at.ip().is_some() || at.port != PEER_PORT_DEFAULT) {
        return Err(NodeError::Usage(format!(
            "--nodes lists {peer}: with --for compose, give service names without ports, or omit --nodes"
        )));
    }
    let service = |id| HostPort { host: format!("node-{id}"), port: PEER_PORT_DEFAULT };
    let defaults: Vec<HostPort> = (1..=NODES_DEFAULT).map(service).collect();
    let nodes = PlannedNode::all(if peers.is_empty() { &defaults } else { peers }, public);
    let mut ports = (CLIENT_PORT..=u16::MAX).step_by(PORT_STEP);
    let in_container = |node: PlannedNode| {
        let names = vec![node.peer.host.clone()];
        PlannedNode { container: Some(Container { published_port: ports.next(), names }), ..node }
    };
    Ok(nodes.into_iter().map(in_container).collect())
}

/// Writes the file and returns the instructions for starting the cluster.
pub(super) fn write(layout: &Layout, plan: &Plan, image: &str) -> Result<String, NodeError> {
    // A bind mount keeps its owner, and only that user can read the keys. The containers never run as root.
    let mut user = Owner::of(&layout.ca_key())?;
    if user.uid == 0 {
        user = Owner { uid: IMAGE_USER, gid: IMAGE_USER };
        plan.nodes.iter().try_for_each(|node| user.apply(&layout.node(node.id)))?;
    }
    let services: String = plan.nodes.iter().map(|node| service(node, image, user)).collect();
    let mut volumes = String::new();
    for PlannedNode { id, .. } in &plan.nodes {
        let genesis =
            Genesis::load(&layout.node(*id).join("data"))?.expect("the node was just created");
        // By default Compose names volumes after the directory, so renaming it would start an empty team. A top-level
        // `name` would also prevent that, but docker-compose 1.29 rejects it.
        let name = format!("holdfast-{}-{:08x}-data-{id}", plan.name, genesis.cluster.0 >> 96);
        volumes.push_str(&format!("  data-{id}:\n    name: \"{name}\"\n"));
    }
    let text = format!(
        "# Holdfast cluster {}. All nodes run on one host, so it does not survive that host's failure.\n\
         services:\n{services}volumes:\n{volumes}",
        plan.name
    );
    create(layout, "compose.yaml", &text)?;
    Ok(format!(
        "All nodes run on one host, so the cluster does not survive that host's failure.\n\n\
         Start the cluster:              docker compose -f {}/compose.yaml up -d\n",
        layout.dir().display()
    ))
}

fn service(node: &PlannedNode, image: &str, Owner { uid, gid }: Owner) -> String {
    let (id, name) = (node.id, &node.peer.host);
    let port = node.published_port().unwrap_or(CLIENT_PORT);
    // Plain HTTP is published only to a proxy on the same host.
    let address = if node.public.is_some() { "127.0.0.1:" } else { "" };
    let seed_until = seed::expiry();
    format!(
        r#"  "{name}":
    image: "{image}"
    command: ["container", "--config", "{NODE_DIR}/node.toml", "--seed-until", "{seed_until}"]
    user: "{uid}:{gid}"
    read_only: true
    cap_drop: ["ALL"]
    security_opt: ["no-new-privileges:true"]
    restart: unless-stopped
    stop_grace_period: 60s
    ports:
      - "{address}{port}:{CLIENT_PORT}"
    volumes:
      - "./node-{id}:{NODE_DIR}:ro"
      # The node deletes its seed from here after the first start.
      - "./node-{id}/data:{NODE_DIR}/data"
      - "data-{id}:{VOLUME}"
"#
    )
}
