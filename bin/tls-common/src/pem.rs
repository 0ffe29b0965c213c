//! Reads certificate and key files as operators save them.
//!
//! The PEM parser of rustls silently skips a section whose `BEGIN` does not start a line, so every such file goes through [`read_pem`].

use std::{io, path::Path};

use pem::{EncodeConfig, LineEnding, Pem};

/// The DER tag with which both a certificate and its first field begin.
const SEQUENCE: u8 = 0x30;
const BINARY: &str = "the file is neither PEM nor one certificate in DER: export it as Base-64 X.509, or convert it \
                      with `openssl pkcs7`, `openssl pkcs12` or `openssl pkey`";

/// Returns a file as plain PEM. It may be UTF-16, have byte order marks or indentation, or be one certificate in DER.
///
/// # Errors
/// The file cannot be read, has a damaged section, or has another binary format.
pub fn read_pem(path: &Path) -> io::Result<Vec<u8>> {
    let pem = to_pem(&bounded_read::file(path)?).map(String::into_bytes);
    pem.map_err(|reason| io::Error::new(io::ErrorKind::InvalidData, reason))
}

/// Returns the text of a file with a certificate replaced. The comments and the other certificates stay.
///
/// # Errors
/// The file cannot be read.
pub fn replace_certificate(path: &Path, old_der: &[u8], new_pem: &str) -> io::Result<String> {
    let bytes = bounded_read::file(path)?;
    let text = encoding_rs::UTF_8.decode(&bytes).0;
    let parts = text.split_inclusive("-----END CERTIFICATE-----");
    let mut sections = parts.filter_map(|part| part.get(part.rfind("-----BEGIN ")?..));
    let old = sections.find(|it| pem::parse(it).is_ok_and(|it| it.contents() == old_der));
    // A file in DER has nothing else.
    Ok(old.map_or_else(|| new_pem.to_owned(), |old| text.replace(old, new_pem.trim_end())))
}

fn to_pem(bytes: &[u8]) -> Result<String, String> {
    let config = EncodeConfig::new().set_line_ending(LineEnding::LF);
    Ok(sections(bytes)?.iter().map(|it| pem::encode_config(it, config)).collect())
}

fn sections(bytes: &[u8]) -> Result<Vec<Pem>, String> {
    // No text begins like these lengths of one and two bytes.
    let (length, content) = match *bytes {
        [SEQUENCE, 0x81, low, ref content @ ..] => ([0, low], content),
        [SEQUENCE, 0x82, high, low, ref content @ ..] => ([high, low], content),
        _ => return text_sections(&encoding_rs::UTF_8.decode(bytes).0),
    };
    // Keys, PKCS #7 and PKCS #12 begin with another field.
    let is_certificate = usize::from(u16::from_be_bytes(length)) == content.len()
        && content.first() == Some(&SEQUENCE);
    is_certificate.then(|| vec![Pem::new("CERTIFICATE", bytes)]).ok_or_else(|| BINARY.to_owned())
}

fn text_sections(text: &str) -> Result<Vec<Pem>, String> {
    let sections =
        pem::parse_many(text).map_err(|error| format!("a PEM section is damaged: {error}"))?;
    // The parser stops without an error at a section that is cut off.
    (sections.len() == text.matches("-----BEGIN ").count())
        .ok_or("a PEM section has no END line")?;
    Ok(sections)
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
            assert_eq!(to_pem(&bytes).as_ref(), Ok(&plain));
        }
    }

    #[test]
    fn a_damaged_section_is_not_left_out() {
        let (whole, last) = (certificate().pem(), certificate().pem());
        let (head, _) = last.split_once("-----END").unwrap();
        assert!(to_pem(format!("{whole}{head}").as_bytes()).unwrap_err().contains("no END line"));
        assert!(
            to_pem(format!("{whole}{}", last.replacen("MI", "?", 1)).as_bytes())
                .unwrap_err()
                .contains("damaged")
        );
    }

    #[test]
    fn the_only_binary_format_is_one_whole_certificate() {
        let certificate = certificate();
        let der = certificate.der().to_vec();
        assert_eq!(to_pem(&der), Ok(certificate.pem()));
        let key = rcgen::KeyPair::generate().unwrap().serialize_der();
        for bytes in [der.repeat(2), der[..100].to_vec(), key] {
            assert_eq!(to_pem(&bytes), Err(BINARY.to_owned()));
        }
    }
}
