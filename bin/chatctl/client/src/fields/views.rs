//! Defines typed views of JSON objects. `chatctl` includes this file for its own views.
//!
//! A field has its default if a node of another version omits it or sends another type. A misspelled one would too, so
//! a test compares each view with the OpenAPI schema that it names.

use serde::{Deserialize, Deserializer};

macro_rules! views {
    ($($name:ident $(<$life:lifetime>)? of $schema:literal { $($(#[$rule:meta])? $field:ident: $type:ty,)* })*) => {
        $(
            #[derive(Debug, Default, serde::Deserialize)]
            #[serde(default)]
            pub(crate) struct $name $(<$life>)? {
                $($(#[$rule])? #[serde(deserialize_with = "views::or_default")] pub(crate) $field: $type,)*
            }

            impl<'a> From<&'a serde_json::Map<String, serde_json::Value>> for $name $(<$life>)? {
                fn from(fields: &'a serde_json::Map<String, serde_json::Value>) -> Self {
                    serde::Deserialize::deserialize(fields).unwrap_or_default()
                }
            }
        )*

        #[cfg(test)]
        const KEYS: &[(&str, &[&str])] = &[$(($schema, &[$(stringify!($field)),*])),*];
    };
}
pub(super) use views;

/// Views are read only from parsed values, where a failed field leaves the next one readable.
#[expect(clippy::unnecessary_wraps, reason = "serde needs this signature")]
pub(super) fn or_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    value: D,
) -> Result<T, D::Error> {
    Ok(T::deserialize(value).unwrap_or_default())
}
