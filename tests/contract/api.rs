//! Contract of the HTTP API and its WebSocket frames, from `GET /v1/openapi.json`.
//!
//! Schema names are not part of the contract: schemas are expanded at every route.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::fact::{Facts, Meaning};

/// An expanded JSON schema.
#[derive(Clone, Debug, Default)]
struct Shape {
    meaning: Meaning,
    /// Enum values, such as roles and error codes.
    values: Vec<String>,
    /// Fields by name, items as `[]`, variants as `<type>`.
    parts: BTreeMap<String, Self>,
}

/// Extracts all facts from the OpenAPI document.
pub(crate) fn facts(document: &Value) -> Facts {
    let mut facts = Facts::new();
    let known = &document["components"]["schemas"];
    for (frame, word) in [("Hello", "takes"), ("ClientFrame", "takes"), ("ServerFrame", "gives")] {
        shape(document, &known[frame]).record(&format!("{word} frame"), &mut facts);
    }
    // Errors have the same shape on all routes, so it is recorded once.
    shape(document, &known["ErrorBody"]).record("gives refusal", &mut facts);
    let statuses = known["ErrorObject"]["properties"]["code"]["x-statuses"].as_object();
    for (code, status) in statuses.expect("every code declares its status") {
        facts.insert(format!("is status of {code}"), Meaning::of(status.to_string()));
    }
    for (path, item) in document["paths"].as_object().unwrap() {
        for (method, operation) in item.as_object().unwrap() {
            let route = format!("{} {path}", method.to_uppercase());
            route_facts(document, &route, operation, &mut facts);
        }
    }
    facts
}

fn route_facts(document: &Value, route: &str, operation: &Value, facts: &mut Facts) {
    facts.insert(format!("takes {route}"), Meaning::of("request"));
    for parameter in operation["parameters"].as_array().into_iter().flatten() {
        let parameter = resolved(document, parameter);
        let word = |key: &str| parameter[key].as_str().unwrap().to_owned();
        let mut shape = shape(document, &parameter["schema"]);
        shape.meaning.is_required = parameter["required"] == true;
        shape.record(&format!("takes {route} {}:{}", word("in"), word("name")), facts);
    }
    let body = &operation["requestBody"];
    for (kind, content) in body["content"].as_object().into_iter().flatten() {
        let mut shape = shape(document, &content["schema"]);
        shape.meaning.is_required = body["required"] == true;
        facts.insert(format!("takes {route} {kind}"), Meaning::of("body"));
        shape.record(&format!("takes {route} body"), facts);
    }
    for (status, answer) in operation["responses"].as_object().unwrap() {
        let place = format!("gives {route} {status}");
        facts.insert(place.clone(), Meaning::of("answer"));
        if status.as_str() >= "400" {
            continue;
        }
        let answer = resolved(document, answer);
        for name in answer["headers"].as_object().into_iter().flat_map(|all| all.keys()) {
            facts.insert(format!("{place} header:{name}"), Meaning::of("header"));
        }
        for (kind, content) in answer["content"].as_object().into_iter().flatten() {
            shape(document, &content["schema"]).record(&format!("{place} {kind}"), facts);
        }
    }
}

fn resolved<'a>(document: &'a Value, value: &'a Value) -> &'a Value {
    let pointer = value["$ref"].as_str().and_then(|reference| reference.strip_prefix('#'));
    pointer.map_or(value, |pointer| document.pointer(pointer).expect("the reference resolves"))
}

fn shape(document: &Value, schema: &Value) -> Shape {
    nested_shape(document, schema, &[])
}

/// Expands a schema inside the `outer` ones. A recursive schema is expanded only where it first occurs.
fn nested_shape(document: &Value, schema: &Value, outer: &[&Value]) -> Shape {
    let schema = resolved(document, schema);
    if outer.iter().any(|outer| std::ptr::eq(*outer, schema)) {
        return Shape::default();
    }
    let outer = [outer, &[schema]].concat();
    let expand = |inner| nested_shape(document, inner, &outer);
    let list = |key: &str| schema[key].as_array().into_iter().flatten();
    let mut shape = Shape::default();
    let kinds = list("type").chain(schema["type"].is_string().then_some(&schema["type"]));
    shape.meaning.kinds = kinds.map(|kind| kind.as_str().unwrap().to_owned()).collect();
    shape.meaning.default = schema.get("default").map(Value::to_string);
    let bound = |names: [&str; 3]| names.iter().find_map(|name| schema[*name].as_f64());
    shape.meaning.least = bound(["minimum", "minLength", "minItems"]);
    shape.meaning.most = bound(["maximum", "maxLength", "maxItems"]);
    shape.values = list("enum").map(Value::to_string).collect();
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let mut part = expand(field);
        part.meaning.is_required = list("required").any(|needed| needed == name.as_str());
        shape.parts.insert(format!(".{name}"), part);
    }
    for (key, name) in [("items", "[]"), ("additionalProperties", ".*")] {
        if schema[key].is_object() {
            shape.parts.insert(name.to_owned(), expand(&schema[key]));
        }
    }
    for part in list("allOf") {
        shape.and(expand(part));
    }
    let choices = list("oneOf").chain(list("anyOf")).map(expand);
    let mut merged: Option<Shape> = None;
    for choice in choices {
        if let Some(tag) = choice.tag() {
            shape.meaning.kinds.insert("object".to_owned());
            shape.parts.insert(tag, choice);
        } else if let Some(merged) = &mut merged {
            merged.or(choice);
        } else {
            merged = Some(choice);
        }
    }
    if let Some(mut merged) = merged {
        // Alternatives that only require one of the declared fields do not redefine them.
        merged.parts.retain(|name, _| !shape.parts.contains_key(name));
        shape.and(merged);
    }
    shape
}

impl Shape {
    /// The variant name, such as `<message>`, of an object that is tagged by `type`.
    fn tag(&self) -> Option<String> {
        let of = self.parts.get(".type").filter(|of| of.meaning.is_required)?;
        let [value] = &of.values[..] else { return None };
        Some(format!("<{}>", value.trim_matches('"')))
    }

    /// Intersection, for `allOf`.
    fn and(&mut self, other: Self) {
        self.meaning.kinds.extend(other.meaning.kinds);
        self.meaning.least = self.meaning.least.or(other.meaning.least);
        self.meaning.most = self.meaning.most.or(other.meaning.most);
        self.meaning.default = self.meaning.default.take().or(other.meaning.default);
        self.values.extend(other.values);
        self.parts.extend(other.parts);
    }

    /// Union. A field that only one side has becomes optional, unless the other side is not an object.
    fn or(&mut self, mut other: Self) {
        if !self.parts.is_empty() && !other.parts.is_empty() {
            for (name, part) in &mut self.parts {
                part.meaning.is_required &=
                    other.parts.get(name).is_some_and(|part| part.meaning.is_required);
            }
            for (name, part) in &mut other.parts {
                part.meaning.is_required &= self.parts.contains_key(name);
            }
        }
        for (name, part) in std::mem::take(&mut other.parts) {
            match self.parts.get_mut(&name) {
                Some(known) => known.or(part),
                None => drop(self.parts.insert(name, part)),
            }
        }
        self.and(other);
    }

    fn record(&self, place: &str, facts: &mut Facts) {
        let mut meaning = self.meaning.clone();
        if meaning.kinds.is_empty() {
            meaning.kinds.insert("anything".to_owned());
        }
        if place.starts_with("gives") {
            // Length and range limits apply only to inputs.
            (meaning.least, meaning.most) = (None, None);
        }
        facts.insert(place.to_owned(), meaning);
        for value in &self.values {
            facts.insert(format!("{place} = {value}"), Meaning::of("value"));
        }
        for (name, part) in &self.parts {
            part.record(&format!("{place}{name}"), facts);
        }
    }
}
