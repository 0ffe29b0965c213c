//! Team settings: the name, the registration policy, the erasure period for deleted messages, and retention.

mod links;
mod policies;

use chat::{
    Action, Registration, RequestId, RetentionPolicy, Role, Setting, TeamAction,
    limits::{self, SECOND_US},
    undo::check_undo_within,
};

pub use self::{
    links::LinkSettings,
    policies::{ChangePolicies, Policies},
};
use crate::service::{Caller, RequestContext, ServiceError, SubmitError, error::Kind};

/// Warning for open registration on an address that strangers can reach.
const OPEN_REGISTRATION_WARNING: &str = "anyone who can reach this address can register and read all public channels: use `registration invite` to \
 require an invite";

/// The number of the undo period's derived request id.
const UNDO_NUMBER: u8 = 15;
/// The number of the first policy's derived request id, above those of the other settings.
const FIRST_POLICY_NUMBER: u8 = 16;
const FIRST_LINK_NUMBER: u8 = 32;

/// The team settings.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Settings {
    /// The team's name, or the cluster's if the team has none.
    pub name: String,
    /// The rule for registering new accounts.
    pub registration: Registration,
    /// Maximum seconds until a deleted message is erased from all files.
    pub erase_within_s: u64,
    /// The default retention in seconds, which channels can override. `None` means forever.
    pub retention_s: Option<u64>,
    /// The undo period in seconds. `None` until every node supports it.
    pub undo_within_s: Option<u64>,
    /// A warning about a possibly unintended effect of the settings.
    pub notice: Option<&'static str>,
    /// The settings for signing in and push. `None` until every node supports them.
    pub policies: Option<Policies>,
    /// Whether this node has a relay, without which the settings for e-mail do nothing.
    pub has_email: bool,
    /// Link previews and calls.
    pub links: LinkSettings,
}

/// Changes to the settings. `None` leaves a field unchanged.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ChangeSettings {
    /// The team's name, or an empty text to remove it. Owners and admins only.
    pub name: Option<String>,
    /// The registration policy. Owners and admins only.
    pub registration: Option<Registration>,
    /// The erasure period in seconds. Owners only.
    pub erase_within_s: Option<u64>,
    /// The undo period in seconds. Owners only.
    pub undo_within_s: Option<u64>,
    /// The retention policy. Owners only.
    pub keep: Option<RetentionPolicy>,
    /// The settings for signing in and push. Owners only.
    pub policies: ChangePolicies,
    /// Link previews and calls.
    pub links: LinkSettings,
}

impl RequestContext {
    /// Returns the settings. Owners and admins only.
    ///
    /// # Errors
    /// The caller lacks the permission.
    pub async fn settings(&self, caller: Caller) -> Result<Settings, ServiceError> {
        self.require_role(caller, Role::Admin).await?;
        Ok(self.current_settings())
    }

    /// Changes settings and returns the result.
    ///
    /// # Errors
    /// The caller lacks the permission, or a value is out of range.
    pub async fn change_settings(
        &self,
        caller: Caller,
        request: RequestId,
        change: ChangeSettings,
    ) -> Result<Settings, ServiceError> {
        let ChangeSettings {
            name,
            registration,
            erase_within_s,
            undo_within_s,
            keep,
            policies,
            links,
        } = change;
        self.require_role(caller, Role::Admin).await?;
        let name = name.map(|name| name.trim().to_owned());
        if let Some(name) = &name {
            limits::team_name(name)?;
            self.service.await_level(limits::FOLLOW_LEVEL, self.deadline).await?;
        }
        let rename = name.map(|name| Action::Team(TeamAction::SetTeamName { name }));
        // Apply the changes that may be rejected first, so that a rejection changes nothing.
        let erase = erase_within_s.map(|seconds| {
            let within_us = seconds.saturating_mul(SECOND_US);
            Action::SetEraseWithin { within_us }
        });
        let register = registration.map(|registration| Action::SetRegistration { registration });
        let retain = keep.map(|keep| match keep {
            RetentionPolicy::For { within_us } => Setting::KeepFor { within_us },
            RetentionPolicy::Forever | RetentionPolicy::TeamDefault => Setting::KeepForever,
        });
        let retention = retain.into_iter().map(|setting| Action::Team(TeamAction::Set(setting)));
        let actions = erase.into_iter().chain(retention).chain(register).chain(rename);
        // This comes first, so that it protects against the retention in the same request.
        let undo = undo_within_s.map(|seconds| {
            let setting = Setting::UndoWithin { within_us: seconds.saturating_mul(SECOND_US) };
            (UNDO_NUMBER, Action::Team(TeamAction::Set(setting)))
        });
        if let Some(seconds) = undo_within_s {
            check_undo_within(seconds.saturating_mul(SECOND_US))?;
            erase_within_s
                .map(|seconds| limits::erase_within(seconds.saturating_mul(SECOND_US)))
                .transpose()?;
            if let Some(RetentionPolicy::For { within_us }) = keep {
                limits::retention(within_us)?;
            }
        }
        let needs_push_key = policies.push == Some(true);
        let policies = (FIRST_POLICY_NUMBER..).zip(self.policy_actions(caller, &policies).await?);
        let policies =
            policies.chain((FIRST_LINK_NUMBER..).zip(self.link_actions(caller, links).await?));
        if needs_push_key {
            self.service.ensure_push_key().await?;
        }
        let policies = policies.filter_map(|(number, action)| Some((number, action?)));
        for (done, (number, action)) in
            undo.into_iter().chain((0..).zip(actions)).chain(policies).enumerate()
        {
            let result = self.execute(caller, derived_request_id(request, number)?, action).await;
            result.map_err(|error| {
                // `Unavailable` would wrongly claim that nothing was done.
                let is_partial = done > 0 && error.kind == Kind::Unavailable;
                if is_partial { SubmitError::OutcomeUnknown.into() } else { error }
            })?;
        }
        Ok(self.current_settings())
    }

    fn current_settings(&self) -> Settings {
        let is_local = is_loopback(&self.service.address());
        let level = self.service.inner.core.borrow().level;
        let has_links = level >= limits::RESILIENCE_LEVEL;
        self.read_state(|state| Settings {
            undo_within_s: (level >= limits::SAFEGUARDS_LEVEL)
                .then(|| state.undo_within_us() / SECOND_US),
            policies: (level >= limits::SIGN_IN_LEVEL).then(|| Policies::of(state)),
            name: state.team_name().unwrap_or(&self.service.inner.cluster_name).to_owned(),
            has_email: self.service.mailer().is_ok(),
            links: LinkSettings {
                previews: has_links.then(|| state.preview_scope()),
                call_url: has_links.then(|| state.call_url().to_owned()),
            },
            registration: state.registration(),
            erase_within_s: state.erase_within_us() / SECOND_US,
            retention_s: state.settings().retention_us.map(|us| us / SECOND_US),
            notice: (state.registration() == Registration::Open && !is_local)
                .then_some(OPEN_REGISTRATION_WARNING),
        })
    }
}

/// Whether the address is a loopback address.
pub(crate) fn is_loopback(address: &str) -> bool {
    let (_, rest) = address.split_once("://").unwrap_or(("", address));
    ["localhost", "127.", "[::1]"].iter().any(|prefix| rest.starts_with(prefix))
}

/// Derives the id of the nth command of a request that needs several. Number 0 is the request's own id.
pub(crate) fn derived_request_id(
    request: RequestId,
    number: u8,
) -> Result<RequestId, ServiceError> {
    let mut bytes = request.bytes();
    bytes[15] ^= number;
    Ok(RequestId::from_bytes(bytes)?)
}
