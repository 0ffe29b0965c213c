//! A stand-in provider without I/O. It signs with `ring`, so it shares no code with the client's verification.

use std::collections::BTreeMap;

use base64::{
    Engine as _,
    engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD},
};
use http::{Request, Response, StatusCode, header};
use ring::{
    digest::{SHA256, digest},
    rand::{SystemRandom, generate},
    signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _},
};
use serde_json::{Value, json};
use url::{Url, form_urlencoded};

/// The only client that the provider knows.
pub const CLIENT_ID: &str = "holdfast";
/// The secret of that client.
pub const CLIENT_SECRET: &str = "stand-in-client-secret-7f3a91c2";

type Parameters = BTreeMap<String, String>;

/// The provider's state.
#[derive(Debug)]
pub struct StandIn {
    issuer: String,
    key: EcdsaKeyPair,
    key_id: String,
    /// The authorization request and the claims of each unused code.
    codes: BTreeMap<String, (Parameters, Value)>,
    /// The claims of each access token.
    access_tokens: BTreeMap<String, Value>,
    /// The subject of each unused refresh token.
    refresh_tokens: BTreeMap<String, String>,
    /// The current claims of each subject that has a refresh token. Removing one disables the person.
    /// Null claims fail the check, as Dex does for a deleted person.
    pub people: BTreeMap<String, Value>,
    /// Every code and token that was issued.
    pub issued: Vec<String>,
    /// The path of every request.
    pub requests: Vec<String>,
}

/// The query of the redirect back to the client.
#[derive(Clone, Debug)]
pub struct Callback {
    /// The authorization code.
    pub code: String,
    /// The client's state.
    pub state: String,
}

impl StandIn {
    /// Creates a provider. The issuer must have no path.
    #[must_use]
    pub fn new(issuer: &str) -> Self {
        Self {
            issuer: issuer.to_owned(),
            key: new_key(),
            key_id: random_text(),
            codes: BTreeMap::new(),
            access_tokens: BTreeMap::new(),
            refresh_tokens: BTreeMap::new(),
            people: BTreeMap::new(),
            issued: Vec::new(),
            requests: Vec::new(),
        }
    }

    /// Replaces the signing key.
    pub fn rotate_key(&mut self) {
        (self.key, self.key_id) = (new_key(), random_text());
    }

    /// Signs a person in at an authorization URL. `claims` is an object with at least `sub`, and is returned as
    /// UserInfo. The ID token has only the subject, and any of `claims` that replace its own.
    ///
    /// # Panics
    /// The URL is not a valid authorization request.
    pub fn authorize(&mut self, url: &str, claims: Value) -> Callback {
        let url = Url::parse(url).expect("an authorization URL");
        let request: Parameters = url.query_pairs().into_owned().collect();
        assert_eq!(url.as_str().split('?').next(), Some(&*format!("{}/authorize", self.issuer)));
        assert_eq!(request["client_id"], CLIENT_ID);
        assert_eq!(request["response_type"], "code");
        assert_eq!(request["code_challenge_method"], "S256");
        assert!(request["scope"].split(' ').any(|scope| scope == "openid"));
        let callback = Callback { code: random_text(), state: request["state"].clone() };
        self.issued.push(callback.code.clone());
        self.codes.insert(callback.code.clone(), (request, claims));
        callback
    }

    /// Responds to a request of the client.
    pub fn handle(&mut self, request: &Request<Vec<u8>>, now_s: u64) -> Response<Vec<u8>> {
        let path = request.uri().path();
        self.requests.push(path.to_owned());
        let authorization = request.headers().get(header::AUTHORIZATION);
        let authorization = authorization.and_then(|value| value.to_str().ok()).unwrap_or_default();
        let result = match path {
            "/.well-known/openid-configuration" => Ok(self.discovery()),
            "/keys" => Ok(self.keys()),
            "/token" => self.token(authorization, request.body(), now_s),
            "/userinfo" => authorization
                .strip_prefix("Bearer ")
                .and_then(|token| self.access_tokens.get(token).cloned())
                .ok_or("invalid_token"),
            _ => Err("invalid_request"),
        };
        match result {
            Ok(body) => json_response(StatusCode::OK, body.to_string().into()),
            Err(error) => {
                json_response(StatusCode::BAD_REQUEST, json!({"error": error}).to_string().into())
            }
        }
    }

    /// Signs a JWT with the current key.
    ///
    /// # Panics
    /// The system's random number generator fails.
    #[must_use]
    pub fn sign(&self, payload: &[u8]) -> String {
        let header = json!({"alg": "ES256", "kid": self.key_id}).to_string();
        let message =
            [header.as_bytes(), payload].map(|part| URL_SAFE_NO_PAD.encode(part)).join(".");
        let signature =
            self.key.sign(&SystemRandom::new(), message.as_bytes()).expect("randomness");
        format!("{message}.{}", URL_SAFE_NO_PAD.encode(signature))
    }

    fn discovery(&self) -> Value {
        let issuer = &self.issuer;
        json!({
            "issuer": issuer,
            "authorization_endpoint": format!("{issuer}/authorize"),
            "token_endpoint": format!("{issuer}/token"),
            "userinfo_endpoint": format!("{issuer}/userinfo"),
            "jwks_uri": format!("{issuer}/keys"),
            "response_types_supported": ["code"],
            "subject_types_supported": ["public"],
            "id_token_signing_alg_values_supported": ["ES256", "RS256", "RS384", "HS256", "none"],
        })
    }

    fn keys(&self) -> Value {
        // An uncompressed point: a tag byte, then both coordinates.
        let (x, y) = self.key.public_key().as_ref()[1..].split_at(32);
        let [x, y] = [x, y].map(|coordinate| URL_SAFE_NO_PAD.encode(coordinate));
        json!({"keys": [{"kty": "EC", "crv": "P-256", "use": "sig", "kid": self.key_id, "x": x, "y": y}]})
    }

    fn token(
        &mut self,
        authorization: &str,
        body: &[u8],
        now_s: u64,
    ) -> Result<Value, &'static str> {
        let form: Parameters = form_urlencoded::parse(body).into_owned().collect();
        let field = |name: &str| form.get(name).map_or("", String::as_str);
        let basic = format!("Basic {}", STANDARD.encode(format!("{CLIENT_ID}:{CLIENT_SECRET}")));
        if authorization != basic && field("client_secret") != CLIENT_SECRET {
            return Err("invalid_client");
        }
        if field("grant_type") == "refresh_token" {
            let subject =
                self.refresh_tokens.remove(field("refresh_token")).ok_or("invalid_grant")?;
            let claims = self.people.get(&subject).cloned().ok_or("invalid_grant")?;
            if claims.is_null() {
                self.refresh_tokens.insert(field("refresh_token").to_owned(), subject);
                return Err("server_error");
            }
            return Ok(self.issue(claims, None, true, now_s));
        }
        let (request, claims) = self.codes.remove(field("code")).ok_or("invalid_grant")?;
        let challenge = URL_SAFE_NO_PAD.encode(digest(&SHA256, field("code_verifier").as_bytes()));
        if request["code_challenge"] != challenge
            || request["redirect_uri"] != field("redirect_uri")
        {
            return Err("invalid_grant");
        }
        let is_offline = request["scope"].contains("offline_access")
            && request.get("prompt").is_some_and(|it| it == "consent");
        Ok(self.issue(claims, Some(&request["nonce"]), is_offline, now_s))
    }

    /// Issues tokens. A refresh token works once.
    fn issue(&mut self, claims: Value, nonce: Option<&str>, is_offline: bool, now_s: u64) -> Value {
        let mut payload = json!({
            "iss": self.issuer, "sub": "", "aud": CLIENT_ID, "azp": CLIENT_ID, "nonce": nonce,
            "iat": now_s, "exp": now_s + 300, "auth_time": now_s,
        });
        for (name, value) in claims.as_object().into_iter().flatten() {
            if let Some(own) = payload.get_mut(name) {
                own.clone_from(value);
            }
        }
        let (id_token, access_token) = (self.sign(payload.to_string().as_bytes()), random_text());
        self.issued.extend([id_token.clone(), access_token.clone()]);
        let mut tokens =
            json!({"token_type": "Bearer", "access_token": access_token, "id_token": id_token});
        if is_offline {
            let (token, subject) =
                (random_text(), claims["sub"].as_str().unwrap_or_default().to_owned());
            tokens["refresh_token"] = json!(token);
            self.issued.push(token.clone());
            self.refresh_tokens.insert(token, subject.clone());
            self.people.insert(subject, claims.clone());
        }
        self.access_tokens.insert(access_token, claims);
        tokens
    }
}

/// Builds a response with a JSON content type.
#[must_use]
pub fn json_response(status: StatusCode, body: Vec<u8>) -> Response<Vec<u8>> {
    let mut response = Response::new(body);
    *response.status_mut() = status;
    let json = header::HeaderValue::from_static("application/json");
    response.headers_mut().insert(header::CONTENT_TYPE, json);
    response
}

fn new_key() -> EcdsaKeyPair {
    let (algorithm, random) = (&ECDSA_P256_SHA256_FIXED_SIGNING, SystemRandom::new());
    let document = EcdsaKeyPair::generate_pkcs8(algorithm, &random).expect("randomness");
    EcdsaKeyPair::from_pkcs8(algorithm, document.as_ref(), &random).expect("a generated key")
}

fn random_text() -> String {
    URL_SAFE_NO_PAD.encode(generate::<[u8; 24]>(&SystemRandom::new()).expect("randomness").expose())
}
