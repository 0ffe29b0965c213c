//! A node loads changed certificate files. Each node has its own loopback address, which needs Linux.

use std::fs;

use reqwest::tls::TlsInfo;
use tests::cluster::{Cluster, SHARED_HOST_NAME, eventually};

use super::certificate_in;
use crate::PROGRAMS;

/// The certificate that node 1 serves for the public host name.
async fn served_certificate(cluster: &Cluster) -> Vec<u8> {
    let ca = fs::read(cluster.dir().join("public-ca.pem")).unwrap();
    let address = cluster.url(1).trim_start_matches("https://").parse().unwrap();
    let http = reqwest::Client::builder()
        .tls_certs_only([reqwest::Certificate::from_pem(&ca).unwrap()])
        .tls_info(true)
        .resolve(SHARED_HOST_NAME, address)
        .build()
        .unwrap();
    let response = http.get(format!("{}/healthz", cluster.public().unwrap())).send().await.unwrap();
    let info = response.extensions().get::<TlsInfo>().unwrap();
    info.peer_certificate().unwrap().to_vec()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_renewed_certificate_is_used_without_a_restart_and_a_bad_one_changes_nothing() {
    let mut cluster = Cluster::with_shared_host_name(PROGRAMS);
    cluster.spawn_all().await;
    let owner = cluster.owner().await;
    let client = cluster.client_with(&[1], owner.token());
    let fault = async || {
        let status = client.cluster().await.unwrap();
        assert_eq!(status.public.as_deref(), Some(cluster.public().unwrap()));
        status.more.get("certificate_fault").map(|fault| fault.as_str().unwrap().to_owned())
    };
    assert_eq!(fault().await, None);
    let [cert, key] = ["public.pem", "public.key"].map(|name| cluster.node_dir(1).join(name));
    let first = certificate_in(&cert);
    assert_eq!(served_certificate(&cluster).await, first);

    fs::write(&cert, "no certificate").unwrap();
    eventually("the status reports the error", async || {
        fault().await.is_some_and(|fault| fault.contains("public.pem: not a PEM certificate"))
    })
    .await;
    assert!(cluster.log(1).contains("cannot reload the certificates"), "{}", cluster.log(1));
    assert_eq!(served_certificate(&cluster).await, first);

    let others = cluster.node_dir(2);
    fs::copy(others.join("public.key"), &key).unwrap();
    fs::copy(others.join("public.pem"), &cert).unwrap();
    eventually("the new certificate is loaded", async || fault().await.is_none()).await;
    let second = certificate_in(&cert);
    assert_ne!(second, first);
    assert_eq!(served_certificate(&cluster).await, second);
}
