//! Unwraps a webhook's body from a multipart form, and decodes its declared character set.

use encoding_rs::Encoding;
use futures_util::stream;
use mime::Mime;
use percent_encoding::percent_decode;

/// Returns JSON or a URL-encoded form in UTF-8, or `None` if the body cannot be decoded.
pub(super) async fn decode(content_type: &str, body: Vec<u8>) -> Option<Vec<u8>> {
    let kind = content_type.parse().unwrap_or(mime::APPLICATION_JSON);
    // Senders also mislabel plain JSON.
    let boundary = kind.get_param(mime::BOUNDARY).filter(|_| !body.starts_with(b"{"));
    let Some(boundary) = boundary else { return to_utf8(&kind, body) };
    let mut form = multer::Multipart::new(stream::iter([Ok::<_, !>(body)]), boundary.as_str());
    loop {
        let part = form.next_field().await.ok()??;
        if part.name() == Some("payload") {
            let own =
                part.content_type().filter(|it| it.get_param(mime::CHARSET).is_some()).cloned();
            return to_utf8(&own.unwrap_or(kind), part.bytes().await.ok()?.into());
        }
    }
}

fn to_utf8(kind: &Mime, body: Vec<u8>) -> Option<Vec<u8>> {
    let encoding = match (Encoding::for_bom(&body), kind.get_param(mime::CHARSET)) {
        (Some((encoding, _)), _) => encoding,
        (None, Some(label)) => Encoding::for_label_no_replacement(label.as_str().as_bytes())?,
        (None, None) => encoding_rs::UTF_8,
    };
    if encoding == encoding_rs::UTF_8 {
        return Some(body);
    }
    let mut fields =
        body.split(|byte| *byte == b'&').filter(|_| !body.trim_ascii_start().starts_with(b"{"));
    let field: Option<Vec<u8>> =
        fields.find_map(|field| field.strip_prefix(b"payload=")).map(|value| {
            let spaced: Vec<_> =
                value.iter().map(|byte| if *byte == b'+' { b' ' } else { *byte }).collect();
            percent_decode(&spaced).collect()
        });
    let (text, _, has_errors) = encoding.decode(field.as_ref().unwrap_or(&body));
    (!has_errors).then(|| text.into_owned().into_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn multipart_forms_and_declared_character_sets_are_decoded() {
        let json = r#"{"text":"Größe 2"}"#;
        let latin = b"{\"text\":\"Gr\xf6\xdfe 2\"}";
        let part = |name: &str, header: &str, value: &[u8]| {
            let head =
                format!("--x\r\nContent-Disposition: form-data; name=\"{name}\"\r\n{header}\r\n");
            [head.as_bytes(), value, b"\r\n"].concat()
        };
        let form = |last| [part("token", "", b"1"), last, b"--x--\r\n".to_vec()].concat();
        let multipart = "multipart/form-data; boundary=x";
        for (kind, body) in [
            ("application/json; charset=iso-8859-1", latin.to_vec()),
            ("text/plain; charset=utf-8", json.into()),
            (
                "application/x-www-form-urlencoded; charset=latin1",
                b"a=1&payload={\"text\":\"Gr%F6%DFe+2\"}".to_vec(),
            ),
            ("", format!("\u{feff}{json}").encode_utf16().flat_map(u16::to_le_bytes).collect()),
            (multipart, json.into()),
            (multipart, form(part("payload", "", json.as_bytes()))),
            (
                multipart,
                form(part("payload", "Content-Type: text/plain; charset=latin1\r\n", latin)),
            ),
        ] {
            assert_eq!(decode(kind, body).await.as_deref(), Some(json.as_bytes()), "{kind}");
        }
        assert_eq!(decode("text/plain; charset=unknown", latin.to_vec()).await, None);
        assert_eq!(decode(multipart, form(Vec::new())).await, None);
        assert_eq!(decode(multipart, b"--x\r\ntruncated".to_vec()).await, None);
    }
}
