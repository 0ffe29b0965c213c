//! Pairs each valid field of a request with each invalid one. The routes, the fields and their values come from the
//! OpenAPI document, and the node decides which values are valid, so a new route or field needs no entry here.

use chat::limits::COMMAND_BYTES_MAX;
use serde_json::{Value, json};

use super::Team;
use crate::{
    api, openapi,
    tests::{conformance::body_of, fresh_key},
};

/// Reads that change without a write, or are no JSON document.
const UNSTABLE_READS: [&str; 6] =
    ["/cluster", "/backup", "/events", "/export", "/metrics", "/openapi"];

fn resolve<'a>(document: &'a Value, schema: &'a Value) -> &'a Value {
    schema["$ref"]
        .as_str()
        .map_or(schema, |it| document.pointer(it.trim_start_matches('#')).unwrap())
}

/// Values of a field's type, of which some are likely to be valid and some invalid.
fn candidates(document: &Value, field: &str, schema: &Value) -> Vec<Value> {
    let schema = resolve(document, schema);
    if let Some(choices) = schema["oneOf"].as_array() {
        return choices.iter().flat_map(|it| candidates(document, field, it)).collect();
    }
    let tomorrow = jiff::Timestamp::now() + jiff::SignedDuration::from_hours(24);
    let values = match schema["type"].as_str().or_else(|| schema["type"][0].as_str()) {
        _ if schema["enum"].is_array() => schema["enum"].clone(),
        Some("boolean") => json!([true, false]),
        Some("integer") => json!([600, u64::MAX]),
        Some("string") if field.ends_with("until") => {
            json!([tomorrow.to_string(), "2020-01-01T00:00:00Z"])
        }
        Some("string") => json!(["UTC", "a\n\u{7}b", "x".repeat(COMMAND_BYTES_MAX)]),
        Some("array") => json!([["nobody"]]),
        _ => json!([]),
    };
    values.as_array().unwrap().clone()
}

fn filled(path: &str) -> String {
    let path =
        path.replace("users/{name}", "users/bob").replace("usergroups/{name}", "usergroups/oncall");
    path.replace("{name}", "general")
        .replace("{user}", "bob")
        .replace("{node}", "1")
        .replace("{id}", "1")
}

impl Team {
    /// Sends a request, and starts over if it has taken effect.
    async fn accepts(&mut self, request: &str, body: &Value) -> bool {
        let before = self.node.service.applied_index();
        let is_accepted = self.send(&fresh_key(), request, body).await.status.is_success();
        if is_accepted && self.node.service.applied_index() > before {
            std::mem::replace(self, Self::start().await).node.stop().await;
        }
        is_accepted
    }

    /// The rejected bodies that have the required fields, one valid value and one invalid value.
    async fn rejected_pairs(
        &mut self,
        document: &Value,
        request: &str,
        schema: &Value,
    ) -> Vec<Value> {
        let samples = body_of(schema);
        let body = |values: &[&(&String, Value)]| {
            let required =
                schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
            let values = values.iter().map(|(field, value)| (field.as_str(), value.clone()));
            required.map(|field| (field, samples[field].clone())).chain(values).collect::<Value>()
        };
        let (mut valid, mut invalid, mut pairs) = (Vec::new(), Vec::new(), Vec::new());
        for (field, schema) in schema["properties"].as_object().unwrap() {
            let mut values = candidates(document, field, schema);
            values.extend(
                Some(samples[field].clone()).filter(|it| !it.is_null() && !values.contains(it)),
            );
            for value in values.into_iter().map(|value| (field, value)) {
                let is_valid = self.accepts(request, &body(&[&value])).await;
                if is_valid { &mut valid } else { &mut invalid }.push(value);
            }
        }
        for one in &valid {
            for other in invalid.iter().filter(|other| other.0 != one.0) {
                let pair = body(&[one, other]);
                if !self.accepts(request, &pair).await {
                    pairs.push(pair);
                }
            }
        }
        pairs
    }

    /// Everything that the owner can read.
    async fn visible(&self) -> Vec<(&'static str, Value)> {
        let mut responses = Vec::new();
        for (method, path) in api::rows() {
            if method == "get" && !UNSTABLE_READS.iter().any(|it| path.contains(it)) {
                responses.push((path, self.get(&filled(path)).await));
            }
        }
        responses
    }
}

#[tokio::test]
async fn an_invalid_field_keeps_a_valid_one_from_taking_effect() {
    let document = openapi::document();
    for (method, path) in api::rows() {
        let content = &document["paths"][path][method]["requestBody"]["content"];
        let schema = resolve(&document, &content["application/json"]["schema"]);
        if schema["properties"].as_object().is_none_or(|fields| fields.len() < 2) {
            continue;
        }
        let request = format!("{} {}", method.to_uppercase(), filled(path));
        let pairs = Team::start().await.rejected_pairs(&document, &request, schema).await;
        println!("{request}: {} pairs", pairs.len());
        assert!(method != "patch" || !pairs.is_empty(), "{request} needs an object to edit");
        if !pairs.is_empty() {
            let team = Team::start().await;
            let before = team.visible().await;
            for body in &pairs {
                let what = format!("{request}: {:.200}", body.to_string());
                let index = team.node.service.applied_index();
                assert!(
                    !team.send(&fresh_key(), &request, body).await.status.is_success(),
                    "{what}"
                );
                // An entry before the rejected one has taken effect, even if no read shows that.
                assert!(team.node.service.applied_index() <= index + 1, "{what}");
            }
            for (before, after) in before.iter().zip(&team.visible().await) {
                assert_eq!(before, after, "{request}");
            }
        }
    }
}
