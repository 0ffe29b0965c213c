//! The route `/mcp`. It has the admission control of `/v1`, and leaves the protocol to the crate `mcp_api`.

use axum::{
    Json, Router,
    extract::{Request, State},
    http::{HeaderMap, StatusCode},
    response::{IntoResponse, Response},
    routing::post,
};
use engine::service::RequestContext;
use mcp_api::{Assistant, Error, Headers};

use crate::{
    Api, auth,
    error::ApiError,
    request::{self, Key},
};

pub(crate) fn routes() -> Router<Api> {
    Router::new().route("/mcp", post(serve))
}

async fn serve(
    State(api): State<Api>,
    context: RequestContext,
    key: Key,
    request: Request,
) -> Response {
    respond(&api, context, key, request).await.unwrap_or_else(|error| {
        // Clients show the message only of a JSON-RPC error.
        let message = format!("{}; {}", error.message, error.hint);
        let body = Error::of_node(error.status.as_u16(), error.code, message).json();
        (error.into_response().into_parts().0, Json(body)).into_response()
    })
}

async fn respond(
    api: &Api,
    context: RequestContext,
    key: Key,
    request: Request,
) -> Result<Response, ApiError> {
    let token = auth::bearer(api, request.headers())?.ok_or_else(|| ApiError {
        hint: "send an API token as `Authorization: Bearer TOKEN`; OAuth is not supported".into(),
        ..auth::no_token()
    })?;
    let headers = protocol_headers(request.headers());
    // The body comes first, so that a slow one cannot outlast its token.
    let body = request::read_body(request, api, api.limits.body_bytes).await?;
    let assistant =
        Assistant { caller: context.assistant(token).await?, context, request_id: key.id };
    Ok(match mcp_api::Request::parse(&headers, &body) {
        Ok(Some(request)) => Json(assistant.respond(request).await).into_response(),
        Ok(None) => StatusCode::ACCEPTED.into_response(),
        Err(error) => {
            let status = StatusCode::from_u16(error.status).unwrap_or(StatusCode::BAD_REQUEST);
            (status, Json(error.json())).into_response()
        }
    })
}

fn protocol_headers(headers: &HeaderMap) -> Headers {
    let joined = |name: &str| {
        let values = headers.get_all(name).iter().map(|it| String::from_utf8_lossy(it.as_bytes()));
        headers.contains_key(name).then(|| values.collect::<Vec<_>>().join(","))
    };
    Headers {
        version: joined("mcp-protocol-version"),
        method: joined("mcp-method"),
        name: joined("mcp-name"),
    }
}
