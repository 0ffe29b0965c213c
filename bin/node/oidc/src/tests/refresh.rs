//! Requests for refresh tokens, and the responses that do and do not refuse a person.

use super::*;

const INVALID_GRANT: (u16, &str) = (400, r#"{"error":"invalid_grant"}"#);
const INVALID_REQUEST: (u16, &str) = (400, r#"{"error":"invalid_request"}"#);
const INACTIVE: (u16, &str) = (200, r#"{"active":false}"#);
const EMPTY: (u16, &str) = (400, "");

impl Fixture {
    fn offline_url(&self, prompt_consent: bool) -> String {
        let offline = Some(OfflineAccess { prompt_consent });
        self.provider.authorization_url(&self.attempt, offline).now_or_never().unwrap().unwrap()
    }

    /// Signs in subject 7, who is in the group `staff`.
    fn refresh_token(&self) -> RefreshToken {
        let (url, claims) = (self.offline_url(true), json!({"sub": "7", "teams": ["staff"]}));
        let code = self.world().stand_in.authorize(&url, claims).code;
        self.exchange(&code).unwrap().refresh_token.unwrap()
    }

    fn refresh(&self, token: &RefreshToken) -> Result<Option<Refreshed>, OidcError> {
        self.provider.refresh(token, true).now_or_never().unwrap()
    }

    /// Whether these responses, all of which must be requested, refuse the person. Otherwise they must be an error.
    fn is_refusal(&self, responses: &[(u16, &'static str)]) -> bool {
        let token = self.refresh_token();
        self.world().script.extend(responses);
        let result = self.refresh(&token);
        assert!(self.world().script.is_empty(), "{responses:?}");
        assert!(!matches!(result, Ok(Some(_))), "{responses:?}");
        result.is_ok()
    }
}

fn parameter(url: &str, name: &str) -> Option<String> {
    let url = openidconnect::url::Url::parse(url).unwrap();
    url.query_pairs().find(|(key, _)| key == name).map(|(_, value)| value.into_owned())
}

#[test]
fn offline_access_and_consent_are_requested_only_on_demand() {
    let mut fixture = Fixture::new();
    let request = |url: String| (parameter(&url, "scope").unwrap(), parameter(&url, "prompt"));
    let scope = "openid email offline_access".to_owned();
    assert_eq!(request(fixture.url().unwrap()), ("openid email".into(), None));
    assert_eq!(fixture.sign_in(&json!({})).unwrap().refresh_token, None);
    assert_eq!(request(fixture.offline_url(true)), (scope.clone(), Some("consent".into())));
    fixture.provider.settings.scopes.push("offline_access".into());
    assert_eq!(request(fixture.offline_url(false)), (scope, None));
}

#[test]
fn unlisted_scope_is_sent_only_to_lemonldap() {
    let mut fixture = Fixture::new();
    fixture.patch(DISCOVERY, json!({"scopes_supported": ["openid", "email"]}));
    let url = fixture.offline_url(true);
    assert_eq!(parameter(&url, "scope").unwrap(), "openid email");
    assert_eq!(parameter(&url, "access_type").unwrap(), "offline");
    fixture.provider.settings.quirks = Some(Quirks::LemonLdap);
    assert!(fixture.offline_url(true).contains("offline_access"));
}

#[test]
fn token_rotates_until_the_person_is_removed() {
    let fixture = Fixture::new();
    let first = fixture.refresh_token();
    assert!(!format!("{first:?}").contains(&first.0));
    let second = fixture.refresh(&first).unwrap().unwrap().successor.unwrap();
    assert!(fixture.refresh(&first).unwrap().is_none(), "a token works once");
    let third = fixture.refresh(&second).unwrap().unwrap().successor.unwrap();
    fixture.world().stand_in.people.clear();
    assert!(fixture.refresh(&third).unwrap().is_none());
}

#[test]
fn same_or_missing_token_is_no_successor() {
    for is_missing in [false, true] {
        let fixture = Fixture::new();
        let token = fixture.refresh_token();
        fixture.patch("/token", json!({"refresh_token": (!is_missing).then_some(&token.0)}));
        assert_eq!(fixture.refresh(&token).unwrap().unwrap().successor, None);
    }
}

#[test]
fn outage_and_client_errors_refuse_nobody() {
    let fixture = Fixture::new();
    assert!(fixture.is_refusal(&[INVALID_GRANT]));
    for response in [
        (401, r#"{"error":"invalid_client"}"#),
        (401, r#"{"error":"access_denied"}"#),
        (400, r#"{"error":"unauthorized_client"}"#),
        (400, r#"{"error":"temporarily_unavailable"}"#),
        INVALID_REQUEST,
        EMPTY,
        (401, ""),
        (403, "<html>Forbidden</html>"),
        (200, "<html>Maintenance</html>"),
        (429, INVALID_GRANT.1),
        (503, INVALID_GRANT.1),
    ] {
        assert!(!fixture.is_refusal(&[response]), "{response:?}");
    }
}

#[test]
fn empty_response_refuses_only_if_introspection_confirms_it() {
    let fixture = Fixture::new();
    fixture.patch(DISCOVERY, json!({"introspection_endpoint": format!("{ISSUER}/introspect")}));
    assert!(fixture.is_refusal(&[EMPTY, INACTIVE]));
    for response in [(200, r#"{"active":true}"#), (200, "{}"), (401, ""), (500, INACTIVE.1)] {
        assert!(!fixture.is_refusal(&[EMPTY, response]), "{response:?}");
    }

    let fixture = Fixture::new();
    fixture.patch(DISCOVERY, json!({"introspection_endpoint": "http://id.test/introspect"}));
    assert!(!fixture.is_refusal(&[EMPTY]));
    assert_eq!(fixture.requests("/introspect"), 0, "secrets are not sent in plaintext");
}

#[test]
fn lemonldap_refuses_only_by_deleting_the_token() {
    let mut fixture = Fixture::new();
    fixture.provider.settings.quirks = Some(Quirks::LemonLdap);
    assert!(fixture.is_refusal(&[INVALID_GRANT, INVALID_REQUEST]));
    assert!(!fixture.is_refusal(&[INVALID_GRANT, INVALID_GRANT]));
    assert!(!fixture.is_refusal(&[INVALID_REQUEST]));
}

#[test]
fn groups_come_from_the_id_token_and_then_from_user_info() {
    let fixture = Fixture::new();
    let groups = |id_token: Value, info: Value| {
        fixture.world().patches.clear();
        let token = fixture.refresh_token();
        fixture.world().stand_in.people.insert("7".into(), patched(json!({"sub": "7"}), &info));
        fixture.patch("/token", json!({"id_token": id_token}));
        fixture
            .refresh(&token)
            .unwrap()
            .unwrap()
            .groups
            .unwrap()
            .unwrap_or_else(|| vec!["no claim".to_owned()])
    };
    let signed = |claims: Value| {
        json!(fixture.world().stand_in.sign(patched(payload(), &claims).to_string().as_bytes()))
    };
    assert_eq!(groups(signed(json!({"teams": ["a"]})), json!({"teams": ["b"]})), ["a"]);
    assert_eq!(groups(signed(json!({})), json!({"teams": ["b"]})), ["b"]);
    assert_eq!(groups(Value::Null, json!({"teams": "b"})), ["b"]);
    assert_eq!(groups(Value::Null, json!({})), ["no claim"]);
    assert_eq!(groups(Value::Null, json!({"teams": []})), [""; 0]);
}

#[test]
fn unknown_groups_are_an_error_and_keep_the_successor() {
    for (path, patch) in [
        ("/token", json!({"access_token": "unknown to UserInfo"})),
        (
            "/token",
            json!({"id_token": StandIn::new(ISSUER).sign(payload().to_string().as_bytes())}),
        ),
    ] {
        let fixture = Fixture::new();
        let token = fixture.refresh_token();
        fixture.patch(path, patch);
        let refreshed = fixture.refresh(&token).unwrap().unwrap();
        refreshed.groups.unwrap_err();
        let successor = refreshed.successor.unwrap();
        let refreshed = fixture.provider.refresh(&successor, false).now_or_never().unwrap();
        assert_eq!(refreshed.unwrap().unwrap().groups, Ok(None), "they are not needed");
    }
}

#[test]
fn a_policy_refuses_a_person_and_so_does_a_token_that_dex_has_revoked() {
    let mut fixture = Fixture::new();
    assert!(fixture.is_refusal(&[(400, r#"{"error":"interaction_required"}"#)]));
    assert!(fixture.is_refusal(&[(403, r#"{"error":"access_denied"}"#)]));
    fixture.provider.settings.quirks = Some(Quirks::Dex);
    assert!(fixture.is_refusal(&[INVALID_REQUEST]) && fixture.is_refusal(&[INVALID_GRANT]));
    assert!(!fixture.is_refusal(&[(500, INVALID_REQUEST.1)]));
}

#[test]
fn a_lost_response_differs_from_the_providers_own_errors() {
    let fixture = Fixture::new();
    let token = fixture.refresh_token();
    for (status, is_lost) in [(0, true), (502, true), (504, true), (500, false), (503, false)] {
        fixture.world().script.push_back((status, "timed out"));
        let error = fixture.refresh(&token).unwrap_err();
        assert_eq!(matches!(error, OidcError::Lost(_)), is_lost, "{status}: {error}");
    }
}
