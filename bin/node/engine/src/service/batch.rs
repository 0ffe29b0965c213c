//! Requests with several changes of one object, which take effect together or not at all.
//!
//! From feature level 17, such a request is one batch under its own request id. Below that level, each part is a
//! command with an id of its own, and the parts are tried on the state first. Only a concurrent change or a failure
//! between two of those commands can then leave a request half done.

use chat::{Action, Command, Rejection, RequestId, State, batch::Part, limits::LEVEL_17};
use sha2::{Digest, Sha256};

use super::{Caller, Kind, RequestContext, ServiceError, SubmitError, context::command_of};

/// A part, and the request id that it has as a separate command.
pub(super) type Step = (RequestId, Part);

impl RequestContext {
    /// Applies all parts of a request, or none.
    pub(super) async fn execute_all(
        &self,
        caller: Caller,
        request: RequestId,
        steps: &[Step],
    ) -> Result<(), ServiceError> {
        match steps {
            [] => return Ok(()),
            // This command is the same at every level.
            [(id, part)] if *id == request => {
                let action = self.read_untracked(|state| part.action(state))?;
                return self.execute(caller, request, action).await.map(drop);
            }
            _ => {}
        }
        // An earlier attempt may have gone through another node.
        self.barrier().await?;
        let batch = Action::Batch(steps.iter().map(|(_, part)| part.clone()).collect());
        let has_batches = self.has_batches();
        let is_batch = self.read_untracked(|state| {
            state.remembers_action(caller.account, request, &batch)
                || (has_batches && !has_begun_separately(state, caller, steps))
        });
        let batch = command_of(caller, request, batch);
        if is_batch {
            self.submit(&batch).await.map(drop)
        } else {
            self.execute_separately(caller, steps, &batch).await
        }
    }

    /// Whether the cluster's feature level has batches and [derived ids](derived_request_id).
    pub(super) fn has_batches(&self) -> bool {
        self.service.level() >= LEVEL_17
    }

    /// Checks that no part would be rejected after another has taken effect.
    pub(super) fn try_parts(&self, caller: Caller, parts: &[Part]) -> Result<(), Rejection> {
        let now_us = self.service.clock_us();
        self.read_untracked(|state| state.try_parts(caller.account, caller.session, now_us, parts))
    }

    async fn execute_separately(
        &self,
        caller: Caller,
        steps: &[Step],
        batch: &Command,
    ) -> Result<(), ServiceError> {
        let (mut commands, mut remaining) = (Vec::new(), Vec::new());
        self.read_untracked(|state| {
            for (id, part) in steps.iter().filter(|(_, part)| !part.is_redundant(state)) {
                let action = part.action(state)?;
                match state.remembered_result(caller.account, *id) {
                    None => remaining.push(part.clone()),
                    Some(_) if !state.remembers_action(caller.account, *id, &action) => {
                        return Err(Rejection::RequestIdConflict);
                    }
                    Some(result) => result.map(drop)?,
                }
                commands.push(command_of(caller, *id, action));
            }
            Ok(())
        })?;
        if remaining.len() > 1 {
            if let Some(level) = commands.iter().map(Command::level).max().filter(|it| *it > 1) {
                self.service.await_level(level, self.deadline).await?;
            }
            self.try_parts(caller, &remaining)?;
            // A full disk accepts some parts and refuses others.
            self.service.admit_to_disk(batch, batch.encode().len())?;
        }
        for (done, command) in commands.iter().enumerate() {
            self.submit(command).await.map_err(|error| error.after_changes(done > 0))?;
        }
        Ok(())
    }
}

impl ServiceError {
    /// The error of one command of a request. `Unavailable` must not claim that nothing was done.
    pub(super) fn after_changes(self, has_changes: bool) -> Self {
        if has_changes && self.kind == Kind::Unavailable {
            SubmitError::OutcomeUnknown.into()
        } else {
            self
        }
    }
}

/// Whether an attempt below feature level 17 has sent a part. It sent them in order, and left out only policies. Any
/// later match is therefore another request of the client, with a neighboring id.
fn has_begun_separately(state: &State, caller: Caller, steps: &[Step]) -> bool {
    for (id, part) in steps {
        if part.action(state).is_ok_and(|it| state.remembers_action(caller.account, *id, &it)) {
            return true;
        }
        if !matches!(part, Part::Setting(change) if change.is_policy()) {
            break;
        }
    }
    false
}

/// The steps of a request that no release up to 0.6.0 has split. The first has the request's own id.
pub(super) fn steps_of(request: RequestId, parts: impl IntoIterator<Item = Part>) -> Vec<Step> {
    let ids = (1..).map(|number| derived_request_id(request, number));
    std::iter::once(request).chain(ids).zip(parts).collect()
}

/// An id for the nth command of a request. It has the same time, and no counter in a client's ids reaches it.
pub(super) fn derived_request_id(request: RequestId, number: u64) -> RequestId {
    let hash =
        Sha256::new().chain_update(request.bytes()).chain_update(number.to_be_bytes()).finalize();
    let random = hash.iter().fold(0, |bits, byte| bits << 8 | u128::from(*byte));
    RequestId::new(request.time_us() / 1_000, random)
}

/// The id that releases up to 0.6.0 give the nth command of a request, and that a retry through them must find. Number
/// 0 is the request's own id. The others can collide with a client's next ids.
pub(super) fn legacy_request_id(request: RequestId, number: u8) -> RequestId {
    let mut bytes = request.bytes();
    bytes[15] ^= number;
    RequestId::from_bytes(bytes).expect("the last byte holds neither the version nor the variant")
}
