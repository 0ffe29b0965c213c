//! Password normalization, so that the hash does not depend on the client or keyboard.
//!
//! New passwords follow RFC 8265's `OpaqueString`: NFC, all spaces mapped to U+0020, no control characters, case
//! preserved. A trailing newline or byte order mark from a file or variable is stripped. Older versions hashed
//! passwords unchanged, so a login tries every form that may be stored.

use chat::{Rejection, limits};
use unicode_normalization::UnicodeNormalization as _;

use crate::service::ServiceError;

/// Maximum hashes per login attempt.
pub(super) const FORMS_MAX: usize = 6;

const LINE_ENDS: [&str; 3] = ["\n", "\r\n", "\r"];

/// A validated new password, in the form that is hashed.
pub(crate) struct NewPassword(pub(super) String);

impl NewPassword {
    /// Normalizes and validates a password.
    pub(crate) fn new(raw: String) -> Result<Self, ServiceError> {
        let normalized = opaque_string(&raw);
        if let Some((at, control)) = normalized.chars().enumerate().find(|(_, c)| c.is_control()) {
            let (position, code) = (at + 1, u32::from(control));
            let message = format!(
                "character {position} of the password is the control character U+{code:04X}"
            );
            let invalid = ServiceError::from(Rejection::PasswordInvalid);
            return Err(ServiceError {
                message,
                hint: "remove that character".to_owned(),
                ..invalid
            });
        }
        limits::password(&normalized)?;
        Ok(Self(normalized))
    }
}

/// Returns every form in which this password may be stored, most likely first. Their number depends only on the
/// password, never on the account.
pub(super) fn stored_forms(raw: &str) -> Vec<String> {
    let normalized = opaque_string(raw);
    let mut forms = vec![normalized.clone()];
    let with_line_end = LINE_ENDS.iter().map(|end| format!("{normalized}{end}"));
    for legacy in [raw.to_owned(), normalized.nfd().collect()].into_iter().chain(with_line_end) {
        if !forms.contains(&legacy) {
            forms.push(legacy);
        }
    }
    assert!(forms.len() <= FORMS_MAX, "the cost of a login attempt is limited");
    forms
}

fn opaque_string(raw: &str) -> String {
    let trimmed = raw.strip_prefix('\u{feff}').unwrap_or(raw).trim_end_matches(['\n', '\r']);
    trimmed.chars().map(|c| if is_space(c) { ' ' } else { c }).nfc().collect()
}

/// Whether the character is a space of any width.
fn is_space(c: char) -> bool {
    c.is_whitespace() && !c.is_control() && !matches!(c, '\u{2028}' | '\u{2029}')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn normalize(raw: &str) -> Result<String, ServiceError> {
        Ok(NewPassword::new(raw.to_owned())?.0)
    }

    #[test]
    fn equivalent_inputs_normalize_identically() {
        let clean = "Gr\u{fc}\u{df}e 2026";
        for raw in [
            clean,
            "Gru\u{308}\u{df}e 2026",
            "Gr\u{fc}\u{df}e\u{a0}2026",
            "Gr\u{fc}\u{df}e\u{3000}2026\n",
            "\u{feff}Gr\u{fc}\u{df}e 2026\r\n",
        ] {
            assert_eq!(normalize(raw).unwrap(), clean, "{raw:?}");
        }
        // Surrounding spaces, case and lookalike characters are preserved.
        for unchanged in [" Two Spaces ", "\u{ff21}BCDEFGH", "\u{fb01}sh and chips"] {
            assert_eq!(normalize(unchanged).unwrap(), unchanged);
        }
    }

    #[test]
    fn invalid_passwords_are_rejected_with_a_reason() {
        let error = normalize("correct\thorse").unwrap_err();
        assert_eq!(error.code, "password_invalid");
        assert!(error.message.contains("character 8") && error.message.contains("U+0009"));
        for short in ["", "\n", "short", "seven77\n", "seve\u{308}n77"] {
            assert_eq!(normalize(short).unwrap_err().code, "password_invalid", "{short:?}");
        }
    }

    #[test]
    fn login_attempt_costs_a_limited_number_of_hashes() {
        let counts = [("correct horse", 4), ("correct horse\n", 4), ("Gr\u{fc}\u{df}e-2026", 5)];
        for (raw, count) in counts {
            assert_eq!(stored_forms(raw).len(), count, "{raw:?}");
        }
        assert_eq!(stored_forms("\u{feff}Gru\u{308}\u{df}e\u{a0}2026\r\n\r\n").len(), FORMS_MAX);
    }
}
