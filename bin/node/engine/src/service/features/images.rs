//! Checks the images that clients show without a click: avatars, custom emoji, thumbnails and link previews.
//!
//! A small file can declare a size that takes gigabytes to decode, in the browser of every reader. The check reads only
//! the header. It is not part of the fold, which does not have a file's content, and must accept old entries.

use chat::{FileId, ImageFormat, Rejection, RequestId, State, limits::CHUNK_BYTES_MAX};
use imagesize::ImageSize;

use crate::service::{Caller, RequestContext, ServiceError};

/// The width and the height of an image, in pixels. Such an image takes 64 MB to decode.
pub const IMAGE_SIDE_MAX: usize = 4_096;

/// The reason why a file is not shown as an image.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum ImageError {
    /// It has no header of a supported format.
    #[error("the file has another format, or is damaged")]
    Unreadable,
    /// It exceeds [`IMAGE_SIDE_MAX`].
    #[error(
        "the image has {0} by {1} pixels, and the limit is {IMAGE_SIDE_MAX} by {IMAGE_SIDE_MAX}"
    )]
    TooLarge(usize, usize),
}

impl From<ImageError> for ServiceError {
    fn from(error: ImageError) -> Self {
        Self::from(Rejection::ImageInvalid).with_detail(Some(error.to_string()))
    }
}

/// Checks an image's format and dimensions. Its declared type is ignored, as browsers ignore it.
///
/// # Errors
/// See [`ImageError`].
pub fn check_image(bytes: &[u8]) -> Result<(), ImageError> {
    let size = ImageFormat::of_content(bytes).and_then(|_| imagesize::blob_size(bytes).ok());
    let ImageSize { width, height } =
        size.filter(|it| it.width > 0 && it.height > 0).ok_or(ImageError::Unreadable)?;
    (width.max(height) <= IMAGE_SIDE_MAX).ok_or(ImageError::TooLarge(width, height))
}

impl RequestContext {
    /// Checks the upload that a request would turn into an avatar or an emoji.
    pub(super) async fn check_uploaded_image(
        &self,
        caller: Caller,
        request: RequestId,
        file: FileId,
    ) -> Result<(), ServiceError> {
        // Another node may have received the upload, or the first attempt of this request.
        self.barrier().await?;
        match self.read_untracked(|state| unchecked_entry(state, caller, request, file))? {
            Some(index) => Ok(check_image(&self.read_chunk(file, index).await?)?),
            None => Ok(()),
        }
    }
}

/// Returns the entry with the file's content, or `None` if the fold will not make a new image of it.
fn unchecked_entry(
    state: &State,
    Caller { account, .. }: Caller,
    request: RequestId,
    file: FileId,
) -> Result<Option<u64>, Rejection> {
    if state.remembered_result(account, request).is_some() {
        return Ok(None);
    }
    // These two errors cannot be left to the fold, because the upload may begin or end before the command is applied.
    if state.upload(account, file).is_none() {
        return if file.0 > state.applied() { Err(Rejection::NoSuchFile) } else { Ok(None) };
    }
    let source = state.file(account, file)?;
    if source.received < source.view.bytes {
        return Err(Rejection::FileIncomplete);
    }
    Ok(source.chunks.last().filter(|_| source.view.bytes <= CHUNK_BYTES_MAX as u64))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn gif(width: u16, height: u16) -> Vec<u8> {
        [&b"GIF89a"[..], &width.to_le_bytes(), &height.to_le_bytes(), b"\0\0\0;"].concat()
    }

    #[test]
    fn an_image_needs_a_whole_header_and_bounded_sides() {
        assert_eq!(check_image(&gif(4_096, 4_096)), Ok(()));
        assert_eq!(check_image(&gif(4_097, 1)), Err(ImageError::TooLarge(4_097, 1)));
        assert_eq!(check_image(&gif(1, 60_000)), Err(ImageError::TooLarge(1, 60_000)));
        for bytes in [&b"just some lines of text"[..], b"", b"GIF89a", &gif(0, 0)] {
            assert_eq!(check_image(bytes), Err(ImageError::Unreadable));
        }
    }
}
