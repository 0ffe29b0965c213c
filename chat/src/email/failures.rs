//! The relay's reasons for not accepting mails. They are in the state, so that every node can show them to admins.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use super::{Delivery, MailId};
use crate::{
    id::AccountId,
    limits::{self, REASON_BYTES_MAX},
    rejection::Rejection,
    state::State,
};

/// A mail to send. New variants are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub enum MailKey {
    /// One from the state's queue.
    Queued(MailId),
    /// A notification of an account's missed messages.
    Notification(AccountId),
}

impl State {
    pub(super) fn has_mail(&self, key: MailKey) -> bool {
        match key {
            MailKey::Queued(id) => self.email.mails.contains_key(&id),
            MailKey::Notification(account) => self.notification_contact(account).is_some(),
        }
    }

    /// The directory's address has changed or is gone, so its failure no longer applies.
    pub(crate) fn forget_notification_failure(&mut self, account: AccountId) {
        if self.contact(account).is_none() {
            self.email.failures.remove(&MailKey::Notification(account));
        }
    }

    pub(crate) fn record_mail_failure(
        &mut self,
        key: MailKey,
        reason: Option<&str>,
    ) -> Result<(), Rejection> {
        self.has_mail(key).ok_or(Rejection::EmailLinkUnknown)?;
        if let Some(reason) = reason {
            limits::line(reason, REASON_BYTES_MAX).or(Err(Rejection::Malformed))?;
            self.email.failures.insert(key, String::from(reason));
        } else {
            self.email.failures.remove(&key);
        }
        Ok(())
    }

    /// The last recorded reason why a mail was not sent, if it is still wanted.
    #[must_use]
    pub fn mail_failure(&self, key: MailKey, now_us: u64) -> Option<&str> {
        let is_wanted = match key {
            MailKey::Queued(id) => self.mail(id).is_some_and(|mail| {
                mail.delivery != Delivery::Sent && self.is_mail_live(id, mail, now_us)
            }),
            MailKey::Notification(account) => {
                self.is_active(account) && self.notification_contact(account)?.wants_notifications
            }
        };
        self.email.failures.get(&key).filter(|_| is_wanted).map(String::as_str)
    }

    /// All mails that have a [failure](Self::mail_failure).
    pub fn mail_failures(&self, now_us: u64) -> impl Iterator<Item = (MailKey, &str)> {
        self.email
            .failures
            .keys()
            .filter_map(move |key| Some((*key, self.mail_failure(*key, now_us)?)))
    }
}
