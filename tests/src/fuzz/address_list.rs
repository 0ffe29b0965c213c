//! Fuzz target for pasted lists of e-mail addresses.

use smtp::{ADDRESS_BYTES_MAX, Address, split_list};

use super::Target;

pub(super) const TARGET: Target = Target {
    name: "address_list",
    run,
    seeds: || {
        [
            "ann@example.org bob+chat@example.org",
            "\"Lee, Ann\" <ann@example.org>; mailto:bob@b\u{fc}cher.example\r\n'cat@example.org'",
        ]
        .map(Vec::from)
        .into()
    },
    // Invalid bytes triple in size, and each item is a slice in a vector that doubles.
    allocation_max: |len| 64 * len + 4_096,
    rounds: 2_000,
};

fn run(bytes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(bytes);
    let items = split_list(&text);
    let at_signs = |text: &str| text.matches('@').count();
    assert_eq!(items.iter().copied().map(at_signs).sum::<usize>(), at_signs(&text), "none is lost");
    let addresses: Vec<_> = items.iter().copied().filter_map(Address::parse).collect();
    for address in addresses.iter().map(Address::as_str) {
        assert!(address.len() <= ADDRESS_BYTES_MAX && at_signs(address) == 1, "{address:?}");
        let is_plain = |byte: u8| byte.is_ascii_graphic() && !b"<>\"".contains(&byte);
        assert!(address.bytes().all(is_plain), "{address:?} could end a header or a command");
    }
    addresses.len() == items.len()
}
