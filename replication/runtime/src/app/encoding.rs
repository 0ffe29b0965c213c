//! The stored form of an application's types: CBOR with the names of fields and variants.
//!
//! Fields are sorted by name, and those that are `None` are left out. A version that reorders fields, or adds variants or
//! optional fields, therefore encodes old values to the same bytes. [`decode_exact`] refuses any other change.

mod serializer;

use std::{any, fmt};

use cbor4ii::{
    core::{Value, dec::Decode as _, utils::SliceReader},
    serde::DecodeError,
};
use serde::{Serialize, de::DeserializeOwned};

use self::serializer::Encoder;

/// The bytes by which an encoding may exceed its limit for a moment, before a field that is `None` is taken back.
const FIELD_NAME_BYTES_MAX: usize = 1_024;

/// A buffer of this size holds most commands without growing.
const USUAL_BYTES: usize = 512;

/// The reason why a value has no encoding.
#[derive(Debug, thiserror::Error)]
pub(super) enum EncodeError {
    #[error("it is too large")]
    TooLarge,
    #[error("{0}")]
    Other(String),
}

impl serde::ser::Error for EncodeError {
    fn custom<T: fmt::Display>(message: T) -> Self {
        Self::Other(message.to_string())
    }
}

/// Replaces the contents of `out` with the encoding, and gives up soon after `bytes_max`.
pub(super) fn encode_into(
    out: &mut Vec<u8>,
    value: &impl Serialize,
    bytes_max: usize,
) -> Result<(), EncodeError> {
    out.clear();
    value.serialize(&mut Encoder::new(out, bytes_max.saturating_add(FIELD_NAME_BYTES_MAX)))?;
    (out.len() <= bytes_max).ok_or(EncodeError::TooLarge)
}

pub(super) fn encode(value: &impl Serialize, bytes_max: usize) -> Result<Vec<u8>, EncodeError> {
    let mut out = Vec::with_capacity(USUAL_BYTES);
    encode_into(&mut out, value, bytes_max).map(|()| out)
}

/// Returns the name that serde has for the value's type, and that of its variant. Either may be empty.
pub(super) fn names(value: &impl Serialize) -> (&'static str, &'static str) {
    let mut out = Vec::new();
    // The names come before the first byte.
    let mut encoder = Encoder::new(&mut out, 0);
    drop(value.serialize(&mut encoder));
    encoder.names.unwrap_or_default()
}

pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    cbor4ii::serde::from_slice(bytes).map_err(|error| match error {
        DecodeError::Custom(message) => message.into(),
        DecodeError::Core(error) => {
            format!("a value has another type, or is nested too deeply: {error}")
        }
    })
}

/// Decodes a stored value, unless `T` would drop or change a part of it. `scratch` is overwritten.
pub(super) fn decode_exact<T: Serialize + DeserializeOwned>(
    stored: &[u8],
    scratch: &mut Vec<u8>,
) -> Result<T, String> {
    let decoded = decode(stored).and_then(|value: T| {
        encode_into(scratch, &value, usize::MAX).map_err(|error| error.to_string())?;
        if scratch == stored { Ok(value) } else { Err(describe_change(stored, scratch)) }
    });
    decoded.map_err(|problem| {
        format!(
            "`{}` cannot read its stored data: {problem}. A new version must keep every field and variant with its name \
             and type, and a new field must be an `Option`",
            any::type_name::<T>()
        )
    })
}

/// Encodes a value, unless it would be another one after decoding.
pub(super) fn encode_faithfully<T: Serialize + DeserializeOwned + PartialEq>(
    value: &T,
    bytes_max: usize,
) -> Result<Vec<u8>, EncodeError> {
    let bytes = encode(value, bytes_max)?;
    if decode::<T>(&bytes).map_err(EncodeError::Other)? == *value {
        Ok(bytes)
    } else {
        Err(EncodeError::Other("a part of it is not stored: look for `#[serde(skip)]`".to_owned()))
    }
}

fn describe_change(stored: &[u8], again: &[u8]) -> String {
    let [stored, again] = [stored, again].map(|it| Value::decode(&mut SliceReader::new(it)).ok());
    let field = stored.zip(again).and_then(|(stored, again)| changed_field(&stored, &again));
    field.unwrap_or_else(|| "a value would be stored in another form or order".to_owned())
}

/// Finds the first field that only one of the values has. A map's keys may be confidential, but decoding adds or drops none.
fn changed_field(stored: &Value, again: &Value) -> Option<String> {
    let name = |entry: Option<&(Value, Value)>| match entry {
        Some((Value::Text(name), _)) => Some(name.clone()),
        _ => None,
    };
    match (stored, again) {
        (Value::Array(stored), Value::Array(again)) => {
            stored.iter().zip(again).find_map(|(stored, again)| changed_field(stored, again))
        }
        (Value::Map(stored), Value::Map(again)) => {
            let same = stored.iter().zip(again).take_while(|(one, other)| one.0 == other.0).count();
            let only_in = |one: &[(Value, Value)], other: &[(Value, Value)]| {
                name(one.get(same).filter(|(key, _)| other.iter().all(|it| it.0 != *key)))
            };
            let dropped = || only_in(stored, again).map(|it| format!("`{it}` would be dropped"));
            let added = || only_in(again, stored).map(|it| format!("`{it}` is new"));
            let mut shared = stored.iter().zip(again).take(same);
            let inner = shared.find_map(|(stored, again)| changed_field(&stored.1, &again.1));
            inner.or_else(dropped).or_else(added)
        }
        _ => None,
    }
}
