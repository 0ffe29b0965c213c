//! Formats and serializes messages on the text pool, so that long ones do not hold up the thread that serves clients.

use axum::{
    Json,
    response::{IntoResponse as _, Response},
};
use chat::MessageView;
use engine::service::{Caller, RequestContext, text_pool::text_bytes};
use serde::Serialize;

use crate::{error::ApiError, wire::Format};

/// Plain messages up to this size together are serialized in a fraction of a millisecond.
const PLAIN_BYTES_FREE: usize = 256 << 10;

/// Returns the size of the job that serializes these messages.
pub(crate) fn job_bytes<'a>(
    format: Format,
    messages: impl IntoIterator<Item = &'a MessageView>,
) -> usize {
    let bytes = text_bytes(messages);
    if format == Format::Plain && bytes <= PLAIN_BYTES_FREE { 0 } else { bytes }
}

/// Builds the JSON response to a read in one job, because serializing and freeing a tree cost as much as parsing it.
pub(crate) async fn respond<T: Serialize>(
    call: &RequestContext,
    caller: Caller,
    bytes: usize,
    body: impl FnOnce() -> T + Send + 'static,
) -> Result<Response, ApiError> {
    let job = call.run_text_job(caller.account, bytes, || Json(body()).into_response());
    let mut response = job.await?;
    if bytes > 0 {
        // For compression.
        response.extensions_mut().insert(call.text_share(caller.account));
    }
    Ok(response)
}
