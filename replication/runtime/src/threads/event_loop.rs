//! The task that waits for a node's next event and takes its steps.

use std::{pin::pin, time::Duration};

use replication::Watermarks;
use tokio::{
    task::{spawn_blocking, yield_now},
    time::{Instant, sleep, sleep_until},
};
use wal::Writer;

use super::{host::ThreadHost, system_time::time_until, watermark_writer::WatermarkWriter};
use crate::{
    StateMachine,
    clock::Clock,
    error::CoreError,
    node::{Flow, Node},
};

/// Time allowed for the messages that explain a halt to leave the process.
const HALT_FLUSH_DELAY: Duration = Duration::from_millis(50);

/// Runs until [`Request::Stop`](crate::node::Request::Stop), then closes the log.
pub(super) async fn run<S: StateMachine>(
    mut node: Node<ThreadHost<S>>,
    clock: &Clock,
) -> Result<(), CoreError> {
    if let Err(error) = take_steps(&mut node, clock).await {
        if let CoreError::Halted { halt, .. } = &error {
            sleep(HALT_FLUSH_DELAY).await;
            node.repeat_rollback(halt);
            sleep(HALT_FLUSH_DELAY).await;
        }
        return Err(error);
    }
    let (ThreadHost { writer, watermarks: file, .. }, watermarks) = node.close();
    close(writer, file, watermarks).await
}

async fn close(
    writer: Writer,
    file: WatermarkWriter,
    watermarks: Watermarks,
) -> Result<(), CoreError> {
    let closed = spawn_blocking(move || {
        file.close(watermarks);
        writer.stop()
    });
    Ok(closed.await.map_err(|_panic| CoreError::Ended("log"))??)
}

async fn take_steps<S: StateMachine>(
    node: &mut Node<ThreadHost<S>>,
    clock: &Clock,
) -> Result<(), CoreError> {
    let space = *node.host.space.borrow_and_update();
    node.start(space)?;
    let instant = |moment| {
        // Reading the clocks in this order never gives an instant before the moment.
        let span = time_until(clock, moment);
        Instant::now() + span
    };
    // The deadline moves with every message, usually forward. Resetting the timer only after it fires, or when it would
    // fire late, is cheaper than resetting it every time, despite occasional spurious wakeups.
    let (mut timer, mut timer_at) = (pin!(sleep(Duration::ZERO)), clock.monotonic());
    loop {
        if timer.is_elapsed() || node.deadline() < timer_at {
            timer_at = node.deadline();
            timer.as_mut().reset(instant(timer_at));
        }
        let (takes_requests, host) = (node.takes_requests(), &mut node.host);
        tokio::select! {
            biased;
            () = &mut timer => {}
            changed = host.durability.changed() => {
                changed.map_err(|_closed| CoreError::Ended("log"))?;
                let ticket = host.take_durable()?;
                node.on_durable(ticket);
            }
            Ok(()) = host.space.changed() => {
                let space = *host.space.borrow_and_update();
                node.on_space(space);
            }
            Some(event) = host.peer_events.recv() => node.on_peer(event.into()),
            Some(proof) = host.fencing.next_result() => node.push_input(proof),
            Some((fetch, read)) = host.fetched.recv() => node.on_fetched(fetch, read)?,
            Some(request) = host.requests.recv(), if takes_requests => node.on_request(request),
            Some(packet) = host.relay.next_outgoing() => node.broadcast(&packet),
        }
        if node.is_busy() {
            // Yield to other tasks to batch more inputs: a step costs about the same for one input or many.
            yield_now().await;
        }
        match node.step()? {
            Flow::Continue => {}
            // A timer that is only reset still wakes the thread at its old time.
            Flow::NewInterval => {
                timer_at = node.deadline();
                timer.set(sleep_until(instant(timer_at)));
            }
            Flow::Stop => return Ok(()),
        }
    }
}
