//! Serde adapter for a field whose type another version may change.

use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// Gives the default for a value of another type, so that one field cannot lose a whole status or frame.
pub(crate) fn or_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    from: D,
) -> Result<T, D::Error> {
    Ok(T::deserialize(Value::deserialize(from)?).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::ClusterStatus;

    #[test]
    fn a_field_of_another_type_loses_only_itself() {
        let status =
            json!({"cluster": "x", "forks": {"a": ["b"]}, "needs_recovery": "yes", "serves": true});
        let status: ClusterStatus = serde_json::from_str(&status.to_string()).unwrap();
        assert!(status.forks.is_empty() && !status.needs_recovery && status.serves, "{status:?}");
    }
}
