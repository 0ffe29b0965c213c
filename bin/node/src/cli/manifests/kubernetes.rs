//! `kubernetes.yaml` and `kustomization.yaml`: a `StatefulSet`, and one Secret per node directory.
//!
//! Kustomize creates the Secrets from the node directories, so no key is stored twice, and applying a renewed
//! certificate restarts the pods one by one. Pod N runs node N + 1.

use engine::{
    config::{HostPort, METRICS_TOKEN_FILE, PEER_PORT_DEFAULT},
    seal::SEAL_KEY_FILE,
};

use super::{CLIENT_PORT, Container, IMAGE_USER, NODES_DEFAULT, create};
use crate::{
    NodeError,
    certs::client_port,
    cli::{
        container::seed,
        init::{Layout, Plan, PlannedNode},
        public::{ACME_CA, PUBLIC_CERT, PUBLIC_KEY, Public, PublicTls},
    },
};

/// The resources, with `@NAME@` placeholders. No value can contain a placeholder, except the image, which is last.
const TEMPLATE: &str = include_str!("kubernetes.yaml.in");

/// The longest DNS label.
const NAMESPACE_BYTES_MAX: usize = 63;

pub(super) fn parse_namespace(text: &str) -> Result<String, String> {
    let is_valid = (1..=NAMESPACE_BYTES_MAX).contains(&text.len())
        && text.trim_matches('-') == text
        && text.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'));
    is_valid.then(|| text.to_owned()).ok_or_else(|| {
        format!(
            "expected at most {NAMESPACE_BYTES_MAX} of a-z, 0-9 and '-', without '-' at either end"
        )
    })
}

pub(super) fn nodes(
    name: &str,
    namespace: Option<&str>,
    peers: &[HostPort],
    public: Option<&Public>,
) -> Result<Vec<PlannedNode>, NodeError> {
    if name.contains(['.', '_']) || name.ends_with('-') || name.starts_with(char::is_numeric) {
        return Err(NodeError::Usage(format!(
            "--name {name} cannot name a Kubernetes Service: use a-z, 0-9 and '-', starting with a letter and not \
             ending with '-'"
        )));
    }
    let count = if peers.is_empty() { NODES_DEFAULT } else { peers.len() };
    let pod =
        |pod| HostPort { host: format!("{name}-{pod}.{name}-peers"), port: PEER_PORT_DEFAULT };
    let nodes = PlannedNode::all(&(0..count).map(pod).collect::<Vec<_>>(), public);
    let namespace = namespace.unwrap_or("default");
    let mut names = vec![name.to_owned()];
    names
        .extend(["", ".svc", ".svc.cluster.local"].map(|zone| format!("{name}.{namespace}{zone}")));
    let container = Container { published_port: None, names };
    let in_container = |node| PlannedNode { container: Some(container.clone()), ..node };
    Ok(nodes.into_iter().map(in_container).collect())
}

/// Writes the files and returns the instructions for starting the cluster.
pub(super) fn write(
    layout: &Layout,
    plan: &Plan,
    image: &str,
    namespace: Option<&str>,
) -> Result<String, NodeError> {
    let mut files = vec![
        "node.toml",
        "ca.pem",
        "node.pem",
        client_port::FILE,
        "node.key",
        SEAL_KEY_FILE,
        METRICS_TOKEN_FILE,
    ];
    match plan.public().map(|public| &public.tls) {
        Some(PublicTls::Files) => files.extend([PUBLIC_CERT, PUBLIC_KEY]),
        Some(PublicTls::Acme { ca_file, .. }) => files.extend(ca_file.as_ref().map(|_| ACME_CA)),
        Some(PublicTls::Proxy(_)) | None => {}
    }
    create(layout, "kubernetes.yaml", &resources(plan, image, &files))?;
    let mut text = kustomization(plan, &files);
    text.extend(namespace.map(|name| format!("namespace: \"{name}\"\n")));
    create(layout, "kustomization.yaml", &text)?;
    let mut steps =
        format!("Start the cluster:              kubectl apply -k {}\n", layout.dir().display());
    if plan.public().is_none() {
        steps.push_str(&format!(
            "Reach it from this machine:     kubectl port-forward service/{} {CLIENT_PORT}{}\n",
            plan.name,
            namespace.map(|name| format!(" -n {name}")).unwrap_or_default()
        ));
    }
    Ok(steps)
}

fn resources(plan: &Plan, image: &str, files: &[&str]) -> String {
    let name = &plan.name;
    let mount = |file: &&str| {
        format!(
            "            - {{ name: nodes, mountPath: /etc/holdfast/{file}, subPathExpr: \"$(POD_NAME)/{file}\", \
             readOnly: true }}\n"
        )
    };
    let source = |(pod, node): (usize, &PlannedNode)| {
        let item =
            |file| format!("                    - {{ key: {file}, path: {name}-{pod}/{file} }}\n");
        format!(
            "              - secret:\n                  name: {name}-node-{}\n                  items:\n{}",
            node.id,
            files.iter().map(item).collect::<String>()
        )
    };
    let (exposure, port) = match plan.public().filter(|public| !public.is_proxied()) {
        // The local policy keeps the client's address, which the rate limits need.
        Some(public) => ("LoadBalancer\n  externalTrafficPolicy: Local", public.url.at.port),
        None => ("ClusterIP", CLIENT_PORT),
    };
    let scheme = if plan.public().is_some_and(Public::is_proxied) { "HTTP" } else { "HTTPS" };
    TEMPLATE
        .replace("@NAME@", name)
        .replace("@REPLICAS@", &plan.nodes.len().to_string())
        .replace("@USER@", &IMAGE_USER.to_string())
        .replace("@SEED_UNTIL@", &seed::expiry())
        .replace("@SCHEME@", scheme)
        .replace("@TYPE@", exposure)
        .replace("@PORT@", &port.to_string())
        .replace("@MOUNTS@\n", &files.iter().map(mount).collect::<String>())
        .replace("@SOURCES@\n", &plan.nodes.iter().enumerate().map(source).collect::<String>())
        .replace("@IMAGE@", image)
}

fn kustomization(plan: &Plan, files: &[&str]) -> String {
    let name = &plan.name;
    let secret = |PlannedNode { id, .. }: &PlannedNode| {
        let paths: String =
            files.iter().map(|file| format!("      - node-{id}/{file}\n")).collect();
        format!("  - name: {name}-node-{id}\n    files:\n{paths}")
    };
    format!(
        "apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\n\
         resources:\n  - kubernetes.yaml\n\
         secretGenerator:\n{}  \
         # Only the first start needs this Secret. Remove it afterwards.\n  \
         - name: {name}-genesis\n    files:\n      - node-1/data/genesis\n",
        plan.nodes.iter().map(secret).collect::<String>()
    )
}
