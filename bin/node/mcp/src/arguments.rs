//! The parameters of a tool, which yield both its JSON Schema and the validation of its arguments.

use chat::MessageId;
use engine::{clock::utc::from_rfc3339, service::ServiceError};
use serde_json::{Map, Value, json};

use crate::page::PAGE_ITEMS_MAX;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Kind {
    RequiredText,
    Text,
    Flag,
    Limit,
    MessageId,
    Time,
}

/// A parameter's name, kind and description.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Parameter(pub(crate) &'static str, pub(crate) Kind, pub(crate) &'static str);

/// Arguments that fit their parameters.
#[derive(Debug)]
pub(crate) struct Arguments(Map<String, Value>);

pub(crate) fn schema(parameters: &[Parameter]) -> Value {
    let (mut properties, mut required) = (Map::new(), Vec::new());
    for &Parameter(name, kind, description) in parameters {
        let mut property = match kind {
            Kind::RequiredText | Kind::Text | Kind::MessageId | Kind::Time => {
                json!({"type": "string"})
            }
            Kind::Flag => json!({"type": "boolean"}),
            Kind::Limit => json!({"type": "integer", "minimum": 1, "maximum": PAGE_ITEMS_MAX}),
        };
        property["description"] = description.into();
        properties.insert(name.into(), property);
        required.extend((kind == Kind::RequiredText).then_some(name));
    }
    json!({"type": "object", "properties": properties, "required": required, "additionalProperties": false})
}

impl Arguments {
    pub(crate) fn parse(parameters: &[Parameter], arguments: &Value) -> Result<Self, ServiceError> {
        if !(arguments.is_object() || arguments.is_null()) {
            return Err(invalid("the arguments must be an object".into()));
        }
        let is_known = |key: &&String| parameters.iter().any(|it| it.0 == key.as_str());
        if let Some(key) = arguments.as_object().and_then(|it| it.keys().find(|key| !is_known(key)))
        {
            return Err(invalid(format!("there is no argument `{key:.64}`")));
        }
        let mut valid = Map::new();
        for &Parameter(name, kind, _) in parameters {
            let value = &arguments[name];
            // Some models fill every optional argument with null or an empty string.
            if kind != Kind::RequiredText && (value.is_null() || value == "") {
                continue;
            }
            let (is_valid, expected) = match kind {
                Kind::RequiredText | Kind::Text => (value.is_string(), "a string".into()),
                Kind::Flag => (value.is_boolean(), "true or false".into()),
                Kind::Limit => (limit(value).is_some(), format!("from 1 to {PAGE_ITEMS_MAX}")),
                Kind::MessageId => (message_id(value).is_some(), "the id of a message".into()),
                Kind::Time => (time_us(value).is_some(), "a date or an RFC 3339 time".into()),
            };
            if !is_valid {
                return Err(invalid(format!("`{name}` must be {expected}")));
            }
            valid.insert(name.into(), value.clone());
        }
        Ok(Self(valid))
    }

    /// A required text.
    pub(crate) fn text(&self, name: &str) -> &str {
        self.0.get(name).and_then(Value::as_str).unwrap_or_default()
    }

    pub(crate) fn flag(&self, name: &str) -> bool {
        self.0.get(name).is_some_and(|value| value == true)
    }

    pub(crate) fn limit(&self) -> usize {
        self.0.get("limit").and_then(limit).unwrap_or(PAGE_ITEMS_MAX)
    }

    pub(crate) fn message_id(&self, name: &str) -> Option<MessageId> {
        self.0.get(name).and_then(message_id)
    }

    pub(crate) fn time_us(&self, name: &str) -> Option<u64> {
        self.0.get(name).and_then(time_us)
    }

    /// The cursor, in the form that `parse` reads.
    pub(crate) fn cursor<T>(
        &self,
        parse: fn(&str) -> Option<T>,
    ) -> Result<Option<T>, ServiceError> {
        let Some(cursor) = self.0.get("cursor").and_then(Value::as_str) else { return Ok(None) };
        let message = "`cursor` must be the `next_cursor` of this tool's previous page";
        parse(cursor).map(Some).ok_or_else(|| invalid(message.into()))
    }
}

/// By JSON Schema, `10.0` is an integer. Rust prints it without the fraction.
fn integer(value: &Value) -> Option<u64> {
    value.as_u64().or_else(|| value.as_f64()?.to_string().parse().ok())
}

fn limit(value: &Value) -> Option<usize> {
    usize::try_from(integer(value)?).ok().filter(|it| (1..=PAGE_ITEMS_MAX).contains(it))
}

/// Models often turn a string of digits into a number.
fn message_id(value: &Value) -> Option<MessageId> {
    integer(value).or_else(|| value.as_str()?.parse().ok()).map(MessageId)
}

fn time_us(value: &Value) -> Option<u64> {
    let text = value.as_str()?;
    from_rfc3339(text).or_else(|| from_rfc3339(&format!("{text}T00:00:00Z")))
}

fn invalid(message: String) -> ServiceError {
    ServiceError { hint: "see the tool's input schema".into(), ..ServiceError::malformed(message) }
}
