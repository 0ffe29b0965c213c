//! The subset of ASN.1 BER that LDAP uses (RFC 4511, section 5.1): one-byte tags and definite lengths.

pub(crate) const BOOLEAN: u8 = 0x01;
pub(crate) const INTEGER: u8 = 0x02;
pub(crate) const OCTET_STRING: u8 = 0x04;
pub(crate) const ENUMERATED: u8 = 0x0a;
pub(crate) const SEQUENCE: u8 = 0x30;
pub(crate) const SET: u8 = 0x31;
const FILTER_AND: u8 = 0xa0;
const FILTER_EQUALS: u8 = 0xa3;
const FILTER_PRESENT: u8 = 0x87;
/// The flag in a length's first byte that makes the other bits the number of bytes that follow.
const LONG_LENGTH: u8 = 0x80;

/// Encodes an element whose content is the concatenation of `parts`.
pub(crate) fn element(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let mut bytes = vec![tag];
    match u8::try_from(content.len()) {
        Ok(length) if length < LONG_LENGTH => bytes.push(length),
        Ok(_) | Err(_) => {
            bytes.push(LONG_LENGTH | 4);
            bytes.extend(u32::try_from(content.len()).unwrap_or(u32::MAX).to_be_bytes());
        }
    }
    bytes.extend(content);
    bytes
}

pub(crate) fn string(value: impl AsRef<[u8]>) -> Vec<u8> {
    element(OCTET_STRING, &[value.as_ref()])
}

pub(crate) fn and(filters: &[&[u8]]) -> Vec<u8> {
    element(FILTER_AND, filters)
}

pub(crate) fn equals(attribute: &str, value: &[u8]) -> Vec<u8> {
    element(FILTER_EQUALS, &[&string(attribute), &string(value)])
}

pub(crate) fn present(attribute: &str) -> Vec<u8> {
    element(FILTER_PRESENT, &[attribute.as_bytes()])
}

/// Returns the number of bytes that follow the first byte of a length.
pub(crate) fn length_bytes(first: u8) -> usize {
    first.saturating_sub(LONG_LENGTH).into()
}

/// Decodes a length from its first byte and those that follow.
pub(crate) fn length(first: u8, rest: &[u8]) -> Option<usize> {
    if first < LONG_LENGTH { Some(first.into()) } else { number(rest) }
}

/// Decodes an unsigned number of one to four bytes.
pub(crate) fn number(bytes: &[u8]) -> Option<usize> {
    let digits = (1..=4).contains(&bytes.len()).then_some(bytes)?;
    Some(digits.iter().fold(0, |number, byte| number << 8 | usize::from(*byte)))
}

/// A cursor over consecutive elements. It does not descend, so nesting costs no stack.
pub(crate) struct Reader<'a>(pub(crate) &'a [u8]);

impl<'a> Reader<'a> {
    /// Reads the tag and content of the next element.
    pub(crate) fn any(&mut self) -> Option<(u8, &'a [u8])> {
        let (&[tag, first], rest) = self.0.split_first_chunk()?;
        let (digits, rest) = rest.split_at_checked(length_bytes(first))?;
        let (content, rest) = rest.split_at_checked(length(first, digits)?)?;
        self.0 = rest;
        Some((tag, content))
    }

    /// Reads the content of the next element, which must have this tag.
    pub(crate) fn take(&mut self, tag: u8) -> Option<&'a [u8]> {
        self.any().filter(|(found, _)| *found == tag).map(|(_, content)| content)
    }

    /// Reads the contents of all remaining elements, which must have this tag.
    pub(crate) fn take_all(mut self, tag: u8) -> Option<Vec<&'a [u8]>> {
        let mut contents = Vec::new();
        while !self.0.is_empty() {
            contents.push(self.take(tag)?);
        }
        Some(contents)
    }
}
