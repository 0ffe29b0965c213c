//! Detects GPS positions in images, so that none is shared by accident.

use std::io::Cursor;

use exif::{In, Tag};
use memchr::memmem;

/// Returns whether this is an image with a GPS position in its Exif or uncompressed XMP metadata.
pub(super) fn has_location(bytes: &[u8]) -> bool {
    let mut reader = exif::Reader::new();
    let exif = reader.continue_on_error(true).read_from_container(&mut Cursor::new(bytes));
    let exif = exif.or_else(|error| error.distill_partial_result(drop));
    let in_exif = exif.is_ok_and(|exif| exif.get_field(Tag::GPSLatitude, In::PRIMARY).is_some());
    let is_image = imagesize::image_type(bytes).is_ok();
    in_exif || is_image && memmem::find(bytes, b":GPSLatitude").is_some()
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path};

    use super::*;

    #[test]
    fn a_gps_position_is_found_in_every_image_format() {
        let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/browser/images");
        let in_file = |name| has_location(&fs::read(directory.join(name)).unwrap());
        for name in ["gps.jpg", "gps.png", "gps.webp", "gps.heic", "gps.avif", "gps.tif"] {
            assert!(in_file(name), "{name}");
        }
        assert!(in_file("exif-only.jpg") && in_file("xmp-only.jpg"));
        assert!(!in_file("plain.jpg"));
        assert!(!has_location(b"about exif:GPSLatitude"));
    }
}
