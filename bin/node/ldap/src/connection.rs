//! One connection to a server, with one operation at a time: `StartTLS`, simple bind and search.

use std::{io, time::SystemTime};

use futures_util::FutureExt as _;
use ldap3::{LdapResult, Scope, SearchEntry, SearchOptions, exop::Exop};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::{
    Entry, FAILED_BINDS_MAX, Lookup, MAIL_BYTES_MAX, Server, Settings, VALUE_BYTES_MAX,
    guard::{self, Stream},
};

/// Maximum characters of a server's diagnostic message that are reported.
const DIAGNOSTIC_CHARS_MAX: usize = 160;
const START_TLS: &str = "1.3.6.1.4.1.1466.20037";
/// The seconds from 1601, when Active Directory's times begin, to 1970.
const FILETIME_EPOCH_S: u64 = 11_644_473_600;
const FILETIME_TICKS_PER_S: u64 = 10_000_000;

/// The attributes with which an administrator disables an account. A lockout after wrong passwords does not count,
/// because anybody can cause one.
const DISABLED_FLAGS: [DisabledFlag; 3] = [
    // Active Directory's bit `ACCOUNTDISABLE`.
    DisabledFlag {
        attribute: "userAccountControl",
        is_set: |value| value.parse::<i64>().is_ok_and(|flags| flags & 2 != 0),
    },
    // 389 Directory Server and FreeIPA.
    DisabledFlag { attribute: "nsAccountLock", is_set: |value| value.eq_ignore_ascii_case("true") },
    // OpenLDAP's password policy. The first day of the year 0 means a permanent lock, and any other time a lockout.
    DisabledFlag {
        attribute: "pwdAccountLockedTime",
        is_set: |value| value.starts_with("00000101"),
    },
];

const SUCCESS: u32 = 0;
const SIZE_LIMIT_EXCEEDED: u32 = 4;
/// The results of a bind that are about the person: `constraintViolation`, `noSuchObject`,
/// `inappropriateAuthentication`, `invalidCredentials`, `insufficientAccessRights` and `unwillingToPerform`.
const REFUSALS: [u32; 6] = [19, 32, 48, 49, 50, 53];

struct DisabledFlag {
    attribute: &'static str,
    is_set: fn(&str) -> bool,
}

/// The reason why a server gave no usable response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Problem {
    #[error("cannot connect: {0}")]
    Connect(io::Error),
    #[error("TLS failed, so check ldap.ca: {0}")]
    Tls(io::Error),
    #[error(
        "the server's certificate is X.509 version 1, which is not supported; issue one with extensions, for example \
         by giving `openssl x509 -req` an `-extfile` that sets subjectAltName"
    )]
    CertificateVersion,
    #[error(
        "the bind as ldap.bind_dn failed {FAILED_BINDS_MAX} times, so it is paused for {minutes} min to avoid a \
         lockout; correct ldap.bind_password_file or that account, and restart this node"
    )]
    Paused { minutes: u64 },
    #[error("the connection failed: {0}")]
    Io(#[from] io::Error),
    #[error("no response in time")]
    Timeout,
    #[error("the response is not valid LDAP, or is too large")]
    Malformed,
    #[error("{operation} failed with result code {code}{diagnostic}")]
    Failed { operation: &'static str, code: u32, diagnostic: String },
}

impl Problem {
    /// Whether the server has refused the account of a bind.
    pub(crate) fn is_refusal(&self) -> bool {
        matches!(self, Self::Failed { code, .. } if REFUSALS.contains(code))
    }

    fn of_handshake(error: io::Error) -> Self {
        // rustls has no variant for this error of its certificate parser.
        let is_version_1 = error.to_string().contains("UnsupportedCertVersion");
        if is_version_1 { Self::CertificateVersion } else { Self::Tls(error) }
    }
}

/// The entries that a search has returned.
pub(crate) struct SearchResult {
    /// The result that each entry would give if it were the only one.
    pub(crate) entries: Vec<Lookup>,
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
        Ok(Self(Box::new(handshake.await.map_err(Problem::of_handshake)?)))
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
        let attributes = [
            &settings.login_attribute,
            &settings.id_attribute,
            "displayName",
            "cn",
            "mail",
            "accountExpires",
        ];
        let attributes = [&attributes[..], &DISABLED_FLAGS.map(|flag| flag.attribute)].concat();
        let search = guard::run(&mut *self.0, |mut ldap| {
            async move {
                let ldap = ldap.with_search_options(SearchOptions::new().sizelimit(2));
                let found =
                    ldap.search(&settings.base_dn, Scope::Subtree, filter, attributes).await?;
                let entries = found.0.into_iter().map(SearchEntry::construct);
                Ok((entries.map(|it| to_lookup(&it, settings)).collect(), found.1))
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

fn to_lookup(entry: &SearchEntry, settings: &Settings) -> Lookup {
    for DisabledFlag { attribute, is_set } in DISABLED_FLAGS {
        if values(entry, attribute).into_iter().any(|it| str::from_utf8(it).is_ok_and(is_set)) {
            return Lookup::Disabled { attribute };
        }
    }
    // A filter cannot do this, because it cannot name the present time.
    let now_s = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
    match expiry_s(entry) {
        Some(at_s) if at_s <= now_s => Lookup::Expired { at_s },
        Some(_) | None => to_person(entry, settings).map_or(Lookup::Incomplete, Lookup::One),
    }
}

/// Active Directory's `accountExpires`, in seconds since 1970. Zero means never, and the largest value is never reached.
fn expiry_s(entry: &SearchEntry) -> Option<u64> {
    let ticks: u64 = str::from_utf8(values(entry, "accountExpires").first()?).ok()?.parse().ok()?;
    (ticks != 0).then(|| (ticks / FILETIME_TICKS_PER_S).saturating_sub(FILETIME_EPOCH_S))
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
