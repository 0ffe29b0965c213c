//! The test of a bucket before backups are turned on, and the measurement of the upload speed.

use std::time::Duration;

use bytes::Bytes;

use crate::{Bucket, Error, Id, Store as _, store::put_verified};

const FOLDER: &str = "test/";
/// The test objects grow from the first size until one takes `TIME`, or has the second.
const BYTES: [usize; 2] = [64 << 10, 16 << 20];
const TIME: Duration = Duration::from_secs(1);
/// The upload of this size measures the latency.
const LATENCY_BYTES: usize = 16;
/// An older test object belongs to no running trial.
const LEFTOVER_S: u64 = 3_600;

/// The result of [`Bucket::trial`].
#[derive(Debug)]
pub struct Trial {
    /// The speed of uploads, if it was measured.
    pub bytes_per_s: Option<u64>,
    /// The reason why the test object is still there.
    pub not_deleted: Option<Error>,
}

impl Bucket<'_> {
    /// Lists, writes, reads and deletes a test object. With `measures`, larger ones follow.
    ///
    /// # Errors
    /// Anything but the deletion fails.
    pub fn trial(&self, measures: bool) -> Result<Trial, Error> {
        // This comes first, because some servers create a missing bucket at the first write.
        let leftovers = self.list(FOLDER)?.objects.into_iter();
        // A retention lock keeps the objects of a trial beyond its end.
        for old in leftovers.filter(|it| it.name.parse::<Id>().is_ok()) {
            if old.age_s > Some(LEFTOVER_S) {
                drop(self.delete(&format!("{FOLDER}{}", old.name)));
            }
        }
        let (key, contents) = test_object(BYTES[0]);
        let verified = put_verified(self, &key, &contents);
        let not_deleted = self.delete(&key).err();
        verified?;
        let upload = |bytes| {
            let (key, contents) = test_object(bytes);
            self.timed_put(&key, contents).inspect(|_| drop(self.delete(&key)))
        };
        Ok(Trial { bytes_per_s: measures.then(|| measure(upload)).transpose()?, not_deleted })
    }
}

/// The contents are random, because a link may compress.
fn test_object(bytes: usize) -> (String, Bytes) {
    let mut contents = vec![0; bytes];
    crate::fill_random(&mut contents);
    (format!("{FOLDER}{}", Id::random()), contents.into())
}

/// Returns bytes per second. `upload` returns the time that an object of this size takes. A time that decides the
/// result is the better of two, so one slow response changes nothing.
pub(crate) fn measure(
    mut upload: impl FnMut(usize) -> Result<Duration, Error>,
) -> Result<u64, Error> {
    let latency = upload(LATENCY_BYTES)?.min(upload(LATENCY_BYTES)?);
    let mut bytes = BYTES[0];
    loop {
        let is_last = |time: Duration| time.saturating_sub(latency) >= TIME || bytes >= BYTES[1];
        let mut time = upload(bytes)?;
        if is_last(time) {
            time = time.min(upload(bytes)?);
        }
        if is_last(time) {
            // The latency varies, so a small difference means little.
            let sending = time.saturating_sub(latency).max(time / 4);
            let bytes_per_s = bytes as u128 * 1_000_000 / sending.as_micros().max(1);
            return Ok(bytes_per_s.try_into().unwrap_or(u64::MAX));
        }
        bytes *= 4;
    }
}
