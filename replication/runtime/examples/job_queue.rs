//! A replicated job queue with leases: `cargo run -p replicated-log --example job_queue`.
//!
//! Three nodes run in one process, each with a worker. One worker dies with its node while it holds a lease. Another takes
//! that job when the lease has expired, so every job is finished once.
#![expect(clippy::print_stdout, reason = "it is a program")]

use std::{
    collections::BTreeMap,
    error::Error,
    net::UdpSocket,
    time::{Duration, SystemTime},
};

use replicated_log::{App, CallError, Context, Options, Replicated, create_cluster};
use serde::{Deserialize, Serialize};
use tokio::{task::JoinSet, time::timeout};

const LEASE: Duration = Duration::from_secs(1);
const JOBS: u64 = 20;

#[derive(Clone, Default, Deserialize, Hash, PartialEq, Serialize)]
struct Queue {
    /// The last id of a job or a lease.
    last_id: u64,
    jobs: BTreeMap<u64, Job>,
    finished: u64,
}

#[derive(Clone, Deserialize, Hash, PartialEq, Serialize)]
struct Job {
    task: String,
    /// The id of the lease, and its end.
    lease: Option<(u64, SystemTime)>,
}

#[derive(Clone, Deserialize, Hash, PartialEq, Serialize)]
enum Command {
    Add(String),
    Claim,
    Finish { job: u64, lease: u64 },
}

#[derive(Clone, Debug, Deserialize, Hash, PartialEq, Serialize)]
enum Reply {
    Added(u64),
    Leased {
        job: u64,
        lease: u64,
        task: String,
    },
    NothingToDo,
    Finished,
    /// Another worker has taken the job.
    LeaseLost,
}

impl App for Queue {
    type Command = Command;
    type Reply = Reply;

    fn apply(&mut self, command: Command, context: Context) -> Reply {
        self.last_id += 1;
        match command {
            Command::Add(task) => {
                self.jobs.insert(self.last_id, Job { task, lease: None });
                Reply::Added(self.last_id)
            }
            Command::Claim => {
                let is_free = |job: &Job| job.lease.is_none_or(|(_, end)| end <= context.time);
                let Some((id, job)) = self.jobs.iter_mut().find(|(_, job)| is_free(job)) else {
                    return Reply::NothingToDo;
                };
                job.lease = Some((self.last_id, context.time + LEASE));
                Reply::Leased { job: *id, lease: self.last_id, task: job.task.clone() }
            }
            Command::Finish { job, lease } => {
                if self.jobs.get(&job).and_then(|job| job.lease).is_none_or(|(id, _)| id != lease) {
                    return Reply::LeaseLost;
                }
                self.jobs.remove(&job);
                self.finished += 1;
                Reply::Finished
            }
        }
    }
}

/// Runs jobs until the node stops.
async fn work(node: Replicated<Queue>) -> Result<(), CallError> {
    loop {
        node.wait_until(|queue| !queue.jobs.is_empty()).await?;
        if let Reply::Leased { job, lease, task } = node.call(&Command::Claim).await? {
            // The work itself runs here, and again if this worker dies before it reports.
            let reply = node.call(&Command::Finish { job, lease }).await?;
            println!("node {}: {task}: {reply:?}", node.status().node);
        } else {
            // An expiring lease changes no state, so this wait needs a timeout.
            let has_new_job = |queue: &Queue| queue.jobs.values().any(|job| job.lease.is_none());
            drop(timeout(LEASE / 4, node.wait_until(has_new_job)).await);
        }
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let cluster = std::env::temp_dir().join(format!("job-queue-{}", std::process::id()));
    let sockets = [(); 3].map(|()| UdpSocket::bind("127.0.0.1:0"));
    let addresses = sockets.into_iter().map(|socket| Ok(socket?.local_addr()?.to_string()));
    let addresses = addresses.collect::<std::io::Result<Vec<_>>>()?;
    let addresses = Vec::from_iter((1..).zip(addresses.iter().map(String::as_str)));
    let mut nodes = Vec::new();
    for directory in create_cluster(&cluster, &addresses)? {
        nodes.push(Replicated::<Queue>::open(Options::new(directory)).await?);
    }
    for number in 1..=JOBS {
        let (key, task) = (format!("order-{number}"), Command::Add(format!("ship order {number}")));
        // A producer that has missed the reply repeats its request on another node.
        let first = nodes[0].call_once(&key, &task).await?;
        assert_eq!(nodes[1].call_once(&key, &task).await?, first);
    }

    println!("node 1 dies with {:?}", nodes[0].call(&Command::Claim).await?);
    drop(nodes.remove(0));
    let workers = JoinSet::from_iter(nodes.iter().cloned().map(work));
    nodes[0].wait_until(|queue| queue.jobs.is_empty()).await?;
    println!("{} of {JOBS} jobs are finished", nodes[1].read(|queue| queue.finished).await?);

    drop(workers);
    for node in nodes {
        node.close().await;
    }
    Ok(std::fs::remove_dir_all(cluster)?)
}
