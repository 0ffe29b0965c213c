//! Team settings: the name, the registration policy, the erasure period for deleted messages, and retention.

mod policies;

use chat::{
    Registration, Rejection, RequestId, Role, Setting, SettingChange,
    batch::Part,
    calls::{CALL_URL_BYTES_MAX, is_call_url},
    limits::{self, SECOND_US},
    link_previews::PreviewScope,
    permissions::Permission,
    sso::SsoSignup,
};

pub use self::policies::Policies;
use crate::service::{Caller, RequestContext, ServiceError};

/// Warning for open registration. A loopback address is no exception: a published port or a proxy may forward to it.
const OPEN_REGISTRATION_WARNING: &str = "registration is open: anyone who can reach the cluster can sign up and read all public channels";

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
    /// The undo period in seconds.
    pub undo_within_s: u64,
    /// A warning about a possibly unintended effect of the settings.
    pub notice: Option<&'static str>,
    /// The settings for signing in and push.
    pub policies: Policies,
    /// Whether this node has a relay, without which the settings for e-mail do nothing.
    pub has_email: bool,
    /// The conversations whose links get previews.
    pub link_previews: PreviewScope,
    /// The URL pattern for calls, which may be empty.
    pub call_url: String,
    /// Whether web clients may keep messages on their devices.
    pub device_snapshots: bool,
    /// Whether a legal hold is on.
    pub legal_hold: bool,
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

    /// The URL pattern for calls, if there is one.
    #[must_use]
    pub fn call_pattern(&self) -> Option<String> {
        self.read_state(|state| Some(state.call_url().to_owned()).filter(|it| !it.is_empty()))
    }

    /// Whether a legal hold is on. Everybody may know.
    #[must_use]
    pub fn has_legal_hold(&self) -> bool {
        self.read_state(chat::State::has_legal_hold)
    }

    /// Makes all of these changes or none, and returns the result. Each setting may be listed once, in any order.
    ///
    /// # Errors
    /// The caller lacks the permission, or a value is out of range.
    pub async fn change_settings(
        &self,
        caller: Caller,
        request: RequestId,
        mut changes: Vec<SettingChange>,
    ) -> Result<Settings, ServiceError> {
        self.require_role(caller, Role::Admin).await?;
        changes.iter_mut().try_for_each(normalize)?;
        let is_retry = self.read_untracked(|state| state.remembers(caller.account, request));
        let enables_push = changes.contains(&SettingChange::Set(Setting::Push(true)));
        if changes.iter().any(SettingChange::is_policy) {
            self.check_policies(caller, &changes, is_retry)?;
        }
        changes.sort_by_key(position);
        let parts = Vec::from_iter(changes.into_iter().map(Part::Setting));
        if enables_push && self.read_untracked(|state| state.push_key().is_none()) {
            // A rejected request must not leave a key behind.
            self.try_parts(caller, &parts)?;
            self.service.ensure_push_key().await?;
        }
        self.execute_all(caller, request, parts).await?;
        Ok(self.current_settings())
    }

    /// Checks the rules that the fold does not know or cannot explain.
    fn check_policies(
        &self,
        caller: Caller,
        changes: &[SettingChange],
        is_retry: bool,
    ) -> Result<(), ServiceError> {
        let current = self.read_untracked(|state| {
            state
                .check_permission(caller.account, Permission::SetSignInPolicy)
                .map(|()| Policies::of(state))
        })?;
        if is_retry {
            return Ok(());
        }
        if current.password_login && changes.contains(&SettingChange::Set(Setting::SsoOnly(true))) {
            self.service.sso()?;
        }
        for change in changes {
            self.read_untracked(|state| Part::Setting(change.clone()).action(state)).map_err(
                |rejection| {
                    let detail = "a group applies only while sign-up through single sign-on is on";
                    ServiceError::from(rejection).with_detail(Some(detail.to_owned()))
                },
            )?;
        }
        Ok(())
    }

    fn current_settings(&self) -> Settings {
        self.read_state(|state| Settings {
            undo_within_s: state.undo_within_us() / SECOND_US,
            policies: Policies::of(state),
            name: state.team_name().unwrap_or(&self.service.inner.cluster_name).to_owned(),
            has_email: self.service.mailer().is_ok(),
            link_previews: state.preview_scope(),
            call_url: state.call_url().to_owned(),
            device_snapshots: !state.settings().forbids_device_snapshots,
            legal_hold: state.has_legal_hold(),
            registration: state.registration(),
            erase_within_s: state.erase_within_us() / SECOND_US,
            retention_s: state.settings().retention_us.map(|us| us / SECOND_US),
            notice: (state.registration() == Registration::Open)
                .then_some(OPEN_REGISTRATION_WARNING),
        })
    }
}

/// Trims and validates a text. The fold cannot reject one that is too long for a command.
fn normalize(change: &mut SettingChange) -> Result<(), ServiceError> {
    if let SettingChange::Name(name) = change {
        *name = name.trim().to_owned();
        limits::team_name(name)?;
    } else if let SettingChange::SsoSignup { group: Some(group), .. } = change {
        *group = group.trim().to_owned();
        if !group.is_empty() && !SsoSignup::Group(group.clone()).is_valid() {
            return Err(Rejection::SsoGroupInvalid.into());
        }
    } else if matches!(change, SettingChange::CallUrl(url) if !is_call_url(url)) {
        let example = "https://meet.example.org/{room}";
        return Err(ServiceError::malformed(format!(
            "the URL for calls must look like {example}, with at most {CALL_URL_BYTES_MAX} characters"
        )));
    }
    Ok(())
}

/// A setting's position in a request, which is frozen because retries depend on it. The undo period is first, so that it
/// protects against a retention in the same request.
const fn position(change: &SettingChange) -> u8 {
    match change {
        SettingChange::Set(Setting::UndoWithin { .. }) => 0,
        SettingChange::EraseWithin { .. } => 1,
        SettingChange::Set(Setting::KeepForever | Setting::KeepFor { .. }) => 2,
        SettingChange::Registration(_) => 3,
        SettingChange::Name(_) => 4,
        SettingChange::Set(Setting::Push(_)) => 5,
        SettingChange::Set(Setting::PushText(_)) => 6,
        SettingChange::Set(Setting::RequireSecondFactor(_)) => 7,
        SettingChange::Set(Setting::SsoOnly(_)) => 8,
        SettingChange::SsoSignup { .. } => 9,
        SettingChange::Set(Setting::Email(_)) => 10,
        SettingChange::Set(Setting::EmailText(_)) => 11,
        SettingChange::Set(Setting::LinkPreviews(_)) => 12,
        SettingChange::CallUrl(_) => 13,
        SettingChange::Set(Setting::DeviceSnapshots(_)) => 14,
        SettingChange::Set(Setting::LegalHold(_)) => 15,
    }
}
