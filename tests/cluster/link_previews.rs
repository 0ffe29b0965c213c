//! Link previews on real nodes, from sites on loopback.

use std::sync::{Arc, Mutex};

use axum::{
    Router,
    http::Uri,
    response::{Html, IntoResponse as _, Redirect, Response},
};
use tests::{
    cluster::{Cluster, eventually},
    operator_cli::Cli,
    workload::{set_up_channel, to_general},
};
use tokio::net::TcpListener;

use crate::{PROGRAMS, undo::is_on_disk};

/// Only webhooks may call the site by its address.
const SETTINGS: &str = "[previews]\nallow = ['localhost']\n[outbound]\nallow = ['127.0.0.1']";
const IMAGE_BYTES_MAX: usize = chat::link_previews::IMAGE_BYTES_MAX as usize;

fn image(bytes: usize) -> Vec<u8> {
    b"GIF89a\x01\0\x01\0 IMAGE-MARK".iter().copied().cycle().take(bytes).collect()
}

fn respond(path: &str, port: u16) -> Response {
    let page = |image: &str| {
        Html(format!("<title>TITLE-MARK</title><meta property=og:image content='{image}'>"))
            .into_response()
    };
    let forbidden = format!("http://127.0.0.1:{port}/forbidden");
    match path {
        "/moved" => Redirect::to("/page").into_response(),
        "/loop" => Redirect::to("/loop").into_response(),
        "/inward" => Redirect::to(&forbidden).into_response(),
        "/with-inward" => page(&forbidden),
        "/with-svg" => page("/svg"),
        "/with-large" => page("/large"),
        "/long" => {
            Html(format!("<title>TITLE-MARK</title>{}", " ".repeat(2 << 20))).into_response()
        }
        "/svg" => ([("content-type", "image/png")], "<svg/>").into_response(),
        "/large" => image(IMAGE_BYTES_MAX + 1).into_response(),
        "/image" => image(IMAGE_BYTES_MAX).into_response(),
        _ => page("image"),
    }
}

/// Returns the site's URL, and a count of the requests for a path. The first request for `/slow` gets no response.
async fn start_site() -> (String, impl Fn(&str) -> usize) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (port, paths) = (listener.local_addr().unwrap().port(), Arc::new(Mutex::new(Vec::new())));
    let seen = Arc::clone(&paths);
    let handle = move |uri: Uri| {
        let (mut seen, path) = (seen.lock().unwrap(), uri.path().to_owned());
        let hangs = path == "/slow" && !seen.contains(&path);
        seen.push(path);
        async move {
            if hangs {
                std::future::pending::<()>().await;
            }
            respond(uri.path(), port)
        }
    };
    tokio::spawn(axum::serve(listener, Router::new().fallback(handle)).into_future());
    (format!("http://localhost:{port}"), move |path: &str| {
        paths.lock().unwrap().iter().filter(|it| *it == path).count()
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_is_fetched_once_within_the_policy_survives_a_failover_and_is_erased() {
    let (mut cluster, (site, requests)) =
        (Cluster::start_with(PROGRAMS, 3, SETTINGS).await, start_site().await);
    let owner = set_up_channel(&cluster).await;
    let cli = Cli::logged_in(&cluster, "owner");
    let post =
        async |path: &str| owner.send(&to_general(&format!("{site}{path}"))).await.unwrap().id;
    let preview_of = async |id| {
        eventually("the link has a preview", async || {
            owner.link_previews(id).await.is_ok_and(|it| !it.is_empty())
        })
        .await;
        owner.link_previews(id).await.unwrap().remove(0)
    };
    let mut ids = vec![post("/early").await];
    cli.expect(0, &["admin", "settings", "--link-previews", "public", "--erase-within", "5s"]);
    cli.expect(0, &["admin", "settings", "--call-url", &format!("{site}/call/{{room}}")]);
    ids.extend([post("/loop").await, post("/inward").await, post("/call/0a").await]);
    for path in ["/with-inward", "/with-svg", "/with-large", "/long"] {
        let id = post(path).await;
        assert_eq!(preview_of(id).await.more.get("image"), None, "{path}");
        ids.push(id);
    }
    let moved = post("/moved").await;
    let file = preview_of(moved).await.more["image"].as_str().unwrap().to_owned();
    assert_eq!(
        cli.expect(0, &["previews", &moved.to_string()]).trim(),
        format!("{site}/moved TITLE-MARK")
    );
    assert_eq!(
        ["/early", "/forbidden", "/call/0a", "/loop", "/page", "/image"].map(&requests),
        [0, 0, 0, 6, 1, 1]
    );
    // The first page's image is unusable, so the second link gets the message's one image.
    let picture = post(&format!("/with-svg {}/image", site.replace("http", "Http"))).await;
    preview_of(picture).await;
    let shown = owner.link_previews(picture).await.unwrap().remove(1);
    assert!(shown.title == "image" && shown.more.contains_key("image"), "{shown:?}");
    ids.push(picture);
    let log: String = (1..=3).map(|node| cluster.log(node)).collect();
    let is_refusal = |line: &str| line.contains("127.0.0.1") && line.contains("previews.allow");
    assert!(log.lines().any(is_refusal) && !log.contains("/forbidden"), "{log}");
    assert!(cluster.api_as(&owner, 2).download(&file).await == image(IMAGE_BYTES_MAX));

    let (leader, slow) = (cluster.leader(&owner).await, post("/slow").await);
    eventually("the leader fetches", async || requests("/slow") > 0).await;
    cluster.kill(leader);
    assert_eq!(preview_of(slow).await.title, "TITLE-MARK");
    cluster.spawn(leader);

    let is_stored = || ["TITLE-MARK", "IMAGE-MARK"].map(|mark| is_on_disk(&cluster, mark));
    assert_eq!(is_stored(), [true; 2]);
    cli.expect(0, &["previews", &moved.to_string(), "--remove"]);
    for id in ids.into_iter().chain([slow]) {
        cli.expect(0, &["delete", &id.to_string()]);
    }
    eventually("the previews are erased", async || is_stored() == [false; 2]).await;
}
