//! Runs the [`Poster`], with which the leader proposes the scheduled messages and reminders that are due.

use std::{convert::Infallible, time::Duration};

use chat::{AccountId, Body, Command};
use futures_util::{
    FutureExt as _, TryFutureExt as _, TryStreamExt as _, future::BoxFuture,
    stream::FuturesUnordered,
};
use machine::duties::scheduled::{POLL_INTERVAL, Poster, Step, Surroundings};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

use crate::{
    clock::repeat,
    service::{Service, ServiceError, SubmitError},
};

const TIMEOUT: Duration = Duration::from_secs(5);

impl Service {
    /// Posts due items whenever this node is the leader, until `shutdown` is true.
    pub async fn post_scheduled(self, mut shutdown: watch::Receiver<bool>) {
        let work = async {
            loop {
                let Err(error) = self.run_poster().await;
                tracing::debug!(code = error.code, "a scheduled item was not posted; retrying");
                sleep(POLL_INTERVAL).await;
            }
        };
        tokio::select! {
            () = work => {}
            _ = shutdown.wait_for(|is_shutting_down| *is_shutting_down) => {}
        }
    }

    async fn run_poster(&self) -> Result<Infallible, ServiceError> {
        let mut poster = Poster::default();
        let mut in_flight =
            FuturesUnordered::<BoxFuture<'_, Result<(usize, bool), SubmitError>>>::new();
        loop {
            let (me, status, clock) =
                (self.inner.me, self.inner.core.borrow().clone(), &self.inner.clock);
            let step = poster.step(Surroundings {
                me,
                status: &status,
                state: &self.inner.fold.state(),
                clock,
                next_time: repeat::next_us,
            });
            match step {
                Step::Sleep => sleep(POLL_INTERVAL).await,
                Step::ReadTexts(revisions) => {
                    poster.set_texts(self.scheduled_texts(AccountId(0), revisions).await?);
                }
                Step::Propose(mut due) => {
                    (due.mentions, due.everyone) = self.mentions_in(due.account, &due.text);
                    let (size, command) =
                        (due.text.len(), Command::new(self.request_id()?, Body::Due(due)));
                    let submitted = self.submit(&command, Instant::now() + TIMEOUT);
                    in_flight
                        .push(Box::pin(submitted.map_ok(move |it| (size, it.outcome.is_ok()))));
                }
                Step::ProposeSystem(action) => {
                    in_flight.push(Box::pin(
                        self.submit_system(action).map(|done| Ok((0, done.is_ok()))),
                    ));
                }
                Step::AwaitOutcome => {
                    if let Some((size, is_accepted)) = in_flight.try_next().await? {
                        poster.finish(size, is_accepted);
                    }
                }
            }
        }
    }
}
