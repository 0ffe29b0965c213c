//! The file `CERTIFICATE`: a copy of the ACME certificate, with its key still sealed.
//!
//! A node that restarts without a quorum may not know that the entry with the certificate is committed. It serves
//! this copy until it has caught up. The file is only a cache: a missing or corrupt one is ignored and rewritten.
//!
//! Format: the postcard encoding of the certificate, then its CRC-32 in little-endian order.

use std::path::Path;

use chat::acme::AcmeCertificate;

use crate::{durable_fs, durable_fs::Access, file_error::FileError};

const FILE: &str = "CERTIFICATE";

/// Reads the copy, if there is an intact one.
#[must_use]
pub fn read(data_dir: &Path) -> Option<AcmeCertificate> {
    let bytes = bounded_read::file(data_dir.join(FILE)).ok()?;
    let (encoded, checksum) = bytes.split_last_chunk()?;
    (crc32fast::hash(encoded) == u32::from_le_bytes(*checksum)).then_some(())?;
    postcard::from_bytes(encoded).ok()
}

/// Replaces the copy.
///
/// # Errors
/// The file cannot be written.
pub fn write(data_dir: &Path, certificate: &AcmeCertificate) -> Result<(), FileError> {
    // Numbers, strings and lists always encode.
    let mut bytes = postcard::to_vec(certificate).unwrap_or_default();
    bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
    durable_fs::replace_file(&data_dir.join(FILE), &bytes, Access::Private)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use chat::sealed::Sealed;

    use super::*;

    #[test]
    fn a_corrupt_copy_is_ignored() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(read(dir.path()), None);
        let certificate = AcmeCertificate {
            directory: "https://ca.test".into(),
            name: "chat.test".into(),
            chain: vec![vec![1, 2]],
            key: Sealed { key: [1; 8], nonce: [2; 12], ciphertext: vec![3] },
            renew_s: 1,
            expires_s: 2,
        };
        write(dir.path(), &certificate).unwrap();
        assert_eq!(read(dir.path()), Some(certificate));
        let intact = fs::read(dir.path().join(FILE)).unwrap();
        for at in 0..intact.len() {
            let mut corrupt = intact.clone();
            corrupt[at] ^= 1;
            for bytes in [&corrupt[..], &intact[..at]] {
                fs::write(dir.path().join(FILE), bytes).unwrap();
                assert_eq!(read(dir.path()), None, "{at}");
            }
        }
    }
}
