//! The routes under `/help`. The program supplies the manual, so that editing a page does not rebuild this crate.

use std::borrow::Cow;

use axum::{
    Router,
    body::Body,
    http::{HeaderMap, Response, Uri},
    routing::get,
};

/// Responds to a `GET` of `/help` or of a path under it.
pub type Manual = fn(&Uri, &HeaderMap) -> Response<Cow<'static, [u8]>>;

pub(crate) fn routes<S: Clone + Send + Sync + 'static>(manual: Option<Manual>) -> Router<S> {
    let Some(manual) = manual else { return Router::new() };
    let serve =
        get(async move |uri: Uri, headers: HeaderMap| manual(&uri, &headers).map(Body::from));
    let paths = ["/help", "/help/", "/help/{*page}"];
    paths.into_iter().fold(Router::new(), |router, path| router.route(path, serve.clone()))
}
