//! A CBOR serializer that sorts the fields of a struct, and leaves out those that are `None`. The library writes all items.

use cbor4ii::core::{
    enc::{self, Encode, Write},
    types::{Array, Bytes, Map, Null},
};
use serde::ser::{self, Serialize};

use super::EncodeError;

const NULL: [u8; 1] = [0xf6];

type Result<T = ()> = std::result::Result<T, EncodeError>;

pub(super) struct Encoder<'a> {
    out: &'a mut Vec<u8>,
    bytes_max: usize,
    /// The name and the offset of each field of the unfinished structs.
    fields: Vec<(&'static str, usize)>,
    /// The names of the outermost type and of its variant.
    pub(super) names: Option<(&'static str, &'static str)>,
}

impl<'a> Encoder<'a> {
    pub(super) const fn new(out: &'a mut Vec<u8>, bytes_max: usize) -> Self {
        Self { out, bytes_max, fields: Vec::new(), names: None }
    }

    #[inline]
    fn put(&mut self, item: impl Encode) -> Result {
        Ok(item.encode(self)?)
    }

    #[inline]
    fn name(&mut self, name: &'static str, variant: &'static str) {
        if self.out.is_empty() {
            self.names.get_or_insert((name, variant));
        }
    }

    /// Begins a variant with data, which is a map with one entry.
    fn variant(&mut self, name: &'static str, variant: &'static str) -> Result {
        self.name(name, variant);
        Map::bounded(1, self)?;
        self.put(variant)
    }

    fn sort_fields(&mut self, first: usize) {
        let fields = &self.fields[first..];
        if !fields.is_sorted() {
            let ends = fields.iter().skip(1).map(|field| field.1).chain([self.out.len()]);
            let mut spans = Vec::from_iter(fields.iter().copied().zip(ends));
            spans.sort_unstable();
            let offset = fields[0].1;
            let unsorted = self.out.split_off(offset);
            for ((_, start), end) in spans {
                self.out.extend_from_slice(&unsorted[start - offset..end - offset]);
            }
        }
        self.fields.truncate(first);
    }
}

impl Write for Encoder<'_> {
    type Error = EncodeError;

    #[inline]
    fn push(&mut self, bytes: &[u8]) -> Result {
        (bytes.len() <= self.bytes_max - self.out.len()).ok_or(EncodeError::TooLarge)?;
        self.out.extend_from_slice(bytes);
        Ok(())
    }
}

impl From<enc::Error<Self>> for EncodeError {
    fn from(error: enc::Error<Self>) -> Self {
        if let enc::Error::Write(error) = error { error } else { Self::Other(error.to_string()) }
    }
}

/// An unfinished sequence, map or struct.
pub(super) struct Compound<'a, 'b> {
    encoder: &'b mut Encoder<'a>,
    /// Its length is not in its header, so it needs an end marker.
    is_open: bool,
    first_field: usize,
}

impl<'a, 'b> Compound<'a, 'b> {
    fn new(encoder: &'b mut Encoder<'a>, length: Option<usize>) -> Self {
        Self { is_open: length.is_none(), first_field: encoder.fields.len(), encoder }
    }

    fn field(&mut self, name: &'static str, value: &(impl Serialize + ?Sized)) -> Result {
        let start = self.encoder.out.len();
        self.encoder.put(name)?;
        let value_start = self.encoder.out.len();
        value.serialize(&mut *self.encoder)?;
        if self.encoder.out[value_start..] == NULL {
            self.encoder.out.truncate(start);
        } else {
            self.encoder.fields.push((name, start));
        }
        Ok(())
    }

    fn finish(self) -> Result {
        self.encoder.sort_fields(self.first_field);
        // Arrays and maps have the same end marker.
        if self.is_open { Ok(Map::end(self.encoder)?) } else { Ok(()) }
    }
}

macro_rules! scalars {
    ($($method:ident($type:ty)),*) => {$(
        #[inline]
        fn $method(self, value: $type) -> Result {
            self.put(value)
        }
    )*};
}

impl<'a, 'b> ser::Serializer for &'b mut Encoder<'a> {
    type Ok = ();
    type Error = EncodeError;
    type SerializeSeq = Compound<'a, 'b>;
    type SerializeTuple = Compound<'a, 'b>;
    type SerializeTupleStruct = Compound<'a, 'b>;
    type SerializeTupleVariant = Compound<'a, 'b>;
    type SerializeMap = Compound<'a, 'b>;
    type SerializeStruct = Compound<'a, 'b>;
    type SerializeStructVariant = Compound<'a, 'b>;

    scalars! {
        serialize_bool(bool), serialize_str(&str), serialize_f32(f32), serialize_f64(f64),
        serialize_i8(i8), serialize_i16(i16), serialize_i32(i32), serialize_i64(i64), serialize_i128(i128),
        serialize_u8(u8), serialize_u16(u16), serialize_u32(u32), serialize_u64(u64), serialize_u128(u128)
    }

    fn serialize_char(self, value: char) -> Result {
        self.serialize_str(value.encode_utf8(&mut [0; 4]))
    }

    fn serialize_bytes(self, value: &[u8]) -> Result {
        self.put(Bytes(value))
    }

    fn serialize_none(self) -> Result {
        self.put(Null)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result {
        let start = self.out.len();
        value.serialize(&mut *self)?;
        (self.out[start..] != NULL).ok_or_else(|| {
            ser::Error::custom(
                "`Some(None)` would be read as `None`: use an enum of three variants",
            )
        })
    }

    fn serialize_unit(self) -> Result {
        Ok(Array::bounded(0, self)?)
    }

    fn serialize_unit_struct(self, name: &'static str) -> Result {
        self.name(name, "");
        self.serialize_unit()
    }

    fn serialize_unit_variant(self, name: &'static str, _: u32, variant: &'static str) -> Result {
        self.name(name, variant);
        self.put(variant)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        name: &'static str,
        value: &T,
    ) -> Result {
        self.name(name, "");
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        name: &'static str,
        _: u32,
        variant: &'static str,
        value: &T,
    ) -> Result {
        self.variant(name, variant)?;
        value.serialize(self)
    }

    fn serialize_seq(self, length: Option<usize>) -> Result<Compound<'a, 'b>> {
        match length {
            Some(length) => Array::bounded(length, self)?,
            None => Array::unbounded(self)?,
        }
        Ok(Compound::new(self, length))
    }

    fn serialize_tuple(self, length: usize) -> Result<Compound<'a, 'b>> {
        self.serialize_seq(Some(length))
    }

    fn serialize_tuple_struct(self, name: &'static str, length: usize) -> Result<Compound<'a, 'b>> {
        self.name(name, "");
        self.serialize_tuple(length)
    }

    fn serialize_tuple_variant(
        self,
        name: &'static str,
        _: u32,
        variant: &'static str,
        length: usize,
    ) -> Result<Compound<'a, 'b>> {
        self.variant(name, variant)?;
        self.serialize_tuple(length)
    }

    fn serialize_map(self, length: Option<usize>) -> Result<Compound<'a, 'b>> {
        match length {
            Some(length) => Map::bounded(length, self)?,
            None => Map::unbounded(self)?,
        }
        Ok(Compound::new(self, length))
    }

    fn serialize_struct(self, name: &'static str, _: usize) -> Result<Compound<'a, 'b>> {
        self.name(name, "");
        self.serialize_map(None)
    }

    fn serialize_struct_variant(
        self,
        name: &'static str,
        _: u32,
        variant: &'static str,
        _: usize,
    ) -> Result<Compound<'a, 'b>> {
        self.variant(name, variant)?;
        self.serialize_map(None)
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

macro_rules! compounds {
    ($($trait:ident { $($method:ident($($name:ident)?)),* })*) => {$(
        impl ser::$trait for Compound<'_, '_> {
            type Ok = ();
            type Error = EncodeError;

            $(fn $method<T: Serialize + ?Sized>(&mut self, $($name: &'static str,)? value: &T) -> Result {
                compounds!(@write self, value $(, $name)?)
            })*

            fn end(self) -> Result {
                self.finish()
            }
        }
    )*};
    (@write $self:ident, $value:ident) => { $value.serialize(&mut *$self.encoder) };
    (@write $self:ident, $value:ident, $name:ident) => { $self.field($name, $value) };
}

compounds! {
    SerializeSeq { serialize_element() }
    SerializeTuple { serialize_element() }
    SerializeTupleStruct { serialize_field() }
    SerializeTupleVariant { serialize_field() }
    SerializeMap { serialize_key(), serialize_value() }
    SerializeStruct { serialize_field(name) }
    SerializeStructVariant { serialize_field(name) }
}
