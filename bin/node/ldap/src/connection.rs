//! One connection to a server, with one operation at a time: `StartTLS`, simple bind and search.

use std::io;

use futures_util::FutureExt as _;
use ldap3::{LdapResult, Scope, SearchEntry, SearchOptions, exop::Exop};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::{
    Entry, MAIL_BYTES_MAX, Server, Settings, VALUE_BYTES_MAX,
    guard::{self, Stream},
};

/// Maximum characters of a server's diagnostic message that are reported.
const DIAGNOSTIC_CHARS_MAX: usize = 160;
const START_TLS: &str = "1.3.6.1.4.1.1466.20037";

const SUCCESS: u32 = 0;
const SIZE_LIMIT_EXCEEDED: u32 = 4;
/// The results of a bind that are about the person: `constraintViolation`, `noSuchObject`,
/// `inappropriateAuthentication`, `invalidCredentials`, `insufficientAccessRights` and `unwillingToPerform`.
const REFUSALS: [u32; 6] = [19, 32, 48, 49, 50, 53];

/// The reason why a server gave no usable response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Problem {
    #[error("cannot connect: {0}")]
    Connect(io::Error),
    #[error("TLS failed, so check ldap.ca: {0}")]
    Tls(io::Error),
    #[error("the connection failed: {0}")]
    Io(#[from] io::Error),
    #[error("no response in time")]
    Timeout,
    #[error("the response is not valid LDAP, or is too large")]
    Malformed,
    #[error("{operation} failed with result code {code}{diagnostic}")]
    Failed { operation: &'static str, code: u32, diagnostic: String },
}

/// The entries that a search has returned.
pub(crate) struct SearchResult {
    /// `None` for an entry that has no readable login name, or not exactly one id.
    pub(crate) entries: Vec<Option<Entry>>,
    /// Whether more entries match.
    pub(crate) is_truncated: bool,
}

pub(crate) struct Connection(Box<dyn Stream>);

impl Connection {
    pub(crate) async fn open(
        server: &Server,
        plaintext: bool,
        tls: &TlsConnector,
    ) -> Result<Self, Problem> {
        let address = (server.host.as_str(), server.port);
        let mut stream = TcpStream::connect(address).await.map_err(Problem::Connect)?;
        stream.set_nodelay(true)?;
        if !server.is_ldaps {
            if plaintext {
                return Ok(Self(Box::new(stream)));
            }
            let request = Exop { name: Some(START_TLS.to_owned()), val: None };
            let started = guard::run(&mut stream, |mut ldap| {
                async move { ldap.extended(request).await }.boxed()
            });
            require_success("StartTLS", &started.await?.1)?;
        }
        // The handshake's future is large.
        let handshake = Box::pin(tls.connect(server.name.clone(), stream));
        Ok(Self(Box::new(handshake.await.map_err(Problem::Tls)?)))
    }

    pub(crate) async fn bind_service(&mut self, dn: &str, password: &str) -> Result<(), Problem> {
        require_success("the bind as ldap.bind_dn", &self.bind(dn, password).await?)
    }

    /// Returns whether the server accepts the password.
    pub(crate) async fn bind_person(&mut self, dn: &str, password: &str) -> Result<bool, Problem> {
        // The diagnostic message is left out, because it could quote the request.
        let result = LdapResult { text: String::new(), ..self.bind(dn, password).await? };
        if REFUSALS.contains(&result.rc) {
            return Ok(false);
        }
        require_success("a person's bind", &result).map(|()| true)
    }

    /// Searches the subtree for up to two entries, and ignores referrals.
    pub(crate) async fn search(
        &mut self,
        settings: &Settings,
        filter: &str,
    ) -> Result<SearchResult, Problem> {
        let attributes =
            [&settings.login_attribute, &settings.id_attribute, "displayName", "cn", "mail"];
        let search = guard::run(&mut *self.0, |mut ldap| {
            async move {
                let ldap = ldap.with_search_options(SearchOptions::new().sizelimit(2));
                let found =
                    ldap.search(&settings.base_dn, Scope::Subtree, filter, attributes).await?;
                let entries = found.0.into_iter().map(SearchEntry::construct);
                Ok((entries.map(|it| to_person(&it, settings)).collect(), found.1))
            }
            .boxed()
        });
        let (entries, result) = search.await?;
        let is_truncated = result.rc == SIZE_LIMIT_EXCEEDED;
        if !is_truncated {
            require_success("the search under ldap.base_dn", &result)?;
        }
        Ok(SearchResult { entries, is_truncated })
    }

    async fn bind(&mut self, dn: &str, password: &str) -> Result<LdapResult, Problem> {
        guard::run(&mut *self.0, |mut ldap| {
            async move { ldap.simple_bind(dn, password).await }.boxed()
        })
        .await
    }
}

fn require_success(operation: &'static str, result: &LdapResult) -> Result<(), Problem> {
    if result.rc == SUCCESS {
        return Ok(());
    }
    let line = result.text.chars().filter(|it| *it == ' ' || it.is_ascii_graphic());
    let line: String = line.take(DIAGNOSTIC_CHARS_MAX).collect();
    let diagnostic = if line.is_empty() { line } else { format!(" ({line})") };
    Err(Problem::Failed { operation, code: result.rc, diagnostic })
}

fn to_person(entry: &SearchEntry, settings: &Settings) -> Option<Entry> {
    let text = |name: &str| String::from_utf8(values(entry, name).first()?.to_vec()).ok();
    let [id] = values(entry, &settings.id_attribute)[..] else { return None };
    // A bind without a DN is anonymous.
    if entry.dn.is_empty() || !(1..=VALUE_BYTES_MAX).contains(&id.len()) {
        return None;
    }
    Some(Entry {
        dn: entry.dn.clone(),
        id: id.to_vec(),
        login: text(&settings.login_attribute)?,
        display_name: text("displayName").or_else(|| text("cn")),
        mail: text("mail")
            .map(|it| it.trim().to_owned())
            .filter(|it| (1..=MAIL_BYTES_MAX).contains(&it.len())),
    })
}

/// The library files a binary value, such as `objectGUID`, as text if it happens to be UTF-8.
fn values<'a>(entry: &'a SearchEntry, name: &str) -> Vec<&'a [u8]> {
    let texts = entry.attrs.iter().filter(|(it, _)| it.eq_ignore_ascii_case(name));
    let binary = entry.bin_attrs.iter().filter(|(it, _)| it.eq_ignore_ascii_case(name));
    let texts = texts.flat_map(|(_, values)| values).map(String::as_bytes);
    texts.chain(binary.flat_map(|(_, values)| values).map(Vec::as_slice)).collect()
}
