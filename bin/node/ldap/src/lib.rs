//! The LDAP client: finds a person in a directory, and checks their password.
//!
//! Invariants:
//! - a name or id is escaped, so it cannot change the filter;
//! - no password is sent before TLS is established, unless `plaintext` is set;
//! - an outage is an error, and never looks like a missing entry or a wrong password;
//! - no error contains a password.

mod connection;
mod failed_binds;
mod guard;
mod settings;
#[cfg(test)]
mod tests;
mod tls;

use std::{
    fmt,
    sync::atomic::{AtomicUsize, Ordering},
    time::{Duration, Instant},
};

use tokio::{sync::Mutex, time::timeout};
use tokio_rustls::TlsConnector;

use self::{
    connection::{Connection, Problem, SearchResult},
    failed_binds::FailedBinds,
};
pub use self::{
    failed_binds::{FAILED_BINDS_MAX, FAILED_BINDS_PERIOD},
    settings::{FILTER_BYTES_MAX, FILTER_TERMS_MAX, Filter, Server, Settings, is_attribute},
};

/// Maximum time for one request at one server.
pub const SERVER_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum size of a name, and of an id.
pub const VALUE_BYTES_MAX: usize = 256;
/// Maximum size of an e-mail address, from RFC 5321.
pub const MAIL_BYTES_MAX: usize = 254;
/// Maximum size of a password.
pub const PASSWORD_BYTES_MAX: usize = 1_024;

/// A directory that did not give a usable response. The text names each server and its problem.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{0}")]
pub struct Unavailable(String);

/// A person's entry.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Entry {
    /// The distinguished name.
    pub dn: String,
    /// The value of `id_attribute`, which may be binary.
    pub id: Vec<u8>,
    /// The first value of `login_attribute`.
    pub login: String,
    /// `displayName`, or else `cn`.
    pub display_name: Option<String>,
    /// The first value of `mail`, unless it is empty, too long or not UTF-8. Its syntax is not checked.
    pub mail: Option<String>,
}

/// The result of a search for one person.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Lookup {
    /// Exactly one entry matches.
    One(Entry),
    /// No entry matches.
    Missing,
    /// Several entries match.
    Ambiguous,
    /// One entry matches, but it has no readable login name, or not exactly one id.
    Incomplete,
    /// One entry matches, but an administrator has disabled it.
    Disabled {
        /// The attribute that says so.
        attribute: &'static str,
    },
    /// One entry matches, but its `accountExpires` has passed.
    Expired {
        /// That time, in seconds since 1970.
        at_s: u64,
    },
}

/// A directory with one or more equivalent servers.
pub struct Directory {
    settings: Settings,
    bind_password: String,
    tls: TlsConnector,
    timeout: Duration,
    /// The position of the last server that worked.
    preferred: AtomicUsize,
    failed_binds: FailedBinds,
    /// The refused binds of `bind_dn`. They are kept apart, so that people's failures cannot displace them.
    refused_service_binds: FailedBinds,
    /// One lock per server, held during a bind as `bind_dn`, so that concurrent requests cannot exceed that limit.
    service_binds: Vec<Mutex<()>>,
}

impl fmt::Debug for Directory {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.debug_struct("Directory").field("settings", &self.settings).finish_non_exhaustive()
    }
}

/// A search and, if there is a password, a bind as the entry that it finds.
struct Request<'a> {
    /// Each filter is used only if those before it find nothing.
    filters: Vec<String>,
    password: Option<&'a str>,
}

impl Directory {
    /// Creates the client, without contacting a server. `ca` holds PEM certificates to trust besides the system's.
    ///
    /// # Errors
    /// `ca` holds no valid certificate.
    pub fn new(
        settings: Settings,
        bind_password: String,
        ca: Option<&[u8]>,
    ) -> Result<Self, String> {
        Ok(Self::with_tls(settings, bind_password, tls::connector(ca)?))
    }

    fn with_tls(settings: Settings, bind_password: String, tls: TlsConnector) -> Self {
        Self {
            service_binds: settings.servers.iter().map(|_| Mutex::default()).collect(),
            settings,
            bind_password,
            tls,
            timeout: SERVER_TIMEOUT,
            preferred: AtomicUsize::new(0),
            failed_binds: FailedBinds::default(),
            refused_service_binds: FailedBinds::default(),
        }
    }

    /// Returns the settings.
    #[must_use]
    pub const fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Returns the entry of the person with this name and password, or `None` for any refusal.
    ///
    /// # Errors
    /// No server gave a usable response.
    pub async fn authenticate(
        &self,
        name: &str,
        password: &str,
    ) -> Result<Option<Entry>, Unavailable> {
        // Some servers accept an empty password as an anonymous bind, and some end a password at a NUL.
        let is_password =
            (1..=PASSWORD_BYTES_MAX).contains(&password.len()) && !password.contains('\0');
        if !is_password {
            return Ok(None);
        }
        Ok(match self.by_name(name, Some(&self.settings.filter), Some(password)).await? {
            Lookup::One(entry) => Some(entry),
            Lookup::Missing
            | Lookup::Ambiguous
            | Lookup::Incomplete
            | Lookup::Disabled { .. }
            | Lookup::Expired { .. } => None,
        })
    }

    /// Searches for this name among the entries that match the filter.
    ///
    /// # Errors
    /// No server gave a usable response.
    pub async fn find(&self, name: &str) -> Result<Lookup, Unavailable> {
        self.by_name(name, Some(&self.settings.filter), None).await
    }

    /// Searches for this name among all entries.
    ///
    /// # Errors
    /// No server gave a usable response.
    pub async fn find_unfiltered(&self, name: &str) -> Result<Lookup, Unavailable> {
        self.by_name(name, None, None).await
    }

    /// Searches for this id among the entries that match the filter.
    ///
    /// # Errors
    /// No server gave a usable response.
    pub async fn find_id(&self, id: &[u8]) -> Result<Lookup, Unavailable> {
        let filter = matching(Some(&self.settings.filter), &[&self.settings.id_attribute], id);
        self.send(&Request { filters: vec![filter], password: None }).await
    }

    /// Whether this entry has reached the limit on failed binds.
    #[must_use]
    pub fn is_locked(&self, entry: &Entry) -> bool {
        self.failed_binds.pause(&entry.id, Instant::now()).is_some()
    }

    /// Checks that a server accepts `bind_dn`, and that the filter finds an entry with both attributes.
    ///
    /// # Errors
    /// The first step that failed.
    pub async fn probe(&self, server: &Server) -> Result<(), String> {
        let Settings { filter, login_attribute, id_attribute, .. } = &self.settings;
        let filter = format!("(&{}({login_attribute}=*)({id_attribute}=*))", filter.as_str());
        let result = timeout(self.timeout, self.search(server, &filter)).await;
        let found = result.unwrap_or(Err(Problem::Timeout)).map_err(|it| it.to_string())?;
        if found.entries.iter().any(|it| *it != Lookup::Incomplete) {
            return Ok(());
        }
        Err(format!("the filter finds no entry with {login_attribute} and one {id_attribute}"))
    }

    async fn by_name(
        &self,
        name: &str,
        filter: Option<&Filter>,
        password: Option<&str>,
    ) -> Result<Lookup, Unavailable> {
        if !(1..=VALUE_BYTES_MAX).contains(&name.len()) || name.contains(char::is_control) {
            return Ok(Lookup::Missing);
        }
        let by_login =
            |login: &str| matching(filter, &[&self.settings.login_attribute], login.as_bytes());
        // The login goes first, because some directories let people choose their own `mail`.
        let mut filters = vec![by_login(name)];
        let without_domain = if let Some((local_part, _)) = name.rsplit_once('@') {
            filters.push(matching(filter, &["userPrincipalName", "mail"], name.as_bytes()));
            Some(local_part)
        } else {
            name.split_once('\\').map(|(_, login)| login)
        };
        filters.extend(without_domain.filter(|login| !login.is_empty()).map(by_login));
        self.send(&Request { filters, password }).await
    }

    /// Tries each server once, beginning with the last that worked.
    async fn send(&self, request: &Request<'_>) -> Result<Lookup, Unavailable> {
        let servers = self.settings.servers.iter().enumerate();
        let first = self.preferred.load(Ordering::Relaxed);
        let mut problems = Vec::new();
        for (position, server) in servers.cycle().skip(first).take(self.settings.servers.len()) {
            let result = timeout(self.timeout, self.send_to(server, request)).await;
            match result.unwrap_or(Err(Problem::Timeout)) {
                Ok(lookup) => {
                    self.preferred.store(position, Ordering::Relaxed);
                    return Ok(lookup);
                }
                Err(problem) => problems.push(format!("{server}: {problem}")),
            }
        }
        Err(Unavailable(problems.join("; ")))
    }

    /// An entry whose password is refused counts as missing.
    async fn send_to(&self, server: &Server, request: &Request<'_>) -> Result<Lookup, Problem> {
        let found = self.first_match(server, &request.filters).await?;
        let (Lookup::One(entry), Some(password)) = (&found, request.password) else {
            return Ok(found);
        };
        let mut connection = Connection::open(server, self.settings.plaintext, &self.tls).await?;
        // The bind counts as failed until it has succeeded, because the directory may count one whose response is lost.
        if !self.failed_binds.add(&entry.id, Instant::now()) {
            return Ok(Lookup::Missing);
        }
        let is_accepted = connection.bind_person(&entry.dn, password).await?;
        if is_accepted {
            self.failed_binds.clear(&entry.id);
        }
        Ok(if is_accepted { found } else { Lookup::Missing })
    }

    async fn first_match(&self, server: &Server, filters: &[String]) -> Result<Lookup, Problem> {
        for filter in filters {
            let found = self.search(server, filter).await?;
            match (&found.entries[..], found.is_truncated) {
                ([], false) => {}
                ([only], false) => return Ok(only.clone()),
                _ => return Ok(Lookup::Ambiguous),
            }
        }
        Ok(Lookup::Missing)
    }

    async fn search(&self, server: &Server, filter: &str) -> Result<SearchResult, Problem> {
        let mut connection = Connection::open(server, self.settings.plaintext, &self.tls).await?;
        self.bind_service(server, &mut connection).await?;
        connection.search(&self.settings, filter).await
    }

    /// Only a refusal counts here, or an outage would pause all sign-ins for longer than it lasts.
    async fn bind_service(
        &self,
        server: &Server,
        connection: &mut Connection,
    ) -> Result<(), Problem> {
        let position = self.settings.servers.iter().position(|it| it == server);
        let _turn = self.service_binds[position.unwrap_or_default()].lock().await;
        let (dn, refused) = (&self.settings.bind_dn, &self.refused_service_binds);
        if let Some(pause) = refused.pause(dn.as_bytes(), Instant::now()) {
            return Err(Problem::Paused { minutes: pause.as_secs() / 60 + 1 });
        }
        let result = connection.bind_service(dn, &self.bind_password).await;
        if result.is_ok() {
            refused.clear(dn.as_bytes());
        } else if result.as_ref().is_err_and(Problem::is_refusal) {
            refused.add(dn.as_bytes(), Instant::now());
        }
        result
    }
}

/// Narrows `filter` to the entries with this value in any of `attributes`. Every byte is escaped, because an id may be
/// binary.
fn matching(filter: Option<&Filter>, attributes: &[&str], value: &[u8]) -> String {
    let escaped: Vec<_> = value.iter().map(|byte| format!("\\{byte:02x}")).collect();
    let terms = Vec::from_iter(attributes.iter().map(|it| format!("({it}={})", escaped.concat())));
    let any = if let [only] = &terms[..] { only.clone() } else { format!("(|{})", terms.concat()) };
    format!("(&{}{any})", filter.map_or("", Filter::as_str))
}
