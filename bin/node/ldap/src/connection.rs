//! One connection to a server, with one operation at a time: `StartTLS`, simple bind, search and unbind (RFC 4511).

use std::io;

use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::TcpStream,
};
use tokio_rustls::TlsConnector;

use crate::{
    Entry, Server, Settings, VALUE_BYTES_MAX,
    ber::{self, BOOLEAN, ENUMERATED, INTEGER, OCTET_STRING, Reader, SEQUENCE, SET},
};

/// Maximum size of a response. Only four attributes are requested.
pub(crate) const MESSAGE_BYTES_MAX: usize = 64 << 10;
/// Maximum responses to one search, including referrals.
pub(crate) const SEARCH_MESSAGES_MAX: usize = 64;
/// Maximum characters of a server's diagnostic message that are reported.
const DIAGNOSTIC_CHARS_MAX: usize = 160;

pub(crate) const BIND_REQUEST: u8 = 0x60;
pub(crate) const BIND_RESPONSE: u8 = 0x61;
const UNBIND_REQUEST: u8 = 0x42;
pub(crate) const SEARCH_REQUEST: u8 = 0x63;
pub(crate) const SEARCH_ENTRY: u8 = 0x64;
pub(crate) const SEARCH_DONE: u8 = 0x65;
pub(crate) const SEARCH_REFERENCE: u8 = 0x73;
pub(crate) const EXTENDED_REQUEST: u8 = 0x77;
pub(crate) const EXTENDED_RESPONSE: u8 = 0x78;
/// The tag of a simple bind's password, and of an extended request's name.
const CONTEXT_0: u8 = 0x80;
const START_TLS: &[u8] = b"1.3.6.1.4.1.1466.20037";

const SUCCESS: usize = 0;
const SIZE_LIMIT_EXCEEDED: usize = 4;
/// The results of a bind that are about the person: `constraintViolation`, `noSuchObject`,
/// `inappropriateAuthentication`, `invalidCredentials`, `insufficientAccessRights` and `unwillingToPerform`.
const REFUSALS: [usize; 6] = [19, 32, 48, 49, 50, 53];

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
    Failed { operation: &'static str, code: usize, diagnostic: String },
}

/// The entries that a search has returned.
pub(crate) struct SearchResult {
    pub(crate) entries: Vec<RawEntry>,
    /// Whether more entries match.
    pub(crate) is_truncated: bool,
}

/// An entry with the values of each attribute.
pub(crate) struct RawEntry {
    dn: String,
    attributes: Vec<(Vec<u8>, Vec<Vec<u8>>)>,
}

impl RawEntry {
    pub(crate) fn parse(content: &[u8]) -> Option<Self> {
        let mut entry = Reader(content);
        let dn = str::from_utf8(entry.take(OCTET_STRING)?).ok()?.to_owned();
        let mut attributes = Vec::new();
        for attribute in Reader(entry.take(SEQUENCE)?).take_all(SEQUENCE)? {
            let mut attribute = Reader(attribute);
            let name = attribute.take(OCTET_STRING)?.to_vec();
            let values = Reader(attribute.take(SET)?).take_all(OCTET_STRING)?;
            attributes.push((name, values.into_iter().map(<[u8]>::to_vec).collect()));
        }
        Some(Self { dn, attributes })
    }

    fn values(&self, name: &str) -> &[Vec<u8>] {
        let found = self.attributes.iter().find(|(it, _)| it.eq_ignore_ascii_case(name.as_bytes()));
        found.map_or(&[], |(_, values)| values)
    }

    fn text(&self, name: &str) -> Option<String> {
        Some(str::from_utf8(self.values(name).first()?).ok()?.to_owned())
    }

    pub(crate) fn to_person(&self, settings: &Settings) -> Option<Entry> {
        let [id] = self.values(&settings.id_attribute) else { return None };
        // A bind without a DN is anonymous.
        if self.dn.is_empty() || !(1..=VALUE_BYTES_MAX).contains(&id.len()) {
            return None;
        }
        Some(Entry {
            dn: self.dn.clone(),
            id: id.clone(),
            login: self.text(&settings.login_attribute)?,
            display_name: self.text("displayName").or_else(|| self.text("cn")),
        })
    }
}

/// The result code and diagnostic message of an operation.
struct Outcome {
    code: usize,
    diagnostic: String,
}

impl Outcome {
    fn parse(content: &[u8]) -> Option<Self> {
        let mut result = Reader(content);
        let code = ber::number(result.take(ENUMERATED)?)?;
        result.take(OCTET_STRING)?;
        let text = String::from_utf8_lossy(result.take(OCTET_STRING)?);
        let line = text.chars().filter(|it| *it == ' ' || it.is_ascii_graphic());
        let line: String = line.take(DIAGNOSTIC_CHARS_MAX).collect();
        Some(Self { code, diagnostic: if line.is_empty() { line } else { format!(" ({line})") } })
    }

    fn require_success(self, operation: &'static str) -> Result<(), Problem> {
        let Self { code, diagnostic } = self;
        if code == SUCCESS { Ok(()) } else { Err(Problem::Failed { operation, code, diagnostic }) }
    }
}

pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// Reads the content of one message. It reads no further, so no plaintext can be carried over into TLS.
pub(crate) async fn read_message(stream: &mut dyn Stream) -> Result<Vec<u8>, Problem> {
    let mut header = [0; 2];
    stream.read_exact(&mut header).await?;
    let [SEQUENCE, first] = header else { return Err(Problem::Malformed) };
    let mut digits = vec![0; ber::length_bytes(first)];
    stream.read_exact(&mut digits).await?;
    let length = ber::length(first, &digits).filter(|length| *length <= MESSAGE_BYTES_MAX);
    let mut content = vec![0; length.ok_or(Problem::Malformed)?];
    stream.read_exact(&mut content).await?;
    Ok(content)
}

pub(crate) struct Connection {
    stream: Box<dyn Stream>,
    /// The id of the last request.
    message_id: u8,
}

impl Connection {
    pub(crate) async fn open(
        server: &Server,
        plaintext: bool,
        tls: &TlsConnector,
    ) -> Result<Self, Problem> {
        let address = (server.host.as_str(), server.port);
        let stream = TcpStream::connect(address).await.map_err(Problem::Connect)?;
        stream.set_nodelay(true)?;
        let mut connection = Self { stream: Box::new(stream), message_id: 0 };
        if !server.is_ldaps {
            if plaintext {
                return Ok(connection);
            }
            connection.send(EXTENDED_REQUEST, &[&ber::element(CONTEXT_0, &[START_TLS])]).await?;
            connection.outcome(EXTENDED_RESPONSE).await?.require_success("StartTLS")?;
        }
        // The handshake's future is large.
        let handshake = Box::pin(tls.connect(server.name.clone(), connection.stream));
        connection.stream = Box::new(handshake.await.map_err(Problem::Tls)?);
        Ok(connection)
    }

    pub(crate) async fn bind_service(&mut self, dn: &str, password: &str) -> Result<(), Problem> {
        self.bind(dn, password).await?.require_success("the bind as ldap.bind_dn")
    }

    /// Returns whether the server accepts the password.
    pub(crate) async fn bind_person(&mut self, dn: &str, password: &str) -> Result<bool, Problem> {
        let Outcome { code, .. } = self.bind(dn, password).await?;
        if REFUSALS.contains(&code) {
            return Ok(false);
        }
        // The diagnostic message is left out, because it could quote the request.
        let outcome = Outcome { code, diagnostic: String::new() };
        outcome.require_success("a person's bind").map(|()| true)
    }

    /// Searches the subtree for up to two entries, and ignores referrals.
    pub(crate) async fn search(
        &mut self,
        base: &str,
        filter: &[u8],
        attributes: &[&str],
    ) -> Result<SearchResult, Problem> {
        // The whole subtree, no aliases, the size limit, no time limit, and values as well as types.
        let options =
            [ENUMERATED, 1, 2, ENUMERATED, 1, 0, INTEGER, 1, 2, INTEGER, 1, 0, BOOLEAN, 1, 0];
        let attributes: Vec<u8> = attributes.iter().flat_map(ber::string).collect();
        let attributes = ber::element(SEQUENCE, &[&attributes]);
        self.send(SEARCH_REQUEST, &[&ber::string(base), &options, filter, &attributes]).await?;
        let mut entries = Vec::new();
        for _ in 0..SEARCH_MESSAGES_MAX {
            match self.receive().await? {
                (SEARCH_ENTRY, it) => entries.push(RawEntry::parse(&it).ok_or(Problem::Malformed)?),
                (SEARCH_REFERENCE, _) => {}
                (SEARCH_DONE, content) => {
                    let outcome = Outcome::parse(&content).ok_or(Problem::Malformed)?;
                    let is_truncated = outcome.code == SIZE_LIMIT_EXCEEDED;
                    if !is_truncated {
                        outcome.require_success("the search under ldap.base_dn")?;
                    }
                    return Ok(SearchResult { entries, is_truncated });
                }
                _ => break,
            }
        }
        Err(Problem::Malformed)
    }

    pub(crate) async fn close(mut self) {
        // The result is known by now, so a failure changes nothing.
        drop(self.send(UNBIND_REQUEST, &[]).await);
    }

    async fn bind(&mut self, dn: &str, password: &str) -> Result<Outcome, Problem> {
        let (version, password) =
            ([INTEGER, 1, 3], ber::element(CONTEXT_0, &[password.as_bytes()]));
        self.send(BIND_REQUEST, &[&version, &ber::string(dn), &password]).await?;
        self.outcome(BIND_RESPONSE).await
    }

    async fn send(&mut self, tag: u8, parts: &[&[u8]]) -> Result<(), Problem> {
        self.message_id += 1;
        let id = [INTEGER, 1, self.message_id];
        self.stream.write_all(&ber::element(SEQUENCE, &[&id, &ber::element(tag, parts)])).await?;
        Ok(self.stream.flush().await?)
    }

    /// Returns the tag and content of the next response to the last request.
    async fn receive(&mut self) -> Result<(u8, Vec<u8>), Problem> {
        let message = read_message(&mut *self.stream).await?;
        let mut message = Reader(&message);
        let id = message.take(INTEGER).and_then(ber::number);
        let (tag, content) = message.any().ok_or(Problem::Malformed)?;
        if id == Some(self.message_id.into()) {
            return Ok((tag, content.to_vec()));
        }
        // A server may send a notice before it disconnects.
        if let (Some(0), Some(notice)) = (id, Outcome::parse(content)) {
            notice.require_success("the connection")?;
        }
        Err(Problem::Malformed)
    }

    async fn outcome(&mut self, expected: u8) -> Result<Outcome, Problem> {
        let (tag, content) = self.receive().await?;
        Outcome::parse(&content).filter(|_| tag == expected).ok_or(Problem::Malformed)
    }
}
