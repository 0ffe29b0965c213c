//! `GET /metrics`, for clients with the metrics token or a session token, and without a token on the loopback
//! metrics listener. It works under overload and without a leader.

use axum::{
    Router,
    extract::State,
    http::{HeaderMap, header::CONTENT_TYPE},
    middleware::from_fn_with_state,
    response::{IntoResponse, Response},
    routing::get,
};
use engine::metrics;
use subtle::ConstantTimeEq as _;

use super::{Api, auth, error::ApiError, origin, request::Params, wire};

/// The path on both listeners.
pub(crate) const PATH: &str = "/metrics";

crate::api::table! {
    /// Get this node's metrics. Accepts any user's token or the metrics token.
    get "/metrics" => guarded {
        tag = "node",
        responses((
            status = 200, description = "The metrics in OpenMetrics text format", body = String,
            content_type = "application/openmetrics-text",
        )),
    }
}

async fn guarded(
    State(api): State<Api>,
    headers: HeaderMap,
    _: Params<wire::EmptyQuery>,
) -> Result<Response, ApiError> {
    let token = auth::bearer(&api, &headers)?
        .ok_or_else(|| ApiError::unauthenticated("the metrics require a token"))?;
    if !api.metrics_token.is_some_and(|expected| expected[..].ct_eq(&token).into()) {
        api.call().caller(token).await?;
    }
    Ok(text(&api))
}

/// Returns the router of the loopback metrics listener, which any local user can read.
pub(crate) fn open_router(api: Api) -> Router {
    Router::new()
        .route(PATH, get(async |State(api): State<Api>| text(&api)))
        .layer(from_fn_with_state(api.clone(), origin::guard))
        .with_state(api)
}

fn text(api: &Api) -> Response {
    ([(CONTENT_TYPE, metrics::CONTENT_TYPE)], api.service.metrics_text()).into_response()
}
