//! Reads the operators of a query, and refuses the uses that the search would otherwise misread.

use chat::normalize::is_pictographic;

use super::{QueryError, Token, filter_of, is_quote, next_token};

/// A token, and whether it is excluded.
pub(super) type Term<'a> = (Token<'a>, bool);

const OR: Term<'_> = (Token::Word("OR"), false);
const AND: Term<'_> = (Token::Word("AND"), false);
const NOT: Term<'_> = (Token::Word("NOT"), false);

/// Splits a query into terms. `NOT` becomes an exclusion, `AND` is dropped, and `OR` stays between its alternatives.
/// Where an operator has no operand, as in `NOT NULL` or `OR gate`, it is an ordinary word.
pub(super) fn terms(mut text: &str) -> Result<Vec<Term<'_>>, QueryError> {
    let typed: Vec<_> = std::iter::from_fn(|| next_term(&mut text)).collect();
    check_parentheses(&typed)?;
    let mut terms = Vec::<Term<'_>>::new();
    let mut rest = typed.iter().copied().peekable();
    while let Some(term) = rest.next() {
        let is_between = !terms.is_empty() && rest.peek().is_some();
        if is_between && term == NOT {
            let operand = rest.next().filter(|it| !it.1 && ![OR, AND, NOT].contains(it));
            terms.push((operand.ok_or_else(|| misused("NOT"))?.0, true));
        } else if is_between && term == AND {
            (rest.peek() != Some(&OR) && terms.last() != Some(&OR))
                .ok_or_else(|| misused("AND"))?;
        } else {
            terms.push(term);
        }
    }
    let is_alternative = |(token, is_excluded): Term<'_>| {
        !is_excluded && !matches!(token, Token::Word(word) if filter_of(word).is_some())
    };
    let is_misused =
        |it: &[Term<'_>]| it[1] == OR && !(is_alternative(it[0]) && is_alternative(it[2]));
    if terms.windows(3).any(is_misused) { Err(misused("OR")) } else { Ok(terms) }
}

/// Consumes the next token, and returns whether a `-` excludes it. `-5` and `--force` are ordinary words.
fn next_term<'a>(text: &mut &'a str) -> Option<Term<'a>> {
    let negated = text.trim_start().strip_prefix('-');
    let begins_term = |c: char| c.is_alphabetic() || is_quote(c) || is_pictographic(c);
    let negated = negated.filter(|rest| rest.trim_start_matches('@').starts_with(begins_term));
    *text = negated.unwrap_or(text);
    Some((next_token(text)?, negated.is_some()))
}

/// Parentheses are ignored like all punctuation. That is wrong only where an operator applies to several words.
fn check_parentheses(terms: &[Term<'_>]) -> Result<(), QueryError> {
    let word = |at: usize| match terms.get(at) {
        Some((Token::Word(word), _)) => *word,
        Some(_) | None => "",
    };
    for first in 0..terms.len() {
        let Some(opened) = word(first).strip_prefix('(').or_else(|| word(first).strip_prefix("-("))
        else {
            continue;
        };
        let Some(last) = (first..terms.len()).find(|at| word(*at).contains(')')) else { continue };
        let before = first.checked_sub(1).map(|at| terms[at]);
        let is_negated = word(first).starts_with('-') || (before == Some(NOT) && last > first);
        let is_alternative = before == Some(OR) || terms.get(last + 1) == Some(&OR);
        let has_one_condition = terms[first..last].iter().skip(1).step_by(2).all(|it| *it == OR)
            && (last - first).is_multiple_of(2);
        let hides_operator = opened.starts_with('-') || filter_of(opened).is_some();
        if is_negated || hides_operator || (is_alternative && !has_one_condition) {
            return Err(misused("(…)"));
        }
    }
    Ok(())
}

fn misused(operator: &str) -> QueryError {
    QueryError::Operator(operator.to_owned())
}
