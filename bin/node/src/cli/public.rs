//! The team's public URL and the source of its certificate, as `init`, `restore` and `container` set them up.

use std::path::PathBuf;

use clap::Args;
use engine::config::{
    Acme, ClientUrl, Config, IpNet, LETS_ENCRYPT, NETWORKS_MAX, TlsClient, parse_network,
};
use toml::Value;

use crate::{NodeError, certs::read_certificates};

/// The certificate for the public URL, in a node's directory.
pub(crate) const PUBLIC_CERT: &str = "public.pem";
/// The key of that certificate.
pub(crate) const PUBLIC_KEY: &str = "public.key";
/// The root certificates of a private ACME authority, in a node's directory.
pub(crate) const ACME_CA: &str = "acme-ca.pem";

/// The flags for the public URL.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct PublicArgs {
    /// The team's public URL, such as `https://chat.example.org`. Its host name must resolve to all nodes.
    #[arg(long, value_name = "URL", value_parser = parse_public)]
    pub(crate) public: Option<ClientUrl>,
    /// Obtain and renew the certificate for --public automatically. This accepts the authority's terms of service.
    #[arg(long, requires = "public")]
    pub(crate) acme: bool,
    /// The directory URL of the ACME authority (default: Let's Encrypt).
    #[arg(long, value_name = "URL", requires = "acme", value_parser = parse_directory)]
    pub(crate) acme_directory: Option<String>,
    /// An e-mail address for the ACME authority's notices.
    #[arg(long, value_name = "EMAIL", requires = "acme", value_parser = parse_contact)]
    pub(crate) acme_contact: Option<String>,
    /// Root certificates for connecting to a private ACME authority, in PEM.
    #[arg(long, value_name = "FILE", requires = "acme")]
    pub(crate) acme_ca: Option<PathBuf>,
    /// Serve plain HTTP to the reverse proxies at these IP addresses or networks. They serve --public.
    #[arg(
        long,
        value_name = "NETWORK,...",
        requires = "public",
        conflicts_with_all = ["acme", "acme_directory", "acme_contact", "acme_ca"],
        value_delimiter = ',',
        value_parser = parse_proxy
    )]
    pub(crate) proxy: Vec<IpNet>,
}

/// The public URL and the way that it is served.
#[derive(Clone, Debug)]
pub(crate) struct Public {
    pub(crate) url: ClientUrl,
    pub(crate) tls: PublicTls,
    /// Whether a proxy, load balancer or port mapping forwards the URL to the nodes. They then listen on their
    /// usual client port, and all have this URL.
    pub(crate) is_forwarded: bool,
}

/// The source of the public certificate.
#[derive(Clone, Debug)]
pub(crate) enum PublicTls {
    /// The operator puts it into each node's directory.
    Files,
    /// The cluster obtains it.
    Acme { directory: String, contact: Option<String>, ca_file: Option<PathBuf> },
    /// The reverse proxies in these networks have it.
    Proxy(Vec<IpNet>),
}

impl PublicArgs {
    /// Validates the combination of flags.
    pub(crate) fn check(&self) -> Result<Option<Public>, NodeError> {
        let Some(url) = self.public.clone() else { return Ok(None) };
        if self.proxy.len() > NETWORKS_MAX {
            return Err(NodeError::Usage(format!(
                "--proxy lists {} networks: at most {NETWORKS_MAX} are allowed",
                self.proxy.len()
            )));
        }
        let tls = if self.acme {
            let directory = self.acme_directory.as_deref().unwrap_or(LETS_ENCRYPT).to_owned();
            if let Some(problem) = Acme::problem_with(&url, &directory) {
                return Err(NodeError::Usage(format!(
                    "--public {problem}: omit the port, or name another authority with --acme-directory"
                )));
            }
            self.acme_ca.as_deref().map(read_certificates).transpose()?;
            let (contact, ca_file) = (self.acme_contact.clone(), self.acme_ca.clone());
            PublicTls::Acme { directory, contact, ca_file }
        } else if self.proxy.is_empty() {
            PublicTls::Files
        } else {
            PublicTls::Proxy(self.proxy.clone())
        };
        Ok(Some(Public { url, tls, is_forwarded: !self.proxy.is_empty() }))
    }
}

impl Public {
    /// The setup of an existing node, for a new node to inherit.
    pub(crate) fn of(config: &Config) -> Option<Self> {
        let url = config.cluster.public.clone()?;
        let tls = match &config.tls.client {
            TlsClient::Acme => {
                let Acme { directory, contact, ca_file, .. } = config.acme.clone();
                PublicTls::Acme { directory, contact, ca_file }
            }
            TlsClient::Off if !config.listen.trusted_proxies.is_empty() => {
                PublicTls::Proxy(config.listen.trusted_proxies.clone())
            }
            TlsClient::Off | TlsClient::Cluster | TlsClient::Files { .. } => PublicTls::Files,
        };
        let is_mapped = config.own().client == url && config.listen.client.port() != url.at.port;
        let is_forwarded = is_mapped || matches!(tls, PublicTls::Proxy(_));
        Some(Self { url, tls, is_forwarded })
    }

    /// Whether the nodes serve plain HTTP to a reverse proxy.
    pub(crate) const fn is_proxied(&self) -> bool {
        matches!(self.tls, PublicTls::Proxy(_))
    }

    /// The file to copy into each node's directory as [`ACME_CA`].
    pub(crate) const fn acme_ca(&self) -> Option<&PathBuf> {
        match &self.tls {
            PublicTls::Acme { ca_file, .. } => ca_file.as_ref(),
            PublicTls::Files | PublicTls::Proxy(_) => None,
        }
    }

    /// The lines for `[listen]` in `node.toml`.
    pub(crate) fn listen_toml(&self) -> String {
        let PublicTls::Proxy(networks) = &self.tls else { return String::new() };
        let networks: Vec<String> = networks.iter().map(ToString::to_string).collect();
        format!("trusted_proxies = {}\n", Value::from(networks))
    }

    /// The value of `tls.client`, followed by the `[acme]` section if there is one.
    pub(crate) fn tls_toml(&self) -> String {
        match &self.tls {
            PublicTls::Files => format!("{{ cert = \"{PUBLIC_CERT}\", key = \"{PUBLIC_KEY}\" }}"),
            PublicTls::Proxy(_) => "\"off\"".to_owned(),
            PublicTls::Acme { directory, contact, ca_file } => {
                let keys = [
                    ("directory", Some(directory.as_str())),
                    ("contact", contact.as_deref()),
                    ("ca_file", ca_file.as_ref().map(|_| ACME_CA)),
                ];
                let lines = keys
                    .into_iter()
                    .filter_map(|(key, value)| Some(format!("\n{key} = {}", Value::from(value?))));
                format!("\"acme\"\n\n[acme]{}", lines.collect::<String>())
            }
        }
    }

    /// The operator's remaining steps, as a paragraph.
    pub(crate) fn instructions(&self, hosts: &str) -> String {
        let (host, port) = (&self.url.at.host, self.url.at.port);
        let target = if self.is_forwarded {
            "the address that forwards to the nodes"
        } else {
            &format!("the address of {hosts}")
        };
        let dns = format!("Add an A or AAAA record for {host} with {target}.");
        match &self.tls {
            PublicTls::Files => format!(
                "{dns} Copy a certificate for that name, from a CA that browsers trust, and its key into each \
                 node directory as {PUBLIC_CERT} and {PUBLIC_KEY}.\n\n"
            ),
            PublicTls::Acme { directory, .. } => format!(
                "{dns} Open TCP port {port} there. The cluster then obtains and renews its certificate from \
                 {directory}. Starting it accepts that authority's terms of service.\n\n"
            ),
            PublicTls::Proxy(_) => format!(
                "The nodes serve plain HTTP. Have the reverse proxy serve {} and forward to their client \
                 ports: see /help/operations/proxies on a running node.\n\n",
                self.url.origin()
            ),
        }
    }
}

fn parse_public(text: &str) -> Result<ClientUrl, String> {
    let url: Option<ClientUrl> = chat::normalize::word(text).parse().ok();
    let is_name = |url: &ClientUrl| url.https && url.at.ip().is_none();
    url.filter(is_name).ok_or_else(|| {
        "expected https://NAME or https://NAME:PORT, where NAME is a DNS name that resolves to all nodes".to_owned()
    })
}

fn parse_directory(text: &str) -> Result<String, String> {
    let url = Acme::is_directory(text).then(|| text.to_owned());
    url.ok_or_else(|| format!("expected {}", Acme::DIRECTORY_ALLOWED))
}

fn parse_contact(text: &str) -> Result<String, String> {
    let address = Acme::is_contact(text).then(|| text.to_owned());
    address.ok_or_else(|| format!("expected {}", Acme::CONTACT_ALLOWED))
}

fn parse_proxy(text: &str) -> Result<IpNet, String> {
    match parse_network(chat::normalize::word(text)) {
        Some(network) if network.prefix_len() > 0 => Ok(network),
        Some(_) => {
            Err("this would let every client choose its own address: list only the proxies"
                .to_owned())
        }
        None => Err("expected an IP address, or a network such as 10.0.0.0/8".to_owned()),
    }
}
