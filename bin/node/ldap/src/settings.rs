//! The validated settings of a directory.

use std::fmt;

use rustls::pki_types::ServerName;
use url::Url;

/// Maximum size of a filter.
pub const FILTER_BYTES_MAX: usize = 4_096;
/// Maximum opening parentheses in a filter. It limits the parser's recursion.
pub const FILTER_TERMS_MAX: usize = 64;
/// Maximum size of an attribute's name.
const ATTRIBUTE_BYTES_MAX: usize = 64;

/// The servers of a directory, and the way to find people in it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Settings {
    /// The servers, in the order in which they are tried.
    pub servers: Vec<Server>,
    /// Whether `ldap://` goes without `StartTLS`.
    pub plaintext: bool,
    /// The account that searches.
    pub bind_dn: String,
    /// The subtree that is searched.
    pub base_dn: String,
    /// The entries that may sign in.
    pub filter: Filter,
    /// The attribute with the name that people type.
    pub login_attribute: String,
    /// The attribute that identifies an entry permanently.
    pub id_attribute: String,
}

/// An `ldap://` or `ldaps://` URL.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Server {
    url: String,
    pub(crate) host: String,
    pub(crate) name: ServerName<'static>,
    pub(crate) port: u16,
    pub(crate) is_ldaps: bool,
}

impl Server {
    /// Parses a URL that has only a scheme, a host and optionally a port.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let url = Url::parse(text).ok()?;
        let (is_ldaps, default_port) = match url.scheme() {
            "ldap" => (false, 389),
            "ldaps" => (true, 636),
            _ => return None,
        };
        let has_more = text.contains(['@', '?', '#']) || !["", "/"].contains(&url.path());
        let host = url.host_str().filter(|_| !has_more)?.trim_matches(['[', ']']).to_owned();
        let name = ServerName::try_from(host.clone()).ok()?;
        let port = Some(url.port().unwrap_or(default_port)).filter(|port| *port != 0)?;
        Some(Self { url: url.into(), host, name, port, is_ldaps })
    }

    /// Whether TLS begins with the connection, and not with `StartTLS`.
    #[must_use]
    pub const fn is_ldaps(&self) -> bool {
        self.is_ldaps
    }
}

impl fmt::Display for Server {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str(&self.url)
    }
}

/// A search filter.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Filter(String);

impl Filter {
    /// Parses the string form of RFC 4515. Unlike there, white space may surround each term.
    ///
    /// # Errors
    /// The reason why it is not valid.
    pub fn parse(text: &str) -> Result<Self, String> {
        if text.len() > FILTER_BYTES_MAX || text.matches('(').count() > FILTER_TERMS_MAX {
            return Err("it is too long".to_owned());
        }
        // A value has no unescaped parentheses, so each piece is an operator, or a comparison and closing parentheses.
        let mut pieces = Vec::new();
        for piece in text.split('(') {
            let Some((comparison, closing)) = piece.trim_start().split_once(')') else {
                pieces.push(piece.trim().to_owned());
                continue;
            };
            if ldap3::parse_filter(format!("({comparison})")).is_err() {
                return Err(format!("the term ({}) is not valid", comparison.escape_debug()));
            }
            pieces.push(format!("{comparison}){}", closing.replace(char::is_whitespace, "")));
        }
        let text = pieces.join("(");
        // The parser also accepts a single term without parentheses, which could not be combined with another.
        if !text.starts_with('(') || ldap3::parse_filter(&text).is_err() {
            return Err("a parenthesis or an operator is missing or misplaced".to_owned());
        }
        Ok(Self(text))
    }

    /// Returns the string form.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// Whether `text` is the name of an attribute.
#[must_use]
pub fn is_attribute(text: &str) -> bool {
    text.len() <= ATTRIBUTE_BYTES_MAX
        && text.starts_with(|it: char| it.is_ascii_alphabetic())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
}
