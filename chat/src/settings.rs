//! Team-wide settings: their values, permissions and checkpoint sections.
//!
//! The registration policy and the erasure deadline date from the first release, so each has its own command and
//! audit action, and is stored in the checkpoint header. Every later setting is a [`Setting`].

mod change;

use serde::{Deserialize, Serialize};

pub use self::change::SettingChange;
use crate::{
    accounts::registration::Registration,
    apply::{Entry, ExecResult},
    audit::AuditAction,
    checkpoint::section::{Section, all, item},
    id::AccountId,
    limits::{self, LEVEL_4, LEVEL_12, LEVEL_15},
    link_previews::PreviewScope,
    outcome::CommandResponse,
    permissions::Permission,
    state::State,
    undo::{Delayed, Subject, is_shorter},
};

/// A setting and its new value, as used in commands and the audit log. New variants are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Setting {
    /// Keep messages forever, unless a channel overrides it.
    KeepForever,
    /// Keep messages for a fixed period, unless a channel overrides it.
    KeepFor {
        /// In microseconds.
        within_us: u64,
    },
    /// Send push notifications.
    Push(bool),
    /// Include message text in push notifications.
    PushText(bool),
    /// Require a second factor of every person.
    RequireSecondFactor(bool),
    /// Let only owners and unlinked guests log in with a password.
    SsoOnly(bool),
    /// Delay destructive actions, so that they can be undone.
    UndoWithin {
        /// In microseconds; 0 for no delay.
        within_us: u64,
    },
    /// Send e-mail, if the nodes have a relay.
    Email(bool),
    /// Include message text in e-mail notifications.
    EmailText(bool),
    /// The conversations whose links get previews.
    LinkPreviews(PreviewScope),
    /// Let web clients keep recent messages on their devices.
    DeviceSnapshots(bool),
    /// Keep everything that is deleted, replaced or expires. It ends only after the undo period.
    LegalHold(bool),
}

impl Setting {
    /// The feature level that introduced it.
    pub(crate) const fn level(self) -> u16 {
        match self {
            Self::KeepForever | Self::KeepFor { .. } => LEVEL_4,
            Self::Push(_) | Self::PushText(_) | Self::RequireSecondFactor(_) | Self::SsoOnly(_) => {
                LEVEL_12
            }
            Self::UndoWithin { .. } => LEVEL_15,
            Self::Email(_) | Self::EmailText(_) => LEVEL_15,
            Self::LinkPreviews(_) => limits::LEVEL_16,
            Self::DeviceSnapshots(_) => limits::LEVEL_18,
            Self::LegalHold(_) => limits::LEVEL_19,
        }
    }
}

/// The current value of each [`Setting`].
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Settings {
    /// The team's retention period in microseconds, or `None` for forever.
    pub retention_us: Option<u64>,
    /// Whether push notifications are sent.
    pub push: bool,
    /// Whether they include message text.
    pub push_text: bool,
    /// Whether every person needs a second factor.
    pub require_second_factor: bool,
    /// Whether only owners and unlinked guests can log in with a password.
    pub sso_only: bool,
    /// Whether e-mail waits, as it does after a restore.
    pub email_paused: bool,
    /// Whether e-mail notifications include message text.
    pub email_text: bool,
    /// Whether web clients must keep no messages on their devices.
    pub forbids_device_snapshots: bool,
}

impl Settings {
    /// The on/off settings, in the frozen order of their numbers in a checkpoint.
    const fn switches(&mut self) -> [&mut bool; 7] {
        [
            &mut self.push,
            &mut self.push_text,
            &mut self.require_second_factor,
            &mut self.sso_only,
            &mut self.email_paused,
            &mut self.email_text,
            &mut self.forbids_device_snapshots,
        ]
    }
}

impl State {
    /// The settings that came after the first release.
    #[must_use]
    pub const fn settings(&self) -> Settings {
        self.settings
    }

    /// The rule for who may register.
    #[must_use]
    pub const fn registration(&self) -> Registration {
        self.registration
    }

    /// The deadline for erasing deleted messages from disk, in microseconds.
    #[must_use]
    pub const fn erase_within_us(&self) -> u64 {
        self.erasure.within_us
    }

    pub(crate) fn set(&mut self, entry: Entry, by: AccountId, setting: Setting) -> ExecResult {
        match setting {
            Setting::KeepForever => {
                self.check_permission(by, Permission::SetRetention)?;
                self.undo.withdraw(Subject::TeamRetention);
                self.settings.retention_us = None;
            }
            Setting::KeepFor { within_us } => {
                self.check_permission(by, Permission::SetRetention)?;
                limits::retention(within_us)?;
                let shortens = is_shorter(Some(within_us), self.settings.retention_us);
                self.perform_or_delay(entry, by, Delayed::TeamRetention { within_us }, shortens);
            }
            Setting::LegalHold(is_on) => return self.set_legal_hold(entry, by, is_on),
            Setting::UndoWithin { within_us } => self.set_undo_within(entry, by, within_us)?,
            Setting::Push(is_on) => self.enable_push(entry, by, is_on)?,
            Setting::PushText(is_on) => {
                self.check_permission(by, Permission::SetPush)?;
                self.settings.push_text = is_on;
            }
            Setting::Email(is_on) => {
                self.check_permission(by, Permission::SetPush)?;
                self.settings.email_paused = !is_on;
            }
            Setting::EmailText(is_on) => {
                self.check_permission(by, Permission::SetPush)?;
                self.settings.email_text = is_on;
            }
            Setting::LinkPreviews(scope) => {
                self.check_permission(by, Permission::SetPush)?;
                self.set_preview_scope(scope);
            }
            Setting::DeviceSnapshots(is_on) => {
                self.check_permission(by, Permission::SetErasureDeadline)?;
                self.settings.forbids_device_snapshots = !is_on;
            }
            Setting::RequireSecondFactor(is_on) => self.require_second_factor(by, is_on)?,
            Setting::SsoOnly(is_on) => {
                self.check_permission(by, Permission::SetSignInPolicy)?;
                self.settings.sso_only = is_on;
            }
        }
        self.audit(entry, by, AuditAction::Set(setting));
        Ok((CommandResponse::SettingChanged, None))
    }

    pub(crate) fn set_registration(
        &mut self,
        account: AccountId,
        entry: Entry,
        registration: Registration,
    ) -> ExecResult {
        self.check_permission(account, Permission::SetRegistration)?;
        self.check_signup_rules(entry, registration, &self.sso_signup)?;
        self.registration = registration;
        self.audit_setting(entry, account, AuditAction::RegistrationSet { registration });
        Ok((CommandResponse::SettingChanged, None))
    }

    pub(crate) fn set_erase_within(
        &mut self,
        account: AccountId,
        entry: Entry,
        within_us: u64,
    ) -> ExecResult {
        self.check_permission(account, Permission::SetErasureDeadline)?;
        self.erasure.within_us = limits::erase_within(within_us)?;
        self.audit_setting(entry, account, AuditAction::EraseWithinSet { within_us });
        Ok((CommandResponse::SettingChanged, None))
    }

    /// Lower levels did not audit these settings, and must replay the same way.
    fn audit_setting(&mut self, entry: Entry, by: AccountId, action: AuditAction) {
        if self.level >= LEVEL_4 {
            self.audit(entry, by, action);
        }
    }
}

/// Has at most one item.
pub(crate) const RETENTION: Section = Section {
    tag: 12,
    name: "retention",
    items: |state| all(state.settings.retention_us.into_iter()),
    load: |state, bytes| {
        let within_us = item::<u64>(bytes)?;
        (within_us <= limits::RETENTION_US_MAX).then_some(())?;
        state.settings.retention_us.replace(within_us).is_none().then_some(())
    },
    check: |state, policy| {
        if let Some(within_us) = state.settings.retention_us {
            policy.require((), "invalid_period", limits::retention(within_us).is_ok());
        }
    },
};

/// The on/off settings that are on.
pub(crate) const SWITCHES: Section = Section {
    tag: 44,
    name: "switches",
    items: |state| {
        let switches = state.settings().switches().map(|is_on| *is_on);
        all((0_u8..).zip(switches).filter_map(|(number, is_on)| is_on.then_some(number)))
    },
    load: |state, bytes| {
        *state.settings.switches().into_iter().nth(item::<u8>(bytes)?.into())? = true;
        Some(())
    },
    check: |_, _| {},
};
