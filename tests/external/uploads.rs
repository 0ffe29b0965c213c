//! Uploads and downloads with the tools that people use: curl, `tus-js-client`, and nginx in between.

use std::{
    fs::{self},
    io::Write as _,
    process::{Command, Output},
};

use holdfast_client::{Client, Options};
use serde_json::Value;
use tests::{
    browser::node_script,
    cluster::Cluster,
    nginx::Nginx,
    prerequisites::{program, require},
    uploader::{Uploader, random_bytes},
    workload::cluster_with_channel,
};
use uuid::Uuid;

use crate::PROGRAMS;

async fn start() -> (Cluster, Client, Uploader) {
    let (cluster, owner) = cluster_with_channel(PROGRAMS, 1).await;
    let uploader = Uploader::new(&cluster, &[1], &owner.token().unwrap());
    (cluster, owner, uploader)
}

fn json_of(output: &Output) -> Value {
    assert!(output.status.success(), "{output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn tus_js_client_stores_the_right_bytes_or_fails() {
    let mut script = require(node_script("tus.mjs").await);
    let (cluster, owner, _) = start().await;
    script.arg(cluster.url(1)).env("NODE_EXTRA_CA_CERTS", cluster.ca());
    let output = script.env("HOLDFAST_TOKEN", owner.token().unwrap()).output().await.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[tokio::test(flavor = "multi_thread")]
async fn curl_uploads_the_right_bytes_and_saves_them_under_their_name() {
    let curl = require(program("curl", "curl"));
    let (cluster, owner, _) = start().await;
    let directory = tempfile::tempdir().unwrap();
    let bytes = random_bytes("plan", 100_000);
    fs::write(directory.path().join("source"), &bytes).unwrap();
    let run = |arguments: &[&str], path: &str| {
        let mut command = Command::new(&curl);
        command.env_clear().current_dir(directory.path()).args(["-q", "-sS", "--cacert"]);
        command.arg(cluster.ca()).args(["--oauth2-bearer", &owner.token().unwrap()]);
        command.args(arguments).arg(format!("{}/v1/files{path}", cluster.url(1))).output().unwrap()
    };
    for (arguments, code) in [
        (&["-F", "file=@source"][..], "content_type_unsupported"),
        (&["-X", "POST", "-H", "Upload-Defer-Length: 1"], "upload_unsupported"),
    ] {
        assert_eq!(json_of(&run(arguments, ""))["error"]["code"], code, "{arguments:?}");
    }
    // The names are `plan.pdf`, `Größe "1".txt` and `.profile`.
    for (encoded, saved) in [
        ("cGxhbi5wZGY=", "plan.pdf"),
        ("R3LDtsOfZSAiMSIudHh0", "Gro_e _1_.txt"),
        ("LnByb2ZpbGU=", "_profile"),
    ] {
        let metadata = format!("Upload-Metadata: filename {encoded}");
        let file = json_of(&run(&["--data-binary", "@source", "-H", &metadata], ""));
        let download = run(&["-OJ"], &format!("/{}", file["id"].as_str().unwrap()));
        assert!(download.status.success(), "{download:?}");
        assert!(fs::read(directory.path().join(saved)).unwrap() == bytes, "{saved}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_client_library_shrinks_its_chunks_to_the_limit_of_a_proxy() {
    let (cluster, owner, uploader) = start().await;
    let bytes = random_bytes("large", 1_200_000);
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(&bytes).unwrap();
    for (limit, fits) in [("1m", true), ("100k", true), ("1k", false)] {
        let directives = format!("client_max_body_size {limit};");
        let nginx = Nginx::start(&cluster, &directives).await;
        let options = Options::new(vec![nginx.url().parse().unwrap()]);
        let options = Options { ca: Some(cluster.ca()), token: owner.token(), ..options };
        let client = Client::new(options).unwrap();
        let about = ("large.bin", "application/octet-stream");
        let uploaded = client.upload(&file, about, Uuid::now_v7(), drop).await;
        if fits {
            assert!(uploader.get(&uploaded.unwrap().id.to_string()).await == bytes, "{limit}");
        } else {
            assert_eq!(uploaded.unwrap_err().code(), "http_413");
        }
    }
}
