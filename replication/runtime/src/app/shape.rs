//! Lists the variants of a command type and their fields, by letting its `Deserialize` name them.

use std::fmt;

use serde::{
    Deserializer,
    de::{
        self, DeserializeOwned, DeserializeSeed, EnumAccess, VariantAccess, Visitor,
        value::StrDeserializer,
    },
    forward_to_deserialize_any,
};

/// Returns names such as `Add` and `Add.text`, sorted. It does not look into the types of fields.
pub(super) fn names<T: DeserializeOwned>() -> Vec<String> {
    let probe = |variant| T::deserialize(Probe { variant }).err().unwrap_or_default().0;
    let mut names = Vec::new();
    for name in probe(None) {
        names.push((*name).to_owned());
        names.extend(probe(Some(name)).iter().map(|field| format!("{name}.{field}")));
    }
    names.sort_unstable();
    names
}

/// Ends the probe with the names that it has found.
#[derive(Debug, Default, thiserror::Error)]
#[error("{0:?}")]
struct Found(&'static [&'static str]);

impl de::Error for Found {
    fn custom<T: fmt::Display>(_: T) -> Self {
        Self::default()
    }
}

/// Finds the names of a type, or those within one of its variants.
struct Probe {
    variant: Option<&'static str>,
}

impl<'de> Deserializer<'de> for Probe {
    type Error = Found;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Found> {
        Err(Found::default())
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        _: V,
    ) -> Result<V::Value, Found> {
        Err(Found(if self.variant.is_none() { fields } else { &[] }))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Found> {
        if self.variant.is_none() { Err(Found(variants)) } else { visitor.visit_enum(self) }
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option unit
        unit_struct newtype_struct seq tuple tuple_struct map identifier ignored_any
    }
}

impl<'de> EnumAccess<'de> for Probe {
    type Error = Found;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), Found> {
        let name = StrDeserializer::<Found>::new(self.variant.unwrap_or_default());
        Ok((seed.deserialize(name)?, Self { variant: None }))
    }
}

impl<'de> VariantAccess<'de> for Probe {
    type Error = Found;

    fn unit_variant(self) -> Result<(), Found> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Found> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, _: V) -> Result<V::Value, Found> {
        Err(Found::default())
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        _: V,
    ) -> Result<V::Value, Found> {
        Err(Found(fields))
    }
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::names;

    #[derive(Deserialize)]
    #[expect(dead_code, reason = "only its names are used")]
    struct Job {
        task: String,
    }

    #[derive(Deserialize)]
    #[expect(dead_code, reason = "only its names are used")]
    enum Command {
        Claim,
        Add(Job),
        Finish { lease: u64, job: u64 },
        Pair(u8, u8),
    }

    #[test]
    fn variants_and_their_fields_are_found() {
        let all = ["Add", "Add.task", "Claim", "Finish", "Finish.job", "Finish.lease", "Pair"];
        assert_eq!(names::<Command>(), all);
        assert_eq!(names::<Job>(), ["task"]);
        assert!(names::<u64>().is_empty());
    }
}
