//! Searches files for private keys.

use std::{
    fs, iter,
    path::{Path, PathBuf},
};

use base64::{
    Engine as _,
    engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD},
};
use engine::seal::{Purpose, SealKey};
use rustls::pki_types::{PrivatePkcs8KeyDer, pem::PemObject as _};
use tests::cluster::Cluster;

/// Asserts that no key of the cluster is in a data directory, a node's log or the backup, in binary, hex or Base64.
pub(super) fn assert_none_in_plaintext(cluster: &Cluster, backup: &Path) {
    let needles: Vec<Vec<u8>> =
        secrets(cluster, backup).iter().flat_map(|it| encodings(it)).collect();
    let has_key = |file: &Path| {
        // A running node may have removed the file.
        let bytes = fs::read(file).unwrap_or_default();
        // Most of a segment is zeros.
        let blocks: Vec<&[u8]> = bytes.chunks(4_096).filter(|block| *block != [0; 4_096]).collect();
        let bytes = blocks.concat();
        needles.iter().any(|needle| memchr::memmem::find(&bytes, needle).is_some())
    };
    let mut files = vec![backup.to_path_buf()];
    for dir in cluster.ids().into_iter().map(|id| cluster.node_dir(id)) {
        assert!(has_key(&dir.join("seal.key")), "the search finds a key that is there");
        assert!(dir.join("data/CERTIFICATE").is_file());
        files.push(dir.join("node.log"));
        list(&dir.join("data"), &mut files);
    }
    files.retain(|file| has_key(file));
    assert_eq!(files, [] as [PathBuf; 0]);
}

/// The seal key, and the secret numbers of the CA's, the nodes', the account's and the certificate's keys.
fn secrets(cluster: &Cluster, backup: &Path) -> Vec<Vec<u8>> {
    let mut reader = engine::backup::Source::open(backup).unwrap();
    let state = chat::State::read_checkpoint(iter::from_fn(|| reader.state().transpose())).unwrap();
    let seal_file = cluster.node_dir(1).join("seal.key");
    let (seal_key, record) = (SealKey::load(&seal_file).unwrap().unwrap(), state.acme());
    let account = seal_key.open(Purpose::AcmeAccount, record.account.as_ref().unwrap()).unwrap();
    let account: serde_json::Value = serde_json::from_slice(&account).unwrap();
    let certificate = &record.certificate.as_ref().unwrap().key;
    let mut keys = vec![
        URL_SAFE_NO_PAD.decode(account["key_pkcs8"].as_str().unwrap()).unwrap(),
        seal_key.open(Purpose::AcmeCertificateKey, certificate).unwrap(),
    ];
    let node_keys = cluster.ids().into_iter().map(|id| cluster.node_dir(id).join("node.key"));
    for file in node_keys.chain([cluster.dir().join("ca/ca.key")]) {
        keys.push(PrivatePkcs8KeyDer::from_pem_file(file).unwrap().secret_pkcs8_der().to_vec());
    }
    // In PKCS #8, the number is the first octet string of 32 bytes.
    let number =
        |key: &Vec<u8>| key[memchr::memmem::find(key, &[4, 32]).unwrap() + 2..][..32].to_vec();
    keys.iter().map(number).chain([fs::read(seal_file).unwrap()]).collect()
}

/// Parts of the secret in each encoding and Base64 alignment. One of them fits between two line breaks of PEM.
fn encodings(secret: &[u8]) -> Vec<Vec<u8>> {
    let hex: String = secret.iter().map(|byte| format!("{byte:02x}")).collect();
    let parts = [0, 1, 2, 18, 19, 20].map(|start| &secret[start..start + 12]);
    let base64 =
        parts.iter().flat_map(|it| [STANDARD_NO_PAD.encode(it), URL_SAFE_NO_PAD.encode(it)]);
    base64.chain([hex]).map(String::into_bytes).chain([secret.to_vec()]).collect()
}

fn list(dir: &Path, files: &mut Vec<PathBuf>) {
    for path in fs::read_dir(dir).into_iter().flatten().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            list(&path, files);
        } else {
            files.push(path);
        }
    }
}
