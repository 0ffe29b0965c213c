//! The parts of TLS that the node and the clients share.

mod pem;

use rustls::crypto::{
    CryptoProvider,
    ring::{self, kx_group},
};

pub use self::pem::{read_pem, replace_certificate};

/// The cryptography for a TLS server. `ARCHITECTURE.md` explains why it is ring.
///
/// It omits P-384, which rustls would prefer to the key share that a client has sent. That would cost every connection
/// another round trip, and many times the CPU time.
#[must_use]
#[expect(deprecated, reason = "ring has no post-quantum key exchange")]
pub fn server_provider() -> CryptoProvider {
    let kx_groups = vec![kx_group::X25519, kx_group::SECP256R1];
    CryptoProvider { kx_groups, ..ring::default_provider() }
}

/// The cryptography for everything else. A client also offers P-384, because some servers require it.
#[must_use]
pub fn crypto_provider() -> CryptoProvider {
    let mut provider = server_provider();
    provider.kx_groups.push(kx_group::SECP384R1);
    provider
}
