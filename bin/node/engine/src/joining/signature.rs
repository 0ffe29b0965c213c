//! Requests that prove access to a node's key file. `node invite` sends them, because it has no account.

use ring::{hkdf, hmac};

/// The start of the `Authorization` header, which continues with `SECONDS.MAC`.
pub const SCHEME: &str = "Holdfast-Node ";
/// The time for which a signature is valid. Both sides read the same host's clock.
pub const VALIDITY_S: u64 = 60;

/// The key that signs requests to one node.
#[derive(Clone, Debug)]
pub struct RequestKey(hmac::Key);

/// The signed parts of a request.
#[derive(Clone, Copy, Debug)]
pub struct SignedRequest<'a> {
    /// The HTTP method.
    pub method: &'a str,
    /// The path, with any query.
    pub path: &'a str,
    /// The body.
    pub body: &'a [u8],
}

impl RequestKey {
    /// Derives the key from the contents of the node's key file.
    ///
    /// # Panics
    /// Never, because the length of the key is fixed.
    #[must_use]
    pub fn derive(node_key: &[u8]) -> Self {
        let secret =
            hkdf::Salt::new(hkdf::HKDF_SHA256, b"holdfast local requests").extract(node_key);
        Self(secret.expand(&[], hmac::HMAC_SHA256).expect("one block of output").into())
    }

    /// Returns the `Authorization` header.
    #[must_use]
    pub fn sign(&self, request: SignedRequest<'_>, now_s: u64) -> String {
        format!("{SCHEME}{now_s}.{}", hex::encode(hmac::sign(&self.0, &request.bytes(now_s))))
    }

    /// Whether `header` is a current signature of this request.
    #[must_use]
    pub fn verifies(&self, header: &str, request: SignedRequest<'_>, now_s: u64) -> bool {
        let Some((time_s, mac)) = header.strip_prefix(SCHEME).and_then(|it| it.split_once('.'))
        else {
            return false;
        };
        let (Ok(time_s), Ok(mac)) = (time_s.parse(), hex::decode(mac)) else { return false };
        now_s.abs_diff(time_s) <= VALIDITY_S
            && hmac::verify(&self.0, &request.bytes(time_s), &mac).is_ok()
    }
}

impl SignedRequest<'_> {
    fn bytes(self, time_s: u64) -> Vec<u8> {
        [format!("{time_s} {} {}\n", self.method, self.path).as_bytes(), self.body].concat()
    }
}
