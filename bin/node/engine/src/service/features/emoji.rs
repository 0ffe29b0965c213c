//! Custom emoji.

use chat::{Action, EmojiView, FileId, ImageAction, Rejection, RequestId, limits, normalize};

use super::account::validate_new_name;
use crate::service::{Caller, RequestContext, ServiceError};

impl RequestContext {
    /// Lists the custom emoji by name.
    #[must_use]
    pub fn emoji(&self, caller: Caller) -> Vec<EmojiView> {
        self.read_state(|state| state.emoji(caller.account))
    }

    /// Adds a custom emoji, or replaces the image of one that the caller added.
    ///
    /// # Errors
    /// The name is invalid or belongs to another user's emoji. See also [`set_avatar`](Self::set_avatar).
    pub async fn add_emoji(
        &self,
        caller: Caller,
        request: RequestId,
        name: &str,
        file: FileId,
    ) -> Result<EmojiView, ServiceError> {
        let name = validate_new_name(strip_colons(name))?;
        self.check_uploaded_image(caller, request, file).await?;
        let action = ImageAction::SetEmoji { name: name.clone(), file };
        self.execute(caller, request, Action::Image(action)).await?;
        let added = self.read_state(|state| state.emoji_named(caller.account, &name));
        Ok(added.ok_or(Rejection::NoSuchEmoji)?)
    }

    /// Removes a custom emoji.
    ///
    /// # Errors
    /// It does not exist, or another user added it and the caller is not an admin.
    pub async fn remove_emoji(
        &self,
        caller: Caller,
        request: RequestId,
        name: &str,
    ) -> Result<(), ServiceError> {
        let name = limits::name(strip_colons(name)).map_err(|_no_name| Rejection::NoSuchEmoji)?;
        self.execute(caller, request, Action::Image(ImageAction::RemoveEmoji { name }))
            .await
            .map(drop)
    }
}

/// Strips the colons around an emoji name.
fn strip_colons(name: &str) -> &str {
    let name = normalize::name(name, ':');
    name.strip_suffix(':').unwrap_or(name)
}
