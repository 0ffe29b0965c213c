//! JSON-RPC errors, for requests that reach no tool.

use serde_json::{Value, json};

pub(crate) const PARSE_ERROR: i32 = -32_700;
pub(crate) const INVALID_REQUEST: i32 = -32_600;
pub(crate) const METHOD_NOT_FOUND: i32 = -32_601;
pub(crate) const INVALID_PARAMS: i32 = -32_602;
pub(crate) const HEADER_MISMATCH: i32 = -32_020;
pub(crate) const UNSUPPORTED_VERSION: i32 = -32_022;
const INTERNAL_ERROR: i32 = -32_603;

/// A refused request.
#[derive(Clone, Debug)]
pub struct Error {
    /// The HTTP status.
    pub status: u16,
    /// The request's id, or null if it is not known.
    pub(crate) id: Value,
    code: i32,
    message: String,
    pub(crate) data: Option<Box<Value>>,
}

impl Error {
    pub(crate) fn new(code: i32, message: impl Into<String>) -> Self {
        Self { status: 400, id: Value::Null, code, message: message.into(), data: None }
    }

    /// An error of the node's HTTP API, such as an invalid token. Its stable code becomes `data.code`.
    #[must_use]
    pub fn of_node(status: u16, code: &str, message: String) -> Self {
        let number = if status < 500 { INVALID_REQUEST } else { INTERNAL_ERROR };
        Self { status, data: Some(Box::new(json!({"code": code}))), ..Self::new(number, message) }
    }

    /// The JSON-RPC response.
    #[must_use]
    pub fn json(&self) -> Value {
        let mut error = json!({"code": self.code, "message": self.message});
        if let Some(data) = &self.data {
            error["data"] = Value::clone(data);
        }
        json!({"jsonrpc": "2.0", "id": self.id, "error": error})
    }
}
