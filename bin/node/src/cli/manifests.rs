//! `--for compose` and `--for kubernetes`: the nodes of a cluster in containers, and the files that run them.
//!
//! In its container every node listens on the default ports. Only the mapping to the outside differs.

mod compose;
mod kubernetes;

use clap::{Args, ValueEnum};
use engine::{
    config::{ClientUrl, HostPort, PEER_PORT_DEFAULT},
    durable_fs,
    durable_fs::Access,
};

use crate::{
    NodeError,
    cli::{
        init::{Layout, Plan, PlannedNode},
        public::Public,
    },
};

/// The longest image name.
pub(crate) const IMAGE_BYTES_MAX: usize = 512;
const NODES_DEFAULT: usize = 3;
/// The client port inside a container.
const CLIENT_PORT: u16 = PEER_PORT_DEFAULT + 1;
/// The user and group of the image, as in the Containerfile.
const IMAGE_USER: u32 = 65_532;

/// The flags for a cluster in containers.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct PlatformArgs {
    /// Also write the files that run the cluster in containers, by default on three nodes. With compose, --nodes
    /// names the services. With kubernetes, only their number is used.
    #[arg(long = "for", value_name = "PLATFORM")]
    pub(crate) platform: Option<Platform>,
    /// The container image (default: holdfast:VERSION).
    #[arg(long, value_name = "NAME", requires = "platform", value_parser = parse_image)]
    pub(crate) image: Option<String>,
    /// The Kubernetes namespace. Clients in other namespaces need it to reach the Service by name.
    #[arg(long, value_name = "NAME", requires = "platform", value_parser = kubernetes::parse_namespace)]
    pub(crate) namespace: Option<String>,
}

/// A container platform.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(crate) enum Platform {
    /// Docker Compose, with all nodes on one host.
    Compose,
    /// A Kubernetes `StatefulSet`.
    Kubernetes,
}

/// The settings of a node that runs in a container.
#[derive(Clone, Debug)]
pub(crate) struct Container {
    /// The port of the container's host that forwards to the client port, if there is one.
    pub(crate) published_port: Option<u16>,
    /// `listen.names`.
    pub(crate) names: Vec<String>,
}

impl PlatformArgs {
    /// The nodes of a new cluster, in containers or not.
    pub(crate) fn nodes(
        &self,
        name: &str,
        peers: &[HostPort],
        public: Option<Public>,
    ) -> Result<Vec<PlannedNode>, NodeError> {
        let Some(platform) = self.platform else {
            return Ok(PlannedNode::all(peers, public.as_ref()));
        };
        if peers.len() == 1 {
            return Err(NodeError::Usage(
                "--for needs at least 2 nodes: for a single node, run the image without arguments"
                    .to_owned(),
            ));
        }
        let public = public.map(|public| Public { is_forwarded: true, ..public });
        match platform {
            Platform::Compose if self.namespace.is_some() => {
                Err(NodeError::Usage("--namespace needs --for kubernetes".to_owned()))
            }
            Platform::Compose => compose::nodes(peers, public.as_ref()),
            Platform::Kubernetes => {
                kubernetes::nodes(name, self.namespace.as_deref(), peers, public.as_ref())
            }
        }
    }

    /// Writes the platform's files. Returns the instructions for starting the cluster, or `None` without `--for`.
    pub(crate) fn write(&self, layout: &Layout, plan: &Plan) -> Result<Option<String>, NodeError> {
        let Some(platform) = self.platform else { return Ok(None) };
        let default = concat!("holdfast:", env!("CARGO_PKG_VERSION"));
        let image = self.image.as_deref().unwrap_or(default);
        // Manifests are often committed, and these files beside them have private keys.
        create(layout, ".gitignore", "/ca/\n/node-*/\n/owner-token\n")?;
        let steps = match platform {
            Platform::Compose => compose::write(layout, plan, image)?,
            Platform::Kubernetes => {
                kubernetes::write(layout, plan, image, self.namespace.as_deref())?
            }
        };
        Ok(Some(format!(
            "{}{steps}",
            plan.public().map(|it| it.instructions("each host")).unwrap_or_default()
        )))
    }
}

/// The URL of a port on the operator's machine that forwards to a node.
pub(crate) fn local_url(published_port: Option<u16>) -> ClientUrl {
    let port = published_port.unwrap_or(CLIENT_PORT);
    ClientUrl { https: true, at: HostPort { host: "localhost".to_owned(), port } }
}

fn create(layout: &Layout, name: &str, text: &str) -> Result<(), NodeError> {
    Ok(durable_fs::create_file(&layout.dir().join(name), text.as_bytes(), Access::Public)?)
}

/// The allowed characters need no escaping between double quotes in YAML.
fn parse_image(text: &str) -> Result<String, String> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-/:@".contains(&byte);
    let is_valid = (1..=IMAGE_BYTES_MAX).contains(&text.len()) && text.bytes().all(is_allowed);
    is_valid.then(|| text.to_owned()).ok_or_else(|| {
        format!(
            "expected an image name of at most {IMAGE_BYTES_MAX} characters, such as \
             registry.example.org/holdfast:1"
        )
    })
}
