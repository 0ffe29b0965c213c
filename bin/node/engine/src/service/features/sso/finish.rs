//! The steps after the provider's redirect: the code exchange, and the second factor.

use std::net::IpAddr;

use chat::{
    AccountAction, Action, Body, Command, CommandResponse, FirstFactor, Rejection, RequestId, Role,
    TokenHash,
    sealed::Sealed,
    second_factor::CodeCheck,
    sso::{SsoLogin, SsoSignup},
};
use futures_util::FutureExt as _;
use oidc::Person;

use super::{
    names, sso_failed, sso_unavailable,
    ticket::{Goal, PendingLogin, SECOND_FACTOR_LIFETIME_US, Step, Ticket},
};
use crate::{
    genesis::token_hash,
    service::{Kind, NewSession, RequestContext, ServiceError, context::unexpected_result},
};

/// The result of a sign-in at the provider.
#[expect(missing_debug_implementations, reason = "it holds a ticket")]
pub enum Finished {
    /// A session was opened.
    Session(NewSession),
    /// The account has a second factor. The ticket is for [`RequestContext::verify_sso`].
    SecondFactor(String),
    /// The identity was linked, or the session confirmed.
    Done,
}

impl RequestContext {
    /// Completes a sign-in with the `code` and `state` of the provider's redirect.
    ///
    /// # Errors
    /// The ticket or the provider's response is not valid, the provider is unavailable, or the person may not sign in.
    pub async fn finish_sso(
        &self,
        request: RequestId,
        from: IpAddr,
        ticket: &str,
        code: &str,
        state: &str,
    ) -> Result<Finished, ServiceError> {
        self.throttled(from, async {
            let ticket = self.open_ticket(ticket)?;
            let Step::Callback { attempt, goal } = &ticket.step else { return Err(bad_ticket()) };
            // Hashes are compared, so that timing reveals nothing.
            if token_hash(state) != token_hash(&attempt.state) {
                return Err(sso_failed("the provider's response belongs to another sign-in"));
            }
            // This also keeps the code unused while there is no quorum.
            self.barrier().await?;
            let token = ticket.session_token(request, code);
            if let Some(earlier) = self.earlier_result(ticket.request, *goal, &token) {
                return earlier;
            }
            let (attempt, code) = (attempt.clone(), code.to_owned());
            let exchange = self.call_provider(from, |provider| {
                async move { provider.exchange(&attempt, &code).await }.boxed()
            });
            let person = exchange.await?;
            let identity =
                names::identity(self.service.sso()?.provider()?.issuer(), &person.subject);
            let result = self.apply_goal(ticket.request, *goal, (identity, &person), token).await;
            result.map_err(|error| {
                if error.kind == Kind::Unavailable { sso_unavailable(error.message) } else { error }
            })
        })
        .await
    }

    /// Completes a sign-in with a code of the account's second factor.
    ///
    /// # Errors
    /// The ticket is expired or used, the factor has changed since, or the code is wrong.
    pub async fn verify_sso(
        &self,
        request: RequestId,
        from: IpAddr,
        ticket: &str,
        code: &str,
    ) -> Result<NewSession, ServiceError> {
        self.throttled(from, async {
            let ticket = self.open_ticket(ticket)?;
            let (pending, refresh_token) = match &ticket.step {
                Step::SecondFactor(pending) => (*pending, None),
                Step::RecheckedSecondFactor(pending, token) => (*pending, Some(token.clone())),
                Step::Callback { .. } => return Err(bad_ticket()),
            };
            let PendingLogin { identity, link, account, .. } = pending;
            self.barrier().await?;
            let token = ticket.session_token(request, code);
            if let Some(session) = self.existing_session(&token) {
                return session;
            }
            let login = SsoLogin {
                identity,
                // The account exists. If it loses the identity meanwhile, the empty name prevents a sign-up.
                name: String::new(),
                display_name: String::new(),
                group: None,
                link,
                token_hash: token_hash(&token),
            };
            let is_current = self
                .pending_login(&login)
                .is_some_and(|now| (now.account, now.factor) == (account, pending.factor));
            if !is_current || self.read_untracked(|state| state.remembers(account, ticket.request))
            {
                return Err(bad_ticket());
            }
            let check = self.check_code(account, Some(code))?;
            let result =
                self.submit_login(ticket.request, (login, refresh_token), check, token).await;
            result.map_err(|error| {
                self.with_holder(&identity, self.with_lockout_time(account, error))
            })
        })
        .await
    }

    /// Runs a step under the rate limits, and counts its failure if the client caused it.
    async fn throttled<T>(
        &self,
        from: IpAddr,
        step: impl Future<Output = Result<T, ServiceError>>,
    ) -> Result<T, ServiceError> {
        let attempt = self.service.sso()?.admission.admit(from)?;
        let result = step.await;
        if result.as_ref().is_err_and(|error| error.is_client_error() && !error.may_retry()) {
            attempt.failed();
        }
        result
    }

    fn open_ticket(&self, text: &str) -> Result<Ticket, ServiceError> {
        let now_us = self.service.inner.clock.estimate_us();
        Ticket::open(text, &self.service.seal_key()?, now_us).ok_or_else(bad_ticket)
    }

    /// Returns the result for a retry, if the first request reached the log.
    fn earlier_result(
        &self,
        request: RequestId,
        goal: Goal,
        token: &str,
    ) -> Option<Result<Finished, ServiceError>> {
        match goal {
            Goal::Login { .. } => Some(self.existing_session(token)?.map(Finished::Session)),
            Goal::Link { account, .. } | Goal::Confirm { account, .. } => {
                let result = self.read_state(|state| state.remembered_result(account, request))?;
                Some(result.map(|_| Finished::Done).map_err(Into::into))
            }
        }
    }

    fn existing_session(&self, token: &str) -> Option<Result<NewSession, ServiceError>> {
        let (hash, now_us) = (token_hash(token), self.service.clock_us());
        let (account, _, session) = self.read_untracked(|state| state.session(&hash, now_us))?;
        let account = self.account(account);
        Some(account.map(|account| self.new_session(account, token.to_owned(), session.expires_us)))
    }

    pub(super) async fn apply_goal(
        &self,
        request: RequestId,
        goal: Goal,
        (identity, person): (TokenHash, &Person),
        token: String,
    ) -> Result<Finished, ServiceError> {
        let result = self.submit_goal(request, goal, (identity, person), token).await;
        let finished = result.map_err(|error| self.with_holder(&identity, error))?;
        self.service.update_directory_entry(identity, person);
        Ok(finished)
    }

    /// Names the account that has an identity. The caller has just proved that the identity is theirs.
    fn with_holder(&self, identity: &TokenHash, error: ServiceError) -> ServiceError {
        let holder =
            self.read_untracked(|state| state.account(state.sso_account(identity, None, 0)?));
        let Some(holder) = holder.filter(|_| error.code == Rejection::IdentityTaken.code()) else {
            return error;
        };
        let (name, is_admin) = (holder.name, holder.role >= Role::Admin);
        let steps = match (is_admin, holder.suspended) {
            (true, _) => format!("an owner to make @{name} a member, to suspend it and then"),
            (false, false) => format!("an owner to suspend @{name} and then"),
            (false, true) => "an owner".to_owned(),
        };
        ServiceError {
            message: format!("this identity is linked to the account `@{name}`"),
            hint: format!(
                "if that is the right account, sign in without a link; otherwise ask {steps} to issue a new reset or claim link"
            ),
            ..error.with_field("term", format!("@{name}"))
        }
    }

    async fn submit_goal(
        &self,
        request: RequestId,
        goal: Goal,
        (identity, person): (TokenHash, &Person),
        token: String,
    ) -> Result<Finished, ServiceError> {
        let sso = self.service.sso()?;
        sso.require_group(person, sso.required_group.as_ref())?;
        let refresh_token = self.service.seal_refresh_token(person.refresh_token.as_ref());
        let (account, session, action) = match goal {
            Goal::Login { link } => {
                let login = SsoLogin {
                    identity,
                    name: names::username(person),
                    display_name: names::display_name(person),
                    group: self.signup_group().filter(|group| sso.is_in_group(person, group)),
                    link,
                    token_hash: token_hash(&token),
                };
                return self.log_in_with_provider(request, (login, refresh_token), token).await;
            }
            Goal::Link { account, session, password_generation } => {
                // At a public provider, a private identity would outlast the one that the team can disable.
                if self.account(account)?.role != Role::Owner {
                    sso.require_group(person, self.signup_group().as_ref())?;
                }
                let action = match refresh_token {
                    Some(refresh_token) => AccountAction::LinkRecheckedIdentity {
                        password_generation,
                        identity,
                        refresh_token,
                    },
                    None => AccountAction::LinkIdentity { password_generation, identity },
                };
                (account, session, action)
            }
            Goal::Confirm { account, session } => {
                (account, session, AccountAction::ConfirmIdentity { identity })
            }
        };
        // The fold checks that the session is still open.
        self.submit(&Command::new(
            request,
            Body::Act { account, session, action: Action::Account(action) },
        ))
        .await?;
        Ok(Finished::Done)
    }

    async fn log_in_with_provider(
        &self,
        request: RequestId,
        (login, refresh_token): (SsoLogin, Option<Sealed>),
        token: String,
    ) -> Result<Finished, ServiceError> {
        match self.submit_login(request, (login.clone(), refresh_token.clone()), None, token).await
        {
            Err(error) if error.code == Rejection::SecondFactorRequired.code() => {
                let pending = self.pending_login(&login).ok_or_else(bad_ticket)?;
                let step = refresh_token.map_or(Step::SecondFactor(pending), |it| {
                    Step::RecheckedSecondFactor(pending, it)
                });
                self.issue_ticket(step, SECOND_FACTOR_LIFETIME_US).map(Finished::SecondFactor)
            }
            result => result.map(Finished::Session),
        }
    }

    async fn submit_login(
        &self,
        request: RequestId,
        (login, refresh_token): (SsoLogin, Option<Sealed>),
        check: Option<CodeCheck>,
        token: String,
    ) -> Result<NewSession, ServiceError> {
        let first = match refresh_token {
            Some(refresh_token) => FirstFactor::RecheckedSso(login, refresh_token),
            None => FirstFactor::Sso(login),
        };
        let command = self.verified_sign_in_command(request, first, check);
        let accepted = self.submit(&command).await?;
        let CommandResponse::LoggedIn { account, expires_us, .. } = accepted.response else {
            return Err(unexpected_result(&accepted));
        };
        Ok(self.new_session(self.account(account)?, token, expires_us))
    }

    /// Returns the account that `login` is for, if it has a second factor.
    fn pending_login(&self, &SsoLogin { identity, link, .. }: &SsoLogin) -> Option<PendingLogin> {
        let now_us = self.service.clock_us();
        self.read_untracked(|state| {
            let account = state.sso_account(&identity, link.as_ref(), now_us)?;
            let is_rescue = link.is_some_and(|link| state.is_rescue_link(&link, now_us));
            let factor = state.second_factor(account).filter(|_| !is_rescue)?.seed.nonce;
            Some(PendingLogin { identity, link, account, factor })
        })
    }

    fn signup_group(&self) -> Option<String> {
        self.read_untracked(|state| match state.sso_signup() {
            SsoSignup::Group(group) => Some(group.clone()),
            SsoSignup::Off | SsoSignup::Everyone => None,
        })
    }
}

fn bad_ticket() -> ServiceError {
    sso_failed("this sign-in has expired or is not valid")
}
