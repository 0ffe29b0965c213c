//! Minimal X.509 parser for the fields that rustls does not expose (RFC 5280, 4.1). It reads only the operator's
//! own files; rustls decides what to trust.
//!
//! Invariants: unneeded fields are skipped, and no input causes a panic.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::net::IpAddr;

use rcgen::{
    CertificateParams, DistinguishedName, DnType, DnValue, KeyIdMethod, PublicKeyData,
    SignatureAlgorithm,
    string::{BmpString, UniversalString},
};

use crate::clock::utc;

/// Tags.
const BIT_STRING: u8 = 0x03;
const OCTET_STRING: u8 = 0x04;
const OID: u8 = 0x06;
const UTF8_STRING: u8 = 0x0c;
const PRINTABLE_STRING: u8 = 0x13;
const TELETEX_STRING: u8 = 0x14;
const IA5_STRING: u8 = 0x16;
const UTC_TIME: u8 = 0x17;
const GENERALIZED_TIME: u8 = 0x18;
const UNIVERSAL_STRING: u8 = 0x1c;
const BMP_STRING: u8 = 0x1e;
const SEQUENCE: u8 = 0x30;
const DNS_NAME: u8 = 0x82;
const URI: u8 = 0x86;
const IP_ADDRESS: u8 = 0x87;
const EXTENSIONS: u8 = 0xa3;

/// Object identifiers, encoded: 2.5.29.14, .17 and .37; 1.3.6.1.5.5.7.3.1 and .2.
const SUBJECT_KEY_ID: &[u8] = &[0x55, 29, 14];
const ALTERNATIVE_NAMES: &[u8] = &[0x55, 29, 17];
const EXTENDED_KEY_USAGE: &[u8] = &[0x55, 29, 37];
const SERVES: &[u8] = &[0x2b, 6, 1, 5, 5, 7, 3, 1];
const DIALS: &[u8] = &[0x2b, 6, 1, 5, 5, 7, 3, 2];

/// The last second of the year 9999, by which a certificate says that it never expires.
const NEVER_S: i64 = 253_402_300_799;

/// A tag, and the content under it.
type Value<'a> = (u8, &'a [u8]);

/// The parsed fields of a certificate.
#[derive(Debug)]
pub(crate) struct Certificate {
    /// The validity period, in seconds since 1970.
    pub(super) not_before_s: i64,
    pub(super) not_after_s: i64,
    /// The URIs among its alternative names.
    pub(super) uris: Vec<String>,
    /// The DNS names and IP addresses among them.
    pub(super) hosts: Vec<String>,
    /// Whether the extended key usage, if present, allows server and client authentication.
    pub(super) serves_and_dials: bool,
    /// Its subject, still encoded.
    pub(super) subject: Vec<u8>,
    /// The subject of its issuer, still encoded.
    pub(super) issuer: Vec<u8>,
    /// The content of its `SubjectPublicKeyInfo`.
    public_key: Vec<u8>,
    key_id: Option<Vec<u8>>,
}

impl Certificate {
    pub(super) fn read(der: &[u8]) -> Option<Self> {
        let [(SEQUENCE, signed), _algorithm, _signature] = sequence(der)?[..] else { return None };
        let fields = values(signed)?;
        // Skip the serial number and the optional version.
        let mut sequences = fields.iter().filter(|(tag, _)| *tag == SEQUENCE).map(|field| field.1);
        let (_algorithm, issuer) = (sequences.next()?, sequences.next()?);
        let [from, until] = values(sequences.next()?)?[..] else { return None };
        let mut certificate = Self {
            not_before_s: seconds(from)?,
            not_after_s: seconds(until)?,
            uris: Vec::new(),
            hosts: Vec::new(),
            serves_and_dials: true,
            subject: sequences.next()?.to_vec(),
            issuer: issuer.to_vec(),
            public_key: sequences.next()?.to_vec(),
            key_id: None,
        };
        if let Some(&(EXTENSIONS, extensions)) = fields.last() {
            for (_, extension) in sequence(extensions)? {
                let [(OID, id), .., (OCTET_STRING, content)] = values(extension)?[..] else {
                    return None;
                };
                certificate.extend(id, content)?;
            }
        }
        Some(certificate)
    }

    /// Returns whether this certificate is for the given key.
    pub(super) fn certifies(&self, key: &impl PublicKeyData) -> bool {
        let info = key.subject_public_key_info();
        values(&info).is_some_and(|values| values == [(SEQUENCE, self.public_key.as_slice())])
    }

    fn extend(&mut self, id: &[u8], content: &[u8]) -> Option<()> {
        match id {
            SUBJECT_KEY_ID => self.key_id = Some(values(content)?.first()?.1.to_vec()),
            ALTERNATIVE_NAMES => {
                for (tag, name) in sequence(content)? {
                    match tag {
                        DNS_NAME => self.hosts.extend(text(name)),
                        IP_ADDRESS => {
                            self.hosts.extend(ip(name).map(|address| address.to_string()));
                        }
                        URI => self.uris.extend(text(name)),
                        _ => {}
                    }
                }
            }
            EXTENDED_KEY_USAGE => {
                let usages = sequence(content)?;
                self.serves_and_dials =
                    usages.contains(&(OID, SERVES)) && usages.contains(&(OID, DIALS));
            }
            _ => {}
        }
        Some(())
    }

    /// Returns this CA's issuer parameters, or `None` if `rcgen` would encode its name differently, which would
    /// break the chain.
    pub(super) fn as_issuer(&self) -> Option<CertificateParams> {
        let mut name = DistinguishedName::new();
        for (_, part) in values(&self.subject)? {
            let [(OID, id), value] = sequence(part)?[..] else { return None };
            let kind = DnType::from_oid(&arcs(id)?);
            name.get(&kind).is_none().then_some(())?;
            name.push(kind, name_part(value)?);
        }
        let mut params = CertificateParams::default();
        params.distinguished_name = name;
        params.key_identifier_method =
            self.key_id.clone().map_or(KeyIdMethod::Sha256, KeyIdMethod::PreSpecified);
        Some(params)
    }
}

/// A public key that can be certified.
#[derive(Debug)]
pub(crate) struct PublicKey {
    algorithm: &'static SignatureAlgorithm,
    bits: Vec<u8>,
}

impl PublicKey {
    /// The key of a `SubjectPublicKeyInfo`; none if its kind is not known.
    pub(super) fn read(der: &[u8]) -> Option<Self> {
        let [_algorithm, (BIT_STRING, [0, bits @ ..])] = sequence(der)?[..] else { return None };
        let known = [
            &rcgen::PKCS_ECDSA_P256_SHA256,
            &rcgen::PKCS_ECDSA_P384_SHA384,
            &rcgen::PKCS_ED25519,
            &rcgen::PKCS_RSA_SHA256,
        ];
        let mut keys = known.into_iter().map(|algorithm| Self { algorithm, bits: bits.to_vec() });
        keys.find(|key| key.subject_public_key_info() == der)
    }
}

impl PublicKeyData for PublicKey {
    fn der_bytes(&self) -> &[u8] {
        &self.bits
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        self.algorithm
    }
}

/// The values that these bytes hold, one after the other.
fn values(mut bytes: &[u8]) -> Option<Vec<Value<'_>>> {
    let mut values = Vec::new();
    while let [tag, first, rest @ ..] = bytes {
        // For lengths above 127, the first byte gives the number of length bytes.
        let (length, rest) = match first.checked_sub(0x80) {
            None => (usize::from(*first), rest),
            Some(count @ 1..=4) => {
                let (length, rest) = rest.split_at_checked(count.into())?;
                (length.iter().fold(0, |length, byte| length << 8 | usize::from(*byte)), rest)
            }
            Some(_) => return None,
        };
        let (content, rest) = rest.split_at_checked(length)?;
        values.push((*tag, content));
        bytes = rest;
    }
    bytes.is_empty().then_some(values)
}

/// The values of the one sequence that these bytes hold.
fn sequence(bytes: &[u8]) -> Option<Vec<Value<'_>>> {
    let [(SEQUENCE, content)] = values(bytes)?[..] else { return None };
    values(content)
}

/// A date in seconds since 1970, and 0 for an earlier one. From 1950 to 2049 it is written without its century.
fn seconds((tag, date): Value<'_>) -> Option<i64> {
    let century: &[u8] = match tag {
        GENERALIZED_TIME => b"",
        UTC_TIME if date < b"50".as_slice() => b"20",
        UTC_TIME => b"19",
        _ => return None,
    };
    let date = text(&[century, date].concat())?;
    if date.as_str() < "1970" {
        return Some(0);
    } else if date.starts_with("999912") {
        return Some(NEVER_S);
    }
    let parts =
        [(0..4, "-"), (4..6, "-"), (6..8, "T"), (8..10, ":"), (10..12, ":"), (12..date.len(), "")];
    let parts = parts.map(|(at, mark)| Some([date.get(at)?, mark].concat()));
    let time_us = utc::from_rfc3339(&parts.into_iter().collect::<Option<String>>()?)?;
    i64::try_from(time_us / 1_000_000).ok()
}

/// The numbers of an object identifier: of 7 bits a byte, the first two as one.
fn arcs(id: &[u8]) -> Option<Vec<u64>> {
    let mut numbers = id.split_inclusive(|byte| *byte < 0x80).map(|number| {
        number
            .iter()
            .try_fold(0_u64, |arc, byte| Some(arc.checked_mul(0x80)? | u64::from(byte & 0x7f)))
    });
    let both = numbers.next()??;
    let first = (both / 40).min(2);
    [Some(first), both.checked_sub(first.checked_mul(40)?)].into_iter().chain(numbers).collect()
}

fn name_part((tag, bytes): Value<'_>) -> Option<DnValue> {
    match tag {
        UTF8_STRING => text(bytes).map(DnValue::Utf8String),
        PRINTABLE_STRING => text(bytes)?.try_into().ok().map(DnValue::PrintableString),
        IA5_STRING => text(bytes)?.try_into().ok().map(DnValue::Ia5String),
        TELETEX_STRING => text(bytes)?.try_into().ok().map(DnValue::TeletexString),
        BMP_STRING => BmpString::from_utf16be(bytes.to_vec()).ok().map(DnValue::BmpString),
        UNIVERSAL_STRING => {
            UniversalString::from_utf32be(bytes.to_vec()).ok().map(DnValue::UniversalString)
        }
        _ => None,
    }
}

fn text(bytes: &[u8]) -> Option<String> {
    String::from_utf8(bytes.to_vec()).ok()
}

fn ip(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(bytes).ok().map(IpAddr::from);
    v4.or_else(|| <[u8; 16]>::try_from(bytes).ok().map(IpAddr::from))
}
