//! Admission control: the limits that decide whether a request may run now. A limit that only one feature needs is
//! built from these, in that feature's module.

pub mod concurrency;
pub(super) mod disk_quota;
pub mod login_throttle;
pub(super) mod rate_limit;
pub mod shares;
pub mod text_pool;
pub(super) mod upload_pacing;
