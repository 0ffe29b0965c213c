//! The flags in a row of `table!` that open a route further. A route without a flag stays closed.

use std::{collections::BTreeSet, sync::LazyLock};

use axum::{
    extract::{MatchedPath, Request},
    http::Method,
};

use crate::api;

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Access {
    /// Guests may use it. The service refuses a guest's token on every other route. `tests/guests.rs` fails until it
    /// has shown that the route reveals nothing.
    Guest,
    /// It is served over the WebSocket too. This is for the routes that an open page uses all day, or after a reconnect.
    Socket,
    /// Its responses are compressed. Their size tells an eavesdropper something about their content, so such a route
    /// must return no token and no key.
    Gzip,
}

/// Each flag with its route's path and method.
static FLAGS: LazyLock<BTreeSet<(Access, &str, &str)>> = LazyLock::new(|| {
    api::all_rows()
        .flat_map(|row| row.access.iter().map(|it| (*it, row.path, row.method)))
        .collect()
});

/// Turns a flag, as a row spells it, into its value.
macro_rules! flag {
    (guest) => {
        $crate::access::Access::Guest
    };
    (socket) => {
        $crate::access::Access::Socket
    };
    (gzip) => {
        $crate::access::Access::Gzip
    };
}
pub(crate) use flag;

impl Access {
    /// Whether the route with this method and the request's path has the flag. The request must have been routed.
    pub(crate) fn admits(self, method: &Method, request: &Request) -> bool {
        let (method, path) =
            (method.as_str().to_ascii_lowercase(), request.extensions().get::<MatchedPath>());
        path.is_some_and(|path| FLAGS.contains(&(self, path.as_str(), &method)))
    }

    /// The method, in uppercase, and the path of each route with this flag.
    #[cfg(test)]
    pub(crate) fn routes(self) -> Vec<(String, &'static str)> {
        let own = FLAGS.iter().filter(|(flag, ..)| *flag == self);
        own.map(|(_, path, method)| (method.to_uppercase(), *path)).collect()
    }
}

/// Whether guests may make this request.
pub(crate) fn is_open_to_guests(request: &Request) -> bool {
    let method = if request.method() == Method::HEAD { &Method::GET } else { request.method() };
    Access::Guest.admits(method, request)
}
