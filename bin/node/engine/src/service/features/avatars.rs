//! Avatars.

use chat::{Action, FileId, ImageAction, RequestId};

use crate::service::{Account, Caller, RequestContext, ServiceError};

impl RequestContext {
    /// Sets the caller's avatar to one of their files, or removes it.
    ///
    /// # Errors
    /// The caller has no such file, or it is not a small image.
    pub async fn set_avatar(
        &self,
        caller: Caller,
        request: RequestId,
        file: Option<FileId>,
    ) -> Result<Account, ServiceError> {
        if let Some(file) = file {
            self.check_uploaded_image(caller, request, file).await?;
        }
        self.execute(caller, request, Action::Image(ImageAction::SetAvatar { file })).await?;
        self.me(caller)
    }
}
