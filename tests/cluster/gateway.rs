//! A gateway for a line-based protocol, to show that the gateway interface does not depend on HTTP.

use std::{fs, time::Duration};

use chat::RequestId;
use tests::cluster::{Cluster, PASSWORD, eventually};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::TcpStream,
    time::timeout,
};

use super::PROGRAMS;

/// A connection to the line-based gateway.
struct LineClient(BufReader<TcpStream>);

impl LineClient {
    async fn to(cluster: &Cluster, node: u64) -> Self {
        let address_file = cluster.node_dir(node).join("line");
        let address = fs::read_to_string(address_file).unwrap();
        Self(BufReader::new(TcpStream::connect(address).await.unwrap()))
    }

    async fn write_line(&mut self, words: &[&str]) {
        let line = format!("{}\n", words.join("\t"));
        self.0.get_mut().write_all(line.as_bytes()).await.unwrap();
    }

    async fn read_line(&mut self) -> String {
        let mut line = String::new();
        let received = timeout(Duration::from_secs(20), self.0.read_line(&mut line)).await;
        received.expect("the gateway responds in time").unwrap();
        line.trim_end().to_owned()
    }

    async fn call(&mut self, words: &[&str]) -> String {
        self.write_line(words).await;
        self.read_line().await
    }

    async fn session(&mut self, words: &[&str]) -> String {
        let response = self.call(words).await;
        response.strip_prefix("session\t").unwrap_or_else(|| panic!("{response}")).to_owned()
    }
}

fn request(number: u128) -> String {
    let now = jiff::Timestamp::now().as_millisecond();
    RequestId::new(u64::try_from(now).unwrap(), number).to_string()
}

/// Starts three nodes with the line-based gateway.
async fn start() -> Cluster {
    let mut cluster = Cluster::init(PROGRAMS, 3);
    for node in cluster.ids() {
        fs::write(cluster.node_dir(node).join("line"), "").unwrap();
    }
    cluster.spawn_all().await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn a_non_http_gateway_works() {
    let mut cluster = start().await;
    let mut ann = LineClient::to(&cluster, 1).await;
    let token = ann.session(&["register", "ann", PASSWORD, &cluster.owner_token()]).await;
    let mut bob = LineClient::to(&cluster, 2).await;
    bob.session(&["register", "bob", PASSWORD, ""]).await;
    assert_eq!(bob.call(&["login", "ann", "not her password"]).await, "refused\tbad_credentials");
    bob.session(&["login", "bob", PASSWORD]).await;

    // A private channel is invisible to non-members.
    assert_eq!(ann.call(&["create", "secret"]).await, "done");
    assert_eq!(ann.call(&["send", &request(1), "#secret", "to myself"]).await, "sent\t1");
    assert_eq!(bob.call(&["send", &request(2), "#secret", "hi"]).await, "refused\tno_such_channel");
    let mut subscriber = LineClient::to(&cluster, 3).await;
    subscriber.session(&["login", "bob", PASSWORD]).await;
    subscriber.write_line(&["follow", "0"]).await;
    assert_eq!(ann.call(&["send", &request(3), "@bob", "one"]).await, "sent\t1");
    let received = subscriber.read_line().await;
    assert!(received.ends_with("\t@ann\tann\tone"), "{received}");

    // Without a quorum the outcome is unknown, and a retry resolves it.
    let (others, late) = ([2, 3], request(4));
    others.iter().for_each(|node| cluster.pause(*node));
    assert_eq!(ann.call(&["timeout", "300"]).await, "done");
    let unknown = ann.call(&["send", &late, "@bob", "two"]).await;
    assert!(["refused\toutcome_unknown", "refused\tunavailable"].contains(&&*unknown), "{unknown}");
    others.iter().for_each(|node| cluster.resume(*node));
    assert_eq!(ann.call(&["timeout", "20000"]).await, "done");
    assert_eq!(ann.call(&["send", &late, "@bob", "two"]).await, "sent\t2");

    // The node dies, and the subscription resumes on another one.
    let received = subscriber.read_line().await;
    assert!(received.ends_with("\ttwo"), "{received}");
    cluster.kill(3);
    let (cursor, _) = received.split_once('\t').unwrap();
    let mut subscriber = LineClient::to(&cluster, 2).await;
    subscriber.session(&["login", "bob", PASSWORD]).await;
    subscriber.write_line(&["follow", cursor]).await;
    assert_eq!(ann.call(&["send", &request(5), "@bob", "three"]).await, "sent\t3");
    let received = subscriber.read_line().await;
    assert!(received.ends_with("\tthree"), "{received}");

    // An ended session is rejected on every node.
    assert_eq!(ann.call(&["logout"]).await, "done");
    assert_eq!(ann.call(&["send", &request(6), "@bob", "four"]).await, "refused\tsession_ended");
    let mut again = LineClient::to(&cluster, 2).await;
    eventually("the session has ended at the other node too", async || {
        again.call(&["resume", &token]).await == "refused\tsession_ended"
    })
    .await;
}
