//! A follower whose disk hangs still responds to everything else.

use tests::{
    cluster::eventually,
    operator_cli::{Cli, send},
    prerequisites::require,
    relay::Conditions,
    strace::{self, Trace},
    wan::Wan,
};

use crate::PROGRAMS;

#[tokio::test(flavor = "multi_thread")]
async fn a_hanging_disk_is_named_by_doctor_and_in_the_log() {
    require(strace::prerequisites());
    let wan = Wan::start(PROGRAMS, 3, Conditions::new(50, 0)).await;
    let (cli, ids) = (Cli::logged_in(&wan.cluster, "owner"), wan.wait_until_all_vote().await);
    let trace = Trace::new("fdatasync:delay_enter=60000000");
    let mut strace = trace.attach(wan.cluster.pid(ids[2]));
    eventually("the leader removes the follower", async || {
        send(&wan.client(ids[0]), "a write").await;
        wan.cluster.log(ids[0]).contains("its disk is stalled")
    })
    .await;
    let (_, report) = cli.run(&["doctor"]);
    strace.kill().unwrap();
    strace.wait().unwrap();
    assert!(report.contains(&format!("the disk of node {} is stalled", ids[2])), "{report}");
    assert!(report.contains("WARN  quorum"), "{report}");
}
