//! The pool for work that grows with users' texts: parsing, converting and serializing messages.
//!
//! A small node has one thread for all clients, and a page of long messages takes hundreds of milliseconds. Ordinary
//! jobs still run on that thread, because a change of threads would cost more than they do.
//!
//! Invariants:
//! - an account has at most one job running, and the pool has at least two threads;
//! - accounts take turns, however many jobs each has waiting.

use std::{
    any::Any,
    future::pending,
    num::NonZeroUsize,
    panic::resume_unwind,
    sync::Arc,
    thread::available_parallelism,
    time::{Duration, Instant},
};

use chat::{AccountId, MessageView};
use tokio::{task::spawn_blocking, time::timeout_at};

use super::{
    concurrency::PerKeyLimit,
    rate_limit::FixedWindows,
    shares::{ACCOUNT, FairGuard, FairLock, exceeded},
};
use crate::service::{RequestContext, Service, ServiceError};

/// A job of this size costs no more than the rest of its request, and always runs inline.
const SMALL_BYTES_MAX: usize = 512;
/// The bytes of all larger jobs that run inline per [`INLINE_PERIOD`]. The slowest texts take a few milliseconds.
const INLINE_BYTES_MAX: u64 = 32 << 10;
const INLINE_PERIOD: Duration = Duration::from_millis(50);
/// The pool has one thread per two CPUs, but at least this many, so that one account cannot take them all.
const THREADS_MIN: usize = 2;
/// The bytes of one account's jobs that may wait or run: twenty of the largest pages.
const QUEUED_BYTES_PER_ACCOUNT_MAX: usize = 64 << 20;

/// The limits of the pool. Its threads are those of the blocking pool.
#[derive(Debug)]
pub(crate) struct TextPool {
    inline: FixedWindows<()>,
    threads: FairLock,
    queued: PerKeyLimit<AccountId>,
}

/// An account's access to the pool.
#[derive(Clone, Debug)]
pub struct TextShare {
    pool: Arc<TextPool>,
    account: AccountId,
}

impl Default for TextPool {
    fn default() -> Self {
        let cpus = available_parallelism().map_or(1, NonZeroUsize::get);
        Self::new(THREADS_MIN.max(cpus / 2))
    }
}

impl TextPool {
    fn new(threads: usize) -> Self {
        Self {
            inline: FixedWindows::new(INLINE_BYTES_MAX, INLINE_PERIOD),
            threads: FairLock::for_holders(threads),
            queued: PerKeyLimit::new(QUEUED_BYTES_PER_ACCOUNT_MAX),
        }
    }

    fn admits_inline(&self, bytes: usize, now: impl FnOnce() -> Instant) -> bool {
        bytes <= SMALL_BYTES_MAX
            || self.inline.take_within(INLINE_BYTES_MAX, (), bytes as u64, now()).is_ok()
    }
}

impl Service {
    /// Returns an account's share of the text pool.
    #[must_use]
    pub fn text_share(&self, account: AccountId) -> TextShare {
        TextShare { pool: Arc::clone(&self.shared.text_pool), account }
    }
}

impl RequestContext {
    /// Returns an account's share of the text pool.
    #[must_use]
    pub fn text_share(&self, account: AccountId) -> TextShare {
        self.service.text_share(account)
    }

    /// Like [`TextShare::run`], for a request that has had no effect yet, and so can be refused.
    ///
    /// # Errors
    /// The account has too much work waiting, or the job's turn does not come before the deadline.
    pub async fn run_text_job<T: Send + 'static>(
        &self,
        account: AccountId,
        bytes: usize,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ServiceError> {
        self.text_share(account).try_run(self.deadline, bytes, work).await
    }
}

impl TextShare {
    /// Runs `work`, which processes `bytes` of text. It waits without a limit, so it is for work that cannot be
    /// refused: the frames of a socket, or the response to a write.
    pub async fn run<T: Send + 'static>(
        &self,
        bytes: usize,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> T {
        if self.pool.admits_inline(bytes, Instant::now) {
            return work();
        }
        // Boxed, because the future of every socket would have to hold the rare case.
        Box::pin(async { on_thread(self.turn().await, work).await }).await
    }

    async fn try_run<T: Send + 'static>(
        &self,
        deadline: tokio::time::Instant,
        bytes: usize,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ServiceError> {
        if self.pool.admits_inline(bytes, Instant::now) {
            return Ok(work());
        }
        let _queued = self.pool.queued.take_many(self.account, bytes).ok_or_else(|| {
            let mib = QUEUED_BYTES_PER_ACCOUNT_MAX >> 20;
            exceeded(ACCOUNT, &format!("{mib} MiB of text waiting to be formatted"))
        })?;
        let turn = Box::pin(timeout_at(deadline, self.turn())).await.map_err(|_elapsed| {
            ServiceError::unavailable("busy", "this node is too busy to format messages")
        })?;
        Ok(on_thread(turn, work).await)
    }

    async fn turn(&self) -> FairGuard {
        self.pool.threads.lock(self.account).await
    }
}

/// Erases the job's type, because tokio compiles about 60 functions for each type of task.
async fn on_thread<T: Send + 'static>(
    turn: FairGuard,
    work: impl FnOnce() -> T + Send + 'static,
) -> T {
    let result = run_job(turn, Box::new(|| Box::new(work()))).await;
    *result.downcast().expect("a job returns its own type")
}

/// The thread holds the turn, because it continues when a client disconnects.
async fn run_job(
    turn: FairGuard,
    work: Box<dyn FnOnce() -> Box<dyn Any + Send> + Send>,
) -> Box<dyn Any + Send> {
    let job = spawn_blocking(move || {
        let _turn = turn;
        work()
    });
    match job.await.map_err(tokio::task::JoinError::try_into_panic) {
        Ok(result) => result,
        Err(Ok(panic)) => resume_unwind(panic),
        // The runtime is shutting down, and drops this task too.
        Err(Err(_cancelled)) => pending().await,
    }
}

/// Returns the size of a job that formats these messages.
pub fn text_bytes<'a>(messages: impl IntoIterator<Item = &'a MessageView>) -> usize {
    let bytes = |message: &MessageView| {
        message.content.as_ref().map_or(0, |it| it.text.len()) + message.details.blocks.source.len()
    };
    messages.into_iter().map(bytes).sum()
}

#[cfg(test)]
mod tests {
    use std::{pin::pin, sync::mpsc, thread};

    use futures_util::FutureExt as _;

    use super::*;

    const LARGE: usize = 1 << 20;

    fn shares<const N: usize>() -> [TextShare; N] {
        let pool = Arc::new(TextPool::new(THREADS_MIN));
        std::array::from_fn(|id| TextShare {
            pool: Arc::clone(&pool),
            account: AccountId(id as u64),
        })
    }

    fn never() -> tokio::time::Instant {
        tokio::time::Instant::now() + Duration::from_hours(1)
    }

    /// Starts a job that runs until the result is dropped, and abandons it as a client that disconnects does.
    fn occupy(share: &TextShare) -> mpsc::SyncSender<()> {
        let (release, released) = mpsc::sync_channel(0);
        assert!(share.run(LARGE, move || released.recv()).now_or_never().is_none());
        release
    }

    #[test]
    fn inline_jobs_have_a_budget_except_small_ones() {
        let (pool, start) = (TextPool::default(), Instant::now());
        let budget = usize::try_from(INLINE_BYTES_MAX).unwrap();
        let admitted = [budget + 1, budget, SMALL_BYTES_MAX + 1, SMALL_BYTES_MAX]
            .map(|bytes| pool.admits_inline(bytes, || start));
        assert_eq!(admitted, [false, true, false, true]);
        assert!(pool.admits_inline(budget, || start + INLINE_PERIOD));
    }

    #[tokio::test]
    async fn only_a_large_job_changes_threads() {
        let ([share], thread) = (shares(), || thread::current().id());
        assert_eq!(share.run(SMALL_BYTES_MAX, thread).now_or_never(), Some(thread()));
        assert_ne!(share.run(LARGE, thread).await, thread());
        assert_ne!(share.try_run(never(), LARGE, thread).await.unwrap(), thread());
    }

    #[tokio::test]
    async fn an_account_at_its_limit_leaves_a_thread_to_the_others() {
        let [greedy, other] = shares();
        let running = occupy(&greedy);
        let mut waiting = pin!(greedy.try_run(never(), QUEUED_BYTES_PER_ACCOUNT_MAX, || ()));
        assert!(waiting.as_mut().now_or_never().is_none());
        let refused = greedy.try_run(never(), LARGE, || ()).await;
        assert_eq!(refused.unwrap_err().code, "share_exceeded");
        other.try_run(never(), LARGE, || ()).await.unwrap();
        drop(running);
        waiting.await.unwrap();
        greedy.try_run(never(), LARGE, || ()).await.unwrap();
    }

    #[tokio::test]
    async fn a_request_waits_for_a_thread_until_its_deadline() {
        let [first, second, third] = shares();
        let _running = [occupy(&first), occupy(&second)];
        let late = third.try_run(tokio::time::Instant::now(), LARGE, || ()).await;
        assert_eq!(late.unwrap_err().code, "busy");
    }
}
