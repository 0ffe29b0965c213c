//! Generates the OpenAPI document. Handlers and wire types describe themselves; this module adds what they share:
//! authentication, idempotency keys, timeouts and error responses.
//!
//! Invariants:
//! - The document contains exactly the routes in the route tables, and every error code.
//! - Nothing in it depends on a particular node.

use serde_json::{Value, json};
use utoipa::{OpenApi as _, PartialSchema as _, openapi::Info};

use super::super::{
    api, error,
    schema::{DecimalId, Time, Uuid7},
    ws,
};

const DESCRIPTION: &str = "Team chat on a replicated log. Any node can serve any request. A write takes \
    effect at most once per `Idempotency-Key`, and returns once it is durable on a quorum. Reads \
    are linearizable by default. Unknown fields and parameters are rejected.";

/// The response headers and their descriptions.
const HEADERS: [(&str, &str); 9] = [
    (
        "Holdfast-Index",
        "The log index that the response reflects. Pass it as `Holdfast-Min-Index` to read your own writes, \
         or as the event cursor to receive all later changes.",
    ),
    ("Holdfast-Time", "The cluster's clock. Use it for the timestamp in idempotency keys."),
    (
        "Holdfast-Age-Ms",
        "For a stale read, its maximum staleness: writes acknowledged within this many milliseconds may be missing.",
    ),
    (
        "Idempotency-Key",
        "The idempotency key of the write, including one that the server generated.",
    ),
    ("Retry-After", "The number of seconds to wait before retrying."),
    ("WWW-Authenticate", "`Bearer`"),
    ("Tus-Version", "The supported tus version."),
    ("Accept-Encoding", "`identity`: request bodies must not be compressed."),
    ("Allow", "The methods that the path supports."),
];

/// The routes that take an [`OptionalBody`](crate::request::OptionalBody).
const OPTIONAL_BODIES: [(&str, &str); 7] = [
    ("post", "/v1/channels/{name}/leave"),
    ("delete", "/v1/channels/{name}/members/{user}"),
    ("post", "/v1/admin/cluster/confirm-time"),
    ("post", "/v1/admin/cluster/drop-secrets"),
    ("delete", "/v1/admin/cluster/nodes/{node}"),
    ("delete", "/v1/channels/{name}"),
    ("post", "/v1/channels/{name}/private"),
];

/// Builds the complete document.
pub(crate) fn document() -> Value {
    let mut description = api::description();
    description.merge(ws::Frames::openapi());
    description.info = Info::builder()
        .title("Holdfast")
        .description(Some(DESCRIPTION))
        .version(env!("CARGO_PKG_VERSION"))
        .build();
    let mut document = json!(description);
    let token = json!({"type": "http", "scheme": "bearer"});
    document["security"] = json!([{"token": []}]);
    let components = &mut document["components"];
    components["securitySchemes"] = json!({"token": token});
    components["headers"] = headers();
    components["parameters"] = parameters();
    components["responses"] = error::STATUSES.iter().map(error_response).collect();
    require_one_value(&mut components["schemas"]["SetCluster"], "integer");
    require_one_value(&mut components["schemas"]["ChangeUserGroup"], "array");
    let items = &mut components["schemas"]["SetPreferences"]["properties"]["items"];
    (items["minProperties"], items["maxProperties"]) = (1.into(), chat::batch::PARTS_MAX.into());
    items["propertyNames"] = json!({"$ref": "#/components/schemas/PreferenceKey"});
    items["additionalProperties"] = json!({"$ref": "#/components/schemas/PreferenceValue"});
    let code = &mut components["schemas"]["ErrorObject"]["properties"]["code"];
    code["enum"] = error::CODES.iter().copied().collect();
    code["x-statuses"] =
        error::statuses().map(|(code, status)| (code.to_owned(), json!(status))).collect();
    let paths = document["paths"].as_object_mut().into_iter().flatten();
    for (path, item) in paths {
        for (method, operation) in item.as_object_mut().into_iter().flatten() {
            if (method.as_str(), path.as_str()) == ("post", "/v1/hooks/{id}") {
                add_slack_responses(operation);
            } else {
                add_shared_parts(operation, path, method);
            }
        }
    }
    document
}

/// Adds the shared parameters, headers and error responses to an operation.
fn add_shared_parts(operation: &mut Value, path: &str, method: &str) {
    let kind = RouteKind::of(operation, path, method);
    let mut parameters = operation["parameters"].as_array().cloned().unwrap_or_default();
    parameters.push(reference("parameters", "Holdfast-Timeout-Ms"));
    if kind.is_write {
        parameters.push(reference("parameters", "Idempotency-Key"));
    }
    operation["parameters"] = parameters.into();
    if OPTIONAL_BODIES.contains(&(method, path)) {
        operation["requestBody"]["required"] = false.into();
    }
    let Some(responses) = operation["responses"].as_object_mut() else { return };
    for response in responses.values_mut() {
        response["headers"] = header_references(kind.headers());
    }
    // A handler may declare additional statuses.
    let declared: Vec<_> =
        responses.keys().filter(|status| status.as_str() >= "400").cloned().collect();
    for status in kind.error_statuses().map(|status| status.to_string()).chain(declared) {
        let error_response = reference("responses", &status);
        responses.insert(status, error_response);
    }
}

/// Adds the responses of an incoming webhook, which are Slack's.
fn add_slack_responses(operation: &mut Value) {
    let headers = header_references(["Holdfast-Index", "Holdfast-Time"]);
    let content = json!({"text/plain": {"schema": {"type": "string"}}});
    for (status, description) in [
        ("400", "`invalid_payload` or `no_text`"),
        ("404", "`no_service` or `channel_not_found`"),
        ("410", "`channel_is_archived`"),
        ("413", "The body is larger than 1 MiB"),
        ("503", "Nothing was posted; retry on this node or another"),
        ("504", "The outcome is unknown"),
    ] {
        operation["responses"][status] =
            json!({"description": description, "headers": headers, "content": content});
    }
    operation["responses"]["200"]["headers"] = headers;
    operation["responses"]["403"] = reference("responses", "403");
    if let Some(parameters) = operation["parameters"].as_array_mut() {
        parameters.push(reference("parameters", "Idempotency-Key"));
    }
}

fn reference(section: &str, name: &str) -> Value {
    json!({"$ref": format!("#/components/{section}/{name}")})
}

fn header_references(names: impl IntoIterator<Item = &'static str>) -> Value {
    names.into_iter().map(|name| (name.to_owned(), reference("headers", name))).collect()
}

/// Returns the shared request headers.
fn parameters() -> Value {
    let header = |name: &str, about: &str, schema: Value| json!({"name": name, "in": "header", "description": about, "schema": schema});
    let key = "Makes retries safe: a write takes effect at most once per key. The server generates a key if this \
     header is absent.";
    let wait = "The client's timeout in milliseconds. The node responds within this time, if \
        necessary with 503 or 504.";
    let milliseconds = json!({"type": "integer", "minimum": 0, "maximum": u64::MAX});
    json!({
        "Idempotency-Key": header("Idempotency-Key", key, json!(Uuid7::schema())),
        "Holdfast-Timeout-Ms": header("Holdfast-Timeout-Ms", wait, milliseconds),
    })
}

/// Returns the response headers.
fn headers() -> Value {
    let schema = |name: &str| match name {
        "Holdfast-Index" => json!(DecimalId::schema()),
        "Holdfast-Time" => json!(Time::schema()),
        "Idempotency-Key" => json!(Uuid7::schema()),
        "Holdfast-Age-Ms" | "Retry-After" => json!({"type": "integer", "minimum": 0}),
        _ => json!({"type": "string"}),
    };
    let header = |(name, description): (&str, &str)| {
        (name.to_owned(), json!({"description": description, "schema": schema(name)}))
    };
    HEADERS.into_iter().map(header).collect()
}

/// Returns the error response for a status.
fn error_response((status, description): &(u16, &str)) -> (String, Value) {
    let extra_header = match status {
        401 => Some("WWW-Authenticate"),
        405 => Some("Allow"),
        412 => Some("Tus-Version"),
        415 => Some("Accept-Encoding"),
        429 | 503 => Some("Retry-After"),
        _ => None,
    };
    let names = ["Holdfast-Index", "Holdfast-Time"].into_iter().chain(extra_header);
    let content = json!({"application/json": {"schema": reference("schemas", "ErrorBody")}});
    let response = json!({"description": description, "headers": header_references(names), "content": content});
    (status.to_string(), response)
}

/// The properties of a route that determine its shared parameters and responses.
struct RouteKind {
    is_write: bool,
    is_public: bool,
    has_path_parameter: bool,
    has_query: bool,
    may_be_stale: bool,
}

impl RouteKind {
    fn of(operation: &Value, path: &str, method: &str) -> Self {
        let parameters = operation["parameters"].as_array();
        let has = |name: &str| parameters.is_some_and(|all| all.iter().any(|p| p["name"] == name));
        Self {
            is_write: !matches!(method, "get" | "options"),
            is_public: !operation["security"].is_null(),
            has_path_parameter: path.contains('{'),
            has_query: has("limit"),
            may_be_stale: has("consistency"),
        }
    }

    fn headers(&self) -> Vec<&'static str> {
        let mut names = vec!["Holdfast-Index", "Holdfast-Time"];
        names.extend(self.is_write.then_some("Idempotency-Key"));
        names.extend(self.may_be_stale.then_some("Holdfast-Age-Ms"));
        names
    }

    /// Returns the error statuses that the route can produce.
    fn error_statuses(&self) -> impl Iterator<Item = u16> {
        let checks_credentials = self.is_write || !self.is_public;
        [
            (400, true),
            (401, checks_credentials),
            (403, true),
            // The read may request a past state that is no longer available.
            (404, self.is_write || self.has_path_parameter || self.may_be_stale),
            (408, self.is_write),
            (409, self.is_write),
            (413, self.is_write),
            (415, self.is_write),
            (422, self.is_write || self.has_query),
            (429, checks_credentials),
            (431, true),
            (503, true),
            (504, self.is_write),
        ]
        .into_iter()
        .filter_map(|(status, expected)| expected.then_some(status))
    }
}

/// Requires that at least one of an object's optional fields is not null. Generators of requests handle these
/// alternatives, but not the shorter form with `not`. `named_kind` is the type of the fields that refer to a named schema.
fn require_one_value(schema: &mut Value, named_kind: &str) {
    let fields = schema["properties"].as_object().into_iter().flatten();
    let choices = fields.map(|(name, field)| {
        let kind = field["type"][0].as_str().unwrap_or(named_kind);
        json!({"required": [name], "properties": {name: {"type": kind}}})
    });
    schema["anyOf"] = choices.collect();
    schema["minProperties"] = 1.into();
}
