//! Serves the client port while the node cannot start yet: it reports that the node is alive but not ready, and
//! why.

use std::sync::Arc;

use axum::{Router, routing::get};
use engine::metrics::Clients;
use tokio::sync::watch;

use super::{HttpError, Listener, error::ApiError, help};

/// Serves `/healthz` and the manual, and `not_ready` for everything else, until `shutdown` is true.
///
/// # Errors
/// The listener failed.
pub async fn serve(
    listener: Listener,
    clients: Clients,
    reason: Arc<str>,
    shutdown: watch::Receiver<bool>,
) -> Result<(), HttpError> {
    let not_ready = move || {
        let mut reason = ApiError::unavailable("not_ready", &*reason);
        reason.hint += "; see /help/operations/troubleshooting";
        async move { reason }
    };
    let router = help::routes(listener.options().manual)
        .route("/healthz", get(async || "ok\n"))
        .fallback(not_ready.clone())
        .method_not_allowed_fallback(not_ready);
    listener.serve_http(router, Router::new(), clients, None, shutdown).await
}
