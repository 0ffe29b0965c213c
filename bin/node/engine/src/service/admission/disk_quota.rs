//! Admission control while disk space is short. Each node counts the commands that it proposes itself.
//!
//! - Under pressure, an account may add a small share of the remaining room per day, so that the heaviest writers are
//!   refused first. Without pressure nothing is counted.
//! - While the disks are full, new content is refused. The commands that may use the reserve are limited per account,
//!   and together for all but the owners.

use std::time::{Duration, Instant};

use chat::{AccountId, Action, Body, Command, FileAction, Role, limits::FILE_BYTES_DEFAULT};
use replicated_log::peers::storage::ClusterStorage;

use super::rate_limit::FixedWindows;
use crate::service::{Service, SubmitError};

const DAY: Duration = Duration::from_secs(24 * 3_600);
const HOUR: Duration = Duration::from_secs(3_600);

/// The daily share that a small disk allows if it can: enough for a few photos.
const SHARE_BYTES_USUAL: u64 = 8 << 20;
/// The smallest daily share, which is more than a person types.
const SHARE_BYTES_MIN: u64 = 256 << 10;
/// The reserve that one account may use per hour. Checkpoints free it again.
const RESERVE_BYTES_PER_ACCOUNT: u64 = 512 << 10;
/// The reserve that all accounts except the owners may use per hour.
const RESERVE_BYTES_SHARED: u64 = 4 << 20;
/// A command in the reserve counts as at least one sector of the log.
const RESERVE_COMMAND_BYTES_MIN: u64 = 512;

/// The bytes that the accounts have used. Sign-ups and single sign-on, which name no account, count as one.
#[derive(Debug)]
pub(crate) struct DiskQuota {
    content: FixedWindows<Option<AccountId>>,
    reserve: FixedWindows<Option<AccountId>>,
    shared_reserve: FixedWindows<()>,
}

/// A client's command, as far as its admission depends on it.
#[derive(Clone, Copy, Debug)]
struct Demand {
    account: Option<AccountId>,
    is_owner: bool,
    may_use_reserve: bool,
    bytes: u64,
    /// The size of the file that the command begins. It must fit too, but its chunks are counted as they arrive.
    file_bytes: u64,
}

/// An account's daily share of the remaining room.
fn daily_share(room: u64) -> u64 {
    SHARE_BYTES_USUAL.clamp(room / 32, room / 8).max(SHARE_BYTES_MIN)
}

impl DiskQuota {
    pub(crate) const fn new() -> Self {
        Self {
            content: FixedWindows::new(SHARE_BYTES_MIN, DAY),
            reserve: FixedWindows::new(RESERVE_BYTES_PER_ACCOUNT, HOUR),
            shared_reserve: FixedWindows::new(RESERVE_BYTES_SHARED, HOUR),
        }
    }

    fn admit(
        &self,
        storage: ClusterStorage,
        demand: Demand,
        now: Instant,
    ) -> Result<(), SubmitError> {
        let Demand { account, is_owner, may_use_reserve, bytes, file_bytes } = demand;
        match (may_use_reserve, storage.is_full, storage.room_under_pressure) {
            (false, true, _) => Err(SubmitError::no_space(storage)),
            (false, false, Some(room)) => {
                let share = daily_share(room);
                let taken =
                    self.content.take_within(share.saturating_sub(file_bytes), account, bytes, now);
                taken.or(Err(SubmitError::DiskShareUsed { share }))
            }
            (true, true, _) => {
                let bytes = bytes.max(RESERVE_COMMAND_BYTES_MIN);
                let mut taken =
                    self.reserve.take_within(RESERVE_BYTES_PER_ACCOUNT, account, bytes, now);
                if taken.is_ok() && !is_owner {
                    taken = self.shared_reserve.take_within(RESERVE_BYTES_SHARED, (), bytes, now);
                }
                taken.or(Err(SubmitError::ReserveUsed))
            }
            (false, false, None) | (true, false, _) => Ok(()),
        }
    }
}

impl Service {
    /// Whether a lack of disk space would refuse a file that the team allows. Raising the file size limit above its
    /// default does not make this true.
    pub(crate) fn refuses_ordinary_uploads(&self) -> bool {
        let bytes = self.inner.fold.state().file_usage().limits.file_bytes.min(FILE_BYTES_DEFAULT);
        let core = self.inner.core.borrow().clone();
        core.storage.is_full
            || core.storage.room_under_pressure.is_some_and(|room| daily_share(room) <= bytes)
            || self.inner.reports.lacks_space_for(bytes, &core.config).is_some()
    }

    /// Admits a command of this encoded size. The retry of a remembered request is never refused here.
    pub(crate) fn admit_to_disk(&self, command: &Command, bytes: usize) -> Result<(), SubmitError> {
        let storage = self.inner.core.borrow().storage;
        if !storage.is_full && storage.room_under_pressure.is_none() {
            return Ok(());
        }
        let may_use_reserve = command.may_use_reserve();
        if matches!(
            command.body(),
            Body::System(_)
                | Body::Tick(_)
                | Body::FileTick(_)
                | Body::Due(_)
                | Body::RepeatedDue(..)
        ) {
            return if storage.is_full && !may_use_reserve {
                Err(SubmitError::no_space(storage))
            } else {
                Ok(())
            };
        }
        let file_bytes = match command.body().action() {
            Some((
                _,
                Action::File(FileAction::Begin(file) | FileAction::BeginWithMetadata { file, .. }),
            )) => file.bytes,
            Some(_) | None => 0,
        };
        let account = command.body().account();
        let (is_retry, is_owner) = account.map_or((false, false), |account| {
            let state = self.inner.fold.state();
            let is_owner = state.account(account).is_some_and(|it| it.role == Role::Owner);
            (state.remembers(account, command.request()), is_owner)
        });
        let demand = Demand { account, is_owner, may_use_reserve, bytes: bytes as u64, file_bytes };
        let admitted = self.shared.disk_quota.admit(storage, demand, Instant::now());
        // A full disk has no room even for a retry, or repeating one request could fill the reserve.
        if is_retry && !storage.is_full { Ok(()) } else { admitted }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FULL: ClusterStorage = ClusterStorage {
        is_full: true,
        room_under_pressure: None,
        wants_checkpoint: false,
        cannot_compact: false,
        bytes_to_free: None,
    };

    fn content(account: u64, bytes: u64) -> Demand {
        Demand {
            account: Some(AccountId(account)),
            is_owner: false,
            may_use_reserve: false,
            bytes,
            file_bytes: 0,
        }
    }

    #[test]
    fn under_pressure_each_account_gets_a_daily_share_of_the_room() {
        for (room, share) in
            [(320 << 20, 10 << 20), (128 << 20, 8 << 20), (16 << 20, 2 << 20), (0, SHARE_BYTES_MIN)]
        {
            let (quota, now) = (DiskQuota::new(), Instant::now());
            let pressure =
                ClusterStorage { room_under_pressure: Some(room), ..ClusterStorage::default() };
            let refused = Err(SubmitError::DiskShareUsed { share });
            assert_eq!(
                quota.admit(pressure, Demand { file_bytes: share, ..content(1, 1) }, now),
                refused
            );
            quota.admit(pressure, content(1, share), now).unwrap();
            assert_eq!(quota.admit(pressure, content(1, 1), now), refused);
            quota.admit(pressure, Demand { may_use_reserve: true, ..content(1, 1) }, now).unwrap();
            quota.admit(pressure, content(2, 1), now).unwrap();
            quota.admit(ClusterStorage::default(), content(1, u64::MAX), now).unwrap();
            quota.admit(pressure, content(1, share), now + DAY).unwrap();
        }
    }

    #[test]
    fn the_reserve_is_limited_per_account_and_members_cannot_use_up_the_owners_part() {
        let (quota, now) = (DiskQuota::new(), Instant::now());
        assert_eq!(quota.admit(FULL, content(1, 1), now), Err(SubmitError::NoSpace));
        let admitted = |account, is_owner, now| {
            let demand = Demand { may_use_reserve: true, is_owner, ..content(account, 1) };
            (0..2_000).filter(|_| quota.admit(FULL, demand, now).is_ok()).count()
        };
        let members: Vec<_> = (1..=9).map(|account| admitted(account, false, now)).collect();
        assert_eq!(members, [1_024, 1_024, 1_024, 1_024, 1_024, 1_024, 1_024, 1_024, 0]);
        assert_eq!(admitted(10, true, now), 1_024);
        assert_eq!(admitted(9, false, now + HOUR), 1_024);
    }
}
