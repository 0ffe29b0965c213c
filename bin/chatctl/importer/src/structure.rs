//! Limits the number of objects and values in one JSON record, before it is parsed.
//!
//! A limit in bytes does not bound the memory well: a parsed object takes about 650 bytes, and its text as few as 5.

use crate::error::ImportError;

/// The limits for one record.
#[derive(Clone, Copy, Debug)]
pub struct StructureLimits {
    /// JSON objects, at any depth.
    pub objects: usize,
    /// Fields of objects and items of arrays, at any depth.
    pub values: usize,
}

impl StructureLimits {
    /// Checks the object or array that begins `json`, which may be incomplete or invalid. `place` describes it.
    pub(crate) fn check(
        self,
        json: &[u8],
        place: impl FnOnce() -> String,
    ) -> Result<(), ImportError> {
        if json.len() <= self.objects.min(self.values) {
            return Ok(());
        }
        let (objects, values) = count(json);
        let (what, limit) = if objects > self.objects {
            ("objects", self.objects)
        } else if values > self.values {
            ("values", self.values)
        } else {
            return Ok(());
        };
        Err(ImportError::TooComplex { path: place(), what, limit })
    }
}

/// Counts objects and values. An empty object or array counts as if it had one value.
///
/// It does not use serde, which would stop counting at the invalid Unicode that the parsers repair.
fn count(json: &[u8]) -> (usize, usize) {
    let (mut objects, mut values, mut depth) = (0, 0, 0_usize);
    let (mut bytes, mut is_in_string) = (json.iter(), false);
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => is_in_string = !is_in_string,
            b'\\' => _ = bytes.next(),
            _ if is_in_string => {}
            b'{' => (objects, values, depth) = (objects + 1, values + 1, depth + 1),
            b'[' => (values, depth) = (values + 1, depth + 1),
            b',' => values += 1,
            b'}' | b']' => depth = depth.saturating_sub(1),
            _ => {}
        }
        if depth == 0 {
            break;
        }
    }
    (objects, values)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_and_later_records_are_not_counted() {
        assert_eq!(count(br#"{"a": [1, {"b": 2}], "{,[": "\"{,\\"}, {"c": 3}"#), (2, 5));
        assert_eq!(count(br#"{"a": [1, {"#), (2, 4));
        assert_eq!(count(br#""text", {}"#), (0, 0));
    }

    #[test]
    fn either_limit_refuses_a_record() {
        let limits = StructureLimits { objects: 1, values: 3 };
        let check = |json: &str| limits.check(json.as_bytes(), || "it".to_owned());
        check(r#"{"a": [1, 2]}"#).unwrap();
        for (json, cause) in [("[{}, {}]", "1 JSON objects"), ("[1, 2, 3, 4]", "3 JSON values")] {
            assert!(check(json).unwrap_err().to_string().contains(cause));
        }
    }
}
