//! What the tools need to know of a certificate or a public key, and rustls does not tell (RFC 5280, 4.1). Only
//! the operator's own files are read here; whether a certificate is to be trusted is for rustls to say.

#![expect(
    clippy::redundant_closure_for_method_calls,
    reason = "yasna takes closures for any lifetime, no methods"
)]

use std::net::IpAddr;

use rcgen::{
    CertificateParams, DistinguishedName, DnType, DnValue, KeyIdMethod, PublicKeyData,
    SignatureAlgorithm,
    string::{BmpString, UniversalString},
};
use yasna::{
    ASN1Error, ASN1ErrorKind, ASN1Result, BERReader, BERReaderSeq, Tag,
    models::{ObjectIdentifier, TaggedDerValue},
    parse_ber, tags,
};

const SUBJECT_KEY_ID: &[u64] = &[2, 5, 29, 14];
const ALTERNATIVE_NAMES: &[u64] = &[2, 5, 29, 17];
const EXTENDED_KEY_USAGE: &[u64] = &[2, 5, 29, 37];
const SERVES: &[u64] = &[1, 3, 6, 1, 5, 5, 7, 3, 1];
const DIALS: &[u64] = &[1, 3, 6, 1, 5, 5, 7, 3, 2];

/// What a certificate says.
#[derive(Debug)]
pub(crate) struct Certificate {
    /// Good from then and until then, in seconds since 1970.
    pub(super) not_before_s: i64,
    pub(super) not_after_s: i64,
    /// The URIs among its alternative names.
    pub(super) uris: Vec<String>,
    /// The DNS names and IP addresses among them.
    pub(super) hosts: Vec<String>,
    /// Its extended key usage, if it has one, allows both.
    pub(super) serves_and_dials: bool,
    /// Its subject, still encoded.
    subject: Vec<u8>,
    key_id: Option<Vec<u8>>,
}

impl Certificate {
    pub(super) fn read(der: &[u8]) -> ASN1Result<Self> {
        parse_ber(der, |signed| {
            signed.read_sequence(|signed| {
                let certificate = signed.next().read_sequence(Self::read_fields)?;
                skip(signed, &["algorithm", "signature"])?;
                Ok(certificate)
            })
        })
    }

    fn read_fields(fields: &mut BERReaderSeq<'_, '_>) -> ASN1Result<Self> {
        let _version =
            fields.read_optional(|field| field.read_tagged(Tag::context(0), |it| it.read_u8()))?;
        skip(fields, &["serial number", "algorithm", "issuer"])?;
        let (not_before_s, not_after_s) = fields
            .next()
            .read_sequence(|dates| Ok((seconds(dates.next())?, seconds(dates.next())?)))?;
        let mut certificate = Self {
            not_before_s,
            not_after_s,
            uris: Vec::new(),
            hosts: Vec::new(),
            serves_and_dials: true,
            subject: fields.next().read_der()?,
            key_id: None,
        };
        skip(fields, &["public key"])?;
        while let Some(field) = fields.read_optional(|field| field.read_tagged_der())? {
            if field.tag() == Tag::context(3) {
                parse_ber(field.value(), |extensions| {
                    extensions.read_sequence_of(|it| it.read_sequence(|it| certificate.extend(it)))
                })?;
            }
        }
        Ok(certificate)
    }

    fn extend(&mut self, extension: &mut BERReaderSeq<'_, '_>) -> ASN1Result<()> {
        let id = extension.next().read_oid()?;
        let _is_critical = extension.read_optional(|field| field.read_bool())?;
        let value = extension.next().read_bytes()?;
        if id.components() == SUBJECT_KEY_ID {
            self.key_id = Some(parse_ber(&value, |id| id.read_bytes())?);
        } else if id.components() == ALTERNATIVE_NAMES {
            parse_ber(&value, |names| {
                names.read_sequence_of(|it| self.name(&it.read_tagged_der()?))
            })?;
        } else if id.components() == EXTENDED_KEY_USAGE {
            let usages = parse_ber(&value, |all| all.collect_sequence_of(|it| it.read_oid()))?;
            let allows = |usage| usages.contains(&ObjectIdentifier::from_slice(usage));
            self.serves_and_dials = allows(SERVES) && allows(DIALS);
        }
        Ok(())
    }

    fn name(&mut self, name: &TaggedDerValue) -> ASN1Result<()> {
        let (dns_name, uri, ip_address) = (Tag::context(2), Tag::context(6), Tag::context(7));
        if name.tag() == dns_name {
            self.hosts.push(text(name)?);
        } else if name.tag() == uri {
            self.uris.push(text(name)?);
        } else if name.tag() == ip_address {
            let v4 = <[u8; 4]>::try_from(name.value()).map(IpAddr::from);
            let address = v4.or_else(|_| <[u8; 16]>::try_from(name.value()).map(IpAddr::from));
            self.hosts.extend(address.map(|address| address.to_string()));
        }
        Ok(())
    }

    /// This authority as it stands in the certificates that it signs. None for a name that `rcgen` would write in
    /// another way, so that no chain would lead back here.
    pub(super) fn as_issuer(&self) -> Option<CertificateParams> {
        let mut name = DistinguishedName::new();
        let parts = parse_ber(&self.subject, |parts| parts.collect_sequence_of(attributes)).ok()?;
        for part in parts {
            let [(id, value)] = &part[..] else { return None };
            let kind = DnType::from_oid(id.components());
            name.get(&kind).is_none().then_some(())?;
            name.push(kind, attribute_value(value)?);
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
        let bits = parse_ber(der, |info| {
            info.read_sequence(|info| {
                skip(info, &["algorithm"])?;
                info.next().read_bitvec_bytes()
            })
        });
        let (bits, _) = bits.ok()?;
        let known = [
            &rcgen::PKCS_ECDSA_P256_SHA256,
            &rcgen::PKCS_ECDSA_P384_SHA384,
            &rcgen::PKCS_ED25519,
            &rcgen::PKCS_RSA_SHA256,
        ];
        let mut keys = known.into_iter().map(|algorithm| Self { algorithm, bits: bits.clone() });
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

/// Passes over as many fields as are named.
fn skip(fields: &mut BERReaderSeq<'_, '_>, names: &[&str]) -> ASN1Result<()> {
    names.iter().try_for_each(|_| fields.next().read_der().map(drop))
}

/// A date has one form up to 2049, and another from then on.
fn seconds(date: BERReader<'_, '_>) -> ASN1Result<i64> {
    if date.lookahead_tag()? == tags::TAG_UTCTIME {
        Ok(date.read_utctime()?.datetime().unix_timestamp())
    } else {
        Ok(date.read_generalized_time()?.datetime().unix_timestamp())
    }
}

fn attributes(part: BERReader<'_, '_>) -> ASN1Result<Vec<(ObjectIdentifier, TaggedDerValue)>> {
    part.collect_set_of(|attribute| {
        attribute.read_sequence(|it| Ok((it.next().read_oid()?, it.next().read_tagged_der()?)))
    })
}

fn attribute_value(value: &TaggedDerValue) -> Option<DnValue> {
    let (text, bytes) = (text(value).ok(), value.value().to_vec());
    match value.tag() {
        tags::TAG_UTF8STRING => text.map(DnValue::Utf8String),
        tags::TAG_PRINTABLESTRING => text?.try_into().ok().map(DnValue::PrintableString),
        tags::TAG_IA5STRING => text?.try_into().ok().map(DnValue::Ia5String),
        tags::TAG_TELETEXSTRING => text?.try_into().ok().map(DnValue::TeletexString),
        tags::TAG_BMPSTRING => BmpString::from_utf16be(bytes).ok().map(DnValue::BmpString),
        tags::TAG_UNIVERSALSTRING => {
            UniversalString::from_utf32be(bytes).ok().map(DnValue::UniversalString)
        }
        _ => None,
    }
}

fn text(value: &TaggedDerValue) -> ASN1Result<String> {
    let text = str::from_utf8(value.value());
    text.map(str::to_owned).map_err(|_error| ASN1Error::new(ASN1ErrorKind::Invalid))
}
