//! Compresses the web client's HTML. Its short head differs between clusters, so it is stored uncompressed, in front of
//! the rest, which `build.rs` has compressed.

use axum::{body::Bytes, http::HeaderMap};

use super::REST;
use crate::compression::accepts;

const REST_BROTLI: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/rest.br"));
const REST_DEFLATED: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/rest.deflate"));

/// A content coding's name, and the function that returns the HTML with a given head in it.
type Coding = (&'static str, fn(&str) -> Bytes);

/// Returns the smallest coding that the request accepts.
pub(super) fn choose(request_headers: &HeaderMap) -> Option<Coding> {
    let codings: [Coding; 2] = [("br", brotli), ("gzip", gzip)];
    codings.into_iter().find(|(name, _)| accepts(request_headers, name))
}

/// Returns the HTML as gzip (RFC 1952).
fn gzip(head: &str) -> Bytes {
    // Gzip header: deflate, no name, no timestamp, unknown OS.
    let mut file = vec![0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 255];
    for part in head.as_bytes().chunks(usize::from(u16::MAX)) {
        let length = u16::try_from(part.len()).unwrap_or(u16::MAX);
        // A non-final stored block.
        file.push(0);
        file.extend(length.to_le_bytes());
        file.extend((!length).to_le_bytes());
        file.extend(part);
    }
    file.extend(REST_DEFLATED);
    let mut crc = crc32fast::Hasher::new();
    crc.update(head.as_bytes());
    crc.update(REST.as_bytes());
    file.extend(crc.finalize().to_le_bytes());
    // The format defines this as the length modulo 2^32.
    let length = u32::try_from(head.len() + REST.len()).unwrap_or(u32::MAX);
    file.extend(length.to_le_bytes());
    file.into()
}

/// Returns the HTML as Brotli (RFC 7932).
fn brotli(head: &str) -> Bytes {
    // A window of 22 bits, and an empty metadata block that pads to a whole byte.
    let mut file = vec![0x6b, 0];
    for part in head.as_bytes().chunks(usize::from(u16::MAX)) {
        let length = u32::try_from(part.len()).unwrap_or(u32::MAX);
        // A non-final uncompressed meta-block.
        let [low, middle, high, _] = (((length - 1) << 3) | (1 << 19)).to_le_bytes();
        file.extend([low, middle, high]);
        file.extend(part);
    }
    file.extend(REST_BROTLI);
    // The final, empty meta-block.
    file.push(0b11);
    file.into()
}
