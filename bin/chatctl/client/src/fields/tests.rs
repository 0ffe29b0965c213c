//! Compares typed views with the OpenAPI document. `chatctl` runs this for its own views too.

use serde_json::Value;

use super::*;

fn has_key(document: &Value, schema: &Value, key: &str) -> bool {
    let target = schema["$ref"].as_str().and_then(|it| document.pointer(it.strip_prefix('#')?));
    let parts = ["allOf", "oneOf"].into_iter().filter_map(|it| schema[it].as_array()).flatten();
    schema["properties"].get(key).is_some()
        || parts.chain(target).any(|part| has_key(document, part, key))
}

#[test]
fn every_field_is_in_its_schema() {
    let document = include_str!("../../../../node/http/src/openapi/document.json");
    let document: Value = serde_json::from_str(document).unwrap();
    for (name, keys) in KEYS {
        for key in *keys {
            let schema = &document["components"]["schemas"][name];
            assert!(has_key(&document, schema, key), "{name} has no {key}");
        }
    }
}

#[test]
fn a_field_of_another_type_loses_only_itself() {
    let value = serde_json::json!({"a": {"b": ["c"]}, "bot": "yes", "suspended": true, "unclaimed": true, "status": 2});
    let fields = format!("{:?}", UserFields::from(value.as_object().unwrap()));
    assert_eq!(fields.matches("true").count(), 1, "{fields}");
}
