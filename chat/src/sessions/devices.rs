//! The device of a session: a short description, such as `Firefox on Linux`, that helps a user recognize it. The
//! proposing node derives it, and it ends with the session.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::{
    accounts::Register,
    apply::Entry,
    checkpoint::section::{Section, all, item, sessions},
    id::{AccountId, SessionId},
    limits,
    outcome::{Accepted, Applied, CommandResponse},
    password_resets::Reset,
    rejection::Rejection,
    request::RequestId,
    sessions::Login,
    state::State,
};

/// Maximum size of a device's description, in UTF-8.
pub const DEVICE_BYTES_MAX: usize = 64;

/// A command that opens a session. New variants are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum SignIn {
    /// A registration.
    Register(Register),
    /// A login.
    Login(Login),
    /// A password reset.
    Reset(Reset),
}

/// A sign-in from a known device. The device is not part of the request's hash, so a retry may add or omit it.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct DeviceSignIn {
    /// The command.
    pub sign_in: SignIn,
    /// The device's description.
    pub device: String,
}

impl State {
    pub(crate) fn sign_in_on_device(
        &mut self,
        entry: Entry,
        request: RequestId,
        DeviceSignIn { sign_in, device }: &DeviceSignIn,
    ) -> Applied {
        if !limits::is_device(device) {
            return Applied::rejected(Rejection::Malformed);
        }
        let applied = match sign_in {
            SignIn::Register(register) => self.register(entry, request, register),
            SignIn::Login(login) => self.login(entry, request, login, None),
            SignIn::Reset(reset) => self.reset(entry, request, reset, None),
        };
        self.record_device(&applied, device);
        applied
    }

    /// Names the device of the session that a command has just opened.
    pub(super) fn record_device(&mut self, applied: &Applied, device: &str) {
        if let Ok(Accepted { response, repeated: false }) = applied.outcome
            && let CommandResponse::Registered { account, session, .. }
            | CommandResponse::LoggedIn { account, session, .. } = response
            && let Some(session) = self.account_known_mut(account).sessions.get_mut(&session)
        {
            session.device = Some(device.into());
        }
    }

    /// The device of a session, if known.
    #[must_use]
    pub fn session_device(&self, account: AccountId, session: SessionId) -> Option<&str> {
        self.accounts.get(account)?.sessions.get(&session)?.device.as_deref()
    }
}

pub(crate) const DEVICES: Section = Section {
    tag: 35,
    name: "devices",
    items: |state| {
        all(state.accounts.iter().flat_map(|(account, known)| {
            let sessions = known.sessions.iter();
            sessions.filter_map(move |(id, session)| Some((account, id, session.device.as_ref()?)))
        }))
    },
    load: |state, bytes| {
        let (account, id, device) = item::<(AccountId, SessionId, &str)>(bytes)?;
        state.accounts.get_mut(account)?.sessions.get_mut(&id)?.device = Some(device.into());
        Some(())
    },
    check: |state, policy| {
        for (id, session) in sessions(state) {
            let mut require = policy.about(id);
            require("invalid_text", session.device.as_deref().is_none_or(limits::is_device));
        }
    },
};
