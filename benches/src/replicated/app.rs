//! A node of the library's typed front, whose state adds up the lengths of strings.

use std::cell::Cell;

use anyhow::Result;
use replicated_log::{App, Context, Options, Replicated};
use serde::{Deserialize, Serialize};

use super::Node;

#[derive(Clone, Default, Deserialize, Hash, PartialEq, Serialize)]
struct Sum(u64);

impl App for Sum {
    type Command = String;
    type Reply = u64;

    fn apply(&mut self, text: String, _context: Context) -> u64 {
        self.0 += text.len() as u64;
        self.0
    }
}

pub(super) struct AppNode {
    node: Replicated<Sum>,
    /// The number in the last key, if calls have keys.
    last_key: Option<Cell<u64>>,
}

impl AppNode {
    pub(super) async fn open(options: Options, has_keys: bool) -> Result<Self> {
        Ok(Self { node: Replicated::open(options).await?, last_key: has_keys.then(Cell::default) })
    }
}

impl Node for AppNode {
    fn is_leader(&self) -> bool {
        let status = self.node.status();
        status.leads && status.is_available && self.node.version() > 0
    }

    async fn propose(&self, command: Vec<u8>) -> Result<()> {
        let text = String::from_utf8(command)?;
        if let Some(last_key) = &self.last_key {
            last_key.update(|it| it + 1);
            self.node.call_once(&format!("request-{}", last_key.get()), &text).await?;
        } else {
            self.node.call(&text).await?;
        }
        Ok(())
    }
}
