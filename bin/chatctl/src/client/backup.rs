//! Taking a backup from a node.

mod check;

use reqwest::Method;

pub use self::check::{Backed, Check};
use super::{
    Client, Download,
    call::{Call, Key},
};
use crate::ClientError;

impl Client {
    /// Have a node make a backup: the next ones are asked when one cannot.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn backup(&self) -> Result<Download, ClientError> {
        self.backup_of(&[]).await
    }

    /// Have a node make a backup without files: their messages then say that they are gone.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn backup_without_files(&self) -> Result<Download, ClientError> {
        self.backup_of(&[("files", "false".to_owned())]).await
    }

    async fn backup_of(&self, query: &[(&'static str, String)]) -> Result<Download, ClientError> {
        let call = Call {
            method: Method::GET,
            path: vec!["admin", "backup"],
            query: query.to_vec(),
            body: None,
            key: Key::Read,
            anonymous: false,
        };
        self.begin_reading(&call, 0).await
    }

    /// Ask another node first the next time.
    pub fn pass_over_preferred(&self) {
        let endpoints = &self.inner.endpoints;
        if let Some(at) = endpoints.order().next() {
            endpoints.pass_over(at);
        }
    }
}
