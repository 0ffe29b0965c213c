//! Reads certificate and key files as operators save them.
//!
//! The PEM parser silently skips a section whose `BEGIN` does not start a line, so every such file goes through [`read_pem`].

use std::{fs, io, path::Path};

use base64::{Engine as _, engine::general_purpose::STANDARD};

/// The DER tag with which both a certificate and its first field begin.
const SEQUENCE: u8 = 0x30;
/// The bytes that fill one line of PEM.
const LINE_BYTES: usize = 48;
const BINARY: &str = "the file is neither PEM nor one certificate in DER: export it as Base-64 X.509, or convert it \
                      with `openssl pkcs7`, `openssl pkcs12` or `openssl pkey`";

/// Returns a file as plain PEM. It may be UTF-16, have byte order marks or indentation, or be one certificate in DER.
///
/// # Errors
/// The file cannot be read, or has another binary format.
pub fn read_pem(path: &Path) -> io::Result<Vec<u8>> {
    let pem = to_pem(&fs::read(path)?).map(String::into_bytes);
    pem.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, BINARY))
}

fn to_pem(bytes: &[u8]) -> Option<String> {
    // No text begins like these lengths of one and two bytes.
    let (length, content) = match *bytes {
        [SEQUENCE, 0x81, low, ref content @ ..] => ([0, low], content),
        [SEQUENCE, 0x82, high, low, ref content @ ..] => ([high, low], content),
        _ => return Some(clean(bytes)),
    };
    // Keys, PKCS #7 and PKCS #12 begin with another field.
    let is_certificate = usize::from(u16::from_be_bytes(length)) == content.len()
        && content.first() == Some(&SEQUENCE);
    is_certificate.then(|| {
        let lines: String = bytes.chunks(LINE_BYTES).map(|it| STANDARD.encode(it) + "\n").collect();
        format!("-----BEGIN CERTIFICATE-----\n{lines}-----END CERTIFICATE-----\n")
    })
}

fn clean(bytes: &[u8]) -> String {
    // Concatenated files can have several byte order marks, and lack the line break between them.
    let text = encoding_rs::UTF_8.decode(bytes).0.replace('\u{feff}', "");
    let text = text.replace("----------BEGIN", "-----\n-----BEGIN");
    text.lines().flat_map(|line| [line.trim(), "\n"]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn certificate() -> rcgen::Certificate {
        rcgen::generate_simple_self_signed(["a.test".to_owned()]).unwrap().cert
    }

    #[test]
    fn every_way_to_save_a_bundle_gives_the_same_pem() {
        let (first, second) = (certificate().pem(), certificate().pem());
        let plain = format!("{first}{second}");
        let utf16 = format!("\u{feff}{plain}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        let texts = [
            plain.clone(),
            plain.replace('\n', "\r\n"),
            plain.lines().flat_map(|line| ["  ", line, " \n"]).collect(),
            format!("\u{feff}{first}\u{feff}{second}"),
            format!("{}{second}", first.trim_end()),
            format!("{}\u{feff}{second}", first.trim_end()),
        ];
        for bytes in texts.map(String::into_bytes).into_iter().chain([utf16]) {
            assert_eq!(to_pem(&bytes).as_ref(), Some(&plain));
        }
    }

    #[test]
    fn the_only_binary_format_is_one_whole_certificate() {
        let certificate = certificate();
        let der = certificate.der().to_vec();
        assert_eq!(to_pem(&der), Some(certificate.pem()));
        let key = rcgen::KeyPair::generate().unwrap().serialize_der();
        for bytes in [der.repeat(2), der[..100].to_vec(), key] {
            assert_eq!(to_pem(&bytes), None);
        }
    }
}
