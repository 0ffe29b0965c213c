//! The calls that use a WebSocket: a member's frames, and a bot's acknowledgements.

use anyhow::{Context as _, Result, bail, ensure};
use futures_util::{SinkExt as _, StreamExt as _};
use serde_json::{Value, json};
use tokio_tungstenite::{client_async, tungstenite::Message};

use crate::kit::endpoint::{Endpoint, Socket};

/// Sends a frame and waits until the node has handled it.
pub(super) async fn send_frame(socket: &mut Socket, kind: &str, mut frame: Value) -> Result<Value> {
    frame["type"] = kind.into();
    socket.send(Message::text(frame.to_string())).await?;
    match kind {
        "send" => read_until(socket, r#""type":"sent""#).await,
        "request" => {
            let response = read_until(socket, r#""type":"response""#).await?;
            ensure!(response["status"].as_u64().is_some_and(|it| it < 300), "{response}");
            Ok(response)
        }
        // The other frames have no response, but the node handles them in order with a ping.
        _ => {
            socket.send(Message::Ping("handled".into())).await?;
            while !next(socket).await?.is_pong() {}
            Ok(Value::Null)
        }
    }
}

/// Returns the next frame that contains `text`.
pub(super) async fn read_until(socket: &mut Socket, text: &str) -> Result<Value> {
    loop {
        if let Message::Text(frame) = next(socket).await?
            && frame.contains(text)
        {
            return Ok(serde_json::from_str(&frame)?);
        }
    }
}

async fn next(socket: &mut Socket) -> Result<Message> {
    let message = socket.next().await.context("the socket was closed")??;
    if let Message::Text(frame) = &message
        && ["error", "failed", "use_http"].iter().any(|kind| {
            frame.strip_prefix(r#"{"type":""#).is_some_and(|rest| rest.starts_with(kind))
        })
    {
        bail!("{frame}");
    }
    Ok(message)
}

/// Opens a bot's socket of Slack's API. The returned future acknowledges its envelopes.
pub(super) async fn serve_bot(
    endpoint: &Endpoint,
    url: &str,
) -> Result<impl Future<Output = Result<()>> + use<>> {
    let (mut socket, _) =
        Box::pin(client_async(url, endpoint.connect(0, "http/1.1").await?)).await?;
    read_until(&mut socket, "hello").await?;
    Ok(async move {
        loop {
            let envelope = read_until(&mut socket, "envelope_id").await?;
            socket
                .send(Message::text(json!({"envelope_id": envelope["envelope_id"]}).to_string()))
                .await?;
        }
    })
}
