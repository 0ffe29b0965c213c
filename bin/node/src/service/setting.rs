//! The settings of the whole chat: who may register, how soon deleted texts are erased, and how long messages
//! are kept (retention).

use chat::{Action, Keep, Registration, RequestId, Role, Setting, TeamAct, limits::SECOND_US};

use super::{Call, Caller, Refusal, SubmitError, refusal::Kind};

/// An open door is seldom meant where strangers pass.
const OPEN_TO_ALL: &str = "whoever reaches this address can register and read all public channels: \
     `registration invite` lets in only whom you invite";

/// The settings.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Settings {
    /// The rule for registering new accounts.
    pub registration: Registration,
    /// So many seconds after its deletion the text of a message is gone from all files, at the latest.
    pub erase_within_s: u64,
    /// For so many seconds messages are kept where a channel says nothing else; for ever without.
    pub retention_s: Option<u64>,
    /// What follows of them that may not be meant.
    pub notice: Option<&'static str>,
}

/// What of them is to be changed.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct ChangeSettings {
    /// The rule for registering new accounts: for owners and admins to say.
    pub registration: Option<Registration>,
    /// How soon deleted texts are erased, in seconds: for owners to say.
    pub erase_within_s: Option<u64>,
    /// How long messages are kept: for owners to say.
    pub keep: Option<Keep>,
}

impl Call {
    /// The settings, for owners and admins.
    ///
    /// # Errors
    /// The caller is neither.
    pub async fn settings(&self, caller: Caller) -> Result<Settings, Refusal> {
        self.must_be(caller, Role::Admin).await?;
        Ok(self.settings_now())
    }

    /// Changes settings; gives them as they are now.
    ///
    /// # Errors
    /// The caller may not do that, or a value is out of bounds.
    pub async fn change_settings(
        &self,
        caller: Caller,
        request: RequestId,
        ChangeSettings { registration, erase_within_s, keep }: ChangeSettings,
    ) -> Result<Settings, Refusal> {
        self.must_be(caller, Role::Admin).await?;
        // First what may be refused: then nothing was changed.
        let erase = erase_within_s.map(|seconds| {
            let within_us = seconds.saturating_mul(SECOND_US);
            Action::SetEraseWithin { within_us }
        });
        let register = registration.map(|registration| Action::SetRegistration { registration });
        let retain = keep.map(|keep| match keep {
            Keep::For { within_us } => Setting::KeepFor { within_us },
            Keep::Forever | Keep::AsAll => Setting::KeepForever,
        });
        let later = retain.into_iter().map(|setting| Action::Team(TeamAct::Set(setting)));
        for (number, action) in (0..).zip(erase.into_iter().chain(later).chain(register)) {
            let done = self.act(caller, sibling(request, number)?, action).await;
            done.map_err(|refusal| {
                // That would say that nothing was done.
                let is_half_done = number > 0 && refusal.kind == Kind::Unavailable;
                if is_half_done { SubmitError::OutcomeUnknown.into() } else { refusal }
            })?;
        }
        Ok(self.settings_now())
    }

    fn settings_now(&self) -> Settings {
        let is_near = is_on_this_machine(&self.service.address());
        self.look(|state| Settings {
            registration: state.registration(),
            erase_within_s: state.erase_within_us() / SECOND_US,
            retention_s: state.settings().retention_us.map(|us| us / SECOND_US),
            notice: (state.registration() == Registration::Open && !is_near).then_some(OPEN_TO_ALL),
        })
    }
}

/// Does this address lead nowhere else?
fn is_on_this_machine(address: &str) -> bool {
    let (_, rest) = address.split_once("://").unwrap_or(("", address));
    ["localhost", "127.", "[::1]"].iter().any(|near| rest.starts_with(near))
}

/// The id of a request's command with this number, the same for every retry; 0 is the request's own.
pub(super) fn sibling(request: RequestId, number: u8) -> Result<RequestId, Refusal> {
    let mut bytes = request.bytes();
    bytes[15] ^= number;
    Ok(RequestId::from_bytes(bytes)?)
}
