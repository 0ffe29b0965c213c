//! An event with a large audience wakes its subscribers from a backlog, so that other messages can overtake it.

use std::{
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, Wake, Waker},
    time::Duration,
};

use engine::{fold::WAKEUPS_AT_ONCE_MAX, genesis::token_hash, service::Subscription};
use serde_json::json;
use tokio::{sync::watch, time::Instant};

use super::harness::{Node, eventually, two_users};

#[derive(Default)]
struct Flag(AtomicBool);

impl Wake for Flag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::SeqCst);
    }
}

/// A subscription that records whether it was woken.
struct Subscriber {
    subscription: Subscription,
    woken: Arc<Flag>,
}

impl Subscriber {
    async fn of(node: &Node, token: &str) -> Self {
        let call = node.service.request_context(Instant::now() + Duration::from_secs(60));
        let caller = call.caller(token_hash(token)).await.unwrap();
        let subscription = call.subscribe(caller, None).await.unwrap();
        let mut subscriber = Self { subscription, woken: Arc::default() };
        subscriber.drain();
        subscriber
    }

    fn is_woken(&self) -> bool {
        self.woken.0.load(Ordering::SeqCst)
    }

    /// Returns the number of pending events, and waits for the next.
    fn drain(&mut self) -> usize {
        self.woken = Arc::default();
        let waker = Waker::from(Arc::clone(&self.woken));
        let mut count = 0;
        loop {
            match pin!(self.subscription.next(16)).poll(&mut Context::from_waker(&waker)) {
                Poll::Ready(events) => count += events.unwrap().len(),
                Poll::Pending => return count,
            }
        }
    }
}

#[tokio::test]
async fn subscribers_wait_in_the_backlog_exactly_above_the_limit() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    let cy = node.register("cy").await;
    node.write(&ann, "POST /v1/channels", json!({"name": "all"})).await;
    node.write(&bob, "POST /v1/channels/all/join", json!({})).await;
    let mut anns = Vec::new();
    for _ in 1..WAKEUPS_AT_ONCE_MAX {
        anns.push(Subscriber::of(&node, &ann).await);
    }
    let mut bobs = Subscriber::of(&node, &bob).await;
    node.send(&ann, "#all", "at the limit").await;
    eventually(async || anns.iter().chain([&bobs]).all(Subscriber::is_woken)).await;
    assert!(anns.iter_mut().chain([&mut bobs]).all(|it| it.drain() == 1));

    anns.push(Subscriber::of(&node, &ann).await);
    node.send(&ann, "#all", "above the limit").await;
    node.send(&cy, "@bob", "direct").await;
    eventually(async || bobs.is_woken()).await;
    assert_eq!(bobs.drain(), 2, "the direct message does not wait for the backlog");
    assert!(!anns.iter().any(Subscriber::is_woken));

    let stop = watch::Sender::new(false);
    tokio::spawn(node.service.clone().pace_fan_out(stop.subscribe()));
    eventually(async || anns.iter().all(Subscriber::is_woken)).await;
    assert!(anns.iter_mut().all(|it| it.drain() == 1));
}
