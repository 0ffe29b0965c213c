//! Decides when the next attempt is due. These are pure functions of the record.

use chat::{
    acme::{AcmeAttempts, AcmeRecord},
    sealed::SealKeyId,
};

/// The delays after consecutive failures, as multiples of `acme.retry_s`. With its default they allow four attempts
/// in the first hour, and finally four a day. Let's Encrypt allows five failures per hour, and pauses a name after
/// 1,152 in a row.
const BACK_OFF: [u64; 7] = [1, 4, 15, 15, 30, 60, 180];

/// The certificate that this node's configuration asks for.
#[derive(Debug)]
pub(super) struct Wanted {
    pub(super) name: String,
    pub(super) directory: String,
    pub(super) retry_s: u64,
}

impl Wanted {
    /// Returns the record without the parts that belong to another name or authority.
    pub(super) fn adapt(&self, record: &AcmeRecord) -> AcmeRecord {
        let mut record = record.clone();
        if record.directory != self.directory {
            record.account = None;
        }
        if record.directory != self.directory || record.name != self.name {
            (record.order, record.attempts) = (None, AcmeAttempts::default());
        }
        AcmeRecord { name: self.name.clone(), directory: self.directory.clone(), ..record }
    }

    /// The delay before the next attempt, if this many have failed in a row.
    pub(super) fn delay_s(&self, failures: u32) -> u64 {
        let step = usize::try_from(failures.saturating_sub(1)).unwrap_or(usize::MAX);
        self.retry_s * BACK_OFF[step.min(BACK_OFF.len() - 1)]
    }
}

/// The time at which a certificate with this validity should be renewed: after two thirds of it.
pub(super) const fn renewal_s(not_before_s: u64, not_after_s: u64) -> u64 {
    not_after_s - not_after_s.saturating_sub(not_before_s) / 3
}

/// The time of the next attempt. `key` is the key that this node may seal with.
pub(super) fn next_attempt_s(
    record: &AcmeRecord,
    wanted: &Wanted,
    key: Option<SealKeyId>,
    are_all_nodes_up: bool,
) -> u64 {
    let record = wanted.adapt(record);
    let usable = record.certificate.as_ref().filter(|certificate| {
        certificate.name == wanted.name
            && certificate.directory == wanted.directory
            && key.is_none_or(|key| key == certificate.key.key)
    });
    let renewal_s = match usable {
        Some(_) if record.order.is_some() => 0,
        Some(certificate) if are_all_nodes_up => certificate.renew_s,
        // Let's Encrypt tries only one of the name's addresses, which may be that of the node that is down. Waiting
        // for it may use a quarter of the remaining time.
        Some(it) => it.renew_s + it.expires_s.saturating_sub(it.renew_s) / 4,
        None => 0,
    };
    renewal_s.max(record.attempts.next_s)
}

#[cfg(test)]
mod tests {
    use chat::{acme::AcmeCertificate, sealed::Sealed};

    use super::*;

    const KEY: Option<SealKeyId> = Some([1; 8]);
    const DAY_S: u64 = 86_400;

    fn wanted() -> Wanted {
        Wanted { name: "chat.test".into(), directory: "https://ca.test".into(), retry_s: 120 }
    }

    fn issued() -> AcmeRecord {
        let key = Sealed { key: [1; 8], nonce: [0; 12], ciphertext: Vec::new() };
        let Wanted { name, directory, .. } = wanted();
        let (renew_s, expires_s) = (renewal_s(0, 90 * DAY_S), 90 * DAY_S);
        let account = Some(key.clone());
        let certificate =
            AcmeCertificate { directory, name, chain: Vec::new(), key, renew_s, expires_s };
        let empty = wanted().adapt(&AcmeRecord::default());
        AcmeRecord { account, certificate: Some(certificate), ..empty }
    }

    #[test]
    fn renewal_follows_the_lifetime_and_briefly_waits_for_a_node_that_is_down() {
        assert_eq!(renewal_s(100, 100 + 6 * DAY_S), 100 + 4 * DAY_S);
        assert_eq!(next_attempt_s(&issued(), &wanted(), KEY, true), 60 * DAY_S);
        assert_eq!(next_attempt_s(&issued(), &wanted(), KEY, false), 67 * DAY_S + DAY_S / 2);
        assert_eq!(next_attempt_s(&AcmeRecord::default(), &wanted(), KEY, false), 0);
    }

    #[test]
    fn another_name_authority_or_seal_key_needs_a_new_certificate() {
        assert_eq!(next_attempt_s(&issued(), &wanted(), Some([2; 8]), true), 0);
        let mut failing = issued();
        failing.attempts = AcmeAttempts { failures: 3, error: "no".into(), next_s: 70 * DAY_S };
        assert_eq!(next_attempt_s(&failing, &wanted(), KEY, true), 70 * DAY_S);
        let renamed = Wanted { name: "talk.test".into(), ..wanted() };
        let moved = Wanted { directory: "https://other.test".into(), ..wanted() };
        for (changed, keeps_account) in [(renamed, true), (moved, false)] {
            assert_eq!(next_attempt_s(&failing, &changed, KEY, true), 0);
            assert_eq!(changed.adapt(&failing).account.is_some(), keeps_account);
        }
    }

    #[test]
    fn the_default_back_off_stays_within_five_failures_per_hour() {
        let delays = [1, 2, 3, 4, u32::MAX].map(|failures| wanted().delay_s(failures));
        assert_eq!(delays, [120, 480, 1_800, 1_800, 21_600]);
    }
}
