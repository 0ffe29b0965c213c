//! Fuzz targets for the indexes and tails of off-site backups, and for the files with their secrets.

use std::{assert_matches, sync::LazyLock};

use offsite::{
    Base, Credentials, Id, Index, IndexName, Kind, Location, Mark, Object, RecoveryKey, Retained,
    SeriesKey, StoredPiece, Tail, TailHeader, TailName,
};

use super::Target;

const KEY: &str = "AGE-SECRET-KEY-1WP9CGRPUASW9E3KLEGG7M8T9S2MRU8E92QTFZS98AE8Z9F9830KQZLF46Y";
const NAME: IndexName = IndexName { number: 7, id: Id([1; 16]) };
const MARK: Mark = Mark { entry: 6, epoch: NAME.id, checksum: 5 };
const TAIL_NAME: TailName = TailName { first: 7, last: 7, time_s: 1_800_000_000, id: NAME.id };
static RECOVERY_KEY: LazyLock<RecoveryKey> =
    LazyLock::new(|| RecoveryKey::parse(KEY.as_bytes()).expect("a key"));
static SERIES: LazyLock<SeriesKey> = LazyLock::new(|| RECOVERY_KEY.series_key());

pub(super) const INDEX: Target = Target {
    name: "offsite_index",
    run: index,
    seeds: || {
        let object = Object { id: NAME.id, bytes: 300, sha256: "ab".repeat(32) };
        let index = Index {
            version: 1,
            series: SERIES.series(),
            name: NAME,
            previous: Some(NAME),
            retained: vec![Retained { name: NAME, kind: Kind::Partial, extra: true }],
            floor: 1,
            conflict: false,
            kind: Kind::Complete,
            time: 1_800_000_000,
            entry: 300,
            pieces: vec![StoredPiece {
                record: "cd".repeat(72),
                placeholders: false,
                object: object.clone(),
            }],
            point: vec![object.clone()],
            config: Some(object),
            base: Some(Base { mark: MARK, time_us: 2, scheduled_us: 1, config: "ef".repeat(32) }),
        };
        vec![serde_json::to_vec(&index).expect("JSON")]
    },
    allocation_max: |len| 16 * len + 4_096,
    rounds: 1_000,
};

/// The entries in a tail are a piece, which the target for backups parses.
pub(super) const TAIL: Target = Target {
    name: "offsite_tail",
    run: tail,
    seeds: || {
        let after = Mark { entry: 7, ..MARK };
        let header = TailHeader { version: 1, name: TAIL_NAME, before: MARK, after, hash: Some(9) };
        vec![header.body(b"age-encryption.org/v1\n"), TAIL_NAME.to_string().into()]
    },
    allocation_max: |len| 16 * len + 4_096,
    rounds: 1_000,
};

pub(super) const SECRETS: Target = Target {
    name: "offsite_secrets",
    run: secrets,
    seeds: || {
        [
            "[default]\r\naws_access_key_id = AKIA1\r\naws_secret_access_key = se/c\r\nret\r\n",
            "export AWS_ACCESS_KEY_ID='a'\nexport AWS_SECRET_ACCESS_KEY=\"b\"\nAWS_REGION=eu-1\n",
            "https://s3.example.org/bucket/our%20chat/",
            KEY,
        ]
        .map(Vec::from)
        .into()
    },
    // An empty line takes a `String`, in a vector that doubles.
    allocation_max: |len| 64 * len + 4_096,
    rounds: 2_000,
};

/// The input is tried as a file from the provider, and as the text that a compromised node has signed.
fn index(bytes: &[u8]) -> bool {
    assert_matches!(Index::decode(bytes, NAME, &SERIES), Ok(None), "nobody guesses an HMAC");
    let Ok(Some(index)) = Index::decode(&Index::sign(bytes, &SERIES), NAME, &SERIES) else {
        return false;
    };
    assert!(index.objects().all(|it| it.bytes <= index.bytes()));
    let again = Index::sign(&serde_json::to_vec(&index).expect("JSON"), &SERIES);
    assert_matches!(Index::decode(&again, NAME, &SERIES), Ok(Some(it)) if it == index);
    true
}

/// The input is tried as a name and a file from the provider, and as the contents that a compromised node has signed.
fn tail(bytes: &[u8]) -> bool {
    let name = str::from_utf8(bytes).ok().and_then(|it| it.parse::<TailName>().ok());
    assert!(name.is_none_or(|it| it.to_string().as_bytes() == bytes && it.first <= it.last));
    let file = bytes.to_vec().into();
    assert_matches!(Tail::decode(&file, TAIL_NAME, &SERIES), Ok(None), "nobody guesses an HMAC");
    let Ok(Some(tail)) = Tail::decode(&Tail::sign(bytes, &SERIES), TAIL_NAME, &SERIES) else {
        return name.is_some();
    };
    assert_eq!((tail.header.before.entry, tail.header.after.entry), (6, 7));
    assert!(tail.entries(&RECOVERY_KEY).is_none(), "nobody guesses a ciphertext");
    true
}

fn secrets(bytes: &[u8]) -> bool {
    let location = String::from_utf8_lossy(bytes).parse::<Location>();
    if let Ok(location) = &location {
        assert_eq!(
            location.as_str().parse().as_ref(),
            Ok(location),
            "a stored URL names the same prefix"
        );
    }
    let credentials = Credentials::parse(bytes);
    if let Ok(text) = str::from_utf8(bytes).map(|it| it.replace("\r\n", "\n").replace('\n', "\r\n"))
    {
        assert!(
            Credentials::parse(text.as_bytes()).ok() == credentials.clone().ok(),
            "line endings do not matter"
        );
    }
    location.is_ok() || credentials.is_ok() || RecoveryKey::parse(bytes).is_ok()
}
