//! Security headers and `ETag` revalidation of the web client's assets.

use reqwest::{
    Client, Response, StatusCode,
    header::{
        CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG, IF_NONE_MATCH, REFERRER_POLICY,
        X_CONTENT_TYPE_OPTIONS,
    },
};
use tests::cluster::Cluster;

use crate::PROGRAMS;

fn header(response: &Response, name: impl AsRef<str>) -> String {
    let value = response.headers().get(name.as_ref());
    value.map(|value| value.to_str().unwrap().to_owned()).unwrap_or_default()
}

async fn get(http: &Client, url: &str) -> Response {
    let response = http.get(url).send().await.unwrap();
    assert_eq!(response.status(), StatusCode::OK, "{url}");
    assert_eq!(header(&response, X_CONTENT_TYPE_OPTIONS), "nosniff", "{url}");
    response
}

/// Returns the URLs of the assets that the HTML references.
fn asset_urls(page: &str) -> Vec<String> {
    let mut asset_urls = Vec::new();
    for attribute in ["src=\"", "href=\""] {
        for rest in page.split(attribute).skip(1) {
            asset_urls.push(rest.split('"').next().unwrap().to_owned());
        }
    }
    asset_urls
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_serves_the_same_web_client_with_a_strict_csp() {
    let cluster = Cluster::start(PROGRAMS, 3).await;
    let http = cluster.http();
    let mut pages = Vec::new();
    for id in cluster.ids() {
        let response = get(&http, &format!("{}/", cluster.url(id))).await;
        assert_eq!(header(&response, CONTENT_TYPE), "text/html; charset=utf-8");
        assert_eq!(header(&response, REFERRER_POLICY), "no-referrer");
        assert_eq!(header(&response, "cross-origin-opener-policy"), "same-origin");
        check_policy(&header(&response, CONTENT_SECURITY_POLICY), &cluster);
        pages.push(response.text().await.unwrap());
    }
    assert!(pages.iter().all(|page| *page == pages[0]), "all nodes serve the same HTML");
    assert!(!asset_urls(&pages[0]).is_empty(), "the HTML references assets");
    for inline in ["<script>", "<style ", " onclick=\"", " onload=\"", " style=\""] {
        assert!(!pages[0].contains(inline), "the HTML contains {inline}");
    }
    for id in cluster.ids() {
        for asset in asset_urls(&pages[0]).iter().chain([&"/".to_owned()]) {
            assert!(
                asset.starts_with('/') && !asset.starts_with("//"),
                "{asset} must be same-origin"
            );
            check_etag(&http, &format!("{}{asset}", cluster.url(id))).await;
        }
    }
}

/// Checks that the policy allows only the client's own assets and the cluster's nodes, and requires Trusted Types.
fn check_policy(policy: &str, cluster: &Cluster) {
    let rules: Vec<(&str, Vec<&str>)> = policy
        .split(';')
        .map(|rule| {
            let mut words = rule.split_whitespace();
            (words.next().unwrap_or_default(), words.collect())
        })
        .collect();
    let rule = |name: &str| {
        let found = rules.iter().find(|(known, _)| *known == name);
        found.unwrap_or_else(|| panic!("no {name} in {policy}")).1.clone()
    };
    assert_eq!(rule("default-src"), ["'none'"]);
    for kind in ["script-src", "style-src"] {
        let [only] = rule(kind)[..] else { panic!("expected exactly one {kind}: {policy}") };
        assert!(only.starts_with("'sha256-"), "{policy}");
    }
    // Images, video and audio need a token, so they are fetched and shown as `blob:` URLs. Nothing else is. Long
    // video and audio are streamed from the nodes.
    assert_eq!(rule("img-src"), ["'self'", "data:", "blob:"]);
    let nodes = rule("connect-src").into_iter().filter(|source| !source.starts_with("wss:"));
    assert_eq!(rule("media-src"), Vec::from_iter(["blob:"].into_iter().chain(nodes)));
    assert_eq!(policy.matches("blob:").count(), 2, "{policy}");
    assert_eq!(rule("base-uri"), ["'none'"]);
    assert_eq!(rule("frame-ancestors"), ["'none'"]);
    assert_eq!(rule("require-trusted-types-for"), ["'script'"]);
    assert_eq!(rule("trusted-types"), ["service-worker", "clipboard"]);
    assert_eq!(rule("worker-src"), ["'self'"]);
    for word in ["unsafe-inline", "unsafe-eval", "unsafe-hashes", "data: 'self'"] {
        assert!(!policy.contains(word), "{word} in {policy}");
    }
    let mut expected = vec!["'self'".to_owned()];
    for id in cluster.ids() {
        expected.push(cluster.url(id).to_owned());
        expected.push(cluster.url(id).replacen("https", "wss", 1));
    }
    let mut allowed = rule("connect-src");
    allowed.sort_unstable();
    expected.sort_unstable();
    assert_eq!(allowed, expected, "allowed connect-src origins");
}

/// Checks that a browser must revalidate, and downloads the content again only if it changed.
async fn check_etag(http: &Client, url: &str) {
    let response = get(http, url).await;
    assert_eq!(header(&response, CACHE_CONTROL), "no-cache", "{url}");
    let tag = header(&response, ETAG);
    assert!(tag.len() > 2 && tag.starts_with('"'), "{url}: {tag}");
    let again = http.get(url).header(IF_NONE_MATCH, &tag).send().await.unwrap();
    assert_eq!(again.status(), StatusCode::NOT_MODIFIED, "{url}");
    assert_eq!(header(&again, ETAG), tag, "{url}");
    let other = http.get(url).header(IF_NONE_MATCH, "\"another\"").send().await.unwrap();
    assert_eq!(other.status(), StatusCode::OK, "{url}");
}
