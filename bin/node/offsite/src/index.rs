//! The index of one backup, and the names of objects.
//!
//! ```text
//! {"hmac":"HEX","index":INDEX}
//! ```
//!
//! The HMAC covers the bytes of `INDEX`, and is checked before they are parsed.

use std::{fmt, str::FromStr};

use bytes::Bytes;
use ring::hmac;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use sha2::{Digest as _, Sha256};

use crate::{
    Error, Mark, RecoveryKey, SeriesKey, Store,
    round::read_probing,
    series,
    store::{put_verified, read_confirmed},
};

pub(crate) const VERSION: u32 = 1;
/// An index takes about 300 bytes per piece, so this covers a store of 10 TB.
const INDEX_BYTES_MAX: usize = 256 << 20;
/// No piece or part comes near this.
const OBJECT_BYTES_MAX: usize = 64 << 20;
const PARTS: [&str; 3] = ["{\"hmac\":\"", "\",\"index\":", "}\n"];

/// The random part of an object's name.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
#[serde(try_from = "String", into = "String")]
pub struct Id(pub [u8; 16]);

/// The name of an index. The number orders the backups, because clocks can be wrong.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
#[serde(try_from = "String", into = "String")]
pub struct IndexName {
    /// It exceeds that of every index that the writer has seen.
    pub number: u64,
    /// It tells apart the indexes of two writers.
    pub id: Id,
}

/// The contents of a backup.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// Only some pieces, from which the next round continues.
    Partial,
    /// It can be restored, but has placeholders for entries that no node could read.
    Incomplete,
    /// It has everything.
    Complete,
}

/// An encrypted object.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Object {
    /// Its name.
    pub id: Id,
    /// The size of its ciphertext.
    pub bytes: u64,
    /// The SHA-256 of its ciphertext, in hexadecimal.
    pub sha256: String,
}

/// A piece of a restore point, and its object.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct StoredPiece {
    /// Its record in a restore point, in hexadecimal.
    pub record: String,
    /// Whether it has entries in place of those that no node could read.
    pub placeholders: bool,
    /// Its contents.
    pub object: Object,
}

/// An earlier backup that is kept.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Retained {
    /// Its index.
    pub name: IndexName,
    /// Its contents.
    pub kind: Kind,
    /// Whether it was taken between two scheduled ones.
    #[serde(default)]
    pub extra: bool,
}

/// The facts about a backup whose state is exact, so that tails can be replayed on it.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Base {
    /// Its last entry.
    pub mark: Mark,
    /// The time of its snapshot, in microseconds since 1970.
    pub time_us: u64,
    /// That time of the newest scheduled backup, which may be this one.
    pub scheduled_us: u64,
    /// The [fingerprint](SeriesKey::fingerprint) of the settings that all nodes share.
    pub config: String,
}

impl Base {
    /// Whether it was taken between two scheduled ones. Those do not count towards the backups that are kept.
    #[must_use]
    pub const fn is_extra(&self) -> bool {
        self.scheduled_us != self.time_us
    }
}

/// The objects of one backup, and its place in the series.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Index {
    /// The version of this format.
    pub version: u32,
    /// The series' folder.
    pub series: String,
    /// Its own name, so that it cannot be passed off as another.
    pub name: IndexName,
    /// The index that was the newest in the cluster's log.
    pub previous: Option<IndexName>,
    /// Its ancestors that are kept, oldest first.
    pub retained: Vec<Retained>,
    /// Indexes with lower numbers are surplus, unless they are retained.
    pub floor: u64,
    /// Whether the cluster has seen another one write to this series.
    pub conflict: bool,
    /// Its contents.
    pub kind: Kind,
    /// The time of its snapshot, in seconds since 1970.
    pub time: i64,
    /// The last log entry that it covers.
    pub entry: u64,
    /// The pieces, in the order of their entries.
    pub pieces: Vec<StoredPiece>,
    /// The parts of the restore point's own file.
    pub point: Vec<Object>,
    /// The node's configuration.
    pub config: Option<Object>,
    /// The start of a replay, if the backup was taken with log shipping.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub base: Option<Base>,
}

impl Index {
    /// All of its objects.
    pub fn objects(&self) -> impl Iterator<Item = &Object> {
        self.pieces.iter().map(|it| &it.object).chain(&self.point).chain(&self.config)
    }

    /// The size of all of its objects.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.objects().fold(0, |sum, it| sum.saturating_add(it.bytes))
    }

    /// Returns the file for the text of an index.
    #[must_use]
    pub fn sign(body: &[u8], key: &SeriesKey) -> Vec<u8> {
        let tag = hex::encode(hmac::sign(&key.mac(), body));
        let [start, middle, end] = PARTS.map(str::as_bytes);
        [start, tag.as_bytes(), middle, body, end].concat()
    }

    /// Parses the file of an index. Returns `None` unless it is the authentic one of this name.
    ///
    /// # Errors
    /// It is authentic, but has a later format.
    pub fn decode(file: &[u8], name: IndexName, key: &SeriesKey) -> Result<Option<Self>, Error> {
        let authentic = || {
            let [start, middle, end] = PARTS.map(str::as_bytes);
            let (tag, rest) = file.strip_prefix(start)?.split_at_checked(64)?;
            let body = rest.strip_circumfix(middle, end)?;
            hmac::verify(&key.mac(), body, &hex::decode(tag).ok()?).ok().map(|()| body)
        };
        let Some(body) = authentic() else { return Ok(None) };
        let index = decode_versioned::<Self>(body, VERSION)?;
        Ok(index.filter(|it| it.name == name && it.series == key.series()))
    }

    /// Returns `None` if the index is missing or not authentic.
    pub(crate) fn read(
        store: &dyn Store,
        key: &SeriesKey,
        name: IndexName,
    ) -> Result<Option<Self>, Error> {
        let file = store.get(&name.key(key), INDEX_BYTES_MAX)?;
        file.map_or(Ok(None), |file| Self::decode(&file, name, key))
    }

    /// Reads the backup with this number. Returns `None` if its index is missing or damaged.
    ///
    /// # Errors
    /// The store fails.
    pub fn find(store: &dyn Store, key: &SeriesKey, number: u64) -> Result<Option<Self>, Error> {
        let names = series::indexes(store, &key.series())?.into_iter();
        let read = names.filter(|it| it.number == number).map(|it| Self::probe(store, key, it));
        read.filter_map(Result::transpose)
            .find(|it| !it.as_ref().is_ok_and(Self::is_partial))
            .transpose()
    }

    /// As [`Self::read`], for an uploader. It also returns `None` if this one object is unreadable.
    pub(crate) fn probe(
        store: &dyn Store,
        key: &SeriesKey,
        name: IndexName,
    ) -> Result<Option<Self>, Error> {
        match read_probing(store, key, &name.key(key), || Self::read(store, key, name)) {
            Err(Error::Unreadable(..)) => Ok(None),
            result => result,
        }
    }

    const fn is_partial(&self) -> bool {
        matches!(self.kind, Kind::Partial)
    }

    pub(crate) fn is_extra(&self) -> bool {
        self.base.as_ref().is_some_and(Base::is_extra)
    }

    /// Returns the time and the entry that the index at `path` claims, unless it is partial. Without its series' key,
    /// they are not authentic.
    pub(crate) fn claimed_date(store: &dyn Store, path: &str) -> Result<Option<(i64, u64)>, Error> {
        #[derive(Deserialize)]
        struct File {
            index: Claim,
        }
        #[derive(Deserialize)]
        struct Claim {
            kind: Kind,
            time: i64,
            entry: u64,
        }
        let file =
            store.get(path, INDEX_BYTES_MAX)?.and_then(|it| serde_json::from_slice(&it).ok());
        let File { index } = file.ok_or_else(|| Error::Damaged(path.to_owned()))?;
        Ok((index.kind != Kind::Partial).then_some((index.time, index.entry)))
    }

    /// Downloads, verifies and decrypts one of its objects.
    ///
    /// # Errors
    /// The object is missing, damaged or unreadable, or the store fails.
    pub fn read_object(
        &self,
        store: &dyn Store,
        key: &RecoveryKey,
        object: &Object,
    ) -> Result<Vec<u8>, Error> {
        let series = key.series_key();
        let control = || Self::read(store, &series, self.name).map(drop);
        read_confirmed(&object.id.key(&series), || object.read(store, key), control)
    }

    pub(crate) fn write(&self, store: &dyn Store, key: &SeriesKey) -> Result<(), Error> {
        let body = serde_json::to_vec(self).expect("an index has only strings as keys");
        put_verified(store, &self.name.key(key), &Self::sign(&body, key).into())
    }

    /// Whether this index is the other one, or descends from it and keeps it.
    pub(crate) fn keeps(&self, other: IndexName) -> bool {
        self.name == other || self.retained.iter().any(|it| it.name == other)
    }
}

impl StoredPiece {
    /// Returns `None` if the record is not hexadecimal.
    #[must_use]
    pub fn record_bytes(&self) -> Option<Vec<u8>> {
        hex::decode(&self.record).ok()
    }
}

impl Object {
    /// Encrypts and stores these contents under a new name.
    pub(crate) fn write(
        store: &dyn Store,
        key: &SeriesKey,
        plaintext: &[u8],
    ) -> Result<Self, Error> {
        let (id, ciphertext) = (Id::random(), Bytes::from(key.encrypt(plaintext)));
        put_verified(store, &id.key(key), &ciphertext)?;
        Ok(Self {
            id,
            bytes: ciphertext.len() as u64,
            sha256: hex::encode(Sha256::digest(&ciphertext)),
        })
    }

    /// Returns `None` if the object is missing or damaged.
    pub(crate) fn ciphertext(
        &self,
        store: &dyn Store,
        key: &SeriesKey,
    ) -> Result<Option<Bytes>, Error> {
        let bytes_max = usize::try_from(self.bytes).unwrap_or(usize::MAX).min(OBJECT_BYTES_MAX);
        let found = store.get(&self.id.key(key), bytes_max)?;
        Ok(found.filter(|it| hex::encode(Sha256::digest(it)) == self.sha256))
    }

    /// Downloads, verifies and decrypts the object.
    pub(crate) fn read(&self, store: &dyn Store, key: &RecoveryKey) -> Result<Vec<u8>, Error> {
        let series = key.series_key();
        let plaintext = self.ciphertext(store, &series)?.and_then(|it| key.decrypt(&it));
        plaintext.ok_or_else(|| Error::Damaged(self.id.key(&series)))
    }
}

impl Id {
    pub(crate) fn random() -> Self {
        let mut bytes = [0; 16];
        crate::fill_random(&mut bytes);
        Self(bytes)
    }

    pub(crate) fn key(self, key: &SeriesKey) -> String {
        format!("{}/data/{self}.age", key.series())
    }
}

impl IndexName {
    pub(crate) fn key(self, key: &SeriesKey) -> String {
        format!("{}/index/{self}.json", key.series())
    }
}

/// Parses authentic JSON with a key `version`.
pub(crate) fn decode_versioned<T: DeserializeOwned>(
    json: &[u8],
    version_max: u32,
) -> Result<Option<T>, Error> {
    #[derive(Deserialize)]
    struct Version {
        version: u32,
    }
    if serde_json::from_slice(json).is_ok_and(|it: Version| it.version > version_max) {
        return Err(Error::Newer);
    }
    Ok(serde_json::from_slice(json).ok())
}

/// Parses a name only in the spelling that is written, so that one name stands for one object.
pub(crate) fn canonical<T: ToString>(text: &str, parsed: Option<T>) -> Result<T, &'static str> {
    parsed.filter(|it| it.to_string() == text).ok_or("it is not the name of an object")
}

impl FromStr for Id {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut bytes = [0; 16];
        canonical(text, hex::decode_to_slice(text, &mut bytes).ok().map(|()| Self(bytes)))
    }
}

impl FromStr for IndexName {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parts = text.split_once('-');
        let name = parts.and_then(|(number, id)| {
            Some(Self { number: number.parse().ok()?, id: id.parse().ok()? })
        });
        canonical(text, name)
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

impl fmt::Display for IndexName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:010}-{}", self.number, self.id)
    }
}

macro_rules! serialized_as_text {
    ($($name:ident)*) => {$(
        impl TryFrom<String> for $name {
            type Error = &'static str;

            fn try_from(text: String) -> Result<Self, Self::Error> {
                text.parse()
            }
        }

        impl From<$name> for String {
            fn from(name: $name) -> Self {
                name.to_string()
            }
        }
    )*};
}
pub(crate) use serialized_as_text;
serialized_as_text!(Id IndexName);
