//! The two kinds of code that a user can enter: their syntax, creation and comparison.
//!
//! Their lengths differ, so one input field takes both.

use chat::{
    RequestId, SessionId, TokenHash,
    limits::SECOND_US,
    second_factor::{Code, RECOVERY_CODES},
};
use ring::hmac;
use totp_rs::{Builder, Secret};

use crate::genesis::token_hash;

const TOTP_DIGITS: usize = 6;
const RECOVERY_BYTES: usize = 10;
const RECOVERY_CHARS: usize = RECOVERY_BYTES * 8 / 5;
/// Characters between two dashes.
const GROUP_CHARS: usize = 4;

/// A well-formed code, in uppercase and without separators.
#[derive(Clone, Eq, PartialEq)]
#[expect(missing_debug_implementations, reason = "it must never be logged")]
pub enum EnteredCode {
    /// Six digits from an authenticator app.
    Totp(String),
    /// A recovery code: 16 characters of base32.
    Recovery(String),
}

impl EnteredCode {
    /// Parses user input. Case, white space and dashes are ignored.
    #[must_use]
    pub fn parse(input: &str) -> Option<Self> {
        let characters = input.chars().filter(|c| !c.is_whitespace() && *c != '-');
        let code: String =
            characters.take(RECOVERY_CHARS + 1).map(|c| c.to_ascii_uppercase()).collect();
        let is_base32 = code.bytes().all(|byte| matches!(byte, b'A'..=b'Z' | b'2'..=b'7'));
        match code.len() {
            TOTP_DIGITS if code.bytes().all(|byte| byte.is_ascii_digit()) => Some(Self::Totp(code)),
            RECOVERY_CHARS if is_base32 => Some(Self::Recovery(code)),
            _ => None,
        }
    }
}

/// Compares six digits, in constant time, with the codes of the current time step and its two neighbors. The library's
/// defaults are those of RFC 6238 that every app supports: SHA-1, six digits and 30 seconds.
pub(super) fn check_totp(seed: &[u8], digits: &str, now_us: u64) -> Code {
    let totp = Builder::new().with_secret(seed).build_noncompliant();
    totp.check(digits, now_us / SECOND_US).map_or(Code::Wrong, Code::Totp)
}

/// Derives recovery codes and their hashes. They are not random, so that a retry through any node returns the same.
pub(super) fn recovery_codes(
    seed: &[u8],
    session: SessionId,
    request: RequestId,
) -> Vec<(String, TokenHash)> {
    let key = hmac::Key::new(hmac::HMAC_SHA256, seed);
    let derive = |number: u8| {
        let message: [&[u8]; 4] =
            [b"holdfast recovery code", &session.0.to_be_bytes(), &request.bytes(), &[number]];
        let code = base32(&hmac::sign(&key, &message.concat()).as_ref()[..RECOVERY_BYTES]);
        (with_dashes(&code), token_hash(&code))
    };
    (0..).take(RECOVERY_CODES).map(derive).collect()
}

pub(super) fn base32(bytes: &[u8]) -> String {
    Secret::from(bytes).to_base32()
}

fn with_dashes(code: &str) -> String {
    let groups: Vec<_> = code.as_bytes().chunks(GROUP_CHARS).map(String::from_utf8_lossy).collect();
    groups.join("-")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn separators_and_case_are_ignored_and_other_input_is_refused() {
        let parse = EnteredCode::parse;
        assert!(parse(" 012\u{a0}345\n") == Some(EnteredCode::Totp("012345".into())));
        let recovery = EnteredCode::Recovery("ABCDEFGH2345WXYZ".into());
        assert!(parse("abcd-EFGH 2345-wxyz") == Some(recovery));
        let too_long = "A".repeat(RECOVERY_CHARS + 1);
        for input in
            ["", "12345", "1234567", "+12345", "ABCDEF", "١٢٣", "ABCDEFGH2345WXY1", &too_long]
        {
            assert!(parse(input).is_none(), "{input}");
        }
    }

    /// The first two SHA-1 vectors of RFC 6238, appendix B, truncated to six digits.
    #[test]
    fn a_totp_code_is_accepted_one_step_early_or_late() {
        let check = |digits, s: u64| check_totp(b"12345678901234567890", digits, s * SECOND_US);
        assert_eq!(check("287082", 59), Code::Totp(1));
        let step = 1_111_111_109 / 30;
        for s in [(step - 1) * 30, 1_111_111_109, (step + 2) * 30 - 1] {
            assert_eq!(check("081804", s), Code::Totp(step));
        }
        for s in [(step - 1) * 30 - 1, (step + 2) * 30] {
            assert_eq!(check("081804", s), Code::Wrong);
        }
    }

    #[test]
    fn recovery_codes_depend_on_seed_session_and_request() {
        let derive = |seed, session, request| {
            recovery_codes(&[seed; 20], SessionId(session), RequestId::new(1, request))
        };
        assert_eq!(derive(1, 1, 1), derive(1, 1, 1));
        let all = [derive(1, 1, 1), derive(2, 1, 1), derive(1, 2, 1), derive(1, 1, 2)].concat();
        assert_eq!(all.iter().collect::<BTreeSet<_>>().len(), 4 * RECOVERY_CODES);
        for (code, hash) in all {
            assert_eq!(code.split('-').map(str::len).collect::<Vec<_>>(), [4; 4]);
            let Some(EnteredCode::Recovery(parsed)) = EnteredCode::parse(&code) else { panic!() };
            assert_eq!(token_hash(&parsed), hash);
        }
    }
}
