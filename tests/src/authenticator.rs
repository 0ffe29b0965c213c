//! A stand-in for an authenticator app.

/// The current TOTP code of a seed in base32.
///
/// # Panics
/// When the seed is invalid.
#[must_use]
pub fn totp_code(seed: &str) -> String {
    let totp = totp_rs::Builder::new()
        .with_secret(totp_rs::Secret::try_from_base32(seed).expect("base32"));
    totp.build_noncompliant().generate_current().to_string()
}
