//! The limits in the `OpenAPI` schemas are the limits that the node enforces.

use std::collections::BTreeSet;

use reqwest::{Method, RequestBuilder};
use serde_json::{Value, json};

use super::{
    super::openapi,
    files::{png, upload},
    harness::{Node, OWNER_TOKEN, PASSWORD, TestResponse},
};

/// The body fields that are probed: the operation, the field, and the rest of a valid body.
const FIELDS: &[(&str, &str, &str)] = &[
    ("post /v1/admin/cluster/nodes", "node", r#"{"peer":"b.test:1","client":"https://b.test:2"}"#),
    ("post /v1/admin/cluster/nodes/{node}/replace", "disk", "{}"),
    ("post /v1/admin/cluster/settings", "dead_after_ms", "{}"),
    ("post /v1/admin/cluster/settings", "solo_after_ms", "{}"),
    ("post /v1/admin/cluster/settings", "min_copies", "{}"),
    ("post /v1/admin/export", "from", "{}"),
    ("post /v1/admin/export", "channels", "{}"),
    ("post /v1/admin/export/ticket", "from", "{}"),
    ("post /v1/admin/export/ticket", "channels", "{}"),
    ("patch /v1/admin/files", "file_bytes", "{}"),
    ("patch /v1/admin/files", "all_bytes", "{}"),
    ("patch /v1/admin/files", "retention", "{}"),
    ("post /v1/admin/invites", "uses", "{}"),
    ("post /v1/admin/invites", "expires_in", "{}"),
    ("post /v1/admin/invites", "channels", "{}"),
    ("post /v1/admin/invites/email", "expires_in", r#"{"to":"ann@example.org"}"#),
    ("post /v1/admin/invites/email", "channels", r#"{"to":"ann@example.org"}"#),
    ("post /v1/admin/claim-links/email", "recipients", "{}"),
    ("patch /v1/admin/settings", "erase_within", "{}"),
    ("patch /v1/admin/settings", "undo_within", "{}"),
    ("patch /v1/admin/settings", "name", "{}"),
    ("patch /v1/admin/settings", "retention", "{}"),
    ("post /v1/admin/claim-links", "users", "{}"),
    ("post /v1/import/steps", "steps", r#"{"import":"1","first":0}"#),
    ("post /v1/import/steps", "origins", r#"{"import":"1","first":0,"steps":[]}"#),
    ("post /v1/import/profiles", "profiles", "{}"),
    ("post /v1/channels", "name", "{}"),
    ("patch /v1/channels/{name}", "retention", "{}"),
    ("patch /v1/channels/{name}", "topic", "{}"),
    ("post /v1/usergroups", "users", r#"{"name":"oncall"}"#),
    ("patch /v1/usergroups/{name}", "users", "{}"),
    ("put /v1/usergroups/{name}/members", "users", "{}"),
    ("put /v1/me/keywords", "keywords", "{}"),
    ("post /v1/groups", "users", "{}"),
    ("patch /v1/me", "display_name", "{}"),
    ("patch /v1/me", "status", "{}"),
    ("put /v1/me/preferences/{key}", "value", "{}"),
    ("patch /v1/me/preferences", "items", "{}"),
    ("post /v1/tokens", "label", "{}"),
    ("post /v1/tokens", "expires_in", r#"{"label":"CI"}"#),
    ("post /v1/messages", "files", r##"{"to":"#general","text":"hello"}"##),
];

/// Numeric body fields that take any value of their type.
const UNLIMITED: [&str; 4] = ["upto", "to", "first", "revision"];
/// Signed fields, which the probe cannot fill. The service's tests cover their limits.
const SIGNED: [&str; 1] = ["utc_offset"];

struct Probe {
    node: Node,
    token: String,
    document: Value,
}

impl Probe {
    async fn start() -> Self {
        let node = Node::start();
        super::email::connect_outbox(&node);
        let owner = json!({"name": "ann", "password": PASSWORD, "invite": OWNER_TOKEN});
        let owner = node.call(Method::POST, "/v1/register", None, Some(owner)).await;
        let token = owner.json["token"].as_str().unwrap().to_owned();
        node.post("/v1/channels", &token, json!({"name": "general"})).await;
        Self { node, token, document: openapi::document() }
    }

    fn operation(&self, operation: &str) -> &Value {
        let (method, path) = operation.split_once(' ').unwrap();
        &self.document["paths"][path][method]
    }

    /// Follows references, and skips the `null` alternative of an optional value.
    fn resolve<'a>(&'a self, schema: &'a Value) -> &'a Value {
        if let Some(reference) = schema["$ref"].as_str() {
            return self.resolve(self.document.pointer(reference.trim_start_matches('#')).unwrap());
        }
        let mut choices = schema["oneOf"].as_array().into_iter().flatten();
        choices.find(|choice| choice["type"] != "null").map_or(schema, |it| self.resolve(it))
    }

    fn fields(&self, operation: &str) -> &Value {
        let body = &self.operation(operation)["requestBody"]["content"]["application/json"];
        &self.resolve(&body["schema"])["properties"]
    }

    fn parameter(&self, operation: &str, name: &str) -> &Value {
        let parameters = self.operation(operation)["parameters"].as_array().unwrap();
        self.resolve(&parameters.iter().find(|it| it["name"] == name).unwrap()["schema"])
    }

    fn request(&self, operation: &str) -> RequestBuilder {
        let (method, path) = operation.split_once(' ').unwrap();
        let path = path.replace("{name}", "general").replace("{node}", "9").replace("{key}", "k");
        self.node.request(method.to_uppercase().parse().unwrap(), &path).bearer_auth(&self.token)
    }

    /// Returns a value for a field: the number itself, or a string or array of that length.
    async fn value(&self, field: &str, schema: &Value, size: u64) -> Value {
        if schema["type"] == "string" {
            return letters(size).into();
        } else if schema["type"] == "object" {
            return (0..size).map(|number| (format!("key{number}"), "1")).collect();
        } else if schema["type"] != "array" {
            return size.into();
        }
        let count = usize::try_from(size).unwrap();
        if field == "origins" {
            return vec![json!({}); count].into();
        } else if field == "recipients" {
            return vec![json!({"user": "ann", "email": "ann@example.org"}); count].into();
        } else if field == "profiles" {
            return vec![json!({"account": "1"}); count].into();
        } else if field == "steps" {
            return vec![json!({"type": "finish"}); count].into();
        } else if field == "keywords"
            || field == "from"
            || (field == "users" && schema["uniqueItems"] != true)
        {
            return vec!["ann"; count].into();
        }
        let mut items = Vec::new();
        for name in (0..size).map(|number| format!("item{number}")) {
            if field == "files" {
                items.push(
                    upload(&self.node, &self.token, &name, Vec::new()).await.json["id"].clone(),
                );
                continue;
            }
            // It may exist already.
            if field == "users" {
                if self.node.core.query(|state| state.account_named(&name)).is_none() {
                    self.node.register(&name).await;
                }
            } else {
                self.node.post("/v1/channels", &self.token, json!({"name": name})).await;
            }
            items.push(name.into());
        }
        items.into()
    }
}

fn letters(count: u64) -> String {
    "a".repeat(usize::try_from(count).unwrap())
}

/// Sends a request at each limit of the schema, and one just outside it.
async fn check(what: &str, schema: &Value, request: impl AsyncFn(u64) -> RequestBuilder) {
    let limit = |keys: [&str; 4]| keys.iter().find_map(|key| schema[*key].as_u64());
    let min = limit(["minimum", "minItems", "minLength", "minProperties"]).unwrap_or(0);
    let max = limit(["maximum", "maxItems", "maxLength", "maxProperties"]);
    let max = max.unwrap_or_else(|| panic!("{what} has no upper limit: {schema}"));
    for size in min.checked_sub(1).into_iter().chain([min, max, max + 1]) {
        let response = TestResponse::of(request(size).await).await;
        let is_rejected = matches!(response.status.as_u16(), 400 | 413 | 422);
        assert_eq!(is_rejected, !(min..=max).contains(&size), "{what} = {size}: {response:?}");
    }
}

#[tokio::test]
async fn body_fields_are_accepted_up_to_their_documented_limits() {
    let probe = Probe::start().await;
    for (operation, field, rest) in FIELDS {
        let mut schema = probe.resolve(&probe.fields(operation)[field]).clone();
        if schema["description"].as_str().is_some_and(|text| text.contains("min_delay_ms")) {
            let settings = probe.node.get("/v1/admin/cluster/settings", &probe.token).await.json;
            schema["minimum"] = settings["min_delay_ms"].clone();
        }
        let schema = &schema;
        check(&format!("{operation} {field}"), schema, async |size| {
            let mut body: Value = serde_json::from_str(rest).unwrap();
            body[field] = probe.value(field, schema, size).await;
            probe.request(operation).json(&body)
        })
        .await;
    }
}

#[tokio::test]
async fn every_numeric_and_array_field_is_probed() {
    let probe = Probe::start().await;
    let probed: BTreeSet<_> =
        FIELDS.iter().map(|(operation, field, _)| (*operation, *field)).collect();
    for (method, path) in super::super::api::rows() {
        let operation = format!("{method} {path}");
        for (field, schema) in probe.fields(&operation).as_object().into_iter().flatten() {
            let types = probe.resolve(schema)["type"].to_string();
            let needs_limit = (types.contains("integer") || types.contains("array"))
                && !UNLIMITED.contains(&field.as_str())
                && !SIGNED.contains(&field.as_str());
            let is_probed = probed.contains(&(operation.as_str(), field.as_str()));
            assert!(is_probed || !needs_limit, "add {operation} {field} to FIELDS");
        }
    }
}

#[tokio::test]
async fn parameters_and_thumbnails_are_accepted_up_to_their_documented_limits() {
    let probe = Probe::start().await;
    let schema = probe.parameter("put /v1/me/preferences/{key}", "key");
    // An empty key is another path.
    let schema = json!({"minLength": 0, "maxLength": schema["maxLength"]});
    check("preference key", &schema, async |size| {
        let operation = format!("put /v1/me/preferences/{}", letters(size.max(1)));
        probe.request(&operation).json(&json!({"value": "1"}))
    })
    .await;
    check(
        "node id",
        probe.parameter("delete /v1/admin/cluster/nodes/{node}", "node"),
        async |id| probe.request(&format!("delete /v1/admin/cluster/nodes/{id}")),
    )
    .await;
    check("search query", probe.parameter("get /v1/search", "q"), async |size| {
        probe.request(&format!("get /v1/search?from=ann&q={}", letters(size)))
    })
    .await;
    check("name query", probe.parameter("get /v1/users", "q"), async |size| {
        probe.request(&format!("get /v1/users?q={}", letters(size)))
    })
    .await;

    let length = probe.parameter("post /v1/files", "Upload-Length");
    let raised =
        probe.request("patch /v1/admin/files").json(&json!({"file_bytes": length["maximum"]}));
    assert!(TestResponse::of(raised).await.status.is_success());
    check("file size", length, async |size| {
        probe.request("post /v1/files").header("Upload-Length", size)
    })
    .await;
    check("metadata", probe.parameter("post /v1/files", "Upload-Metadata"), async |size| {
        let request = probe.request("post /v1/files").header("Tus-Resumable", "1.0.0");
        request.header("Upload-Length", 1).header("Upload-Metadata", letters(size))
    })
    .await;
    let thumbnail = &probe.operation("put /v1/files/{id}/preview")["requestBody"]["content"];
    let mut thumbnail = probe.resolve(&thumbnail["image/*"]["schema"]).clone();
    // The shortest image depends on the format.
    thumbnail["minLength"] = png(1, "").len().into();
    check("thumbnail", &thumbnail, async |size| {
        let mut image = png(1, "");
        image.resize(usize::try_from(size).unwrap(), 0);
        let file = upload(&probe.node, &probe.token, "a.png", Vec::new()).await;
        let request = probe.request(&format!("put {}/preview", file.header("location")));
        request.header("Content-Type", "image/png").body(image)
    })
    .await;
}
