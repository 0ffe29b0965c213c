//! The parser of requests, for both generations of the protocol.
//!
//! Up to revision 2025-11-25, a client begins with `initialize`. From 2026-07-28 on, the protocol is stateless: every
//! request names its revision in `params._meta`, and repeats that, its method and its tool in headers.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Value, json};

use crate::{
    error::{
        Error, HEADER_MISMATCH, INVALID_PARAMS, INVALID_REQUEST, METHOD_NOT_FOUND, PARSE_ERROR,
        UNSUPPORTED_VERSION,
    },
    tools::{self, ToolCall},
};

const STATELESS_VERSION: &str = "2026-07-28";
/// The revisions that have `initialize`, newest first.
pub(crate) const HANDSHAKE_VERSIONS: [&str; 2] = ["2025-11-25", "2025-06-18"];
pub(crate) const VERSIONS: [&str; 3] =
    [STATELESS_VERSION, HANDSHAKE_VERSIONS[0], HANDSHAKE_VERSIONS[1]];

const VERSION_KEY: &str = "io.modelcontextprotocol/protocolVersion";
const CAPABILITIES_KEY: &str = "io.modelcontextprotocol/clientCapabilities";

/// The protocol's HTTP headers. The values of a repeated header are joined with commas.
#[derive(Clone, Debug, Default)]
pub struct Headers {
    /// `MCP-Protocol-Version`.
    pub version: Option<String>,
    /// `Mcp-Method`.
    pub method: Option<String>,
    /// `Mcp-Name`.
    pub name: Option<String>,
}

/// A valid request.
#[derive(Debug)]
pub struct Request {
    pub(crate) id: Value,
    pub(crate) is_stateless: bool,
    pub(crate) method: Method,
}

#[derive(Debug)]
pub(crate) enum Method {
    Initialize {
        /// The client's revision, if it is supported.
        version: Option<&'static str>,
    },
    Ping,
    Discover,
    ListTools,
    CallTool(ToolCall),
}

impl Request {
    /// Parses a JSON-RPC message. Returns `None` for a notification, which has no effect.
    ///
    /// # Errors
    /// The message is malformed, contradicts its headers, or names an unknown revision, method or tool.
    pub fn parse(headers: &Headers, body: &[u8]) -> Result<Option<Self>, Error> {
        let message: Value = serde_json::from_slice(body)
            .map_err(|error| Error::new(PARSE_ERROR, format!("the body is not JSON: {error}")))?;
        if !message.is_object() {
            return Err(invalid(
                "the body must be one JSON-RPC message; batches are not supported",
            ));
        }
        let id = message.get("id");
        if id.is_some_and(|id| !(id.is_string() || id.is_i64() || id.is_u64())) {
            return Err(invalid("`id` must be a string or an integer"));
        }
        Self::from_message(headers, &message, id).map_err(|mut error| {
            error.id = id.cloned().unwrap_or_default();
            error
        })
    }

    fn from_message(
        headers: &Headers,
        message: &Value,
        id: Option<&Value>,
    ) -> Result<Option<Self>, Error> {
        if message["jsonrpc"] != "2.0" {
            return Err(invalid("`jsonrpc` must be \"2.0\""));
        }
        let name =
            message["method"].as_str().ok_or_else(|| invalid("`method` must be a string"))?;
        let params = &message["params"];
        if !(params.is_object() || params.is_null()) {
            return Err(invalid("`params` must be an object"));
        }
        let version = headers.version.as_deref();
        let is_stateless =
            version == Some(STATELESS_VERSION) || params["_meta"].get(VERSION_KEY).is_some();
        if is_stateless && id.is_some() {
            check_stateless(headers, name, params)?;
        } else if let Some(version) = version.filter(|it| !VERSIONS.contains(it))
            // That request negotiates the revision.
            && name != "initialize"
        {
            return Err(unsupported(version));
        }
        let Some(id) = id else { return Ok(None) };
        Ok(Some(Self { id: id.clone(), is_stateless, method: method(name, params, is_stateless)? }))
    }
}

fn check_stateless(headers: &Headers, method: &str, params: &Value) -> Result<(), Error> {
    let meta = &params["_meta"];
    let Some(version) = meta[VERSION_KEY].as_str().filter(|_| meta[CAPABILITIES_KEY].is_object())
    else {
        let message = format!("`params._meta` must have `{VERSION_KEY}` and `{CAPABILITIES_KEY}`");
        return Err(Error::new(INVALID_PARAMS, message));
    };
    let mismatch = |header| {
        let message = format!("the header `{header}` must appear once, and match the body");
        Err(Error::new(HEADER_MISMATCH, message))
    };
    if headers.version.as_deref() != Some(version) {
        return mismatch("MCP-Protocol-Version");
    }
    if headers.method.as_deref() != Some(method) {
        return mismatch("Mcp-Method");
    }
    if let Some(tool) = params["name"].as_str().filter(|_| method == "tools/call") {
        let encoded = format!("=?base64?{}?=", STANDARD.encode(tool));
        if headers.name.as_deref().is_none_or(|name| name != tool && name != encoded) {
            return mismatch("Mcp-Name");
        }
    }
    if version == STATELESS_VERSION { Ok(()) } else { Err(unsupported(version)) }
}

fn method(name: &str, params: &Value, is_stateless: bool) -> Result<Method, Error> {
    let text = |key: &str| {
        let missing = || method_error(INVALID_PARAMS, format!("`params.{key}` must be a string"));
        params[key].as_str().ok_or_else(missing)
    };
    match (name, is_stateless) {
        ("initialize", false) => {
            let requested = text("protocolVersion")?;
            let version = HANDSHAKE_VERSIONS.into_iter().find(|it| *it == requested);
            Ok(Method::Initialize { version })
        }
        ("ping", false) => Ok(Method::Ping),
        ("server/discover", true) => Ok(Method::Discover),
        ("tools/list", _) => Ok(Method::ListTools),
        ("tools/call", _) => {
            let tool = text("name")?;
            let unknown = || method_error(INVALID_PARAMS, format!("there is no tool `{tool:.64}`"));
            tools::parse(tool, &params["arguments"]).map(Method::CallTool).ok_or_else(unknown)
        }
        _ => {
            let mut error =
                method_error(METHOD_NOT_FOUND, format!("there is no method `{name:.64}`"));
            // To an older client, 404 means that its session has ended.
            if is_stateless {
                error.status = 404;
            }
            Err(error)
        }
    }
}

/// The error of a well-formed message, which is no HTTP error.
fn method_error(code: i32, message: String) -> Error {
    let mut error = Error::new(code, message);
    error.status = 200;
    error
}

fn invalid(message: &str) -> Error {
    Error::new(INVALID_REQUEST, message)
}

fn unsupported(requested: &str) -> Error {
    let message = format!("unsupported protocol version; use one of {}", VERSIONS.join(", "));
    let mut error = Error::new(UNSUPPORTED_VERSION, message);
    error.data = Some(Box::new(json!({"supported": VERSIONS, "requested": requested})));
    error
}
