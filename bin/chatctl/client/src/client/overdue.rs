//! Tells a node that hangs from a network that is slow.
//!
//! No fixed time limit suits both. So when an attempt is late, it keeps running while the client opens a new connection
//! to every node. On a fast network one responds at once, and the attempt is given up. On a slow one they take as long
//! as the attempt needs.

use std::time::Duration;

use futures_util::{FutureExt as _, future::select_ok};
use tokio::time::{Instant, sleep, timeout_at};

use super::{CONNECT_TIMEOUT, Client, http_client};

impl Client {
    /// Runs an attempt until `late` completes and then for the time that the network needs, but not beyond `deadline`.
    /// Returns the reason if it is given up.
    pub(crate) async fn unless_overdue<T>(
        &self,
        late: impl Future<Output = ()>,
        deadline: Instant,
        attempt: impl Future<Output = T>,
    ) -> Result<T, String> {
        let started = Instant::now();
        let overdue = async {
            late.await;
            // An attempt can need more round trips than a health check, such as those of a WebSocket's handshake.
            sleep(self.time_health_check().boxed().await.unwrap_or_default()).await;
        };
        tokio::select! {
            biased;
            output = attempt => Ok(output),
            _ = timeout_at(deadline, overdue) => Err(format!("no response within {:.1?}", started.elapsed())),
        }
    }

    /// Returns the time until the first node responds on a new connection.
    async fn time_health_check(&self) -> Option<Duration> {
        let (inner, started) = (&self.inner, Instant::now());
        let http = http_client(&inner.tls, &inner.resolver.rotated(), &inner.user_agent).ok()?;
        let check = |at| {
            http.get(inner.endpoints.get(at).readiness()).timeout(CONNECT_TIMEOUT).send().boxed()
        };
        select_ok(inner.endpoints.order().map(check)).await.ok().map(|_| started.elapsed())
    }
}
