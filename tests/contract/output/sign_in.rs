//! JSON output of the `chatctl` commands for two-factor authentication, single sign-on and push notifications.

use std::{
    fs,
    io::{BufRead, BufReader},
};

use serde_json::{Value, json};
use tests::{
    api::text,
    cluster::{Cluster, PASSWORD},
    oidc_provider::OidcProvider,
    push_service::PushService,
};

use super::{Recorder, record_types};
use crate::totp_code;

impl Recorder {
    /// The token of a profile's session.
    pub(super) fn token(&self, profile: &str) -> String {
        let file = self.home.path().join(format!(".local/state/holdfast/{profile}.json"));
        let session: Value = serde_json::from_slice(&fs::read(file).unwrap()).unwrap();
        text(&session["token"]).to_owned()
    }

    /// Sends a request that only a browser sends, with Dave's session.
    async fn post(&self, cluster: &Cluster, path: &str, body: &Value) {
        let request =
            cluster.api(1).with_token(&self.token("dave")).request(&format!("POST {path}"));
        request.json(body).send().await.unwrap().error_for_status().unwrap();
    }

    pub(super) async fn run_push(&mut self, cluster: &Cluster, service: &PushService) {
        self.run("alice", "admin settings", &["--push", "on"]);
        self.post(cluster, "/v1/me/push", &service.subscription("phone")).await;
        let device = self.run("dave", "account push list", &[]);
        self.run("dave", "account push test", &[text(&device["id"])]);
        self.run("dave", "account push remove", &[text(&device["id"])]);
    }

    pub(super) async fn run_single_sign_on(&mut self, cluster: &Cluster, provider: &OidcProvider) {
        self.run("alice", "admin settings", &["--sso-signup", "on", "--sso-group", "staff"]);
        let link = json!({"purpose": "link", "password": PASSWORD});
        let claims = json!({"sub": "7", "groups": ["staff"]});
        provider.sign_in(cluster, 1, Some(&self.token("dave")), link, claims).await;
        let mut login = self.command("dave", &["login", "--sso", "--wait", "30s"]).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(login.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
        let shown: Value = serde_json::from_str(&line).unwrap();
        record_types("gives chatctl login --sso link", &shown, &mut self.facts);
        let hash = text(&shown["url"]).rsplit('/').next();
        let approval = json!({"password": PASSWORD, "token_hash": hash});
        self.post(cluster, "/v1/me/approvals", &approval).await;
        self.record_output("chatctl login --sso", &login.wait_with_output().unwrap());
        self.run("dave", "account unlink-sso", &[]);
    }

    pub(super) fn run_second_factor(&mut self) {
        let codes = self.enroll();
        self.run("dave", "account 2fa status", &[]);
        self.record_failure("without a code", &mut self.command("dave", &["login", "dave"]));
        let codes = self.run("dave", "account 2fa recovery-codes", &["--code", first(&codes)]);
        self.run("dave", "account 2fa disable", &["--code", first(&codes)]);
        self.enroll();
        self.run("alice", "admin remove-2fa", &["dave"]);
        self.run("alice", "admin audit", &[]);
    }

    fn enroll(&mut self) -> Value {
        let enrollment = self.run("dave", "account 2fa enable", &[]);
        self.run("dave", "account 2fa confirm", &[&totp_code(text(&enrollment["secret"]))])
    }
}

fn first(codes: &Value) -> &str {
    text(&codes["recovery_codes"][0])
}
