//! Single sign-on through an OpenID Connect provider. An LDAP directory can take its place.
//!
//! ```text
//! start ──ticket, URL──► provider ──code──► finish ──► session, linked identity or confirmed session
//!                                             └──ticket──► verify ──► session
//! ```
//!
//! Invariants:
//! - No node keeps state between the steps, so each step works on any node.
//! - A ticket names the id of its command, so it takes effect at most once.
//! - A retry of a request that took effect is answered from the state, without the provider.

mod admission;
mod directory;
mod entry;
mod finish;
pub mod names;
mod recheck;
mod ticket;

use std::{
    net::IpAddr,
    sync::{Arc, Mutex},
    time::Duration,
};

use chat::{
    AccountAction, AccountId, Action, Rejection, RequestId, Role, State, TokenHash,
    sessions::Approval,
};
use futures_util::{FutureExt as _, future::BoxFuture};
pub use oidc::HttpClient;
use oidc::{OidcError, Person, Provider};
use tokio::time::timeout_at;

use self::{
    admission::Admission,
    directory::DirectoryClient,
    ticket::{Goal, REDIRECT_LIFETIME_US, Step, Ticket},
};
pub use self::{
    directory::{PersonCheck, ServerCheck},
    finish::Finished,
    recheck::RecheckStatus,
    ticket::is_ticket,
};
use super::{
    link::extract_token,
    second_factor::Proof,
    session::{generate_token, random},
};
use crate::{
    config,
    genesis::token_hash,
    service::{
        Caller, Kind, RequestContext, Service, ServiceError, admission::rate_limit::FixedWindows,
    },
};

/// The path to which the provider returns the browser.
pub const CALLBACK_PATH: &str = "/sso/callback";
/// The device of an approved session.
const APPROVED_DEVICE: &str = "chatctl";

/// The server that authenticates people.
#[derive(Debug)]
enum Backend {
    Oidc(Arc<Provider>),
    Directory(Arc<DirectoryClient>),
}

/// A node's single sign-on client and its limits.
#[derive(Debug)]
pub(crate) struct SingleSignOn {
    backend: Backend,
    label: String,
    force_login: bool,
    required_group: Option<String>,
    /// The period of rechecks, if they are on.
    pub(crate) recheck: Option<Duration>,
    prompt_consent: bool,
    /// The reason why this node's last recheck failed, if it did.
    pub(crate) recheck_error: Mutex<Option<String>>,
    admission: Admission,
    /// Keeps anonymous requests from flooding the log.
    warnings: FixedWindows<()>,
}

impl SingleSignOn {
    fn provider(&self) -> Result<&Arc<Provider>, ServiceError> {
        let Backend::Oidc(provider) = &self.backend else {
            let message = "this node has an LDAP directory instead of an OpenID Connect provider";
            let hint = "run `chatctl login --ldap NAME`, or call POST /v1/ldap/login";
            return Err(ServiceError::new(Kind::Conflict, "sso_not_configured", message, hint));
        };
        Ok(provider)
    }

    fn is_in_group(&self, person: &Person, group: &String) -> bool {
        if person.groups.is_none() && self.warnings.take((), std::time::Instant::now()).is_ok() {
            tracing::warn!(
                "the provider sent no groups claim: check sso.groups_claim and sso.scopes"
            );
        }
        person.groups.as_ref().is_some_and(|groups| groups.contains(group))
    }

    fn require_group(&self, person: &Person, group: Option<&String>) -> Result<(), ServiceError> {
        if group.is_none_or(|group| self.is_in_group(person, group)) {
            return Ok(());
        }
        let message = "this identity is not in the team's group at the provider";
        Err(ServiceError::new(
            Kind::Forbidden,
            "sso_failed",
            message,
            "ask an admin to add you to the group",
        ))
    }
}

/// The reason for a sign-in at the provider.
#[expect(missing_debug_implementations, reason = "it holds a password or a token")]
#[derive(Clone, Copy)]
pub enum SsoPurpose<'a> {
    /// Open a session.
    Login {
        /// An invite or a password-reset link, or its token.
        link: Option<&'a str>,
    },
    /// Link the identity to the caller's account.
    Link {
        /// The session.
        caller: Caller,
        /// The password, unless the session is confirmed.
        password: Option<&'a str>,
    },
    /// Confirm this session, in place of entering the password.
    Confirm(Caller),
}

/// A sign-in that continues at the provider.
#[expect(missing_debug_implementations, reason = "it holds a ticket")]
pub struct Redirect {
    /// The provider's sign-in page.
    pub url: String,
    /// The ticket for the next step.
    pub ticket: String,
}

impl Service {
    /// Turns single sign-on on, without contacting the provider. Only the first call has an effect.
    ///
    /// # Errors
    /// The issuer is not valid.
    pub fn configure_sso(
        &self,
        config: &config::Sso,
        client_secret: String,
        http: Box<dyn HttpClient>,
    ) -> Result<(), OidcError> {
        let clock = Arc::clone(&self.inner.clock);
        let clock = Box::new(move || clock.estimate_us());
        let provider = Provider::new(config.client.clone(), client_secret, http, clock)?;
        self.shared.sso.get_or_init(|| SingleSignOn {
            backend: Backend::Oidc(Arc::new(provider)),
            label: config.label.clone(),
            force_login: config.force_login,
            required_group: config.required_group.clone(),
            recheck: config.recheck,
            prompt_consent: config.prompt_consent,
            recheck_error: Mutex::default(),
            admission: Admission::new(&self.inner.limits, self.inner.metrics.clients.clone()),
            warnings: FixedWindows::per_second(1),
        });
        Ok(())
    }

    /// Returns the provider's name, if this node has one.
    #[must_use]
    pub fn sso_label(&self) -> Option<&str> {
        self.shared.sso.get().filter(|_| self.directory().is_none()).map(|sso| sso.label.as_str())
    }

    pub(crate) fn sso(&self) -> Result<&SingleSignOn, ServiceError> {
        self.shared.sso.get().ok_or_else(|| {
            let message = "single sign-on is not configured on this node";
            let hint = "ask the operator to add [sso] or [ldap] to node.toml on every node";
            ServiceError::new(Kind::Conflict, "sso_not_configured", message, hint)
        })
    }
}

impl RequestContext {
    /// Begins a sign-in at the provider. `origin` is the web client's, and is used if there is no public URL.
    ///
    /// # Errors
    /// The provider is not configured or unavailable, the password is wrong, or a rate limit is exceeded.
    pub async fn start_sso(
        &self,
        from: IpAddr,
        origin: Option<String>,
        purpose: SsoPurpose<'_>,
    ) -> Result<Redirect, ServiceError> {
        let sso = self.service.sso()?;
        sso.provider()?;
        drop(sso.admission.admit(from)?);
        let goal = self.sso_goal(purpose).await?;
        let origin = self.service.inner.public.clone().or(origin);
        let origin = origin.unwrap_or_else(|| self.service.address());
        let attempt = oidc::Attempt {
            state: generate_token()?.0,
            nonce: generate_token()?.0,
            verifier: generate_token()?.0,
            redirect_uri: format!("{}{CALLBACK_PATH}", origin.trim_end_matches('/')),
            started_us: self.service.inner.clock.estimate_us(),
            is_fresh_login: sso.force_login && matches!(goal, Goal::Confirm { .. }),
        };
        // Some providers revoke the previous refresh token when they issue one, and a confirmation stores none.
        let offline = (self.service.stores_refresh_tokens()
            && !matches!(goal, Goal::Confirm { .. }))
        .then_some(oidc::OfflineAccess { prompt_consent: sso.prompt_consent });
        let step = Step::Callback { attempt: attempt.clone(), goal };
        let ticket = self.issue_ticket(step, REDIRECT_LIFETIME_US)?;
        let url = self
            .call_provider(from, |provider| {
                async move { provider.authorization_url(&attempt, offline).await }.boxed()
            })
            .await?;
        Ok(Redirect { url, ticket })
    }

    /// Unlinks the caller's identity at the provider.
    ///
    /// # Errors
    /// The password is wrong, no identity is linked, it is rechecked, or the account could no longer sign in.
    pub async fn unlink_identity(
        &self,
        caller: Caller,
        request: RequestId,
        password: Option<&str>,
    ) -> Result<(), ServiceError> {
        let password_generation = self.reauthenticate(caller, Some(request), password).await?;
        let is_refused = self.read_untracked(|state| {
            self.must_stay_linked(state, caller.account)
                && !state.remembers(caller.account, request)
        });
        if is_refused {
            return Err(ServiceError {
                message:
                    "the provider decides who has access, so only owners can unlink their account"
                        .to_owned(),
                hint: "ask an owner for a password-reset link, which unlinks it".to_owned(),
                ..Rejection::NotAllowed.into()
            });
        }
        let action = AccountAction::UnlinkIdentity { password_generation };
        self.execute(caller, request, Action::Account(action)).await.map(drop)
    }

    /// Whether unlinking would evade the rechecks, which end the access of people who have left.
    pub(super) fn must_stay_linked(&self, state: &State, account: AccountId) -> bool {
        self.service.sso().is_ok_and(|sso| sso.recheck.is_some())
            && state.has_identity(account)
            && state.account(account).is_some_and(|it| it.role != Role::Owner)
    }

    /// Opens a session of the caller's account for a program that holds the token with this hash.
    ///
    /// # Errors
    /// The password or code is wrong, or the token is in use.
    pub async fn approve_session(
        &self,
        caller: Caller,
        request: RequestId,
        proof: Proof<'_>,
        token_hash: TokenHash,
        share_confirmation: bool,
    ) -> Result<(), ServiceError> {
        let (password_generation, check) = self.check_proof(caller, request, proof).await?;
        let device = APPROVED_DEVICE.to_owned();
        let approval =
            Approval { password_generation, check, token_hash, device, share_confirmation };
        self.execute_with_code(caller, request, AccountAction::ApproveSession(approval)).await
    }

    async fn sso_goal(&self, purpose: SsoPurpose<'_>) -> Result<Goal, ServiceError> {
        match purpose {
            SsoPurpose::Login { link } => {
                Ok(Goal::Login { link: link.map(|link| token_hash(extract_token(link))) })
            }
            SsoPurpose::Link { caller, password } => {
                let password_generation = self.reauthenticate(caller, None, password).await?;
                Ok(Goal::Link {
                    account: caller.account,
                    session: caller.session,
                    password_generation,
                })
            }
            SsoPurpose::Confirm(caller) => {
                caller.require_session()?;
                self.barrier().await?;
                if !self.read_untracked(|state| state.has_identity(caller.account)) {
                    return Err(Rejection::NoSuchIdentity.into());
                }
                Ok(Goal::Confirm { account: caller.account, session: caller.session })
            }
        }
    }

    fn issue_ticket(&self, step: Step, lifetime_us: u64) -> Result<String, ServiceError> {
        let expires_us = self.service.inner.clock.estimate_us() + lifetime_us;
        let ticket =
            Ticket { expires_us, request: self.service.request_id()?, secret: random()?, step };
        // A ticket never enters the log, and signing in must work while a voter is down and cannot report its key.
        Ok(ticket.seal(&self.service.seal_key()?)?)
    }

    /// Runs a call in its own task, so that a client that gives up cannot cancel a fetch that others wait for.
    async fn call_provider<T: Send + 'static>(
        &self,
        from: IpAddr,
        call: impl FnOnce(Arc<Provider>) -> BoxFuture<'static, Result<T, OidcError>>,
    ) -> Result<T, ServiceError> {
        let sso = self.service.sso()?;
        let permits = sso.admission.reserve_call(from)?;
        let task = tokio::spawn(call(Arc::clone(sso.provider()?)).inspect(move |_| drop(permits)));
        let error = match timeout_at(self.deadline, task).await {
            Ok(Ok(Ok(value))) => return Ok(value),
            Ok(Ok(Err(error))) => error,
            Ok(Err(_)) | Err(_) => OidcError::Unavailable("no response in time".to_owned()),
        };
        if sso.warnings.take((), std::time::Instant::now()).is_ok() {
            tracing::warn!(%error, "single sign-on failed");
        }
        Err(match error {
            OidcError::Refused(problem) => sso_failed(problem),
            // The details may describe the operator's network.
            OidcError::Unavailable(_) | OidcError::Lost(_) => {
                sso_unavailable("the single sign-on provider is unavailable")
            }
        })
    }
}

fn sso_failed(message: impl Into<String>) -> ServiceError {
    ServiceError::new(Kind::Forbidden, "sso_failed", message, "start the sign-in again")
}

/// This is not `Kind::Unavailable`, because a client would retry that with a code that is used up.
fn sso_unavailable(message: impl Into<String>) -> ServiceError {
    let hint = "start the sign-in again later; the node's log has details";
    ServiceError::new(Kind::Upstream, "sso_unavailable", message, hint)
}
