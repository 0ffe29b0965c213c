//! Tests of the errors that gateways get when the driver responds late, with an error, or not at all.

use std::time::Duration;

use election::{Index, NodeId, Term};
use futures_util::FutureExt as _;
use replicated_log::{
    ProposeFailure,
    peers::{CoreStatus, Reports},
};
use replication::{ClusterConfig, DiskSpace, Role};
use tempfile::TempDir;
use tokio::{sync::mpsc, time::Instant};

use super::*;
use crate::{feature_level::FEATURE_LEVEL, test_log};

type Request = replicated_log::node::Request<chat::Outcome>;

/// Returns a service whose driver requests go to the test.
fn service() -> (Service, mpsc::Receiver<Request>, TempDir) {
    service_at_level(FEATURE_LEVEL)
}

/// The service of a node in a cluster of this feature level.
fn service_at_level(level: u16) -> (Service, mpsc::Receiver<Request>, TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let log = test_log::create(dir.path(), test_log::options());
    let config = ClusterConfig::genesis(Vec::new(), replication::Settings::default());
    let config = ClusterConfig { target_size: 3, ..config };
    let (commit, term, config) = (Index(0), Term(1), Arc::new(config));
    let (role, leader, ready_index, is_joining) =
        (Role::Follower, Some(NodeId(2)), Some(commit), false);
    let disk_space = DiskSpace::Enough;
    let (may_shut_down, down) = (false, None);
    let status = CoreStatus {
        previous_voters: None,
        role,
        term,
        leader,
        commit,
        config,
        is_joining,
        level,
        ready_index,
        disk_space,
        storage: Default::default(),
        stuck: None,
        is_outvoted: false,
        awaited: None,
        may_shut_down,
        down,
    };
    let clock = Arc::new(Clock::start());
    let metrics = Metrics::new();
    let (requests, inbox) = mpsc::channel(4);
    let fold = Arc::new(test_log::fold_at(chat::State::new(chat::Genesis::default())));
    let ((publisher, status), store) = (watch::channel(status), test_log::store(dir.path(), &log));
    tokio::spawn(async move { publisher.closed().await });
    let reports = Arc::new(Reports::new(NodeId(1), FEATURE_LEVEL, clock.log_clock()));
    let service = Service::new(Parts {
        log: ReplicatedLog::with_fake_core(
            requests,
            status,
            Arc::clone(&fold.applier),
            store,
            reports,
            None,
        ),
        fold,
        history: History::default(),
        clock,
        admission: "chatctl cluster add 1".to_owned(),
        client_urls: Vec::new(),
        timeline: Arc::default(),
        cluster_name: "team".to_owned(),
        cluster_id: 7,
        public: None,
        draining: watch::channel(false).1,
        metrics,
        genesis: chat::Genesis::default(),
        limits: Limits::DEFAULT,
    });
    (service, inbox, dir)
}

fn command() -> chat::Command {
    let register = chat::Register {
        name: "ann".to_owned(),
        password_hash: String::new(),
        invite: None,
        token_hash: [0; 32],
    };
    let request = chat::RequestId::new(1, 1);
    chat::Command::V1(chat::CommandV1 { request, body: chat::Body::Register(register) })
}

fn soon() -> Instant {
    Instant::now() + Duration::from_secs(30)
}

#[tokio::test]
async fn driver_exit_leaves_the_outcome_unknown() {
    let (service, mut inbox, _dir) = service();
    let core = async {
        // The driver receives the command and exits without responding.
        let request = inbox.recv().await.unwrap();
        drop(inbox);
        drop(request);
    };
    let (outcome, ()) = tokio::join!(service.submit(&command(), soon()), core);
    assert_eq!(outcome.unwrap_err(), SubmitError::OutcomeUnknown);
    let outcome = service.submit(&command(), soon()).await;
    assert_eq!(outcome.unwrap_err(), SubmitError::Unavailable, "this command was never queued");
}

#[tokio::test]
async fn command_past_its_deadline_is_not_proposed() {
    let (service, mut inbox, _dir) = service();
    let outcome = service.submit(&command(), Instant::now()).await;
    assert_eq!(outcome.unwrap_err(), SubmitError::Unavailable);
    inbox.try_recv().unwrap_err();
}

#[tokio::test]
async fn a_retry_that_stalls_past_its_deadline_is_not_proposed() {
    let (service, mut inbox, _dir) = service();
    let _queued = [(); 4].map(|()| service.submit(&command(), soon()));
    let deadline = Instant::now() + Duration::from_secs(1);
    let mut refused = Box::pin(service.submit(&command(), deadline));
    assert!(refused.as_mut().now_or_never().is_none(), "it pauses before the retry");
    while inbox.try_recv().is_ok() {}
    tokio::time::sleep_until(deadline).await;
    assert_eq!(refused.await.unwrap_err(), SubmitError::Busy);
    inbox.try_recv().unwrap_err();
}

#[tokio::test]
async fn command_above_the_feature_level_is_not_proposed() {
    let (service, mut inbox, _dir) = service_at_level(0);
    let outcome = service.submit(&command(), soon()).await;
    assert_eq!(outcome.unwrap_err(), SubmitError::UpgradeUnderWay);
    inbox.try_recv().unwrap_err();
}

#[tokio::test]
async fn unknown_outcome_is_never_reported_as_refused() {
    let (service, mut inbox, _dir) = service();
    let core = async {
        for error in [
            ProposeFailure::Unknown,
            ProposeFailure::NotAccepted(replication::ProposeError::TooLarge),
        ] {
            let Request::Propose { responder, .. } = inbox.recv().await.unwrap() else {
                return;
            };
            responder.send(Err(error)).unwrap();
        }
    };
    let (outcome, ()) = tokio::join!(service.submit(&command(), soon()), core);
    assert_eq!(outcome.unwrap_err(), SubmitError::OutcomeUnknown);
}

#[tokio::test]
async fn waiting_for_an_unreachable_index_times_out() {
    let (service, _inbox, _dir) = service();
    let deadline = Instant::now() + Duration::from_millis(1);
    let outcome = service.applied(u64::MAX, deadline).await;
    assert_eq!(outcome, Err(ReadError::Behind { required: u64::MAX, applied: 0 }));
    assert_eq!(service.applied(0, deadline).await, Ok(0));
}

#[tokio::test]
async fn full_request_queue_returns_busy() {
    let (service, mut inbox, _dir) = service();
    let capacity = inbox.max_capacity();
    let soon = || Instant::now() + Duration::from_millis(100);
    let mut waiting = Vec::new();
    for _ in 0..capacity {
        let service = service.clone();
        let deadline = Instant::now() + Duration::from_secs(60);
        waiting.push(tokio::spawn(async move { service.submit(&command(), deadline).await }));
    }
    while inbox.len() < capacity {
        tokio::task::yield_now().await;
    }
    assert_eq!(service.submit(&command(), soon()).await.unwrap_err(), SubmitError::Busy);
    inbox.recv().await.unwrap();
    let next = service.submit(&command(), soon());
    assert_eq!(next.await.unwrap_err(), SubmitError::OutcomeUnknown, "it was queued");
    for task in waiting {
        task.abort();
    }
}
