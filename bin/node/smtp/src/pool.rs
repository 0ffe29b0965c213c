//! Idle connections to the relay. Providers block a client that logs in for every mail.

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use lettre::transport::smtp::{client::AsyncSmtpConnection, commands::Rset};
use tokio::time::{Instant, sleep, timeout};

/// Idle connections that are kept. Microsoft 365 allows three connections.
const IDLE_MAX: usize = 3;
/// A connection is closed after this many mails. Exim accepts more, but holds them back until its next queue run.
const MAILS_MAX: usize = 10;
/// A connection is closed after it has been idle for once or twice this time.
const IDLE_TIMEOUT: Duration = Duration::from_secs(45);
/// Time allowed for a command that sends nothing.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Clone, Default)]
pub(crate) struct Pool(Arc<Mutex<Idle>>);

#[derive(Default)]
struct Idle {
    connections: Vec<(Instant, AsyncSmtpConnection, usize)>,
    has_timer: bool,
}

impl Pool {
    /// Returns a connection that is ready for a mail, and the number of its mails so far. The reset also shows whether
    /// the relay has closed it.
    pub(crate) async fn take(&self) -> Option<(AsyncSmtpConnection, usize)> {
        loop {
            let (_, mut connection, mails) = self.idle().connections.pop()?;
            if let Ok(Ok(_)) = timeout(COMMAND_TIMEOUT, connection.command(Rset)).await {
                return Some((connection, mails));
            }
        }
    }

    /// Keeps a connection on which no response is outstanding, unless it has carried enough mails.
    pub(crate) async fn put(&self, connection: AsyncSmtpConnection, mails: usize) {
        if mails >= MAILS_MAX {
            return close(connection).await;
        }
        let mut idle = self.idle();
        idle.connections.truncate(IDLE_MAX - 1);
        idle.connections.push((Instant::now(), connection, mails));
        if !std::mem::replace(&mut idle.has_timer, true) {
            tokio::spawn(self.clone().close_when_idle());
        }
    }

    async fn close_when_idle(self) {
        let mut has_more = true;
        while has_more {
            sleep(IDLE_TIMEOUT).await;
            let old: Vec<_> = {
                let mut idle = self.idle();
                let old = idle
                    .connections
                    .extract_if(.., |(since, ..)| since.elapsed() >= IDLE_TIMEOUT)
                    .collect();
                has_more = !idle.connections.is_empty();
                idle.has_timer = has_more;
                old
            };
            for (_, connection, _) in old {
                close(connection).await;
            }
        }
    }

    fn idle(&self) -> MutexGuard<'_, Idle> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(crate) async fn close(mut connection: AsyncSmtpConnection) {
    drop(timeout(COMMAND_TIMEOUT, connection.quit()).await);
}
