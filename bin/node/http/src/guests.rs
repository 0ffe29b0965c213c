//! The routes that guests may use. The service refuses a guest's token on every other, so a new route is closed to them
//! until it is listed here, and `tests/guests.rs` fails until it has shown that the route reveals nothing.

use axum::{
    extract::{MatchedPath, Request},
    http::Method,
};

/// The method and path of each route.
pub(crate) const ROUTES: &[(&str, &str)] = &[
    // Conversations and messages.
    ("GET", "/v1/channels"),
    ("GET", "/v1/channels/{name}"),
    ("GET", "/v1/channels/{name}/members"),
    ("GET", "/v1/channels/{name}/messages"),
    ("GET", "/v1/channels/{name}/notices"),
    ("GET", "/v1/channels/{name}/pins"),
    ("POST", "/v1/channels/{name}/leave"),
    ("POST", "/v1/channels/{name}/read"),
    ("GET", "/v1/conversations"),
    ("GET", "/v1/direct/{user}/messages"),
    ("GET", "/v1/direct/{user}/pins"),
    ("POST", "/v1/direct/{user}/read"),
    ("GET", "/v1/events"),
    ("GET", "/v1/keyword-matches"),
    ("GET", "/v1/mentions"),
    ("POST", "/v1/messages"),
    ("GET", "/v1/messages/{id}"),
    ("PATCH", "/v1/messages/{id}"),
    ("DELETE", "/v1/messages/{id}"),
    ("PUT", "/v1/messages/{id}/follow"),
    ("DELETE", "/v1/messages/{id}/follow"),
    ("GET", "/v1/messages/{id}/highlights"),
    ("PUT", "/v1/messages/{id}/pin"),
    ("DELETE", "/v1/messages/{id}/pin"),
    ("DELETE", "/v1/messages/{id}/previews"),
    ("PUT", "/v1/messages/{id}/reactions/{emoji}"),
    ("DELETE", "/v1/messages/{id}/reactions/{emoji}"),
    ("PUT", "/v1/messages/{id}/saved"),
    ("DELETE", "/v1/messages/{id}/saved"),
    ("POST", "/v1/messages/{id}/unread"),
    ("POST", "/v1/preview"),
    ("POST", "/v1/read-all"),
    ("GET", "/v1/scheduled"),
    ("POST", "/v1/scheduled"),
    ("PUT", "/v1/scheduled/{id}"),
    ("DELETE", "/v1/scheduled/{id}"),
    ("POST", "/v1/scheduled/{id}/send"),
    ("GET", "/v1/search"),
    ("GET", "/v1/threads"),
    ("POST", "/v1/threads/{id}/read"),
    // Files.
    ("POST", "/v1/files"),
    ("GET", "/v1/files/{id}"),
    ("PATCH", "/v1/files/{id}"),
    ("DELETE", "/v1/files/{id}"),
    ("GET", "/v1/files/{id}/download"),
    ("GET", "/v1/files/{id}/preview"),
    ("PUT", "/v1/files/{id}/preview"),
    ("GET", "/v1/files/{id}/ticket"),
    // The team, as far as a guest knows it.
    ("GET", "/v1/cluster"),
    ("GET", "/v1/emoji"),
    ("GET", "/v1/presence"),
    ("GET", "/v1/push"),
    ("GET", "/v1/users"),
    // The guest's own account.
    ("POST", "/v1/logout"),
    ("GET", "/v1/me"),
    ("PATCH", "/v1/me"),
    ("DELETE", "/v1/me"),
    ("GET", "/v1/me/additions"),
    ("POST", "/v1/me/approvals"),
    ("GET", "/v1/me/email"),
    ("PUT", "/v1/me/email"),
    ("PATCH", "/v1/me/email"),
    ("DELETE", "/v1/me/email"),
    ("POST", "/v1/me/email/confirm"),
    ("GET", "/v1/me/export"),
    ("DELETE", "/v1/me/identity"),
    ("POST", "/v1/me/invites"),
    ("PUT", "/v1/me/keywords"),
    ("PUT", "/v1/me/password"),
    ("PUT", "/v1/me/pause"),
    ("PUT", "/v1/me/picture"),
    ("DELETE", "/v1/me/picture"),
    ("GET", "/v1/me/preferences"),
    ("PATCH", "/v1/me/preferences"),
    ("PUT", "/v1/me/preferences/{key}"),
    ("GET", "/v1/me/push"),
    ("POST", "/v1/me/push"),
    ("DELETE", "/v1/me/push/{id}"),
    ("POST", "/v1/me/push/{id}/test"),
    ("GET", "/v1/me/saved"),
    ("GET", "/v1/me/security"),
    ("GET", "/v1/me/sessions"),
    ("DELETE", "/v1/me/sessions/{id}"),
    ("POST", "/v1/me/totp"),
    ("PUT", "/v1/me/totp"),
    ("DELETE", "/v1/me/totp"),
    ("POST", "/v1/me/totp/recovery-codes"),
    ("POST", "/v1/sso/start"),
    ("POST", "/v1/token"),
];

/// Whether guests may make this request. It must have been routed.
pub(crate) fn is_open(request: &Request) -> bool {
    let method = if request.method() == Method::HEAD { "GET" } else { request.method().as_str() };
    request
        .extensions()
        .get::<MatchedPath>()
        .is_some_and(|path| ROUTES.contains(&(method, path.as_str())))
}
