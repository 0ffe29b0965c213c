//! Upgrades an HTTP request to a WebSocket. `tungstenite` validates the request and builds the response.

use axum::{body::Body, extract::Request, http::Version, response::Response};
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{
        handshake::server::create_response_with_body,
        protocol::{Role, WebSocketConfig},
    },
};

const NEEDS_HTTP_1: &str = "a WebSocket needs HTTP/1.1";

/// An upgraded connection.
pub(crate) type WebSocket = WebSocketStream<TokioIo<Upgraded>>;

/// A valid WebSocket upgrade request.
#[derive(Debug)]
pub(crate) struct Handshake {
    response: Response,
    connection: OnUpgrade,
}

impl Handshake {
    /// Validates the request and takes over its connection. The error describes what is missing.
    pub(crate) fn of(request: &mut Request) -> Result<Self, String> {
        if request.version() != Version::HTTP_11 {
            return Err(NEEDS_HTTP_1.to_owned());
        }
        let response =
            create_response_with_body(request, Body::empty).map_err(|error| error.to_string())?;
        let connection = request.extensions_mut().remove().ok_or(NEEDS_HTTP_1)?;
        Ok(Self { response, connection })
    }

    /// Returns the response, and a future that yields the socket, or `None` if the client disconnects first.
    pub(crate) fn accept(
        self,
        config: WebSocketConfig,
    ) -> (Response, impl Future<Output = Option<WebSocket>>) {
        let Self { response, connection } = self;
        let socket = async move {
            let connection = TokioIo::new(connection.await.ok()?);
            Some(WebSocket::from_raw_socket(connection, Role::Server, Some(config)).await)
        };
        (response, socket)
    }
}

#[cfg(test)]
mod tests {
    use axum::http::header;

    use super::*;

    #[test]
    fn only_the_connection_header_accepts_a_list() {
        let error = |connection, upgrade, version| {
            let request = Request::builder()
                .header(header::CONNECTION, connection)
                .header(header::UPGRADE, upgrade)
                .header(header::SEC_WEBSOCKET_KEY, "dGhlIHNhbXBsZSBub25jZQ==")
                .header(header::SEC_WEBSOCKET_VERSION, version);
            Handshake::of(&mut request.body(Body::empty()).unwrap()).unwrap_err()
        };
        // The headers are valid, but a hand-built request has no connection to upgrade.
        assert_eq!(error("keep-alive, Upgrade", "WebSocket", "13"), NEEDS_HTTP_1);
        assert!(error("keep-alive", "websocket", "13").contains("Connection: upgrade"));
        assert!(error("upgrade", "h2c, websocket", "13").contains("Upgrade: websocket"));
        assert!(error("upgrade", "websocket", "8, 13").contains("Sec-WebSocket-Version: 13"));
    }
}
