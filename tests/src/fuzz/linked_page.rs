//! Fuzz target for the pages that link previews are read from.

use chat::link_previews::LINE_BYTES_MAX;
use engine::service::link_previews::page::{self, Page};

use super::Target;

pub(super) const TARGET: Target = Target {
    name: "linked_page",
    run,
    seeds: || {
        [
            &b"<meta property=og:title content='Fish &amp; chips'><meta name=description content=Hot>"[..],
            b"<meta charset=Shift_JIS><script>'<!--'</script><title>\x93\xfa&#10;</title><svg><title>",
            b"<title>x</title><meta http-equiv=refresh content='20; url=/'><meta name=og:image content=&amp;gt;>",
        ]
        .map(Vec::from)
        .into()
    },
    // The page is tokenized twice, and an attribute of two bytes takes a slot in a map.
    allocation_max: |len| 256 * len + 8_192,
    rounds: 2_000,
};

fn run(bytes: &[u8]) -> bool {
    let Some(Page::Preview(preview, _image)) = page::read(bytes, "text/html") else { return false };
    assert!(!preview.title.is_empty());
    for line in [preview.title, preview.site, preview.description] {
        assert!(line.len() <= LINE_BYTES_MAX && !line.contains(char::is_control), "{line:?}");
    }
    true
}
