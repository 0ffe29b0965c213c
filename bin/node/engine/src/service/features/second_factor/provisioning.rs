//! The forms in which a new seed reaches an authenticator app: text, an `otpauth://` URI and its QR code.

use qrcode::{Color, QrCode};
use totp_rs::Builder;

use super::code::base32;

/// A new seed for an authenticator app.
#[derive(Clone, Eq, PartialEq)]
#[expect(missing_debug_implementations, reason = "it must never be logged")]
pub struct Provisioning {
    /// The seed in base32.
    pub secret: String,
    /// The `otpauth://` URI.
    pub uri: String,
    /// The rows of the URI's QR code, without a quiet zone. `1` is a dark module and `0` a light one.
    pub qr: Vec<String>,
}

impl Provisioning {
    pub(super) fn new(seed: &[u8], team: &str, username: &str) -> Self {
        // Apps split the label at the first colon, even an escaped one.
        let issuer = team.replace(": ", " ").replace(':', " ");
        let totp = Builder::new().with_secret(seed).with_issuer(Some(issuer.trim()));
        let uri = totp.with_account_name(username).build_noncompliant().to_url();
        let uri = uri.expect("a username is not empty and has no colon");
        let qr = QrCode::new(&uri).expect("the longest team name and username fit in a QR code");
        let row =
            |modules: &[Color]| modules.iter().map(|module| module.select('1', '0')).collect();
        let qr = qr.to_colors().chunks(qr.width()).map(row).collect();
        Self { secret: base32(seed), uri, qr }
    }
}

#[cfg(test)]
mod tests {
    use chat::limits::{NAME_BYTES_MAX, TEAM_NAME_CHARS_MAX};

    use super::*;

    const SEED: &[u8] = b"12345678901234567890";

    #[test]
    fn the_uri_escapes_the_team_name_and_has_one_colon_in_its_label() {
        let Provisioning { secret, uri, .. } = Provisioning::new(SEED, "R&D: Köln/1?", "ann.b");
        assert_eq!(secret, "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ");
        let team = "R%26D%20K%C3%B6ln%2F1%3F";
        assert_eq!(uri, format!("otpauth://totp/{team}:ann.b?secret={secret}&issuer={team}"));
    }

    #[test]
    fn the_longest_names_fit_in_a_square_qr_code() {
        let (team, username) =
            ("\u{20bb7}".repeat(TEAM_NAME_CHARS_MAX), "a".repeat(NAME_BYTES_MAX));
        let Provisioning { qr, .. } = Provisioning::new(SEED, &team, &username);
        assert!(qr.iter().all(|row| row.len() == qr.len()));
        assert!(qr[0].starts_with("11111110") && qr[0].ends_with("01111111"));
    }
}
