//! A stand-in for an authenticator app.

/// The current TOTP code of a seed in base32.
#[must_use]
pub fn totp_code(seed: &str) -> String {
    totp_code_in(seed, 0)
}

/// The TOTP code of a seed in base32, this many seconds from now.
///
/// # Panics
/// When the seed is invalid.
#[must_use]
pub fn totp_code_in(seed: &str, ahead_s: u64) -> String {
    let totp = totp_rs::Builder::new()
        .with_secret(totp_rs::Secret::try_from_base32(seed).expect("base32"));
    totp.build_noncompliant().generate(engine::clock::host_us() / 1_000_000 + ahead_s).to_string()
}
