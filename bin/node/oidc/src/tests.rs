//! Whole sign-ins against the stand-in provider, with one response changed at a time.

mod refresh;

use std::{
    assert_matches,
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex, MutexGuard},
};

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use futures_util::{FutureExt as _, future::BoxFuture};
use http::{Request, Response, StatusCode};
use ring::hmac;
use serde_json::{Value, json};
use sso_provider::{CLIENT_ID, CLIENT_SECRET, StandIn, json_response};

use super::*;

const ISSUER: &str = "https://id.test";
const START_S: u64 = 1_800_000_000;
const SKEW_S: u64 = CLOCK_SKEW_US / SECOND_US;
const DISCOVERY: &str = "/.well-known/openid-configuration";

struct World {
    stand_in: StandIn,
    now_us: u64,
    /// Fields that replace those of the response at a path.
    patches: BTreeMap<&'static str, Value>,
    /// The status of every response, for an outage.
    outage: Option<StatusCode>,
    /// The status and body of the next responses, which do not reach the stand-in. Status 0 is a lost connection.
    script: VecDeque<(u16, &'static str)>,
    last_token_request: String,
}

#[derive(Clone)]
struct Network(Arc<Mutex<World>>);

impl HttpClient for Network {
    fn send(
        &self,
        request: Request<Vec<u8>>,
    ) -> BoxFuture<'static, Result<Response<Vec<u8>>, String>> {
        let world = &mut *self.0.lock().unwrap();
        if request.uri().path() == "/token" {
            world.last_token_request = String::from_utf8(request.body().clone()).unwrap();
        }
        if let Some((status, body)) = world.script.pop_front() {
            let response = status.try_into().ok().map(|it| json_response(it, body.into()));
            return async move { response.ok_or_else(|| body.to_owned()) }.boxed();
        }
        let response = world.stand_in.handle(&request, world.now_us / SECOND_US);
        let mut body: Value = serde_json::from_slice(response.body()).unwrap();
        if let Some(patch) = world.patches.get(request.uri().path()) {
            body = patched(body, patch);
        }
        let status = world.outage.unwrap_or_else(|| response.status());
        async move { Ok(json_response(status, body.to_string().into())) }.boxed()
    }
}

struct Fixture {
    network: Network,
    provider: Provider,
    attempt: Attempt,
}

impl Fixture {
    fn new() -> Self {
        let network = Network(Arc::new(Mutex::new(World {
            stand_in: StandIn::new(ISSUER),
            now_us: START_S * SECOND_US,
            patches: BTreeMap::new(),
            outage: None,
            script: VecDeque::new(),
            last_token_request: String::new(),
        })));
        let [issuer, client_id, groups_claim] = [ISSUER, CLIENT_ID, "teams"].map(str::to_owned);
        let settings = Settings {
            issuer,
            client_id,
            scopes: vec!["email".into()],
            groups_claim,
            trusted_audiences: vec!["project".into()],
            quirks: None,
        };
        let world = Arc::clone(&network.0);
        let clock = Box::new(move || world.lock().unwrap().now_us);
        let provider =
            Provider::new(settings, CLIENT_SECRET.into(), Box::new(network.clone()), clock);
        let attempt = Attempt {
            state: "state".into(),
            nonce: "nonce".into(),
            verifier: "v".repeat(43),
            redirect_uri: "https://chat.test/sso/callback".into(),
            started_us: START_S * SECOND_US,
            is_fresh_login: false,
        };
        Self { network, provider: provider.unwrap(), attempt }
    }

    fn world(&self) -> MutexGuard<'_, World> {
        self.network.0.lock().unwrap()
    }

    fn patch(&self, path: &'static str, fields: Value) {
        self.world().patches.insert(path, fields);
    }

    fn requests(&self, path: &str) -> usize {
        self.world().stand_in.requests.iter().filter(|requested| *requested == path).count()
    }

    fn url(&self) -> Result<String, OidcError> {
        self.provider.authorization_url(&self.attempt, None).now_or_never().unwrap()
    }

    /// Returns a code for subject 7 with these claims.
    fn code(&self, claims: &Value) -> String {
        let url = self.url().unwrap();
        self.world().stand_in.authorize(&url, patched(json!({"sub": "7"}), claims)).code
    }

    fn exchange(&self, code: &str) -> Result<Person, OidcError> {
        self.provider.exchange(&self.attempt, code).now_or_never().unwrap()
    }

    fn sign_in(&self, claims: &Value) -> Result<Person, OidcError> {
        self.exchange(&self.code(claims))
    }

    fn sign_in_with_token(&self, id_token: &str) -> Result<Person, OidcError> {
        self.patch("/token", json!({"id_token": id_token}));
        self.sign_in(&json!({}))
    }
}

fn patched(mut object: Value, fields: &Value) -> Value {
    object.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    object
}

/// The payload of a valid ID token.
fn payload() -> Value {
    json!({"iss": ISSUER, "sub": "7", "aud": CLIENT_ID, "nonce": "nonce", "iat": START_S, "exp": START_S + 300})
}

fn encode(value: &Value) -> String {
    URL_SAFE_NO_PAD.encode(value.to_string())
}

#[track_caller]
fn assert_refused(result: Result<Person, OidcError>, reason: &str) {
    assert_matches!(&result, Err(OidcError::Refused(text)) if text.contains(reason),
        "{result:?}");
}

#[track_caller]
fn assert_unavailable<T: fmt::Debug>(result: Result<T, OidcError>, reason: &str) {
    assert_matches!(&result, Err(OidcError::Unavailable(text)) if text.contains(reason),
        "{result:?}");
}

#[test]
fn claims_come_from_the_id_token_and_then_from_user_info() {
    let fixture = Fixture::new();
    let info = json!({
        "preferred_username": "ann", "name": "Ann", "email": "ann@example.org", "teams": ["a", 1, "b"],
        "email_verified": "true", "updated_at": "2026-01-01T00:00:00Z",
    });
    let expected = Person {
        refresh_token: None,
        subject: "7".into(),
        preferred_username: Some("ann".into()),
        email: Some("ann@example.org".into()),
        is_email_verified: true,
        name: Some("Ann".into()),
        groups: Some(vec!["a".into(), "b".into()]),
    };
    assert_eq!(fixture.sign_in(&info).unwrap(), expected);

    let payload = patched(payload(), &json!({"name": "Ann Lee", "teams": "c"})).to_string();
    let token = fixture.world().stand_in.sign(payload.as_bytes());
    fixture.patch("/token", json!({"id_token": token}));
    let expected =
        Person { name: Some("Ann Lee".into()), groups: Some(vec!["c".into()]), ..expected };
    assert_eq!(fixture.sign_in(&info).unwrap(), expected);
}

#[test]
fn provider_may_lack_user_info_and_basic_authentication() {
    let fixture = Fixture::new();
    let methods = ["client_secret_post"];
    fixture.patch(
        DISCOVERY,
        json!({"userinfo_endpoint": null, "token_endpoint_auth_methods_supported": methods}),
    );
    assert_eq!(fixture.sign_in(&json!({"name": "Ann"})).unwrap().name, None);
    assert!(fixture.world().last_token_request.contains(CLIENT_SECRET));
}

#[test]
fn wrong_issuer_is_refused() {
    for issuer in ["https://other.test", "https://id.test/", "https://ID.test"] {
        assert_refused(Fixture::new().sign_in(&json!({"iss": issuer})), "Invalid issuer");
    }
}

#[test]
fn wrong_or_additional_audience_is_refused() {
    for audience in [json!("other"), json!([]), json!([CLIENT_ID, "other"])] {
        assert_refused(Fixture::new().sign_in(&json!({"aud": audience})), "Invalid audiences");
    }
}

#[test]
fn wrong_authorized_party_is_refused() {
    assert_refused(Fixture::new().sign_in(&json!({"azp": "other"})), "`azp`");
    Fixture::new().sign_in(&json!({"azp": null})).unwrap();
}

#[test]
fn wrong_or_missing_nonce_is_refused() {
    for nonce in [json!("other"), Value::Null] {
        assert_refused(Fixture::new().sign_in(&json!({"nonce": nonce})), "Invalid nonce");
    }
}

#[test]
fn empty_subject_is_refused() {
    assert_refused(Fixture::new().sign_in(&json!({"sub": ""})), "`sub`");
}

#[test]
fn expired_token_is_refused_beyond_the_skew() {
    Fixture::new().sign_in(&json!({"exp": START_S - SKEW_S + 1})).unwrap();
    assert_refused(Fixture::new().sign_in(&json!({"exp": START_S - SKEW_S})), "Expired");
}

#[test]
fn old_or_future_issue_time_is_refused() {
    let oldest_s = START_S - TOKEN_AGE_US_MAX / SECOND_US;
    for issued_s in [oldest_s, START_S + SKEW_S] {
        Fixture::new().sign_in(&json!({"iat": issued_s})).unwrap();
    }
    for issued_s in [oldest_s - 1, START_S + SKEW_S + 1] {
        assert_refused(Fixture::new().sign_in(&json!({"iat": issued_s})), "`iat`");
    }
}

#[test]
fn fresh_login_is_requested_and_must_be_proven() {
    let mut fixture = Fixture::new();
    assert!(!fixture.url().unwrap().contains("prompt"));
    fixture.sign_in(&json!({"auth_time": 1})).unwrap();

    fixture.attempt.is_fresh_login = true;
    let url = fixture.url().unwrap();
    assert!(url.contains("&prompt=login") && url.contains("&max_age=60"), "{url}");
    fixture.sign_in(&json!({"iat": START_S - 300, "auth_time": START_S - 300})).unwrap();
    // The person takes two minutes.
    fixture.world().now_us += 120 * SECOND_US;
    fixture.sign_in(&json!({"auth_time": START_S - SKEW_S})).unwrap();
    assert_refused(
        fixture.sign_in(&json!({"auth_time": START_S - SKEW_S - 1})),
        "`auth_time` is old",
    );
    assert_refused(fixture.sign_in(&json!({"auth_time": null})), "`auth_time` is missing");
}

#[test]
fn changed_payload_and_foreign_key_are_refused() {
    let fixture = Fixture::new();
    let token = fixture.world().stand_in.sign(payload().to_string().as_bytes());
    fixture.sign_in_with_token(&token).unwrap();
    let other = encode(&patched(payload(), &json!({"name": "Eve"})));
    assert_refused(
        fixture.sign_in_with_token(&token.replace(&encode(&payload()), &other)),
        "Signature",
    );
    let foreign = StandIn::new(ISSUER).sign(payload().to_string().as_bytes());
    assert_refused(fixture.sign_in_with_token(&foreign), "No matching key");
}

#[test]
fn unsigned_and_symmetric_tokens_are_refused() {
    let message =
        |algorithm| format!("{}.{}", encode(&json!({"alg": algorithm})), encode(&payload()));
    assert_refused(
        Fixture::new().sign_in_with_token(&format!("{}.", message("none"))),
        "Signature",
    );
    let key = hmac::Key::new(hmac::HMAC_SHA256, CLIENT_SECRET.as_bytes());
    let tag = URL_SAFE_NO_PAD.encode(hmac::sign(&key, message("HS256").as_bytes()));
    let token = format!("{}.{tag}", message("HS256"));
    assert_refused(Fixture::new().sign_in_with_token(&token), "Disallowed");
}

/// The file has [`payload`] twice, signed by `openssl dgst -sign` with a key that was then deleted.
#[test]
fn rs256_is_the_only_rsa_algorithm() {
    let rsa: Value = serde_json::from_str(include_str!("../testdata/rsa.json")).unwrap();
    let fixture = Fixture::new();
    fixture.patch("/keys", json!({"keys": rsa["keys"]}));
    fixture.sign_in_with_token(rsa["RS256"].as_str().unwrap()).unwrap();
    assert_refused(fixture.sign_in_with_token(rsa["RS384"].as_str().unwrap()), "Disallowed");
}

#[test]
fn missing_id_token_and_invalid_access_token_are_refused() {
    let fixture = Fixture::new();
    fixture.patch("/token", json!({"id_token": null}));
    assert_refused(fixture.sign_in(&json!({})), "no ID token");
    fixture.patch("/token", json!({"access_token": "a\nb"}));
    assert_unavailable(fixture.sign_in(&json!({})), "access token");
}

#[test]
fn user_info_of_another_subject_is_refused() {
    let fixture = Fixture::new();
    fixture.patch("/userinfo", json!({"sub": "8"}));
    assert_refused(fixture.sign_in(&json!({})), "Invalid subject");
}

#[test]
fn code_works_once_and_only_with_its_verifier() {
    let mut fixture = Fixture::new();
    let (code, other) = (fixture.code(&json!({})), fixture.code(&json!({})));
    fixture.exchange(&code).unwrap();
    assert_refused(fixture.exchange(&code), "invalid_grant");
    fixture.attempt.verifier = "w".repeat(43);
    assert_refused(fixture.exchange(&other), "invalid_grant");
    assert_eq!(fixture.requests("/token"), 3);
}

#[test]
fn discovery_must_name_the_issuer_and_use_https() {
    for (field, url, reason) in [
        ("issuer", "https://other.test", "unexpected issuer"),
        ("authorization_endpoint", "javascript:alert(1)", "HTTPS"),
        ("token_endpoint", "http://127.0.0.1/token", "HTTPS"),
        ("userinfo_endpoint", "http://id.test/userinfo", "HTTPS"),
        ("jwks_uri", "http://id.test/keys", "HTTPS"),
    ] {
        let fixture = Fixture::new();
        fixture.patch(DISCOVERY, json!({field: url}));
        assert_unavailable(fixture.url(), reason);
    }
}

#[test]
fn issuer_needs_https_except_on_loopback() {
    for url in ["https://id.test/a/", "http://localhost:1", "http://127.0.0.1", "http://[::1]:1"] {
        assert!(is_issuer(url), "{url}");
    }
    for url in [
        "id.test",
        "http://id.test",
        "http://127.0.0.1.id.test",
        "https://a:b@id.test",
        "https://id.test?a",
        "https://id.test#a",
        " https://id.test",
    ] {
        assert!(!is_issuer(url), "{url}");
    }
}

#[test]
fn discovery_is_cached_for_an_hour() {
    let fixture = Fixture::new();
    assert_eq!(fixture.requests(DISCOVERY), 0);
    for (elapsed_us, fetches) in [(0, 1), (CACHE_US - 1, 1), (1, 2)] {
        fixture.world().now_us += elapsed_us;
        fixture.url().unwrap();
        assert_eq!((fixture.requests(DISCOVERY), fixture.requests("/keys")), (fetches, fetches));
    }
}

#[test]
fn unknown_key_refetches_at_most_once_a_minute() {
    let fixture = Fixture::new();
    fixture.url().unwrap();
    fixture.world().stand_in.rotate_key();
    fixture.sign_in(&json!({})).unwrap();
    fixture.world().stand_in.rotate_key();
    fixture.world().now_us += KEY_REFETCH_US - 1;
    assert_refused(fixture.sign_in(&json!({})), "No matching key");
    assert_eq!(fixture.requests("/keys"), 2);
    fixture.world().now_us += 1;
    fixture.sign_in(&json!({})).unwrap();
}

#[test]
fn outage_is_unavailable_and_is_cached_briefly() {
    let fixture = Fixture::new();
    fixture.world().outage = Some(StatusCode::BAD_GATEWAY);
    assert_unavailable(fixture.url(), "502");
    fixture.world().outage = None;
    assert_unavailable(fixture.url(), "502");
    assert_eq!(fixture.requests(DISCOVERY), 1);
    fixture.world().now_us += FAILURE_CACHE_US;
    let code = fixture.code(&json!({}));
    fixture.world().outage = Some(StatusCode::TOO_MANY_REQUESTS);
    assert_unavailable(fixture.exchange(&code), "429");
}

#[test]
fn errors_are_bounded_and_hold_no_secrets() {
    let fixture = Fixture::new();
    fixture.patch("/token", json!({"error_description": "code SECRET is unknown"}));
    assert!(!fixture.exchange("SECRET").unwrap_err().to_string().contains("SECRET"));
    fixture.patch("/token", json!({"expires_in": "SECRET"}));
    assert!(!fixture.sign_in(&json!({})).unwrap_err().to_string().contains("SECRET"));
    fixture.patch("/token", json!({"error": "\n\u{202e}x".repeat(ERROR_CHARS_MAX)}));
    let text = fixture.exchange("").unwrap_err().to_string();
    assert!(text.len() == ERROR_CHARS_MAX && text.contains("??x"), "{text}");
    let debug = format!("{:?} {:?}", fixture.provider, fixture.attempt);
    assert!(!debug.contains(CLIENT_SECRET) && !debug.contains(&fixture.attempt.verifier));
}

#[test]
fn a_trusted_audience_is_accepted_beside_the_client() {
    Fixture::new().sign_in(&json!({"aud": [CLIENT_ID, "project"]})).unwrap();
    assert_refused(Fixture::new().sign_in(&json!({"aud": ["project"]})), "Invalid audiences");
    assert_refused(
        Fixture::new().sign_in(&json!({"aud": [CLIENT_ID, "project"], "azp": null})),
        "`azp`",
    );
}

#[test]
fn user_info_is_needed_only_for_missing_claims() {
    let fixture = Fixture::new();
    let sign_in = |claims| {
        let token =
            fixture.world().stand_in.sign(patched(payload(), &claims).to_string().as_bytes());
        fixture.patch("/token", json!({"id_token": token, "access_token": "refused"}));
        fixture.sign_in(&json!({}))
    };
    sign_in(json!({"preferred_username": "ann", "name": "Ann", "teams": []})).unwrap();
    assert_eq!(fixture.requests("/userinfo"), 0);
    assert_eq!(sign_in(json!({"preferred_username": "ann", "teams": []})).unwrap().name, None);
    assert_unavailable(sign_in(json!({"preferred_username": "ann"})), "UserInfo");
}
