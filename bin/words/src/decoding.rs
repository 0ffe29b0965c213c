//! Turns the bytes of a file or a pipe into text.

/// Decodes by the byte order mark, or else as UTF-8.
///
/// # Errors
/// Returns a message that names the first invalid line.
pub fn decode(bytes: &[u8]) -> Result<String, String> {
    let (text, encoding, has_errors) = encoding_rs::UTF_8.decode(bytes);
    if !has_errors {
        return Ok(text.into_owned());
    }
    let line = text.lines().take_while(|it| !it.contains(char::REPLACEMENT_CHARACTER)).count() + 1;
    Err(format!("line {line} is not {}: save it as UTF-8", encoding.name()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_selects_the_encoding_and_invalid_bytes_are_located() {
        for bytes in [&b"o\xc3\xa4"[..], b"\xef\xbb\xbfo\xc3\xa4", b"\xff\xfeo\0\xe4\0"] {
            assert_eq!(decode(bytes).unwrap(), "o\u{e4}");
        }
        assert!(decode(b"one\ntw\xe4\n").unwrap_err().starts_with("line 2 is not UTF-8"));
    }
}
