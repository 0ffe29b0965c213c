//! Tests of the payloads in `testdata`. Those of Grafana, GitLab, Uptime Kuma and Sentry are written in the shape
//! that these programs send. The others follow recorded requests.

use serde_json::json;

use super::{cards, convert};

#[test]
fn alertmanager() {
    let message = convert(include_str!("../../testdata/alertmanager.json"));
    let (title, link) =
        ("[FIRING:1] DiskFull (db1 page)", "https://alerts.example.org/#/alerts?receiver=ops");
    assert_eq!(message.text, format!("[{title}]({link})"));
    assert_eq!(cards(&message), json!([{"title": title, "link": link, "color": "d00000"}]));
}

#[test]
fn grafana() {
    let cards = cards(&convert(include_str!("../../testdata/grafana.json")));
    assert_eq!(cards[0]["pretext"], "@all @alice");
    assert_eq!(cards[0]["title"], "[FIRING:1] HighLatency (api eu-west)");
    assert!(cards[0]["text"].as_str().unwrap().starts_with("**Firing**\n\nValue: A=0.93\n"));
    assert_eq!(cards[0]["footer"], "Grafana v12.0.0");
    assert_eq!(cards[0]["color"], "d63232");
}

#[test]
fn gitea() {
    let message = convert(include_str!("../../testdata/gitea.json"));
    let site = "https://git.example.org/alice/site";
    let pretext = format!(
        "[[alice/site]({site}):[main]({site}/src/branch/main)] [1 new commit]({site}/compare/cd69999...7e6a728) \
         pushed by alice"
    );
    let text = format!("[7e6a728]({site}/commit/7e6a728): add a file - alice");
    assert_eq!(message.text, format!("{pretext}\n{site}\n{text}"));
    assert_eq!(
        cards(&message),
        json!([{"pretext": pretext, "title": site, "link": site, "text": text}])
    );
}

#[test]
fn gitlab() {
    let cards = cards(&convert(include_str!("../../testdata/gitlab.form")));
    assert_eq!(cards[0]["title"], "Pipeline #42 has failed in 03:12");
    assert_eq!(cards[0]["text"], "[Alice (alice)](https://gitlab.example.org/alice)");
    let commit = "[Fix the cart & checkout](https://gitlab.example.org/web/shop/-/commit/7e6a728)";
    assert_eq!(cards[0]["fields"][1], json!(["Commit", commit, true]));
}

#[test]
fn uptime_kuma() {
    let down = "[Shop] [🔴 Down] timeout of 48000ms exceeded";
    let card = json!({
        "pretext": format!("{down} @all"), "title": "Shop", "text": "_Production_", "color": "e01e5a",
        "fields": [["Message", down, true], ["Time (UTC)", "2026-01-01 00:00:00", true]],
        "footer": "[Visit Uptime Kuma](https://status.example.org/dashboard/1) · [Visit site](https://shop.example.org/)",
    });
    assert_eq!(cards(&convert(include_str!("../../testdata/uptime-kuma.json"))), json!([card]));
}

#[test]
fn sentry() {
    let message = convert(include_str!("../../testdata/sentry.form"));
    let text = "[TypeError: 'NoneType' object is not iterable](https://sentry.example.org/acme/shop/issues/1/\
                ?referrer=slack)\n**Culprit:** cart.views in <module>\n**Project:** shop\n**level:** error";
    assert_eq!(message.text, text);
    assert_eq!(
        cards(&message)[0]["fields"][0],
        json!(["Culprit", "cart.views in <module>", false])
    );
}

#[test]
fn libraries_post_text_without_cards() {
    for (body, text) in [
        (
            include_str!("../../testdata/slack-sdk.json"),
            "**Deploy** of [build 1](https://example.org/1) done",
        ),
        (include_str!("../../testdata/slack-webhook-node.json"), "hello @here"),
        (include_str!("../../testdata/apprise.json"), "Backup failed\nfree space < 5% on <db1>"),
    ] {
        let message = convert(body);
        assert_eq!((&*message.text, message.cards.len()), (text, 0));
    }
}
