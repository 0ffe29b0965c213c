//! Fuzz target for pasted lists of e-mail addresses.

use smtp::{ADDRESS_BYTES_MAX, Address, List, split_list};

use super::Target;

pub(super) const TARGET: Target = Target {
    name: "address_list",
    run,
    seeds: || {
        [
            "ann@example.org bob+chat@example.org",
            "\"Lee, Ann\" <ann@example.org>; mailto:bob@b\u{fc}cher.example\r\n'cat@example.org'",
            "Name;Email;Manager;Status\r\n\"Lee; Ann\";ann@example.org;cat@example.org;Member\r\n",
            "Staff\n\nemail\tstatus\nann@example.org\tBot\nbob@example.org\t\n\u{1e}\ncat@example.org",
        ]
        .map(Vec::from)
        .into()
    },
    // Invalid bytes triple in size, and each item or cell is a string in a vector that doubles.
    allocation_max: |len| 64 * len + 4_096,
    rounds: 2_000,
};

fn run(bytes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(bytes);
    let at_signs = |text: &str| text.matches('@').count();
    let listed = |items: &[String]| items.iter().map(|item| at_signs(item)).sum::<usize>();
    // Only a header may leave addresses out, and a list that begins with an address has none.
    let plain = format!("ann@example.org\n{}", text.replace('\u{1e}', "\n"));
    if let Ok(List { recipients: items, .. }) = split_list(&plain, false) {
        assert_eq!(listed(&items), at_signs(&plain), "none is lost");
    }
    let Ok(List { recipients: items, .. }) = split_list(&text, false) else { return false };
    assert!(listed(&items) <= at_signs(&text), "none is invented");
    let addresses: Vec<_> = items.iter().filter_map(|item| Address::parse(item)).collect();
    for address in addresses.iter().map(Address::as_str) {
        assert!(address.len() <= ADDRESS_BYTES_MAX && at_signs(address) == 1, "{address:?}");
        let is_plain = |byte: u8| byte.is_ascii_graphic() && !b"<>\"".contains(&byte);
        assert!(address.bytes().all(is_plain), "{address:?} could end a header or a command");
        assert!(Address::parse_known(address).is_some(), "{address:?} can be mailed once stored");
    }
    addresses.len() == items.len()
}
