//! Fuzz target for the codes of two-factor authentication.

use engine::service::second_factor::EnteredCode;

use super::Target;

pub(super) const TARGET: Target = Target {
    name: "one_time_code",
    run,
    seeds: || {
        ["287 082", "abcd-EFGH-2345-wxyz", "AGRR-QXCQ\u{a0}AB2L-7MNO\n"].map(Vec::from).into()
    },
    // Invalid bytes triple in size, and the dashes are added to that.
    allocation_max: |len| 16 * len + 1_024,
    rounds: 2_000,
};

fn run(bytes: &[u8]) -> bool {
    let input = String::from_utf8_lossy(bytes);
    let parsed = EnteredCode::parse(&input);
    let respelled: String = input.chars().flat_map(|c| [c.to_ascii_lowercase(), '-']).collect();
    assert!(EnteredCode::parse(&respelled) == parsed, "case and dashes do not matter");
    let (code, length) = match &parsed {
        None => return false,
        Some(EnteredCode::Totp(code)) => (code, 6),
        Some(EnteredCode::Recovery(code)) => (code, 16),
    };
    assert_eq!(code.len(), length);
    assert!(code.bytes().all(|byte| byte.is_ascii_digit() || byte.is_ascii_uppercase()));
    assert!(EnteredCode::parse(code) == parsed, "the normal form parses to itself");
    true
}
