//! The encoding of a report: its fields in postcard, one after the other.
//!
//! Invariant: new fields are only appended. Each version reads the fields that it knows and ignores the rest, and a
//! field that the sender lacks keeps its default.

use bytes::Bytes;
use replication::Watermark;
use serde::{Serialize, de::DeserializeOwned};

use super::{Report, VolatileStats};

/// Writes or reads fields. `None` means that the bytes have ended.
trait Codec {
    fn field<T: Serialize + DeserializeOwned>(&mut self, value: &mut T) -> Option<()>;
    fn watermark(&mut self, value: &mut Option<Watermark>) -> Option<()>;
}

/// The fields that every release sends.
fn required(codec: &mut impl Codec, report: &mut Report) -> Option<()> {
    codec.field(&mut report.role)?;
    codec.field(&mut report.term)?;
    codec.field(&mut report.leader)?;
    codec.field(&mut report.commit)?;
    codec.field(&mut report.applied)?;
    codec.field(&mut report.durable)?;
    codec.field(&mut report.hash)?;
    codec.field(&mut report.version)?;
    codec.field(&mut report.draining)?;
    codec.field(&mut report.level)?;
    codec.field(&mut report.faulty)?;
    codec.field(&mut report.hash_sample)
}

/// The fields after those.
fn optional(
    codec: &mut impl Codec,
    report: &mut Report,
    volatile: &mut VolatileStats,
) -> Option<()> {
    let extension = &mut report.extension;
    codec.field(&mut extension.disk_space)?;
    codec.field(&mut extension.votes)?;
    codec.field(&mut volatile.clock_us)?;
    codec.watermark(&mut volatile.disk)?;
    codec.field(&mut extension.unreachable)?;
    codec.field(&mut extension.spare)?;
    // Release 0.2.0 ends here.
    codec.field(&mut extension.failover)?;
    codec.field(&mut volatile.own_clock_us)?;
    codec.field(&mut extension.forks)?;
    codec.field(&mut extension.key_id)?;
    // Release 0.3.0 ends here.
    codec.field(&mut extension.links)?;
    codec.field(&mut extension.setup)?;
    // Release 0.4.0 ends here.
    codec.field(&mut extension.storage)?;
    // Release 0.5.0 ends here.
    codec.field(&mut extension.check)?;
    // Only release 0.6.0 has set this field, its doubt about the clock.
    codec.field(&mut None::<[String; 3]>)?;
    codec.field(&mut extension.runtime_level)?;
    codec.field(&mut volatile.unverified)?;
    codec.field(&mut volatile.host_us)?;
    // Release 0.6.0 ends here.
    codec.field(&mut extension.comparison)?;
    codec.field(&mut extension.change)?;
    codec.field(&mut extension.bytes_to_free)?;
    // Release 0.7.0 ends here.
    codec.field(&mut extension.is_disputed)?;
    codec.field(&mut extension.rolled_back)?;
    // Release 0.8.0 ends here.
    codec.field(&mut extension.wait)
}

struct Encoder(Vec<u8>);

impl Codec for Encoder {
    fn field<T: Serialize>(&mut self, value: &mut T) -> Option<()> {
        postcard::to_extend(value, &mut self.0).ok()
    }

    fn watermark(&mut self, value: &mut Option<Watermark>) -> Option<()> {
        self.0 = value.unwrap_or_default().append_to(std::mem::take(&mut self.0));
        Some(())
    }
}

struct Decoder<'a>(&'a [u8]);

impl Codec for Decoder<'_> {
    fn field<T: DeserializeOwned>(&mut self, value: &mut T) -> Option<()> {
        (*value, self.0) = postcard::take_from_bytes(self.0).ok()?;
        Some(())
    }

    fn watermark(&mut self, value: &mut Option<Watermark>) -> Option<()> {
        let (watermark, rest) = Watermark::read_from(self.0)?;
        (*value, self.0) = (Some(watermark), rest);
        Some(())
    }
}

impl Report {
    /// Encodes the report together with the volatile values.
    ///
    /// # Panics
    /// Never: numbers and short texts always encode.
    #[must_use]
    pub fn encode(&self, mut volatile: VolatileStats) -> Bytes {
        let (mut encoder, mut report) = (Encoder(Vec::with_capacity(256)), self.clone());
        required(&mut encoder, &mut report)
            .and_then(|()| optional(&mut encoder, &mut report, &mut volatile))
            .expect("numbers and short texts always encode");
        encoder.0.into()
    }

    /// Decodes a peer's report. Older versions send fewer fields, and newer ones may send more.
    pub(super) fn decode(bytes: &[u8]) -> Option<(Self, VolatileStats)> {
        let (mut decoder, mut report, mut volatile) =
            (Decoder(bytes), Self::default(), VolatileStats::default());
        required(&mut decoder, &mut report)?;
        optional(&mut decoder, &mut report, &mut volatile);
        Some((report, volatile))
    }
}
