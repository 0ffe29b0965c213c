//! Passes a server's responses to `ldap3` only within limits.
//!
//! That library buffers a response of any size, parses it recursively, and panics if it is malformed. Before `StartTLS`,
//! anyone on the network can send one. It therefore gets one end of a socket pair instead of the connection.

use std::{os::unix::net, panic::AssertUnwindSafe};

use futures_util::{FutureExt as _, future::BoxFuture};
use ldap3::{Ldap, LdapConnAsync, LdapConnSettings, StdStream};
use tokio::{
    io::{self, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::UnixStream,
};

use crate::connection::Problem;

/// Maximum size of a response. Only a few attributes are requested.
pub(crate) const MESSAGE_BYTES_MAX: usize = 64 << 10;
/// Maximum responses to one request, including referrals.
pub(crate) const MESSAGES_MAX: usize = 64;
/// Maximum levels of constructed elements in a response. An entry has five.
pub(crate) const DEPTH_MAX: usize = 8;

/// The flag in a BER tag that marks an element whose content is further elements.
const CONSTRUCTED: u8 = 0x20;
/// The flag in a length's first byte that makes the other bits the number of bytes that follow.
const LONG_LENGTH: u8 = 0x80;

pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// Runs one operation of the library on `server`.
pub(crate) async fn run<'a, T>(
    server: &mut dyn Stream,
    operation: impl FnOnce(Ldap) -> BoxFuture<'a, ldap3::result::Result<T>>,
) -> Result<T, Problem> {
    let (inner, outer) = net::UnixStream::pair()?;
    outer.set_nonblocking(true)?;
    let (mut requests, mut responses) = UnixStream::from_std(outer)?.into_split();
    let settings = LdapConnSettings::new().set_std_stream(StdStream::Unix(inner));
    let opened = LdapConnAsync::with_settings(settings, "ldapi://unused").boxed().await;
    let (driver, ldap) = opened.map_err(io::Error::other)?;
    let (mut from_server, mut to_server) = io::split(server);
    let mut problem = Problem::Malformed;
    let relay = async {
        let receive = async {
            if let Err(error) = pass_responses(&mut from_server, &mut responses).await {
                problem = error;
            }
            // The library handles what it has received, and then sees the end.
            drop(responses);
        };
        let send = io::copy(&mut requests, &mut to_server);
        drop(tokio::join!(receive, send, AssertUnwindSafe(driver.drive()).catch_unwind()));
        std::future::pending().await
    };
    let result = tokio::select! {
        biased;
        result = AssertUnwindSafe(operation(ldap)).catch_unwind() => result.ok(),
        never = relay.boxed() => never,
    };
    result.and_then(Result::ok).ok_or(problem)
}

async fn pass_responses(
    server: &mut (dyn AsyncRead + Send + Unpin),
    library: &mut (dyn AsyncWrite + Send + Unpin),
) -> Result<(), Problem> {
    for _ in 0..MESSAGES_MAX {
        let message = read_message(server).await?;
        check_depth(&message, DEPTH_MAX).ok_or(Problem::Malformed)?;
        library.write_all(&message).await?;
    }
    Ok(())
}

/// Reads one BER element.
pub(crate) async fn read_message(
    stream: &mut (dyn AsyncRead + Send + Unpin),
) -> Result<Vec<u8>, Problem> {
    let mut message = vec![0; 2];
    stream.read_exact(&mut message).await?;
    message.resize(header_bytes(message[1]), 0);
    stream.read_exact(&mut message[2..]).await?;
    let (start, length) = header(&message).ok_or(Problem::Malformed)?;
    message.resize(start + length, 0);
    stream.read_exact(&mut message[start..]).await?;
    Ok(message)
}

fn header_bytes(first_length_byte: u8) -> usize {
    2 + usize::from(first_length_byte.saturating_sub(LONG_LENGTH))
}

/// Returns the sizes of the first element's header and content, unless it is too large.
fn header(bytes: &[u8]) -> Option<(usize, usize)> {
    let first = *bytes.get(1)?;
    let digits =
        if first < LONG_LENGTH { &bytes[1..2] } else { bytes.get(2..header_bytes(first))? };
    let length = digits.iter().try_fold(0, |length: usize, digit| {
        Some(length << 8 | usize::from(*digit)).filter(|it| *it <= MESSAGE_BYTES_MAX)
    })?;
    Some((header_bytes(first), length))
}

/// Checks that `bytes` are whole elements, with at most `depth` levels of constructed ones.
pub(crate) fn check_depth(mut bytes: &[u8], depth: usize) -> Option<()> {
    while let Some(tag) = bytes.first() {
        let (start, length) = header(bytes)?;
        let (element, rest) = bytes.split_at_checked(start + length)?;
        if tag & CONSTRUCTED != 0 {
            check_depth(&element[start..], depth.checked_sub(1)?)?;
        }
        bytes = rest;
    }
    Some(())
}
