//! The OpenAPI document matches the API.

use std::{
    collections::{BTreeMap, BTreeSet},
    env, fs,
};

use reqwest::{Method, StatusCode};
use serde_json::Value;

use super::{
    super::{
        api, error, openapi,
        parsers::{PARSERS, RequestPart},
    },
    harness::Node,
};

/// Visits every value in the document, with its JSON pointer.
fn walk<'a>(value: &'a Value, at: &str, visit: &mut impl FnMut(&str, &'a Value)) {
    visit(at, value);
    let children: Vec<(String, &Value)> = match value {
        Value::Object(object) => object.iter().map(|(key, value)| (key.clone(), value)).collect(),
        Value::Array(items) => {
            items.iter().enumerate().map(|(index, value)| (index.to_string(), value)).collect()
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Vec::new(),
    };
    for (key, child) in children {
        walk(child, &format!("{at}/{key}"), visit);
    }
}

/// Returns the method, path and definition of every operation.
fn operations(document: &Value) -> Vec<(&str, &str, &Value)> {
    let paths = document["paths"].as_object().unwrap().iter();
    paths
        .flat_map(|(path, item)| {
            let methods = item.as_object().unwrap().iter();
            methods.map(move |(method, operation)| (method.as_str(), path.as_str(), operation))
        })
        .collect()
}

#[test]
fn document_has_exactly_the_served_routes() {
    let document = openapi::document();
    let described: BTreeSet<_> =
        operations(&document).into_iter().map(|(method, path, _)| (method, path)).collect();
    let served: BTreeSet<_> = api::rows().collect();
    assert_eq!(described, served);
    assert_eq!(served.len(), api::rows().count(), "no route is listed twice");
}

#[test]
fn every_body_and_frame_has_a_listed_parser() {
    let document = openapi::document();
    let mut described = BTreeSet::from(["Hello", "ClientFrame"]);
    for (_, _, operation) in operations(&document) {
        let schema = &operation["requestBody"]["content"]["application/json"]["schema"]["$ref"];
        described.extend(schema.as_str().and_then(|reference| reference.rsplit('/').next()));
    }
    // `SendRequestId` only recovers the id from a malformed frame, and is not documented.
    let is_documented = |name: &&str| *name != "Named";
    let of_json =
        PARSERS.iter().filter(|one| matches!(one.part, RequestPart::Body | RequestPart::Frame));
    assert_eq!(
        of_json.map(|one| one.name).filter(is_documented).collect::<BTreeSet<_>>(),
        described
    );
}

#[test]
fn every_reference_resolves() {
    let document = openapi::document();
    let mut referred = BTreeSet::new();
    walk(&document, "", &mut |at, value| {
        if let Some(reference) = value.get("$ref").and_then(Value::as_str) {
            let target = document.pointer(reference.strip_prefix('#').unwrap());
            assert!(target.is_some(), "{at} refers to {reference}");
            referred.insert(reference.to_owned());
        }
    });
    for kind in ["parameters", "headers"] {
        for name in document["components"][kind].as_object().unwrap().keys() {
            let reference = format!("#/components/{kind}/{name}");
            assert!(referred.contains(&reference), "{reference} is used");
        }
    }
    for frame in ["Hello", "ClientFrame", "ServerFrame"] {
        assert!(document["components"]["schemas"][frame].is_object(), "{frame}");
    }
}

#[test]
fn every_operation_is_fully_documented() {
    let document = openapi::document();
    assert_eq!(document["openapi"], "3.1.0");
    assert_eq!(document["info"]["version"], env!("CARGO_PKG_VERSION"));
    let mut ids = BTreeMap::new();
    for (method, path, operation) in operations(&document) {
        let at = format!("{method} {path}");
        let id = operation["operationId"].as_str().unwrap();
        assert_eq!(ids.insert(id, at.clone()), None, "{at}: the operation id {id} is unique");
        assert!(operation["summary"].as_str().is_some_and(|text| !text.is_empty()), "{at}");
        assert!(operation["tags"][0].is_string(), "{at}");
        let parameters: Vec<_> = operation["parameters"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|parameter| parameter["in"] == "path")
            .map(|parameter| format!("{{{}}}", parameter["name"].as_str().unwrap()))
            .collect();
        let in_path: Vec<_> = path.split('/').filter(|part| part.starts_with('{')).collect();
        assert_eq!(parameters, in_path, "{at}");
        let responses = operation["responses"].as_object().unwrap();
        assert!(responses.keys().any(|status| status.as_str() < "400"), "{at}");
        for (status, response) in responses {
            let mut response = response;
            if let Some(reference) = response["$ref"].as_str() {
                response = document.pointer(reference.strip_prefix('#').unwrap()).unwrap();
            }
            assert!(response["description"].is_string(), "{at} {status}");
            let has_content = response["content"].is_object();
            assert_eq!(
                has_content,
                !matches!(status.as_str(), "101" | "204" | "303"),
                "{at} {status}"
            );
            for header in ["Holdfast-Index", "Holdfast-Time"] {
                assert!(response["headers"][header].is_object(), "{at} {status}");
            }
        }
        for status in ["400", "403", "503"] {
            assert!(responses.contains_key(status), "{at} {status}");
        }
        let is_write = !matches!(method, "get" | "options");
        assert_eq!(responses.contains_key("504"), is_write, "{at}");
        let open = [
            "/healthz",
            "/readyz",
            "/v1/openapi.json",
            "/v1/register",
            "/v1/login",
            "/v1/reset",
            "/v1/reset/request",
            "/v1/email/unsubscribe/{token}",
            "/v1/setup",
            "/v1/ldap/login",
            "/v1/sso/start",
            "/v1/sso/finish",
            "/v1/sso/verify",
            "/v1/files/{id}/download",
            "/v1/export/download",
        ];
        let is_open = open.contains(&path) || method == "options" || at == "post /v1/hooks/{id}";
        assert_eq!(operation["security"].is_null(), !is_open && path != "/v1/events", "{at}");
    }
}

#[test]
fn read_parameters_and_their_errors_are_documented() {
    let document = openapi::document();
    let (mut of_a_past, mut windows) = (0, 0);
    for (method, path, operation) in operations(&document) {
        for parameter in operation["parameters"].as_array().unwrap() {
            let about = parameter["description"].as_str().unwrap_or_default();
            if parameter["name"] == "Holdfast-At-Index" {
                assert!(operation["responses"]["404"].is_object(), "{method} {path}");
                assert!(about.contains("404 `index_gone`"), "{about}");
                of_a_past += 1;
            } else if path.ends_with("/messages") && parameter["in"] == "query" {
                let is_window =
                    ["before", "after", "around"].iter().any(|name| parameter["name"] == *name);
                assert_eq!(about.contains("Use only one of"), is_window, "{about}");
                windows += usize::from(is_window);
            }
        }
    }
    assert!(of_a_past > 5 && windows == 6, "{of_a_past} {windows}");
}

#[test]
fn documented_limits_match_the_enforced_ones() {
    let document = openapi::document();
    let schemas = &document["components"]["schemas"];
    assert_eq!(schemas["Name"]["maxLength"], chat::limits::NAME_BYTES_MAX);
    assert_eq!(schemas["Text"]["maxLength"], chat::limits::TEXT_BYTES_MAX);
    assert_eq!(schemas["Password"]["minLength"], chat::limits::PASSWORD_CHARS_MIN);
    assert_eq!(schemas["Limit"]["maximum"], chat::limits::PAGE_MAX);
    assert_eq!(schemas["Limit"]["default"], chat::limits::PAGE_DEFAULT);
    for body in ["Register", "Login", "CreateChannel", "Invite", "SendMessage", "Mark"] {
        assert_eq!(schemas[body]["additionalProperties"], false, "{body}");
    }
}

#[test]
fn every_error_code_is_documented_and_unique() {
    let document = openapi::document();
    let described = &document["components"]["schemas"]["ErrorObject"]["properties"]["code"]["enum"];
    let described: Vec<_> =
        described.as_array().unwrap().iter().map(|code| code.as_str().unwrap()).collect();
    let rejections: Vec<_> = error::rejections().collect();
    assert!(rejections.len() > 30, "all rejections are found: {rejections:?}");
    let mut meanings = BTreeSet::new();
    for code in rejections.iter().map(|rejection| rejection.code()) {
        assert!(meanings.insert(code), "{code} belongs to one rejection");
        assert!(described.contains(&code), "{code}");
    }
    for (code, status) in error::NODE_CODES {
        // An internal error that no client can cause is also reported as `malformed`.
        assert!(*code == "malformed" || meanings.insert(code), "{code} belongs to one error");
        assert!(described.contains(code), "{code}");
        assert!(error::STATUSES.iter().any(|(known, _)| known == status), "{code}");
    }
    assert_eq!(described.len(), meanings.len());
    for rejection in rejections {
        let api_error = error::ApiError::from(rejection);
        let status = api_error.status.as_u16();
        assert!(error::STATUSES.iter().any(|(known, _)| *known == status), "{rejection}");
    }
}

#[test]
fn served_document_matches_the_generated_one() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/src/openapi/document.json");
    let generated = format!("{:#}\n", openapi::document());
    if env::var_os("HOLDFAST_REWRITE").is_some() {
        fs::write(path, &generated).unwrap();
    }
    let committed = fs::read_to_string(path).unwrap();
    assert!(committed == generated, "rerun this test with HOLDFAST_REWRITE=1, then rebuild");
}

#[tokio::test]
async fn document_is_served_without_a_token() {
    let node = Node::start();
    let response = node.call(Method::GET, "/v1/openapi.json", None, None).await;
    assert_eq!(response.status, StatusCode::OK);
    assert_eq!(response.header("content-type"), "application/json");
    assert_eq!(response.json, openapi::document());
}
