//! Fuzz target for the body of an entry that commands share.

use replicated_log::shared_entry::{COMMANDS_MAX, Commands, MARKER, pack};

use super::Target;

pub(super) const TARGET: Target = Target {
    name: "shared_entry",
    run,
    seeds: || [&b"\x02\0ab\0\0\x01\0c"[..], &[0; 2 * COMMANDS_MAX]].map(Vec::from).into(),
    allocation_max: |len| 2 * len + 1_024,
    rounds: 2_000,
};

/// The input follows the marker.
fn run(bytes: &[u8]) -> bool {
    let body = [&MARKER, bytes].concat();
    let Some(commands) = Commands::of(&body) else { return false };
    assert!(
        (2..=COMMANDS_MAX).contains(&commands.len()) && commands.len() == commands.clone().count()
    );
    if body.len() <= u16::MAX.into() {
        assert_eq!(
            pack(commands.clone(), body.len()),
            Some((commands.len(), body.clone().into())),
            "one body has one meaning"
        );
    }
    true
}
