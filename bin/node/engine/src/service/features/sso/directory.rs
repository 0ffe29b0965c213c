//! An LDAP directory as the provider: one request replaces the redirect and the code exchange.
//!
//! An entry's id, in hexadecimal, takes the place of the refresh token. A retry asks the directory again, and the fold
//! recognizes its request id.

use std::{
    net::IpAddr,
    sync::{Arc, Mutex},
    time::Instant,
};

use chat::{Rejection, RequestId, Role, sso::SsoSignup};
use futures_util::{FutureExt as _, future::join_all};
use ldap::{Directory, Entry, FAILED_BINDS_MAX, FAILED_BINDS_PERIOD, Lookup, Server};
use machine::duties::recheck::Verdict;
use oidc::{Person, RefreshToken};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::timeout_at,
};

use super::{Admission, Backend, Finished, SingleSignOn, SsoPurpose, names, sso_unavailable};
use crate::{
    clock::utc::rfc3339_seconds,
    config,
    service::{
        Caller, Kind, RequestContext, Service, ServiceError, admission::rate_limit::FixedWindows,
        features::session::generate_token,
    },
};

/// Maximum concurrent requests to the directory.
const REQUESTS_MAX: usize = 16;
/// The issuer in every identity, and the group of everyone who matches the filter. This is part of the data format.
const LDAP: &str = "ldap";

/// The directory, and the limit on requests to it.
#[derive(Debug)]
pub(super) struct DirectoryClient {
    directory: Directory,
    requests: Arc<Semaphore>,
}

impl DirectoryClient {
    fn reserve(&self) -> Result<OwnedSemaphorePermit, ServiceError> {
        Arc::clone(&self.requests).try_acquire_owned().or(Err(ServiceError::unavailable(
            "busy",
            "too many requests are waiting for the directory",
        )))
    }

    /// Checks that the entry with this id still matches the filter, and is neither disabled nor expired.
    pub(super) async fn recheck(&self, service: &Service, id: &[u8]) -> Verdict {
        let Ok(id) = hex::decode(id) else {
            return Verdict::Failed("the account is linked to another provider".to_owned());
        };
        // A recheck waits for its turn, so that a flood of sign-ins cannot postpone it.
        let _permit = self.requests.acquire().await;
        match self.directory.find_id(&id).await {
            Ok(Lookup::One(entry)) => {
                service.update_directory_entry(names::identity(LDAP, &id), &person(&entry));
                Verdict::Accepted
            }
            Ok(Lookup::Incomplete) => Verdict::Accepted,
            // Neither a wrong filter nor a wrong clock can cause this, so no other account has to pass first.
            Ok(Lookup::Disabled { .. }) => Verdict::Refused,
            Ok(Lookup::Missing | Lookup::Expired { .. }) => Verdict::NoEntry,
            Ok(Lookup::Ambiguous) => {
                Verdict::Failed("several entries have the same ldap.id_attribute".to_owned())
            }
            Err(error) => Verdict::Failed(error.to_string()),
        }
    }

    async fn probe(&self, server: &Server) -> Result<ServerCheck, ServiceError> {
        let _permit = self.reserve()?;
        Ok(ServerCheck {
            url: server.to_string(),
            is_encrypted: server.is_ldaps() || !self.directory.settings().plaintext,
            error: self.directory.probe(server).await.err(),
        })
    }

    /// Returns the entry that this name signs in with, or the reason why there is none.
    async fn explain(&self, name: &str) -> Result<Result<Entry, String>, ldap::Unavailable> {
        let ldap::Settings { login_attribute, id_attribute, .. } = self.directory.settings();
        Ok(Err(match self.directory.find(name).await? {
            Lookup::One(entry) if self.directory.is_locked(&entry) => format!(
                "this node has seen {FAILED_BINDS_MAX} wrong passwords in {} minutes, and accepts none until they expire",
                FAILED_BINDS_PERIOD.as_secs() / 60
            ),
            Lookup::One(entry) => return Ok(Ok(entry)),
            Lookup::Disabled { attribute } => {
                format!("the account is disabled; change its {attribute} in the directory")
            }
            Lookup::Expired { at_s } => {
                let time = at_s.try_into().ok().and_then(rfc3339_seconds).unwrap_or_default();
                format!("the account expired at {time}; change its accountExpires in the directory")
            }
            Lookup::Ambiguous => format!("several entries have this {login_attribute} or address"),
            Lookup::Incomplete => {
                format!("ldap.bind_dn cannot read {login_attribute} and exactly one {id_attribute}")
            }
            Lookup::Missing if self.directory.find_unfiltered(name).await? == Lookup::Missing => {
                format!(
                    "no entry under ldap.base_dn has this {login_attribute} or address; people sign in with their \
                     name in the directory, which can differ from their username"
                )
            }
            Lookup::Missing => "the entry does not match ldap.filter".to_owned(),
        }))
    }
}

/// The result of testing one server.
#[derive(Clone, Debug)]
pub struct ServerCheck {
    /// Its entry in `ldap.urls`.
    pub url: String,
    /// Whether the connection uses TLS.
    pub is_encrypted: bool,
    /// The first step that failed.
    pub error: Option<String>,
}

/// The result that a person would get with the right password.
#[derive(Clone, Debug)]
pub struct PersonCheck {
    /// Whether they can sign in without an invite or link.
    pub is_admitted: bool,
    /// The explanation.
    pub reason: String,
}

impl Service {
    /// Turns LDAP sign-in on, without contacting the directory. Only the first call has an effect.
    ///
    /// # Errors
    /// `ca` holds no valid certificate.
    pub fn configure_ldap(
        &self,
        config: &config::Ldap,
        bind_password: String,
        ca: Option<&[u8]>,
    ) -> Result<(), String> {
        let directory = Directory::new(config.directory.clone(), bind_password, ca)?;
        let client =
            DirectoryClient { directory, requests: Arc::new(Semaphore::new(REQUESTS_MAX)) };
        self.shared.sso.get_or_init(|| SingleSignOn {
            backend: Backend::Directory(Arc::new(client)),
            label: config.label.clone(),
            force_login: false,
            required_group: None,
            recheck: Some(config.recheck),
            prompt_consent: false,
            recheck_error: Mutex::default(),
            admission: Admission::new(&self.inner.limits, self.inner.metrics.clients.clone()),
            warnings: FixedWindows::per_second(1),
        });
        Ok(())
    }

    /// Returns the directory's name, if this node has one.
    #[must_use]
    pub fn ldap_label(&self) -> Option<&str> {
        self.shared.sso.get().filter(|_| self.directory().is_some()).map(|sso| sso.label.as_str())
    }

    pub(super) fn directory(&self) -> Option<&Arc<DirectoryClient>> {
        match &self.shared.sso.get()?.backend {
            Backend::Directory(client) => Some(client),
            Backend::Oidc(_) => None,
        }
    }
}

impl RequestContext {
    /// Signs in, links or confirms with a name and password from the directory.
    ///
    /// # Errors
    /// The directory is not configured or unavailable, it refuses the person, or a rate limit is exceeded.
    pub async fn log_in_with_ldap(
        &self,
        request: RequestId,
        from: IpAddr,
        (name, password): (&str, &str),
        purpose: SsoPurpose<'_>,
    ) -> Result<Finished, ServiceError> {
        let client = self.service.directory().ok_or_else(not_configured)?;
        let (sso, name) = (self.service.sso()?, name.trim());
        let attempt = sso.admission.admit_name(name, from)?;
        // Without a quorum, no password is tried.
        self.barrier().await?;
        let goal = self.sso_goal(purpose).await?;
        let permits = (sso.admission.reserve_call(from)?, client.reserve()?);
        let (client, name, password) = (Arc::clone(client), name.to_owned(), password.to_owned());
        // In its own task, it finds a working server even if the client gives up.
        let call = async move { client.directory.authenticate(&name, &password).await };
        let task = tokio::spawn(call.inspect(move |_| drop(permits)).boxed());
        let result = match timeout_at(self.deadline, task).await {
            Ok(Ok(result)) => result.map_err(|error| error.to_string()),
            Ok(Err(_)) | Err(_) => Err("no response in time".to_owned()),
        };
        let entry = result.map_err(|error| {
            if sso.warnings.take((), Instant::now()).is_ok() {
                tracing::warn!(error, "LDAP sign-in failed");
            }
            // The details describe the operator's network.
            sso_unavailable("the directory is unavailable")
        })?;
        let Some(entry) = entry else {
            attempt.failed();
            let minutes = FAILED_BINDS_PERIOD.as_secs() / 60;
            let hint =
                format!("try again; after {FAILED_BINDS_MAX} failures, wait {minutes} minutes");
            return Err(ServiceError { hint, ..Rejection::BadCredentials.into() });
        };
        drop(attempt);
        let (identity, person) = (names::identity(LDAP, &entry.id), person(&entry));
        self.apply_goal(request, goal, (identity, &person), generate_token()?.0).await
    }

    /// Tests each of this node's directory servers, if it has any. Owners and admins only.
    ///
    /// # Errors
    /// The caller lacks the permission, or too many requests are waiting for the directory.
    pub async fn check_ldap_servers(
        &self,
        caller: Caller,
    ) -> Result<Vec<ServerCheck>, ServiceError> {
        self.require_role(caller, Role::Admin).await?;
        let Some(client) = self.service.directory() else { return Ok(Vec::new()) };
        let servers = client.directory.settings().servers.iter();
        join_all(servers.map(|server| client.probe(server).boxed())).await.into_iter().collect()
    }

    /// Explains whether the person with this name in the directory can sign in. Owners and admins only.
    ///
    /// # Errors
    /// The caller lacks the permission, or the directory is not configured or unavailable.
    pub async fn check_ldap_person(
        &self,
        caller: Caller,
        name: &str,
    ) -> Result<PersonCheck, ServiceError> {
        self.require_role(caller, Role::Admin).await?;
        let client = self.service.directory().ok_or_else(not_configured)?;
        let _permit = client.reserve()?;
        let found = timeout_at(self.deadline, client.explain(name.trim()).boxed()).await;
        let found =
            found.map_err(|_elapsed| sso_unavailable("the directory has not responded in time"))?;
        let (is_admitted, reason) = match found.map_err(|it| sso_unavailable(it.to_string()))? {
            Ok(entry) => {
                let (is_admitted, account) = self.explain_account(&entry);
                (is_admitted, format!("{} matches ldap.filter, {account}", entry.dn))
            }
            Err(reason) => (false, reason),
        };
        Ok(PersonCheck { is_admitted, reason })
    }

    fn explain_account(&self, entry: &Entry) -> (bool, String) {
        let (identity, now_us) = (names::identity(LDAP, &entry.id), self.service.clock_us());
        self.read_state(|state| {
            if let Some(account) = state.sso_account(&identity, None, now_us) {
                let name = state.name(account).unwrap_or_default();
                return if state.is_active_person(account) {
                    (true, format!("and is linked to @{name}"))
                } else {
                    (false, format!("but its account @{name} is suspended"))
                };
            }
            let is_open = match state.sso_signup() {
                SsoSignup::Off => false,
                SsoSignup::Everyone => true,
                SsoSignup::Group(group) => group == LDAP,
            };
            let text = if is_open {
                "and gets a new account, unless it was unlinked from one"
            } else {
                "but has no account: send an invite, or set --sso-signup on and --sso-group ldap"
            };
            (is_open, text.to_owned())
        })
    }
}

fn person(entry: &Entry) -> Person {
    Person {
        preferred_username: Some(entry.login.clone()),
        email: entry.mail.clone(),
        // A directory has no such attribute. Its addresses get only notifications.
        is_email_verified: true,
        name: entry.display_name.clone(),
        groups: Some(vec![LDAP.to_owned()]),
        refresh_token: Some(RefreshToken(hex::encode(&entry.id))),
        ..Person::default()
    }
}

fn not_configured() -> ServiceError {
    let message = "LDAP sign-in is not configured on this node";
    let hint = "ask the operator to add [ldap] to node.toml on every node";
    ServiceError::new(Kind::Conflict, "sso_not_configured", message, hint)
}
