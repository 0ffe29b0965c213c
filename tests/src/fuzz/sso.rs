//! Fuzz targets for single sign-on: the provider's responses, tickets, and derived names.

use std::sync::{Arc, LazyLock, Mutex};

use axum::http::{Request, Response, StatusCode};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use chat::limits;
use engine::{
    seal::{Purpose, SealKey},
    service::sso::{is_ticket, names},
};
use futures_util::{FutureExt as _, future::BoxFuture};
use oidc::{Attempt, ERROR_CHARS_MAX, HttpClient, OidcError, Person, Provider, Settings};
use serde_json::json;
use sso_provider::{CLIENT_ID, CLIENT_SECRET, StandIn, json_response};

use super::Target;

const ISSUER: &str = "https://id.test";
const NOW_S: u64 = 1_800_000_000;
/// The first byte of an input selects one of these to replace. `/id-token` is the payload of a correctly signed token.
const PARTS: [&str; 5] =
    ["/.well-known/openid-configuration", "/keys", "/token", "/id-token", "/userinfo"];

/// A whole sign-in in which one response of the provider is the input.
pub(super) const PROVIDER: Target = Target {
    name: "sso_provider",
    run: |bytes| {
        let Some((part, body)) = bytes.split_first() else { return false };
        match sign_in(PARTS[usize::from(*part) % PARTS.len()], body) {
            Ok(person) => check_names(&person),
            Err(error) => {
                let text = error.to_string();
                assert!(text.len() <= ERROR_CHARS_MAX && !text.contains(char::is_control));
                // The response was parsed, and failed a check.
                matches!(error, OidcError::Refused(_))
            }
        }
    },
    seeds: provider_seeds,
    allocation_max: |len| 256 * len + 262_144,
    rounds: 400,
};

struct Replacing {
    stand_in: Arc<Mutex<StandIn>>,
    part: &'static str,
    body: Vec<u8>,
}

impl HttpClient for Replacing {
    fn send(
        &self,
        request: Request<Vec<u8>>,
    ) -> BoxFuture<'static, Result<Response<Vec<u8>>, String>> {
        let mut stand_in = self.stand_in.lock().expect("no request has panicked");
        let response = match request.uri().path() {
            path if path == self.part => json_response(StatusCode::OK, self.body.clone()),
            "/token" if self.part == "/id-token" => {
                json_response(StatusCode::OK, token_response(&stand_in.sign(&self.body)).into())
            }
            "/userinfo" if self.part == "/id-token" => {
                json_response(StatusCode::OK, br#"{"sub":"7"}"#.into())
            }
            _ => stand_in.handle(&request, NOW_S),
        };
        async { Ok(response) }.boxed()
    }
}

fn sign_in(part: &'static str, body: &[u8]) -> Result<Person, OidcError> {
    let stand_in = Arc::new(Mutex::new(StandIn::new(ISSUER)));
    let [issuer, client_id, groups_claim] = [ISSUER, CLIENT_ID, "groups"].map(str::to_owned);
    let provider = Provider::new(
        Settings {
            issuer,
            client_id,
            scopes: Vec::new(),
            groups_claim,
            trusted_audiences: Vec::new(),
            quirks: None,
        },
        CLIENT_SECRET.to_owned(),
        Box::new(Replacing { stand_in: Arc::clone(&stand_in), part, body: body.to_vec() }),
        Box::new(|| NOW_S * limits::SECOND_US),
    )?;
    let attempt = Attempt {
        state: "state".to_owned(),
        nonce: "nonce".to_owned(),
        verifier: "v".repeat(43),
        redirect_uri: "https://chat.test/sso/callback".to_owned(),
        started_us: NOW_S * limits::SECOND_US,
        is_fresh_login: true,
    };
    let flow = async {
        let url = provider.authorization_url(&attempt, None).await?;
        // A changed discovery document may lead anywhere.
        let code = if part == PARTS[0] {
            String::new()
        } else {
            stand_in.lock().expect("no panic").authorize(&url, json!({"sub": "7"})).code
        };
        provider.exchange(&attempt, &code).await
    };
    flow.now_or_never().expect("nothing waits")
}

fn token_response(id_token: &str) -> String {
    json!({"token_type": "Bearer", "access_token": "a", "expires_in": 60, "id_token": id_token})
        .to_string()
}

fn provider_seeds() -> Vec<Vec<u8>> {
    let request = Request::get(PARTS[0]).body(Vec::new()).expect("a request");
    let discovery = StandIn::new(ISSUER).handle(&request, NOW_S).into_body();
    let number = URL_SAFE_NO_PAD.encode([0xa5; 32]);
    let keys = json!({"keys": [
        {"kty": "EC", "crv": "P-256", "kid": "1", "x": number, "y": number},
        {"kty": "RSA", "alg": "RS256", "use": "sig", "n": number, "e": "AQAB"},
    ]});
    let claims = json!({
        "iss": ISSUER, "sub": "7", "aud": [CLIENT_ID], "azp": CLIENT_ID, "nonce": "nonce",
        "iat": NOW_S, "exp": NOW_S + 60, "auth_time": NOW_S, "name": "Ann Lee", "groups": ["staff"],
    });
    let jwt = [r#"{"alg":"ES256","kid":"1"}"#, &claims.to_string(), &"s".repeat(64)];
    let token = token_response(&jwt.map(|part| URL_SAFE_NO_PAD.encode(part)).join("."));
    let info = json!({
        "sub": "7", "preferred_username": "ann", "email": "ann@example.org", "email_verified": "true",
        "name#de": "Änne", "updated_at": "2026-01-01T00:00:00Z", "groups": "staff",
    });
    let [keys, claims, info] = [keys, claims, info].map(|value| value.to_string().into_bytes());
    let bodies = [discovery, keys, token.into(), claims, info];
    (0..).zip(bodies).map(|(part, body)| [vec![part], body].concat()).collect()
}

/// The claims `preferred_username`, `email` and `name`, separated by `|`.
pub(super) const NAMES: Target = Target {
    name: "sso_names",
    run: |bytes| {
        let text = String::from_utf8_lossy(bytes);
        let mut claims = text.splitn(3, '|').map(str::to_owned);
        let (preferred_username, email, name) = (claims.next(), claims.next(), claims.next());
        check_names(&Person { preferred_username, email, name, ..Person::default() })
    },
    seeds: || ["Ann.Lee|ann@example.org|Ann Lee", "|@| Zoë\tGroß ﷺ"].map(Vec::from).to_vec(),
    allocation_max: |len| 256 * len + 65_536,
    rounds: 5_000,
};

fn check_names(person: &Person) -> bool {
    assert!(limits::is_name(&names::username(person)));
    assert_eq!(limits::display_name(&names::display_name(person)), Ok(()));
    true
}

/// A ticket, as text, as the bytes under its base64, and as the content under its seal.
pub(super) const TICKET: Target = Target {
    name: "sso_ticket",
    run: |bytes| {
        static KEY: LazyLock<SealKey> = LazyLock::new(SealKey::generate);
        for forged in [&*String::from_utf8_lossy(bytes), &URL_SAFE_NO_PAD.encode(bytes)] {
            assert!(!is_ticket(forged, &KEY));
        }
        let Ok(sealed) = KEY.seal(Purpose::SsoTicket, bytes) else { return false };
        let sealed = postcard::to_vec(&sealed).expect("a sealed value can be encoded");
        is_ticket(&URL_SAFE_NO_PAD.encode(sealed), &KEY)
    },
    seeds: || {
        // The expiry, request id and secret, then either step.
        let head = [&[100][..], &[7; 16], &[8; 32]].concat();
        let callback = b"\0\x01s\x01n\x01v\x03uri\x01\0\x01\x02\x03\x04".to_vec();
        let second_factor = [&[1][..], &[9; 32], &[0, 5], &[6; 12]].concat();
        [callback, second_factor].map(|step| [head.clone(), step].concat()).to_vec()
    },
    allocation_max: |len| 64 * len + 65_536,
    rounds: 5_000,
};
