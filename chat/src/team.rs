//! The team's name, and whether the team has been set up.

use alloc::string::String;

use crate::{
    apply::{Entry, ExecResult},
    audit::AuditAction,
    checkpoint::section::{Section, all, item},
    id::AccountId,
    limits,
    limits::LEVEL_19,
    outcome::{CommandResponse, Event},
    permissions::Permission,
    persistent_map::Map,
    rejection::Rejection,
    state::State,
};

/// Maximum characters of the team's name. Before [`LEVEL_19`], it is the maximum of its bytes.
pub const TEAM_NAME_CHARS_MAX: usize = 64;

/// The team's current and former names.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct TeamNames {
    /// Empty if the team has no name.
    current: String,
    /// The name that each renaming in the audit log set, by the id of its record. It is dropped with that record.
    pub(crate) audited: Map<u64, String>,
}

impl State {
    pub(crate) fn set_team_name(&mut self, entry: Entry, by: AccountId, name: &str) -> ExecResult {
        self.check_permission(by, Permission::RenameTeam)?;
        limits::team_name(name)?;
        (self.level >= LEVEL_19 || name.len() <= TEAM_NAME_CHARS_MAX)
            .ok_or(Rejection::TeamNameInvalid)?;
        if self.team_names.current == name {
            return Ok((CommandResponse::SettingChanged, None));
        }
        self.team_names.current = name.into();
        self.team_names.audited.insert(self.next_audit_id(entry), name.into());
        self.audit(entry, by, AuditAction::TeamRenamed);
        Ok((CommandResponse::SettingChanged, Some(Event::TeamChanged { index: entry.index })))
    }

    /// The team's name, if set.
    #[must_use]
    pub fn team_name(&self) -> Option<&str> {
        Some(self.team_names.current.as_str()).filter(|name| !name.is_empty())
    }

    /// Whether the team has an owner.
    #[must_use]
    pub const fn has_owner(&self) -> bool {
        self.accounts.has_owner()
    }
}

/// Has at most one item.
pub(crate) const TEAM_NAME: Section = Section {
    tag: 36,
    name: "team_name",
    items: |state| all(state.team_name().into_iter()),
    load: |state, bytes| {
        state.team_names.current = item(bytes)?;
        Some(())
    },
    check: |state, policy| {
        policy.require((), "invalid_name", limits::team_name(&state.team_names.current).is_ok());
    },
};

pub(crate) const AUDITED_TEAM_NAMES: Section = Section {
    tag: 37,
    name: "audited_team_names",
    items: |state| all(state.team_names.audited.iter()),
    load: |state, bytes| {
        let (index, name) = item::<(u64, &str)>(bytes)?;
        state.team_names.audited.push(index, name.into()).ok()
    },
    check: |state, policy| {
        for (&index, name) in state.team_names.audited.iter() {
            let action = state.audit.get(&index).map(|it| it.action);
            let mut require = policy.about(index);
            require("invalid_name", limits::team_name(name).is_ok());
            require("not_audited", action == Some(AuditAction::TeamRenamed));
        }
    },
};
