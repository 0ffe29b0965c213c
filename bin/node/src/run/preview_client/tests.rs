//! Fetches from a site that each test starts on loopback.

use std::io::Write as _;

use flate2::{
    Compression,
    write::{GzEncoder, ZlibEncoder},
};
use outbound::Options;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpListener,
};

use super::*;

const HTML: &str = "200 OK\r\ncontent-type: text/html";
const HEAD: &[u8] = b"<head><title>Real</title></head>";
const PNG: &[u8] = b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR\0\0\0\x01\0\0\0\x01 and pixels";

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

/// Returns the status with further headers, and the body.
fn respond(path: &str, port: u16) -> (String, Vec<u8>) {
    let coded = |coding: &str| format!("{HTML}\r\ncontent-encoding: {coding}");
    let refresh = |target: &str| {
        let html = format!(
            "<title>Redirecting</title><meta http-equiv=refresh content='0; url={target}'>"
        );
        (HTML.into(), html.into())
    };
    let padded = |spaces: usize| [" ".repeat(spaces).as_bytes(), b"<title>Real!"].concat();
    match path {
        "/page" => (HTML.into(), HEAD.into()),
        "/gzip" => (coded("GZip"), gzip(HEAD)),
        "/gzip-without-end" => (coded("gzip"), gzip(HEAD).split_last().unwrap().1.into()),
        "/gzip-long" => (coded("gzip"), gzip(&padded(LINK_BYTES_MAX - "<title>Real".len()))),
        "/deflate" => {
            let mut encoder = ZlibEncoder::new(Vec::new(), Compression::fast());
            encoder.write_all(HEAD).unwrap();
            (coded("deflate"), encoder.finish().unwrap())
        }
        "/brotli" => (coded("br"), HEAD.into()),
        "/refresh" => refresh("/page"),
        "/refresh-header" => (format!("{HTML}\r\nrefresh: 0;url=page"), Vec::new()),
        "/refresh-loop" => refresh("/refresh-loop"),
        "/refresh-inward" => refresh(&format!("http://127.0.0.1:{port}/page")),
        "/My%20cat.png" | "/" => ("200 OK\r\ncontent-type: binary/octet-stream".into(), PNG.into()),
        "/gzip.png" => (coded("gzip"), gzip(PNG)),
        "/large.png" => (coded("gzip"), gzip(&[PNG, &padded(IMAGE_BYTES_MAX as usize)].concat())),
        "/document" => ("200 OK\r\ncontent-type: application/pdf".into(), HEAD.into()),
        "/forbidden" => ("403 Forbidden\r\ncontent-type: text/html".into(), HEAD.into()),
        // Only a proxy gets whole URLs and host names.
        _ => ("407 Proxy Authentication Required".into(), Vec::new()),
    }
}

/// Starts the site, and returns its port. With the query `ends` or `stalls`, a body lacks its last byte.
async fn start_site() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        let mut stalled = Vec::new();
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut request = String::new();
            while !request.ends_with("\r\n\r\n") {
                request.push(stream.read_u8().await.unwrap().into());
            }
            let target = request.split(' ').nth(1).unwrap();
            let (path, fault) = target.split_once('?').unwrap_or((target, ""));
            let (head, body) = respond(path, port);
            let length = body.len() + usize::from(!fault.is_empty());
            let head =
                format!("HTTP/1.1 {head}\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n");
            stream.write_all(&[head.as_bytes(), &body].concat()).await.unwrap();
            stalled.extend((fault == "stalls").then_some(stream));
        }
    });
    port
}

/// A client that may call the site by its name, but not by its address.
fn sites(proxy: Option<String>) -> LinkedSites {
    let options = Options { allowed_hosts: vec!["localhost".into()], proxy, ..Options::default() };
    LinkedSites::new(Client::new(&options).unwrap())
}

#[tokio::test]
async fn compressed_incomplete_and_redirecting_pages_have_previews() {
    let (port, sites) = (start_site().await, sites(None));
    for path in [
        "/page?ends",
        "/page?stalls",
        "/gzip",
        "/gzip-without-end",
        "/gzip-long",
        "/deflate",
        "/refresh",
        "/refresh-header",
    ] {
        let url = format!("http://localhost:{port}{path}");
        let expected = LinkPreview { url: url.clone(), title: "Real".into(), ..Default::default() };
        assert_eq!(sites.page(&url).await, Some((expected, None)), "{path}");
    }
}

#[tokio::test]
async fn a_link_to_an_image_shows_it_under_its_file_name() {
    let (port, sites) = (start_site().await, sites(None));
    for (path, title) in
        [("/My%20cat.png#top", "My cat.png"), ("/", "localhost"), ("/gzip.png", "gzip.png")]
    {
        let (preview, image) = sites.page(&format!("http://localhost:{port}{path}")).await.unwrap();
        assert_eq!(preview.title, title);
        assert_eq!(image, Some(PreviewImage::Loaded(ImageFormat::Png, PNG.into())));
    }
}

#[tokio::test]
async fn every_failure_has_a_reason() {
    let port = start_site().await;
    let (direct, proxied) = (sites(None), sites(Some(format!("http://127.0.0.1:{port}"))));
    for (sites, scheme, path, reason) in [
        (&direct, "http", "/forbidden", "status 403 Forbidden"),
        (&direct, "http", "/refresh-inward", "add it to previews.allow"),
        (&direct, "http", "/refresh-loop", "redirects more than 5 times"),
        (&direct, "http", "/My%20cat.png?ends", "incomplete"),
        (&direct, "http", "/large.png", "larger than 300 KB"),
        (&direct, "http", "/brotli", "compressed"),
        (&direct, "http", "/document", "neither a page"),
        (&proxied, "http", "/page", "407 Proxy Authentication Required; check outbound.proxy_"),
        (&proxied, "https", "/page", "proxy authorization required"),
    ] {
        let mut url = Url::parse(&format!("{scheme}://localhost:{port}{path}")).unwrap();
        let failure = sites.get(&mut url, ACCEPTED_PAGES).await.unwrap_err().to_string();
        assert!(failure.contains(reason) && !failure.contains(path), "{path}: {failure}");
    }
}
