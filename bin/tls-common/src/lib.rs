//! The parts of TLS that the node and the clients share.

mod pem;

use rustls::crypto::{CryptoProvider, ring};

pub use self::pem::read_pem;

/// The cryptography for TLS. `ARCHITECTURE.md` explains why it is ring.
#[must_use]
#[expect(deprecated, reason = "ring has no post-quantum key exchange")]
pub fn crypto_provider() -> CryptoProvider {
    // The default order starts with P-384, which takes many times the CPU time.
    let kx_groups =
        vec![ring::kx_group::X25519, ring::kx_group::SECP256R1, ring::kx_group::SECP384R1];
    CryptoProvider { kx_groups, ..ring::default_provider() }
}
