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
use crate::service::{
    Caller, RequestContext, ServiceError,
    batch::{Step, legacy_request_id},
};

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
    /// The undo period in seconds. `None` until every node supports it.
    pub undo_within_s: Option<u64>,
    /// A warning about a possibly unintended effect of the settings.
    pub notice: Option<&'static str>,
    /// The settings for signing in and push. `None` until every node supports them.
    pub policies: Option<Policies>,
    /// Whether this node has a relay, without which the settings for e-mail do nothing.
    pub has_email: bool,
    /// The conversations whose links get previews. `None` until every node supports them.
    pub link_previews: Option<PreviewScope>,
    /// The URL pattern for calls, which may be empty. `None` until every node supports it.
    pub call_url: Option<String>,
    /// Whether web clients may keep messages on their devices. `None` until every node supports it.
    pub device_snapshots: Option<bool>,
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
            self.check_policies(caller, &changes, is_retry).await?;
        }
        let steps = steps(request, changes);
        if enables_push && self.read_untracked(|state| state.push_key().is_none()) {
            // A rejected request must not leave a key behind.
            self.try_parts(
                caller,
                &steps.iter().map(|(_, part)| part.clone()).collect::<Vec<_>>(),
            )?;
            self.service.ensure_push_key().await?;
        }
        self.execute_all(caller, request, &steps).await?;
        Ok(self.current_settings())
    }

    /// Checks the rules that the fold does not know or cannot explain. Below feature level 17, it does not even see a
    /// policy that keeps its value.
    async fn check_policies(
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
        let is_newer = |it| matches!(it, &SettingChange::Set(Setting::DeviceSnapshots(_)));
        let level = if changes.iter().any(is_newer) { limits::LEVEL_18 } else { limits::LEVEL_12 };
        self.service.await_level(level, self.deadline).await?;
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
        let level = self.service.level();
        let has_links = level >= limits::LEVEL_16;
        self.read_state(|state| Settings {
            undo_within_s: (level >= limits::LEVEL_15).then(|| state.undo_within_us() / SECOND_US),
            policies: (level >= limits::LEVEL_12).then(|| Policies::of(state)),
            name: state.team_name().unwrap_or(&self.service.inner.cluster_name).to_owned(),
            has_email: self.service.mailer().is_ok(),
            link_previews: has_links.then(|| state.preview_scope()),
            call_url: has_links.then(|| state.call_url().to_owned()),
            device_snapshots: (level >= limits::LEVEL_18)
                .then(|| !state.settings().forbids_device_snapshots),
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

/// The position of the undo period. It is applied first, so that it protects against a retention in the same request.
const UNDO_POSITION: u8 = 15;

/// A setting's position in a request, which is frozen because retries depend on it.
const fn position(change: &SettingChange) -> u8 {
    match change {
        SettingChange::EraseWithin { .. } => 0,
        SettingChange::Set(Setting::KeepForever | Setting::KeepFor { .. }) => 1,
        SettingChange::Registration(_) => 2,
        SettingChange::Name(_) => 3,
        SettingChange::Set(Setting::UndoWithin { .. }) => UNDO_POSITION,
        SettingChange::Set(Setting::Push(_)) => 16,
        SettingChange::Set(Setting::PushText(_)) => 17,
        SettingChange::Set(Setting::RequireSecondFactor(_)) => 18,
        SettingChange::Set(Setting::SsoOnly(_)) => 19,
        SettingChange::SsoSignup { .. } => 20,
        SettingChange::Set(Setting::Email(_)) => 21,
        SettingChange::Set(Setting::EmailText(_)) => 22,
        SettingChange::Set(Setting::LinkPreviews(_)) => 32,
        SettingChange::CallUrl(_) => 33,
        SettingChange::Set(Setting::DeviceSnapshots(_)) => 34,
    }
}

fn steps(request: RequestId, mut changes: Vec<SettingChange>) -> Vec<Step> {
    changes.sort_by_key(position);
    // The ids of the first four settings are numbered without gaps.
    let number = |count, change: &SettingChange| {
        Some(position(change)).filter(|it| *it >= UNDO_POSITION).unwrap_or(count)
    };
    let mut numbered: Vec<_> =
        (0..=u8::MAX).zip(changes).map(|(count, it)| (number(count, &it), it)).collect();
    numbered.sort_by_key(|(number, _)| *number != UNDO_POSITION);
    numbered
        .into_iter()
        .map(|(number, it)| (legacy_request_id(request, number), Part::Setting(it)))
        .collect()
}
