//! Removes optional spaces from a line of JavaScript or CSS, without parsing it.

/// The characters beside which a space means nothing, in each language.
pub(crate) const STYLE_SEPARATORS: &str = ",;{}";
pub(crate) const SCRIPT_SEPARATORS: &str = ",;{}()=>?:&|";

/// Removes the spaces around `separators`, and after `:`. Strings in single quotes stay as they are, and
/// so does everything from the first character that may begin another literal, an escape or a comment.
pub(crate) fn without_optional_spaces(line: &str, separators: &str) -> String {
    let (simple, rest) = line.split_at(line.find(['"', '`', '/', '\\']).unwrap_or(line.len()));
    let is_separator = |char: char| separators.contains(char);
    let (mut code, mut is_in_string) = (String::new(), false);
    let mut chars = simple.chars().peekable();
    while let Some(char) = chars.next() {
        is_in_string ^= char == '\'';
        let is_optional = char == ' '
            && !is_in_string
            && (code.ends_with(|last| last == ':' || is_separator(last))
                || chars.peek().copied().is_some_and(is_separator));
        code.extend((!is_optional).then_some(char));
    }
    code + rest
}

#[test]
fn only_spaces_outside_literals_are_removed() {
    for (line, expected) in [
        ("const a = { b: 'c, d = e', f };", "const a={b:'c, d = e',f};"),
        (r"f(a, 'it\'s, b', c)", r"f(a,'it\'s, b', c)"),
        ("f(a, /', /, `, ${b}`)", "f(a,/', /, `, ${b}`)"),
    ] {
        assert_eq!(without_optional_spaces(line, SCRIPT_SEPARATORS), expected);
    }
    let rule = without_optional_spaces("a :is(b) c { top: calc(1px + 2%); }", STYLE_SEPARATORS);
    assert_eq!(rule, "a :is(b) c{top:calc(1px + 2%);}");
}
