//! Finds the template literals that bundling would change: it removes indentation and comments line by line.

/// Whether a line of JavaScript, without a leading comment, ends inside a template literal.
pub(crate) fn leaves_template_open(line: &str) -> bool {
    let (mut chars, mut quote, mut previous) = (line.chars(), None, ' ');
    while let Some(c) = chars.next() {
        match (quote, c) {
            (_, '\\') => drop(chars.next()),
            (Some(open), _) if open == c => quote = None,
            (None, '\'' | '"' | '`') => quote = Some(c),
            (None, '/') if previous == ' ' && chars.as_str().starts_with('/') => break,
            _ => {}
        }
        previous = c;
    }
    // A quote in a regular expression leaves the rest of the line unknown.
    quote.is_some_and(|open| open == '`' || line.matches('`').count() % 2 == 1)
}
