//! A method's arguments, from a query string, a form or JSON.
//!
//! A form has only strings, so each accessor also takes its type as text. Unknown arguments are ignored, because
//! libraries add their own.

use std::{fmt, sync::Arc};

use serde_json::{Map, Value};
use slack_format::id::parse_ts;

use crate::Error;

/// The arguments that are arrays, and so JSON texts in a form, with the error for an invalid one.
const ARRAYS: [(&str, &str); 3] = [
    ("blocks", "invalid_blocks_format"),
    ("attachments", "invalid_attachments"),
    ("files", "invalid_arguments"),
];

/// The arguments of one call.
#[derive(Clone, Default)]
pub struct Arguments {
    /// Shared with the job that converts them.
    fields: Arc<Map<String, Value>>,
    /// The size of the request.
    bytes: usize,
}

/// Omits the values, because one may be a token.
impl fmt::Debug for Arguments {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "{} arguments", self.fields.len())
    }
}

impl Arguments {
    /// Parses a request. The body decides between JSON and a form, because clients mislabel it.
    ///
    /// # Errors
    /// The body is neither, or an array is invalid.
    pub fn parse(query: &str, body: &[u8]) -> Result<Self, Error> {
        let not_text = |_| Error::new("invalid_charset", "the request must be in UTF-8");
        let body = words::decode(body).map_err(not_text)?;
        let body = body.trim();
        let mut fields: Map<_, _> = form_fields(query).collect();
        if body.starts_with(['{', '[']) {
            let invalid = |error| {
                Error::new("invalid_json", format!("the body is not a JSON object: {error}"))
            };
            let repaired = |_| serde_json::from_str(&slack_format::history::repair_json(body));
            fields.extend(
                serde_json::from_str::<Map<_, _>>(body).or_else(repaired).map_err(invalid)?,
            );
        } else {
            fields.extend(form_fields(body));
        }
        // In an update, an empty text removes the text, whereas a missing one keeps it.
        fields.retain(|name, value| !value.is_null() && (value != "" || name == "text"));
        for (name, code) in ARRAYS {
            let Some(value) = fields.get_mut(name) else { continue };
            if let Value::String(text) = value {
                *value = serde_json::from_str(text).unwrap_or(Value::Bool(false));
            }
            if !value.is_array() && !value.is_null() {
                return Err(Error::new(code, format!("`{name}` must be a JSON array")));
            }
        }
        Ok(Self { fields: Arc::new(fields), bytes: query.len() + body.len() })
    }

    pub(crate) const fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn text(&self, name: &str) -> Result<Option<&str>, Error> {
        let value = self.fields.get(name);
        value.map(|it| it.as_str().ok_or_else(|| Error::invalid(name, "a string"))).transpose()
    }

    pub(crate) fn required(&self, name: &str) -> Result<&str, Error> {
        self.text(name)?.ok_or_else(|| Error::invalid(name, "given"))
    }

    /// A scalar as a form would have it.
    fn scalar(&self, name: &str) -> Option<String> {
        self.fields
            .get(name)
            .map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned))
    }

    pub(crate) fn flag(&self, name: &str) -> Result<Option<bool>, Error> {
        let parse = |text: String| match text.to_ascii_lowercase().as_str() {
            "1" | "true" => Ok(true),
            "0" | "false" => Ok(false),
            _ => Err(Error::invalid(name, "true or false")),
        };
        self.scalar(name).map(parse).transpose()
    }

    pub(crate) fn is_set(&self, name: &str) -> Result<bool, Error> {
        Ok(self.flag(name)? == Some(true))
    }

    pub(crate) fn number(&self, name: &str) -> Result<Option<u64>, Error> {
        let parse =
            |text: String| text.parse().ok().ok_or_else(|| Error::invalid(name, "a whole number"));
        self.scalar(name).map(parse).transpose()
    }

    /// A time in microseconds.
    pub(crate) fn time(&self, name: &str) -> Result<Option<u64>, Error> {
        let parse = |text: String| {
            parse_ts(&text).ok_or_else(|| Error::invalid(name, "a time such as 1700000000.000100"))
        };
        self.scalar(name).map(parse).transpose()
    }

    /// The page size, reduced to `max`. Slack takes 0 for the default.
    pub(crate) fn limit(&self, default: usize, max: usize) -> Result<usize, Error> {
        let given = self.number("limit")?.filter(|limit| *limit > 0);
        Ok(given.map_or(default, |limit| usize::try_from(limit).unwrap_or(max).min(max)))
    }

    /// The items of an array of strings, or of a string with commas.
    pub(crate) fn list(&self, name: &str) -> Result<Vec<&str>, Error> {
        if let Some(Value::Array(items)) = self.fields.get(name) {
            let invalid = || Error::invalid(name, "a list of strings");
            return items.iter().map(|item| item.as_str().ok_or_else(invalid)).collect();
        }
        let items = self.text(name)?.unwrap_or_default().split(',');
        Ok(items.map(str::trim).filter(|item| !item.is_empty()).collect())
    }

    pub(crate) fn array(&self, name: &str) -> &[Value] {
        self.fields.get(name).and_then(Value::as_array).map_or(&[], Vec::as_slice)
    }

    /// The arguments that describe a message. Its text is the argument `text_name`.
    pub(crate) fn payload(&self, text_name: &str) -> Result<Value, Error> {
        let parts = ["markdown_text", "blocks", "attachments", "username"].map(|name| (name, name));
        let parts = parts.into_iter().chain([("text", text_name)]);
        let mut payload: Value =
            parts.filter_map(|(key, name)| Some((key, self.fields.get(name)?.clone()))).collect();
        payload["mrkdwn"] = self.flag("mrkdwn")?.into();
        payload["link_names"] = (self.is_set("link_names") == Ok(true)
            || self.text("parse") == Ok(Some("full")))
        .into();
        Ok(payload)
    }
}

fn form_fields(form: &str) -> impl Iterator<Item = (String, Value)> {
    form_urlencoded::parse(form.as_bytes()).map(|(name, value)| (name.into_owned(), value.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queries_forms_and_json_give_the_same_arguments() {
        let form = "limit=1000&inclusive=1&oldest=12.5&users=U1%2C+U2&blocks=%5B%7B%7D%5D&cursor=";
        let json = r#"{"limit":1000,"inclusive":true,"oldest":12.5,"users":["U1","U2"],"blocks":[{}],"cursor":null}"#;
        for (query, body) in [(form, ""), ("", form), ("", json)] {
            let arguments = Arguments::parse(query, body.as_bytes()).unwrap();
            assert_eq!(arguments.limit(100, 200), Ok(200));
            assert_eq!(arguments.is_set("inclusive"), Ok(true));
            assert_eq!(arguments.time("oldest"), Ok(Some(12_500_000)));
            assert_eq!(arguments.list("users"), Ok(vec!["U1", "U2"]));
            assert_eq!((arguments.array("blocks").len(), arguments.text("cursor")), (1, Ok(None)));
        }
    }

    #[test]
    fn a_request_is_understood_whole_or_refused() {
        for (body, code) in [
            (&b"{\"text\":"[..], "invalid_json"),
            (b"[1]", "invalid_json"),
            (b"blocks=%5B", "invalid_blocks_format"),
            (b"{\"attachments\":{}}", "invalid_attachments"),
            (b"text=\xff", "invalid_charset"),
        ] {
            assert_eq!(Arguments::parse("", body).unwrap_err().code, code);
        }
    }
}
