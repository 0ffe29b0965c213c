//! Reads a whole file, stream or line, up to a size limit. Both programs read their operator's input through it.
//!
//! The limit counts the bytes that are read, because a pipe or a device such as `/dev/zero` has no size. Input past it
//! is never truncated, but refused with [`io::ErrorKind::FileTooLarge`].

use std::{
    fs::File,
    io::{self, BufRead, Read},
    path::Path,
};

/// Bytes in a file of settings, certificates or keys. A system's bundle of root certificates takes up to about 1 MB.
pub const FILE_BYTES_MAX: u64 = 4 << 20;

/// Reads a file of at most [`FILE_BYTES_MAX`].
///
/// # Errors
/// The file cannot be read, or is too large.
pub fn file(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    file_up_to(path, FILE_BYTES_MAX)
}

/// Reads a file of at most [`FILE_BYTES_MAX`] as UTF-8.
///
/// # Errors
/// The file cannot be read, is too large, or is not UTF-8.
pub fn text_file(path: impl AsRef<Path>) -> io::Result<String> {
    text(file(path)?)
}

/// Reads a file that has a limit of its own.
///
/// # Errors
/// The file cannot be read, or is too large.
pub fn file_up_to(path: impl AsRef<Path>, bytes_max: u64) -> io::Result<Vec<u8>> {
    to_end(File::open(path)?, bytes_max)
}

/// Reads a stream to its end.
///
/// # Errors
/// The stream cannot be read, or is too large.
pub fn to_end(input: impl Read, bytes_max: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input.take(bytes_max + 1).read_to_end(&mut bytes)?;
    check(bytes, bytes_max)
}

/// Reads one line with its line ending. It is empty at the end of the stream.
///
/// # Errors
/// The stream cannot be read, or the line is too large or is not UTF-8.
pub fn line(input: impl BufRead, bytes_max: u64) -> io::Result<String> {
    let mut bytes = Vec::new();
    input.take(bytes_max + 1).read_until(b'\n', &mut bytes)?;
    text(check(bytes, bytes_max)?)
}

fn check(bytes: Vec<u8>, bytes_max: u64) -> io::Result<Vec<u8>> {
    if bytes.len() as u64 <= bytes_max {
        return Ok(bytes);
    }
    let units = [(1 << 20, "MB"), (1 << 10, "KB")];
    let unit = units.into_iter().find(|(size, _)| bytes_max.is_multiple_of(*size));
    let (size, name) = unit.unwrap_or((1, "bytes"));
    let message = format!("it is too large: the limit is {} {name}", bytes_max / size);
    Err(io::Error::new(io::ErrorKind::FileTooLarge, message))
}

fn text(bytes: Vec<u8>) -> io::Result<String> {
    String::from_utf8(bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn input_is_read_up_to_its_limit() {
        assert_eq!(to_end(&b"abc"[..], 3).unwrap(), b"abc");
        assert_eq!(line(&b"ab\nmore"[..], 3).unwrap(), "ab\n");
        let error = to_end(&b"abcd"[..], 3).unwrap_err();
        assert_eq!(error.to_string(), "it is too large: the limit is 3 bytes");
        assert_eq!(line(&b"abc\n"[..], 3).unwrap_err().kind(), io::ErrorKind::FileTooLarge);
    }

    #[test]
    fn an_endless_file_is_refused() {
        assert_eq!(
            file("/dev/zero").unwrap_err().to_string(),
            "it is too large: the limit is 4 MB"
        );
    }
}
