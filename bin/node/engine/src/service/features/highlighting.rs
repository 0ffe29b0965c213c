//! Syntax highlighting of a message's code blocks.
//!
//! Only one message is highlighted at a time, and accounts take turns, so one member cannot occupy the node's cores.

use std::time::{Duration, Instant};

use chat::MessageId;
use tokio::{task::spawn_blocking, time::timeout_at};

use crate::{
    markdown::{self, Kind, Node, Token},
    service::{Caller, RequestContext, ServiceError},
};

/// Time for one message. Code that is left then has no colours.
const HIGHLIGHT_TIME_MAX: Duration = Duration::from_secs(1);

impl RequestContext {
    /// Returns the tokens of each code block of a message, in order. A deleted message has none.
    ///
    /// # Errors
    /// The message is not visible to the caller, or the node is too busy.
    pub async fn highlight(
        &self,
        caller: Caller,
        id: MessageId,
    ) -> Result<Vec<Vec<Token>>, ServiceError> {
        let busy = || ServiceError::unavailable("busy", "this node is too busy to highlight code");
        let turn = self.service.shared.highlight_lock.lock(caller.account);
        let turn = timeout_at(self.deadline, turn).await.map_err(|_elapsed| busy())?;
        // Read after waiting, so that a deletion or a lost permission in between counts.
        let Some(content) = self.message(caller, id).await?.content else { return Ok(Vec::new()) };
        let work = spawn_blocking(move || {
            let nodes = markdown::parse_sent(&chat::normalize::strip_bom(content.text), &[]);
            let deadline = Instant::now() + HIGHLIGHT_TIME_MAX;
            let blocks = nodes.iter().filter(|node| node.kind == Kind::CodeBlock);
            let tokens = blocks.map(|block| tokens(block, deadline)).collect();
            drop(turn);
            tokens
        });
        work.await.map_err(|_cancelled| busy())
    }
}

fn tokens(block: &Node, deadline: Instant) -> Vec<Token> {
    let lines = block.children.iter().filter(|node| node.kind == Kind::Text);
    let code: String = lines.map(|node| node.text.as_str()).collect();
    let language = block.value.as_deref().unwrap_or_default();
    markdown::highlight(&code, language, deadline)
}
