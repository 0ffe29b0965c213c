//! The three kinds of code that a user can enter: their syntax, creation and comparison.
//!
//! Their lengths differ, so one input field takes them all.

use chat::{
    RequestId, SessionId, TokenHash,
    limits::SECOND_US,
    second_factor::{Code, RECOVERY_CODES},
};
use ring::hmac;
use totp_rs::{Builder, Secret};

use crate::{genesis::token_hash, seal::SealKey};

/// Lifetime of a rescue code.
pub const RESCUE_LIFETIME_US: u64 = 900 * SECOND_US;
/// The clock of the host that made a rescue code may be this far ahead of the cluster's.
const RESCUE_CLOCK_SKEW_US: u64 = 30 * SECOND_US;

const TOTP_DIGITS: usize = 6;
const RECOVERY_BYTES: usize = 10;
const RECOVERY_CHARS: usize = RECOVERY_BYTES * 8 / 5;
/// A rescue code is the time of its creation in milliseconds, followed by a truncated HMAC.
const RESCUE_TIME_BYTES: usize = 6;
const RESCUE_TAG_BYTES: usize = 14;
const RESCUE_CHARS: usize = (RESCUE_TIME_BYTES + RESCUE_TAG_BYTES) * 8 / 5;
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
    /// An operator's rescue code: 32 characters of base32.
    Rescue(String),
}

impl EnteredCode {
    /// Parses user input. Case, white space and dashes are ignored.
    #[must_use]
    pub fn parse(input: &str) -> Option<Self> {
        let characters = input.chars().filter(|c| !c.is_whitespace() && *c != '-');
        let code: String =
            characters.take(RESCUE_CHARS + 1).map(|c| c.to_ascii_uppercase()).collect();
        let is_base32 = code.bytes().all(|byte| matches!(byte, b'A'..=b'Z' | b'2'..=b'7'));
        match code.len() {
            TOTP_DIGITS if code.bytes().all(|byte| byte.is_ascii_digit()) => Some(Self::Totp(code)),
            RECOVERY_CHARS if is_base32 => Some(Self::Recovery(code)),
            RESCUE_CHARS if is_base32 => Some(Self::Rescue(code)),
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

/// Creates a code that removes the second factor of the account with this lowercase username.
#[must_use]
pub fn rescue_code(key: &SealKey, username: &str, now_us: u64) -> String {
    with_dashes(&sign_rescue(key, username, now_us / 1_000))
}

/// Checks that a rescue code was made for this username with this key, and has not expired.
pub(super) fn check_rescue(key: &SealKey, username: &str, code: &str, now_us: u64) -> Code {
    let Ok(decoded) = Secret::try_from_base32(code) else { return Code::Wrong };
    let time = decoded.as_bytes().iter().take(RESCUE_TIME_BYTES);
    let issued_ms = time.fold(0, |ms, byte| (ms << 8) | u64::from(*byte));
    let issued_us = issued_ms * 1_000;
    // Comparing hashes does not reveal how much of the code is right.
    let is_authentic = token_hash(code) == token_hash(&sign_rescue(key, username, issued_ms));
    let validity = issued_us.saturating_sub(RESCUE_CLOCK_SKEW_US)..issued_us + RESCUE_LIFETIME_US;
    if is_authentic && validity.contains(&now_us) {
        Code::Rescue { issued_us }
    } else {
        Code::Wrong
    }
}

fn sign_rescue(key: &SealKey, username: &str, issued_ms: u64) -> String {
    let time = &issued_ms.to_be_bytes()[size_of::<u64>() - RESCUE_TIME_BYTES..];
    let tag = hmac::sign(&key.rescue_key(), &[time, username.as_bytes()].concat());
    base32(&[time, &tag.as_ref()[..RESCUE_TAG_BYTES]].concat())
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

    const NOW_US: u64 = 1_800_000_000 * SECOND_US;

    #[test]
    fn separators_and_case_are_ignored_and_other_input_is_refused() {
        let parse = EnteredCode::parse;
        assert!(parse(" 012\u{a0}345\n") == Some(EnteredCode::Totp("012345".into())));
        let recovery = EnteredCode::Recovery("ABCDEFGH2345WXYZ".into());
        assert!(parse("abcd-EFGH 2345-wxyz") == Some(recovery));
        let too_long = "A".repeat(RESCUE_CHARS + 1);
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

    #[test]
    fn a_rescue_code_works_for_one_user_and_key_for_fifteen_minutes() {
        let key = SealKey::generate();
        let printed = rescue_code(&key, "ann", NOW_US);
        let Some(EnteredCode::Rescue(code)) = EnteredCode::parse(&printed) else { panic!() };
        let (first_us, end_us) = (NOW_US - RESCUE_CLOCK_SKEW_US, NOW_US + RESCUE_LIFETIME_US);
        for now_us in [first_us, NOW_US, end_us - 1] {
            assert_eq!(
                check_rescue(&key, "ann", &code, now_us),
                Code::Rescue { issued_us: NOW_US }
            );
        }
        for now_us in [first_us - 1, end_us] {
            assert_eq!(check_rescue(&key, "ann", &code, now_us), Code::Wrong);
        }
        assert_eq!(check_rescue(&key, "bob", &code, NOW_US), Code::Wrong);
        assert_eq!(check_rescue(&SealKey::generate(), "ann", &code, NOW_US), Code::Wrong);
        for at in 0..code.len() {
            let mut changed = code.clone();
            changed.replace_range(at..=at, if code.as_bytes()[at] == b'A' { "B" } else { "A" });
            assert_eq!(check_rescue(&key, "ann", &changed, NOW_US), Code::Wrong);
        }
    }
}
