//! Two rules for parsing JSON requests: a struct must be an object with named fields, never an array; and `1500.0`
//! or `15e2` is accepted as an integer.

use std::{borrow::Cow, fmt, marker::PhantomData};

use memchr::memchr2;
use serde::{
    Deserialize, Deserializer,
    de::{MapAccess, Visitor, value::MapAccessDeserializer},
};

/// Number of digits in the largest value that any field accepts.
const DIGITS_MAX: usize = 20;

/// A value that must be a JSON object. `serde` also accepts an array of field values, but a client that relied on
/// that would be misread once a field is added.
pub(crate) struct Object<T>(pub(crate) T);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Object<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_map(Fields(PhantomData))
    }
}

/// For `deserialize_with`: null or an [`Object`].
pub(crate) fn optional_object<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
    from: D,
) -> Result<Option<T>, D::Error> {
    Ok(Option::deserialize(from)?.map(|Object(value)| value))
}

struct Fields<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for Fields<T> {
    type Value = Object<T>;

    fn expecting(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str("an object with named fields")
    }

    fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<Object<T>, A::Error> {
        T::deserialize(MapAccessDeserializer::new(fields)).map(Object)
    }
}

/// Rewrites numbers such as `1500.0` and `15e2` to `1500`, without rounding. Fractions and numbers too long for any
/// field are unchanged.
pub(crate) fn with_whole_numbers(json: &[u8]) -> Cow<'_, [u8]> {
    let (mut output, mut rest, mut uncopied) = (Vec::new(), json, json);
    while let Some(first) = rest.first() {
        let (token, after) = rest.split_at(match first {
            b'"' => string_length(rest),
            b'-' | b'0'..=b'9' => number_length(rest),
            _ => 1,
        });
        if *first != b'"'
            && let Some(number) = integer_form(token)
        {
            let before = uncopied.len() - rest.len();
            output.extend_from_slice(&uncopied[..before]);
            output.extend_from_slice(number.as_bytes());
            uncopied = after;
        }
        rest = after;
    }
    if uncopied.len() == json.len() {
        return Cow::Borrowed(json);
    }
    output.extend_from_slice(uncopied);
    Cow::Owned(output)
}

/// Returns the length in bytes of the string literal at the start of `json`.
fn string_length(json: &[u8]) -> usize {
    let mut at = 1;
    while let Some(found) = json.get(at..).and_then(|rest| memchr2(b'"', b'\\', rest)) {
        at += found + 1;
        if json[at - 1] == b'"' {
            return at;
        }
        // Skip the escaped byte.
        at += 1;
    }
    json.len()
}

fn number_length(json: &[u8]) -> usize {
    let is_number_byte = |byte: &u8| matches!(byte, b'0'..=b'9' | b'+' | b'-' | b'.' | b'e' | b'E');
    json.iter().position(|byte| !is_number_byte(byte)).unwrap_or(json.len())
}

/// Returns the integer form of a whole number written with a decimal point or an exponent.
fn integer_form(token: &[u8]) -> Option<String> {
    let is_plain = !token.iter().any(|byte| matches!(byte, b'.' | b'e' | b'E'));
    if is_plain && token != b"-0" {
        return None;
    }
    let token = str::from_utf8(token).ok()?;
    let (sign, number) = token.strip_prefix('-').map_or(("", token), |number| ("-", number));
    let (digits, exponent) = match number.split_once(['e', 'E']) {
        Some((digits, exponent)) => (digits, exponent.parse::<i64>().ok()?),
        None => (number, 0),
    };
    let (integer, fraction) = digits.split_once('.').unwrap_or((digits, "0"));
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if !is_digits(integer) || !is_digits(fraction) || integer.len() > 1 && integer.starts_with('0')
    {
        return None;
    }
    let digits = [integer, fraction].concat();
    let significant = digits.trim_end_matches('0');
    let dropped = i64::try_from(digits.len() - significant.len()).ok()?;
    let significant = significant.trim_start_matches('0');
    if significant.is_empty() {
        return Some("0".to_owned());
    }
    let zeros =
        exponent.saturating_sub(i64::try_from(fraction.len()).ok()?).saturating_add(dropped);
    let zeros = usize::try_from(zeros).ok().filter(|zeros| *zeros <= DIGITS_MAX)?;
    let fits = significant.len() + zeros <= DIGITS_MAX;
    fits.then(|| format!("{sign}{significant}{}", "0".repeat(zeros)))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn normalizes_whole_numbers_and_changes_nothing_else() {
        let cases = [
            ("1500.0", "1500"),
            ("[1500.00,15e2,1.5e3,1.5E+3,150000e-2]", "[1500,1500,1500,1500,1500]"),
            ("18446744073709551615.0", "18446744073709551615"),
            ("9007199254740993.0", "9007199254740993"),
            ("1844674407370955161.5e1", "18446744073709551615"),
            ("-5.0", "-5"),
            ("[0.0,-0.0,0e9,0.000e-7,-0]", "[0,0,0,0,0]"),
            ("{\"a\\\"1.0\":\"2.0\\\\\",\"b\":3.0}", "{\"a\\\"1.0\":\"2.0\\\\\",\"b\":3}"),
        ];
        for (json, expected) in cases {
            let read = with_whole_numbers(json.as_bytes());
            assert_eq!(str::from_utf8(&read).unwrap(), expected, "{json}");
        }
        for same in [
            "1500.5",
            "15e-1",
            "1e400",
            "1e20",
            "1e99999999999999999999",
            "1e-9223372036854775808",
            "1.",
            "01.0",
            ".5",
            "-.0",
            "1.0.0",
            "1e",
            "1e+-3",
            "--1.0",
            "\"1.0",
            "1500",
            "",
        ] {
            let read = with_whole_numbers(same.as_bytes());
            assert_matches!(read, Cow::Borrowed(read) if read == same.as_bytes(), "{same}");
        }
    }
}
