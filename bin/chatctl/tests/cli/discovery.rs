//! Failover to nodes that were added after the login.

use std::{
    fs,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

use holdfast_client::ENDPOINTS_MAX;
use serde_json::{Value, json};

use crate::fixture::{Fixture, cluster, code, healthy};

#[test]
fn a_new_node_is_stored_after_a_cluster_command_or_a_day() {
    for is_old in [false, true] {
        let second = Fixture::new(healthy);
        let flags = Arc::new([AtomicBool::new(false), AtomicBool::new(false)]);
        let (shared, url) = (Arc::clone(&flags), second.endpoint.clone());
        let first =
            Fixture::new(move |line, body| match shared.each_ref().map(|it| it.load(Relaxed)) {
                [_, true] => (503, Value::Null),
                [true, _] if line == "GET /v1/cluster" => {
                    let mut status = cluster();
                    status["nodes"][1]["client"] = json!(url);
                    (200, status)
                }
                _ => healthy(line, body),
            });
        let [has_grown, is_down] = &*flags;
        let config = first.home.path().join("chatctl.toml");
        fs::write(&config, format!("endpoints = [{:?}]", first.endpoint)).unwrap();
        let run = |args: &[&str]| {
            let mut command = first.command(args);
            command.env_remove("HOLDFAST_ENDPOINTS").env("HOLDFAST_CONFIG", &config);
            assert_eq!(code(&command.output().unwrap()), 0, "{args:?}");
        };
        first.login();
        has_grown.store(true, Relaxed);
        run(&["whoami"]);
        let mut session: Value =
            serde_json::from_slice(&fs::read(first.token_file()).unwrap()).unwrap();
        assert_eq!(session["endpoints"], json!([first.endpoint]));
        if is_old {
            session["discovered_s"] = json!(session["discovered_s"].as_i64().unwrap() - 86_400);
            session["endpoints"].as_array_mut().unwrap().resize(ENDPOINTS_MAX, json!("former"));
            fs::write(first.token_file(), session.to_string()).unwrap();
        }
        run(if is_old { &["whoami"] } else { &["cluster", "status"] });
        is_down.store(true, Relaxed);
        run(&["whoami"]);
    }
}
