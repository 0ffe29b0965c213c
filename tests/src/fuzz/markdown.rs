//! Fuzz target for the Markdown parser of message bodies.

use engine::markdown;

use super::Target;

pub(super) const TARGET: Target = Target {
    name: "markdown",
    run,
    seeds: || {
        [
            "**Note:** _a_ ~~b~~ `c` @ann #ops :smile: https://example.org/a_(b), [x](https://example.org)",
            "# Plan\n> quote\n- [x] one\n  1. two\n\n```rust\nlet x = 1;\n```",
            "| a | b |\n|---|--:|\n| 这是**重点** | 2*3*4 |",
        ]
        .map(Vec::from)
        .into()
    },
    // Nearly every byte can become a node of the tree.
    allocation_max: |len| 512 * len + (64 << 10),
    rounds: 3_000,
};

/// Checks that the tree holds every typed character, in order.
fn run(bytes: &[u8]) -> bool {
    let text = str::from_utf8(bytes).ok().filter(|text| chat::limits::text(text).is_ok());
    let Some(text) = text else { return false };
    let nodes = markdown::parse(text, &mut |_| true);
    let typed: String = markdown::descendants(&nodes).iter().map(|node| &*node.text).collect();
    assert_eq!(typed, text);
    true
}
